namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Options for buying model requests from other peers.</summary>
public sealed record ModelOptions
{
    /// <summary>Whether prompts may be sent to strangers. The default is false: only this peer, circle members and trusted peers receive them.</summary>
    public bool AllowsStrangers { get; init; }

    /// <summary>
    /// The maximum input or output price, in micro-USDC per million tokens. A seller with a higher price is not used. The default is 50 USDC.
    /// </summary>
    public ulong MaxPriceMicro { get; init; } = 50_000_000;
}
