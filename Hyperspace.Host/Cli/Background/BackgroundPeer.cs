using System.Diagnostics;
using System.Net;
using System.Runtime.InteropServices;
using System.Security.AccessControl;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Background;

/// <summary>
/// Starts a peer as a background process that outlives its parent process and terminal. The output goes to <see cref="BackgroundFiles.LogFileName"/> in the
/// data directory.
/// </summary>
internal static partial class BackgroundPeer
{
    /// <summary>The option of <c>start</c> that marks a start by a program, not by the user.</summary>
    public const string AutostartOption = "--autostart";

    /// <summary>The environment variable that marks a background peer.</summary>
    public const string BackgroundVariable = "HYPERSPACE_BACKGROUND";

    /// <summary>The value of <see cref="BackgroundVariable"/> if the wallet password is on stdin, where other processes cannot read it.</summary>
    private const string PasswordOnStdin = "password";

    private const int MaxServiceAttempts = 40;
    private const int MaxStartAttempts = 240;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan CrashCheckInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MaxRestartInterval = TimeSpan.FromMinutes(5);

    /// <summary>Whether this process is a background peer, whose output goes to the log file.</summary>
    public static bool IsCurrentProcess => Terminal.GetVariable(BackgroundVariable) is not null;

    /// <summary>
    /// Starts a background peer and waits until its API is ready. Returns false if the data directory is in use by another peer process, including one that is
    /// starting or stopping.
    /// </summary>
    /// <param name="dataDirectory">The data directory.</param>
    /// <param name="options">The settings on the command line.</param>
    /// <param name="isAutomatic">Whether a program starts the peer, not the user.</param>
    /// <param name="cancellationToken">Cancels the wait. The peer keeps running.</param>
    /// <exception cref="CommandException">The peer failed to start. The message includes the last line of its log.</exception>
    public static async Task<bool> StartAsync(string dataDirectory, Dictionary<Setting, string> options, bool isAutomatic, CancellationToken cancellationToken)
    {
        PrivateFiles.CreateDirectory(dataDirectory);
        if (DataDirectoryLock.IsHeld(dataDirectory) || await ApiClient.FindReadyPeerAsync(dataDirectory, cancellationToken) is not null)
        {
            return false;
        }

        // The log reveals who buys which tools, and other users may have access to the directory.
        var log = Path.Combine(dataDirectory, BackgroundFiles.LogFileName);
        if (!OperatingSystem.IsWindows())
        {
            PrivateFiles.Touch(log);
        }

        // The service uses only saved settings. If it fails, the direct start below reports the reason.
        var usesSavedSetup = UserService.IsSetUp(dataDirectory) && !new Settings(dataDirectory, options, isAutomatic).HasUnsavedValues;
        if (usesSavedSetup && await TryStartServiceAsync(dataDirectory, cancellationToken))
        {
            return true;
        }

        // A killed peer leaves a stale URL file. The new peer rewrites the file when it is ready.
        var url = new FileInfo(Path.Combine(dataDirectory, PeerLocation.UrlFileName));
        var before = GetLastWriteTime(url);
        var secrets = options.Where(option => option.Key.IsDeployment && option.Value.Length > 0).ToList();
        var arguments = options.Except(secrets).SelectMany(option => (string[])[option.Key.Option, option.Value]);
        var start = CreateStartInfo(["start", $"{AutostartOption}={isAutomatic}", .. arguments], dataDirectory, log);

        // The peer outlives the agent's folder, which may be a temporary worktree. Relative paths in options still need that folder.
        start.WorkingDirectory = usesSavedSetup && options.Count == 0 ? PeerLocation.HomeDirectory : "";

        // These values can contain credentials, and other users can read the peer's command line for as long as it runs.
        foreach (var (setting, value) in secrets)
        {
            start.Environment[setting.Variable] = value;
        }

        using var process = System.Diagnostics.Process.Start(start)!;
        await using (var input = process.StandardInput)
        {
            await input.WriteAsync(WalletPassword.Inherited);
        }

        while (GetLastWriteTime(url) is not { } written || written == before)
        {
            if (process.HasExited)
            {
                if (process.ExitCode == DataDirectoryLock.ExitCode)
                {
                    return false;
                }

                var reason = BackgroundFiles.ReadLastLogLine(dataDirectory) ?? "no output";
                throw new CommandException($"The peer failed to start: {reason} (full log: {log})");
            }

            await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
        }

        return true;
    }

    private static async Task<bool> TryStartServiceAsync(string dataDirectory, CancellationToken cancellationToken)
    {
        if (WalletPassword.Inherited is not null || UserService.For(dataDirectory).Start is not [_, ..] service)
        {
            return false;
        }

        var attempts = 0;
        while (true)
        {
            if (!DataDirectoryLock.IsHeld(dataDirectory))
            {
                if (attempts == MaxServiceAttempts)
                {
                    return false;
                }

                attempts++;
                var error = await UserService.RunAsync(service, cancellationToken);
                if (error is not null)
                {
                    return false;
                }
            }

            await Task.Delay(RetryInterval, RealTime.Clock, cancellationToken);
            if (await ApiClient.FindReadyPeerAsync(dataDirectory, cancellationToken) is not null)
            {
                return true;
            }
        }
    }

    /// <summary>Waits until a peer is ready, and starts one if necessary.</summary>
    /// <exception cref="CommandException">The peer failed to start, or does not respond.</exception>
    public static async Task EnsureRunningAsync(string dataDirectory, CancellationToken cancellationToken)
    {
        using var progress = ProgressIndicator.Start("Waiting for the peer");
        var retries = 0;
        while (await ApiClient.FindReadyPeerAsync(dataDirectory, cancellationToken) is null)
        {
            var hasStarted = await StartAsync(dataDirectory, [], isAutomatic: true, cancellationToken);
            if (hasStarted)
            {
                return;
            }

            if (retries == MaxStartAttempts)
            {
                throw new CommandException($"A peer has locked {dataDirectory} but is not responding. Terminate its process, then try again.");
            }

            retries++;
            await Task.Delay(RetryInterval, RealTime.Clock, cancellationToken);
        }
    }

    /// <summary>Restarts a peer that is set up after each crash or upgrade. A service manager may be missing.</summary>
    public static async Task SuperviseAsync(string dataDirectory, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(CrashCheckInterval, RealTime.Clock);
        while (await timer.WaitForNextTickAsync(cancellationToken) && UserService.IsSetUp(dataDirectory))
        {
            try
            {
                // Starting a process fails in a deleted folder. The project of this process was fixed when it started.
                if (!Directory.Exists("."))
                {
                    Environment.CurrentDirectory = PeerLocation.HomeDirectory;
                }

                var lastCheckSucceeded = timer.Period == CrashCheckInterval;
                if (lastCheckSucceeded)
                {
                    await RestartIfNeededAsync(dataDirectory, cancellationToken);
                }
                else
                {
                    await EnsureRunningAsync(dataDirectory, cancellationToken);
                }

                timer.Period = CrashCheckInterval;
            }
            catch (Exception e) when (e is CommandException or IOException)
            {
                // The cause may pass, such as a full disk or another agent's restart of the same peer.
                timer.Period = ExponentialBackoff.GetNext(timer.Period, MaxRestartInterval);
                await Terminal.Error.WriteLineAsync($"Cannot restart the peer yet. {e.Message}");
            }
        }
    }

    private static async Task RestartIfNeededAsync(string dataDirectory, CancellationToken cancellationToken)
    {
        // A peer that stops on request deletes this file.
        var urlFile = new FileInfo(Path.Combine(dataDirectory, PeerLocation.UrlFileName));
        if (GetLastWriteTime(urlFile) is not { } startedAt)
        {
            return;
        }

        var hasRestarted = await StartAsync(dataDirectory, [], isAutomatic: true, cancellationToken);
        if (hasRestarted)
        {
            return;
        }

        var installedAt = Directory.GetLastWriteTimeUtc(AppContext.BaseDirectory);
        var isUpgraded = installedAt > startedAt && installedAt < RealTime.Clock.GetUtcNow() - CrashCheckInterval;
        if (isUpgraded && await ApiClient.FindReadyPeerAsync(dataDirectory, cancellationToken) is not null)
        {
            // A package manager has replaced the files, and does not restart a user's processes.
            await BackgroundCommands.StopAsync(dataDirectory, cancellationToken);
            await EnsureRunningAsync(dataDirectory, cancellationToken);
        }
    }

    /// <summary>
    /// Reads the settings, with the next free port in place of each default port that is in use. Unlike a random port, it is usually the same after a restart,
    /// so members' saved addresses stay valid. A cluster's processes keep the default, which they hand over to each other.
    /// </summary>
    /// <exception cref="CommandException">A setting is invalid.</exception>
    public static (PeerOptions Options, int ApiPort) ReadWithFreePorts(Settings settings, Func<IPAddress, int, bool>? isFree = null)
    {
        // The two default ports are adjacent, so a step of two keeps their candidates apart.
        int Find(IPAddress address, int first) =>
            Enumerable.Range(0, 100).Select(i => first + (2 * i)).FirstOrDefault(port => (isFree ?? PortFindings.IsFree)(address, port));
        return settings.Read(setting =>
        {
            if (settings[PeerSettings.Cluster].Text.Length > 0)
            {
                return null;
            }

            if (setting == PeerSettings.ApiPort)
            {
                return $"{Find(IPAddress.Loopback, PeerOptions.DefaultApiPort)}";
            }

            if (setting != PeerSettings.Listen)
            {
                return null;
            }

            var port = Find(IPAddress.Any, PeerOptions.DefaultPort);
            return port == PeerOptions.DefaultPort ? null : settings.GetDefaultListen(port);
        });
    }

    /// <summary>Opens a background peer's log on Windows, and reads its wallet password. Every peer calls this method at startup.</summary>
    public static void OpenStandardStreams()
    {
        if (IsCurrentProcess && OperatingSystem.IsWindows())
        {
            // An append-only handle writes at the end of the file, even after rotation or another process's write.
            var path = new FileInfo(Path.Combine(PeerLocation.DefaultDataDirectory, BackgroundFiles.LogFileName));
            var log = path.Create(FileMode.Append, FileSystemRights.AppendData, FileShare.ReadWrite | FileShare.Delete, 1, FileOptions.None, null);
            Console.SetOut(new StreamWriter(log) { AutoFlush = true });
            Console.SetError(Console.Out);

            // The runtime reports a crash directly to the standard error handle.
            const int StandardError = -12;
            _ = SetStdHandle(StandardError, log.SafeFileHandle);
        }

        if (Terminal.GetVariable(BackgroundVariable) == PasswordOnStdin)
        {
            using var input = new StreamReader(Terminal.OpenStandardInput());
            WalletPassword.Inherited = input.ReadToEnd();
        }
    }

    /// <summary>
    /// Creates the start info for a background peer. A shell appends its output to the log, or on Windows the peer itself, because a child does not append
    /// to a <see cref="ProcessStartInfo.StandardOutputHandle"/>.
    /// </summary>
    private static ProcessStartInfo CreateStartInfo(IReadOnlyList<string> arguments, string dataDirectory, string log)
    {
        // A long-running MCP server must start the version that is installed now.
        string[] command = [.. SelfProcess.GetInstalledCommand(), .. arguments];
        var start = OperatingSystem.IsWindows()
            ? new ProcessStartInfo(command[0], command[1..])
            {
                CreateNoWindow = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
            : new ProcessStartInfo("/bin/sh", ["-c", "exec \"$@\" >>\"$0\" 2>&1", log, .. command]);

        // On Windows, CreateNoWindow detaches the peer, and keeps its child processes from opening windows.
        start.StartDetached = !OperatingSystem.IsWindows();

        // The peer would otherwise hold the pipes of its ancestors open.
        start.InheritedHandles = [];
        start.RedirectStandardInput = true;
        start.StandardInputEncoding = new UTF8Encoding(false);
        start.Environment[BackgroundVariable] = WalletPassword.Inherited is null ? "1" : PasswordOnStdin;
        start.Environment["HYPERSPACE_DATA"] = dataDirectory;
        return start;
    }

    private static DateTime? GetLastWriteTime(FileInfo file)
    {
        file.Refresh();
        return file.Exists ? file.LastWriteTimeUtc : null;
    }

    [LibraryImport("kernel32")]
    private static partial int SetStdHandle(int kind, SafeHandle handle);
}
