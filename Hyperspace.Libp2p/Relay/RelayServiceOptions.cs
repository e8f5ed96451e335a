namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Options for the relay service. The defaults suit a public relay. They allow enough traffic for peers to find each other, but not enough to transfer files.
/// </summary>
public sealed record RelayServiceOptions
{
    /// <inheritdoc cref="RelayServiceLimits.ReservationTtl"/>
    public TimeSpan ReservationTtl { get; init; } = RelayServiceLimits.ReservationTtl;

    /// <inheritdoc cref="RelayServiceLimits.MaxReservations"/>
    public int MaxReservations { get; init; } = RelayServiceLimits.MaxReservations;

    /// <inheritdoc cref="RelayServiceLimits.MaxReservationsPerIp"/>
    public int MaxReservationsPerIp { get; init; } = RelayServiceLimits.MaxReservationsPerIp;

    /// <inheritdoc cref="RelayServiceLimits.MaxCircuits"/>
    public int MaxCircuits { get; init; } = RelayServiceLimits.MaxCircuits;

    /// <inheritdoc cref="RelayServiceLimits.MaxCircuitsPerPeer"/>
    public int MaxCircuitsPerPeer { get; init; } = RelayServiceLimits.MaxCircuitsPerPeer;

    /// <summary>The duration and data limits of each circuit.</summary>
    public RelayLimit CircuitLimit { get; init; } = new(RelayServiceLimits.MaxCircuitDuration, RelayServiceLimits.MaxCircuitBytes);

    /// <inheritdoc cref="RelayServiceLimits.RequestsPerMinutePerIp"/>
    public int RequestsPerMinutePerIp { get; init; } = RelayServiceLimits.RequestsPerMinutePerIp;

    /// <inheritdoc cref="RelayServiceLimits.HandshakeTimeout"/>
    public TimeSpan HandshakeTimeout { get; init; } = RelayServiceLimits.HandshakeTimeout;

    /// <inheritdoc cref="RelayServiceLimits.BufferSize"/>
    public int BufferSize { get; init; } = RelayServiceLimits.BufferSize;
}
