namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The part of a payee's channel state that only a funded channel uses. It is a separate record, so that accepting a voucher does not copy it. Amounts are in
/// micro-units, and times are in Unix seconds.
/// </summary>
internal sealed record PayeeEscrowState
{
    public static PayeeEscrowState Empty { get; } = new();

    /// <summary>The time of the last persisted escrow read.</summary>
    public ulong ObservedAt { get; init; }

    /// <summary>The time of the last escrow read. This value is not persisted.</summary>
    public ulong ReadAt { get; init; }

    /// <summary>The time from which the payer can withdraw, or 0 if unknown or if no withdrawal is pending.</summary>
    public ulong WithdrawableAt { get; init; }

    /// <summary>The time of the first escrow read that found the current unclaimed earnings, or 0 if there are none.</summary>
    public ulong UnclaimedSince { get; init; }

    /// <summary>The time of the last escrow read that found a new payment or deposit.</summary>
    public ulong ActiveAt { get; init; }

    /// <summary>The total charged at <see cref="ActiveAt"/>, including refunded calls.</summary>
    public ulong ChargedMicro { get; init; }

    /// <summary>The highest deposit seen. The batch escrow lowers the deposit when it refunds.</summary>
    public ulong MaxDepositMicro { get; init; }

    /// <summary>The unspent amount that the refund in flight leaves in the channel.</summary>
    public ulong RemainingMicro { get; init; }

    /// <summary>The total that the payer spent but that the escrow no longer holds.</summary>
    public ulong LostMicro { get; init; }

    /// <summary>The claim in flight, or null if there is none.</summary>
    public PayeeChannelEvents.ClaimBegun? Claim { get; init; }

    public int FailedClaims { get; init; }

    /// <summary>Whether the chain had a payout address at the last escrow read. This value is not persisted.</summary>
    public bool HasPayoutAddress { get; init; }

    /// <summary>The highest settled amount seen. It prevents earnings from being forwarded twice if a claim is repeated after a chain reorganization.</summary>
    public ulong MaxSettledMicro { get; init; }

    /// <summary>The amount that was claimed into the wallet and has not reached the payout address yet.</summary>
    public ulong PayoutDueMicro { get; init; }

    /// <summary>The transfer to the payout address that is in flight, or null if there is none.</summary>
    public PayeeChannelEvents.PayoutBegun? Payout { get; init; }

    /// <summary>The number of transfers to the payout address that were started.</summary>
    public int Payouts { get; init; }

    /// <summary>The reason that the transfer to the payout address is delayed. This value is not persisted.</summary>
    public string? PayoutError { get; init; }

    /// <summary>The reason that the latest attempt to claim or close did not succeed, or null if it succeeded.</summary>
    public string? Error { get; init; }

    /// <summary>The hash of the latest transaction that claimed or closed, or null if unknown.</summary>
    public string? TransactionHash { get; init; }
}
