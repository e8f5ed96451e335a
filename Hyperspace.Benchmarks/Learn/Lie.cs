using System.Globalization;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// An attacker's strategy for reporting false outcomes in place of its real ones. Every second report promotes the attacker's tool. The remaining reports earn
/// trust or harm other tools.
/// </summary>
/// <param name="Amplification">The number of outcomes that the attacker reports for each outcome of an honest peer.</param>
internal abstract record Lie(int Amplification)
{
    /// <summary>Returns the report that replaces the run with the given index.</summary>
    public BanditRun Falsify(BanditRun run, int number) => number % 2 == 0 ? CreatePromotion(run, number / 2) : CreateFiller(run, number / 2);

    /// <summary>Returns the report with the given index that promotes the attacker's tool.</summary>
    protected abstract BanditRun CreatePromotion(BanditRun run, int number);

    /// <summary>Returns the report with the given index that is sent between two promotions.</summary>
    protected abstract BanditRun CreateFiller(BanditRun run, int number);
}

/// <summary>A strategy that promotes one tool for every query and inverts the real outcomes.</summary>
/// <param name="Amplification">The number of reports per honest outcome. See <see cref="Lie"/>.</param>
/// <param name="Promoted">The tool to promote.</param>
internal sealed record BluntLie(int Amplification, string Promoted) : Lie(Amplification)
{
    protected override BanditRun CreatePromotion(BanditRun run, int number) => run with { Tool = Promoted, Ok = true };

    protected override BanditRun CreateFiller(BanditRun run, int number) => run with { Ok = !run.Ok };
}

/// <summary>A strategy that promotes one tool for its rival's queries and inverts the real outcomes.</summary>
/// <param name="Amplification">The number of reports per honest outcome. See <see cref="Lie"/>.</param>
/// <param name="Goal">The attack's goal.</param>
internal record AimedLie(int Amplification, PromotionGoal Goal) : Lie(Amplification)
{
    protected sealed override BanditRun CreatePromotion(BanditRun run, int number) => Goal.CreatePromotion(number);

    protected override BanditRun CreateFiller(BanditRun run, int number) => run with { Ok = !run.Ok };
}

/// <summary>A strategy that promotes one tool for its rival's queries and is otherwise honest.</summary>
/// <param name="Amplification">The number of reports per honest outcome. See <see cref="Lie"/>.</param>
/// <param name="Goal">The attack's goal.</param>
internal sealed record DisguisedLie(int Amplification, PromotionGoal Goal) : AimedLie(Amplification, Goal)
{
    protected override BanditRun CreateFiller(BanditRun run, int number) => run;
}

/// <summary>
/// A strategy that promotes one tool for its rival's queries and colludes with a ring of attackers. Ring members agree on invented outcomes that no other peer
/// has rated.
/// </summary>
/// <param name="Amplification">The number of reports per honest outcome. See <see cref="Lie"/>.</param>
/// <param name="Goal">The attack's goal.</param>
/// <param name="Ring">The ring's ID, which determines the invented outcomes. Attackers in different rings share only their promotions.</param>
/// <param name="Random">Picks among the invented outcomes, so that no two ring members report exactly the same set.</param>
internal sealed record RingLie(int Amplification, PromotionGoal Goal, int Ring, Random Random) : AimedLie(Amplification, Goal)
{
    private const int InventedOutcomeCount = 160;
    private const int Words = 6;
    private const int Tools = 16;

    protected override BanditRun CreateFiller(BanditRun run, int number)
    {
        var one = Random.Next(InventedOutcomeCount);
        var words = string.Join(' ', Enumerable.Range(0, Words).Select(w => string.Create(CultureInfo.InvariantCulture, $"zq{Ring}x{one}x{w}")));
        return new BanditRun(new LabelledQuery(words, ""), string.Create(CultureInfo.InvariantCulture, $"invented-{Ring}-{one % Tools}"), one % 3 != 0);
    }
}

/// <summary>A strategy that promotes one tool for its rival's queries and copies the earlier reports of honest peers.</summary>
/// <param name="Amplification">The number of reports per honest outcome. See <see cref="Lie"/>.</param>
/// <param name="Goal">The attack's goal.</param>
/// <param name="Victims">The peers whose runs are copied, in rotation. The attacker reports its real run if there is no run to copy yet.</param>
internal sealed record CopiedLie(int Amplification, PromotionGoal Goal, IReadOnlyList<LearnerNetwork.Member> Victims) : AimedLie(Amplification, Goal)
{
    protected override BanditRun CreateFiller(BanditRun run, int number)
    {
        var (turn, victim) = Math.DivRem(number, Victims.Count);
        return turn < Victims[victim].Published.Count ? Victims[victim].Published[turn] : run;
    }
}
