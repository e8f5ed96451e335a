using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Client.Transport;

namespace Hyperspace.Client.Testing;

/// <summary>A peer for a test. It is a child process with a temporary data directory, joins no network, and ends with the test's process.</summary>
public sealed class TestPeer : IAsyncDisposable
{
    private const int MaxLogLines = 200;
    private static readonly TimeSpan StopTimeout = TimeSpan.FromMinutes(1);

    private readonly ProcessStartInfo _start;
    private readonly ConcurrentQueue<string> _log = new();
    private Process? _process;

    private TestPeer(IEnumerable<string> arguments, string command)
    {
        string[] isolated = ["start", "--json", "--stop-with-stdin", "--data", DataDirectory, .. arguments];
        _start = new(command, isolated)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };

        // The developer's settings could name a production database or circle.
        _start
            .Environment.Keys.Where(name => name.StartsWith("HYPERSPACE_", StringComparison.Ordinal))
            .ToList()
            .ForEach(name => _start.Environment.Remove(name));
        _start.Environment["HYPERSPACE_NETWORK"] = "off";
        _start.Environment["HYPERSPACE_API_PORT"] = "0";
        _start.Environment["HYPERSPACE_LISTEN"] = "/ip4/127.0.0.1/tcp/0";
        Client = new(new() { DataDirectory = DataDirectory });
    }

    /// <summary>The peer's data directory. Pass it to the host under test as the setting <c>Hyperspace:DataDirectory</c>.</summary>
    public string DataDirectory { get; } = Directory.CreateTempSubdirectory("hyperspace-test-").FullName;

    /// <summary>A client with the owner's rights.</summary>
    public HyperspaceClient Client { get; }

    /// <summary>The last lines of the peer's log.</summary>
    public string Log => string.Join('\n', _log);

    /// <summary>Starts a peer, and returns when it is ready.</summary>
    /// <param name="arguments">Further options of <c>hyperspace start</c>.</param>
    /// <param name="command">The executable. Defaults to the HYPERSPACE_PROGRAM environment variable, or to <c>hyperspace</c> on the PATH.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <exception cref="HyperspaceException">NO_PEER: the program is missing or failed to start.</exception>
    public static async Task<TestPeer> StartAsync(IEnumerable<string>? arguments = null, string? command = null, CancellationToken cancellationToken = default)
    {
        var peer = new TestPeer(arguments ?? [], command ?? Environment.GetEnvironmentVariable("HYPERSPACE_PROGRAM") ?? "hyperspace");
        try
        {
            await peer.RestartAsync(cancellationToken).ConfigureAwait(false);
            return peer;
        }
        catch
        {
            await peer.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Stops the peer if it is running, and starts it again with its data.</summary>
    /// <exception cref="HyperspaceException">NO_PEER: the program is missing or failed to start.</exception>
    public async Task RestartAsync(CancellationToken cancellationToken = default)
    {
        await StopAsync().ConfigureAwait(false);
        try
        {
            _process = Process.Start(_start)!;
        }
        catch (Win32Exception e)
        {
            var message = $"Failed to start '{_start.FileName}' ({e.Message}). Install the program, or set HYPERSPACE_PROGRAM to its path.";
            throw new HyperspaceException(message, HyperspaceException.NoPeer, e);
        }

        _process.ErrorDataReceived += (_, line) => AddToLog(line.Data ?? "");
        _process.BeginErrorReadLine();
        var status = await _process.StandardOutput.ReadLineAsync(cancellationToken).ConfigureAwait(false);
        if (status is not ['{', ..] || (string?)JsonNode.Parse(status)!["event"] != "ready")
        {
            await StopAsync().ConfigureAwait(false);
            throw new HyperspaceException($"The test peer failed to start: {status} {Log}", HyperspaceException.NoPeer);
        }
    }

    /// <summary>Stops the peer gracefully, and keeps its data.</summary>
    public async Task StopAsync()
    {
        using var process = Interlocked.Exchange(ref _process, null);
        if (process is not null)
        {
            process.StandardInput.Close();
            await process.WaitForExitAsync().WaitAsync(StopTimeout, ClientConnection.Clock).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            process.Kill(entireProcessTree: true);
        }
    }

    /// <summary>Stops the peer, and deletes its data.</summary>
    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await StopAsync().ConfigureAwait(false);
        if (Directory.Exists(DataDirectory))
        {
            Directory.Delete(DataDirectory, recursive: true);
        }
    }

    private void AddToLog(string line)
    {
        _log.Enqueue(line);
        if (_log.Count > MaxLogLines)
        {
            _log.TryDequeue(out _);
        }
    }
}
