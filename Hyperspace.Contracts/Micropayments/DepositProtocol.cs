namespace Hyperspace.Contracts.Micropayments;

/// <summary>Commands for the channel list actor, which tracks this peer's escrow deposits across all processes. Amounts are in micro-units.</summary>
public static class DepositCommands
{
    /// <summary>
    /// Reserves an amount for an automatic deposit, within the limit on total deposits. Replies with <see cref="DepositGranted"/> or a
    /// <see cref="Refusal"/>.
    /// </summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="UnspentMicro">The unspent amount that escrows already hold for this payee.</param>
    /// <param name="MinMicro">The minimum useful deposit.</param>
    /// <param name="MaxMicro">The preferred deposit.</param>
    /// <param name="BalanceMicro">The wallet's balance, which concurrent deposits share.</param>
    public sealed record Reserve(ChannelKey ChannelKey, ulong UnspentMicro, ulong MinMicro, ulong MaxMicro, ulong BalanceMicro);

    /// <summary>
    /// Reports the unspent amount deposited for a payee. The report is accepted even if it exceeds the limit on total deposits. An amount of zero ends the
    /// reservation. Replies with <see cref="ChannelListed"/>.
    /// </summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="UnspentMicro">The unspent amount, including a pending deposit.</param>
    /// <param name="PendingMicro">The amount that may still leave the wallet.</param>
    public sealed record Report(ChannelKey ChannelKey, ulong UnspentMicro, ulong PendingMicro);

    /// <summary>Sends <see cref="Resume"/> to every payer channel that has a reservation. No reply is sent.</summary>
    public sealed record ResumeAll;

    /// <summary>Starts a payer channel's actor, which then monitors its deposits and sends a <see cref="Report"/>. No reply is sent.</summary>
    public sealed record Resume(ChannelKey ChannelKey) : IPayerChannelMessage;
}

/// <summary>The amount that a payer channel may add to its deposit, in micro-units.</summary>
public sealed record DepositGranted(ulong AmountMicro);
