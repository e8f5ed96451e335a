using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Client;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>
/// The script through which a client reaches Hyperspace. It holds this machine's paths, so that the client's own files are the same on every machine and can
/// be synchronized or mounted in a container. It ignores XDG_STATE_HOME, which some clients hide from MCP servers.
/// </summary>
internal sealed partial class ClientLauncher(McpClientConfiguration client, string name)
{
    private const string Folder = ".local/state/hyperspace";
    private const string FolderLabel = "client: ";
    private const string DataLabel = "data: ";

    // The space makes clients quote the path, which cmd.exe needs if the user's profile has a space.
    private const string BatchSuffix = " launcher.cmd";

    /// <summary>The script's full path.</summary>
    public string FullName => Path.Combine(client.User.Home, RelativePath);

    /// <summary>The data directory in the installed script, or null if there is none.</summary>
    public string? DataDirectory => ReadComment(DataLabel);

    /// <summary>The command that runs the script with further arguments. It has no dollar sign, which some clients would expand.</summary>
    public IReadOnlyList<string> Program =>
        client.User.IsWindows
            ? ["cmd.exe", "/d", "/c", "call", $@"%USERPROFILE%\{RelativePath.Replace('/', '\\')}"]
            : ["/bin/sh", "-c", $". ~/{RelativePath}", "hyperspace"];

    /// <summary>The shell command of a hook. On a machine without the script, it does nothing.</summary>
    public string Hook =>
        client switch
        {
            { User.IsWindows: false } => HookCommand.IgnoreFailure($"/bin/sh ~/{RelativePath} {HookUrl}"),
            AgentAdapter { UsesPowerShell: true } => $"if (Test-Path '~/{RelativePath}') {{ & (Convert-Path '~/{RelativePath}') {HookUrl} }}; exit 0",
            _ => $"~/'{RelativePath}' {HookUrl} 2>/dev/null; exit 0",
        };

    /// <summary>The program and arguments of a hook that no shell runs.</summary>
    public IReadOnlyList<string> HookProgram => [.. Program, HookUrl];

    private string RelativePath => $"{Folder}/{name}{(client.User.IsWindows ? BatchSuffix : ".sh")}";

    private string HookUrl => HookCommand.Marker + client.Name;

    private string Comment => client.User.IsWindows ? "@rem " : "# ";

    /// <summary>Returns the script that a client's files name, or else one that no other profile of the client uses.</summary>
    public static ClientLauncher For(McpClientConfiguration client)
    {
        var files = client is AgentAdapter agent ? client.Files.Prepend(agent.HookFile) : client.Files;
        var references = files.Where(File.Exists).SelectMany(file => Reference().Matches(File.ReadAllText(file)));
        if (references.FirstOrDefault(match => match.Groups["client"].Value == client.Name) is { } named)
        {
            return new(client, named.Groups["name"].Value);
        }

        var launcher = new ClientLauncher(client, client.Name);
        for (var number = 2; launcher.ReadComment(FolderLabel) is { } owner && owner != client.Folder; number++)
        {
            launcher = new(client, $"{client.Name}.{number}");
        }

        return launcher;
    }

    /// <summary>Writes the script, and returns the server command for the client's entry.</summary>
    public ServerCommand Install(ServerCommand server, FileChanges changes)
    {
        // A handwritten entry can contain a placeholder such as ${HOME}, which only the client expands.
        var data = Path.IsPathFullyQualified(server.DataDirectory ?? "") ? server.DataDirectory : null;
        string?[] lines =
        [
            $"{Comment}{ManagedFile.Marker} for this machine only. Runs a hook or the MCP server.",
            Comment + FolderLabel + JsonSerializer.Serialize(client.Folder),
            Comment + DataLabel + JsonSerializer.Serialize(data),
            .. client.User.IsWindows ? GetBatchLines(server, data) : GetShellLines(server, data),
            "",
        ];
        var newLine = client.User.IsWindows ? "\r\n" : "\n";
        var isChanged = ManagedFile.Write(FullName, string.Join(newLine, lines.OfType<string>()), changes);
        if (isChanged)
        {
            var program = string.Join(' ', server.Program.Select(HookCommand.Quote));
            changes.Notes.Add($"{FullName} will be written. It runs {program}, and passes hooks to the local peer.");
        }

        return new(Program, data is null ? server.Options : server.GetOptionsWithout("--data"));
    }

    private string?[] GetShellLines(ServerCommand server, string? data) =>
        [
            client is AgentAdapter ? $"[ \"$1\" = mcp ] || exec {HookCommand.GetRequest(data ?? PeerLocation.DefaultDataDirectory, client.Name)}" : null,
            data is null ? null : $"export HYPERSPACE_DATA={HookCommand.Quote(data)}",
            $"exec {string.Join(' ', server.Program.Select(HookCommand.Quote))} \"$@\"",
        ];

    private string?[] GetBatchLines(ServerCommand server, string? data)
    {
        var request = string.Join(' ', HookCommand.GetArguments(data ?? PeerLocation.DefaultDataDirectory, client.Name).Select(QuoteForBatch));
        string?[] lines =
        [
            client is AgentAdapter ? $"@if not \"%~1\"==\"mcp\" {request} -H \"{HookCommand.ModeHeader}: %HYPERSPACE_HOOKS%\"" : null,
            "@if not \"%~1\"==\"mcp\" exit /b 0",
            data is null ? null : $"@set {QuoteForBatch($"HYPERSPACE_DATA={data}")}",
            // cmd.exe would otherwise read on after the server ends, in a file that an upgrade may have rewritten.
            $"@{string.Join(' ', server.Program.Select(QuoteForBatch))} %* & exit /b",
        ];

        // cmd.exe reads the file in the console's code page. chcp would consume the client's input.
        return [Ascii.IsValid(string.Concat(lines)) ? null : "@chcp 65001 <nul >nul", .. lines];
    }

    private string QuoteForBatch(string argument) =>
        $"\"{argument.Replace("%", "%%", StringComparison.Ordinal).Replace(client.User.Home, "%USERPROFILE%", StringComparison.Ordinal)}\"";

    private string? ReadComment(string label)
    {
        if (!File.Exists(FullName))
        {
            return null;
        }

        label = Comment + label;
        var line = File.ReadLines(FullName).FirstOrDefault(text => text.StartsWith(label, StringComparison.Ordinal));
        try
        {
            return line is null ? null : JsonSerializer.Deserialize<string>(line[label.Length..]);
        }
        catch (JsonException)
        {
            throw new CommandException($"{FullName} is damaged. Delete it, then run 'hyperspace mcp install {client.Name}'.");
        }
    }

    [GeneratedRegex($@"state[/\\]+hyperspace[/\\]+(?<name>(?<client>[\w-]+)(?:\.\d+)?)(?:\.sh|{BatchSuffix})")]
    private static partial Regex Reference();
}
