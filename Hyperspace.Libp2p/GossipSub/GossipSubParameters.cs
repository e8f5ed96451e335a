namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// The format of message ids. Peers that use different formats still receive each other's messages through the mesh. However, they cannot fetch missed messages
/// from each other with IHAVE and IWANT.
/// </summary>
public enum MessageIdForm
{
    /// <summary>The author's protobuf-encoded public key followed by the sequence number (44 bytes). This is the default in js-libp2p.</summary>
    KeyAndSequence,

    /// <summary>The <c>from</c> field followed by the sequence number (46 bytes). This is the default in the pubsub specification and in go-libp2p.</summary>
    AuthorAndSequence,
}

/// <summary>Computes a message id from the fields of a message.</summary>
/// <param name="from">The author's peer id bytes.</param>
/// <param name="sequenceNumber">The author's sequence number.</param>
/// <param name="topic">The topic.</param>
/// <param name="data">The payload.</param>
/// <returns>
/// An id of 1 to 128 bytes. The function is called on any thread, before the signature is verified. It must have no side effects and must not throw.
/// </returns>
public delegate byte[] MessageIdFunction(ReadOnlySpan<byte> from, ulong sequenceNumber, string topic, ReadOnlySpan<byte> data);

/// <summary>The GossipSub protocol parameters (libp2p/specs gossipsub-v1.0, v1.1 and v1.2). The defaults match js-libp2p.</summary>
public sealed record GossipSubParameters
{
    /// <summary>The target mesh degree (D).</summary>
    public int D { get; init; } = 6;

    /// <summary>The minimum number of peers in a mesh. If a mesh has fewer, peers are grafted until it has <see cref="D"/> peers.</summary>
    public int Dlo { get; init; } = 4;

    /// <summary>The maximum number of peers in a mesh. If a mesh has more, peers are pruned until it has <see cref="D"/> peers.</summary>
    public int Dhi { get; init; } = 12;

    /// <summary>The minimum number of peers outside the mesh that receive IHAVE in each heartbeat.</summary>
    public int Dlazy { get; init; } = 6;

    /// <summary>The number of highest-scoring peers that are kept when a mesh with too many peers is pruned.</summary>
    public int Dscore { get; init; } = 4;

    /// <summary>
    /// The minimum number of mesh peers that must have an outbound connection, meaning one that was dialed locally. This prevents an attacker from filling the
    /// mesh through inbound connections (an eclipse attack).
    /// </summary>
    public int Dout { get; init; } = 2;

    /// <summary>
    /// The fraction of the peers outside the mesh that receive IHAVE. At least <see cref="Dlazy"/> peers are selected, even if the fraction gives a smaller
    /// number.
    /// </summary>
    public double GossipFactor { get; init; } = 0.25;

    /// <summary>The interval between heartbeats.</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The delay before the first heartbeat.</summary>
    public TimeSpan HeartbeatInitialDelay { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The number of heartbeats for which a message can be requested with IWANT.</summary>
    public int HistoryLength { get; init; } = 5;

    /// <summary>The number of heartbeats for which a message is announced with IHAVE.</summary>
    public int HistoryGossip { get; init; } = 3;

    /// <inheritdoc cref="GossipSubLimits.MaxHistoryBytes"/>
    public long MaxHistoryBytes { get; init; } = GossipSubLimits.MaxHistoryBytes;

    /// <summary>
    /// How long a topic's fanout peers are retained after this peer last published to the topic. Fanout applies only to topics that this peer does not
    /// subscribe to.
    /// </summary>
    public TimeSpan FanoutTtl { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The minimum time for which a message id stays in the seen cache.</summary>
    public TimeSpan SeenTtl { get; init; } = TimeSpan.FromSeconds(120);

    /// <summary>The time before a pruned peer may graft again.</summary>
    public TimeSpan PruneBackoff { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The PRUNE backoff used when this peer unsubscribes from a topic.</summary>
    public TimeSpan UnsubscribeBackoff { get; init; } = TimeSpan.FromSeconds(10);

    /// <inheritdoc cref="GossipSubLimits.MaxBackoff"/>
    public TimeSpan MaxBackoff { get; init; } = GossipSubLimits.MaxBackoff;

    /// <summary>The period after a PRUNE in which the pruned peer is penalized twice if it sends a GRAFT.</summary>
    public TimeSpan GraftFloodThreshold { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The number of heartbeats between opportunistic grafts.</summary>
    public int OpportunisticGraftTicks { get; init; } = 60;

    /// <summary>The number of peers added by each opportunistic graft.</summary>
    public int OpportunisticGraftPeers { get; init; } = 2;

    /// <summary>
    /// The time that a peer has to deliver a message requested with IWANT. A peer that misses this deadline is penalized, because it advertised a message and
    /// did not deliver it.
    /// </summary>
    public TimeSpan IWantFollowUp { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>The maximum number of times that a message is sent to the same peer in response to IWANT.</summary>
    public int GossipRetransmission { get; init; } = 3;

    /// <summary>Whether locally published messages are sent to all of the topic's peers instead of only the mesh.</summary>
    public bool FloodPublish { get; init; } = true;

    /// <summary>Whether a PRUNE message suggests other subscribers of the topic to connect to, with their signed peer records (peer exchange).</summary>
    public bool DoPx { get; init; }

    /// <summary>
    /// Whether this peer suggests other peers (peer exchange) in the PRUNE messages that it sends when unsubscribing. Applies only if <see cref="DoPx"/> is
    /// true.
    /// </summary>
    public bool PxOnUnsubscribe { get; init; } = true;

    /// <summary>The maximum number of peers suggested in one PRUNE message (peer exchange). The limit applies to both sent and received messages.</summary>
    public int PxPeers { get; init; } = 16;

    /// <summary>The minimum payload size, in bytes, at which a received message causes this peer to send IDONTWANT to its mesh peers.</summary>
    public int IDontWantMinSize { get; init; } = 512;

    /// <summary>The number of heartbeats for which a received IDONTWANT stays in effect.</summary>
    public int IDontWantHeartbeats { get; init; } = 3;

    /// <summary>
    /// The direct peers, which have an explicit peering agreement with the local peer. All messages of shared topics are exchanged with direct peers, outside
    /// the mesh and regardless of their score. Both parties to an agreement should list each other.
    /// </summary>
    public IReadOnlySet<PeerId> DirectPeers { get; init; } = new HashSet<PeerId>();

    /// <summary>
    /// The number of heartbeats between attempts to connect to any direct peer that is not currently connected. The first attempt is at the first heartbeat.
    /// </summary>
    public int DirectConnectTicks { get; init; } = 300;

    /// <inheritdoc cref="GossipSubLimits.MaxTopicLength"/>
    public int MaxTopicLength { get; init; } = GossipSubLimits.MaxTopicLength;

    /// <summary>
    /// A filter that decides which topics are allowed, or null to allow all topics. If a topic is not allowed, it cannot be subscribed to locally, and remote
    /// subscriptions to it are not recorded.
    /// </summary>
    public Func<string, bool>? SubscriptionFilter { get; init; }

    /// <summary>The format of message ids. All peers of a topic must use the same format.</summary>
    public MessageIdForm MessageIdForm { get; init; } = MessageIdForm.KeyAndSequence;

    /// <summary>A custom message id function that overrides <see cref="MessageIdForm"/>, or null.</summary>
    public MessageIdFunction? MessageId { get; init; }

    /// <summary>The peer scoring parameters.</summary>
    public PeerScoreParameters Score { get; init; } = new();
}
