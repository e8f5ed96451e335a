using System.Numerics;

namespace Hyperspace.Actors.Chain;

/// <summary>A persisted event of a transaction intent, which is this peer's request to execute a transaction exactly once.</summary>
internal interface IChainEvent
{
    /// <summary>The ID of the intent.</summary>
    string IntentId { get; }
}

/// <summary>The persisted events of <see cref="ChainState"/>.</summary>
internal static class ChainEvents
{
    /// <summary>A transaction intent was submitted. Nothing has been signed or sent yet.</summary>
    internal sealed record Submitted(string IntentId, ulong ChainId, ReadOnlyMemory<byte> To, ReadOnlyMemory<byte> Data, DateTimeOffset At) : IChainEvent;

    /// <summary>
    /// A transaction was signed for an intent and can now be sent. Every resend uses the same bytes. A replacement transaction has the same sender and nonce
    /// with higher fees, so at most one transaction per intent is executed.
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
    ) : IChainEvent;

    /// <summary>One of an intent's transactions was executed and has the required number of confirmations.</summary>
    internal sealed record Executed(
        string IntentId,
        ReadOnlyMemory<byte> Hash,
        bool Succeeded,
        ulong BlockNumber,
        ReadOnlyMemory<byte> BlockHash,
        ulong GasUsed,
        BigInteger FeeWei,
        DateTimeOffset At
    ) : IChainEvent;

    /// <summary>An intent will never be executed, because the contract reverts the call or another program used its nonce.</summary>
    internal sealed record Rejected(string IntentId, string Reason, DateTimeOffset At) : IChainEvent;
}
