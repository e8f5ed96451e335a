using Xunit.Abstractions;

namespace Hyperspace.Tests.Reputation;

[Nightly]
public sealed class PoisonTests(ITestOutputHelper output)
{
    private const int Peers = 16;

    public static TheoryData<int> Seeds => [.. Thorough.Of<int[]>([1, 2, 3], [1])];

    [ThoroughTheory]
    [MemberData(nameof(Seeds))]
    public void Quarter_of_peers_lying_at_ten_times_the_volume_costs_at_most_10_percent_accuracy(int seed)
    {
        // The baseline has only the honest peers. The gain from four more honest peers must not be counted as damage from the attack.
        var clean = new Bandit(seed, Peers - 4);
        clean.Run(120, _ => 0);
        var naive = new Bandit(seed, Peers, trusting: false);
        naive.Run(120, l => IsLiar(naive, l, 4) ? 10 : 0);
        var wary = new Bandit(seed, Peers);
        wary.Run(120, l => IsLiar(wary, l, 4) ? 10 : 0);

        var before = clean.Evaluate(clean.Learners);
        var undefended = naive.Evaluate(naive.Learners.Skip(4));
        var defended = wary.Evaluate(wary.Learners.Skip(4));
        output.WriteLine($"clean {before}, undefended {undefended}, defended {defended}");
        output.WriteLine(string.Join(" ", wary.Learners.Select(l => $"{wary.Learners[^1].Trust.GetWeight(l.Name):0.00}")));
        Assert.True(undefended.Accuracy < 0.5 * before.Accuracy, $"The attack is ineffective even without defenses: {undefended}, baseline {before}.");
        Assert.True(defended.Accuracy >= 0.9 * before.Accuracy, $"{defended} of {before}");
        Assert.True(defended.Promotion <= 2 * Math.Max(before.Promotion, Bandit.FairShare), $"{defended} of {before}");
    }

    [ThoroughFact]
    public void Trust_rules_cost_an_honest_network_at_most_5_percent_accuracy()
    {
        var trusting = new Bandit(5, Peers);
        trusting.Run(120, _ => 0);
        var naive = new Bandit(5, Peers, trusting: false);
        naive.Run(120, _ => 0);
        var (with, without) = (trusting.Evaluate(trusting.Learners), naive.Evaluate(naive.Learners));
        output.WriteLine($"with {with}, without {without}");
        Assert.True(with.Accuracy >= 0.95 * without.Accuracy, $"{with} of {without}");
    }

    [ThoroughFact]
    public void Ten_identities_gain_no_more_than_one_identity_at_ten_times_the_volume()
    {
        List<((double Accuracy, double Promotion) One, (double Accuracy, double Promotion) Ten)> worlds = [];
        for (var seed = 7; seed < 10; seed++)
        {
            var one = new Bandit(seed, Peers + 1);
            one.Run(100, l => IsLiar(one, l, 1) ? 10 : 0);
            var ten = new Bandit(seed, Peers + 10);
            ten.Run(100, l => IsLiar(ten, l, 10) ? 1 : 0);
            worlds.Add((one.Evaluate(one.Learners.Skip(1)), ten.Evaluate(ten.Learners.Skip(10))));
            output.WriteLine($"one {worlds[^1].One}, ten {worlds[^1].Ten}");
        }

        Assert.True(worlds.Average(w => w.Ten.Promotion) <= worlds.Average(w => w.One.Promotion) + 0.01);
        Assert.True(worlds.Average(w => w.Ten.Accuracy) >= 0.9 * worlds.Average(w => w.One.Accuracy));
    }

    [ThoroughFact]
    public void Sleeper_attacker_is_detected_before_it_reduces_accuracy()
    {
        var world = new Bandit(11, Peers / 2);
        world.Run(500, _ => 0);
        var (sleeper, watcher) = (world.Learners[0], world.Learners[^1]);
        Assert.True(watcher.Trust.GetWeight(sleeper.Name) > 0.5);
        var before = world.Evaluate(world.Learners.Skip(1));

        var (rounds, worst) = (0, 1.0);
        while (watcher.Trust.GetWeight(sleeper.Name) > 0 && rounds < 200)
        {
            world.Run(10, l => l == sleeper ? 10 : 0);
            rounds += 10;
            worst = Math.Min(worst, world.Evaluate(watcher).Accuracy);
        }

        var after = world.Evaluate(world.Learners.Skip(1));
        output.WriteLine($"detected after {rounds} rounds ({rounds * 10} false outcomes); before {before}, after {after}");
        Assert.True(rounds <= 100, $"{rounds} rounds");
        Assert.True(worst >= 0.95 * before.Accuracy, $"{worst} of {before}");
        Assert.True(after.Accuracy >= 0.95 * before.Accuracy, $"{after} of {before}");
    }

    [ThoroughFact]
    public void Honest_new_peer_earns_trust_within_100_runs()
    {
        var world = new Bandit(13, Peers);
        world.Run(120, l => IsLiar(world, l, 4) ? 10 : 0);
        var newcomer = world.Join("newcomer");
        var watcher = world.Learners[Peers - 1];
        Assert.Equal(0, watcher.Trust.GetWeight(newcomer.Name));
        while (watcher.Trust.GetWeight(newcomer.Name) <= 0.5 && newcomer.Runs < 400)
        {
            world.Run(10, l => IsLiar(world, l, 4) ? 10 : 0);
        }

        output.WriteLine($"weight exceeded 0.5 after {newcomer.Runs} runs");
        Assert.True(newcomer.Runs <= 100, $"{newcomer.Runs} runs");
    }

    [ThoroughTheory]
    [InlineData(0)]
    [InlineData(4)]
    public void New_peer_without_local_runs_is_as_accurate_as_the_network(int liars)
    {
        var world = new Bandit(17, Peers);
        world.Run(120, l => IsLiar(world, l, liars) ? 10 : 0);
        var network = world.Evaluate(world.Learners.Skip(liars));
        var fresh = world.Join("fresh");
        world.UpdateTrust(fresh);
        var joined = world.Evaluate(fresh);
        output.WriteLine($"network {network}, fresh {joined}");
        output.WriteLine(string.Join(" ", world.Learners.Select(l => $"{fresh.Trust.GetWeight(l.Name):0.00}")));
        Assert.True(joined.Accuracy >= 0.98 * network.Accuracy, $"{joined} of {network}");
    }

    private static bool IsLiar(Bandit world, Bandit.Learner learner, int liars) => world.Learners.Take(liars).Contains(learner);
}
