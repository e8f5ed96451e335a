using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Yamux;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Options for <see cref="Libp2pSwitch"/>.</summary>
public sealed record SwitchOptions
{
    /// <summary>This peer's identity key pair. The switch does not dispose it.</summary>
    public required KeyPair KeyPair { get; init; }

    /// <summary>
    /// A thread-safe predicate that returns whether an authenticated peer is blocked. All connections with a blocked peer are rejected (go-libp2p:
    /// ConnectionGater).
    /// </summary>
    public Func<PeerId, bool>? IsBlocked { get; init; }

    /// <summary>
    /// A fast, thread-safe predicate that returns whether an authenticated peer is trusted. All other peers are strangers, and share one small pool of
    /// connections, streams and bytes. If null (the default), there is no pool, and the general limits apply to every peer.
    /// </summary>
    public Func<PeerId, bool>? IsTrusted { get; init; }

    /// <summary>A predicate that selects the peers whose connections and failed dials are logged. The default selects all peers.</summary>
    public Func<PeerRecord, bool> IsLogged { get; init; } = _ => true;

    /// <summary>
    /// The addresses to listen on: <c>/ip4/…/tcp/…</c> or <c>/ip6/…/tcp/…</c>. Append <c>/ws</c> for WebSocket (for browsers), or <c>/tls/ws</c> for
    /// WebSocket over TLS (for networks that allow only HTTPS). Port 0 selects a free port. If empty, the switch only dials.
    /// </summary>
    public IReadOnlyList<Multiaddr> ListenAddresses { get; init; } = [];

    /// <summary>The addresses to announce in addition to the listen addresses, such as a forwarded address on a router or proxy.</summary>
    public IReadOnlyList<Multiaddr> AnnounceAddresses { get; init; } = [];

    /// <summary>The agent version that Identify reports to other peers.</summary>
    public string AgentVersion { get; init; } = "hyperspace/0.1.0";

    /// <summary>
    /// The protocols that use optimistic negotiation: a stream's first bytes are sent with the proposal, which saves a round trip. A rejection is then reported
    /// by the first read. This applies only to peers that announce support in the Noise handshake, as this library does, because version 3 of js-libp2p
    /// sometimes loses such data.
    /// </summary>
    public IReadOnlySet<string> OptimisticProtocols { get; init; } = new HashSet<string>();

    /// <summary>The TXT lookup for <c>/dnsaddr</c> addresses, or null to query this machine's DNS servers.</summary>
    public TxtLookup? LookUpTxt { get; init; }

    /// <summary>
    /// The protocol that marks a peer as a neighbor, or null (the default) to disable connection maintenance. If set, the switch renews limited circuits to
    /// neighbors, closes replaced and unresponsive connections, sends keep-alives to its relays, detects sleep, and redials neighbors whose connection is
    /// lost.
    /// </summary>
    public string? NeighborProtocol { get; init; }

    /// <summary>The interval between the checks that <see cref="NeighborProtocol"/> enables. An idle peer checks less often.</summary>
    public TimeSpan PathCheckInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Whether this peer is going to connect to distant peers, so that <see cref="ISwitch.NetworkScope"/> is public from the start.</summary>
    public bool JoinsPublicNetwork { get; init; }

    /// <summary>Returns the IP addresses of a host name. Tests replace it.</summary>
    internal Func<string, AddressFamily, CancellationToken, Task<IPAddress[]>> LookUpHost { get; init; } = Dns.GetHostAddressesAsync;

    /// <summary>
    /// The proxy for WebSocket dials, or null for <see cref="HttpClient.DefaultProxy"/>, which follows <c>HTTPS_PROXY</c> and <c>NO_PROXY</c>. Loopback
    /// addresses are always dialed directly.
    /// </summary>
    public IWebProxy? Proxy { get; init; }

    /// <summary>The time provider.</summary>
    public TimeProvider TimeProvider { get; init; } = RealTime.Clock;

    /// <summary>The logger factory.</summary>
    public ILoggerFactory LoggerFactory { get; init; } = NullLoggerFactory.Instance;

    /// <inheritdoc cref="SwitchLimits.MaxConnections"/>
    public int MaxConnections { get; init; } = SwitchLimits.MaxConnections;

    /// <inheritdoc cref="SwitchLimits.HighWater"/>
    public int HighWater { get; init; } = SwitchLimits.HighWater;

    /// <inheritdoc cref="SwitchLimits.LowWater"/>
    public int LowWater { get; init; } = SwitchLimits.LowWater;

    /// <summary>
    /// How long a new connection is protected from being closed when there are too many connections. This gives protocols a few seconds to mark the peer as
    /// valuable.
    /// </summary>
    public TimeSpan ConnectionGracePeriod { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>The interval between checks for too many connections.</summary>
    public TimeSpan TrimInterval { get; init; } = TimeSpan.FromSeconds(10);

    /// <inheritdoc cref="SwitchLimits.MaxConnectionsPerIp"/>
    public int MaxConnectionsPerIp { get; init; } = SwitchLimits.MaxConnectionsPerIp;

    /// <inheritdoc cref="SwitchLimits.MaxInboundUpgrades"/>
    public int MaxInboundUpgrades { get; init; } = SwitchLimits.MaxInboundUpgrades;

    /// <inheritdoc cref="SwitchLimits.MaxInboundUpgradesPerIp"/>
    public int MaxInboundUpgradesPerIp { get; init; } = SwitchLimits.MaxInboundUpgradesPerIp;

    /// <inheritdoc cref="SwitchLimits.InboundUpgradesPerSecond"/>
    public int InboundUpgradesPerSecond { get; init; } = SwitchLimits.InboundUpgradesPerSecond;

    /// <summary>The networks that are exempt from the per-IP limits. Defaults to loopback, which proxies, clusters and tests connect from.</summary>
    public IReadOnlyList<IPNetwork> ExemptNetworks { get; init; } = [IPNetwork.Parse("127.0.0.0/8"), IPNetwork.Parse("::1/128")];

    /// <inheritdoc cref="SwitchLimits.MaxDials"/>
    public int MaxDials { get; init; } = SwitchLimits.MaxDials;

    /// <summary>The delay before a peer's next address is dialed in parallel (RFC 8305 recommends 250 ms).</summary>
    public TimeSpan DialStagger { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The time to wait before redialing an address after its first failed dial. The delay doubles with each further failure and is randomly reduced by up to
    /// half. Any connection with the peer clears the delay. <see cref="ISwitch.DialAsync"/> always dials immediately.
    /// </summary>
    public TimeSpan DialBackoff { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The upper limit for the redial delay, which starts at <see cref="DialBackoff"/> and doubles with each failed dial.</summary>
    public TimeSpan MaxDialBackoff { get; init; } = TimeSpan.FromMinutes(5);

    /// <inheritdoc cref="SwitchLimits.UpgradeTimeout"/>
    public TimeSpan UpgradeTimeout { get; init; } = SwitchLimits.UpgradeTimeout;

    /// <inheritdoc cref="SwitchLimits.ConnectTimeout"/>
    public TimeSpan ConnectTimeout { get; init; } = SwitchLimits.ConnectTimeout;

    /// <inheritdoc cref="SwitchLimits.IdentifyTimeout"/>
    public TimeSpan IdentifyTimeout { get; init; } = SwitchLimits.IdentifyTimeout;

    /// <inheritdoc cref="SwitchLimits.MaxKnownPeers"/>
    public int MaxKnownPeers { get; init; } = SwitchLimits.MaxKnownPeers;

    /// <summary>The time for which a disconnected peer's address is retained after it was last seen.</summary>
    public TimeSpan AddressTtl { get; init; } = TimeSpan.FromHours(24);

    /// <inheritdoc cref="SwitchLimits.MaxAddressesPerPeer"/>
    public int MaxAddressesPerPeer { get; init; } = SwitchLimits.MaxAddressesPerPeer;

    /// <summary>Whether to negotiate the muxer in the Noise handshake, which saves a round trip.</summary>
    public bool EarlyMuxer { get; init; } = true;

    /// <summary>The limits and timeouts of each connection's Yamux session. Tests replace them.</summary>
    internal YamuxOptions Yamux { get; init; } = new() { KeepAliveInterval = SwitchLimits.KeepAliveInterval };

    /// <summary>Returns whether NAT traversal treats an IP address as public. Tests replace it to run on loopback.</summary>
    internal Func<IPAddress, bool> IsPublic { get; init; } = PublicAddress.IsPublic;
}
