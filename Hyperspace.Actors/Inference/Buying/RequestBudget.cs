using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Tokens;
using Hyperspace.Actors.Tools;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>The reservations of one attempt in the request's session and on its scoped token. Both are optional.</summary>
internal sealed class RequestBudget(ToolComponents tools, ScopedTokens tokens, InferenceOptions options, ModelSeller seller, ModelJob job)
{
    /// <summary>The operation that a session's guard checks.</summary>
    public const string Operation = "inference.request";

    private readonly SessionId? _session = options.SessionId is { } id ? new SessionId(id) : null;
    private readonly DateTimeOffset _startedAt = tools.Services.Peer.Time.GetUtcNow();

    /// <summary>The ID of the attempt, of its reservations and of its payment.</summary>
    public string RequestId { get; } = ToolCall.NewRequestId();

    public SessionId? SessionId => _session;

    /// <summary>The maximum cost of the attempt: its hard bound, or less if the session has less left.</summary>
    public Amount MaxCost { get; private set; }

    /// <summary>Whether the buyer's own limits stopped the attempt, so that no other seller should be tried.</summary>
    public bool IsDenied { get; set; }

    private InvocationServices Services => tools.Services;

    /// <summary>Reserves the budget. Returns a refusal, or null if the caller must later call <see cref="CompleteAsync"/>.</summary>
    /// <param name="first">The amount of the first voucher.</param>
    /// <param name="max">The cost of the highest possible usage.</param>
    /// <param name="channel">The channel that pays, or null if the attempt is free.</param>
    public async Task<Refusal?> ReserveAsync(Amount first, Amount max, ChannelKey? channel)
    {
        MaxCost = max;
        if (Services.Cluster is { } cluster)
        {
            cluster.RunningCalls[RequestId] = true;
        }

        var refusal = await ApproveAsync(first).ConfigureAwait(false);
        if (refusal is null && _session is { } session)
        {
            // Few requests come near their hard bound, so a request may use what the session has left.
            var check = new SessionCommands.Check(session, Operation, first);
            if (
                await Services.AskSessionAsync<GuardVerdict>(check).ConfigureAwait(false) is { Value: { Allowed: true, Remaining: var remaining } }
                && !max.IsZero
            )
            {
                MaxCost = remaining < max ? remaining : max;
            }
            else
            {
                MaxCost = first;
            }

            var input = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(job.GetText())));
            var reserve = new SessionCommands.Reserve(session, RequestId, MaxCost, Operation, channel?.ToString(), input) { Scope = options.Scope };
            refusal = (await Services.AskSessionAsync<Reserved>(reserve).ConfigureAwait(false)).Refusal;
        }

        if (refusal is not null)
        {
            IsDenied = true;

            // A reservation whose request timed out may still be created, so the session is completed too.
            await CompleteAsync(Amount.MicroUsdc(0), ModelError.From(refusal)).ConfigureAwait(false);
        }

        return refusal;
    }

    /// <summary>Raises the key's reservation. Returns a refusal, or null if a voucher for <paramref name="total"/> may be signed.</summary>
    public Task<Refusal?> ApproveAsync(Amount total) =>
        options.TokenId is { } token ? tokens.ReserveAsync(token, RequestId, total) : Task.FromResult<Refusal?>(null);

    /// <summary>Replaces the reservations with the cost.</summary>
    public async Task CompleteAsync(Amount cost, ModelError? error)
    {
        if (_session is { } session)
        {
            var (name, duration) = ($"{seller.Id}/{seller.Offer.LedgerName}", Services.Peer.Time.GetUtcNow() - _startedAt);
            var failure = error is null ? null : ErrorText.Format(error.Code.ToUpperInvariant(), $"The request failed with status {error.Status}.");
            var step = new TraceStep(0, StepKinds.Inference, name, _startedAt, duration, cost, error is null, failure, Input: null, Output: null);
            await Services.AskSessionAsync<SessionView>(new SessionCommands.Commit(session, RequestId, cost, step)).ConfigureAwait(false);
        }
        else if (!cost.IsZero)
        {
            tools.System.Report(new MoneySpent(cost));
        }

        Release(cost);
    }

    /// <summary>Leaves an unknown cost to the session, which polls the channel. The key counts the whole authorized amount.</summary>
    public async Task AbandonAsync(Amount authorized)
    {
        Release(authorized);
        if (_session is { } session)
        {
            await Services.AskSessionAsync<SessionView>(new SessionCommands.Resolve(session, RequestId)).ConfigureAwait(false);
        }
    }

    private void Release(Amount cost)
    {
        Services.Cluster?.RunningCalls.TryRemove(RequestId, out _);
        if (options.TokenId is { } token)
        {
            tokens.Commit(token, RequestId, cost);
        }
    }
}
