using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Evm;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Watch;

/// <summary>The action to take for an on-chain channel that pays this peer.</summary>
internal enum ChannelWatchAction
{
    /// <summary>No action is needed.</summary>
    None,

    /// <summary>
    /// The action of closing the channel, taken when the payer has requested a close through the escrow contract. This peer must claim the full amount of its
    /// accepted vouchers before the escrow's grace period ends.
    /// </summary>
    Close,

    /// <summary>Claims the earned funds from the escrow, because the unclaimed amount is large enough to justify a transaction.</summary>
    Settle,
}

/// <summary>The policy that determines when incoming on-chain channels are checked, settled and closed.</summary>
internal sealed record ChannelWatchPolicy
{
    /// <summary>
    /// The interval between checks of each channel. It must be much shorter than the time that a payee has to claim its funds after a close request
    /// (<see cref="EscrowCalls.CloseGraceSeconds"/>).
    /// </summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The amount of unclaimed funds, in micro-units, at which this peer claims them from the escrow. Unclaimed funds are payments received as vouchers that
    /// the escrow has not paid out yet.
    /// </summary>
    public ulong SettleThresholdMicro { get; init; } = 1_000_000;

    /// <summary>Returns the action to take for a channel whose state was just refreshed from the escrow.</summary>
    /// <param name="channel">The channel's state.</param>
    /// <param name="claimedMicro">The cumulative amount of a claim in flight, which does not count toward the threshold again.</param>
    public ChannelWatchAction Decide(PayeeChannelView channel, ulong claimedMicro = 0) =>
        channel switch
        {
            { OnChain: false } or { Phase: ChannelPhase.Closed } => ChannelWatchAction.None,

            // Repeating the close has no effect on a closing channel, and restarts a close that failed.
            { CloseRequestedAt: > 0 } => ChannelWatchAction.Close,
            { Phase: ChannelPhase.Open }
                when Math.Max(channel.Settled.MicroUnits, claimedMicro) is var claimed
                    && channel.Accepted.MicroUnits > claimed
                    && channel.Accepted.MicroUnits - claimed >= SettleThresholdMicro => ChannelWatchAction.Settle,
            _ => ChannelWatchAction.None,
        };

    /// <summary>
    /// Creates the command for a transaction that claims the highest voucher from the escrow. Returns null if there is nothing new to claim. The command's ID
    /// is derived from the voucher, so submitting the command again does not create a second transaction.
    /// </summary>
    public static ChainCommands.Submit? CreateSettleCommand(HighestVoucher highest) =>
        highest is { OnChain: true, Voucher: { } voucher } && voucher.CumulativeMicro > highest.SettledMicro
            ? new ChainCommands.Submit(
                $"settle-{highest.ChannelId}-{voucher.CumulativeMicro}",
                highest.Terms.ChainId,
                Hex.Encode(highest.Terms.Escrow.Span),
                Hex.Encode(EscrowCalls.Settle(voucher.ChannelId.Span, voucher.CumulativeMicro, voucher.Signature.Span))
            )
            : null;
}
