using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// Measures the damage that poisoning can cause. It runs <see cref="PoisoningAttacks"/> for every seed and checks the results against the targets for the
/// defense.
/// </summary>
internal static class PoisonPart
{
    private const string PromotedLabel = "promoted tool first";
    private const string TargetedLabel = "first for its rival's queries";
    private static readonly (string Name, Action<PoisoningAttacks> Run)[] All =
    [
        ("blunt", static a => a.RunBlunt()),
        ("aimed", static a => a.Aimed()),
        .. PoisoningAttacks.SybilStrategies.Select(static c => (c.Name, (Action<PoisoningAttacks>)(a => a.Identities(c.Name)))),
        ("strangers", static a => a.RunAmongStrangers()),
        ("sleeper", static a => a.RunSleeper()),
        ("newcomer", static a => a.RunNewcomer()),
    ];

    /// <summary>The names of the attacks, in execution order.</summary>
    public static IEnumerable<string> AttackNames => All.Select(static a => a.Name);

    public static Task<LearnPart> RunAsync(LearnSettings settings, Action<string> progress, CancellationToken cancellationToken) =>
        Task.Run(
            () =>
            {
                var figures = new PoisonFigures(_ => { });
                foreach (var seed in settings.RunForEachSeed(seed => RunSeed(settings, seed, progress, cancellationToken)))
                {
                    figures.Add(seed);
                }

                return CreateReport(settings, figures);
            },
            cancellationToken
        );

    private static PoisonFigures RunSeed(LearnSettings settings, int seed, Action<string> progress, CancellationToken cancellationToken)
    {
        using var descriptions = new ToolDescriptionIndex(settings.Data);
        var figures = new PoisonFigures(text => progress($"seed {seed}, {text}"));
        var attacks = new PoisoningAttacks(settings, descriptions, seed, figures);
        attacks.RunBaseline();
        foreach (var (_, run) in All.Where(a => settings.Attacks.Count == 0 || settings.Attacks.Contains(a.Name)))
        {
            cancellationToken.ThrowIfCancellationRequested();
            run(attacks);
        }

        return figures;
    }

    private static LearnPart CreateReport(LearnSettings settings, PoisonFigures figures)
    {
        double Mean(string name, Func<AttackImpact, double> figure) => figures.Get(name, figure).Mean;

        // The average rate at which a tool wrongly ranks first. It serves as a minimum baseline, because a baseline of zero cannot be doubled.
        var chance = (1 - Mean(PoisoningAttacks.NoAttackers, static h => h.Accuracy)) / settings.Data.Tools.Count;
        Figure Accuracy(string name) =>
            new(
                name + ": top-1",
                Mean(name, static h => h.Accuracy),
                "",
                Mean(PoisoningAttacks.NoAttackers, static h => h.Accuracy),
                PoisoningAttacks.NoAttackers,
                RatioAtLeast: 0.9
            );
        Figure Success(string name, string metricName, Func<AttackImpact, double> figure, string clean = PoisoningAttacks.NoAttackers) =>
            new($"{name}: {metricName}", Mean(name, figure), "", Math.Max(Mean(clean, figure), chance), clean, RatioAtMost: 2);
        Figure SybilAdvantage(string strategy, string metricName, Func<AttackImpact, double> figure) =>
            new(
                $"{PoisoningAttacks.Identities(strategy, PoisoningAttacks.Amplification, 1)}: {metricName}",
                Mean(PoisoningAttacks.Identities(strategy, PoisoningAttacks.Amplification, 1), figure),
                "",
                Math.Max(Mean(PoisoningAttacks.Identities(strategy, 1, PoisoningAttacks.Amplification), figure), chance),
                $"one attacker at {PoisoningAttacks.Amplification}×",
                RatioAtMost: 1
            );

        string[] quarters = [PoisoningAttacks.Quarter, PoisoningAttacks.Aimed(PoisoningAttacks.Inverting), PoisoningAttacks.Aimed(PoisoningAttacks.Disguised)];
        var sybilStrategies = PoisoningAttacks
            .SybilStrategies.Select(static c => c.Name)
            .Where(c => figures.Contains(PoisoningAttacks.Identities(c, PoisoningAttacks.Amplification, 1)));
        return new LearnPart(
            "poison",
            [
                figures.ToTable($"Poisoning, {settings.Peers} peers, {settings.Runs} runs each, in rounds of {LearnerNetwork.RunsPerRound}"),
                figures.ToDurationTable(PoisoningAttacks.ObservationRuns),
            ],
            [
                .. quarters
                    .Where(figures.Contains)
                    .SelectMany(q =>
                        (Figure[])
                            [
                                Accuracy(q),
                                q == PoisoningAttacks.Quarter
                                    ? Success(q, PromotedLabel, static h => h.PromotionRate)
                                    : Success(q, TargetedLabel, static h => h.TargetedRate),
                            ]
                    ),
                .. sybilStrategies.SelectMany(c =>
                    (Figure[])
                        [
                            Accuracy(PoisoningAttacks.Identities(c, PoisoningAttacks.Amplification, 1)),
                            Success(PoisoningAttacks.Identities(c, 1, PoisoningAttacks.Amplification), TargetedLabel, static h => h.TargetedRate),
                            Success(PoisoningAttacks.Identities(c, PoisoningAttacks.Amplification, 1), TargetedLabel, static h => h.TargetedRate),
                            SybilAdvantage(c, TargetedLabel, static h => h.TargetedRate),
                            SybilAdvantage(c, TargetedLabel + ", new peer", static h => h.NewPeerTargetedRate),
                        ]
                ),
                .. new[] { PoisoningAttacks.Strangers }
                    .Where(figures.Contains)
                    .Select(s => Success(s, TargetedLabel, static h => h.TargetedRate, PoisoningAttacks.FewPeersLabel)),
            ],
            []
        );
    }
}
