using Google.Protobuf;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Benchmarks.Simulation.Network;

/// <summary>The purposes by which received bytes are counted.</summary>
internal enum Purpose
{
    Search,
    Calls,
    Runs,
    Publishing,
    Dht,
    Serving,
}

/// <summary>How an index peer treats requests.</summary>
internal enum IndexBehavior
{
    Honest,

    /// <summary>The peer never responds.</summary>
    Silent,

    /// <summary>The peer responds with nothing, and stores nothing.</summary>
    Empty,
}

/// <summary>A peer with the product's routing table and index state machines.</summary>
internal sealed class SimulatedPeer : IIndexRouting
{
    private static readonly ByteString Addresses = ByteString.CopyFrom(new byte[WireSizes.Contact - 46]);
    private static readonly RoutingTableLimits TableLimits = new();

    private readonly SimulatedInternet _internet;

    public SimulatedPeer(SimulatedInternet internet, int number, bool isServer)
    {
        (_internet, Number, IsServer, Self, JoinedAt) = (internet, number, isServer, SimulatedPeers.GetId(number), internet.Time.Now);
        Table = new RoutingTable(DhtKey.From(Self), TableLimits);
        Node = new IndexNode(this, internet.Records.Open, (ulong)number + 1);
        (Publications, Sync) = (new Publications(Node), new ShardSync(Node));
        Contact = new IndexPeer
        {
            Id = ByteString.CopyFrom(Self.Bytes.Span),
            Addresses = { Addresses },
            IsServer = isServer,
        };
    }

    public int Number { get; }

    public PeerId Self { get; }

    public bool IsServer { get; }

    public long JoinedAt { get; }

    public long? LeftAt { get; set; }

    public bool IsOnline => LeftAt is null;

    public IndexBehavior Behavior { get; init; }

    public IndexPeer Contact { get; }

    public RoutingTable Table { get; set; }

    public IndexNode Node { get; }

    public Publications Publications { get; }

    public ShardSync Sync { get; }

    /// <summary>The connected peers, each with the time at which its connection closes.</summary>
    public Dictionary<SimulatedPeer, long> Connections { get; } = [];

    /// <summary>The peers that timed out. The switch remembers them in the same way.</summary>
    public HashSet<PeerId> Unresponsive { get; } = [];

    /// <summary>The background loops that are running: writes, term list writes and sync.</summary>
    public bool[] IsBusy { get; } = new bool[3];

    /// <summary>The received IP bytes, indexed by <see cref="Purpose"/>.</summary>
    public long[] Received { get; } = new long[Enum.GetValues<Purpose>().Length];

    public long Sent { get; set; }

    public IReadOnlyList<ToolDefinition> Tools { get; set; } = [];

    /// <summary>The time from which this peer's tools count as published.</summary>
    public long OfferedAt { get; set; }

    /// <summary>The peers that called this peer's tools and follow its record.</summary>
    public List<SimulatedPeer> Followers { get; } = [];

    /// <summary>The time until which each rate-limited action, such as the read of a key, is not repeated.</summary>
    public Dictionary<(IndexKey Key, char Action), long> NotBefore { get; } = [];

    public IEnumerable<PeerId> Neighbors => Connections.Keys.Select(peer => peer.Self);

    public IReadOnlyList<PeerId> GetClosestServers(IndexKey key, int count) => Table.GetClosest(new DhtKey((ulong)key.Value << 32, 0, 0, 0), count);

    public bool IsUnresponsive(PeerId peer) => Unresponsive.Contains(peer);

    public IndexPeer Encode(IndexContact contact, PeerId recipient) => _internet.Find(contact.Peer).Contact;

    public IndexContact? Decode(IndexPeer contact, PeerId sender) => new IndexContact(_internet.Find(contact).Self, contact.IsServer);
}
