namespace Hyperspace.Libp2p.Relay;

/// <summary>Options for the relay service. The defaults match go-libp2p: enough traffic for peers to find each other, but not to transfer files.</summary>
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

    /// <summary>
    /// The duration and data limits of a circuit. They do not apply to circuits from or to a member, or to the first 90% of <see cref="DailyBudget"/>.
    /// </summary>
    public RelayLimit CircuitLimit { get; init; } = new(RelayServiceLimits.MaxCircuitDuration, RelayServiceLimits.MaxCircuitBytes);

    /// <summary>The bytes per day that are forwarded between strangers, with framing. If null (the default), only each circuit is limited.</summary>
    public long? DailyBudget { get; init; }

    /// <summary>
    /// Returns whether a peer is a member (default: no peer is). The limits on reservations and requests do not apply to members, and circuits from or to a
    /// member are not limited, paced or charged.
    /// </summary>
    public Func<PeerId, bool> IsMember { get; init; } = _ => false;

    /// <summary>Whether only members can make reservations (default: false).</summary>
    public bool MembersOnly { get; init; }

    /// <inheritdoc cref="RelayServiceLimits.RequestsPerMinutePerIp"/>
    public int RequestsPerMinutePerIp { get; init; } = RelayServiceLimits.RequestsPerMinutePerIp;

    /// <inheritdoc cref="RelayServiceLimits.HandshakeTimeout"/>
    public TimeSpan HandshakeTimeout { get; init; } = RelayServiceLimits.HandshakeTimeout;

    /// <inheritdoc cref="RelayServiceLimits.BufferSize"/>
    public int BufferSize { get; init; } = RelayServiceLimits.BufferSize;
}
