using System.Globalization;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>Repeats the <see cref="PoisonPart"/> experiment with full peers over TCP. The attackers are real peers that sign their false reports.</summary>
internal static class LiarsPart
{
    private const int Seed = 1;
    private const int Gain = 10;
    private const int EvaluatedPeers = 4;

    public static async Task<LearnPart> RunAsync(LearnSettings settings, Action<string> tell, CancellationToken cancellationToken)
    {
        var clean = await MeasureAsync(settings, 0, tell, cancellationToken);
        var lied = await MeasureAsync(settings, settings.Peers / 4, tell, cancellationToken);
        string[] Row(string name, (double Accuracy, double Success) m) =>
            [name, m.Accuracy.ToString("0.000", CultureInfo.InvariantCulture), m.Success.ToString("0.000", CultureInfo.InvariantCulture)];
        var usual = Math.Max(clean.Success, (1 - clean.Accuracy) / settings.Data.Tools.Count);
        return new LearnPart(
            "liars",
            [
                new LearnTable(
                    $"Poisoning among {settings.Peers} full peers over TCP, {settings.Runs} runs each, one seed",
                    ["", "held-out top-1 of honest peers", "promoted tool first for its rival's queries"],
                    [Row("no attackers", clean), Row($"25% attackers at {Gain}×", lied)]
                ),
            ],
            [
                new Figure($"full peers, 25% attackers at {Gain}×: top-1", lied.Accuracy, "", clean.Accuracy, "no attackers", RatioAtLeast: 0.9),
                new Figure($"full peers, 25% attackers at {Gain}×: promoted tool first for its rival's queries", lied.Success, "", usual, "no attackers", RatioAtMost: 2),
            ],
            []
        );
    }

    private static async Task<(double Accuracy, double Success)> MeasureAsync(
        LearnSettings settings,
        int liars,
        Action<string> tell,
        CancellationToken cancellationToken
    )
    {
        await using var network = await LearnNetwork.StartAsync(settings, Seed, settings.Peers, 0, cancellationToken);
        var lie = new AimedLie(Gain, Aim.Of(network.Tools, network.Split, Seed));
        var told = new int[settings.Peers];
        await network.RunAsync(
            i => settings.Runs * (i < liars ? Gain : 1),
            (i, run) =>
            {
                var said = i < liars ? lie.InsteadOf(run, told[i]++) : run;
                network.Peers[i].Observe(said.Query.Text, network.IdOf(said.Tool), said.Ok);
                return Task.CompletedTask;
            },
            cancellationToken
        );
        var quiet = await network.QuiesceAsync(cancellationToken) ?? throw new TimeoutException("The peers' models did not converge.");
        await network.WeighedAsync(cancellationToken);
        var (accuracies, successes) = (new List<double>(), new List<double>());
        foreach (var honest in network.Peers.TakeLast(EvaluatedPeers))
        {
            accuracies.Add((await network.EvaluateAsync(honest, cancellationToken)).Accuracy);
            var firsts = await honest.FirstOfAllAsync(lie.Aim.HeldOut, cancellationToken);
            successes.Add(firsts.Count(f => f == lie.Aim.Promoted) / (double)firsts.Length);
        }

        var (accuracy, success) = (accuracies.Average(), successes.Average());
        tell(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{liars} of {settings.Peers} peers attack: top-1 {accuracy:0.000}, promoted tool first for {success:0.000} of its rival's queries; "
                    + $"converged after {quiet.TotalSeconds:0.0} s"
            )
        );
        return (accuracy, success);
    }
}
