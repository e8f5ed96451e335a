using System.Diagnostics;
using Hyperspace.Benchmarks.Simulation.Attacks;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Gossip;

/// <summary>
/// A gossip simulation. After the network forms, random established peers publish messages at regular intervals, and the deliveries are counted.
/// </summary>
internal sealed record GossipScenario
{
    public int Peers { get; init; } = 1000;

    public int Messages { get; init; } = 100;

    /// <summary>The number of connections that each peer dials.</summary>
    public int Dials { get; init; } = 20;

    /// <summary>The payload size, in bytes.</summary>
    public int PayloadSize { get; init; } = 256;

    /// <summary>The interval between messages.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The time between the last peer joining and the first message.</summary>
    public TimeSpan WarmUp { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>
    /// The time within which a message must arrive. Delivery is expected at each honest peer that is online for this whole period and joined at least
    /// <see cref="MinAge"/> earlier.
    /// </summary>
    public TimeSpan Lifetime { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The time that a new peer is given to connect and form a mesh.</summary>
    public TimeSpan MinAge { get; init; } = TimeSpan.FromSeconds(5);

    public int Seed { get; init; } = 1;

    public NetworkModel Network { get; init; } = new();

    public ChurnModel? Churn { get; init; }

    /// <summary>The duration for which the network is partitioned into two halves, halfway through the messages. Zero disables the partition.</summary>
    public TimeSpan Partition { get; init; }

    public Attack? Attack { get; init; }

    public GossipSubParameters Parameters { get; init; } = new();

    /// <summary>Runs the simulation, and periodically reports its status to <paramref name="progress"/>.</summary>
    public GossipReport Run(Action<string>? progress = null)
    {
        var watch = Stopwatch.StartNew();
        var simulation = new GossipSimulation(Seed, Network, Parameters) { Validator = Attack?.Validator };
        progress?.Invoke($"{Peers} peers join and dial {Dials} others each.");
        Attack?.Prepare(simulation, this);
        var honest = new List<GossipNode>();
        for (var i = 0; i < Peers; i++)
        {
            honest.Add(simulation.Join(new RouterNode(simulation, simulation.Nodes.Count)));
            if (Attack is { JoinInterval: > 0 and var wait })
            {
                // Each peer dials only the peers that have already joined.
                honest[i].TargetOutboundCount = Dials;
                simulation.Run(wait);
            }
        }

        Connect(simulation, honest);
        if (Churn is { } churn)
        {
            simulation.StartChurn(churn);
        }

        simulation.Run((long)WarmUp.TotalMilliseconds);
        Attack?.OnWarmedUp(simulation);

        var all = new DeliveryFigures();
        var victims = new DeliveryFigures();
        var random = new Random(simulation.NextSeed());
        var start = simulation.Traffic;
        var startedAt = simulation.Now;
        var partitionAt = (Messages / 2) - (int)(Partition / Interval / 2);
        if (Attack is { MeasurementStart: var from } && from > startedAt)
        {
            simulation.Schedule(from - startedAt, () => (start, startedAt) = (simulation.Traffic, simulation.Now));
        }

        for (var i = 0; i < Messages; i++)
        {
            if (Partition > TimeSpan.Zero && i == partitionAt)
            {
                simulation.Partition(static n => n.Number % 2);
                simulation.Schedule((long)Partition.TotalMilliseconds, simulation.Heal);
            }

            Publish(simulation, random, all, victims);
            simulation.Run((long)Interval.TotalMilliseconds);
            if ((i + 1) % Math.Max(1, Messages / 10) == 0)
            {
                progress?.Invoke($"{i + 1} of {Messages} messages published, {simulation.Now / 1000} virtual seconds in {watch.Elapsed.TotalSeconds:0.0} s.");
            }
        }

        simulation.Run((long)Lifetime.TotalMilliseconds);
        var traffic = simulation.Traffic - start;
        return new GossipReport
        {
            Peers = Peers,
            Messages = Messages,
            Seed = Seed,
            Loss = Network.Loss,
            Churn = Churn?.PerMinute ?? 0,
            Attack = Attack?.Name,
            Attackers = simulation.Nodes.Count(static n => n.IsOnline && !n.IsHonest),
            Delivery = all.Ratio,
            Expected = all.Expected,
            VictimDelivery = victims.Expected > 0 ? victims.Ratio : null,
            P50Ms = all.Percentile(0.5),
            P99Ms = all.Percentile(0.99),
            Hops = all.MeanHops,
            MaxHops = all.MaxHops,
            Duplicates = all.Delivered == 0 ? 0 : (double)traffic.Duplicates / all.Delivered,
            BytesPerPeer = (double)traffic.Bytes / Peers,
            ControlBytesPerPeer = (double)traffic.ControlBytes / Peers,
            MeshDegree = simulation.HonestNodes.Select(static n => n.Router.GetMesh(GossipSimulation.Topic).Count).DefaultIfEmpty().Average(),
            AttackersInMeshes = GetAttackerMeshShare(simulation),
            AttackerScore = GetMeanAttackerScore(simulation),
            VirtualSeconds = (simulation.Now - startedAt) / 1000.0,
            WallSeconds = watch.Elapsed.TotalSeconds,
            MemoryMiB = GC.GetTotalMemory(false) / (1024.0 * 1024),
        };
    }

    private void Connect(GossipSimulation simulation, List<GossipNode> honest)
    {
        var candidates = Attack is { IsDiscoverable: true } ? simulation.Nodes : honest;
        foreach (var node in honest)
        {
            node.TargetOutboundCount = Math.Min(Dials, (candidates.Count - 1) / 2);
        }

        simulation.ConnectAtRandom(honest, candidates);
        Attack?.Connect(simulation, honest);
    }

    private void Publish(GossipSimulation simulation, Random random, DeliveryFigures all, DeliveryFigures victims)
    {
        if (
            (Attack?.ChoosePublisher(random) ?? simulation.PickHonestNode(random, simulation.Now - (long)MinAge.TotalMilliseconds))
            is not { IsOnline: true } author
        )
        {
            return;
        }

        var data = new byte[PayloadSize];
        random.NextBytes(data);
        if (data.Length > 0)
        {
            data[0] = Attack.ValidPayloadPrefix;
        }

        var track = simulation.Publish(author, data);
        var side = simulation.PartitionSide;
        simulation.Schedule((long)Lifetime.TotalMilliseconds, () =>
        {
            simulation.StopTracking(track);
            if (track.PublishedAt < (Attack?.MeasurementStart ?? 0))
            {
                return;
            }

            // No delivery is expected at a peer that is partitioned from the author at the start or end of the message's lifetime.
            side ??= simulation.PartitionSide;
            foreach (var node in simulation.HonestNodes)
            {
                if (
                    node.JoinedAt > track.PublishedAt - (long)MinAge.TotalMilliseconds
                    || ReferenceEquals(node, track.Author)
                    || (side is not null && side(node) != side(track.Author))
                )
                {
                    continue;
                }

                all.Add(track, node.Number);
                if (Attack?.Victim is { } victim && (ReferenceEquals(victim, node) || ReferenceEquals(victim, track.Author)))
                {
                    victims.Add(track, node.Number);
                }
            }
        });
    }

    private static double? GetAttackerMeshShare(GossipSimulation simulation)
    {
        var attackers = simulation.Nodes.Where(static n => n.IsOnline && !n.IsHonest).Select(static n => n.Id).ToHashSet();
        var slots = simulation.HonestNodes.SelectMany(static n => n.Router.GetMesh(GossipSimulation.Topic)).ToList();
        return attackers.Count == 0 || slots.Count == 0 ? null : (double)slots.Count(attackers.Contains) / slots.Count;
    }

    private static double? GetMeanAttackerScore(GossipSimulation simulation)
    {
        var scores = simulation
            .HonestNodes.SelectMany(static n =>
                n.Links.Values.Select(l => l.GetOtherEnd(n)).Where(static o => !o.IsHonest).Select(o => n.Router.GetScore(o.Id))
            )
            .ToList();
        return scores.Count == 0 ? null : scores.Average();
    }
}
