using System.Text.Json.Nodes;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>The <c>hyperspace</c> entry in a client's list of MCP servers. Settings other than the command line belong to the user.</summary>
internal static class ServerEntryFeature
{
    private const string ServerName = "hyperspace";

    /// <summary>Returns the server command for a client, preserving the options and data directory of the client's existing entry.</summary>
    /// <param name="client">The client.</param>
    /// <param name="program">The executable and the leading arguments that start Hyperspace.</param>
    public static ServerCommand ReadCommand(McpClientConfiguration client, IReadOnlyList<string> program)
    {
        var changes = new FileChanges();
        var entry = changes.Edit(FindFile(client, changes)).Get(GetPath(client)) as JsonObject;
        var arguments = entry?["command"] as JsonArray ?? entry?["args"] as JsonArray ?? [];
        string[] line = [.. arguments.Select(argument => argument?.ToString() ?? "")];
        var name = FindCommandName(line);
        var server = new ServerCommand(program, name < 0 ? [] : line[(name + 1)..]);
        if ((new ServerCommand(program, line).GetOption("--data") ?? ClientLauncher.For(client).DataDirectory) is { } data)
        {
            return server.WithDataDirectory(data);
        }

        var variables = (entry?["env"] ?? entry?["environment"]) as JsonObject;
        return server with { DataDirectory = variables?["HYPERSPACE_DATA"]?.ToString() };
    }

    /// <summary>Adds or updates the entry.</summary>
    public static void Install(McpClientConfiguration client, ServerCommand server, FileChanges changes)
    {
        var file = FindFile(client, changes);
        var path = GetPath(client);
        var state = changes.Read(file) is null ? "new" : "existing";
        var editor = changes.Edit(file);
        var current = editor.Get(path) as JsonObject;
        var before = editor.Text;
        if (IsHttp(current))
        {
            throw new CommandException(
                $"The '{ServerName}' entry in {file} connects over HTTP, and replacing it would discard its settings. Nothing was written. "
                    + $"To replace it, run 'hyperspace mcp uninstall {client.Name}' first."
            );
        }

        var entry = client.CreateEntry(server.Line, current);
        editor.Set(path, entry);
        if (editor.Text != before)
        {
            // The user's other settings are not shown, because they can contain secrets.
            changes.Notes.Add($"This entry will be written to the {state} file {file}, under \"{client.ServersProperty}\":");
            changes.Notes.Add($"  \"{ServerName}\": {entry.ToJsonString(JsonText.Plain)}");
        }
    }

    /// <summary>Removes the entry.</summary>
    public static void Uninstall(McpClientConfiguration client, FileChanges changes, bool keepsHttpEntry)
    {
        foreach (var file in client.Files)
        {
            if (keepsHttpEntry && IsHttp(changes.Edit(file).Get(GetPath(client)) as JsonObject))
            {
                continue;
            }

            changes.Edit(file).Remove(GetPath(client));
        }
    }

    /// <summary>Returns the file in which the user has turned the entry off, or null.</summary>
    public static string? FindDisablingFile(McpClientConfiguration client)
    {
        var file = FindFile(client, new FileChanges());
        if (new FileChanges().Edit(file).Get(GetPath(client)) is not JsonObject entry)
        {
            return null;
        }

        var isDisabled = entry["enabled"]?.ToString() == "false" || entry["disabled"]?.ToString() == "true";
        return isDisabled ? file : null;
    }

    // An option's value can also be "mcp", and --data may precede the command name.
    private static int FindCommandName(string[] line)
    {
        for (var i = 0; i < line.Length; i++)
        {
            var isDataValue = i > 0 && line[i - 1] == "--data";
            if (line[i] == "mcp" && !isDataValue)
            {
                return i;
            }
        }

        return -1;
    }

    private static bool IsHttp(JsonObject? entry) => (entry?["url"] ?? entry?["httpUrl"] ?? entry?["serverUrl"]) is not null;

    private static string[] GetPath(McpClientConfiguration client) => [client.ServersProperty, ServerName];

    private static string FindFile(McpClientConfiguration client, FileChanges changes) =>
        client.Files.FirstOrDefault(file => changes.Edit(file).Get(GetPath(client)) is not null)
        ?? client.Files.FirstOrDefault(file => changes.Read(file) is not null)
        ?? client.Files[^1];
}
