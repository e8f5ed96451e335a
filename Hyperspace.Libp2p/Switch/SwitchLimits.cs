namespace Hyperspace.Libp2p.Switch;

/// <summary>The switch's connection limits, dial limits and timeouts.</summary>
public static class SwitchLimits
{
    /// <summary>
    /// The maximum number of open connections, each of which holds a socket and buffers. A connection over the limit is closed as soon as its upgrade
    /// completes.
    /// </summary>
    public const int MaxConnections = 1024;

    /// <summary>The maximum number of connections with all strangers together, whether inbound, outbound or relayed.</summary>
    public const int MaxStrangerConnections = 128;

    /// <summary>The maximum number of inbound streams of all strangers together, including streams without a negotiated protocol.</summary>
    public const int MaxStrangerStreams = 512;

    /// <summary>The maximum number of bytes buffered for all strangers together: unread data, messages being read or handled, and blocked writes.</summary>
    public const long MaxStrangerBytes = 10 << 20;

    /// <summary>The size up to which auto-tuning grows the receive window of a stranger's stream, in bytes.</summary>
    public const uint MaxStrangerWindow = 1 << 20;

    /// <summary>The factor by which a relay or public DHT server multiplies the strangers' connections, streams and bytes.</summary>
    public const int PublicServerScale = 6;

    /// <summary>
    /// The connection count above which the switch starts closing the least valuable connections. Keep this well below <see cref="MaxConnections"/> to leave
    /// room for new peers.
    /// </summary>
    public const int HighWater = 768;

    /// <summary>
    /// The number of connections to keep when the switch closes excess connections. Keep this well below <see cref="HighWater"/>, so that the switch does not
    /// have to close connections again each time a new one opens.
    /// </summary>
    public const int LowWater = 640;

    /// <summary>
    /// The maximum number of open connections per peer. Two connections result when both sides dial each other simultaneously. Dialing several of a peer's
    /// addresses can create more.
    /// </summary>
    public const int MaxConnectionsPerPeer = 8;

    /// <summary>
    /// The maximum number of inbound connections per IPv4 address or IPv6 /64. This is enough for an office behind one address, but stops one host from filling
    /// the connection table.
    /// </summary>
    public const int MaxConnectionsPerIp = 32;

    /// <summary>
    /// The maximum number of inbound connections being upgraded at the same time. Each upgrade spends resources on a peer that is not yet authenticated.
    /// A further connection replaces the oldest upgrade.
    /// </summary>
    public const int MaxInboundUpgrades = 256;

    /// <summary>
    /// The maximum number of concurrent inbound upgrades per IPv4 address or IPv6 /64, so that one host's idle sockets cannot block other hosts.
    /// </summary>
    public const int MaxInboundUpgradesPerIp = 8;

    /// <summary>
    /// The maximum average number of inbound connection upgrades per second. The burst size is twice this value. The rate is limited because each upgrade
    /// performs key agreements and a signature for a peer that is not yet authenticated.
    /// </summary>
    public const int InboundUpgradesPerSecond = 200;

    /// <summary>The maximum average number of inbound upgrades per second per IPv4 address or IPv6 /64.</summary>
    public const int InboundUpgradesPerSecondPerIp = 20;

    /// <summary>The maximum number of concurrent dials. Each holds a socket. Further dials wait for up to <see cref="ConnectTimeout"/>.</summary>
    public const int MaxDials = 64;

    /// <summary>The maximum number of addresses tried when dialing a peer, so that an attacker cannot trigger many dials by reporting many addresses.</summary>
    public const int MaxAddressesPerDial = 8;

    /// <summary>The maximum number of levels of nested <c>/dnsaddr</c> names that are resolved. The IPFS bootstrap list has two.</summary>
    public const int MaxDnsAddrDepth = 4;

    /// <summary>The maximum number of DNS queries for one <c>/dnsaddr</c> address, including its nested names.</summary>
    public const int MaxDnsAddrLookups = 32;

    /// <summary>The maximum number of dialable addresses returned for one <c>/dnsaddr</c> address.</summary>
    public const int MaxDnsAddrAddresses = 128;

    /// <summary>The maximum number of host names that may resolve to private addresses. The least recently supplied name is evicted first.</summary>
    public const int MaxTrustedHostNames = 1024;

    /// <summary>The maximum number of addresses whose latest dial failure is stored for diagnostics. The oldest failure is evicted first.</summary>
    public const int MaxDialFailures = 256;

    /// <summary>
    /// The timeout for the whole connection upgrade, which negotiates encryption and the muxer. It is long enough for a few round trips on the slowest links.
    /// </summary>
    public static readonly TimeSpan UpgradeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The timeout for a TCP connect to one address. Allows one lost packet to be retransmitted.</summary>
    public static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The timeout for negotiating a stream's protocol.</summary>
    public static readonly TimeSpan NegotiationTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The timeout for Identify on a new connection.</summary>
    public static readonly TimeSpan IdentifyTimeout = TimeSpan.FromSeconds(30);

    /// <summary>How long a relay that holds this peer's reservation may leave pings unanswered before it is disconnected. Loopback is exempt.</summary>
    public static readonly TimeSpan RelaySilenceTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a peer may leave pings unanswered before it is disconnected. Loopback is exempt, and this peer's relays use <c>RelaySilenceTimeout</c>.
    /// </summary>
    public static readonly TimeSpan SilenceTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The minimum time without a response after which a peer is reported as unresponsive. On slow links, the time is four round trips.</summary>
    public static readonly TimeSpan MinUnresponsiveTime = TimeSpan.FromSeconds(1);

    /// <summary>Replaces <see cref="MinUnresponsiveTime"/> on loopback, where a late response means that the machine is busy.</summary>
    public static readonly TimeSpan MinLoopbackUnresponsiveTime = TimeSpan.FromSeconds(5);

    /// <summary>The delay before an unresponsive peer that is still needed is dialed again. The delay doubles with each probe.</summary>
    public static readonly TimeSpan InitialProbeBackoff = TimeSpan.FromSeconds(5);

    /// <summary>The maximum delay between the probes of an unresponsive peer.</summary>
    public static readonly TimeSpan MaxProbeBackoff = TimeSpan.FromHours(1);

    /// <summary>The maximum number of disconnected peers whose round-trip time and unresponsiveness are remembered.</summary>
    public const int MaxMeasuredPeers = 4096;

    /// <summary>The time after the loss of a neighbor's connection during which calls wait for a new connection instead of failing.</summary>
    public static readonly TimeSpan RecoveryWaitTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The maximum number of lost neighbors that are redialed concurrently. Protected peers, such as circle members, are always redialed.</summary>
    public const int MaxRedialedPeers = 32;

    /// <summary>
    /// The maximum number of neighbors at which all idle limited circuits are renewed. With more neighbors, they are renewed only for protected peers and
    /// recently called peers.
    /// </summary>
    public const int MaxRenewedPeers = 8;

    /// <summary>The maximum number of circuits that carry one relayed connection at a time. A further circuit replaces the oldest.</summary>
    public const int MaxCircuitsPerConnection = 4;

    /// <summary>The maximum number of unacknowledged bytes in each direction of a relayed connection.</summary>
    public const int MaxCircuitWindow = 512 * 1024;

    /// <summary>The minimum time for which a new call waits for a silent peer. On slow links, the time is ten round trips.</summary>
    public static readonly TimeSpan MinLostPeerTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The maximum number of circuits opened in one search for a relay without limits.</summary>
    public const int MaxRelaysPerUpgrade = 3;

    /// <summary>The maximum number of peers in the peer store. The least recently used disconnected peer is evicted first.</summary>
    public const int MaxKnownPeers = 8192;

    /// <summary>The maximum number of addresses stored per peer. The addresses from the least trusted source are evicted first.</summary>
    public const int MaxAddressesPerPeer = 16;

    /// <summary>
    /// The maximum number of inbound Identify streams per peer. The same limit applies separately to Identify push streams. A peer needs only one of each.
    /// </summary>
    public const int MaxIdentifyStreams = 4;

    /// <summary>The maximum number of inbound ping streams per peer, as set by the specification.</summary>
    public const int MaxPingStreams = 2;

    /// <summary>The maximum number of inbound echo streams per peer. Echo is used to test many concurrent streams.</summary>
    public const int MaxEchoStreams = 32;

    /// <summary>The maximum number of inbound throughput test (perf) streams per peer. Each can saturate the link.</summary>
    public const int MaxPerfStreams = 2;

    /// <summary>The maximum size of an Identify message, in bytes. The message is buffered in full.</summary>
    public const int MaxIdentifyBytes = 64 * 1024;

    /// <summary>The maximum number of addresses read from an Identify message. Further addresses are ignored.</summary>
    public const int MaxIdentifyAddresses = 64;

    /// <summary>The maximum number of stored reports of this peer's external address, per IP version. Each observer network has one report.</summary>
    public const int MaxAddressObservers = 16;

    /// <summary>The maximum number of times per minute that a new external IP address counts as a network change.</summary>
    public const int ExternalAddressChangesPerMinute = 3;

    /// <summary>The maximum number of protocols read from an Identify message. Further protocols are ignored.</summary>
    public const int MaxIdentifyProtocols = 256;

    /// <summary>The maximum length of a protocol id in multistream-select, in bytes, including its newline.</summary>
    public const int MaxMultistreamTokenBytes = 1024;

    /// <summary>The maximum number of protocols that a remote peer may propose for one stream before negotiation is aborted.</summary>
    public const int MaxMultistreamProposals = 64;

    /// <summary>The maximum size of the HTTP head in a WebSocket handshake, in bytes.</summary>
    public const int MaxHttpHeadBytes = 8 * 1024;

    /// <summary>The number of connections above which a client closes connections regardless of their value. Protected connections are never closed.</summary>
    public const int ClientHighWater = 32;

    /// <summary>The number of connections above which a client closes idle connections that have no tag value, newest first.</summary>
    public const int ClientLowWater = 16;

    /// <summary>
    /// The number of outbound connections to neighbors on the internet that a client prefers to keep, so that inbound connections cannot displace all of
    /// them.
    /// </summary>
    public const int ClientDialedNeighbors = 4;

    /// <summary>How long after a call the switch prefers to keep the connection to the called peer.</summary>
    public static readonly TimeSpan ProviderInUseFor = TimeSpan.FromHours(1);

    /// <summary>The age below which a connection that no service needs is assumed to be short-lived.</summary>
    public static readonly TimeSpan TransientFor = TimeSpan.FromSeconds(45);

    /// <summary>
    /// The time without incoming data after which the side that dialed sends a ping. Routers commonly drop a TCP mapping after four minutes or more.
    /// </summary>
    public static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(210);

    /// <summary>The time without incoming data after which an idle peer pings a relay that it listens at.</summary>
    public static readonly TimeSpan RelayKeepAliveInterval = TimeSpan.FromSeconds(25);

    /// <summary>The time after a call during which the relays are pinged every three seconds.</summary>
    public static readonly TimeSpan FastKeepAliveFor = TimeSpan.FromMinutes(1);
}
