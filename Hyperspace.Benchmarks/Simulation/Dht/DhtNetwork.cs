using System.Net;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Benchmarks.Simulation.Dht;

/// <summary>A peer in the simulated DHT, whose server holds its routing table and records.</summary>
internal sealed class DhtNode(int number, PeerId id, KademliaServer server, AddressBlock? group)
{
    public int Number { get; } = number;

    public PeerId Id { get; } = id;

    public KademliaServer Server { get; set; } = server;

    /// <summary>The peer's address block, which routing tables use to enforce diversity.</summary>
    public AddressBlock? Group { get; } = group;

    public bool IsOnline { get; set; } = true;

    /// <summary>A function that returns false lookup results, or null if the peer is honest.</summary>
    public Func<DhtKey, IReadOnlyList<PeerId>>? FakeResponder { get; set; }
}

/// <summary>
/// Simulates Kademlia's routing tables, stores and queries in virtual time. Requests and responses pass through the <see cref="NetworkModel"/>. A request gets
/// no response if the peer is offline or a packet is lost. Message encoding, sockets and streams are not simulated.
/// </summary>
internal sealed class DhtNetwork(int seed, NetworkModel? model = null, KademliaOptions? options = null)
{
    private readonly NetworkModel _model = model ?? new NetworkModel();
    private readonly Random _random = new(seed);
    private readonly List<DhtNode> _nodes = [];
    private readonly Dictionary<PeerId, DhtNode> _byId = [];

    /// <summary>The virtual clock.</summary>
    public VirtualTime Time { get; } = new();

    /// <summary>The options for every peer and query.</summary>
    public KademliaOptions Options { get; } =
        (options ?? new KademliaOptions()) with
        {
            Validators = new Dictionary<string, IRecordValidator> { ["sim"] = new AnyValue() },
        };

    /// <summary>All peers that have ever joined.</summary>
    public IReadOnlyList<DhtNode> Nodes => _nodes;

    /// <summary>The number of requests sent.</summary>
    public long Requests { get; set; }

    /// <summary>Returns the node with the given ID, or null if no such node exists.</summary>
    public DhtNode? Find(PeerId peer) => _byId.GetValueOrDefault(peer);

    /// <summary>Returns a random honest, online peer other than <paramref name="except"/>.</summary>
    public DhtNode PickRandomNode(DhtNode? except = null)
    {
        while (true)
        {
            var node = _nodes[_random.Next(_nodes.Count)];
            if (node.IsOnline && node != except && node.FakeResponder is null)
            {
                return node;
            }
        }
    }

    /// <summary>Adds peers one at a time. Each bootstraps from one existing peer and looks up its own ID.</summary>
    public void Join(int count)
    {
        for (var i = 0; i < count; i++)
        {
            var number = _nodes.Count;
            var id = SimulatedPeers.GetId(number);

            // Each peer has its own /16.
            var group = AddressBlock.From(new IPAddress([(byte)(20 + (number >> 8)), (byte)number, 1, 1]));
            var node = new DhtNode(number, id, CreateServer(id), group);
            var known = number == 0 ? null : PickRandomNode();
            _nodes.Add(node);
            _byId.Add(id, node);
            Bootstrap(node, known);
        }
    }

    /// <summary>Brings an offline peer back online with empty state and one bootstrap peer.</summary>
    public void Rejoin(DhtNode node)
    {
        node.Server = CreateServer(node.Id);
        node.IsOnline = true;
        var lookup = Bootstrap(node, PickRandomNode(node), wait: false);
        lookup?.Start();
    }

    /// <summary>Makes every online peer look up its own ID, as real peers do every few minutes.</summary>
    public void Refresh()
    {
        foreach (var node in _nodes.Where(n => n.IsOnline))
        {
            Run(CreateLookup(node, node.Id.Bytes));
        }
    }

    /// <summary>Creates a lookup of a key from the given peer, without starting it.</summary>
    public DhtLookup CreateLookup(DhtNode from, ReadOnlyMemory<byte> key) => new(this, from, key);

    /// <summary>Starts a lookup and advances virtual time until it completes.</summary>
    public DhtLookup Run(DhtLookup lookup)
    {
        lookup.Start();
        if (!Time.RunUntil(long.MaxValue / 4, () => lookup.IsCompleted))
        {
            throw new InvalidOperationException("A lookup did not complete.");
        }

        return lookup;
    }

    /// <summary>Returns the online peers that are closest to a key, regardless of any routing table.</summary>
    public List<PeerId> GetTrueClosest(DhtNode from, ReadOnlyMemory<byte> key)
    {
        var target = DhtKey.From(key.Span);
        return [.. _nodes.Where(n => n.IsOnline && n != from).OrderBy(n => DhtKey.From(n.Id).DistanceTo(target)).Take(Options.K).Select(n => n.Id)];
    }

    /// <summary>
    /// Sends a request from one peer to another. <paramref name="serve"/> runs on the receiver, and <paramref name="onResponse"/> then runs on the sender. No
    /// response arrives if a packet is lost or the peer is offline.
    /// </summary>
    public void Send<T>(DhtNode from, PeerId to, Func<DhtNode, T> serve, Action<T> onResponse)
    {
        Requests++;
        if (Find(to) is not { } remote || _model.ShouldDrop(_random))
        {
            return;
        }

        var median = _model.GetMedianLatency(from.Number, remote.Number, seed);
        Time.Schedule(_model.SampleDelay(median, _random), () =>
        {
            if (!remote.IsOnline)
            {
                return;
            }

            MarkSeen(remote, from);
            var reply = serve(remote);
            if (!_model.ShouldDrop(_random))
            {
                Time.Schedule(_model.SampleDelay(median, _random), () =>
                {
                    if (from.IsOnline)
                    {
                        onResponse(reply);
                    }
                });
            }
        });
    }

    /// <summary>
    /// Records in a peer's routing table that another peer is alive. If the bucket is full and its oldest peer has not been seen recently, pings that oldest
    /// peer.
    /// </summary>
    public void MarkSeen(DhtNode node, DhtNode other)
    {
        var now = Time.GetUtcNow();
        (node.Server.Table, _, var questionable) = node.Server.Table.MarkSeen(other.Id, other.Group, now);
        if (questionable is not null && now - questionable.LastSeen >= Options.QuestionableAfter)
        {
            var hasResponded = false;
            Send(
                node,
                questionable.Peer,
                static _ => true,
                _ =>
                {
                    hasResponded = true;
                    MarkSeen(node, Find(questionable.Peer)!);
                }
            );
            Time.Schedule((long)Options.RpcTimeout.TotalMilliseconds, () =>
                node.Server.Table = hasResponded ? node.Server.Table : node.Server.Table.Remove(questionable.Peer)
            );
        }
    }

    private DhtLookup? Bootstrap(DhtNode node, DhtNode? known, bool wait = true)
    {
        if (known is null)
        {
            return null;
        }

        MarkSeen(node, known);
        var lookup = CreateLookup(node, node.Id.Bytes);
        return wait ? Run(lookup) : lookup;
    }

    // Addresses are only needed for dialing, which is not simulated.
    private KademliaServer CreateServer(PeerId id) => new(id, Options, static _ => []);

    private sealed class AnyValue : IRecordValidator
    {
        public bool IsValid(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => true;

        public int Select(ReadOnlySpan<byte> key, IReadOnlyList<ReadOnlyMemory<byte>> values) => 0;
    }
}
