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
    private const string ConvergenceTime = "s until models converge";
    private const string Centralized = "centralized";
    private const int EvaluatedPeers = 4;
    private const int IsolatedPeers = 2;
    private const double CatchUpThreshold = 0.98;
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(30);

    public static async Task<LearnPart> RunAsync(LearnSettings settings, Action<string> progress, CancellationToken cancellationToken)
    {
        var curves = new CurveTable([Gossiping, Isolated, Centralized]);
        var costs = new CurveTable([Bytes, ConvergenceTime]);
        var joined = new List<JoinResult>();
        for (var seed = 1; seed <= settings.Seeds; seed++)
        {
            await RunGossipingAsync(settings, seed, curves, costs, joined, progress, cancellationToken);
            await RunIsolatedAsync(settings, seed, curves, progress, cancellationToken);
        }

        return CreateReport(settings, curves, costs, joined);
    }

    private static async Task RunGossipingAsync(
        LearnSettings settings,
        int seed,
        CurveTable curves,
        CurveTable costs,
        List<JoinResult> joined,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        var clock = Stopwatch.StartNew();
        await using var network = await LearnNetwork.StartAsync(settings, seed, settings.Peers, 0, cancellationToken);
        await using var control = await LearnNetwork.StartAsync(settings, seed, 1, 0, cancellationToken);
        progress($"seed {seed}: {settings.Peers} peers discovered each other's tools in {clock.Elapsed.TotalSeconds:0} s");
        var outcomes = new ConcurrentQueue<BanditRun>();
        var done = 0;
        foreach (var checkpoint in settings.Checkpoints)
        {
            var before = network.GossipBytes;
            clock.Restart();
            var recorded = Math.Clamp(settings.Recorded - done, 0, checkpoint - done);
            await network.RunAsync(recorded, CreateRecorder(network, outcomes, record: true, cancellationToken), cancellationToken);
            await network.RunAsync(checkpoint - done - recorded, CreateRecorder(network, outcomes, record: false, cancellationToken), cancellationToken);
            var ran = clock.Elapsed;
            var convergence = await network.WaitForConvergenceAsync(cancellationToken)
                ?? throw new TimeoutException($"The peers' models did not converge after {checkpoint} runs.");
            while (outcomes.TryDequeue(out var run))
            {
                control.Peers[0].Observe(run.Query.Text, control.GetToolId(run.Tool), run.Ok);
            }

            curves.Add(Gossiping, checkpoint, await network.GetMeanAccuracyAsync(EvaluatedPeers, cancellationToken));
            curves.Add(Centralized, checkpoint, await control.GetMeanAccuracyAsync(1, cancellationToken));
            costs.Add(ConvergenceTime, checkpoint, convergence.TotalSeconds);
            if (checkpoint > done)
            {
                costs.Add(Bytes, checkpoint, (network.GossipBytes - before) / ((double)(checkpoint - done) * settings.Peers));
            }

            progress(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"seed {seed}, {checkpoint} runs per peer in {ran.TotalSeconds:0.0} s: {curves.FormatLatest(checkpoint)}; {costs.FormatLatest(checkpoint)}"
                )
            );
            done = checkpoint;
        }

        joined.Add(await JoinAsync(network, curves.GetLatest(Gossiping, done), cancellationToken));
        progress(string.Create(CultureInfo.InvariantCulture, $"seed {seed}: {joined[^1]}"));
    }

    private static async Task RunIsolatedAsync(
        LearnSettings settings,
        int seed,
        CurveTable curves,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        var alone = new List<LearnNetwork>();
        try
        {
            for (var i = 0; i < IsolatedPeers; i++)
            {
                alone.Add(await LearnNetwork.StartAsync(settings, seed, 1, i, cancellationToken));
            }

            var done = 0;
            foreach (var checkpoint in settings.Checkpoints)
            {
                var accuracies = await Task.WhenAll(
                    alone.Select(async network =>
                    {
                        await network.RunAsync(checkpoint - done, CreateRecorder(network, [], record: false, cancellationToken), cancellationToken);
                        return await network.GetMeanAccuracyAsync(1, cancellationToken);
                    })
                );
                curves.Add(Isolated, checkpoint, accuracies.Average());
                done = checkpoint;
            }

            progress(string.Create(CultureInfo.InvariantCulture, $"seed {seed}, {done} runs per peer: {curves.GetLatest(Isolated, done):0.000} isolated"));
        }
        finally
        {
            foreach (var network in alone)
            {
                await network.DisposeAsync();
            }
        }
    }

    private static async Task<JoinResult> JoinAsync(LearnNetwork network, double networkAccuracy, CancellationToken cancellationToken)
    {
        // The peer has started, but has not dialed its bootstrap peers yet.
        var peer = await network.JoinAsync(cancellationToken);
        var clock = Stopwatch.StartNew();
        double accuracy;
        do
        {
            accuracy = (await network.EvaluateAsync(peer, cancellationToken)).Accuracy;
        } while (accuracy < CatchUpThreshold * networkAccuracy && clock.Elapsed < JoinTimeout);

        var took = clock.Elapsed;
        await peer.RestartAsync(isIsolated: true, cancellationToken);
        var accuracyAfterRestart = (await network.EvaluateAsync(peer, cancellationToken)).Accuracy;
        return new JoinResult(took.TotalSeconds, accuracy / networkAccuracy, accuracyAfterRestart / networkAccuracy);
    }

    private static Func<int, BanditRun, Task> CreateRecorder(
        LearnNetwork network,
        ConcurrentQueue<BanditRun> outcomes,
        bool record,
        CancellationToken cancellationToken
    ) =>
        (peer, run) =>
        {
            outcomes.Enqueue(run);
            if (record)
            {
                return network.Peers[peer].RecordAsync(run.Query, network.GetToolId(run.Tool), run.Ok, cancellationToken);
            }

            network.Peers[peer].Observe(run.Query.Text, network.GetToolId(run.Tool), run.Ok);
            return Task.CompletedTask;
        };

    private static LearnPart CreateReport(LearnSettings settings, CurveTable curves, CurveTable costs, List<JoinResult> joined)
    {
        var runs = settings.Runs;
        var gossip = curves.GetSpread(Gossiping, runs).Mean;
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
                            $"s from startup to {CatchUpThreshold:0%} of the network's accuracy (at most {JoinTimeout.TotalSeconds:0})",
                            Spread.FromValues(joined.Select(static j => j.Seconds)).ToString("0.0"),
                        ],
                        ["accuracy at that point, relative to the network", Spread.FromValues(joined.Select(static j => j.RelativeAccuracy)).ToString()],
                        [
                            "relative accuracy after a restart in isolation",
                            Spread.FromValues(joined.Select(static j => j.RelativeAccuracyAfterRestart)).ToString(),
                        ],
                    ]
                ),
            ],
            [
                new Figure(
                    $"{settings.Peers} peers, {runs} runs each: top-1",
                    gossip,
                    "",
                    curves.GetSpread(Centralized, runs).Mean,
                    Centralized,
                    RatioAtLeast: 0.95
                ),
                new Figure($"top-1 with up to {settings.Tries} tries", gossip, "", AtLeast: settings.Tries < 3 ? 0.60 : 0.65),
                new Figure("top-1 compared with isolated peers", gossip, "", curves.GetSpread(Isolated, runs).Mean, Isolated, RatioAtLeast: 1.25),
                new Figure(
                    $"time for a new peer to reach {CatchUpThreshold:0%} of the network's accuracy, slowest seed",
                    joined.Max(static j => j.Seconds),
                    "s",
                    AtMost: 10
                ),
                new Figure(
                    "relative accuracy after a restart in isolation, worst seed",
                    joined.Min(static j => j.RelativeAccuracyAfterRestart),
                    "",
                    1,
                    "the network",
                    RatioAtLeast: CatchUpThreshold
                ),
                new Figure(Bytes, costs.GetSpread(Bytes, runs).Mean, "B"),
            ],
            [curves.ToPanel($"held-out top-1, {settings.Peers} peers")]
        );
    }

    /// <summary>The results of a peer that joined the network after training.</summary>
    private sealed record JoinResult(double Seconds, double RelativeAccuracy, double RelativeAccuracyAfterRestart)
    {
        public override string ToString() =>
            string.Create(
                CultureInfo.InvariantCulture,
                $"a new peer has {RelativeAccuracy:0.000} of the network's accuracy after {Seconds:0.0} s, and "
                    + $"{RelativeAccuracyAfterRestart:0.000} after a restart in isolation"
            );
    }
}
