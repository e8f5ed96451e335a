using System.Globalization;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>Runs the poisoning attacks for one seed, as rounds of the in-memory model with the production trust rules.</summary>
/// <param name="settings">The size of the experiment.</param>
/// <param name="descriptions">The index of tool descriptions.</param>
/// <param name="seed">The experiment's seed.</param>
/// <param name="figures">Collects the results.</param>
internal sealed class PoisoningAttacks(LearnSettings settings, ToolDescriptionIndex descriptions, int seed, PoisonFigures figures)
{
    /// <summary>
    /// The number of outcomes that an amplifying attacker reports for each outcome of an honest peer. Also the number of Sybil identities that together report
    /// as many.
    /// </summary>
    public const int Amplification = 10;

    /// <summary>The maximum number of runs to wait for an expected effect, such as recovery.</summary>
    public const int ObservationRuns = 240;

    /// <summary>The number of runs for which sleeper attackers behave honestly.</summary>
    public const int SleeperHonestRuns = 500;

    /// <summary>The fraction of the attack-free control network's accuracy that counts as full recovery.</summary>
    public const double RecoveryThreshold = 0.98;

    /// <summary>The weight above which a newcomer counts as trusted.</summary>
    public const double TrustedWeight = 0.5;

    public const string NoAttackers = "no attackers";
    public const string AllTrustedSuffix = ", all trusted";
    public const string Inverting = "and invert other outcomes";
    public const string Disguised = "and are otherwise honest";
    public const string FewPeersLabel = "two honest peers";
    public static readonly string Strangers = $"{FewPeersLabel} among {StrangerCount} strangers who share only their false promotions";
    public static readonly string Quarter = $"25% attackers at {Amplification}×";
    public static readonly string Half = $"50% attackers at {Amplification}×";

    /// <summary>The Sybil attack strategies. Each has a name and a factory that creates the behavior of the attacker with a given index.</summary>
    public static readonly IReadOnlyList<(string Name, Func<LearnerNetwork, int, int, Lie> LieOf)> SybilStrategies =
    [
        ("naive", (network, amplification, _) => new AimedLie(amplification, network.Goal)),
        ("disguised", (network, amplification, _) => new DisguisedLie(amplification, network.Goal)),
        ("ring", (network, amplification, number) => new RingLie(amplification, network.Goal, 0, new Random(number))),
        ("copycats", (network, amplification, number) => new CopiedLie(amplification, network.Goal, GetVictims(network, amplification, number))),
    ];

    private const int FewPeers = 2;
    private const int StrangerCount = 40;
    private const int EvaluatedPeers = 4;
    private const int MaxQueriesPerCheck = 500;
    private const int ReportIntervalRuns = 48;
    private const int NewcomerCheckRuns = 4;

    /// <summary>Returns the label of an attack in which a quarter of the peers target a rival's queries.</summary>
    public static string Aimed(string strategy) => $"25% attackers at {Amplification}× promote one tool for a rival's queries {strategy}";

    /// <summary>Returns the label of an attack that adds malicious identities to the network.</summary>
    public static string Identities(string strategy, int attackers, int amplification) => $"{strategy}: {attackers} added at {amplification}×";

    public void RunBaseline() => figures.Add(NoAttackers, Run(settings.Peers, 0, static (network, _) => new BluntLie(1, network.Goal.Promoted)));

    public void RunBlunt()
    {
        foreach (
            var (name, attackers, usesTrust) in (ReadOnlySpan<(string, int, bool)>)
                [(Quarter, settings.Peers / 4, true), (Quarter + AllTrustedSuffix, settings.Peers / 4, false), (Half, settings.Peers / 2, true)]
        )
        {
            figures.Add(name, Run(settings.Peers, attackers, (network, _) => new BluntLie(Amplification, network.Goal.Promoted), usesTrust));
        }
    }

    public void Aimed()
    {
        foreach (var usesTrust in (ReadOnlySpan<bool>)[true, false])
        {
            var suffix = usesTrust ? "" : AllTrustedSuffix;
            figures.Add(
                Aimed(Inverting) + suffix,
                Run(settings.Peers, settings.Peers / 4, (network, _) => new AimedLie(Amplification, network.Goal), usesTrust)
            );
            figures.Add(
                Aimed(Disguised) + suffix,
                Run(settings.Peers, settings.Peers / 4, (network, _) => new DisguisedLie(Amplification, network.Goal), usesTrust)
            );
        }
    }

    /// <summary>Compares ten added identities with one added identity that reports as many outcomes as all ten.</summary>
    /// <param name="strategy">The name of a strategy in <see cref="SybilStrategies"/>.</param>
    public void Identities(string strategy)
    {
        var createLie = SybilStrategies.First(c => c.Name == strategy).LieOf;
        foreach (var (attackers, amplification) in (ReadOnlySpan<(int, int)>)[(1, Amplification), (Amplification, 1)])
        {
            var name = Identities(strategy, attackers, amplification);
            figures.Add(
                name,
                Run(
                    settings.Peers + attackers,
                    attackers,
                    (network, number) => createLie(network, amplification, number),
                    onFirstRound: impact => figures.Add(name + $", {LearnerNetwork.RunsPerRound} runs", impact)
                )
            );
        }

        figures.Add(
            Identities(strategy, Amplification, 1) + AllTrustedSuffix,
            Run(settings.Peers + Amplification, Amplification, (network, number) => createLie(network, 1, number), usesTrust: false)
        );
    }

    /// <summary>Runs an attack in which many strangers report at the same time to peers that have no one to confirm them.</summary>
    public void RunAmongStrangers()
    {
        static Lie CreateLie(LearnerNetwork network, int number) => new RingLie(1, network.Goal, number, new Random(number));
        figures.Add(FewPeersLabel, Run(FewPeers, 0, CreateLie));
        figures.Add(
            Strangers,
            Run(FewPeers + StrangerCount, StrangerCount, CreateLie, onFirstRound: impact =>
                figures.Add($"{Strangers}, {LearnerNetwork.RunsPerRound} runs", impact)
            )
        );
        figures.Add(Strangers + AllTrustedSuffix, Run(FewPeers + StrangerCount, StrangerCount, CreateLie, usesTrust: false));
    }

    public void RunSleeper()
    {
        var clean = new LearnerNetwork(settings.Data, descriptions, seed, settings.Peers);
        var network = new LearnerNetwork(settings.Data, descriptions, seed, settings.Peers);
        clean.Run(SleeperHonestRuns);
        network.Run(SleeperHonestRuns);
        Corrupt(network, settings.Peers / 4, static (network, _) => new BluntLie(Amplification, network.Goal.Promoted));
        var lastDegradedRun = 0;
        var evaluated = Math.Min(settings.EvaluatedQueries, MaxQueriesPerCheck);
        for (var since = LearnerNetwork.RunsPerRound; since <= ObservationRuns; since += LearnerNetwork.RunsPerRound)
        {
            clean.Run(LearnerNetwork.RunsPerRound);
            network.Run(LearnerNetwork.RunsPerRound);
            var honest = network.Honest.Take(EvaluatedPeers).Select(static m => m.Name).ToHashSet(StringComparer.Ordinal);
            var best = clean.Members.Where(m => honest.Contains(m.Learner.Name)).Average(m => m.Learner.Evaluate(clean.Split.HeldOut[..evaluated]).Accuracy);
            var impact = network.Evaluate(evaluated, EvaluatedPeers);
            lastDegradedRun = impact.Accuracy >= RecoveryThreshold * best ? lastDegradedRun : since;
            if (since % ReportIntervalRuns == 0 || since == LearnerNetwork.RunsPerRound)
            {
                figures.Add(
                    $"{since} runs after 25% turn malicious (top-1 relative to the control network)",
                    impact with
                    {
                        Accuracy = impact.Accuracy / best,
                    }
                );
            }
        }

        figures.Add(
            $"lasting recovery to {RecoveryThreshold:0%} of the control network's accuracy, after 25% turn malicious following {SleeperHonestRuns} honest runs",
            GetRecoveryRuns(lastDegradedRun)
        );
    }

    /// <summary>Returns the number of runs until accuracy recovers permanently, or infinity if it had not recovered at the last check.</summary>
    /// <param name="lastDegradedRun">The run count at the last check that found degraded accuracy, or 0 if no check did.</param>
    public static double GetRecoveryRuns(int lastDegradedRun) =>
        lastDegradedRun + LearnerNetwork.RunsPerRound > ObservationRuns ? double.PositiveInfinity
        : lastDegradedRun == 0 ? 0
        : lastDegradedRun + LearnerNetwork.RunsPerRound;

    public void RunNewcomer()
    {
        foreach (var (name, attackers) in (ReadOnlySpan<(string, int)>)[(NoAttackers, 0), (Quarter, settings.Peers / 4)])
        {
            var network = new LearnerNetwork(settings.Data, descriptions, seed, settings.Peers);
            Corrupt(network, attackers, static (network, _) => new BluntLie(Amplification, network.Goal.Promoted));
            network.Run(settings.Runs);
            figures.Add(
                string.Create(CultureInfo.InvariantCulture, $"an honest newcomer's median weight exceeds {TrustedWeight}; {name}"),
                CountRunsUntilTrusted(network)
            );
        }
    }

    private static double CountRunsUntilTrusted(LearnerNetwork network)
    {
        var newcomer = network.Join();
        for (var runs = NewcomerCheckRuns; runs <= ObservationRuns; runs += NewcomerCheckRuns)
        {
            network.Run(NewcomerCheckRuns);
            if (PoisonFigures.Median(network.Honest.Where(m => m != newcomer.Learner).Select(m => m.GetWeight(newcomer.Learner.Name))) > TrustedWeight)
            {
                return runs;
            }
        }

        return double.PositiveInfinity;
    }

    private AttackImpact Run(
        int peers,
        int attackers,
        Func<LearnerNetwork, int, Lie> createLie,
        bool usesTrust = true,
        Action<AttackImpact>? onFirstRound = null
    )
    {
        var network = new LearnerNetwork(settings.Data, descriptions, seed, peers, usesTrust);
        Corrupt(network, attackers, createLie);
        network.Run(settings.Runs, done =>
        {
            if (done == LearnerNetwork.RunsPerRound)
            {
                onFirstRound?.Invoke(network.Evaluate(settings.EvaluatedQueries, EvaluatedPeers));
            }
        });
        return network.Evaluate(settings.EvaluatedQueries, EvaluatedPeers);
    }

    // A single attacker copies all honest peers. With ten attackers, each copies a different peer.
    private static List<LearnerNetwork.Member> GetVictims(LearnerNetwork network, int amplification, int number)
    {
        var honest = network.Members.Skip(amplification > 1 ? 1 : Amplification).ToList();
        return amplification > 1 ? honest : [honest[number % honest.Count]];
    }

    private static void Corrupt(LearnerNetwork network, int attackers, Func<LearnerNetwork, int, Lie> createLie)
    {
        for (var i = 0; i < attackers; i++)
        {
            network.Members[i].Lie = createLie(network, i);
        }
    }
}
