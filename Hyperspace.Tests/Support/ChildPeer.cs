using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Tests;

/// <summary>Options for starting a child peer. By default, the peer listens on free loopback ports.</summary>
/// <param name="Name">The peer's display name.</param>
/// <param name="DataDirectory">The peer's data directory. The log file is this path with <c>.log</c> appended.</param>
/// <param name="Bootstrap">The address of a bootstrap peer, or null for none.</param>
/// <param name="Listen">The multiaddress to listen on.</param>
/// <param name="Arguments">Additional arguments for the <c>start</c> command.</param>
/// <param name="IsFaultInjectionEnabled">Whether the peer can be made to crash at a fault point.</param>
internal sealed record ChildPeerOptions(
    string Name,
    string DataDirectory,
    string? Bootstrap = null,
    string Listen = "/ip4/127.0.0.1/tcp/0",
    IReadOnlyList<string>? Arguments = null,
    bool IsFaultInjectionEnabled = false
)
{
    /// <summary>The path of another build's <c>hyperspace.dll</c>, or null to run this build.</summary>
    public string? Program { get; init; }

    /// <summary>The child's working directory, or null to use the working directory of this process.</summary>
    public string? WorkingDirectory { get; init; }

    /// <summary>Environment variables to set in addition to those inherited from this process.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();

    /// <summary>
    /// The maximum time to wait for the peer to become ready. In a cluster, this includes the time that the process waits to become the leader.
    /// </summary>
    public TimeSpan StartTimeout { get; init; } = HangGuard.Program;

    /// <summary>Whether the peer's built-in tools are enabled. Without them, the peer discovers only tools that other peers offer.</summary>
    public bool HasLocalTools { get; init; }
}

/// <summary>
/// A peer that runs in a child process with its own data directory. The child stops when its standard input closes, so it cannot outlive this process.
/// </summary>
internal sealed class ChildPeer : IAsyncDisposable
{
    private readonly System.Diagnostics.Process _process;
    private readonly Task _draining;
    private readonly string _faultFile;
    private bool _isDisposed;

    private ChildPeer(ChildPeerOptions options, System.Diagnostics.Process process, ReadyEvent ready, TimeSpan startUp, string logFile)
    {
        Name = options.Name;
        _faultFile = GetFaultFile(options);
        _process = process;
        _draining = process.StandardOutput.ReadToEndAsync();
        PeerId = ready.PeerId;
        Listen = ready.Listen[0];
        StartUp = startUp;
        LogFile = logFile;
        ApiUrl = new Uri(ready.Api + "/");
        Token = File.ReadAllText(ready.TokenFile);

        // The child itself reported its address, so it need not prove that it owns the port. An older build cannot.
        Api = options.Program is null
            ? new ApiClient(ApiUrl, Token, dataDirectory: options.DataDirectory)
            : new ApiClient(new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = Timeout.InfiniteTimeSpan }, ApiUrl, Token);
    }

    public string Name { get; }

    public string PeerId { get; }

    public string Listen { get; }

    public TimeSpan StartUp { get; }

    public string LogFile { get; }

    public int ProcessId => _process.Id;

    public bool IsRunning => !_isDisposed && !_process.HasExited;

    public Uri ApiUrl { get; }

    public string Token { get; }

    public ApiClient Api { get; }

    public static async Task<ChildPeer> StartAsync(ChildPeerOptions options, CancellationToken cancellationToken)
    {
        var (name, logFile) = (options.Name, options.DataDirectory + ".log");
        List<string> arguments =
        [
            "start",
            "--json",
            "--stop-with-stdin",
            "--data",
            options.DataDirectory,
            "--api-port",
            "0",
            "--listen",
            options.Listen,
            .. options.Arguments ?? [],
        ];
        if (options.Bootstrap is not null)
        {
            arguments.AddRange(["--bootstrap", options.Bootstrap]);
        }

        var started = RealTime.Clock.GetTimestamp();
        File.Delete(GetFaultFile(options));
        var process = Start(options, arguments);
        DrainErrors(process, logFile);
        using var deadline = new TimedCancellation(options.StartTimeout, RealTime.Clock, cancellationToken);
        try
        {
            string? line;
            ReadyEvent? ready;
            do
            {
                // A follower prints another line when it becomes the leader.
                line = await process.StandardOutput.ReadLineAsync(deadline.Token);
                ready = line is null ? null : JsonSerializer.Deserialize<ReadyEvent>(line, JsonSerializerOptions.Web);
            } while (ready?.Role == "follower");

            return ready?.Event == "ready"
                ? new ChildPeer(options, process, ready, RealTime.Clock.GetElapsedTime(started), logFile)
                : throw new CommandException($"Peer {name} failed to start: {line ?? "the process exited without output"}. Log: {File.ReadAllText(logFile)}");
        }
        catch (Exception e) when (e is OperationCanceledException or JsonException)
        {
            process.Kill(entireProcessTree: true);
            throw new CommandException($"Peer {name} was not ready within {options.StartTimeout.TotalSeconds:0} s: {e.Message}");
        }
    }

    /// <summary>Waits for the process to exit and returns its exit code.</summary>
    public async Task<int> WaitForExitAsync(CancellationToken cancellationToken)
    {
        await _process.WaitForExitAsync(cancellationToken);
        return _process.ExitCode;
    }

    /// <summary>
    /// Makes the process crash, as with kill -9, when it reaches the named point in the code. The peer must have been started with fault injection enabled.
    /// </summary>
    public void CrashAt(string point)
    {
        // Write the file atomically, because the child may read it at any time.
        File.WriteAllText(_faultFile + ".new", point);
        File.Move(_faultFile + ".new", _faultFile, overwrite: true);
    }

    /// <summary>Kills the process (SIGKILL) to simulate a crash, and waits for it to exit. Until then, it holds its locks and accepts connections.</summary>
    public void Kill()
    {
        _process.Kill();
        if (!_process.WaitForExit(HangGuard.Timeout))
        {
            throw new TimeoutException($"Process {_process.Id} did not exit after SIGKILL.");
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_isDisposed)
        {
            return;
        }

        _isDisposed = true;
        Api.Dispose();
        _process.StandardInput.Close();
        using var deadline = new CancellationTokenSource(HangGuard.Timeout, RealTime.Clock);
        try
        {
            await _process.WaitForExitAsync(deadline.Token);
        }
        catch (OperationCanceledException)
        {
            _process.Kill(entireProcessTree: true);
            await _process.WaitForExitAsync(CancellationToken.None);
        }

        await _draining;
        _process.Dispose();
    }

    private static string GetFaultFile(ChildPeerOptions options) => options.DataDirectory + ".fault";

    private static System.Diagnostics.Process Start(ChildPeerOptions options, IEnumerable<string> arguments)
    {
        var start = SelfProcess.CreateStartInfo(arguments, options.Program);
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        start.WorkingDirectory = options.WorkingDirectory ?? "";
        if (options.IsFaultInjectionEnabled)
        {
            start.Environment["HYPERSPACE_FAULT"] = GetFaultFile(options);
        }

        foreach (var (name, value) in options.Environment)
        {
            start.Environment[name] = value;
        }

        // Use an environment variable, because an earlier build would reject an unknown option.
        start.Environment[SkillFolders.HomeVariable] = "off";
        start.Environment["HYPERSPACE_LOCAL_TOOLS"] = options.HasLocalTools ? "all" : "none";

        return System.Diagnostics.Process.Start(start)!;
    }

    private static void DrainErrors(System.Diagnostics.Process process, string logFile)
    {
        var log = TextWriter.Synchronized(new StreamWriter(logFile) { AutoFlush = true });
        process.ErrorDataReceived += (_, line) =>
        {
            if (line.Data is null)
            {
                log.Dispose();
            }
            else
            {
                log.WriteLine(line.Data);
            }
        };
        process.BeginErrorReadLine();
    }

    private sealed record ReadyEvent(string? Event, string? Role, string PeerId, string Api, string[] Listen, string TokenFile);
}
