using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>The part of the tool registry that is replicated to followers: the tools that can run in any process, and their MCP servers.</summary>
internal static class ReplicatedTools
{
    /// <summary>Returns whether a tool can run in any process. Other tools need the leader's files, agents, logins or MCP sessions.</summary>
    public static bool Contains(ToolRegistryState state, RegisteredTool tool) =>
        tool.Provider.Type == HttpRunner.TypeName || FindServer(state, tool) is not null;

    /// <summary>Returns whether a follower can reach a tool's backend. A loopback URL refers to the leader's machine.</summary>
    public static bool IsReachable(RegisteredTool tool, string? followerHost, string? leaderHost) =>
        followerHost == leaderHost || tool.Provider.Type != HttpRunner.TypeName || !HttpRunner.HasMachineLocalUrl(tool.Provider.Configuration);

    /// <summary>Returns a tool's MCP server if the server is stateless and is started as a command. Otherwise returns null.</summary>
    public static McpServerAdded? FindServer(ToolRegistryState state, RegisteredTool tool) =>
        tool.Provider.Type == McpRunner.TypeName
        && McpToolConfiguration.Parse(tool.Provider.Configuration) is { IsStateless: true } config
        && state.Servers.GetValueOrDefault(config.Server) is { Spec.Command: not null } server
            ? server
            : null;

    /// <summary>Returns one entry for each replicated tool and server.</summary>
    public static IEnumerable<(string, object)> ToEntries(ToolRegistryState state) =>
        [
            .. state.Tools.Values.Where(tool => Contains(state, tool)).Select(tool => ($"tool/{tool.Definition.Name}", Encode(new ToolAdded(tool)))),
            .. state
                .Tools.Values.Select(tool => FindServer(state, tool))
                .OfType<McpServerAdded>()
                .Distinct()
                .Select(server => (server.Spec.Key, Encode(server))),
        ];

    /// <summary>Builds a follower's registry from the values of <see cref="ToEntries"/>.</summary>
    public static ToolRegistryState From(IReadOnlyList<object> values) =>
        values
            .Cast<Entry>()
            .Aggregate(ToolRegistryState.Empty, (state, entry) => state.Apply((ToolRegistryEvent)ToolsJournal.Format.FromBytes(entry.Manifest, entry.Event)));

    private static Entry Encode(ToolRegistryEvent evt) => new(ToolsJournal.Format.GetManifest(evt), ToolsJournal.Format.ToBytes(evt));

    /// <summary>The event that adds a tool or a server, in the journal's format.</summary>
    internal sealed record Entry(string Manifest, byte[] Event) : IInternalMessage;
}
