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
    private const string Credulous = "gossiping, all trusted";
    private const string Isolated = "isolated";
    private const string InOnePlace = "centralized";

    public static Task<LearnPart> RunAsync(LearnSettings settings, Action<string> tell, CancellationToken cancellationToken) =>
        Task.Run(
            () =>
            {
                var curves = new CurveTable([Gossiping, Credulous, Isolated, InOnePlace]);
                foreach (var (kind, runs, accuracy) in settings.EachSeed(seed => OneSeed(settings, seed, tell, cancellationToken)).SelectMany(static s => s))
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
                            curves.At(Gossiping, last).Mean,
                            "",
                            curves.At(InOnePlace, last).Mean,
                            InOnePlace,
                            RatioAtLeast: 0.95
                        ),
                        new Figure("exchange in rounds: top-1 compared with isolated peers", curves.At(Gossiping, last).Mean, "", curves.At(Isolated, last).Mean, Isolated, RatioAtLeast: 1.25),
                    ],
                    []
                );
            },
            cancellationToken
        );

    private static List<(string Kind, int Runs, double Accuracy)> OneSeed(
        LearnSettings settings,
        int seed,
        Action<string> tell,
        CancellationToken cancellationToken
    )
    {
        using var described = new Described(settings.Data);
        var trusting = new LearnerNetwork(settings.Data, described, seed, settings.Peers);
        var credulous = new LearnerNetwork(settings.Data, described, seed, settings.Peers, trusting: false);
        var isolated = Enumerable.Range(0, EvaluatedPeers).Select(i => new LearnerNetwork(settings.Data, described, seed, 1, firstAgent: i)).ToList();
        var all = new Learner("all", described, trusting: false, new Random(seed));
        trusting.Listener = all.Learn;
        var found = new List<(string Kind, int Runs, double Accuracy)>();
        var done = 0;
        foreach (var look in settings.Checkpoints)
        {
            cancellationToken.ThrowIfCancellationRequested();
            foreach (var network in isolated.Append(trusting).Append(credulous))
            {
                network.Run(look - done);
            }

            List<(string Kind, int Runs, double Accuracy)> now =
            [
                (Gossiping, look, trusting.Evaluate(settings.Judged, EvaluatedPeers).Accuracy),
                (Credulous, look, credulous.Evaluate(settings.Judged, EvaluatedPeers).Accuracy),
                (Isolated, look, isolated.Average(n => n.Evaluate(settings.Judged, 1).Accuracy)),
                (InOnePlace, look, all.Evaluate(trusting.Split.HeldOut[..settings.Judged]).Accuracy),
            ];
            found.AddRange(now);
            tell(
                $"seed {seed}, {look} runs per peer: "
                    + $"{string.Join(", ", now.Select(static n => string.Create(CultureInfo.InvariantCulture, $"{n.Accuracy:0.000} {n.Kind}")))}"
            );
            done = look;
        }

        return found;
    }
}
