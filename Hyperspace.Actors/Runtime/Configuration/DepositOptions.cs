namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The limits on the escrow deposits with which this peer pays strangers.</summary>
public sealed record DepositOptions
{
    /// <summary>
    /// The maximum unspent balance to which an automatic deposit tops up a channel, in micro-units. Zero disables automatic deposits.
    /// Default: a fifth of the daily limit, or the price of one payment if that is higher.
    /// </summary>
    public ulong? PerSellerMicro { get; init; }

    /// <summary>
    /// The limit on the total of all unspent deposits, in micro-units. An automatic deposit never raises the total above this limit.
    /// Default: the daily limit. Deposits that cover only a waiting payment may use as much again, so that earlier sellers cannot block it.
    /// </summary>
    public ulong? TotalMicro { get; init; }

    /// <summary>The time without a payment after which a funded channel is closed. Default: 1 hour.</summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The maximum withdrawal delay that this peer accepts in a seller's terms. Default: 7 days.</summary>
    public TimeSpan MaxWithdrawDelay { get; init; } = TimeSpan.FromDays(7);
}
