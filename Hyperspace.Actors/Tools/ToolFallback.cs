using System.Security.Cryptography;
using System.Text;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools;

/// <summary>
/// Calls a tool, and the next-ranked tools if it fails without side effects. The tries share one idempotency key. The session frees that key only if a tool
/// has certainly not run, so an unknown outcome, a retry and a restart cannot run or pay a second tool, whatever the ranking is by then.
/// </summary>
/// <param name="invoke">Runs one try.</param>
/// <param name="registry">The peer's actors.</param>
/// <param name="directory">The peer's relations and circles.</param>
/// <param name="known">The prices that were quoted.</param>
/// <param name="time">The peer's clock.</param>
public sealed class ToolFallback(
    Func<ToolCommands.Invoke, Task<Reply<InvocationResult>>> invoke,
    IReadOnlyActorRegistry registry,
    IPeerDirectory directory,
    CachedTools known,
    TimeProvider time
)
{
    private const int MaxTries = 3;
    private const int MaxCandidates = 20;
    private const double MinScore = 0.5;
    private const double NewcomerReputation = 0.5;

    private static readonly TimeSpan SearchTimeout = TimeSpan.FromSeconds(2);
    private static readonly PeerRelation[] LeastTrustedFirst = [PeerRelation.Trusted, PeerRelation.Member, PeerRelation.Self];

    /// <summary>Returns the search whose tools <see cref="InvokeAsync"/> needs.</summary>
    public static ToolCommands.Discover CreateSearch(string query, ProjectScope scope) =>
        new(query, [], MinReputation: null, MaxPrice: null, MaxCandidates, SearchTimeout) { QuotesPrices = false, Scope = scope };

    /// <summary>Returns the outcome of the last try, and the IDs of the tools that were tried. The call must have an idempotency key.</summary>
    public Task<(Reply<InvocationResult> Outcome, IReadOnlyList<string> Tried)> InvokeAsync(
        ToolCommands.Invoke call,
        string query,
        IReadOnlyList<DiscoveredTool> ranked
    )
    {
        var first = ranked.FirstOrDefault(tool => tool.Id == call.ToolId);
        var limit = call.MaxPrice ?? new ToolPrice(first?.Definition.Price ?? known.FindQuote(call.ToolId)?.Amount ?? Amount.Zero(Currency.Usdc));
        var others = ranked.Where(tool => ToolPrice.From(tool.Definition).IsWithin(limit) && CanReplace(tool, first, call)).ToList();
        others.RemoveAll(tool => tool.Definition.HasNoRefunds && first is not { Definition.HasNoRefunds: true });
        return TryInOrderAsync(call with { CallId = call.IdempotencyKey }, query, new Candidates(ranked, others, limit));
    }

    private async Task<(Reply<InvocationResult> Outcome, IReadOnlyList<string> Tried)> TryInOrderAsync(
        ToolCommands.Invoke call,
        string query,
        Candidates candidates
    )
    {
        var (ranked, others, limit) = candidates;
        var tried = new List<string>();
        var started = time.GetTimestamp();
        var timeout = call.Timeout;
        Reply<InvocationResult>? last = null;
        while (true)
        {
            var attempt = await invoke(call with { Waiting = GetWaiting() }).ConfigureAwait(false);
            if (FindKeyHolder(attempt.Refusal) is { } holder)
            {
                // Either a tool that was just tried may have run, or this is a retry and an alternative has the result.
                if (tried.Contains(holder) || holder == call.ToolId.Value)
                {
                    return (last ?? attempt, tried);
                }

                call = call with { ToolId = new ToolId(holder), MaxPrice = limit };
                continue;
            }

            tried.Add(call.ToolId.Value);
            var result = attempt.Value;
            var isUnavailable = TurnOutcomes.IsUnavailable(attempt.Refusal?.Code);

            // An answer is no success until the caller judges it.
            if ((isUnavailable && attempt.Refusal!.Code != ErrorCodes.BackendLimited) || IsUseless(result, call))
            {
                await RecordFailureAsync(call, query).ConfigureAwait(false);
            }

            var isHarmless = IsFreeFailure(result) && ranked.Any(tool => tool.Id == call.ToolId && IsReadOnly(tool));
            var left = timeout - time.GetElapsedTime(started);
            var mayFallBack = isUnavailable || isHarmless;
            var isExhausted = tried.Count == MaxTries || left <= TimeSpan.Zero;
            if (!mayFallBack || isExhausted || others.Find(IsUntried) is not { } next)
            {
                return (attempt, tried);
            }

            var key = isHarmless ? DeriveKey(call.IdempotencyKey!) : call.IdempotencyKey;
            last = attempt;
            call = call with { ToolId = next.Id, MaxPrice = limit, Timeout = left, IdempotencyKey = key };
        }

        CallWaiting GetWaiting() =>
            tried.Count + 1 < MaxTries && others.Exists(tool => tool.Id != call.ToolId && IsUntried(tool))
                ? CallWaiting.WhileBusy
                : CallWaiting.WhileBusyOrAbsent;

        bool IsUntried(DiscoveredTool tool) => !tried.Contains(tool.Id.Value);
    }

    private static bool IsUseless(InvocationResult? result, ToolCommands.Invoke call) =>
        result is { IsLost: false } && ToolResultReward.Compute(result.Ok, result.Content, result.Structured, call.Params) == 0;

    // A timeout also stands for a cancellation, after which no other tool may run.
    private static bool IsFreeFailure(InvocationResult? result) =>
        result is { Ok: false, IsLost: false, Cost.IsZero: true } && !ErrorText.HasCode(result.Error ?? "", ErrorCodes.Timeout);

    /// <summary>Returns the tool that already holds the idempotency key, or null if the error is no such conflict.</summary>
    private static string? FindKeyHolder(Refusal? error) =>
        error is { Code: ErrorCodes.Conflict, Data: { } details } ? (string?)StrictJson.ParseNode(details)!["operation"] : null;

    // A read-only tool that ran keeps its key. The next key is derived from it, so that a retry arrives at the same one.
    private static string DeriveKey(string key)
    {
        var prefix = ToolCommands.IsCallersKey(key) ? "fallback-" : ToolCommands.GeneratedKeyPrefix;
        return prefix + Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(key)));
    }

    private bool CanReplace(DiscoveredTool other, DiscoveredTool? first, ToolCommands.Invoke call)
    {
        var originalPeerId = call.ToolId.GetProvider();
        var peers = directory.In(call.Scope);
        var definition = other.Definition;
        var isAsTrusted =
            GetTrust(peers, other.PeerId) >= GetTrust(peers, originalPeerId)
            && (other.IsTrusted || other.Reputation >= (first?.Reputation ?? NewcomerReputation));
        using var parameters = StrictJson.Parse(call.Params);
        if (!isAsTrusted || !SharesCircles(peers, other.PeerId, originalPeerId) || !IsSameJob(other, first, call.ToolId.GetName()))
        {
            return false;
        }

        var hasSameAccess = first is null || IsReadOnly(first) == IsReadOnly(other);
        if (!hasSameAccess || definition.Streams)
        {
            return false;
        }

        return JsonSchema.TryCompile(definition.InputSchema, out var schema, out _) && schema.Validate(parameters.RootElement).Count == 0;
    }

    private static bool SharesCircles(IPeerDirectory peers, string peerId, string originalPeerId)
    {
        var circles = peers.Circles.Where(circle => circle.Members.Contains(originalPeerId));
        return circles.All(circle => circle.Members.Contains(peerId));
    }

    private static bool IsSameJob(DiscoveredTool other, DiscoveredTool? first, string name)
    {
        var definition = other.Definition;
        if (definition.Name == name)
        {
            return true;
        }

        if (first is null)
        {
            return false;
        }

        // A query cannot show that two writing tools do the same job: "close an issue" and "delete an issue" match "issue" equally well.
        var hasSameDescription = definition.Description.Length > 0 && definition.Description == first.Definition.Description;
        return other.Score >= MinScore && (IsReadOnly(other) || hasSameDescription);
    }

    private static int GetTrust(IPeerDirectory peers, string peerId) => Array.IndexOf(LeastTrustedFirst, peers.GetRelation(peerId));

    private static bool IsReadOnly(DiscoveredTool tool) => tool.Definition.Hints?.IsReadOnly == true;

    // The reply is not awaited, because a failure to learn must not cost the caller a paid result.
    private async Task RecordFailureAsync(ToolCommands.Invoke call, string query)
    {
        var outcome = new Outcome(OutcomeKind.Tool, call.ToolId.Value, OutcomeResult.Failed, call.Scope.Audience)
        {
            Situation = query,
            Occasion = $"{call.SessionId} {call.IdempotencyKey} {call.ToolId}",
        };
        var matrix = await registry.GetAsync<ActorKeys.Matrix>(CancellationToken.None).ConfigureAwait(false);
        matrix.Tell(new MatrixCommands.Observe([outcome]), Akka.Actor.ActorRefs.Nobody);
    }

    private sealed record Candidates(IReadOnlyList<DiscoveredTool> Ranked, List<DiscoveredTool> Alternatives, ToolPrice MaxPrice);
}
