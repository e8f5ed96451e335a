using System.CommandLine;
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
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Background;

/// <summary>
/// Starts a peer as a background process that outlives its parent process and terminal. The output goes to <see cref="BackgroundFiles.LogFileName"/> in the
/// data directory.
/// </summary>
internal static partial class BackgroundPeer
{
    // Options that apply to a single start and are not saved.
    private static readonly string[] TransientOptions = ["--detach", "-d", "--json", "--stop-with-stdin"];

    // Options with a value that are not saved. The network mode has its own file, and a saved option would override 'hyperspace network'.
    private static readonly string[] TransientValueOptions = ["--data", NetworkConsent.OptionName];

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
    /// <param name="arguments">Additional arguments for the <c>start</c> command.</param>
    /// <param name="cancellationToken">Cancels the wait. The peer keeps running.</param>
    /// <exception cref="CommandException">The peer failed to start. The message includes the last line of its log.</exception>
    public static Task<bool> StartAsync(string dataDirectory, IEnumerable<string> arguments, CancellationToken cancellationToken) =>
        StartAsync(dataDirectory, arguments, [], cancellationToken);

    /// <summary>
    /// Starts a background peer with the options saved from its last start. If a default port is in use, the peer uses a free port instead, for this start
    /// only. Clients find the actual port in the data directory.
    /// </summary>
    /// <inheritdoc cref="StartAsync(string, IEnumerable{string}, CancellationToken)"/>
    public static Task<bool> StartWithSavedOptionsAsync(string dataDirectory, CancellationToken cancellationToken)
    {
        var file = ConfigurationFile.Read(dataDirectory);
        string? Configured(string variable) =>
            Environment.GetEnvironmentVariable(variable) is { Length: > 0 } set
                ? set
                : file.GetString(variable["HYPERSPACE_".Length..].ToLowerInvariant().Replace('_', '-'));
        return StartAsync(dataDirectory, ReadSavedOptions(dataDirectory), GetPortOverrides(Configured, IsPortFree), cancellationToken);
    }

    /// <summary>
    /// Returns the options with which a peer was last started in the given data directory, or an empty list if no peer was ever started there.
    /// </summary>
    public static IReadOnlyList<string> ReadSavedOptions(string dataDirectory)
    {
        var file = Path.Combine(dataDirectory, BackgroundFiles.ArgumentsFileName);
        return File.Exists(file) ? JsonSerializer.Deserialize<string[]>(File.ReadAllText(file))! : [];
    }

    /// <summary>Parses the options with which a peer was last started, for a command that needs the settings of a stopped peer.</summary>
    public static ParseResult ParseSavedOptions(StartOptions options, string dataDirectory)
    {
        var command = new Command("start") { CommonOptions.Data };
        foreach (var option in options.All)
        {
            command.Add(option);
        }

        return command.Parse(["--data", dataDirectory, .. ReadSavedOptions(dataDirectory)], new ParserConfiguration { ResponseFileTokenReplacer = null });
    }

    /// <summary>
    /// Returns environment variables that replace each occupied default port with a free port. Command-line options are not used for this, because they are
    /// saved and would apply to every later start of the peer.
    /// </summary>
    /// <param name="variable">
    /// Returns a variable's value from the environment or the configuration file. Variables that are already set are not overridden.
    /// </param>
    /// <param name="isFree">Returns whether a port is free on an address.</param>
    internal static IReadOnlyDictionary<string, string> GetPortOverrides(Func<string, string?> variable, Func<IPAddress, int, bool> isFree) =>
        new[]
        {
            (Name: "HYPERSPACE_API_PORT", Free: "0", Address: IPAddress.Loopback, Port: PeerOptions.DefaultApiPort),
            (Name: "HYPERSPACE_LISTEN", Free: PeerOptions.GetWildcardListen(0), Address: IPAddress.Any, Port: PeerOptions.DefaultPort),
        }
            .Where(defaultPort => string.IsNullOrEmpty(variable(defaultPort.Name)) && !isFree(defaultPort.Address, defaultPort.Port))
            .ToDictionary(defaultPort => defaultPort.Name, defaultPort => defaultPort.Free);

    private static async Task<bool> StartAsync(
        string dataDirectory,
        IEnumerable<string> arguments,
        IEnumerable<KeyValuePair<string, string>> environment,
        CancellationToken cancellationToken
    )
    {
        PrivateFiles.CreateDirectory(dataDirectory);
        if (await ApiClient.FindReadyPeerAsync(dataDirectory, cancellationToken) is not null)
        {
            return false;
        }

        // The log reveals who buys which tools, and earlier versions created a directory that other users can access.
        var log = Path.Combine(dataDirectory, BackgroundFiles.LogFileName);
        PrivateFiles.Touch(log);

        // A killed peer leaves a stale URL file. The new peer rewrites the file when it is ready.
        var url = new FileInfo(Path.Combine(dataDirectory, PeerLocation.UrlFileName));
        var before = GetLastWriteTime(url);
        var start = CreateStartInfo(["start", .. arguments], dataDirectory, log);
        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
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

            await Task.Delay(PollInterval, cancellationToken);
        }

        return true;
    }

    /// <summary>Saves a peer's start options so that it can be started again with the same options.</summary>
    /// <param name="dataDirectory">The data directory.</param>
    /// <param name="arguments">The command-line arguments that followed <c>start</c>.</param>
    public static void SaveOptions(string dataDirectory, IReadOnlyList<string> arguments)
    {
        var saved = new List<string>();
        for (var i = 0; i < arguments.Count; i++)
        {
            if (TransientValueOptions.Contains(arguments[i]))
            {
                i++;
            }
            else if (!TransientOptions.Contains(arguments[i]) && !TransientValueOptions.Contains(arguments[i].Split('=', ':')[0]))
            {
                saved.Add(arguments[i]);
            }
        }

        // The arguments may contain a password.
        PrivateFiles.Write(
            Path.Combine(dataDirectory, BackgroundFiles.ArgumentsFileName),
            Encoding.UTF8.GetBytes(new JsonArray([.. saved.Select(argument => (JsonNode?)argument)]).ToJsonString())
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
