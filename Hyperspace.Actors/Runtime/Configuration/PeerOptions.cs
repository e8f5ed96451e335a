using System.Net;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The parts of the protocol that a peer serves.</summary>
public enum PeerProfile
{
    /// <summary>Serves the whole protocol.</summary>
    Full,

    /// <summary>Acts only as a client: uses the DHT in client mode and serves no tools.</summary>
    Light,

    /// <summary>Like <see cref="Light"/>, but also serves the DHT and relays connections to peers that cannot be dialed directly.</summary>
    Relay,
}

/// <summary>The extent to which a peer joins the public network.</summary>
public enum NetworkMode
{
    /// <summary>Uses only the addresses that the user supplied.</summary>
    Off,

    /// <summary>Uses the public DHT and relays, but serves only the members of its circles.</summary>
    Circles,

    /// <summary>Finds and serves any peer.</summary>
    Public,
}

/// <summary>The data about runs that strangers receive by default.</summary>
public enum ShareMode
{
    /// <summary>An outline of each run: its public task type, public tools, success, cost and reward. An outline contains no free text.</summary>
    Outlines,

    /// <summary>Nothing.</summary>
    None,

    /// <summary>Complete runs and lessons, which are public by default in this mode.</summary>
    Public,
}

/// <summary>The configuration of a peer, which is read once at startup.</summary>
public sealed record PeerOptions
{
    /// <summary>The default port on which a peer listens for other peers.</summary>
    public const int DefaultPort = 7421;

    /// <summary>Returns the comma-separated multiaddrs that listen on all interfaces: IPv4, and IPv6 unless the operating system lacks it.</summary>
    public static string GetWildcardListen(int port) =>
        System.Net.Sockets.Socket.OSSupportsIPv6 ? $"/ip4/0.0.0.0/tcp/{port},/ip6/::/tcp/{port}" : $"/ip4/0.0.0.0/tcp/{port}";

    /// <summary>The default port of the local API.</summary>
    public const int DefaultApiPort = 7420;

    /// <summary>The directory that contains the keys, the journals and the API token.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>
    /// The Akka.Remote endpoint through which other actor systems can reach this peer, or null to disable remote access. It is intended for applications run by
    /// the peer's owner.
    /// </summary>
    public ClusterEndpoint? Remote { get; init; }

    /// <summary>The address at which other actor systems dial <see cref="Remote"/> through a forwarded port, or null if they dial it directly.</summary>
    public ClusterEndpoint? RemotePublic { get; init; }

    /// <summary>The database that stores the journals, or null to store them in files in the data directory.</summary>
    public DatabaseOptions? Database { get; init; }

    /// <summary>
    /// The endpoint on which this process listens for other processes of the same peer. The processes authenticate with mutual TLS, so each needs the same
    /// <c>cluster.pfx</c> file in its data directory. If null, the process runs alone and opens no Akka cluster port.
    /// </summary>
    public ClusterEndpoint? Cluster { get; init; }

    /// <summary>The Akka address of the leader process, or null if this process is the leader. Used only with <see cref="Cluster"/>.</summary>
    public string? Leader { get; init; }

    /// <summary>The name that the members of this peer's circles see. Other peers never receive it. The default is the host name.</summary>
    public string DisplayName { get; init; } = Environment.MachineName;

    /// <summary>The user's folders for skills. The default is none, so that an embedded peer never touches a home directory.</summary>
    public SkillFolders SkillFolders { get; init; } = SkillFolders.None;

    /// <summary>The data about runs that strangers receive by default. The default is <see cref="ShareMode.Outlines"/>.</summary>
    public ShareMode Share { get; init; } = ShareMode.Outlines;

    /// <summary>The effect of coding agents' hooks. The default is <see cref="HookMode.Deny"/>.</summary>
    public HookMode Hooks { get; init; } = HookMode.Deny;

    /// <summary>The address at which buyers reach this process as a follower, or null for a free port on the hosts of <see cref="Listen"/>.</summary>
    public IPEndPoint? SalesAddress { get; init; }

    /// <summary>The multiaddrs to listen on.</summary>
    public IReadOnlyList<Multiaddr> Listen { get; init; } = [Multiaddr.Parse("/ip4/127.0.0.1/tcp/0")];

    /// <summary>The multiaddrs (including <c>/p2p/…</c>) of the bootstrap peers.</summary>
    public IReadOnlyList<Multiaddr> Bootstrap { get; init; } = [];

    /// <summary>The extent to which this peer joins the public network. The default is <see cref="NetworkMode.Off"/>.</summary>
    public NetworkMode Network { get; init; } = NetworkMode.Off;

    /// <summary>The multiaddrs of the public DHT's bootstrap nodes, or null for the built-in list and, if it fails, the public sources.</summary>
    public IReadOnlyList<Multiaddr>? PublicBootstrap { get; init; }

    /// <summary>Whether every listen address is a loopback address. Such a peer does not contact other machines on its own initiative.</summary>
    public bool IsLoopbackOnly => Listen.All(PublicAddress.IsLoopback);

    /// <summary>Whether this peer uses the public DHT, multicast DNS, automatic relays and port mapping.</summary>
    public bool JoinsNetwork => Network != NetworkMode.Off && !IsLoopbackOnly;

    /// <summary>The parts of the protocol that this peer serves.</summary>
    public PeerProfile Profile { get; init; } = PeerProfile.Full;

    /// <summary>
    /// The multiaddrs (including <c>/p2p/…</c>) of relays through which other peers can reach this peer. They take precedence over automatic relays. This peer
    /// does not reserve relay slots while it is publicly reachable.
    /// </summary>
    public IReadOnlyList<Multiaddr> Relays { get; init; } = [];

    /// <summary>The resource limits of the relay service.</summary>
    public RelayServiceOptions RelayService { get; init; } = new();

    /// <summary>The daily budget for relaying between strangers, in bytes, or null for <see cref="RelayServiceLimits.DailyBudget"/>.</summary>
    public long? RelayBudget { get; init; }

    /// <summary>
    /// The daily cap on background traffic, in bytes sent and received. Use <see cref="long.MaxValue"/> for no cap. If null, the default depends on whether
    /// this peer is publicly reachable.
    /// </summary>
    public long? MaxTraffic { get; init; }

    /// <summary>Whether to find and announce peers on the local network with multicast DNS, or null to follow <see cref="JoinsNetwork"/>.</summary>
    public bool? Mdns { get; init; }

    /// <summary>Whether multicast DNS runs. A loopback-only peer uses it only on the loopback interface.</summary>
    public bool UsesMdns => Mdns ?? JoinsNetwork;

    /// <summary>Whether a peer that joins the network may ask the router to forward a port. The default is true.</summary>
    public bool PortMapping { get; init; } = true;

    /// <summary>Whether port mapping runs.</summary>
    public bool UsesPortMapping => PortMapping && JoinsNetwork;

    /// <summary>The DHT's protocol id.</summary>
    public string KadProtocol { get; init; } = "/hyperspace/kad/1.0.0";

    /// <summary>The <c>agentVersion</c> reported by the Identify protocol.</summary>
    public string AgentVersion { get; init; } = "hyperspace/0.1.0";

    /// <summary>
    /// The maximum credit that this peer extends to each circle member or trusted peer, in micro-USDC. Such a payer can open a channel with a deposit up to
    /// this amount without putting any funds in escrow.
    /// </summary>
    public ulong MaxCreditMicro { get; init; } = 10_000_000;

    /// <summary>The maximum amount that all strangers together can pay this peer on credit per UTC day, in micro-USDC.</summary>
    public ulong StrangerCreditMicro { get; init; } = 1_000_000;

    /// <summary>The maximum number of calls to free tools and workers that this peer serves to all strangers together per UTC day.</summary>
    public ulong StrangerCalls { get; init; } = 1_000;

    /// <summary>The maximum amount that this peer pays per UTC day over all interfaces, in micro-USDC.</summary>
    public ulong DailyLimitMicro { get; init; } = 5_000_000;

    /// <summary>The limits on escrow deposits.</summary>
    public DepositOptions Deposits { get; init; } = new();

    /// <summary>Whether to refund the price of a call when the tool fails, subject to per-payer limits.</summary>
    public bool RefundsFailedCalls { get; init; } = true;

    /// <summary>
    /// The deposit that this peer declares when it opens a credit channel, in micro-USDC. If the payee offers less credit than this amount, the deposit is
    /// reduced to match.
    /// </summary>
    public ulong ChannelDepositMicro { get; init; } = 5_000_000;

    /// <summary>
    /// The length of each round of payment settlement, in whole seconds. Rounds start at multiples of this period since the Unix epoch. Peers that use the same
    /// period therefore start their rounds at the same times and can compare the results.
    /// </summary>
    public TimeSpan SettlementPeriod { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>
    /// The maximum number of vouchers that can be in flight on each of this peer's outgoing payment channels. A dishonest payee can therefore take payment for
    /// at most this many calls without serving them. With a value of 1, the calls on a channel run one at a time.
    /// </summary>
    public int VoucherWindow { get; init; } = 64;

    /// <summary>The chain id in the EIP-712 domain of this peer's channels.</summary>
    public ulong ChainId { get; init; } = 808080;

    /// <summary>
    /// The chains to settle on at startup, in order of preference. If the list is empty, balances exist only in the local ledger. The list is not updated when
    /// a running peer reloads its chains.
    /// </summary>
    public IReadOnlyList<ChainOptions> Chains { get; init; } = [];

    /// <summary>The full path of the file from which the chains are reloaded, or null for <c>chains.json</c> in the data directory.</summary>
    public string? ChainsFile { get; init; }

    /// <summary>The decrypted 32-byte wallet key, or null if the key file is not encrypted. The property is internal so that it is never printed.</summary>
    internal ReadOnlyMemory<byte>? WalletKey { get; init; }

    /// <summary>The Stripe account used to pay servers that accept cards, or null to disable card payments.</summary>
    public StripeOptions? Stripe { get; init; }

    /// <summary>
    /// The threshold for claiming the payments received on an on-chain channel, in millionths of the currency. This peer submits a claim when the channel's
    /// unsettled total reaches this amount.
    /// </summary>
    public ulong SettleChannelAtMicro { get; init; } = 1_000_000;

    /// <summary>The options of the listener for agents on other machines, or null to disable it.</summary>
    public RemoteListenerOptions? RemoteListener { get; init; }

    /// <summary>The options for selling priced tools over HTTP 402, or null to disable HTTP sales.</summary>
    public PayOptions? Pay { get; init; }

    /// <summary>
    /// The options for the built-in tools, or null to disable them. A built-in tool is visible only to this peer's own agents, unless it is explicitly
    /// registered.
    /// </summary>
    public LocalToolOptions? LocalTools { get; init; }

    /// <summary>The options for buying model requests.</summary>
    public ModelOptions Models { get; init; } = new();

    /// <summary>The options for the distributed memory.</summary>
    public MemoryOptions Memory { get; init; } = new();

    /// <summary>The owner's email address or URL, which <c>web-research</c> sends to its search server in the User-Agent header, or null.</summary>
    public string? SearchContact { get; init; }

    /// <summary>The options for learning from local runs and from other peers' runs.</summary>
    public LearningOptions Learning { get; init; } = new();

    /// <summary>The options for the remote sources that capability searches fall back to.</summary>
    public MatrixOptions Matrix { get; init; } = new();

    /// <summary>The options for deleting old records.</summary>
    public RetentionOptions Retention { get; init; } = new();
}

/// <summary>The effect of coding agents' hooks.</summary>
public enum HookMode
{
    /// <summary>Hooks add nothing.</summary>
    Off,

    /// <summary>Hooks add lessons to the context.</summary>
    Advise,

    /// <summary>Hooks also deny an action once if an unseen lesson warns about it.</summary>
    Deny,
}
