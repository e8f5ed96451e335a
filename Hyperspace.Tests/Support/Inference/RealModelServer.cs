using System.Diagnostics;
using System.Globalization;
using Hyperspace.Contracts.Inference;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Inference;

/// <summary>A real llama-server or Ollama on loopback that serves <see cref="TinyModel"/>s. <c>.ci/run</c> installs both.</summary>
internal sealed class RealModelServer : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-models-");
    private readonly int _port = PaidPair.FreePort();
    private Process _process = null!;

    public Uri Url => new($"http://127.0.0.1:{_port}");

    /// <summary>Starts a server, or skips the test if it is not installed. llama-server serves only one model.</summary>
    public static async Task<RealModelServer> StartAsync(BackendKind kind, params TinyModel[] models)
    {
        var cache = Environment.GetEnvironmentVariable("XDG_CACHE_HOME")
            ?? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".cache");
        var program = Path.Combine(cache, "hyperspace", kind == BackendKind.Ollama ? "ollama-0.24.0/bin/ollama" : "llama.cpp-9222/bin/llama-server");
        Skip.IfNot(File.Exists(program), $"{Path.GetFileName(program)} is not installed. .ci/run installs it.");
        var server = new RealModelServer();
        Array.ForEach(models, model => model.Write(Path.Combine(server._directory.FullName, $"{model.Name}.gguf")));
        var llama = $"-m {models[0].Name}.gguf --alias {models[0].Name} --host 127.0.0.1 --port {server._port} --offline -t 1 -np 2 -kvu";
        server._process = server.Run(program, kind == BackendKind.Ollama ? "serve" : llama + (models[0].IsEmbedder ? " --embeddings" : ""));
        await Eventually.TrueAsync(() => server.IsReadyAsync(kind == BackendKind.Ollama ? "api/version" : "health"));
        foreach (var model in kind == BackendKind.Ollama ? models : [])
        {
            var settings = string.Create(CultureInfo.InvariantCulture, $"PARAMETER num_thread 1\nPARAMETER num_ctx {model.ContextTokens}\n");
            await File.WriteAllTextAsync(
                Path.Combine(server._directory.FullName, "Modelfile"),
                $"FROM ./{model.Name}.gguf\nTEMPLATE \"\"\"{TinyModel.GoTemplate}\"\"\"\n{settings}"
            );
            using var create = server.Run(program, $"create {model.Name}");
            await create.WaitForExitAsync();
            Assert.Equal(0, create.ExitCode);
        }

        return server;
    }

    /// <summary>Sends SIGKILL to the server and its children.</summary>
    public void Kill() => _process.Kill(entireProcessTree: true);

    public void Dispose()
    {
        Kill();
        _process.WaitForExit();
        _process.Dispose();
        _directory.Delete(recursive: true);
    }

    private Process Run(string program, string arguments)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = _directory.FullName,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        (start.Environment["HOME"], start.Environment["OLLAMA_HOST"], start.Environment["OLLAMA_NO_CLOUD"]) = (_directory.FullName, Url.Authority, "1");
        start.Environment.Remove("OLLAMA_MODELS");
        var process = Process.Start(start)!;
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return process;
    }

    private async Task<bool> IsReadyAsync(string path)
    {
        Assert.False(_process.HasExited, "The model server exited.");
        using var http = new HttpClient();
        try
        {
            using var response = await http.GetAsync(new Uri(Url, path));
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
