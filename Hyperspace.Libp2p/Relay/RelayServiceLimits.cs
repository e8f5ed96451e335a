namespace Hyperspace.Libp2p.Relay;

/// <summary>Resource limits for the relay service.</summary>
public static class RelayServiceLimits
{
    /// <summary>The lifetime of a reservation that is not refreshed. Matches go-libp2p.</summary>
    public static readonly TimeSpan ReservationTtl = TimeSpan.FromHours(1);

    /// <summary>The maximum number of active reservations. Each keeps a connection open.</summary>
    public const int MaxReservations = 128;

    /// <summary>The maximum number of active reservations per IP address (IPv6: per /64).</summary>
    public const int MaxReservationsPerIp = 8;

    /// <summary>The maximum number of open circuits. Each uses two buffers.</summary>
    public const int MaxCircuits = 1024;

    /// <summary>The maximum number of open circuits that start at one peer. The same limit applies separately to circuits that end at one peer.</summary>
    public const int MaxCircuitsPerPeer = 16;

    /// <summary>The maximum duration of a circuit. This is long enough for the peers at both ends to establish a direct connection.</summary>
    public static readonly TimeSpan MaxCircuitDuration = TimeSpan.FromMinutes(2);

    /// <summary>The maximum number of bytes that a circuit carries in each direction. Matches go-libp2p.</summary>
    public const ulong MaxCircuitBytes = 128 * 1024;

    /// <summary>The default number of bytes per day that a peer relays between strangers, over all circuits and with framing.</summary>
    public const long DailyBudget = 2_000_000_000;

    /// <summary>The number of shares in the daily budget. One IP address (IPv6: one /48) may spend one share.</summary>
    public const int BudgetShares = 8;

    /// <summary>The maximum number of bytes per second that a relay with a budget forwards for all strangers. This value is also the burst size.</summary>
    public const int BytesPerSecond = 2_000_000;

    /// <summary>The maximum number of bytes per second that are charged to one IP address (IPv6: one /48). This value is also the burst size.</summary>
    public const int BytesPerSecondPerIp = 1_000_000;

    /// <summary>The maximum number of reservation and circuit requests per minute from one IP address, on average. This value is also the burst size.</summary>
    public const int RequestsPerMinutePerIp = 60;

    /// <summary>The timeout for reading a relay request. It also applies to waiting for the target peer to accept a circuit.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The size of a circuit's buffer in each direction, in bytes. Must be at least 1.</summary>
    public const int BufferSize = 16 * 1024;

    /// <summary>The maximum number of concurrent inbound circuits that a peer accepts from one relay.</summary>
    public const int MaxCircuitsPerRelay = 64;

    /// <summary>The maximum size of a relay protocol message, in bytes. Matches go-libp2p.</summary>
    public const int MaxMessageBytes = 4096;

    /// <summary>The maximum number of addresses read from a relay message. Further addresses are ignored.</summary>
    public const int MaxAddresses = 32;

    /// <summary>The maximum number of inbound circuits waiting to be accepted.</summary>
    public const int MaxWaitingCircuits = 16;
}
