using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Host.CodingAgents;

/// <summary>Describes an MCP client and the locations of its user-level configuration.</summary>
internal class McpClientConfiguration(UserEnvironment user, string name, string title, string folder, string serversFile)
{
    /// <summary>The environment in which the client runs.</summary>
    public UserEnvironment User => user;

    /// <summary>The name that <c>hyperspace mcp install</c> accepts.</summary>
    public string Name => name;

    /// <summary>The display name.</summary>
    public string Title => title;

    /// <summary>The configuration folder, which holds the client's settings, hooks, plugins and skills.</summary>
    public string Folder => folder;

    /// <summary>The files that can list the client's MCP servers, in order of preference. The last file is created if none exists.</summary>
    public virtual IReadOnlyList<string> Files => [Path.Combine(folder, serversFile)];

    /// <summary>The name of the property that lists the MCP servers.</summary>
    public virtual string ServersProperty { get; init; } = "mcpServers";

    /// <summary>The relative path of the file that lists a project's MCP servers, or null if there is none.</summary>
    public virtual string? ProjectFile { get; init; }

    /// <summary>Whether the client has run for this user, or is on the PATH. Other programs also write to a client's skills folder.</summary>
    public bool IsDetected =>
        Files.Any(File.Exists)
        || (Directory.Exists(Folder) && Directory.EnumerateFileSystemEntries(Folder).Any(entry => Path.GetFileName(entry) != "skills"))
        || Programs.Find(Name) is not null;

    /// <summary>Creates a server's entry in the form that most clients use.</summary>
    public static JsonObject CreateCommonEntry(IReadOnlyList<string> command) => new() { ["command"] = command[0], ["args"] = ToArray(command.Skip(1)) };

    /// <summary>Returns the settings to merge into a server's current entry, which is null on the first install.</summary>
    public virtual JsonObject CreateEntry(IReadOnlyList<string> command, JsonObject? current) => CreateCommonEntry(command);

    protected static JsonArray ToArray(IEnumerable<string> values) => new([.. values.Select(value => (JsonNode?)value)]);
}
