namespace Hyperspace.Benchmarks.Simulation.Gossip;

internal sealed partial class GossipSimulation
{
    // Negotiating TCP, security and the muxer takes about three round trips.
    private const int HandshakeTrips = 6;
    private readonly HashSet<(int, int)> _dialling = [];

    /// <summary>The network's peers, indexed by number. <see cref="GossipNode.IsOnline"/> is false for offline peers.</summary>
    public List<GossipNode> Nodes { get; } = [];

    /// <summary>The honest peers that are online.</summary>
    public IEnumerable<RouterNode> HonestNodes => Nodes.Where(static n => n.IsOnline && n.IsHonest).Cast<RouterNode>();

    /// <summary>A function that returns a node's side of the partition, or null if the network is not partitioned.</summary>
    public Func<GossipNode, int>? PartitionSide { get; private set; }

    /// <summary>Adds a new or returning node to the network. The node dials toward its target connection count from its first heartbeat.</summary>
    public T Join<T>(T node, int targetOutboundCount = 0)
        where T : GossipNode
    {
        if (node.Number == Nodes.Count)
        {
            Nodes.Add(node);
        }
        else if (Nodes[node.Number].IsOnline)
        {
            throw new InvalidOperationException($"Peer {node.Number} is already online.");
        }

        Nodes[node.Number] = node;
        node.IsOnline = true;
        node.JoinedAt = Now;
        node.TargetOutboundCount = targetOutboundCount;
        node.OnJoined();
        ScheduleHeartbeat(node, _random.Next(1, (int)Parameters.HeartbeatInterval.TotalMilliseconds));
        return node;
    }

    /// <summary>Removes a node from the network. Its neighbors detect this when the connection close reaches them.</summary>
    public void Leave(GossipNode node)
    {
        foreach (var link in node.Links.Values.ToList())
        {
            Disconnect(link, node);
        }

        node.IsOnline = false;
    }

    /// <summary>Connects two nodes immediately.</summary>
    public void Connect(GossipNode dialer, GossipNode listener)
    {
        if (!ReferenceEquals(dialer, listener) && !dialer.Links.ContainsKey(listener.Id))
        {
            dialer.OutboundCount++;
            OnOpened(CreateLink(dialer, listener));
        }
    }

    /// <summary>Connects two nodes after the handshake delay, if both are still online.</summary>
    public void Dial(GossipNode dialer, GossipNode listener)
    {
        if (ReferenceEquals(dialer, listener) || dialer.Links.ContainsKey(listener.Id) || !_dialling.Add((dialer.Number, listener.Number)))
        {
            return;
        }

        dialer.OutboundCount++;
        var link = CreateLink(dialer, listener);
        _events.Schedule(Now + (long)Math.Ceiling(HandshakeTrips * link.Latency), new Event(EventKind.Open, null, link, null, 0));
    }

    /// <summary>Closes a connection from one end. That end is notified immediately, and the other end after the network delay.</summary>
    public void Disconnect(GossipLink link, GossipNode closer)
    {
        if (!link.IsOpen)
        {
            return;
        }

        link.IsOpen = false;
        var other = link.GetOtherEnd(closer);
        OnClosed(closer, link);
        _events.Schedule(link.ScheduleArrival(other, Now + Model.SampleDelay(link.Latency, _random)), new Event(EventKind.Closed, other, link, null, 0));
    }

    /// <summary>
    /// Partitions the network. Packets between the sides are lost, dials between them fail, and existing connections between them close after the 30 s
    /// keepalive timeout.
    /// </summary>
    public void Partition(Func<GossipNode, int> side)
    {
        PartitionSide = side;
        Schedule(30_000, () =>
        {
            if (PartitionSide != side)
            {
                return;
            }

            foreach (var node in Nodes)
            {
                foreach (var link in node.Links.Values.Where(IsPartitioned).ToList())
                {
                    Disconnect(link, node);
                }
            }
        });
    }

    /// <summary>Ends the partition. Peers reconnect as they dial.</summary>
    public void Heal() => PartitionSide = null;

    /// <summary>Starts churn among the honest peers.</summary>
    public void StartChurn(ChurnModel churn)
    {
        var population = Nodes.Count(static n => n.IsHonest);
        var random = new Random(NextSeed());
        void Next() => Schedule(churn.SampleNextDeparture(population, random), () =>
            {
                if (PickHonestNode(random) is { } leaver)
                {
                    Leave(leaver);
                    Schedule(churn.SampleAbsence(random), () => Join(new RouterNode(this, leaver.Number), leaver.TargetOutboundCount));
                }

                Next();
            });
        Next();
    }

    /// <summary>Returns a random honest, online peer that joined by the given time, or null if none is found.</summary>
    public RouterNode? PickHonestNode(Random random, long joinedBy = long.MaxValue)
    {
        for (var tries = 0; tries < 1000; tries++)
        {
            if (Nodes[random.Next(Nodes.Count)] is RouterNode { IsOnline: true, IsHonest: true } node && node.JoinedAt <= joinedBy)
            {
                return node;
            }
        }

        return null;
    }

    /// <summary>Immediately connects each dialer to random candidates until it reaches its target connection count.</summary>
    public void ConnectAtRandom(IReadOnlyList<GossipNode> dialers, IReadOnlyList<GossipNode> candidates)
    {
        foreach (var node in dialers)
        {
            for (var tries = 0; node.OutboundCount < node.TargetOutboundCount && tries < 20 * node.TargetOutboundCount; tries++)
            {
                Connect(node, candidates[_random.Next(candidates.Count)]);
            }
        }
    }

    private GossipLink CreateLink(GossipNode dialer, GossipNode listener) =>
        new(dialer, listener, Model.GetMedianLatency(dialer.Number, listener.Number, _seed));

    private bool IsPartitioned(GossipLink link) => PartitionSide is { } side && side(link.Dialer) != side(link.Listener);

    private void OnOpened(GossipLink link)
    {
        var (dialer, listener) = (link.Dialer, link.Listener);
        _dialling.Remove((dialer.Number, listener.Number));
        if (!dialer.IsOnline || !listener.IsOnline || dialer.Links.ContainsKey(listener.Id) || listener.Links.ContainsKey(dialer.Id) || IsPartitioned(link))
        {
            dialer.OutboundCount--;
            return;
        }

        dialer.Links[listener.Id] = link;
        listener.Links[dialer.Id] = link;
        dialer.OnConnected(link);
        listener.OnConnected(link);
    }

    private void OnClosed(GossipNode node, GossipLink link)
    {
        var other = link.GetOtherEnd(node);
        if (node.Links.TryGetValue(other.Id, out var known) && ReferenceEquals(known, link))
        {
            node.Links.Remove(other.Id);
            if (ReferenceEquals(link.Dialer, node))
            {
                node.OutboundCount--;
            }

            node.OnDisconnected(link);
        }
    }

    /// <summary>Dials known peers if the node has too few connections. In the simulation, every peer is known.</summary>
    private void MaintainConnections(GossipNode node)
    {
        for (var tries = 0; node.OutboundCount < node.TargetOutboundCount && tries < 2 * node.TargetOutboundCount; tries++)
        {
            var other = Nodes[_random.Next(Nodes.Count)];
            if (other.IsOnline)
            {
                Dial(node, other);
            }
        }
    }
}
