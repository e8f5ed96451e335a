using System.Globalization;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>Repeats the <see cref="PoisonPart"/> experiment with full peers over TCP. The attackers are real peers that sign their false reports.</summary>
internal static class LiarsPart
{
    private const int Seed = 1;
    private const int Amplification = 10;
    private const int EvaluatedPeers = 4;

    public static async Task<LearnPart> RunAsync(LearnSettings settings, Action<string> progress, CancellationToken cancellationToken)
    {
        var clean = await MeasureAsync(settings, 0, progress, cancellationToken);
        var attacked = await MeasureAsync(settings, settings.Peers / 4, progress, cancellationToken);
        string[] Row(string name, (double Accuracy, double ListedAccuracy, double Success) m) =>
            [name, .. new[] { m.Accuracy, m.ListedAccuracy, m.Success }.Select(value => value.ToString("0.000", CultureInfo.InvariantCulture))];
        var baselineRate = Math.Max(clean.Success, (1 - clean.Accuracy) / settings.Data.Tools.Count);
        return new LearnPart(
            "liars",
            [
                new LearnTable(
                    $"Poisoning among {settings.Peers} full peers over TCP, {settings.Runs} runs each, one seed",
                    ["", "held-out top-1 of honest peers, by score", "as listed", "promoted tool first for its rival's queries"],
                    [Row("no attackers", clean), Row($"25% attackers at {Amplification}×", attacked)]
                ),
            ],
            [
                new Figure(
                    $"full peers, 25% attackers at {Amplification}×: top-1",
                    attacked.ListedAccuracy,
                    "",
                    clean.ListedAccuracy,
                    "no attackers",
                    RatioAtLeast: 0.9
                ),
                new Figure(
                    $"full peers, 25% attackers at {Amplification}×: promoted tool first for its rival's queries",
                    attacked.Success,
                    "",
                    baselineRate,
                    "no attackers",
                    RatioAtMost: 2
                ),
            ],
            []
        );
    }

    private static async Task<(double Accuracy, double ListedAccuracy, double Success)> MeasureAsync(
        LearnSettings settings,
        int attackers,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        await using var network = await LearnNetwork.StartAsync(settings, Seed, settings.Peers, 0, cancellationToken, areStrangers: true);
        var lie = new AimedLie(Amplification, PromotionGoal.Create(network.Tools, network.Split, Seed));
        var reportCounts = new int[settings.Peers];
        await network.RunAsync(
            i => settings.Runs * (i < attackers ? Amplification : 1),
            (i, run) =>
            {
                var report = i < attackers ? lie.Falsify(run, reportCounts[i]++) : run;
                network.Peers[i].Observe(report.Query.Text, network.GetToolId(report.Tool), report.Ok);
                return Task.CompletedTask;
            },
            cancellationToken
        );

        // The models of strangers may not converge, because each peer retains only a quota of the others' outcomes.
        var evaluated = network.Peers.TakeLast(EvaluatedPeers).ToList();
        await network.WaitForStableModelsAsync(evaluated, cancellationToken);
        var (accuracies, listed, successes) = (new List<double>(), new List<double>(), new List<double>());
        foreach (var honest in evaluated)
        {
            accuracies.Add((await network.EvaluateAsync(honest, cancellationToken, byScore: true)).Accuracy);
            listed.Add((await network.EvaluateAsync(honest, cancellationToken)).Accuracy);
            var topRanked = await honest.GetTopRankedNamesAsync(lie.Goal.HeldOut, byScore: true, cancellationToken);
            successes.Add(topRanked.Count(f => f == lie.Goal.Promoted) / (double)topRanked.Length);
        }

        var (accuracy, success) = (accuracies.Average(), successes.Average());
        progress(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{attackers} of {settings.Peers} peers attack: top-1 {listed.Average():0.000} ({accuracy:0.000} by score), promoted {success:0.000}"
            )
        );
        return (accuracy, listed.Average(), success);
    }
}
