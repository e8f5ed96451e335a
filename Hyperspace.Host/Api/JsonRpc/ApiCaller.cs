using Hyperspace.Actors.Tokens;
using Hyperspace.Contracts.Circles;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>The client behind a local request, and its permissions. A method or path that is not listed here is available only to the owner.</summary>
/// <param name="Scope">The scope of the client's token, or null for the owner.</param>
/// <param name="Audience">The only audience that the client may use, or null if its token is not bound.</param>
/// <param name="TokenId">The ID of the client's scoped token, or null if it has none.</param>
internal sealed record ApiCaller(TokenScope? Scope, Audience? Audience = null, string? TokenId = null)
{
    // Never list a method that starts a program, grants a folder, offers a service, returns a key or gives anyone access.
    private static readonly HashSet<string> AgentMethods = Split(
        """
        guard.check ledger.today node.health node.info rpc.discover state.begin state.end state.get
        learning.context learning.playbook learning.recall learning.reflect learning.taskTypes
        lessons.add lessons.confirm lessons.delete lessons.get lessons.list lessons.rate
        matrix.feedback matrix.search skills.list skills.show tool.discover tool.invoke tool.stream
        memory.forget memory.get memory.list memory.recall memory.store
        micropayments.channel.get micropayments.channel.list micropayments.channel.open micropayments.channel.pay
        recursive.answer recursive.cancel recursive.get recursive.plan recursive.rate recursive.resume recursive.run
        selfImproving.curriculum selfImproving.get selfImproving.preview selfImproving.query selfImproving.recordTrajectory
        """
    );

    private static readonly HashSet<string> DashboardMethods = Split(
        """
        circle.configure circle.create circle.leave circle.list circle.members circle.remove circle.revoke circle.tickets shared.list trust.list
        learning.recall lessons.add lessons.delete lessons.list lessons.pending lessons.publish lessons.review memory.forget memory.list memory.recall
        ledger.balances ledger.income ledger.today lessons.confirm lessons.stats models.list tool.calls tool.list tool.price tool.unregister wallet.get
        skills.add skills.follow skills.install skills.list skills.remove skills.show
        node.diagnose node.health node.info node.names node.neighbours node.watch
        recursive.answer recursive.get recursive.list state.get state.list
        """
    );

    private static readonly AsyncLocal<ApiCaller?> Ambient = new();

    /// <summary>The client that has the API token from the data directory.</summary>
    public static ApiCaller Owner { get; } = new(Scope: null);

    /// <summary>The client of the current request. Code that runs without a token, such as a hook, has the permissions of an unbound agent.</summary>
    public static ApiCaller Current
    {
        get => Ambient.Value ?? new(TokenScope.Agent);
        set => Ambient.Value = value;
    }

    public bool IsOwner => Scope is null;

    public bool IsDashboard => Scope == TokenScope.Dashboard;

    /// <summary>Returns whether the client may call an API method, by any route.</summary>
    public bool MayCall(string method) =>
        Scope switch
        {
            null => true,
            TokenScope.Agent => AgentMethods.Contains(method),
            TokenScope.Dashboard => DashboardMethods.Contains(method),
            TokenScope.Search => method == "matrix.search",
            _ => false,
        };

    /// <summary>Returns whether the client may send requests to an HTTP path.</summary>
    public bool MayOpen(PathString path) =>
        (Scope, path.Value?.Split('/').ElementAtOrDefault(1))
            is
                (null, _)
                or
                (TokenScope.Agent, "rpc" or "ws" or "mcp" or "a2a" or "agent-protocol")
                or
                (TokenScope.Dashboard, "ws")
                or
                (TokenScope.Models, "v1")
                or
                (TokenScope.Metrics, "metrics")
                or
                (TokenScope.Search, "rpc");

    private static HashSet<string> Split(string names) => [.. names.Split([' ', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries)];
}
