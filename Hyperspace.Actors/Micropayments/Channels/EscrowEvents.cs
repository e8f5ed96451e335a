using Hyperspace.Actors.Micropayments.Chain;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The log topics of the escrows' events. The single events are those of the <c>batch-settlement</c> escrow.</summary>
internal static class EscrowEvents
{
    public static readonly string Claimed = LogFilter.Event("Claimed(bytes32,address,uint128,uint128)");
    public static readonly string Settled = LogFilter.Event("Settled(address,address,address,uint128)");
    public static readonly string Refunded = LogFilter.Event("Refunded(bytes32,address,uint128)");
    public static readonly string WithdrawInitiated = LogFilter.Event("WithdrawInitiated(bytes32,uint128,uint40)");
    public static readonly string WithdrawFinalized = LogFilter.Event("WithdrawFinalized(bytes32,address,uint128)");

    /// <summary>The events that can empty a channel, in either escrow.</summary>
    public static readonly string[] Closing = [Claimed, Refunded, WithdrawFinalized, LogFilter.Event("ChannelClosed(bytes32,address,address,uint256,uint256)")];
}
