using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// Measures held-out accuracy against runs per peer, using full peers over TCP. It compares gossiping peers, isolated peers and one control peer that receives
/// all outcomes of the gossiping peers. A new peer then joins the network and is restarted in isolation.
/// </summary>
internal static class CurvePart
{
    private const string Gossiping = "gossiping";
    private const string Isolated = "isolated";
    private const string Bytes = "bytes gossiped per run";
    private const string Quiet = "s until models converge";
    private const string InOnePlace = "centralized";
    private const int EvaluatedPeers = 4;
    private const int IsolatedPeers = 2;
    private const double MostOfIt = 0.98;
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(30);

    public static async Task<LearnPart> RunAsync(LearnSettings settings, Action<string> tell, CancellationToken cancellationToken)
    {
        var curves = new CurveTable([Gossiping, Isolated, InOnePlace]);
        var costs = new CurveTable([Bytes, Quiet]);
        var joined = new List<Joining>();
        for (var seed = 1; seed <= settings.Seeds; seed++)
        {
            await SharedAsync(settings, seed, curves, costs, joined, tell, cancellationToken);
            await AloneAsync(settings, seed, curves, tell, cancellationToken);
        }

        return Report(settings, curves, costs, joined);
    }

    private static async Task SharedAsync(
        LearnSettings settings,
        int seed,
        CurveTable curves,
        CurveTable costs,
        List<Joining> joined,
        Action<string> tell,
        CancellationToken cancellationToken
    )
    {
        var clock = Stopwatch.StartNew();
        await using var network = await LearnNetwork.StartAsync(settings, seed, settings.Peers, 0, cancellationToken);
        await using var control = await LearnNetwork.StartAsync(settings, seed, 1, 0, cancellationToken);
        tell($"seed {seed}: {settings.Peers} peers discovered each other's tools in {clock.Elapsed.TotalSeconds:0} s");
        var lived = new ConcurrentQueue<BanditRun>();
        var done = 0;
        foreach (var look in settings.Checkpoints)
        {
            var before = network.GossipBytes;
            clock.Restart();
            var recorded = Math.Clamp(settings.Recorded - done, 0, look - done);
            await network.RunAsync(recorded, Recorder(network, lived, record: true, cancellationToken), cancellationToken);
            await network.RunAsync(look - done - recorded, Recorder(network, lived, record: false, cancellationToken), cancellationToken);
            var ran = clock.Elapsed;
            var quiet = await network.QuiesceAsync(cancellationToken)
                ?? throw new TimeoutException($"The peers' models did not converge after {look} runs.");
            while (lived.TryDequeue(out var run))
            {
                control.Peers[0].Observe(run.Query.Text, control.IdOf(run.Tool), run.Ok);
            }

            await network.WeighedAsync(cancellationToken);
            curves.Add(Gossiping, look, await network.AccuracyAsync(EvaluatedPeers, cancellationToken));
            curves.Add(InOnePlace, look, await control.AccuracyAsync(1, cancellationToken));
            costs.Add(Quiet, look, quiet.TotalSeconds);
            if (look > done)
            {
                costs.Add(Bytes, look, (network.GossipBytes - before) / ((double)(look - done) * settings.Peers));
            }

            tell(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"seed {seed}, {look} runs per peer in {ran.TotalSeconds:0.0} s: {curves.LastOf(look)}; {costs.LastOf(look)}"
                )
            );
            done = look;
        }

        joined.Add(await JoinAsync(network, curves.LastAt(Gossiping, done), cancellationToken));
        tell(string.Create(CultureInfo.InvariantCulture, $"seed {seed}: {joined[^1]}"));
    }

    private static async Task AloneAsync(LearnSettings settings, int seed, CurveTable curves, Action<string> tell, CancellationToken cancellationToken)
    {
        var alone = new List<LearnNetwork>();
        try
        {
            for (var i = 0; i < IsolatedPeers; i++)
            {
                alone.Add(await LearnNetwork.StartAsync(settings, seed, 1, i, cancellationToken));
            }

            var done = 0;
            foreach (var look in settings.Checkpoints)
            {
                var accuracies = await Task.WhenAll(
                    alone.Select(async network =>
                    {
                        await network.RunAsync(look - done, Recorder(network, [], record: false, cancellationToken), cancellationToken);
                        return await network.AccuracyAsync(1, cancellationToken);
                    })
                );
                curves.Add(Isolated, look, accuracies.Average());
                done = look;
            }

            tell(string.Create(CultureInfo.InvariantCulture, $"seed {seed}, {done} runs per peer: {curves.LastAt(Isolated, done):0.000} isolated"));
        }
        finally
        {
            foreach (var network in alone)
            {
                await network.DisposeAsync();
            }
        }
    }

    private static async Task<Joining> JoinAsync(LearnNetwork network, double ofNetwork, CancellationToken cancellationToken)
    {
        // // The peer has started, but has not dialed its bootstrap peers yet.
        var peer = await network.JoinAsync(cancellationToken);
        var clock = Stopwatch.StartNew();
        double accuracy;
        do
        {
            accuracy = (await network.EvaluateAsync(peer, cancellationToken)).Accuracy;
        } while (accuracy < MostOfIt * ofNetwork && clock.Elapsed < JoinTimeout);

        var took = clock.Elapsed;
        await peer.RestartAsync(alone: true, cancellationToken);
        var kept = (await network.EvaluateAsync(peer, cancellationToken)).Accuracy;
        return new Joining(took.TotalSeconds, accuracy / ofNetwork, kept / ofNetwork);
    }

    private static Func<int, BanditRun, Task> Recorder(
        LearnNetwork network,
        ConcurrentQueue<BanditRun> lived,
        bool record,
        CancellationToken cancellationToken
    ) =>
        (peer, run) =>
        {
            lived.Enqueue(run);
            if (record)
            {
                return network.Peers[peer].RecordAsync(run.Query, network.IdOf(run.Tool), run.Ok, cancellationToken);
            }

            network.Peers[peer].Observe(run.Query.Text, network.IdOf(run.Tool), run.Ok);
            return Task.CompletedTask;
        };

    private static LearnPart Report(LearnSettings settings, CurveTable curves, CurveTable costs, List<Joining> joined)
    {
        var runs = settings.Runs;
        var gossip = curves.At(Gossiping, runs).Mean;
        return new LearnPart(
            "curve",
            [
                curves.ToTable(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"Held-out top-1, {settings.Peers} full peers over TCP, {settings.Seeds} seeds; the first {settings.Recorded} runs are "
                            + $"recorded as trajectories, the rest are reported only to the matrix"
                    )
                ),
                costs.ToTable("Cost"),
                new LearnTable(
                    "A new peer joins without any runs of its own",
                    ["", "figure"],
                    [
                        [
                            $"s from startup to {MostOfIt:0%} of the network's accuracy (at most {JoinTimeout.TotalSeconds:0})",
                            Spread.Of(joined.Select(static j => j.Seconds)).ToString("0.0"),
                        ],
                        ["accuracy at that point, relative to the network", Spread.Of(joined.Select(static j => j.Share)).ToString()],
                        ["relative accuracy after a restart in isolation", Spread.Of(joined.Select(static j => j.Kept)).ToString()],
                    ]
                ),
            ],
            [
                new Figure($"{settings.Peers} peers, {runs} runs each: top-1", gossip, "", curves.At(InOnePlace, runs).Mean, InOnePlace, RatioAtLeast: 0.95),
                new Figure("top-1 compared with isolated peers", gossip, "", curves.At(Isolated, runs).Mean, Isolated, RatioAtLeast: 1.25),
                new Figure($"time for a new peer to reach {MostOfIt:0%} of the network's accuracy, slowest seed", joined.Max(static j => j.Seconds), "s", AtMost: 10),
                new Figure(
                    "relative accuracy after a restart in isolation, worst seed",
                    joined.Min(static j => j.Kept),
                    "",
                    1,
                    "the network",
                    RatioAtLeast: MostOfIt
                ),
                new Figure(Bytes, costs.At(Bytes, runs).Mean, "B"),
            ],
            [curves.ToPanel($"held-out top-1, {settings.Peers} peers")]
        );
    }

    /// <summary>The results of a peer that joined the network after training.</summary>
    private sealed record Joining(double Seconds, double Share, double Kept)
    {
        public override string ToString() =>
            string.Create(
                CultureInfo.InvariantCulture,
                $"a new peer has {Share:0.000} of the network's accuracy after {Seconds:0.0} s, and {Kept:0.000} after a restart in isolation"
            );
    }
}
