namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Per-peer and global resource limits for GossipSub.</summary>
public static class GossipSubLimits
{
    /// <summary>The maximum size of an inbound RPC, in bytes. An RPC is buffered in full and may contain several messages.</summary>
    public const int MaxRpcSize = 4 << 20;

    /// <summary>The maximum size of an outbound control RPC, in bytes. Larger RPCs are split.</summary>
    public const int MaxControlRpcSize = 512 << 10;

    /// <summary>The maximum number of message bytes queued for one slow peer. Further messages to that peer are dropped and counted.</summary>
    public const int MaxQueuedBytes = 16 << 20;

    /// <summary>The maximum number of messages queued for one handler.</summary>
    public const int MaxQueuedDeliveries = 4096;

    /// <summary>The maximum time that a stream reader or a publisher waits for space in a full queue. After this time, messages are dropped.</summary>
    public static readonly TimeSpan QueueTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The maximum number of concurrent asynchronous validations. At the limit, stream readers and publishers wait until a validation finishes.
    /// </summary>
    public const int MaxConcurrentValidations = 64;

    /// <summary>The timeout for an asynchronous validator.</summary>
    public static readonly TimeSpan ValidationTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The timeout for connecting to a configured direct peer or to a peer suggested in a PRUNE message (peer exchange).</summary>
    public static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The maximum number of concurrent dials to configured direct peers and to peers suggested in PRUNE messages (peer exchange). Further dials are skipped.
    /// </summary>
    public const int MaxConcurrentConnects = 16;

    /// <summary>The maximum number of message bytes cached for IWANT requests. The oldest messages are evicted first.</summary>
    public const long MaxHistoryBytes = 64 << 20;

    /// <summary>
    /// The longest backoff that is accepted in a received PRUNE message. Without this limit, the sender could keep the local peer out of a mesh permanently.
    /// </summary>
    public static readonly TimeSpan MaxBackoff = TimeSpan.FromHours(1);

    /// <summary>
    /// The maximum number of message ids in one outbound IHAVE. It also limits the ids requested from one peer per heartbeat. Matches go-libp2p-pubsub.
    /// </summary>
    public const int MaxIHaveLength = 5000;

    /// <summary>The maximum number of IHAVE RPCs processed per peer per heartbeat. Matches go-libp2p-pubsub.</summary>
    public const int MaxIHaveMessages = 10;

    /// <summary>The maximum number of dials per heartbeat to peers that were suggested in PRUNE messages (peer exchange).</summary>
    public const int MaxPxConnects = 16;

    /// <summary>The maximum number of IDONTWANT ids accepted per peer per heartbeat. Further ids are ignored.</summary>
    public const int MaxIDontWantIds = 512;

    /// <summary>
    /// The number of ignored messages that are verified per peer per heartbeat, on average. Beyond it, the peer's messages are dropped without a penalty.
    /// </summary>
    public const int MaxIgnoredMessages = 256;

    /// <summary>The maximum payload size of a message, in bytes. The size is limited because a message is forwarded several times at every hop.</summary>
    public const int MaxMessageSize = 1 << 20;

    /// <summary>The maximum length of a topic name, in UTF-8 bytes.</summary>
    public const int MaxTopicLength = 256;

    /// <summary>The maximum number of subscriptions recorded per peer. Further subscriptions are ignored.</summary>
    public const int MaxTopicsPerPeer = 2048;

    /// <summary>The number of known topics at which strangers' subscriptions to further topics are ignored.</summary>
    public const int MaxStrangerTopics = 4096;

    /// <summary>
    /// The maximum number of inbound streams per peer. A peer normally needs one stream, and briefly two while that stream is being replaced.
    /// </summary>
    public const int MaxInboundStreams = 4;

    /// <summary>The maximum number of entries that are read from each list in one RPC.</summary>
    public const int MaxItems = 5000;

    /// <summary>The maximum length of a message id, in bytes.</summary>
    public const int MaxIdLength = 128;

    /// <summary>
    /// The maximum number of suggested peers (peer exchange) that are read from the PRUNE messages in one RPC. The number is limited because a key must be
    /// parsed for each suggested peer.
    /// </summary>
    public const int MaxPxPeers = 64;

    /// <summary>The maximum number of bytes of control RPCs queued for one slow peer. Messages have a separate limit, <see cref="MaxQueuedBytes"/>.</summary>
    public const int MaxQueuedControlBytes = 4 << 20;

    /// <summary>
    /// The number of gossip peers at which gossip over new connections is postponed. Subscriptions are then sent only once a connection proves to be
    /// long-lived, because most connections opened for lookups never need them.
    /// </summary>
    public const int MaxEagerPeers = 12;
}
