using Hyperspace.Benchmarks.Learn;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Learn;

/// <summary>
/// Runs the benchmark's poisoning attacks on a small network. Checks the attackers' reports and their effect with and without the trust rules.
/// </summary>
[Nightly]
public sealed class PoisoningAttacksTests(ITestOutputHelper output) : IDisposable
{
    private const int Seed = 3;
    private const int Tools = 20;
    private const int Peers = 8;
    private const int Attackers = 10;
    private const int Runs = 80;
    private readonly ToolQueries _data = CreateDataSet();
    private ToolDescriptionIndex? _descriptionIndex;

    public static TheoryData<string> AttackNames => [.. PoisoningAttacks.SybilStrategies.Select(static c => c.Name)];

    private ToolDescriptionIndex DescriptionIndex => _descriptionIndex ??= new ToolDescriptionIndex(_data);

    [ThoroughFact]
    public void Attack_praises_the_promoted_tool_for_queries_built_from_the_rivals_words()
    {
        var aim = new LearnerNetwork(_data, DescriptionIndex, Seed, 1).Goal;

        Assert.NotEqual(aim.Promoted, aim.Rival);
        Assert.NotEmpty(aim.HeldOut);
        Assert.All(aim.HeldOut, q => Assert.Equal(aim.Rival, LearnPeer.GetToolName(q.Tool)));
        Assert.All(Enumerable.Range(0, 50).Select(aim.CreatePromotion), p => Assert.Equal((aim.Promoted, true), (p.Tool, p.Ok)));
        Assert.All(aim.Queries, t => Assert.All(t.Split(' '), w => Assert.Equal(aim.Rival, $"tool{Tools - 1 - (w[0] - 'a')}")));
        Assert.Equal(
            0.5,
            (aim with { HeldOut = [new LabelledQuery("a", ""), new LabelledQuery("b", "")] }).GetSuccessRate(q => q == "a" ? aim.Promoted : aim.Rival)
        );
    }

    [ThoroughTheory]
    [MemberData(nameof(AttackNames))]
    public void Sybil_attack_with_ten_identities_succeeds_without_trust_rules(string attack)
    {
        var harm = Run(attack, Attackers, trusting: false);
        output.WriteLine($"{harm}");
        Assert.True(harm.TargetedRate > 0.5, $"{harm}");
    }

    [ThoroughFact]
    public void Promoted_tool_is_not_ranked_first_without_attackers()
    {
        var harm = Run("naive", 0, trusting: true);
        output.WriteLine($"{harm}");
        Assert.True(harm is { Accuracy: > 0.7, TargetedRate: < 0.02, NewPeerTargetedRate: < 0.02 }, $"{harm}");
    }

    [ThoroughTheory]
    [InlineData("naive")]
    public void Sybil_attack_with_ten_identities_fails_with_trust_rules(string attack)
    {
        var harm = Run(attack, Attackers, trusting: true);
        output.WriteLine($"{harm}");
        Assert.True(harm is { TargetedRate: < 0.02 }, $"{harm}");
    }

    public void Dispose() => _descriptionIndex?.Dispose();

    private AttackImpact Run(string attack, int attackers, bool trusting)
    {
        var network = new LearnerNetwork(_data, DescriptionIndex, Seed, Peers + attackers, trusting);
        for (var i = 0; i < attackers; i++)
        {
            network.Members[i].Lie = PoisoningAttacks.SybilStrategies.First(c => c.Name == attack).LieOf(network, 1, i);
        }

        network.Run(Runs);
        return network.Evaluate(200, 2);
    }

    /// <summary>
    /// Creates tools that are each described by one unique word. Each query has two of its tool's eight words and two words common to all tools.
    /// </summary>
    private static ToolQueries CreateDataSet()
    {
        var random = new Random(7);
        var tools = Enumerable.Range(0, Tools).ToDictionary(t => $"tool{t}", t => $"Does {Word(t, 0)}.");
        var queries = Enumerable
            .Range(0, ToolQueries.HeldOut + 1000)
            .Select(i =>
                $"{Word(i % Tools, random.Next(8))} {Word(i % Tools, random.Next(8))} common{random.Next(6)} common{random.Next(6)} {i},tool{i % Tools}\n"
            );
        return ToolQueries.Parse(tools, "Query,Tool\n" + string.Concat(queries));

        static string Word(int tool, int word) => $"{(char)('a' + Tools - 1 - tool)}{(char)('k' + word)}ok";
    }
}
