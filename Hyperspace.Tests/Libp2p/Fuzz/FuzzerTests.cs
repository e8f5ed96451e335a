using Hyperspace.Fuzz.Engine;

namespace Hyperspace.Tests.Fuzz;

/// <summary>Tests that the fuzzer finds planted bugs, reports each bug once, and is guided by code coverage.</summary>
[Nightly]
public class FuzzerTests
{
    [Fact]
    public void Unexpected_exception_is_found_and_its_input_is_minimized()
    {
        var target = Planted(input =>
        {
            if (input.Contains((byte)0x7f))
            {
                throw new InvalidOperationException("planted");
            }
        });

        var campaign = Run(target, executions: 20_000);

        var (input, finding) = Assert.Single(campaign.Findings);
        Assert.Equal(nameof(InvalidOperationException), finding.Kind);
        Assert.Equal([0x7f], input);
    }

    [Fact]
    public void Expected_protocol_error_is_not_a_finding() =>
        Assert.Empty(Run(Planted(_ => throw new FormatException("as promised")), executions: 1000).Findings);

    [Fact]
    public void Allocation_from_an_unchecked_length_is_found()
    {
        var target = Planted(input => GC.KeepAlive(new byte[input.Length > 1 ? input[0] << 16 : 0]));

        // Each execution allocates up to 16 MB four times.
        var (_, finding) = Assert.Single(Run(target, executions: 200).Findings);
        Assert.Equal("allocation", finding.Kind);
    }

    [ThoroughFact]
    public void Slow_input_is_found()
    {
        var target = Planted(input =>
        {
            if (input is [1, ..])
            {
                Thread.Sleep(Execution.MaxDuration + TimeSpan.FromMilliseconds(1));
            }
        });

        Assert.Equal("slow", Execution.Check(target, [1])?.Kind);
        Assert.Null(Execution.Check(target, [0]));
    }

    [Fact]
    public void Same_seed_produces_the_same_inputs()
    {
        var first = new List<byte[]>();
        var second = new List<byte[]>();
        Run(Planted(input => first.Add(input.ToArray())), executions: 500);
        Run(Planted(input => second.Add(input.ToArray())), executions: 500);

        Assert.True(first.Count >= 500);
        Assert.Equal(first, second);
    }

    [ThoroughFact]
    public void Coverage_guided_campaign_reaches_deep_into_a_decoder_without_a_corpus()
    {
        const int Executions = 20_000;
        var instrumented = new InstrumentedLibrary().Program.GetType(typeof(GuidedProbe).FullName!)!;
        var guided = (int[])instrumented.GetMethod(nameof(GuidedProbe.Run))!.Invoke(null, ["multiaddr", Executions])!;
        var blind = GuidedProbe.Run("multiaddr", Executions);

        // The result is { inputs retained, edges covered }. Without instrumentation, there is no coverage feedback.
        Assert.True(guided[0] > 30 && guided[1] > 100, $"{guided[0]} inputs, {guided[1]} edges");
        Assert.Equal([1, 0], blind);
    }

    private static FuzzTarget Planted(FuzzBody body) => new("planted", body, () => [
                [0, 0, 0, 0],
            ]) { IsExpectedException = e => e is FormatException };

    private static Campaign Run(FuzzTarget target, int executions)
    {
        var campaign = new Campaign(target, new CampaignOptions(TimeSpan.FromMinutes(5), Seed: 1) { MaxExecutions = executions });
        campaign.Run();
        return campaign;
    }
}
