using Hyperspace.Contracts.Wire;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>Commands with which a payee claims its earnings from a funded channel. Amounts are in micro-units.</summary>
public static class EarningsCommands
{
    /// <summary>Gets a channel's earnings without querying the chain. Replies with <see cref="ChannelEarnings"/>, or with a <see cref="Refusal"/>.</summary>
    public sealed record Get(ChannelId ChannelId) : IPayeeChannelMessage;

    /// <summary>
    /// Persists a claim for the channel's claimable earnings. If a claim is already in flight, returns that claim. Replies with <see cref="ChannelClaim"/>, or
    /// with <see cref="ChannelEarnings"/> if there is nothing to claim.
    /// </summary>
    public sealed record BeginClaim(ChannelId ChannelId) : IPayeeChannelMessage;

    /// <summary>Reports the result of a claim. Replies with <see cref="PayeeChannelView"/>, or with a <see cref="Refusal"/>.</summary>
    /// <param name="ChannelId">The channel ID.</param>
    /// <param name="Refusal">Null if the claim is final, CHANNEL_REFUSED if it failed, and PAYMENT_PENDING if it is still in flight.</param>
    /// <param name="TransactionHash">The hash of the claim's transaction, if known.</param>
    public sealed record EndClaim(ChannelId ChannelId, Refusal? Refusal, string? TransactionHash) : IPayeeChannelMessage;

    /// <summary>Asks the channel list for the incoming channels that are not closed. Replies with <see cref="OpenIncomingChannels"/>.</summary>
    public sealed record ListOpen;
}

/// <summary>The incoming channels that are not closed.</summary>
public sealed record OpenIncomingChannels(IReadOnlyList<ChannelId> ChannelIds)
{
    /// <summary>Those of the channels that use their payer's credit.</summary>
    public IReadOnlyList<ChannelId> OnCredit { get; init; } = [];
}

/// <summary>A persisted claim on a channel's deposit.</summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="PayerId">The channel's payer.</param>
/// <param name="Terms">The channel's terms.</param>
/// <param name="Voucher">The voucher that proves the claim.</param>
/// <param name="TotalMicro">The cumulative amount to claim.</param>
/// <param name="Attempt">The attempt number, which increases after each failed claim.</param>
public sealed record ChannelClaim(ChannelId ChannelId, PayerId PayerId, ChannelTerms Terms, Voucher Voucher, ulong TotalMicro, int Attempt);

/// <summary>The earnings of an incoming channel, as of the last time that its escrow was read. Amounts are in micro-units, and times in Unix seconds.</summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="Terms">The channel's terms.</param>
/// <param name="Phase">The lifecycle phase of the channel.</param>
/// <param name="OnChain">Whether an escrow holds the deposit. If false, all amounts are 0.</param>
public sealed record ChannelEarnings(ChannelId ChannelId, ChannelTerms Terms, ChannelPhase Phase, bool OnChain)
{
    /// <summary>Whether the payer can fund the channel again after a refund.</summary>
    public bool IsReusable { get; init; }

    /// <summary>The part of the deposit that has not been paid out.</summary>
    public ulong HeldMicro { get; init; }

    /// <summary>The amount that the payer has spent and that is still in the escrow.</summary>
    public ulong UnclaimedMicro { get; init; }

    /// <summary>The amount that a claim would pay out now. Calls that can still be refunded are excluded.</summary>
    public ulong ClaimableMicro { get; init; }

    /// <summary>The amount that the payer has spent but that is no longer in the escrow, because of a withdrawal or a chain reorganization.</summary>
    public ulong LostMicro { get; init; }

    /// <summary>The amount that was claimed into the wallet and has not reached the payout address yet.</summary>
    public ulong PayoutDueMicro { get; init; }

    /// <summary>The reason that the transfer to the payout address is delayed, or null if there is none.</summary>
    public string? PayoutError { get; init; }

    /// <summary>Whether a claim is in flight.</summary>
    public bool IsClaiming { get; init; }

    /// <summary>The time at which the oldest unclaimed earnings were first seen, or 0 if there are none.</summary>
    public ulong UnclaimedSince { get; init; }

    /// <summary>The time since which the channel has received no payment. The last payment may be earlier than this time.</summary>
    public ulong IdleSince { get; init; }

    /// <summary>The time at which the escrow was last read, or 0 if unknown.</summary>
    public ulong ObservedAt { get; init; }

    /// <summary>The time from which the payer can complete its pending withdrawal, or 0 if no withdrawal is pending.</summary>
    public ulong WithdrawableAt { get; init; }

    /// <summary>The time between the start of a withdrawal and its completion, in seconds.</summary>
    public ulong WithdrawDelaySeconds { get; init; }

    /// <summary>The reason that the latest attempt to claim or close did not succeed, or null if it succeeded.</summary>
    public string? Error { get; init; }
}
