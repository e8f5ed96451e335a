using System.Diagnostics;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>One of the benchmark's own servers, running in a separate process. Disposing it stops the process and its children.</summary>
internal sealed class ServerProcess : IAsyncDisposable
{
    private readonly Process _process;

    private ServerProcess(Process process, string address)
    {
        _process = process;
        Address = address;
    }

    /// <summary>The server's address, which is the first line that it printed.</summary>
    public string Address { get; }

    public int ProcessId => _process.Id;

    /// <summary>
    /// The environment variables for server processes. They restore the runtime's default settings, because this program uses the settings of a peer.
    /// </summary>
    public static IReadOnlyDictionary<string, string> Environment { get; } = new Dictionary<string, string> { ["DOTNET_TieredPGO"] = "1" };

    /// <summary>Returns the <c>dotnet</c> arguments that run a server.</summary>
    public static IReadOnlyList<string> GetArguments(string name, params IEnumerable<string> arguments) =>
        [typeof(ServerProcess).Assembly.Location, "speed", "server", name, .. arguments];

    /// <summary>Starts a server and waits until it is ready.</summary>
    /// <exception cref="InvalidOperationException">The server exited before it was ready.</exception>
    public static async Task<ServerProcess> StartAsync(string name, IEnumerable<string> arguments, CancellationToken cancellationToken)
    {
        var start = new ProcessStartInfo("dotnet", GetArguments(name, arguments)) { RedirectStandardInput = true, RedirectStandardOutput = true };
        foreach (var (variable, value) in Environment)
        {
            start.Environment[variable] = value;
        }

        var process = Process.Start(start)!;
        return await process.StandardOutput.ReadLineAsync(cancellationToken) is { } address
            ? new ServerProcess(process, address)
            : throw new InvalidOperationException($"The server '{name}' exited before it was ready.");
    }

    /// <summary>Prints the server's address and waits until standard input closes. Called in the server process.</summary>
    public static async Task SignalReadyAndWaitAsync(string address, CancellationToken cancellationToken)
    {
        Console.Out.WriteLine(address);
        await Console.In.ReadToEndAsync(cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        _process.StandardInput.Close();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }
}
