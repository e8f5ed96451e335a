using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Remembers the circle that each running middleware uses, and warns an agent that has lost its lessons, will lose them or cannot share its own.
/// This type is thread-safe.
/// </summary>
internal sealed class AgentAudiences(IPeerDirectory directory, ScopedTokens tokens, TimeProvider time)
{
    private const int MaxAgents = 1024;
    private static readonly TimeSpan ExpiryNotice = TimeSpan.FromDays(14);

    private readonly Lock _gate = new();
    private readonly BoundedDictionary<(LocalReader Reader, string? Folder), Use> _agents = new(MaxAgents);

    /// <summary>Returns the warnings about the current caller's audience and token.</summary>
    public string[] GetWarnings() => [.. new[] { Observe(directory.GetRequestScope()), DescribeTokenExpiry() }.OfType<string>()];

    /// <summary>Returns the pass with which a follower serves a token. The token becomes the caller until the calling async method returns.</summary>
    public AgentPass IssuePass(ScopedToken token)
    {
        RequestScope.Begin(ApiCaller.ForRemote(token));
        return token.Scope == TokenScope.Remote ? new(token.Id, directory.GetRequestScope(), GetWarnings()) : new(token.Id, Scope: null, []);
    }

    private static string? DescribeRole(CircleInfo circle) =>
        circle switch
        {
            { ExpiresAt: { } end } => $"The peer is a guest of '{circle.Name}' until {end:u}, when the agent loses that circle's lessons."
                + (circle.IsReadOnly ? " Its own lessons stay private." : "")
                + $" For a long-running agent, join with a ticket from 'hyperspace circle invite {circle.Name}'.",
            { IsReadOnly: true } =>
                $"The peer is a reader of '{circle.Name}', so the agent's own lessons stay private. An admin can run 'hyperspace circle promote'.",
            _ => null,
        };

    private string? Observe(ProjectScope scope)
    {
        var circle = directory.FindCircle(scope.Audience);
        var earlier = Remember(circle is null ? null : new Use(circle.Audience, circle.Name));
        if (circle is not null)
        {
            var hasMoved = earlier is not null && earlier.Circle != circle.Audience;
            return hasMoved ? $"The agent now uses the lessons of '{circle.Name}' instead of '{earlier!.Name}'." : DescribeRole(circle);
        }

        if (directory.LostCircles is [var lost, ..] && (earlier is null || earlier.Name == lost))
        {
            return $"The peer's membership of '{lost}' has expired or was ended, so the agent receives none of its lessons. Join again with a new ticket.";
        }

        if (scope.Kind == ScopeKind.Unbound)
        {
            return RequestScope.UnboundNotice;
        }

        if (!scope.Audience.IsPrivate)
        {
            return "The peer has left the token's circle, so the agent receives none of its lessons. Create another token.";
        }

        return earlier is null ? null : $"The agent no longer receives the lessons of '{earlier.Name}'. Check 'hyperspace circle list'.";
    }

    // Returns the caller's previous circle. Callers without a circle are not stored, so a warning about a loss repeats.
    private Use? Remember(Use? current)
    {
        var key = (RequestScope.Caller.Reader, RequestScope.Caller.Folder);
        lock (_gate)
        {
            _agents.TryGetValue(key, out var earlier);
            if (current is not null)
            {
                _agents[key] = current;
            }

            return earlier;
        }
    }

    // A token that was created for a short time is meant to expire.
    private string? DescribeTokenExpiry() =>
        RequestScope.Caller.TokenId is { } id
        && tokens.Find(id) is { ExpiresAt: { } end } token
        && end - time.GetUtcNow() < ExpiryNotice
        && end - time.GetUtcNow() < (end - token.CreatedAt) / 4
            ? $"The token '{token.Name}' expires at {end:u}, and the agent then loses its lessons. Replace the token before that."
            : null;

    private sealed record Use(Audience Circle, string Name);
}
