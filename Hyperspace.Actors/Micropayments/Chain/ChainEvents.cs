using System.Numerics;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// A persisted event that records the progress of a transaction intent. An intent is this peer's request to execute a transaction exactly once.
/// </summary>
internal closed record ChainEvent
{
    /// <summary>The ID of the intent.</summary>
    public abstract string IntentId { get; init; }
}

/// <summary>The persisted events of <see cref="ChainState"/>.</summary>
internal static class ChainEvents
{
    /// <summary>An event that records a new request to execute a transaction. Nothing has been signed or sent yet.</summary>
    internal sealed record Submitted(string IntentId, ulong ChainId, ReadOnlyMemory<byte> To, ReadOnlyMemory<byte> Data, DateTimeOffset At) : ChainEvent;

    /// <summary>
    /// An event that records that a transaction was signed and can now be sent. Every resend uses the same bytes. The transaction may later be replaced by one
    /// with higher fees. A replacement has the same sender and nonce, so at most one of the two is executed.
    /// </summary>
    internal sealed record Signed(
        string IntentId,
        ReadOnlyMemory<byte> From,
        ulong Nonce,
        BigInteger MaxFee,
        BigInteger PriorityFee,
        ulong GasLimit,
        ReadOnlyMemory<byte> Raw,
        ReadOnlyMemory<byte> Hash,
        DateTimeOffset At
    ) : ChainEvent;

    /// <summary>An event that records that a transaction, or one of its replacements, was executed and has the required number of confirmations.</summary>
    internal sealed record Executed(
        string IntentId,
        ReadOnlyMemory<byte> Hash,
        bool Succeeded,
        ulong BlockNumber,
        ReadOnlyMemory<byte> BlockHash,
        ulong GasUsed,
        BigInteger FeeWei,
        DateTimeOffset At
    ) : ChainEvent;

    /// <summary>
    /// An event that records that a requested transaction will never be executed. Either the contract reverts the call, or another program has used the
    /// transaction's nonce.
    /// </summary>
    internal sealed record Rejected(string IntentId, string Reason, DateTimeOffset At) : ChainEvent;
}
