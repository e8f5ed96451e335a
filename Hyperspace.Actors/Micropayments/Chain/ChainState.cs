using System.Collections.Immutable;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// The state of this peer's transaction intents on all chains. An intent is a request to execute a transaction exactly once. Each intent gets one permanent
/// nonce, which is persisted before the transaction is sent. The transaction is resent until it is mined. Because the nonce never changes, lost messages,
/// duplicates and chain reorganizations cannot cause a second execution.
/// </summary>
internal sealed record ChainState
{
    private const int MaxIdLength = 160;
    private const int MaxDataBytes = 64 * 1024;

    // Other parties decide how many of these calls there are, so they must not evict a top-up, which a contract would execute twice.
    private static readonly byte[][] ClaimSelectors =
    [
        Abi.GetSelector(EscrowCalls.SettleSignature),
        Abi.GetSelector(TokenCalls.AuthorizedTransferSignature),
        Abi.GetSelector(Permit2Calls.SettleSignature),
    ];

    /// <summary>The retained intents, keyed by ID.</summary>
    public ImmutableDictionary<string, ChainIntent> Intents { get; init; } = ImmutableDictionary<string, ChainIntent>.Empty;

    /// <summary>The IDs of the transaction requests that have no final result yet, in submission order.</summary>
    public ImmutableList<string> Open { get; init; } = [];

    /// <summary>The IDs of the final claims and charge settlements, oldest first. See <see cref="ChainLimits.MaxFinalTransactions"/>.</summary>
    public ImmutableList<string> FinalClaims { get; init; } = [];

    /// <summary>The IDs of the other final intents, such as deposits and closes, oldest first.</summary>
    public ImmutableList<string> FinalOthers { get; init; } = [];

    /// <summary>The lowest unused nonce, keyed by chain and sender.</summary>
    public ImmutableDictionary<(ulong ChainId, string From), ulong> NextNonces { get; init; } = ImmutableDictionary<(ulong, string), ulong>.Empty;

    /// <summary>Returns the transaction request with the specified ID, or null if there is none.</summary>
    public ChainIntent? Find(string intentId) => Intents.GetValueOrDefault(intentId);

    /// <summary>
    /// Validates a request to execute a transaction. Returns either the event to persist or a refusal. Both are null if the same request was already submitted.
    /// </summary>
    public (ChainEvents.Submitted? Event, Refusal? Refusal) Decide(ChainCommands.Submit submit, IChains chains, DateTimeOffset now)
    {
        if (submit.IntentId.Length is 0 or > MaxIdLength)
        {
            return (null, new Refusal(ErrorCodes.InvalidParams, $"The intent ID must be 1 to {MaxIdLength} characters long."));
        }

        if (!Hex.TryParse(submit.To, out var to) || to.Length != Secp256k1.AddressSize)
        {
            return (null, InvalidTransaction());
        }

        if (!Hex.TryParse(submit.Data, out var data) || data.Length > MaxDataBytes)
        {
            return (null, InvalidTransaction());
        }

        if (chains.Find(submit.ChainId) is null)
        {
            return (null, ChainRefusals.NotConfigured(submit.ChainId));
        }

        if (Find(submit.IntentId) is { } known)
        {
            return known.ContentHash.Span.SequenceEqual(HashContent(submit.ChainId, to, data))
                ? (null, null)
                : (null, new Refusal(ErrorCodes.Conflict, $"Intent ID '{submit.IntentId}' was already used for a different transaction. Use a new intent ID."));
        }

        if (Open.Count >= ChainLimits.MaxPendingTransactions)
        {
            var message = $"Too many transactions are pending (maximum {ChainLimits.MaxPendingTransactions}). Try again after some of them have completed.";
            return (null, new Refusal(ErrorCodes.RateLimited, message));
        }

        return (new ChainEvents.Submitted(submit.IntentId, submit.ChainId, to, data, now), null);
    }

    /// <summary>Creates the query for a chain's node, or returns null if the chain has no pending transaction requests.</summary>
    public ChainQuery? CreateQuery(ulong chainId)
    {
        var open = Open.Select(id => Intents[id]).Where(i => i.TransactionRequest.ChainId == chainId).ToList();
        if (open.Count == 0)
        {
            return null;
        }

        var inFlight = open.Where(i => i.IsInFlight).ToList();
        var next = inFlight.Count < ChainLimits.MaxInFlight ? open.Find(i => i.IsQueued) : null;
        return new ChainQuery(chainId, inFlight, next);
    }

    /// <summary>
    /// Decides which events to persist and which transactions to send, given the node's response to the query from <see cref="CreateQuery"/>.
    /// </summary>
    public ChainDecision Decide(ChainQuery query, ChainQueryResult result, ChainOptions chain, IWallet wallet, ChainPollingOptions times, DateTimeOffset now)
    {
        var poll = new PendingTransactionPolicy(chain, result, wallet, times, now);
        var state = this;
        var events = new List<ChainEvent>();
        var send = new List<string>();

        // A response can arrive late, after an actor restart, so use the current state of the intents.
        var inFlight = query.InFlight.Select(i => Intents[i.Id]).Where(i => i.IsInFlight).ToList();
        var lowest = inFlight.Count == 0 ? null : inFlight.MinBy(i => i.Signed[^1].Nonce);
        foreach (var intent in inFlight)
        {
            var (evt, resend, updated) = poll.Evaluate(intent, hasLowestNonce: ReferenceEquals(intent, lowest));
            state = state with { Intents = state.Intents.SetItem(intent.Id, updated) };
            if (evt is not null)
            {
                events.Add(evt);
            }

            if (resend)
            {
                send.Add(intent.Id);
            }
        }

        if (result.Estimate is { } estimate && Find(estimate.IntentId) is { IsQueued: true } next)
        {
            if (estimate.Gas is { } gas)
            {
                var from = Hex.Encode(wallet.Address.Span);
                var nonce = Math.Max(NextNonces.GetValueOrDefault((chain.ChainId, from)), result.PendingCount);
                events.Add(poll.Sign(next, nonce, gas));
                send.Add(next.Id);
            }
            else if (estimate.Revert is not null && !HasInFlight(chain.ChainId) && now - next.TransactionRequest.At >= times.RevertDelay)
            {
                // Reject only if nothing is in flight. Otherwise the call may succeed after the earlier transactions are mined.
                events.Add(new ChainEvents.Rejected(next.Id, estimate.Revert, now));
            }
            else
            {
                // The intents that are queued behind this one wait for the same gas.
                state = GasFunds.IsShortage(estimate.Error)
                    ? state.WithError(chain.ChainId, estimate.Error!)
                    : state.With(next.Id, i => i with { Error = estimate.Error });
            }
        }

        return new ChainDecision(events, send, state);
    }

    /// <summary>Returns the state after applying an event.</summary>
    public ChainState Apply(ChainEvent evt) =>
        evt switch
        {
            ChainEvents.Submitted e => this with
            {
                Intents = Intents.Add(e.IntentId, new ChainIntent(e) { ContentHash = HashContent(e.ChainId, e.To.Span, e.Data.Span) }),
                Open = Open.Add(e.IntentId),
            },
            ChainEvents.Signed e => ApplySigned(e),
            ChainEvents.Executed e => Close(e.IntentId, i => i with { Executed = e }),
            ChainEvents.Rejected e => Close(e.IntentId, i => i with { RejectionReason = e.Reason }),
        };

    /// <summary>Records an attempt to send the latest signed version of a requested transaction. If the attempt failed, also records the error.</summary>
    public ChainState MarkSent(string intentId, DateTimeOffset at, string? error) =>
        Find(intentId) is { IsFinal: false } ? With(intentId, i => i with { SentAt = at, Error = error }) : this;

    /// <summary>Records an error from a chain's node on every pending transaction request for that chain.</summary>
    public ChainState WithError(ulong chainId, string error) =>
        Open.Where(id => Intents[id].TransactionRequest.ChainId == chainId).Aggregate(this, (state, id) => state.With(id, i => i with { Error = error }));

    private static Refusal InvalidTransaction() =>
        new(
            ErrorCodes.InvalidParams,
            $"Invalid transaction: expected a recipient address (0x and 40 hex digits) and call data (0x and at most {MaxDataBytes} hex-encoded bytes)."
        );

    private static byte[] HashContent(ulong chainId, ReadOnlySpan<byte> to, ReadOnlySpan<byte> data) =>
        Keccak256.Hash([.. BitConverter.GetBytes(chainId), .. to, .. data]);

    private bool HasInFlight(ulong chainId) => Open.Select(id => Intents[id]).Any(intent => intent.IsInFlight && intent.TransactionRequest.ChainId == chainId);

    private ChainState ApplySigned(ChainEvents.Signed signed)
    {
        var account = (Intents[signed.IntentId].TransactionRequest.ChainId, Hex.Encode(signed.From.Span));
        var nextNonce = Math.Max(NextNonces.GetValueOrDefault(account), signed.Nonce + 1);
        var state = With(signed.IntentId, intent => intent with { Signed = intent.Signed.Add(signed) });
        return state with { NextNonces = NextNonces.SetItem(account, nextNonce) };
    }

    private ChainState With(string intentId, Func<ChainIntent, ChainIntent> change) =>
        this with
        {
            Intents = Intents.SetItem(intentId, change(Intents[intentId])),
        };

    private ChainState Close(string intentId, Func<ChainIntent, ChainIntent> change)
    {
        var intent = Intents[intentId];
        var data = intent.TransactionRequest.Data;
        var isClaim = Array.Exists(ClaimSelectors, selector => data.Span.StartsWith(selector));
        var final = (isClaim ? FinalClaims : FinalOthers).Add(intentId);

        var closed = change(intent) with { TransactionRequest = intent.TransactionRequest with { Data = default }, Signed = [], Error = null };
        var intents = Intents.SetItem(intentId, closed);
        if (final.Count > ChainLimits.MaxFinalTransactions)
        {
            intents = intents.Remove(final[0]);
            final = final.RemoveAt(0);
        }

        return this with
        {
            Intents = intents,
            FinalClaims = isClaim ? final : FinalClaims,
            FinalOthers = isClaim ? FinalOthers : final,
            Open = Open.Remove(intentId),
        };
    }
}

/// <summary>The chain-related errors that several components return.</summary>
internal static class ChainRefusals
{
    /// <summary>Returns the refusal for a chain that this peer is not configured for.</summary>
    public static Refusal NotConfigured(ulong chainId) =>
        new(
            ErrorCodes.ChainNotConfigured,
            $"Chain {chainId} is not configured on this peer. "
                + "For Base, run 'hyperspace wallet fund'. For another chain, add it to chains.json in the data directory and restart the peer."
        );
}
