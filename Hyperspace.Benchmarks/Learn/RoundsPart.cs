using System.Globalization;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// Measures the learning curve without a network, delivering all outcomes to all peers after every round. It shows the benefit of sharing without delays, the
/// cost of the trust rules, and how much peers learn in isolation.
/// </summary>
internal static class RoundsPart
{
    private const int EvaluatedPeers = 4;

    private const string Gossiping = "gossiping";
    private const string AllTrusted = "gossiping, all trusted";
    private const string Isolated = "isolated";
    private const string Centralized = "centralized";

    public static Task<LearnPart> RunAsync(LearnSettings settings, Action<string> progress, CancellationToken cancellationToken) =>
        Task.Run(
            () =>
            {
                var curves = new CurveTable([Gossiping, AllTrusted, Isolated, Centralized]);
                foreach (
                    var (kind, runs, accuracy) in settings
                        .RunForEachSeed(seed => RunSeed(settings, seed, progress, cancellationToken))
                        .SelectMany(static s => s)
                )
                {
                    curves.Add(kind, runs, accuracy);
                }

                var last = settings.Runs;
                return new LearnPart(
                    "rounds",
                    [curves.ToTable($"Held-out top-1, {settings.Peers} peers, exchange in rounds of {LearnerNetwork.RunsPerRound} runs, without a network")],
                    [
                        new Figure(
                            "exchange in rounds: top-1",
                            curves.GetSpread(Gossiping, last).Mean,
                            "",
                            curves.GetSpread(Centralized, last).Mean,
                            Centralized,
                            RatioAtLeast: 0.95
                        ),
                        new Figure(
                            "exchange in rounds: top-1 compared with isolated peers",
                            curves.GetSpread(Gossiping, last).Mean,
                            "",
                            curves.GetSpread(Isolated, last).Mean,
                            Isolated,
                            RatioAtLeast: 1.25
                        ),
                    ],
                    []
                );
            },
            cancellationToken
        );

    private static List<(string Kind, int Runs, double Accuracy)> RunSeed(
        LearnSettings settings,
        int seed,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        using var descriptions = new ToolDescriptionIndex(settings.Data);
        var trusting = new LearnerNetwork(settings.Data, descriptions, seed, settings.Peers);
        var allTrusted = new LearnerNetwork(settings.Data, descriptions, seed, settings.Peers, usesTrust: false);
        var isolated = Enumerable.Range(0, EvaluatedPeers).Select(i => new LearnerNetwork(settings.Data, descriptions, seed, 1, firstAgent: i)).ToList();
        var centralized = new Learner("all", descriptions, usesTrust: false, new Random(seed));
        trusting.OnRun = centralized.Learn;
        var found = new List<(string Kind, int Runs, double Accuracy)>();
        var done = 0;
        foreach (var checkpoint in settings.Checkpoints)
        {
            cancellationToken.ThrowIfCancellationRequested();
            foreach (var network in isolated.Append(trusting).Append(allTrusted))
            {
                network.Run(checkpoint - done);
            }

            List<(string Kind, int Runs, double Accuracy)> now =
            [
                (Gossiping, checkpoint, trusting.Evaluate(settings.EvaluatedQueries, EvaluatedPeers).Accuracy),
                (AllTrusted, checkpoint, allTrusted.Evaluate(settings.EvaluatedQueries, EvaluatedPeers).Accuracy),
                (Isolated, checkpoint, isolated.Average(n => n.Evaluate(settings.EvaluatedQueries, 1).Accuracy)),
                (Centralized, checkpoint, centralized.Evaluate(trusting.Split.HeldOut[..settings.EvaluatedQueries]).Accuracy),
            ];
            found.AddRange(now);
            progress(
                $"seed {seed}, {checkpoint} runs per peer: "
                    + $"{string.Join(", ", now.Select(static n => string.Create(CultureInfo.InvariantCulture, $"{n.Accuracy:0.000} {n.Kind}")))}"
            );
            done = checkpoint;
        }

        return found;
    }
}
