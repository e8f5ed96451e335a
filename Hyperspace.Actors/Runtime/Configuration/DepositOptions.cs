namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The limits on the escrow deposits with which this peer pays strangers.</summary>
public sealed record DepositOptions
{
    /// <summary>
    /// The maximum unspent balance to which an automatic deposit tops up a channel, in micro-units. Zero disables automatic deposits. Default: 1 USDC.
    /// </summary>
    public ulong PerSellerMicro { get; init; } = 1_000_000;

    /// <summary>
    /// The limit on the total of all unspent deposits, in micro-units. An automatic deposit never raises the total above this limit. Default: 5 USDC.
    /// </summary>
    public ulong TotalMicro { get; init; } = 5_000_000;

    /// <summary>The time without a payment after which a funded channel is closed. Default: 1 hour.</summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The maximum withdrawal delay that this peer accepts in a seller's terms. Default: 7 days.</summary>
    public TimeSpan MaxWithdrawDelay { get; init; } = TimeSpan.FromDays(7);
}
