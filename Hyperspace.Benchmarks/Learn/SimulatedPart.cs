using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Simulation;
using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// Simulates many learning peers in virtual time, with the real router, real signed deltas and the in-memory model. After each round, the simulation waits
/// until every peer has received every delta, and fails on timeout. To fit in memory, all peers share the same objects for an author's sums. Only a sample of
/// the peers maintains a ranking, and the other peers choose tools as the sampled peers do.
/// </summary>
internal static class SimulatedPart
{
    private const int Seed = 1;
    private const int Rounds = 2;
    private const int Dials = 20;
    private const int Sample = 4;
    private const int PollIntervalMs = 100;
    private const int WarmUpMs = 20_000;
    private const int TimeoutMs = 60_000;

    // Matches the time for which a real peer batches outcomes before publishing them.
    private const int BatchDelayMs = 1_500;

    public static Task<LearnPart> RunAsync(LearnSettings settings, Action<string> progress, CancellationToken cancellationToken) =>
        Task.Run(() => Run(settings, progress, cancellationToken), cancellationToken);

    private static LearnPart Run(LearnSettings settings, Action<string> progress, CancellationToken cancellationToken)
    {
        using var descriptions = new ToolDescriptionIndex(settings.Data);
        var split = settings.Data.Split(Seed);
        var evaluated = split.HeldOut[..settings.EvaluatedQueries];
        var simulation = new GossipSimulation(Seed);
        var peers = Join(simulation, settings, descriptions, split);
        var sample = peers.Take(Sample).Select(static p => p.Learner).ToList();
        var control = new Learner("all", descriptions, usesTrust: false, new Random(Seed));
        var rows = new List<IReadOnlyList<string>>();
        double accuracy,
            controlAccuracy,
            bytesPerRun,
            convergenceSeconds,
            initialAccuracy;
        (accuracy, controlAccuracy, bytesPerRun, convergenceSeconds) = (0, 0, 0, 0);
        initialAccuracy = sample[0].Evaluate(evaluated).Accuracy;
        var random = new Random(Seed);
        for (var round = 1; round <= Rounds; round++)
        {
            var clock = Stopwatch.StartNew();
            foreach (var (peer, i) in peers.Select(static (p, i) => (p, i)))
            {
                cancellationToken.ThrowIfCancellationRequested();
                peer.Run(sample[i % sample.Count], control);
            }

            var before = simulation.Traffic;
            convergenceSeconds = Exchange(simulation, peers, random) / 1000.0;
            bytesPerRun = (simulation.Traffic - before).Bytes / ((double)peers.Count * LearnerNetwork.RunsPerRound);
            foreach (var learner in sample)
            {
                foreach (var other in peers.Where(p => p.Learner.Name != learner.Name))
                {
                    learner.MergeFrom(other.Learner);
                }

                learner.UpdateTrust(DateTimeOffset.UnixEpoch.AddMilliseconds(simulation.Now));
            }

            accuracy = sample.Average(m => m.Evaluate(evaluated).Accuracy);
            controlAccuracy = control.Evaluate(evaluated).Accuracy;
            var runs = round * LearnerNetwork.RunsPerRound;
            rows.Add([
                .. new[] { runs, accuracy, controlAccuracy, bytesPerRun, convergenceSeconds }.Select(
                    (v, i) =>
                        v.ToString(
                            i is 1 or 2 ? "0.000"
                                : i == 4 ? "0.0"
                                : "#,0",
                            CultureInfo.InvariantCulture
                        )
                ),
            ]);
            progress(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{runs} runs per peer: top-1 {accuracy:0.000}, centralized {controlAccuracy:0.000}, {bytesPerRun:#,0} bytes per run, converged after "
                        + $"{convergenceSeconds:0.0} virtual s; {clock.Elapsed.TotalSeconds:0} s"
                )
            );
        }

        return new LearnPart(
            "sim",
            [
                new LearnTable(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{peers.Count:#,0} simulated peers, one seed; top-1 {initialAccuracy:0.000} before any run; {sample.Count} peers evaluated"
                    ),
                    ["runs per peer", "held-out top-1", "centralized", "bytes gossiped per run", "virtual s until convergence"],
                    rows
                ),
            ],
            [
                new Figure(
                    string.Create(CultureInfo.InvariantCulture, $"{peers.Count:#,0} simulated peers: top-1"),
                    accuracy,
                    "",
                    controlAccuracy,
                    "centralized",
                    RatioAtLeast: 0.95
                ),
                new Figure("simulated peers: bytes gossiped per run, across all links", bytesPerRun, "B"),
                new Figure("simulated peers: bytes gossiped per run, per receiving peer", bytesPerRun / peers.Count, "B"),
                new Figure("simulated peers: virtual time until convergence", convergenceSeconds, "s"),
            ],
            []
        );
    }

    private static List<SimulatedPeer> Join(GossipSimulation simulation, LearnSettings settings, ToolDescriptionIndex descriptions, QuerySplit split)
    {
        string[] tools = [.. settings.Data.Tools.Keys.Select(LearnPeer.GetToolName)];
        var peers = new List<SimulatedPeer>();
        for (var i = 0; i < settings.Simulated; i++)
        {
            var node = simulation.Join(new RouterNode(simulation, i), Math.Min(Dials, (settings.Simulated - 1) / 2));
            peers.Add(
                new SimulatedPeer(
                    node,
                    new Learner(node.Id.ToString(), descriptions, usesTrust: true, new Random(i)),
                    new BanditAgent(split.Train, [.. tools], BanditAgent.GetSeed(Seed, i))
                )
            );
        }

        List<GossipNode> nodes = [.. peers.Select(static p => p.Node)];
        simulation.ConnectAtRandom(nodes, nodes);
        simulation.Run(WarmUpMs);
        return peers;
    }

    /// <summary>
    /// Publishes each peer's delta at a random time within the batching delay. Returns the virtual milliseconds from the end of that delay until all peers have
    /// received all deltas.
    /// </summary>
    private static long Exchange(GossipSimulation simulation, List<SimulatedPeer> peers, Random random)
    {
        var tracks = new List<MessageTrack>();
        foreach (var peer in peers)
        {
            simulation.Schedule(random.Next(BatchDelayMs), () => tracks.Add(simulation.Publish(peer.Node, peer.CreateDelta((ulong)simulation.Now))));
        }

        simulation.Run(BatchDelayMs);
        var publishedAt = simulation.Now;
        var missing = tracks;
        while (missing.Count > 0)
        {
            if (simulation.Now - publishedAt > TimeoutMs)
            {
                throw new TimeoutException($"{missing.Count} of {tracks.Count} deltas did not reach every peer within {TimeoutMs / 1000} virtual seconds.");
            }

            simulation.Run(PollIntervalMs);
            missing = [.. missing.Where(t => peers.Any(p => t.GetLatency(p.Node.Number) is null))];
        }

        tracks.ForEach(simulation.StopTracking);
        return simulation.Now - publishedAt;
    }

    /// <summary>A simulated peer with its router, its own outcomes and its agent.</summary>
    private sealed class SimulatedPeer(RouterNode node, Learner learner, BanditAgent agent)
    {
        private readonly HashSet<string> _unpublished = new(StringComparer.Ordinal);

        public RouterNode Node => node;

        public Learner Learner => learner;

        /// <summary>Performs one round of runs. Tools are ranked by <paramref name="chooser"/>, which has received the same deltas as this peer.</summary>
        public void Run(Learner chooser, Learner control)
        {
            for (var i = 0; i < LearnerNetwork.RunsPerRound; i++)
            {
                var query = agent.NextQuery();
                var run = agent.Run(query with { Tool = LearnPeer.GetToolName(query.Tool) }, chooser.GetTopRanked(query.Text));
                _unpublished.Add(run.Tool);
                control.Learn(run);
                if (ReferenceEquals(chooser, learner))
                {
                    learner.Learn(run);
                }
                else
                {
                    learner.Publish(run);
                }
            }
        }

        /// <summary>Returns the unpublished outcomes as a delta, signed as a real peer would sign it.</summary>
        public byte[] CreateDelta(ulong now)
        {
            var delta = new MatrixDelta { Sums = { _unpublished.Order(StringComparer.Ordinal).Select(t => learner.Model.Find(learner.Name, t).ToWire(t)) } };
            _unpublished.Clear();
            using var keys = SimulatedPeers.CreateKeys(node.Number);
            return SignedEnvelope.Seal(keys, EnvelopeTypes.MatrixDelta, delta.ToByteArray(), new HybridTime(now, 0)).Bytes.ToArray();
        }
    }
}
