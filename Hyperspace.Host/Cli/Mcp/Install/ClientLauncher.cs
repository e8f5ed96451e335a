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
    private const string FolderLabel = "# client: ";
    private const string DataLabel = "# data: ";

    /// <summary>The script's full path.</summary>
    public string FullName => Path.Combine(client.User.Home, Folder, $"{name}.sh");

    /// <summary>The data directory in the installed script, or null if there is none.</summary>
    public string? DataDirectory => ReadComment(DataLabel);

    /// <summary>The command that runs the script with further arguments. It has no dollar sign, which some clients would expand.</summary>
    public IReadOnlyList<string> Program => ["/bin/sh", "-c", $". ~/{Folder}/{name}.sh", "hyperspace"];

    /// <summary>The shell command of a hook. On a machine without the script, it does nothing.</summary>
    public string Hook => HookCommand.IgnoreFailure($"/bin/sh ~/{Folder}/{name}.sh {HookCommand.Marker}{client.Name}");

    /// <summary>Returns the script that a client's files name, or else one that no other profile of the client uses. Returns null on Windows.</summary>
    public static ClientLauncher? For(McpClientConfiguration client)
    {
        if (OperatingSystem.IsWindows())
        {
            return null;
        }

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
        var program = string.Join(' ', server.Program.Select(HookCommand.Quote));
        string?[] lines =
        [
            $"# {ManagedFile.Marker} for this machine only. Runs a hook or the MCP server.",
            FolderLabel + JsonSerializer.Serialize(client.Folder),
            DataLabel + JsonSerializer.Serialize(data),
            client is AgentAdapter ? $"[ \"$1\" = mcp ] || exec {HookCommand.GetRequest(data ?? PeerLocation.DefaultDataDirectory, client.Name)}" : null,
            data is null ? null : $"export HYPERSPACE_DATA={HookCommand.Quote(data)}",
            $"exec {program} \"$@\"\n",
        ];
        if (ManagedFile.Write(FullName, string.Join('\n', lines.OfType<string>()), changes))
        {
            changes.Notes.Add($"{FullName} will be written. It runs {program}, and passes hooks to the local peer.");
        }

        return new(Program, data is null ? server.Options : server.GetOptionsWithout("--data"));
    }

    private string? ReadComment(string label)
    {
        var line = File.Exists(FullName) ? File.ReadLines(FullName).FirstOrDefault(text => text.StartsWith(label, StringComparison.Ordinal)) : null;
        try
        {
            return line is null ? null : JsonSerializer.Deserialize<string>(line[label.Length..]);
        }
        catch (JsonException)
        {
            throw new CommandException($"{FullName} is damaged. Delete it, then run 'hyperspace mcp install {client.Name}'.");
        }
    }

    [GeneratedRegex($@"~/{Folder}/(?<name>(?<client>[\w-]+)(?:\.\d+)?)\.sh")]
    private static partial Regex Reference();
}
