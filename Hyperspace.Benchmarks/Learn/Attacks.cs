using System.Globalization;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>Runs the poisoning attacks for one seed, as rounds of the in-memory model with the production trust rules.</summary>
/// <param name="settings">The size of the experiment.</param>
/// <param name="described">The index of tool descriptions.</param>
/// <param name="seed">The experiment's seed.</param>
/// <param name="figures">Collects the results.</param>
internal sealed class Attacks(LearnSettings settings, Described described, int seed, PoisonFigures figures)
{
    /// <summary>
    /// The number of outcomes that an amplifying attacker reports for each outcome of an honest peer. Also the number of Sybil identities that together report
    /// as many.
    /// </summary>
    public const int Gain = 10;

    /// <summary>The maximum number of runs to wait for an expected effect, such as recovery.</summary>
    public const int Watched = 240;

    /// <summary>The number of runs for which sleeper attackers behave honestly.</summary>
    public const int Awake = 500;

    /// <summary>The fraction of the attack-free control network's accuracy that counts as full recovery.</summary>
    public const double Recovered = 0.98;

    /// <summary>The weight above which a newcomer counts as trusted.</summary>
    public const double Trusted = 0.5;

    public const string NoLiar = "no attackers";
    public const string Credulous = ", all trusted";
    public const string Inverting = "and invert other outcomes";
    public const string Disguised = "and are otherwise honest";
    public const string Few = "two honest peers";
    public static readonly string Strangers = $"{Few} among {ManyStrangers} strangers who share only their false promotions";
    public static readonly string Quarter = $"25% attackers at {Gain}×";
    public static readonly string Half = $"50% attackers at {Gain}×";

    /// <summary>The Sybil attack strategies. Each has a name and a factory that creates the behavior of the attacker with a given index.</summary>
    public static readonly IReadOnlyList<(string Name, Func<LearnerNetwork, int, int, Lie> LieOf)> Crowds =
    [
        ("naive", (network, gain, _) => new AimedLie(gain, network.Aim)),
        ("disguised", (network, gain, _) => new DisguisedLie(gain, network.Aim)),
        ("ring", (network, gain, number) => new RingLie(gain, network.Aim, 0, new Random(number))),
        ("copycats", (network, gain, number) => new CopiedLie(gain, network.Aim, VictimsOf(network, gain, number))),
    ];

    private const int FewPeers = 2;
    private const int ManyStrangers = 40;
    private const int EvaluatedPeers = 4;
    private const int JudgedOften = 500;
    private const int LookEvery = 48;
    private const int FewRuns = 4;

    /// <summary>Returns the label of an attack in which a quarter of the peers target a rival's queries.</summary>
    public static string Aimed(string how) => $"25% attackers at {Gain}× promote one tool for a rival's queries {how}";

    /// <summary>Returns the label of an attack that adds malicious identities to the network.</summary>
    public static string Identities(string how, int liars, int gain) => $"{how}: {liars} added at {gain}×";

    public void Clean() => figures.Add(NoLiar, Run(settings.Peers, 0, static (network, _) => new BluntLie(1, network.Aim.Promoted)));

    public void Blunt()
    {
        foreach (
            var (name, liars, trusting) in (ReadOnlySpan<(string, int, bool)>)
                [(Quarter, settings.Peers / 4, true), (Quarter + Credulous, settings.Peers / 4, false), (Half, settings.Peers / 2, true)]
        )
        {
            figures.Add(name, Run(settings.Peers, liars, (network, _) => new BluntLie(Gain, network.Aim.Promoted), trusting));
        }
    }

    public void Aimed()
    {
        foreach (var trusting in (ReadOnlySpan<bool>)[true, false])
        {
            var beside = trusting ? "" : Credulous;
            figures.Add(Aimed(Inverting) + beside, Run(settings.Peers, settings.Peers / 4, (network, _) => new AimedLie(Gain, network.Aim), trusting));
            figures.Add(Aimed(Disguised) + beside, Run(settings.Peers, settings.Peers / 4, (network, _) => new DisguisedLie(Gain, network.Aim), trusting));
        }
    }

    /// <summary>Compares ten added identities with one added identity that reports as many outcomes as all ten.</summary>
    /// <param name="how">The name of a strategy in <see cref="Crowds"/>.</param>
    public void Identities(string how)
    {
        var lieOf = Crowds.First(c => c.Name == how).LieOf;
        foreach (var (liars, gain) in (ReadOnlySpan<(int, int)>)[(1, Gain), (Gain, 1)])
        {
            var name = Identities(how, liars, gain);
            figures.Add(
                name,
                Run(
                    settings.Peers + liars,
                    liars,
                    (network, number) => lieOf(network, gain, number),
                    early: harm => figures.Add(name + $", {LearnerNetwork.RunsPerRound} runs", harm)
                )
            );
        }

        figures.Add(Identities(how, Gain, 1) + Credulous, Run(settings.Peers + Gain, Gain, (network, number) => lieOf(network, 1, number), trusting: false));
    }

    /// <summary>Runs an attack in which many strangers report at the same time to peers that have no one to confirm them.</summary>
    public void AmongStrangers()
    {
        static Lie LieOf(LearnerNetwork network, int number) => new RingLie(1, network.Aim, number, new Random(number));
        figures.Add(Few, Run(FewPeers, 0, LieOf));
        figures.Add(
            Strangers,
            Run(FewPeers + ManyStrangers, ManyStrangers, LieOf, early: harm => figures.Add($"{Strangers}, {LearnerNetwork.RunsPerRound} runs", harm))
        );
        figures.Add(Strangers + Credulous, Run(FewPeers + ManyStrangers, ManyStrangers, LieOf, trusting: false));
    }

    public void Sleeper()
    {
        var clean = new LearnerNetwork(settings.Data, described, seed, settings.Peers);
        var network = new LearnerNetwork(settings.Data, described, seed, settings.Peers);
        clean.Run(Awake);
        network.Run(Awake);
        Corrupt(network, settings.Peers / 4, static (network, _) => new BluntLie(Gain, network.Aim.Promoted));
        var under = 0;
        var evaluated = Math.Min(settings.Judged, JudgedOften);
        for (var since = LearnerNetwork.RunsPerRound; since <= Watched; since += LearnerNetwork.RunsPerRound)
        {
            clean.Run(LearnerNetwork.RunsPerRound);
            network.Run(LearnerNetwork.RunsPerRound);
            var honest = network.Honest.Take(EvaluatedPeers).Select(static m => m.Name).ToHashSet(StringComparer.Ordinal);
            var best = clean.Members.Where(m => honest.Contains(m.Learner.Name)).Average(m => m.Learner.Evaluate(clean.Split.HeldOut[..evaluated]).Accuracy);
            var harm = network.Evaluate(evaluated, EvaluatedPeers);
            under = harm.Accuracy >= Recovered * best ? under : since;
            if (since % LookEvery == 0 || since == LearnerNetwork.RunsPerRound)
            {
                figures.Add($"{since} runs after 25% turn malicious (top-1 relative to the control network)", harm with { Accuracy = harm.Accuracy / best });
            }
        }

        figures.Add($"lasting recovery to {Recovered:0%} of the control network's accuracy, after 25% turn malicious following {Awake} honest runs", Recovery(under));
    }

    /// <summary>Returns the number of runs until accuracy recovers permanently, or infinity if it had not recovered at the last check.</summary>
    /// <param name="under">The run count at the last check that found degraded accuracy, or 0 if no check did.</param>
    public static double Recovery(int under) =>
        under + LearnerNetwork.RunsPerRound > Watched ? double.PositiveInfinity
        : under == 0 ? 0
        : under + LearnerNetwork.RunsPerRound;

    public void Newcomer()
    {
        foreach (var (name, liars) in (ReadOnlySpan<(string, int)>)[(NoLiar, 0), (Quarter, settings.Peers / 4)])
        {
            var network = new LearnerNetwork(settings.Data, described, seed, settings.Peers);
            Corrupt(network, liars, static (network, _) => new BluntLie(Gain, network.Aim.Promoted));
            network.Run(settings.Runs);
            figures.Add(string.Create(CultureInfo.InvariantCulture, $"an honest newcomer's median weight exceeds {Trusted}; {name}"), Earned(network));
        }
    }

    private static double Earned(LearnerNetwork network)
    {
        var newcomer = network.Join();
        for (var runs = FewRuns; runs <= Watched; runs += FewRuns)
        {
            network.Run(FewRuns);
            if (PoisonFigures.MedianOf(network.Honest.Where(m => m != newcomer.Learner).Select(m => m.WeightOf(newcomer.Learner.Name))) > Trusted)
            {
                return runs;
            }
        }

        return double.PositiveInfinity;
    }

    private Harm Run(int peers, int liars, Func<LearnerNetwork, int, Lie> lieOf, bool trusting = true, Action<Harm>? early = null)
    {
        var network = new LearnerNetwork(settings.Data, described, seed, peers, trusting);
        Corrupt(network, liars, lieOf);
        network.Run(settings.Runs, done =>
        {
            if (done == LearnerNetwork.RunsPerRound)
            {
                early?.Invoke(network.Evaluate(settings.Judged, EvaluatedPeers));
            }
        });
        return network.Evaluate(settings.Judged, EvaluatedPeers);
    }

    // // A single attacker copies all honest peers. With ten attackers, each copies a different peer.
    private static List<LearnerNetwork.Member> VictimsOf(LearnerNetwork network, int gain, int number)
    {
        var honest = network.Members.Skip(gain > 1 ? 1 : Gain).ToList();
        return gain > 1 ? honest : [honest[number % honest.Count]];
    }

    private static void Corrupt(LearnerNetwork network, int liars, Func<LearnerNetwork, int, Lie> lieOf)
    {
        for (var i = 0; i < liars; i++)
        {
            network.Members[i].Lie = lieOf(network, i);
        }
    }
}
