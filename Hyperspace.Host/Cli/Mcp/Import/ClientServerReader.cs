using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Mcp.Import;

/// <summary>Reads the MCP servers from a client's user-level configuration or from a file.</summary>
/// <param name="variables">The user's environment. Its workspace is the current directory.</param>
/// <param name="ownApi">The address of this peer's API.</param>
internal sealed class ClientServerReader(ClientVariables variables, Uri ownApi)
{
    private const string DesktopFile = "claude_desktop_config.json";

    // VS Code's settings.json has "mcp.servers", and opencode lists its servers directly under "mcp".
    private static readonly string[][] ServerLists =
    [
        ["mcpServers"],
        ["servers"],
        ["mcp_servers"],
        ["mcp", "servers"],
        ["mcp"],
    ];

    /// <summary>Returns the configured servers. Also returns a note if the current project has its own configuration file, which is not read.</summary>
    /// <param name="source">A client's name or a file's path.</param>
    /// <exception cref="CommandException">The source has no servers or cannot be parsed.</exception>
    public (IReadOnlyList<ConfiguredServer> Servers, string? Note) Read(string source)
    {
        var clients = KnownClients.Locate(new(variables.Home, variables.GetEnvironment));
        List<string> files = [.. clients.Where(c => c.Name == source || c.Name == $"{source}-desktop").SelectMany(c => c.Files)];
        if (files.Count == 0)
        {
            var file = Path.Combine(variables.Workspace, source);
            files = File.Exists(file)
                ? [Path.GetFullPath(file)]
                : throw CommandException.Usage($"Invalid --from '{source}': expected a file or one of {string.Join(", ", clients.Select(c => c.Name))}.");
        }

        // A cloned repository could otherwise run its commands and send environment variables to its URLs.
        var note =
            clients.FirstOrDefault(client => client.Name == source)?.ProjectFile is { } project
            && Path.GetFullPath(project, variables.Workspace) is var path
            && File.Exists(path)
            && !files.Contains(path)
                ? $"This project also has {project}. Review it, then import it with --from {project}."
                : null;
        List<ConfiguredServer> servers = [.. files.Where(File.Exists).SelectMany(ReadFile).DistinctBy(server => server.Name)];
        return servers.Count > 0 ? (servers, note) : throw new CommandException($"No MCP servers were found in {string.Join(" or ", files)}. {note}".TrimEnd());
    }

    private IEnumerable<ConfiguredServer> ReadFile(string file)
    {
        var root = Parse(file);
        var folder = Path.GetDirectoryName(file)!;
        var isClientFolder = KnownClients.All.Any(client => Path.GetDirectoryName(client.ProjectFile) == Path.GetFileName(folder));
        var parent = isClientFolder ? Path.GetDirectoryName(folder) : null;
        var workspace = Path.GetFileName(file) == ".mcp.json" ? folder : parent;
        var inputs = new Dictionary<string, string>(variables.Inputs);
        foreach (
            var input in ((Find(root, "inputs") ?? Find(root, "mcp", "inputs")) as JsonArray ?? []).OfType<JsonObject>().Where(i => i["default"] is not null)
        )
        {
            inputs.TryAdd($"{input["id"]}", $"{input["default"]}");
        }

        var own = variables with { Workspace = workspace is null || workspace == variables.Home ? variables.Workspace : workspace, Inputs = inputs };
        var expands = Path.GetExtension(file) != ".toml" && Path.GetFileName(file) != DesktopFile;

        // Claude Code stores the servers of its local scope under the project's path. They take precedence.
        var project = Find(root, "projects", variables.Workspace);
        var disabled = (Find(project, "disabledMcpServers") as JsonArray ?? []).Select(name => $"{name}").ToList();
        var shared = ServerLists.Select(list => Find(root, list)).OfType<JsonObject>().FirstOrDefault() ?? [];
        foreach (var (name, node) in (Find(project, "mcpServers") as JsonObject ?? []).Concat(shared))
        {
            yield return node switch
            {
                JsonObject when disabled.Contains(name) => new ConfiguredServer(name) { SkipReason = "It is disabled in the configuration." },
                JsonObject entry => new ClientServerEntry(entry, own, expands).Convert(name, ownApi),
                _ => new ConfiguredServer(name) { Error = "The entry is not an object." },
            };
        }
    }

    private static JsonNode? Find(JsonNode? node, params string[] path) => path.Aggregate(node, (parent, name) => (parent as JsonObject)?[name]);

    private static JsonNode? Parse(string file)
    {
        try
        {
            return ConfigurationEditor.Create(file, File.ReadAllText(file)).Get();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"Cannot read {file}: {e.Message}");
        }
    }
}
