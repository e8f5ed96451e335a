namespace Hyperspace.Libp2p.Yamux;

/// <summary>The limits and timeouts of a Yamux session.</summary>
internal sealed record YamuxOptions
{
    /// <summary>The initial window size of every stream, in bytes, as fixed by the specification.</summary>
    public const uint InitialWindow = 256 * 1024;

    /// <inheritdoc cref="YamuxLimits.MaxInboundStreams"/>
    public int MaxInboundStreams { get; init; } = YamuxLimits.MaxInboundStreams;

    /// <inheritdoc cref="YamuxLimits.AckBacklog"/>
    public int AckBacklog { get; init; } = YamuxLimits.AckBacklog;

    /// <inheritdoc cref="YamuxLimits.MaxWindow"/>
    public uint MaxWindow { get; init; } = YamuxLimits.MaxWindow;

    /// <inheritdoc cref="YamuxLimits.WindowBudget"/>
    public long WindowBudget { get; init; } = YamuxLimits.WindowBudget;

    /// <inheritdoc cref="YamuxLimits.UnreadBudget"/>
    public long UnreadBudget { get; init; } = YamuxLimits.UnreadBudget;

    /// <summary>The interval between keep-alive pings.</summary>
    public TimeSpan KeepAliveInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <inheritdoc cref="YamuxLimits.PingTimeout"/>
    public TimeSpan PingTimeout { get; init; } = YamuxLimits.PingTimeout;

    /// <inheritdoc cref="YamuxLimits.LingerTimeout"/>
    public TimeSpan LingerTimeout { get; init; } = YamuxLimits.LingerTimeout;
}
