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
            if (!File.Exists(file))
            {
                throw CommandException.Usage($"Invalid --from '{source}': expected a file or one of {string.Join(", ", clients.Select(c => c.Name))}.");
            }

            files.Add(Path.GetFullPath(file));
        }

        var projectFile = clients.FirstOrDefault(client => client.Name == source)?.ProjectFile;
        var note = projectFile is null ? null : DescribeUnreadFile(projectFile, files);
        List<ConfiguredServer> servers = [.. files.Where(File.Exists).SelectMany(ReadFile).DistinctBy(server => server.Name)];
        if (servers.Count == 0)
        {
            throw new CommandException($"No MCP servers were found in {string.Join(" or ", files)}. {note}".TrimEnd());
        }

        return (servers, note);
    }

    // A project's file is read only on request. A cloned repository could otherwise run its commands and send environment variables to its URLs.
    private string? DescribeUnreadFile(string projectFile, List<string> readFiles)
    {
        var path = Path.GetFullPath(projectFile, variables.Workspace);
        if (!File.Exists(path) || readFiles.Contains(path))
        {
            return null;
        }

        return $"This project also has {projectFile}. Review it, then import it with --from {projectFile}.";
    }

    private string GetWorkspace(string file)
    {
        var folder = Path.GetDirectoryName(file)!;
        var isClientFolder = KnownClients.All.Any(client => Path.GetDirectoryName(client.ProjectFile) == Path.GetFileName(folder));
        var parent = isClientFolder ? Path.GetDirectoryName(folder) : null;
        var workspace = Path.GetFileName(file) == ".mcp.json" ? folder : parent;
        return workspace is null || workspace == variables.Home ? variables.Workspace : workspace;
    }

    private Dictionary<string, string> ReadInputs(JsonNode? root)
    {
        var inputs = new Dictionary<string, string>(variables.Inputs);
        var node = Find(root, "inputs") ?? Find(root, "mcp", "inputs");
        var declared = node as JsonArray ?? [];
        foreach (var input in declared.OfType<JsonObject>().Where(input => input["default"] is not null))
        {
            inputs.TryAdd($"{input["id"]}", $"{input["default"]}");
        }

        return inputs;
    }

    private IEnumerable<ConfiguredServer> ReadFile(string file)
    {
        var root = Parse(file);
        var own = variables with { Workspace = GetWorkspace(file), Inputs = ReadInputs(root) };
        var expands = Path.GetExtension(file) != ".toml" && Path.GetFileName(file) != DesktopFile;

        // Claude Code stores the servers of its local scope under the project's path. They take precedence.
        var project = Find(root, "projects", variables.Workspace);
        var disabled = (Find(project, "disabledMcpServers") as JsonArray ?? []).Select(name => $"{name}").ToList();
        var shared = ServerLists.Select(list => Find(root, list)).OfType<JsonObject>().FirstOrDefault() ?? [];
        var local = Find(project, "mcpServers") as JsonObject ?? [];
        foreach (var (name, node) in local.Concat(shared))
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

    private static JsonNode? Parse(string file) => ConfigurationEditor.Create(file, UserFile.ReadText(file, UserFileLimits.MaxClientFileBytes)).Get();
}
