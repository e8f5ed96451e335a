using System.ComponentModel;
using System.Diagnostics;
using System.Security;
using System.Text;
using Hyperspace.Client;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Background;

/// <summary>The per-user service that starts the peer at login. Each action is the command line of a service manager.</summary>
/// <param name="Title">The kind of service, for messages.</param>
/// <param name="DefinitionFile">The path of the file that defines the service.</param>
/// <param name="Definition">The file's text.</param>
/// <param name="Probe">Succeeds if the manager is available.</param>
/// <param name="Enable">Registers the file.</param>
/// <param name="Query">Succeeds if the service is registered.</param>
/// <param name="Start">Starts the peer unless it is running. Empty if the manager does not supervise the peer.</param>
/// <param name="Disable">Unregisters the service.</param>
internal sealed record UserService(
    string Title,
    string DefinitionFile,
    string Definition,
    string[] Probe,
    string[] Enable,
    string[] Query,
    string[] Start,
    string[] Disable
)
{
    private const string Name = "hyperspace";

    // These variables locate programs. Other users can read a service's definition, so all others are in SavedVariables.
    private static readonly string[] KeptVariables = ["PATH", "DOTNET_ROOT"];

    /// <summary>The file that names the data directory that is set up. It ignores XDG_CONFIG_HOME, which some clients hide from MCP servers.</summary>
    public static string SetupFile => Path.Combine(PeerLocation.HomeDirectory, ".config", Name, "data-directory");

    /// <summary>The data directory of the last <c>hyperspace setup</c>, or null if this user has none.</summary>
    public static string? DataDirectory => File.Exists(SetupFile) && File.ReadAllText(SetupFile).TrimEnd('\r', '\n') is { Length: > 0 } saved ? saved : null;

    /// <summary>Whether the installed file starts this program on this data directory. The variables are ignored, because they differ between shells.</summary>
    public bool IsCurrent => File.Exists(DefinitionFile) && WithInstalledVariables().Definition == File.ReadAllText(DefinitionFile).TrimEnd();

    /// <summary>Returns this service with the variables of the installed file, which must exist.</summary>
    public UserService WithInstalledVariables()
    {
        static bool SetsVariables(string line) =>
            line.StartsWith("Environment", StringComparison.Ordinal) || line.StartsWith("  <key>EnvironmentVariables", StringComparison.Ordinal);
        var installed = File.ReadAllLines(DefinitionFile).Where(SetsVariables);
        return this with
        {
            Definition = string.Join('\n', Definition.Split('\n').SelectMany(line => SetsVariables(line) ? installed.DefaultIfEmpty(line) : [line])),
        };
    }

    /// <summary>Returns whether this user has set up a data directory.</summary>
    public static bool IsSetUp(string data) => DataDirectory is { } saved && Path.GetRelativePath(saved, data) == ".";

    /// <summary>Returns this operating system's service for a data directory.</summary>
    public static UserService For(string data)
    {
        string[] command = [.. SelfProcess.GetInstalledCommand(), "start", BackgroundPeer.AutostartOption, "--data", Path.TrimEndingDirectorySeparator(data)];

        var variables = KeptVariables
            .Where(name => Environment.GetEnvironmentVariable(name) is not null)
            .ToDictionary(name => name, name => Environment.GetEnvironmentVariable(name)!);
        variables[BackgroundPeer.BackgroundVariable] = "1";
        var log = Path.Combine(data, BackgroundFiles.LogFileName);
        if (OperatingSystem.IsWindows())
        {
            return LogonTask(command);
        }

        if (OperatingSystem.IsMacOS())
        {
            return Launchd(command, variables, log);
        }

        return Systemd(command, variables, log);
    }

    /// <summary>Runs an action, and returns whether it succeeded.</summary>
    public static async Task<bool> TryRunAsync(string[] action, CancellationToken cancellationToken) => await RunAsync(action, cancellationToken) is null;

    /// <summary>Runs an action. Returns null if it succeeded, and otherwise its error output.</summary>
    public static async Task<string?> RunAsync(string[] action, CancellationToken cancellationToken)
    {
        try
        {
            var start = new ProcessStartInfo(action[0], action[1..]) { RedirectStandardOutput = true, RedirectStandardError = true };
            var result = await System.Diagnostics.Process.RunAndCaptureTextAsync(start, cancellationToken);
            return result.ExitStatus.ExitCode == 0 ? null : (result.StandardError + result.StandardOutput).Trim();
        }
        catch (Win32Exception e)
        {
            return e.Message;
        }
    }

    /// <summary>Writes and registers the service, replacing an earlier one. Returns the manager's error, or null.</summary>
    public async Task<string?> InstallAsync(CancellationToken cancellationToken)
    {
        await RemoveAsync(cancellationToken);
        Directory.CreateDirectory(Path.GetDirectoryName(DefinitionFile)!);
        await File.WriteAllTextAsync(DefinitionFile, Definition + "\n", OperatingSystem.IsWindows() ? Encoding.Unicode : new UTF8Encoding(), cancellationToken);
        return await RunAsync(Enable, cancellationToken);
    }

    /// <summary>Unregisters and deletes the service, if it exists.</summary>
    public async Task RemoveAsync(CancellationToken cancellationToken)
    {
        if (!File.Exists(DefinitionFile))
        {
            return;
        }

        var error = await RunAsync(Disable, cancellationToken);
        if (error is not null)
        {
            var isStillRegistered = await TryRunAsync(Query, cancellationToken);
            if (isStillRegistered)
            {
                throw new CommandException($"Cannot remove the {Title} '{Name}' ({error}). Remove it manually, then try again.");
            }
        }

        File.Delete(DefinitionFile);
    }

    internal static UserService Systemd(string[] command, Dictionary<string, string> variables, string log)
    {
        static string Quote(string text) => $"\"{new StringBuilder(text).Replace(@"\", @"\\").Replace("\"", "\\\"").Replace("\n", @"\n")}\"";
        static string[] Control(params string[] arguments) => ["systemctl", "--user", .. arguments];

        // systemd rejects quotes in an executable's path, but not in the arguments of env. The colon disables variable expansion.
        var unit = $"""
            [Unit]
            Description=Hyperspace peer
            StartLimitIntervalSec=60
            StartLimitBurst=10

            [Service]
            ExecStart=:/usr/bin/env {string.Join(' ', command.Select(Quote))}
            Environment={string.Join(' ', variables.Select(variable => Quote($"{variable.Key}={variable.Value}")))}
            StandardOutput=append:{log}
            SyslogIdentifier={Name}
            Restart=on-failure
            RestartSec=1
            RestartPreventExitStatus={DataDirectoryLock.ExitCode}

            [Install]
            WantedBy=default.target
            """.Replace("%", "%%", StringComparison.Ordinal);
        var file = Path.Combine(PeerLocation.HomeDirectory, ".config", "systemd", "user", $"{Name}.service");
        return new(
            "systemd user service",
            file,
            unit,
            Probe: Control("show-environment"),
            Enable: Control("enable", file),
            Query: Control("is-enabled", Name),
            Start: Control("start", Name),
            Disable: Control("disable", "--now", Name)
        );
    }

    internal static UserService Launchd(string[] command, Dictionary<string, string> variables, string log)
    {
        static string Text(string text) => $"<string>{SecurityElement.Escape(text)}</string>";
        var file = Path.Combine(PeerLocation.HomeDirectory, "Library", "LaunchAgents", $"{Name}.plist");
        string[] Control(string verb, string target = $"/{Name}") => ["/bin/sh", "-c", $"launchctl {verb} gui/$(id -u){target}", file];
        var list = $"""
            <?xml version="1.0" encoding="UTF-8"?>
            <plist version="1.0"><dict>
              <key>Label</key>{Text(Name)}
              <key>ProgramArguments</key><array>{string.Concat(command.Select(Text))}</array>
              <key>EnvironmentVariables</key><dict>{string.Concat(variables.Select(variable => $"<key>{variable.Key}</key>{Text(variable.Value)}"))}</dict>
              <key>StandardOutPath</key>{Text(log)}
              <key>StandardErrorPath</key>{Text(log)}
              <key>RunAtLoad</key><true/>
              <key>ExitTimeOut</key><integer>90</integer>
              <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
            </dict></plist>
            """;
        return new(
            "launchd agent",
            file,
            list,
            Probe: Control("print", ""),
            Enable: Control("bootstrap", " \"$0\""),
            Query: Control("print"),
            Start: Control("kickstart"),
            Disable: Control("bootout")
        );
    }

    // The task detaches the peer, because a task's console window stays open for as long as its program runs.
    internal static UserService LogonTask(string[] command)
    {
        static string[] Control(params string[] arguments) => ["schtasks.exe", .. arguments, "/TN", $"{Name}-{Environment.UserName}"];
        var file = Path.Combine(Path.GetDirectoryName(SetupFile)!, "task.xml");
        var user = $@"{Environment.UserDomainName}\{Environment.UserName}";
        var task = $"""
            <?xml version="1.0" encoding="UTF-16"?>
            <Task version="1.2" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
              <Triggers><LogonTrigger><UserId>{SecurityElement.Escape(user)}</UserId></LogonTrigger></Triggers>
              <Settings>
                <DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries><StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>
                <ExecutionTimeLimit>PT0S</ExecutionTimeLimit><Priority>5</Priority>
              </Settings>
              <Actions><Exec>
                <Command>"{SecurityElement.Escape(command[0])}"</Command>
                <Arguments>"{string.Join("\" \"", command[1..].Select(SecurityElement.Escape))}" --detach</Arguments>
              </Exec></Actions>
            </Task>
            """;
        return new(
            "logon task",
            file,
            task,
            Probe: ["schtasks.exe", "/?"],
            Enable: Control("/Create", "/F", "/XML", file),
            Query: Control("/Query"),
            Start: [],
            Disable: Control("/Delete", "/F")
        );
    }
}
