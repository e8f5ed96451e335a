using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Background;

/// <summary>A peer that outlives the process and the terminal that started it. What it prints is in <see cref="BackgroundFiles.LogFileName"/> of its data directory.</summary>
internal static partial class BackgroundPeer
{
    // What was meant for that start alone.
    private static readonly string[] OfOneStart = ["--detach", "-d", "--json", "--stop-with-stdin"];

    /// <summary>Set for the peer itself: it leaves the session of whoever started it.</summary>
    private const string Variable = "HYPERSPACE_BACKGROUND";

    private static readonly TimeSpan LongestAnswer = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(50);

    /// <summary>Starts one on a data directory, and ends when its API answers; false when another peer runs there, or starts or stops.</summary>
    /// <param name="dataDirectory">The data directory.</param>
    /// <param name="arguments">Further arguments of <c>start</c>.</param>
    /// <param name="cancellationToken">Ends the wait, not the peer.</param>
    /// <exception cref="CommandException">It did not start; the message has what it said.</exception>
    public static Task<bool> StartAsync(string dataDirectory, IEnumerable<string> arguments, CancellationToken cancellationToken) =>
        StartAsync(dataDirectory, arguments, [], cancellationToken);

    /// <summary>
    /// As above, with the options that the peer of the data directory had last. Where it had the usual ports and others have them now, it takes free
    /// ones, for this time: whoever looks into the data directory finds it.
    /// </summary>
    /// <inheritdoc cref="StartAsync(string, IEnumerable{string}, CancellationToken)"/>
    public static Task<bool> StartAgainAsync(string dataDirectory, CancellationToken cancellationToken)
    {
        var file = ConfigurationFile.Read(dataDirectory);
        string? Configured(string variable) =>
            Environment.GetEnvironmentVariable(variable) is { Length: > 0 } set
                ? set
                : file.Text(variable["HYPERSPACE_".Length..].ToLowerInvariant().Replace('_', '-'));
        return StartAsync(dataDirectory, LastOptions(dataDirectory), PortsInstead(Configured, IsFree), cancellationToken);
    }

    /// <summary>The options that a data directory's peer was last started with; none when it never was.</summary>
    public static IReadOnlyList<string> LastOptions(string dataDirectory)
    {
        var file = Path.Combine(dataDirectory, BackgroundFiles.ArgumentsFileName);
        return File.Exists(file) ? JsonSerializer.Deserialize<string[]>(File.ReadAllText(file))! : [];
    }

    /// <summary>Variables for the usual ports that are not free. Options would be remembered, and the peer never be at its usual ports again.</summary>
    /// <param name="variable">What the environment or the configuration file has for a variable: it stays.</param>
    /// <param name="isFree">Whether a port of an address can be listened on.</param>
    internal static IReadOnlyDictionary<string, string> PortsInstead(Func<string, string?> variable, Func<IPAddress, int, bool> isFree) =>
        new[]
        {
            (Name: "HYPERSPACE_API_PORT", Free: "0", Address: IPAddress.Loopback, Port: PeerOptions.DefaultApiPort),
            (Name: "HYPERSPACE_LISTEN", Free: "/ip4/0.0.0.0/tcp/0", Address: IPAddress.Any, Port: PeerOptions.DefaultPort),
        }
            .Where(usual => string.IsNullOrEmpty(variable(usual.Name)) && !isFree(usual.Address, usual.Port))
            .ToDictionary(usual => usual.Name, usual => usual.Free);

    private static async Task<bool> StartAsync(
        string dataDirectory,
        IEnumerable<string> arguments,
        IEnumerable<KeyValuePair<string, string>> environment,
        CancellationToken cancellationToken
    )
    {
        PrivateFiles.MakeDirectory(dataDirectory);
        if (await AnswersAsync(dataDirectory, cancellationToken))
        {
            return false;
        }

        // It tells who buys what, and older versions made a directory that others may enter.
        var log = Path.Combine(dataDirectory, BackgroundFiles.LogFileName);
        PrivateFiles.Touch(log);

        // A peer that was killed leaves the file; the new one writes it when it is ready.
        var url = new FileInfo(Path.Combine(dataDirectory, PeerLocation.UrlFileName));
        var before = WrittenAt(url);
        var start = InBackground(["start", .. arguments], dataDirectory, log);
        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        using var process = System.Diagnostics.Process.Start(start)!;
        while (WrittenAt(url) is not { } written || written == before)
        {
            if (process.HasExited)
            {
                return process.ExitCode == DataDirectoryLock.ExitCode
                    ? false
                    : throw new CommandException($"The peer did not start: {LastLineOf(log)} (all of it: {log})");
            }

            await Task.Delay(Look, cancellationToken);
        }

        return true;
    }

    /// <summary>Keeps with what options a peer was started, for whoever starts it again.</summary>
    /// <param name="dataDirectory">The data directory.</param>
    /// <param name="arguments">All that stood after <c>start</c>.</param>
    public static void Remember(string dataDirectory, IReadOnlyList<string> arguments)
    {
        var kept = new List<string>();
        for (var i = 0; i < arguments.Count; i++)
        {
            if (arguments[i] == "--data")
            {
                i++;
            }
            else if (!OfOneStart.Contains(arguments[i]) && !arguments[i].StartsWith("--data=", StringComparison.Ordinal))
            {
                kept.Add(arguments[i]);
            }
        }

        // There may be a password among them.
        PrivateFiles.Write(
            Path.Combine(dataDirectory, BackgroundFiles.ArgumentsFileName),
            Encoding.UTF8.GetBytes(new JsonArray([.. kept.Select(argument => (JsonNode?)argument)]).ToJsonString())
        );
    }

    /// <summary>Called by each peer as it starts: one in the background is not to end with a terminal that is closed.</summary>
    public static void LeaveSession()
    {
        if (Environment.GetEnvironmentVariable(Variable) is not null && !OperatingSystem.IsWindows())
        {
            // It fails only for the leader of a group of processes, which is in nobody's session but its own.
            _ = SetSession();
        }
    }

    /// <summary>The shell appends what the peer prints to the log: the runtime can't give a process a file.</summary>
    private static ProcessStartInfo InBackground(IReadOnlyList<string> arguments, string dataDirectory, string log)
    {
        var (file, first) = SelfProcess.Command();
        var start = OperatingSystem.IsWindows()
            ? new ProcessStartInfo("cmd.exe", ["/c", .. (string[])[file, .. first, .. arguments], ">>", log, "2>&1"]) { CreateNoWindow = true }
            : new ProcessStartInfo("/bin/sh", ["-c", "log=$1; shift; exec \"$@\" >>\"$log\" 2>&1 </dev/null", "sh", log, file, .. first, .. arguments]);
        start.Environment[Variable] = "1";
        start.Environment["HYPERSPACE_DATA"] = dataDirectory;
        return start;
    }

    private static async Task<bool> AnswersAsync(string dataDirectory, CancellationToken cancellationToken)
    {
        try
        {
            using var http = new HttpClient { Timeout = LongestAnswer };
            return PeerLocation.Read(dataDirectory) is { } peer && (await http.GetAsync(new Uri(peer.Url, "readyz"), cancellationToken)).IsSuccessStatusCode;
        }
        catch (Exception e)
            when (e is HttpRequestException or IOException or FormatException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested)
            )
        {
            return false;
        }
    }

    private static bool IsFree(IPAddress address, int port)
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

    private static DateTime? WrittenAt(FileInfo file)
    {
        file.Refresh();
        return file.Exists ? file.LastWriteTimeUtc : null;
    }

    private static string LastLineOf(string log) =>
        File.Exists(log) ? File.ReadLines(log).LastOrDefault(line => line.Length > 0) ?? "it said nothing" : "it said nothing";

    [LibraryImport("libc", EntryPoint = "setsid", SetLastError = true)]
    private static partial int SetSession();
}
