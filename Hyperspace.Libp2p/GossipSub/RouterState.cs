namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The router's state for a connected peer.</summary>
internal sealed class PeerState(PeerId peer, GossipSubVersion version, bool outbound, bool direct, PeerScoreRecord score)
{
    public PeerId Peer { get; } = peer;

    public GossipSubVersion Version { get; } = version;

    /// <summary>Whether this peer dialed the connection.</summary>
    public bool Outbound { get; } = outbound;

    public PeerScoreRecord ScoreRecord { get; } = score;

    /// <summary>
    /// Whether the peer is configured as a direct peer. A direct peer receives all messages and never joins a mesh. Its score is never treated as negative.
    /// </summary>
    public bool Direct { get; } = direct;

    /// <summary>Whether the peer can join a mesh.</summary>
    public bool SupportsMesh { get; } = version != GossipSubVersion.Floodsub && !direct;

    public double Score => Direct ? Math.Max(0, ScoreRecord.Value) : ScoreRecord.Value;

    /// <summary>The topics that the peer subscribes to.</summary>
    public HashSet<TopicState> Topics { get; } = [];

    /// <summary>The number of IHAVE RPCs received from the peer in this heartbeat.</summary>
    public int IHaveRpcs { get; set; }

    /// <summary>The number of message ids requested from the peer in this heartbeat.</summary>
    public int IWantIdCount { get; set; }

    /// <summary>
    /// The messages for which the peer sent IDONTWANT, or null if there are none. Each entry records the heartbeat in which the IDONTWANT arrived.
    /// </summary>
    public Dictionary<MessageKey, long>? Unwanted { get; set; }

    /// <summary>The number of IDONTWANT ids received from the peer in this heartbeat.</summary>
    public int IDontWantIdCount { get; set; }

    /// <summary>The number of the peer's messages that were verified in vain. Each heartbeat subtracts the limit, because one RPC can exceed it.</summary>
    public int IgnoredCount { get; set; }

    /// <summary>Whether the peer's messages are dropped unverified. They are not marked as seen, so another peer can still deliver them.</summary>
    public bool IsThrottled => IgnoredCount >= GossipSubLimits.MaxIgnoredMessages;

    /// <summary>The control RPC to send after the current event is processed, or null if there is none.</summary>
    public GossipRpc? Pending { get; set; }

    /// <summary>Returns whether the peer has sent IDONTWANT for a message.</summary>
    public bool HasDeclined(MessageKey key) => Unwanted is { } unwanted && unwanted.ContainsKey(key);

    public override string ToString() => Peer.ToString();
}

/// <summary>The router's state for a topic. The state exists while this peer or a connected peer uses the topic.</summary>
internal sealed class TopicState(string name)
{
    public string Name { get; } = name;

    /// <summary>Whether this peer subscribes to the topic. <see cref="Mesh"/> applies only if it does.</summary>
    public bool Joined { get; set; }

    public List<PeerState> Mesh { get; } = [];

    /// <summary>The connected peers that subscribe to the topic.</summary>
    public HashSet<PeerState> Subscribers { get; } = [];

    /// <summary>The subscribers that receive every message without being in the mesh: floodsub peers and direct peers.</summary>
    public List<PeerState>? FloodPeers { get; set; }

    /// <summary>The peers that were recently selected to receive IHAVE gossip. The set is cleared once every eligible peer has been selected.</summary>
    public HashSet<PeerState> Gossiped { get; } = [];

    /// <summary>
    /// The peers to which this peer sends the messages that it publishes on the topic without being subscribed. Null if no such peers have been selected.
    /// </summary>
    public List<PeerState>? Fanout { get; set; }

    /// <summary>The time at which a message was last published locally to this topic's fanout peers.</summary>
    public long LastPublish { get; set; }

    /// <summary>
    /// The time at which each peer's PRUNE backoff ends. Until then, no GRAFT may be sent to or by that peer. An entry is kept even after the peer disconnects.
    /// </summary>
    public Dictionary<PeerId, long>? Backoffs { get; set; }

    public bool IsUnused => !Joined && Fanout is null && Subscribers.Count == 0 && Backoffs is null;
}
