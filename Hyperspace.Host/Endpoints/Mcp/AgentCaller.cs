using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The identity and settings of the agent behind an MCP connection, as supplied in its request headers.</summary>
/// <param name="Runs">The cache of this peer's agent runs.</param>
/// <param name="Directory">The user's circles and trust settings, as the agent's scope sees them.</param>
/// <param name="Tools">The network tools that this peer knows.</param>
/// <param name="Lessons">The lessons about network tools.</param>
/// <param name="RunId">The ID of the run that the calls belong to, or null if each call supplies its own run ID.</param>
/// <param name="Budget">The total budget of a run, in USDC.</param>
/// <param name="CallId">The idempotency key of the call. A call that arrives twice is executed and paid once.</param>
/// <param name="Folder">The folder that tools may read.</param>
internal sealed record AgentCaller(
    AgentRunCache Runs,
    IPeerDirectory Directory,
    CachedTools Tools,
    ToolLessons Lessons,
    string? RunId,
    decimal Budget = AgentRunCache.DefaultBudget,
    string? CallId = null,
    string? Folder = null
)
{
    /// <summary>The value that distinguishes this client's canceled calls from those of other clients.</summary>
    public string Client { get; init; } = "";

    /// <summary>The value that distinguishes this caller's resource links from those of other clients, projects and tokens.</summary>
    public object Reader => (Client, Scope.Partition, RequestScope.Caller.TokenId);

    /// <summary>The scope of the agent's project.</summary>
    public ProjectScope Scope { get; init; } = ProjectScope.Unrestricted;

    /// <summary>The tracker of the outside text that the agent has read.</summary>
    public required OutsideText Outside { get; init; }
}
