using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Api;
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

    /// <summary>The environment variable that makes the background peer detach from its parent's terminal session.</summary>
    private const string BackgroundVariable = "HYPERSPACE_BACKGROUND";

    /// <summary>The value of <see cref="BackgroundVariable"/> if the wallet password is on stdin, where other processes cannot read it.</summary>
    private const string PasswordOnStdin = "password";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Whether this process is a background peer, whose output goes to the log file.</summary>
    public static bool IsCurrentProcess => Environment.GetEnvironmentVariable(BackgroundVariable) is not null;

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
        if (await ApiClient.FindReadyPeerAsync(dataDirectory, cancellationToken) is not null)
        {
            return false;
        }

        // The log reveals who buys which tools, and other users may have access to the directory.
        var log = Path.Combine(dataDirectory, BackgroundFiles.LogFileName);
        PrivateFiles.Touch(log);

        // A killed peer leaves a stale URL file. The new peer rewrites the file when it is ready.
        var url = new FileInfo(Path.Combine(dataDirectory, PeerLocation.UrlFileName));
        var before = GetLastWriteTime(url);
        var secrets = options.Where(option => option.Key.IsDeployment && option.Value.Length > 0).ToList();
        var arguments = options.Except(secrets).SelectMany(option => (string[])[option.Key.Option, option.Value]);
        var start = CreateStartInfo(["start", $"{AutostartOption}={isAutomatic}", .. arguments], dataDirectory, log);

        // These values can contain credentials, and other users can read the peer's command line for as long as it runs.
        foreach (var (setting, value) in secrets)
        {
            start.Environment[setting.Variable] = value;
        }

        using var process = System.Diagnostics.Process.Start(start)!;
        if (start.RedirectStandardInput)
        {
            await using var input = process.StandardInput;
            await input.WriteAsync(WalletPassword.Inherited);
        }

        while (GetLastWriteTime(url) is not { } written || written == before)
        {
            if (process.HasExited)
            {
                return process.ExitCode == DataDirectoryLock.ExitCode
                    ? false
                    : throw new CommandException($"The peer failed to start: {ReadLastLine(log)} (full log: {log})");
            }

            await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
        }

        return true;
    }

    /// <summary>Reads the settings of an automatic start, with a free port in place of each default port that is in use. These ports are not saved.</summary>
    /// <exception cref="CommandException">A setting is invalid.</exception>
    public static (PeerOptions Options, int ApiPort) ReadWithFreePorts(Settings settings, Func<IPAddress, int, bool>? isFree = null)
    {
        isFree ??= IsPortFree;
        return settings.Read(setting =>
            setting == PeerSettings.ApiPort && !isFree(IPAddress.Loopback, PeerOptions.DefaultApiPort) ? "0"
            : setting == PeerSettings.Listen && !isFree(IPAddress.Any, PeerOptions.DefaultPort) ? PeerOptions.GetWildcardListen(0)
            : null
        );
    }

    /// <summary>
    /// Detaches a background peer from its terminal session so that closing the terminal does not stop it. Every peer calls this method at startup.
    /// </summary>
    public static void DetachFromTerminal()
    {
        if (IsCurrentProcess && !OperatingSystem.IsWindows())
        {
            // setsid fails only for a process group leader, which is already in its own session.
            _ = SetSession();
        }

        if (Environment.GetEnvironmentVariable(BackgroundVariable) == PasswordOnStdin)
        {
            using var input = new StreamReader(Console.OpenStandardInput());
            WalletPassword.Inherited = input.ReadToEnd();
        }
    }

    /// <summary>
    /// Creates the start info for a background peer. A shell appends the peer's output to the log, because .NET cannot redirect a child's output to a file.
    /// </summary>
    private static ProcessStartInfo CreateStartInfo(IReadOnlyList<string> arguments, string dataDirectory, string log)
    {
        var (file, first) = SelfProcess.GetCommand();
        var hasPassword = WalletPassword.Inherited is not null;
        var script = $"log=$1; shift; exec \"$@\" >>\"$log\" 2>&1{(hasPassword ? "" : " </dev/null")}";
        var start = OperatingSystem.IsWindows()
            ? new ProcessStartInfo("cmd.exe", ["/c", .. (string[])[file, .. first, .. arguments], ">>", log, "2>&1"]) { CreateNoWindow = true }
            : new ProcessStartInfo("/bin/sh", ["-c", script, "sh", log, file, .. first, .. arguments]);
        (start.RedirectStandardInput, start.StandardInputEncoding) = (hasPassword, hasPassword ? new UTF8Encoding(false) : null);
        start.Environment[BackgroundVariable] = hasPassword ? PasswordOnStdin : "1";
        start.Environment["HYPERSPACE_DATA"] = dataDirectory;
        return start;
    }

    private static bool IsPortFree(IPAddress address, int port)
    {
        try
        {
            using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            listener.Bind(new IPEndPoint(address, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private static DateTime? GetLastWriteTime(FileInfo file)
    {
        file.Refresh();
        return file.Exists ? file.LastWriteTimeUtc : null;
    }

    private static string ReadLastLine(string log) =>
        File.Exists(log) ? File.ReadLines(log).LastOrDefault(line => line.Length > 0) ?? "no output" : "no output";

    [LibraryImport("libc", EntryPoint = "setsid", SetLastError = true)]
    private static partial int SetSession();
}
