using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive;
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
/// <param name="Budget">The client's total budget in USDC, or null to give each of its runs the default budget.</param>
/// <param name="CallId">The idempotency key of the call. A call that arrives twice is executed and paid once.</param>
/// <param name="Folder">The folder that tools may read.</param>
internal sealed record AgentCaller(
    AgentRunCache Runs,
    IPeerDirectory Directory,
    CachedTools Tools,
    ToolLessons Lessons,
    string? RunId,
    decimal? Budget = null,
    string? CallId = null,
    string? Folder = null
)
{
    /// <summary>The settings that raise a budget, for error messages.</summary>
    public const string BudgetSettings = $"'hyperspace mcp --budget' or the {McpEndpoint.BudgetHeader} header";

    /// <summary>The value that distinguishes this client's calls and budget from those of other clients and tokens.</summary>
    public string Client { get; init; } = "";

    /// <summary>The calls that a repeat can join.</summary>
    public required RecentCalls Calls { get; init; }

    /// <summary>The peer's tasks, for the commands that the API does not offer.</summary>
    public required PeerTasks Tasks { get; init; }

    /// <summary>The value that distinguishes this caller's resource links from those of other clients, projects and tokens.</summary>
    public object Reader => (Client, Scope.Partition, RequestScope.Caller.TokenId);

    /// <summary>The scope of the agent's project.</summary>
    public ProjectScope Scope { get; init; } = ProjectScope.Unrestricted;

    /// <summary>The tracker of the outside text that the agent has read.</summary>
    public required OutsideText Outside { get; init; }

    /// <summary>Returns one of the client's runs. If the connection names none, the model can start any number, so they share the client's budget.</summary>
    public AgentRun GetRun(string id)
    {
        var sharedBy = RunId is null && Budget is not null ? Client : null;
        return Runs.GetOrCreate(id, Budget ?? AgentRunCache.DefaultBudget, new RunOwner(Scope.Partition, RequestScope.Caller.TokenId, sharedBy));
    }
}
