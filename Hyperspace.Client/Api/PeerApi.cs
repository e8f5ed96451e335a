using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>Returns an OpenRPC document that describes every method of this API, including JSON Schemas.</summary>
[Method("rpc.discover", Allow.Agent, ResultText.Trusted), Repeatable]
public sealed record RpcDiscover : IRequest<JsonElement>;

/// <summary>Returns this peer's identity, addresses and runtime statistics.</summary>
[Method("node.info", Allow.Agent | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record NodeInfo : IRequest<PeerInfo>;

/// <summary>Returns the health of this peer and each of its components. GET /healthz returns the same information without authentication.</summary>
[Method("node.health", Allow.Agent | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record NodeHealth : IRequest<Health>;

/// <summary>
/// Runs diagnostics and returns any problems with their remedies. Checks the disk, clock, bootstrap peers, NAT, MCP servers and blockchains. Takes up to five
/// seconds.
/// </summary>
/// <param name="Quick">Whether to rely on the peer's daily check of its databases, instead of reading their pages. Use it when polling.</param>
[Method("node.diagnose", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record NodeDiagnose(bool Quick = false) : IRequest<Diagnosis>;

/// <summary>Returns the disk use of each store and the retention settings.</summary>
[Method("node.disk", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record NodeDisk : IRequest<DiskUse>;

/// <summary>Lists the processes that run this peer. Fails with NOT_FOUND if the peer has no shared database.</summary>
[Method("node.processes", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record NodeProcesses : IRequest<IReadOnlyList<ClusterProcess>>;

/// <summary>A process of a peer, as of its last heartbeat.</summary>
/// <param name="State">The process's role: "leader", "member" (shares the work), "follower" (waits for a failover) or "unresponsive".</param>
/// <param name="Host">The name of the machine.</param>
/// <param name="Process">The operating system's process ID.</param>
/// <param name="Listen">The address at which the other processes reach this process, or null if it does not listen.</param>
/// <param name="Calls">The number of tool calls in flight.</param>
/// <param name="Served">The number of tool calls that the process has served.</param>
/// <param name="Since">The time at which the process took its role.</param>
public sealed record ClusterProcess(string State, string Host, int Process, string? Listen, int Calls, long Served, DateTimeOffset Since);

/// <summary>The disk use of a peer and its retention settings.</summary>
/// <param name="TotalBytes">The size of all stores.</param>
/// <param name="Stores">The size of each store, largest first.</param>
/// <param name="MaxBytes">The total size above which traces are deleted before their retention period ends, or null if there is no limit.</param>
/// <param name="RetentionDays">The current retention period of traces, idle sessions and ended tasks, or null if it is unlimited.</param>
/// <param name="LedgerRetentionDays">The time after which payments are compacted into totals, or null if they never are.</param>
public sealed record DiskUse(long TotalBytes, IReadOnlyList<StoreUse> Stores, long? MaxBytes, double? RetentionDays, double? LedgerRetentionDays);

/// <summary>The disk space of one store.</summary>
/// <param name="Name">The name of a file or folder in the data directory, or "postgres:" and the name of a table.</param>
/// <param name="Bytes">The size, including write-ahead logs and indexes.</param>
public sealed record StoreUse(string Name, long Bytes);

/// <summary>Lists the connected peers.</summary>
[Method("node.peers", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record NodePeers : IRequest<IReadOnlyList<ConnectedPeer>>;

/// <summary>Lists the display names of this peer and of the members of its circles.</summary>
[Method("node.names", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record NodeNames : IRequest<IReadOnlyList<PeerName>>;

/// <summary>
/// Lists a summary of each connected peer. Returns cached latencies without waiting for any peer, so this method is suitable for frequent polling.
/// </summary>
[Method("node.neighbours", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record NodeNeighbours : IRequest<IReadOnlyList<Neighbour>>;

/// <summary>
/// Returns recent events on this peer. Over the WebSocket (/ws) or in an NDJSON response, new events then arrive as node.events notifications until the
/// connection closes. If the client reads too slowly, older events are dropped, and the client is told how many it missed.
/// </summary>
[Method("node.watch", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record NodeWatch : IRequest<PeerEvents>;

/// <summary>Connects to a peer.</summary>
/// <param name="Multiaddr">The peer's multiaddr, such as /ip4/127.0.0.1/tcp/4001/p2p/12D3KooW….</param>
[Method("node.connect", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record NodeConnect([MaxLength(1024)] string Multiaddr) : IRequest<DialledPeer>;

/// <summary>Stops the peer gracefully. Running operations are interrupted. When the peer starts again, it resumes them or resolves their payments.</summary>
[Method("node.stop", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record NodeStop : IRequest<StoppingPeer>;

/// <summary>Confirms that the peer is shutting down.</summary>
/// <param name="PeerId">The ID of the peer.</param>
public sealed record StoppingPeer(string PeerId);

/// <summary>Publishes a message to a gossip topic.</summary>
/// <param name="Topic">The topic name.</param>
/// <param name="Data">The message payload, base64-encoded in JSON. The maximum size is 1 MiB.</param>
[Method("gossip.publish", Allow.Owner, ResultText.Trusted)]
public sealed record GossipPublish([Length(1, 256)] string Topic, [MaxLength(1024 * 1024)] byte[] Data) : IRequest<PublishedMessage>;

/// <summary>
/// Subscribes to a gossip topic. Over /ws, messages arrive as gossip.message notifications until you call gossip.unsubscribe or close the socket. In an NDJSON
/// response, the subscription lasts until the connection closes. Subscribing to the same topic again has no effect. A socket can subscribe to at most 256
/// topics. Connected peers can see the topic's name.
/// </summary>
/// <param name="Topic">The topic name.</param>
[Method("gossip.subscribe", Allow.Agent, ResultText.HasOrigin), Repeatable]
public sealed record GossipSubscribe([Length(1, 256)] string Topic) : IRequest<Subscription>;

/// <summary>Unsubscribes the current WebSocket (/ws) from a gossip topic.</summary>
/// <param name="Topic">The topic name.</param>
[Method("gossip.unsubscribe", Allow.Agent, ResultText.Trusted), Repeatable]
public sealed record GossipUnsubscribe([Length(1, 256)] string Topic) : IRequest<EndedSubscription>;

/// <summary>Returns another peer's reputation as a tool provider. Also returns how much this peer trusts the run outcomes that the other peer shares.</summary>
/// <param name="PeerId">The ID of the peer to look up.</param>
[Method("reputation.get", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record ReputationGet([MaxLength(128)] string PeerId) : IRequest<PeerReputation>;

/// <summary>Returns a peer's reputation together with the evidence behind it.</summary>
/// <param name="PeerId">The ID of the peer to look up.</param>
[Method("reputation.explain", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record ReputationExplain([MaxLength(128)] string PeerId) : IRequest<PeerReputation>;

/// <summary>
/// Rates another peer's service. Pass exactly one of peerId, sessionId and requestId. If this peer has a payment receipt from the rated peer, the rating is
/// also shared with other peers.
/// </summary>
/// <param name="Value">The rating. Negative values are bad, and positive values are good.</param>
/// <param name="PeerId">The ID of the peer to rate.</param>
/// <param name="SessionId">The ID of a session. Rates every peer that was paid in the session.</param>
/// <param name="RequestId">The requestId from the receipt of a paid call. Rates the provider of the call.</param>
[Method("reputation.rate", Allow.Owner, ResultText.Trusted)]
public sealed record ReputationRate(
    [Range(-1.0, 1.0)] double Value,
    [MaxLength(128)] string? PeerId = null,
    [MaxLength(128)] string? SessionId = null,
    [MaxLength(128)] string? RequestId = null
) : IRequest<RatedPeers>;

/// <summary>A peer's identity and runtime statistics.</summary>
/// <param name="PeerId">The libp2p peer ID.</param>
/// <param name="DisplayName">The name that the members of the peer's circles see.</param>
/// <param name="Circles">The names of the peer's circles.</param>
/// <param name="WalletAddress">The address of the peer's wallet on EVM chains.</param>
/// <param name="Secp256k1">The secp256k1 library that creates the wallet's signatures.</param>
/// <param name="Listen">The multiaddrs that the peer listens on.</param>
/// <param name="AgentVersion">The program name and version reported to other peers.</param>
/// <param name="Profile">The peer's profile: "full", "light" or "relay".</param>
/// <param name="UptimeSeconds">The time since the peer started, in seconds.</param>
/// <param name="ConnectedPeers">The number of connected Hyperspace peers. Nodes of the public DHT are not counted.</param>
/// <param name="Topics">The gossip topics that the peer subscribes to.</param>
/// <param name="DhtPeers">The number of peers in the DHT routing table.</param>
/// <param name="Gossip">The gossip counters since the peer started.</param>
/// <param name="MemoryBytes">The memory usage of the process, in bytes.</param>
/// <param name="ProcessId">The operating system's process ID.</param>
/// <param name="Underway">The long-running operations in progress, such as the initial indexing of documents.</param>
/// <param name="Network">The network mode, reachability and connectivity steps.</param>
/// <param name="Traffic">The traffic per protocol, and the cap on background traffic.</param>
/// <param name="Variables">The names of the deployment variables, such as HYPERSPACE_DATABASE, that are set in the peer's environment.</param>
/// <param name="Akka">The leader's Akka.Remote listener, or null if akka-listen is off.</param>
public sealed record PeerInfo(
    string PeerId,
    string DisplayName,
    IReadOnlyList<string> Circles,
    string WalletAddress,
    string Secp256k1,
    IReadOnlyList<string> Listen,
    string AgentVersion,
    string Profile,
    double UptimeSeconds,
    int ConnectedPeers,
    IReadOnlyList<string> Topics,
    int DhtPeers,
    GossipCounters Gossip,
    long MemoryBytes,
    int ProcessId,
    IReadOnlyList<LongWork> Underway,
    NetworkStatus Network,
    TrafficStatus Traffic,
    IReadOnlyList<string> Variables,
    AkkaListener? Akka = null
);

/// <summary>The listener for other actor systems.</summary>
/// <param name="Address">The address that clients use.</param>
/// <param name="Fingerprint">The SHA-256 hash of the listener's certificate, in hex.</param>
public sealed record AkkaListener(string Address, string Fingerprint);

/// <summary>The traffic with other peers since the peer started.</summary>
/// <param name="Protocols">The traffic of each protocol, largest first.</param>
/// <param name="BackgroundBytes">The bytes sent and received that count toward the cap.</param>
/// <param name="MaxBytesPerDay">The cap on background traffic, or null if there is none.</param>
/// <param name="CapReached">Whether the cap is reached. If so, the peer has paused its background work for strangers.</param>
public sealed record TrafficStatus(IReadOnlyList<ProtocolTraffic> Protocols, long BackgroundBytes, long? MaxBytesPerDay, bool CapReached);

/// <summary>The traffic of one protocol.</summary>
/// <param name="Protocol">
/// The protocol, such as "rpc/tool" or "dht". Handshakes, keep-alives, framing and estimated TCP/IP headers are counted under "connection".
/// </param>
/// <param name="Sent">The number of bytes sent.</param>
/// <param name="Received">The number of bytes received.</param>
public sealed record ProtocolTraffic(string Protocol, long Sent, long Received);

/// <summary>A peer's network mode and reachability.</summary>
/// <param name="Mode">The network mode: "public", "circles" or "off".</param>
/// <param name="LoopbackOnly">Whether the peer listens only on loopback addresses. Such a peer does not join the public network in any mode.</param>
/// <param name="Reachability">Whether other peers can dial this peer: "public", "private" (behind a NAT or firewall) or "unknown" (not tested yet).</param>
/// <param name="Relays">The peer IDs of the relays at which this peer has a reservation.</param>
/// <param name="Steps">The latest result of each connectivity step. A step that is disabled or has not finished is omitted.</param>
public sealed record NetworkStatus(
    [AllowedValues("public", "circles", "off")] string Mode,
    bool LoopbackOnly,
    [AllowedValues("public", "private", "unknown")] string Reachability,
    IReadOnlyList<string> Relays,
    IReadOnlyList<NetworkStep> Steps
);

/// <summary>The latest result of a step in joining the network or becoming reachable.</summary>
/// <param name="Step">The step: "dns", "bootstrap", "rendezvous", "mdns", "externalAddress", "natType", "portMapping", "reservation" or "holePunch".</param>
/// <param name="Ok">Whether the step succeeded. A failed step is not always a problem. Call node.diagnose for the failures that matter.</param>
/// <param name="Detail">The result, or the cause of the failure.</param>
public sealed record NetworkStep(string Step, bool Ok, string Detail);

/// <summary>The progress of a long-running operation.</summary>
/// <param name="What">A description of the operation.</param>
/// <param name="Done">The number of work items completed.</param>
/// <param name="Total">The total number of work items known so far, or 0 if the operation does not count them.</param>
/// <param name="Said">The latest output of the program that performs the operation.</param>
/// <param name="Seconds">The time since the operation started, in seconds.</param>
public sealed record LongWork(string What, long Done, long Total, string? Said, double Seconds);

/// <summary>Gossip counters since the peer started.</summary>
/// <param name="Published">The number of messages that this peer published.</param>
/// <param name="Delivered">The number of unique messages received from other peers.</param>
/// <param name="Duplicates">The number of duplicate messages received.</param>
/// <param name="Rejected">The number of messages rejected as invalid.</param>
/// <param name="BytesIn">The number of bytes received.</param>
/// <param name="BytesOut">The number of bytes sent.</param>
public sealed record GossipCounters(long Published, long Delivered, long Duplicates, long Rejected, long BytesIn, long BytesOut);

/// <summary>The health of a peer.</summary>
/// <param name="Status">
/// The status of the least healthy component: "ok", "degraded" or "down". The status is "starting" until the components have started.
/// </param>
/// <param name="Parts">The health of each component, keyed by name.</param>
public sealed record Health(
    string Status,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyDictionary<string, PartHealth>? Parts = null
);

/// <summary>The health of one component of a peer.</summary>
/// <param name="Status">The component's status: "ok", "degraded" or "down".</param>
/// <param name="Reason">The reason that the component is unhealthy. Omitted if the status is "ok".</param>
public sealed record PartHealth(string Status, [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Reason = null);

/// <summary>The result of running diagnostics on a peer.</summary>
/// <param name="Checked">The checks that were run.</param>
/// <param name="Findings">The problems found, most severe first. Empty if all checks passed.</param>
/// <param name="Disk">The disk use of each store, or null if it was not measured.</param>
public sealed record Diagnosis(IReadOnlyList<string> Checked, IReadOnlyList<Finding> Findings, DiskUse? Disk = null);

/// <summary>A problem found by a diagnostic check.</summary>
/// <param name="Part">The check that found the problem, such as "clock", "bootstrap" or "disk".</param>
/// <param name="Severity">The severity: "broken" if a feature does not work, or "warning" if a feature is degraded or is expected to fail.</param>
/// <param name="Problem">A sentence that describes the problem.</param>
/// <param name="Remedy">A sentence that describes how to fix the problem.</param>
public sealed record Finding(string Part, string Severity, string Problem, string Remedy);

/// <summary>A connected peer.</summary>
/// <param name="PeerId">The peer ID.</param>
/// <param name="Addresses">The peer's multiaddrs.</param>
/// <param name="LatencyMs">The ping round-trip time in milliseconds, or null if the peer did not respond.</param>
/// <param name="Protocols">The libp2p protocols that the peer supports.</param>
/// <param name="AgentVersion">The peer's program name and version.</param>
/// <param name="DisplayName">The peer's display name, or null if the peer is in none of this peer's circles.</param>
/// <param name="Relation">The peer's relation to this peer.</param>
/// <param name="Path">The route to the peer: "direct" over the internet, "lan" within this machine or a private network, or "relayed".</param>
/// <param name="Relay">The peer ID of the relay, or null if the path is not relayed.</param>
/// <param name="Limited">Whether the relay limits the data and duration of the connection.</param>
public sealed record ConnectedPeer(
    string PeerId,
    IReadOnlyList<string> Addresses,
    double? LatencyMs,
    IReadOnlyList<string> Protocols,
    string? AgentVersion,
    string? DisplayName,
    [AllowedValues("member", "trusted", "stranger", "blocked")] string Relation,
    [AllowedValues("direct", "lan", "relayed")] string Path,
    string? Relay,
    bool Limited
);

/// <summary>The name under which a peer is shown.</summary>
/// <param name="PeerId">The peer ID.</param>
/// <param name="Name">The peer's display name. If several peers chose the same name, the end of the peer ID is appended.</param>
/// <param name="IsSelf">Whether the peer is this peer.</param>
public sealed record PeerName(string PeerId, string Name, bool IsSelf);

/// <summary>A summary of a connected peer.</summary>
/// <param name="PeerId">The peer ID.</param>
/// <param name="LatencyMs">
/// The last ping round-trip time in milliseconds, or null if not yet measured. The measurement is usually less than a minute old.
/// </param>
/// <param name="Reputation">The peer's reputation as a provider, from 0 to 1. An unknown peer has a reputation of 0.5.</param>
/// <param name="Distrusted">Whether the peer was caught publishing false outcomes. All records from a distrusted peer are ignored.</param>
/// <param name="AgentVersion">The peer's program name and version.</param>
/// <param name="Path">The route to the peer: "direct" over the internet, "lan" within this machine or a private network, or "relayed".</param>
/// <param name="Relay">The peer ID of the relay, or null if the path is not relayed.</param>
/// <param name="Limited">Whether the relay limits the data and duration of the connection.</param>
public sealed record Neighbour(
    string PeerId,
    double? LatencyMs,
    double Reputation,
    bool Distrusted,
    string? AgentVersion,
    [AllowedValues("direct", "lan", "relayed")] string Path,
    string? Relay,
    bool Limited
);

/// <summary>A batch of events that occurred on this peer.</summary>
/// <param name="Events">The latest events, in chronological order.</param>
/// <param name="LeftOut">The number of earlier sale and call events that were dropped because there were too many.</param>
[Notification("node.events")]
public sealed record PeerEvents(IReadOnlyList<PeerEvent> Events, long LeftOut);

/// <summary>An event that occurred on this peer.</summary>
/// <param name="Number">The sequence number, which increases by one with each event.</param>
/// <param name="At">The time of the event.</param>
/// <param name="Kind">
/// The event type. "sale": this peer ran a tool for another party. "call": an agent of this peer performed an operation in a session. "connected" and
/// "disconnected": another peer connected or disconnected.
/// </param>
/// <param name="Name">The name of the tool or operation. Empty for connection events.</param>
/// <param name="PeerId">The ID of the other party, or null if there is none or it is unknown.</param>
/// <param name="SessionId">The session ID of a call event, or null for other events.</param>
/// <param name="Amount">The amount earned or paid.</param>
/// <param name="Currency">The currency of the amount, or null for connection events.</param>
/// <param name="Ok">Whether the operation succeeded.</param>
/// <param name="DurationMs">The duration of the operation, in milliseconds.</param>
/// <param name="Error">The error message, if the operation failed.</param>
public sealed record PeerEvent(
    long Number,
    DateTimeOffset At,
    [AllowedValues("sale", "call", "connected", "disconnected")] string Kind,
    string Name,
    string? PeerId,
    string? SessionId,
    decimal Amount,
    string? Currency,
    bool Ok,
    double? DurationMs,
    string? Error
);

/// <summary>The result of connecting to a peer.</summary>
/// <param name="PeerId">The ID of the connected peer.</param>
public sealed record DialledPeer(string PeerId);

/// <summary>The result of publishing a gossip message.</summary>
/// <param name="MessageId">The message ID, base64-encoded.</param>
public sealed record PublishedMessage(string MessageId);

/// <summary>Confirms a subscription to a gossip topic.</summary>
/// <param name="Topic">The topic name.</param>
public sealed record Subscription(string Topic);

/// <summary>The result of unsubscribing from a gossip topic.</summary>
/// <param name="Topic">The topic name.</param>
/// <param name="Unsubscribed">Whether a subscription existed and was removed.</param>
public sealed record EndedSubscription(string Topic, bool Unsubscribed);

/// <summary>This peer's assessment of another peer.</summary>
/// <param name="PeerId">The ID of the assessed peer.</param>
/// <param name="Reputation">The peer's reputation as a provider, from 0 to 1. An unknown peer has a reputation of 0.5.</param>
/// <param name="Weight">The weight given to the experience that the peer shares, from 0 to 1.</param>
/// <param name="Quarantined">Whether the peer is quarantined. Experience from a quarantined peer is not counted.</param>
/// <param name="Reasons">The evidence behind the assessment. Returned only by reputation.explain.</param>
public sealed record PeerReputation(
    string PeerId,
    double Reputation,
    double Weight,
    bool Quarantined,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<ReputationReason>? Reasons = null
);

/// <summary>One category of evidence for or against a peer.</summary>
/// <param name="Kind">The category: "replay", "consensus", "calls", "ratings", "models", "caught" or "quarantine".</param>
/// <param name="For">The amount of evidence in favor of the peer.</param>
/// <param name="Against">The amount of evidence against the peer.</param>
/// <param name="Text">A sentence that summarizes the evidence.</param>
public sealed record ReputationReason(string Kind, double For, double Against, string Text);

/// <summary>The result of rating one or more peers.</summary>
/// <param name="Peers">The IDs of the rated peers.</param>
/// <param name="Gossiped">The number of ratings that were shared with other peers. Public ratings have a daily limit.</param>
public sealed record RatedPeers(IReadOnlyList<string> Peers, int Gossiped);

/// <summary>A message received on a subscribed gossip topic.</summary>
/// <param name="Topic">The topic name.</param>
/// <param name="From">The ID of the peer that published the message.</param>
/// <param name="Data">The message payload, base64-encoded in JSON.</param>
[Notification("gossip.message")]
public sealed record GossipMessage(string Topic, string? From, byte[] Data);
