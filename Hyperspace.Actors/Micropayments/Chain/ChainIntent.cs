using System.Collections.Immutable;
using System.Globalization;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>A request to execute a transaction exactly once, together with its progress.</summary>
/// <param name="TransactionRequest">The submitted request. The call data is discarded when the intent is final.</param>
internal sealed record ChainIntent(ChainEvents.Submitted TransactionRequest)
{
    /// <summary>The hash of the transaction request. It is used to reject a different request that reuses the same ID.</summary>
    public required ReadOnlyMemory<byte> ContentHash { get; init; }

    /// <summary>The signed transactions, oldest first. All have the same sender and nonce.</summary>
    public ImmutableList<ChainEvents.Signed> Signed { get; init; } = [];

    /// <summary>The result of the transaction, or null if the transaction has not been executed.</summary>
    public ChainEvents.Executed? Executed { get; init; }

    /// <summary>The reason why the requested transaction will never be executed, or null if the request was not rejected.</summary>
    public string? RejectionReason { get; init; }

    /// <summary>
    /// The time at which this process last sent the newest signed version of the transaction. Null if this process has not sent that version. This value is not
    /// persisted.
    /// </summary>
    public DateTimeOffset? SentAt { get; init; }

    /// <summary>
    /// The block and time at which this peer first noticed a nonce conflict, or null if there is no conflict. A conflict means that an unknown transaction has
    /// used the nonce that was assigned to the requested transaction. This value is not persisted.
    /// </summary>
    public (ulong Block, DateTimeOffset At)? NonceConflictSince { get; init; }

    /// <summary>The most recent error that occurred while the requested transaction was pending. This value is not persisted.</summary>
    public string? Error { get; init; }

    public string Id => TransactionRequest.IntentId;

    public bool IsFinal => Executed is not null || RejectionReason is not null;

    /// <summary>Whether the requested transaction has been signed but has no final result yet. The transaction may or may not have been sent.</summary>
    public bool IsInFlight => !IsFinal && !Signed.IsEmpty;

    /// <summary>Whether the intent is waiting to be signed.</summary>
    public bool IsQueued => !IsFinal && Signed.IsEmpty;

    /// <summary>Converts the transaction request and its progress to the form that is returned to callers.</summary>
    public ChainIntentView ToView()
    {
        var status = Executed switch
        {
            { Succeeded: true } => ChainIntentStatus.Confirmed,
            not null => ChainIntentStatus.Reverted,
            null when RejectionReason is not null => ChainIntentStatus.Rejected,
            null => ChainIntentStatus.Pending,
        };
        var hash = Executed?.Hash ?? (Signed.IsEmpty ? (ReadOnlyMemory<byte>?)null : Signed[^1].Hash);
        return new ChainIntentView(
            Id,
            TransactionRequest.ChainId,
            status,
            hash is { } bytes ? Hex.Encode(bytes.Span) : null,
            Executed?.BlockNumber,
            Executed?.GasUsed,
            Executed?.FeeWei.ToString(CultureInfo.InvariantCulture),
            status switch
            {
                ChainIntentStatus.Reverted => "The contract reverted the transaction.",
                ChainIntentStatus.Pending => Error,
                _ => RejectionReason,
            }
        );
    }
}

/// <summary>Specifies the data to request from a chain's node in order to decide which transactions to sign or send next.</summary>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="InFlight">The intents whose transactions may have been executed.</param>
/// <param name="Next">The next intent to sign, or null if there is none or too many intents are in flight.</param>
internal sealed record ChainQuery(ulong ChainId, IReadOnlyList<ChainIntent> InFlight, ChainIntent? Next);

/// <summary>The node's response to a <see cref="ChainQuery"/>. Data that the node did not return is null or absent.</summary>
/// <param name="Head">The number of the latest block.</param>
/// <param name="Confirmed">The number of the newest confirmed block, or 0 if no pending transaction's nonce is used.</param>
/// <param name="LatestCount">The wallet's transaction count (next nonce) at the latest block.</param>
/// <param name="PendingCount">The wallet's transaction count, including pending transactions.</param>
/// <param name="Price">The current gas price.</param>
/// <param name="MinedTransactions">The transactions that are included in a block, keyed by intent ID.</param>
/// <param name="Estimate">The gas estimate for the next intent.</param>
internal sealed record ChainQueryResult(
    ulong Head,
    ulong Confirmed,
    ulong LatestCount,
    ulong PendingCount,
    GasPrice Price,
    IReadOnlyDictionary<string, MinedTransaction> MinedTransactions,
    GasEstimate? Estimate
);

/// <summary>A transaction that is included in a block.</summary>
/// <param name="Hash">The transaction hash.</param>
/// <param name="Receipt">The transaction receipt.</param>
/// <param name="IsCanonical">Whether the transaction's block is known to be on the canonical chain.</param>
internal sealed record MinedTransaction(ReadOnlyMemory<byte> Hash, EvmReceipt Receipt, bool IsCanonical);

/// <summary>The result of estimating gas for an intent.</summary>
/// <param name="IntentId">The ID of the intent.</param>
/// <param name="Gas">The estimated gas, or null if the node returned no estimate.</param>
/// <param name="Revert">The revert reason, if the contract reverted the call.</param>
/// <param name="Error">The node's error, if the estimate failed for another reason.</param>
internal sealed record GasEstimate(string IntentId, ulong? Gas, string? Revert = null, string? Error = null);

/// <summary>The events to persist and the transactions to send in response to a <see cref="ChainQueryResult"/>.</summary>
/// <param name="Events">The events to persist first, in a single write.</param>
/// <param name="Send">The intents whose newest transaction is sent after the events are persisted.</param>
/// <param name="State">The state with transient observations applied. The events are applied on top of this state.</param>
internal sealed record ChainDecision(IReadOnlyList<ChainEvent> Events, IReadOnlyList<string> Send, ChainState State);
