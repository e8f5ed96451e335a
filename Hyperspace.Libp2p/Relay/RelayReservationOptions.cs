using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Relay;

/// <summary>Limits on the relay reservations that a peer holds.</summary>
public static class RelayReservationLimits
{
    /// <summary>The number of reservations that a peer holds while it is not publicly reachable.</summary>
    public const int Reservations = 2;

    /// <summary>The maximum number of automatic reservations, including those that are being requested or replaced.</summary>
    public const int MaxReservations = 8;

    /// <summary>The maximum number of disconnected relays that are dialed again.</summary>
    public const int MaxFormerRelays = 4;

    /// <summary>How long a request may stay unanswered before another relay is used.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long a reservation is retained after a better relay replaced it, because other peers still know only the old address.</summary>
    public static readonly TimeSpan HandoverPeriod = TimeSpan.FromMinutes(1);

    /// <summary>The maximum delay before a relay that failed is tried again.</summary>
    public static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(5);
}

/// <summary>Options for <see cref="RelayReservationManager"/>.</summary>
public sealed record RelayReservationOptions
{
    /// <summary>The relays that are always used, each with its <c>/p2p</c> component (default: none).</summary>
    public IReadOnlyList<Multiaddr> Relays { get; init; } = [];

    /// <summary>Ranks a connected peer that offers to relay. If null (the default), only <see cref="Relays"/> are used.</summary>
    public Func<PeerRecord, RelayRank>? Rank { get; init; }

    /// <summary>Whether connected relays without a public address are used. Intended for isolated networks and tests.</summary>
    public bool PrivateNetwork { get; init; }
}
