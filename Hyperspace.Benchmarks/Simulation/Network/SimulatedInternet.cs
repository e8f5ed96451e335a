using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Benchmarks.Simulation.Network;

/// <summary>Carries calls between simulated peers with latency, models their connections, and counts IP bytes.</summary>
internal sealed class SimulatedInternet
{
    private const int LastingConnections = 16;
    private const long ShortConnectionMs = 30_000;
    private const int DialRoundTrips = 2;

    // GossipSub keeps a mesh between 5 and 12 peers.
    private const int MeshSize = 9;

    // A circuit needs a connection to the relay, a request to it, and a second handshake over the longer path.
    private const int RelayedDialRoundTrips = 7;

    private readonly NetworkModel _model = new();
    private readonly Dictionary<PeerId, SimulatedPeer> _byId = [];
    private readonly Dictionary<IndexPeer, SimulatedPeer> _byContact = new(ReferenceEqualityComparer.Instance);
    private readonly int _seed;

    public SimulatedInternet(int seed)
    {
        (_seed, Random) = (seed, new Random(seed));
        Records = new SimulatedRecords(Random);
    }

    public VirtualTime Time { get; } = new();

    public Random Random { get; }

    public SimulatedRecords Records { get; }

    /// <summary>All peers that have ever joined.</summary>
    public List<SimulatedPeer> Peers { get; } = [];

    /// <summary>Called when a peer completes Identify with a new connection's other side.</summary>
    public Action<SimulatedPeer, SimulatedPeer> OnIdentified { get; set; } = (_, _) => { };

    public DateTimeOffset Now => Time.GetUtcNow();

    public SimulatedPeer Add(bool isServer, IndexBehavior behavior)
    {
        var peer = new SimulatedPeer(this, Peers.Count, isServer) { Behavior = behavior };
        Peers.Add(_byId[peer.Self] = _byContact[peer.Contact] = peer);
        return peer;
    }

    public SimulatedPeer Find(PeerId peer) => _byId[peer];

    public SimulatedPeer Find(IndexPeer contact) => _byContact[contact];

    /// <summary>Adds a server to a peer's routing table. If its bucket is full and the oldest entry has left, a server's ping replaces that entry.</summary>
    public void MarkSeen(SimulatedPeer peer, SimulatedPeer server)
    {
        (peer.Table, _, var oldest) = peer.Table.MarkSeen(server.Self, null, Now);
        if (peer.IsServer && oldest is not null && !Find(oldest.Peer).IsOnline)
        {
            peer.Table = peer.Table.Remove(oldest.Peer);
        }
    }

    /// <summary>Returns the time after which the product would hedge a call.</summary>
    public long GetHedgeDelayMs(SimulatedPeer from, SimulatedPeer to)
    {
        var isConnected = IsConnected(from, to);
        var roundTrip = isConnected ? TimeSpan.FromMilliseconds(2 * _model.GetMedianLatency(from.Number, to.Number, _seed)) : IndexClient.MinAssumedRoundTrip;
        return (long)RoundTrips.GetHedgeDelay(roundTrip, isConnected).TotalMilliseconds;
    }

    /// <summary>Makes a unary call, and connects first if necessary.</summary>
    /// <param name="from">The caller.</param>
    /// <param name="to">The callee.</param>
    /// <param name="purpose">The purpose under which the caller's bytes are counted.</param>
    /// <param name="requestBytes">The size of the request.</param>
    /// <param name="serve">Runs on the callee. Returns the response and its size, or null to drop the request.</param>
    /// <param name="done">Runs on the caller with the response, or with null after the timeout.</param>
    public void Call<T>(SimulatedPeer from, SimulatedPeer to, Purpose purpose, int requestBytes, Func<(T Reply, int Bytes)?> serve, Action<T?> done)
        where T : class
    {
        var median = _model.GetMedianLatency(from.Number, to.Number, _seed);
        var served = purpose == Purpose.Calls && !to.IsServer ? Purpose.Calls : Purpose.Serving;
        var dial = 0L;
        if (to.IsOnline && !IsConnected(from, to))
        {
            dial = (long)(2 * median * (to.IsServer ? DialRoundTrips : RelayedDialRoundTrips));
            var bytes = WireSizes.Connection * (to.IsServer ? 1 : 2);
            Count(from, to, served, bytes);
            Count(to, from, purpose, bytes);
            Time.Schedule(dial + (long)(2 * median), () => Identify(from, to));
            Connect(from, to);
            Connect(to, from);
        }

        Time.Schedule(dial + _model.SampleDelay(median, Random), () =>
        {
            var response = to.IsOnline ? serve() : null;
            if (to.IsOnline)
            {
                Transfer(from, purpose, to, served, requestBytes);
            }

            if (response is not var (reply, bytes))
            {
                Time.Schedule((long)IndexLimits.RequestTimeout.TotalMilliseconds, () => Finish(null));
                return;
            }

            Transfer(to, served, from, purpose, bytes);
            Time.Schedule(_model.SampleDelay(median, Random), () => Finish(reply));
        });

        void Finish(T? reply)
        {
            if (!from.IsOnline)
            {
                return;
            }

            if (reply is null && !to.IsOnline)
            {
                from.Connections.Remove(to);
                from.Unresponsive.Add(to.Self);
                from.Table = from.Table.Remove(to.Self);
            }

            done(reply);
        }
    }

    /// <summary>Makes a call whose content does not matter.</summary>
    public void Call(SimulatedPeer from, SimulatedPeer to, Purpose purpose, int requestBytes, int responseBytes, Action? onResponse = null) =>
        Call<object>(from, to, purpose, requestBytes, () => (to, responseBytes), reply => (reply is null ? null : onResponse)?.Invoke());

    /// <summary>
    /// Publishes a gossip message. The author sends it to all connected subscribers, and each of them forwards it once to its mesh. The mesh is modeled as the
    /// first connected subscribers; <c>sim gossip</c> simulates the real router.
    /// </summary>
    public static void Gossip(SimulatedPeer author, Func<SimulatedPeer, bool> isSubscribed, Purpose purpose, int bytes)
    {
        var reached = new HashSet<SimulatedPeer> { author };
        var queue = new Queue<(SimulatedPeer Peer, SimulatedPeer From)>([(author, author)]);
        while (queue.TryDequeue(out var hop))
        {
            var subscribers = hop
                .Peer.Connections.Where(c => c.Value == long.MaxValue && c.Key.Connections.GetValueOrDefault(hop.Peer) == c.Value)
                .Select(c => c.Key)
                .Where(p => p.IsOnline && isSubscribed(p));
            foreach (var to in subscribers.Take(hop.Peer == author ? int.MaxValue : MeshSize).Where(p => p != author && p != hop.From))
            {
                Count(hop.Peer, to, purpose, WireSizes.Gossip + bytes);
                if (reached.Add(to))
                {
                    queue.Enqueue((to, hop.Peer));
                }
            }
        }
    }

    /// <summary>Drives a Kademlia query for the closest peers to a key.</summary>
    public void RunDhtQuery(SimulatedPeer from, DhtKey target, QueryLimits limits, Action done)
    {
        var query = new KademliaQuery(target, from.Self, limits, Now);
        Execute(query.Start(from.Table.GetClosest(target, limits.K), Now));

        void Execute(IReadOnlyList<QueryEffect> effects)
        {
            foreach (var effect in effects)
            {
                if (effect is QueryEffect.SendRequest(var peer))
                {
                    Call(from, Find(peer), Purpose.Dht, WireSizes.Contact, () => Serve(peer), closer => Handle(peer, closer));
                }
                else if (effect is QueryEffect.Finished)
                {
                    done();
                }
            }
        }

        (IReadOnlyList<PeerId>, int)? Serve(PeerId peer) =>
            Find(peer).Table.GetClosest(target, IndexNode.BucketSize) is var closer ? (closer, closer.Count * WireSizes.Contact) : null;

        void Handle(PeerId peer, IReadOnlyList<PeerId>? closer)
        {
            if (!query.IsFinished)
            {
                Execute(query.Handle(closer is null ? new QueryEvent.Failed(peer) : new QueryEvent.Responded(peer, closer), Now));
            }
        }
    }

    private bool IsConnected(SimulatedPeer from, SimulatedPeer to) => from.Connections.GetValueOrDefault(to) > Time.Now;

    // A peer keeps its oldest connections, and closes the others soon after their use.
    private void Connect(SimulatedPeer peer, SimulatedPeer other)
    {
        var lasting = 0;
        foreach (var (connected, until) in peer.Connections)
        {
            if (until <= Time.Now || !connected.IsOnline)
            {
                peer.Connections.Remove(connected);
            }
            else
            {
                lasting += until == long.MaxValue ? 1 : 0;
            }
        }

        peer.Connections[other] = lasting < (peer.IsServer ? 2 : 1) * LastingConnections ? long.MaxValue : Time.Now + ShortConnectionMs;
    }

    private void Identify(SimulatedPeer a, SimulatedPeer b)
    {
        if (a.IsOnline && b.IsOnline)
        {
            OnIdentified(a, b);
            OnIdentified(b, a);
        }
    }

    private static void Transfer(SimulatedPeer from, Purpose senderPurpose, SimulatedPeer to, Purpose receiverPurpose, int bytes)
    {
        var segments = bytes / WireSizes.Segment;
        Count(from, to, receiverPurpose, WireSizes.Call + bytes + (segments * WireSizes.Headers));
        Count(to, from, senderPurpose, segments / 2 * WireSizes.Headers);
    }

    private static void Count(SimulatedPeer from, SimulatedPeer to, Purpose purpose, int bytes)
    {
        from.Sent += bytes;
        to.Received[(int)purpose] += bytes;
    }
}
