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

    public bool Up { get; set; } = true;

    /// <summary>A function that returns false lookup results, or null if the peer is honest.</summary>
    public Func<DhtKey, IReadOnlyList<PeerId>>? Lie { get; set; }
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

    /// <summary>Returns a random honest, online peer other than <paramref name="but"/>.</summary>
    public DhtNode Any(DhtNode? but = null)
    {
        while (true)
        {
            var node = _nodes[_random.Next(_nodes.Count)];
            if (node.Up && node != but && node.Lie is null)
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
            var id = SimulatedPeers.Id(number);

            // // Each peer has its own /16.
            var group = AddressBlock.Of(new IPAddress([(byte)(20 + (number >> 8)), (byte)number, 1, 1]));
            var node = new DhtNode(number, id, NewServer(id), group);
            var known = number == 0 ? null : Any();
            _nodes.Add(node);
            _byId.Add(id, node);
            Enter(node, known);
        }
    }

    /// <summary>Brings an offline peer back online with empty state and one bootstrap peer.</summary>
    public void Return(DhtNode node)
    {
        node.Server = NewServer(node.Id);
        node.Up = true;
        var lookup = Enter(node, Any(node), wait: false);
        lookup?.Start();
    }

    /// <summary>Makes every online peer look up its own ID, as real peers do every few minutes.</summary>
    public void Refresh()
    {
        foreach (var node in _nodes.Where(n => n.Up))
        {
            Run(LookupOf(node, node.Id.Bytes));
        }
    }

    /// <summary>Creates a lookup of a key from the given peer, without starting it.</summary>
    public DhtLookup LookupOf(DhtNode from, ReadOnlyMemory<byte> key) => new(this, from, key);

    /// <summary>Starts a lookup and advances virtual time until it completes.</summary>
    public DhtLookup Run(DhtLookup lookup)
    {
        lookup.Start();
        if (!Time.RunUntil(long.MaxValue / 4, () => lookup.Ended))
        {
            throw new InvalidOperationException("A lookup did not complete.");
        }

        return lookup;
    }

    /// <summary>Returns the online peers that are closest to a key, regardless of any routing table.</summary>
    public List<PeerId> Truth(DhtNode from, ReadOnlyMemory<byte> key)
    {
        var target = DhtKey.Of(key.Span);
        return [.. _nodes.Where(n => n.Up && n != from).OrderBy(n => DhtKey.Of(n.Id).DistanceTo(target)).Take(Options.K).Select(n => n.Id)];
    }

    /// <summary>
    /// Sends a request from one peer to another. <paramref name="serve"/> runs on the receiver, and <paramref name="answered"/> then runs on the sender. No
    /// response arrives if a packet is lost or the peer is offline.
    /// </summary>
    public void Send<T>(DhtNode from, PeerId to, Func<DhtNode, T> serve, Action<T> answered)
    {
        Requests++;
        if (Find(to) is not { } remote || _model.Loses(_random))
        {
            return;
        }

        var median = _model.LatencyBetween(from.Number, remote.Number, seed);
        Time.After(_model.Delay(median, _random), () =>
        {
            if (!remote.Up)
            {
                return;
            }

            Meet(remote, from);
            var reply = serve(remote);
            if (!_model.Loses(_random))
            {
                Time.After(_model.Delay(median, _random), () =>
                {
                    if (from.Up)
                    {
                        answered(reply);
                    }
                });
            }
        });
    }

    /// <summary>
    /// Records in a peer's routing table that another peer is alive. If the bucket is full and its oldest peer has not been seen recently, pings that oldest
    /// peer.
    /// </summary>
    public void Meet(DhtNode node, DhtNode other)
    {
        var now = Time.GetUtcNow();
        (node.Server.Table, _, var doubted) = node.Server.Table.Seen(other.Id, other.Group, now);
        if (doubted is not null && now - doubted.LastSeen >= Options.QuestionableAfter)
        {
            var answered = false;
            Send(
                node,
                doubted.Peer,
                static _ => true,
                _ =>
                {
                    answered = true;
                    Meet(node, Find(doubted.Peer)!);
                }
            );
            Time.After((long)Options.RpcTimeout.TotalMilliseconds, () =>
                node.Server.Table = answered ? node.Server.Table : node.Server.Table.Removed(doubted.Peer)
            );
        }
    }

    private DhtLookup? Enter(DhtNode node, DhtNode? known, bool wait = true)
    {
        if (known is null)
        {
            return null;
        }

        Meet(node, known);
        var lookup = LookupOf(node, node.Id.Bytes);
        return wait ? Run(lookup) : lookup;
    }

    // // Addresses are only needed for dialing, which is not simulated.
    private KademliaServer NewServer(PeerId id) => new(id, Options, static _ => []);

    private sealed class AnyValue : IRecordValidator
    {
        public bool IsValid(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => true;

        public int Select(ReadOnlySpan<byte> key, IReadOnlyList<ReadOnlyMemory<byte>> values) => 0;
    }
}
