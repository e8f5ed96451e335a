using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Hyperspace.Tests.Interop;

/// <summary>The <c>sdk/typescript</c> package as a user gets it from npm: built and packed once, then installed in an empty folder.</summary>
public sealed class TypeScriptSdk : IAsyncLifetime
{
    private static readonly Lazy<Task<string>> Packed = new(PackAsync);
    private readonly DirectoryInfo _program = Directory.CreateTempSubdirectory("hyperspace-sdk-");
    private string? _missing;

    /// <summary>The source folder of the package.</summary>
    public static string Source { get; } = Repository.PathOf("sdk/typescript");

    /// <summary>The folder of the test program, in which the package is installed.</summary>
    public string Folder => _program.FullName;

    public async Task InitializeAsync()
    {
        _missing = await NpmFolder.InstallAsync(Source);
        if (_missing is null)
        {
            await File.WriteAllTextAsync(Path.Combine(Folder, "package.json"), """{ "private": true, "type": "module" }""");
            AssertSuccess(await RunAsync(Folder, null, "npm", "install", "--offline", "--no-audit", "--no-fund", await Packed.Value));
        }
    }

    public Task DisposeAsync()
    {
        _program.Delete(recursive: true);
        return Task.CompletedTask;
    }

    /// <summary>Skips the test if Node.js or the npm packages are unavailable.</summary>
    public void SkipIfUnavailable() => Skip.If(_missing is not null, _missing);

    /// <summary>
    /// Runs a module against the peer in a data directory and returns the last output line as JSON. If the module throws, returns
    /// <c>{"code":…,"message":…}</c>.
    /// </summary>
    internal async Task<JsonNode> RunAsync(string module, string data)
    {
        SkipIfUnavailable();
        var name = Guid.NewGuid().ToString("N");
        await File.WriteAllTextAsync(Path.Combine(Folder, $"{name}.mjs"), module);
        await File.WriteAllTextAsync(
            Path.Combine(Folder, $"run-{name}.mjs"),
            $$"""
            try { await import('./{{name}}.mjs') } catch (error) { console.log(JSON.stringify({ code: error.code, message: error.message })) }
            """
        );
        var output = AssertSuccess(await RunAsync(Folder, data, "node", $"run-{name}.mjs"));
        return JsonNode.Parse(output.Trim().Split('\n')[^1])!;
    }

    /// <summary>Compiles TypeScript modules in strict mode and returns JavaScript that runs on Node.js 26.</summary>
    internal async Task<IReadOnlyList<string>> CompileAsync(params string[] modules)
    {
        SkipIfUnavailable();
        List<string> names = [.. modules.Select(_ => Guid.NewGuid().ToString("N"))];
        for (var i = 0; i < modules.Length; i++)
        {
            await File.WriteAllTextAsync(Path.Combine(Folder, $"{names[i]}.mts"), modules[i]);
        }

        var packages = Path.Combine(Source, "node_modules");
        string[] options = [.. "--strict --target es2022 --lib es2022,esnext.disposable --module nodenext --types node --typeRoots".Split(' ')];
        string[] compiler = [Path.Combine(packages, "typescript", "bin", "tsc"), .. options, Path.Combine(packages, "@types")];
        AssertSuccess(await RunAsync(Folder, null, "node", [.. compiler, .. names.Select(name => $"{name}.mts")]));
        return await Task.WhenAll(names.Select(name => File.ReadAllTextAsync(Path.Combine(Folder, $"{name}.mjs"))));
    }

    /// <summary>Asserts that a process exited with code 0 and returns its standard output. The failure message includes all output.</summary>
    internal static string AssertSuccess((int ExitCode, string Output, string Errors) run)
    {
        Assert.True(run.ExitCode == 0, $"The process exited with code {run.ExitCode}: {run.Output}{run.Errors}");
        return run.Output;
    }

    /// <summary>Runs a process and waits for it to exit.</summary>
    /// <param name="folder">The working directory.</param>
    /// <param name="data">The value of the HYPERSPACE_DATA environment variable.</param>
    /// <param name="command">The executable to run.</param>
    /// <param name="arguments">The command-line arguments.</param>
    internal static async Task<(int ExitCode, string Output, string Errors)> RunAsync(string folder, string? data, string command, params string[] arguments)
    {
        var start = new ProcessStartInfo(command, arguments)
        {
            WorkingDirectory = folder,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["HYPERSPACE_DATA"] = data;
        start.Environment["HYPERSPACE_PROGRAM"] = Path.ChangeExtension(
            typeof(Hyperspace.Host.Process.PeerProcess).Assembly.Location,
            OperatingSystem.IsWindows() ? ".exe" : null
        );
        using var process = Process.Start(start)!;
        using var timeout = new CancellationTokenSource(HangGuard.Program);
        var (output, errors) = (process.StandardOutput.ReadToEndAsync(CancellationToken.None), process.StandardError.ReadToEndAsync(CancellationToken.None));
        try
        {
            await process.WaitForExitAsync(timeout.Token);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            throw new TimeoutException($"{command} {string.Join(' ', arguments)} timed out: {await output}{await errors}");
        }

        return (process.ExitCode, await output, await errors);
    }

    private static async Task<string> PackAsync()
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-sdk-package-").FullName;
        AppDomain.CurrentDomain.ProcessExit += (_, _) => Directory.Delete(folder, recursive: true);
        AssertSuccess(await RunAsync(Source, null, "npm", "pack", "--pack-destination", folder));
        return Directory.GetFiles(folder, "*.tgz").Single();
    }
}
