using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// The process of a stdio MCP server. Disposing this object stops the process. If the peer is killed, the server's standard input closes, which MCP defines as
/// the shutdown signal. The peer's environment may contain secrets, so the server does not inherit all of it. The server gets only its configured variables and
/// those in <see cref="Programs.RestrictEnvironment"/> and <see cref="NetworkVariables"/>.
/// </summary>
internal sealed class McpProcess : IAsyncDisposable
{
    private const int MaxStderrLength = 2000;

    private static readonly TimeSpan ExitGracePeriod = TimeSpan.FromSeconds(2);
    private readonly Process _process;
    private Process? _router;
    private readonly StringBuilder _stderrTail = new();
    private readonly Task _draining;
    private volatile bool _disposed;

    private McpProcess(Process process, Process? router = null)
    {
        _process = process;
        _router = router;
        _draining = DrainStderrAsync();
    }

    /// <summary>The server's standard input, which receives requests.</summary>
    public Stream Input => _process.StandardInput.BaseStream;

    /// <summary>The server's standard output, which carries responses.</summary>
    public Stream Output => _process.StandardOutput.BaseStream;

    /// <summary>The operating system's process id. For a sandboxed server, this is the id of bubblewrap.</summary>
    public int Id => _process.Id;

    /// <summary>Whether the process has exited or been disposed.</summary>
    public bool HasExited => _disposed || _process.HasExited;

    /// <summary>The most recent output on the server's standard error.</summary>
    public string StderrTail
    {
        get
        {
            lock (_stderrTail)
            {
                return _stderrTail.ToString().Trim();
            }
        }
    }

    /// <summary>
    /// Starts the MCP server's process. The process gets the environment variables that are configured for the server, plus a few variables inherited from this
    /// peer. The process runs in the sandbox, unless the sandbox is disabled or unavailable. A public server never falls back to less isolation.
    /// </summary>
    /// <exception cref="IOException">The process could not be started.</exception>
    public static McpProcess Start(McpServerSpec spec, McpSandbox sandbox)
    {
        var hosts = spec.Sandbox?.AllowHosts ?? [];
        var needsSandbox = spec is { IsPublic: true, Sandbox: not { IsDisabled: true } };
        var restrictsNetwork = needsSandbox && !hosts.Contains(SandboxSettings.AllHosts);
        if (needsSandbox && Bubblewrap.UnavailableReason is { } noSandbox)
        {
            throw new IOException($"A public server needs a sandbox. {noSandbox} To expose your files and local network instead, pass noSandbox.");
        }

        if (restrictsNetwork && SandboxNetwork.UnavailableReason is { } noNetwork)
        {
            throw new IOException($"A public server needs a network sandbox. {noNetwork} To expose your local network instead, pass allowHosts '*'.");
        }

        var start = CreateStartInfo(spec);
        var isSandboxed = McpSandbox.IsUsed(spec.Sandbox);
        var advice = spec.Command!.Contains(' ', StringComparison.Ordinal) ? " (pass its arguments separately in args)" : "";
        try
        {
            if (isSandboxed)
            {
                start.FileName = Programs.Find(start.FileName) ?? throw new Win32Exception("No executable file with this name was found.");
                sandbox.Wrap(start, spec.Key, spec.Sandbox, spec.Buyer, spec.IsInstaller, [.. NetworkVariables.GetCertificatePaths(spec.Env)]);
            }

            foreach (var (name, value) in spec.Env)
            {
                start.Environment[name] = value;
            }

            if (restrictsNetwork)
            {
                var (server, router) = SandboxNetwork.Start(start, hosts);
                return new McpProcess(server, router);
            }

            return new McpProcess(isSandboxed ? Bubblewrap.Start(start) : Programs.Start(start));
        }
        catch (Exception e) when (e is Win32Exception or UnauthorizedAccessException)
        {
            throw new IOException($"Could not start '{spec.Command}'{advice}: {e.Message}", e);
        }
    }

    private static ProcessStartInfo CreateStartInfo(McpServerSpec spec)
    {
        var problem = spec.WorkingDirectoryProblem;
        if (problem is not null && spec.NeedsWorkingDirectory)
        {
            throw new IOException($"{problem} Import the server from a folder that the peer can read.");
        }

        // A command without relative paths also runs where the directory is missing, such as on another machine of the cluster.
        var directory = problem is null ? spec.WorkingDirectory ?? "" : "";
        var start = new ProcessStartInfo(spec.HasRelativeCommand ? Path.Combine(directory, spec.Command!) : spec.Command!, spec.Args)
        {
            WorkingDirectory = directory,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            StandardErrorEncoding = Encoding.UTF8,
            CreateNoWindow = true,
        };
        Programs.RestrictEnvironment(start);

        // Programs prefer https_proxy to HTTPS_PROXY, so a configured variable replaces both.
        var network = NetworkVariables.Read(Environment.GetEnvironmentVariable, spec.IsPublic);
        foreach (var (name, value) in network.Where(e => !spec.Env.Keys.Contains(e.Name, StringComparer.OrdinalIgnoreCase)))
        {
            start.Environment[name] = value;
        }

        return start;
    }

    public async ValueTask DisposeAsync()
    {
        _disposed = true;
        try
        {
            _process.StandardInput.Close();
        }
        catch (IOException)
        {
            // The server already closed its end of the pipe.
        }

        using var grace = new CancellationTokenSource(ExitGracePeriod, RealTime.Clock);
        try
        {
            await _process.WaitForExitAsync(grace.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            _process.Kill(entireProcessTree: true);
            await _process.WaitForExitAsync(CancellationToken.None).ConfigureAwait(false);
        }

        if (Interlocked.Exchange(ref _router, null) is { } router)
        {
            SandboxNetwork.Stop(router);
        }

        await _draining.ConfigureAwait(false);
        _process.Dispose();
    }

    // Standard error must be drained, or the server blocks when the pipe fills up.
    private async Task DrainStderrAsync()
    {
        var buffer = new char[1024];
        int read;
        while ((read = await _process.StandardError.ReadAsync(buffer).ConfigureAwait(false)) > 0)
        {
            lock (_stderrTail)
            {
                _stderrTail.Append(buffer, 0, read);
                if (_stderrTail.Length > MaxStderrLength)
                {
                    _stderrTail.Remove(0, _stderrTail.Length - MaxStderrLength);
                }
            }
        }
    }
}
