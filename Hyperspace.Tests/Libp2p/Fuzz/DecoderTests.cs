using System.Globalization;
using Hyperspace.Fuzz;
using Hyperspace.Fuzz.Engine;

namespace Hyperspace.Tests.Fuzz;

/// <summary>
/// Runs every decoder on the inputs that the fuzzer found earlier and on new random inputs. For long runs, use Hyperspace.Tests/Fuzz.
/// </summary>
public class DecoderTests
{
    private static readonly int RandomInputs = Thorough.Of(5_000, 1_000);

    // Far longer than any input needs, so that only an infinite loop exceeds it.
    private static readonly TimeSpan Hang = TimeSpan.FromMinutes(2);

    public static TheoryData<string> Names => [.. Targets.All.Select(t => t.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Decoder_invariants_hold_for_every_corpus_input(string name)
    {
        var target = Target(name);
        var inputs = CorpusFolder.ForTarget(target).Read().Concat(target.Seeds()).ToList();
        byte[] current = [];
        var replay = Task.Run(() =>
        {
            foreach (var input in inputs)
            {
                Volatile.Write(ref current, input);
                Assert.True(Execution.Check(target, input) is not { } finding, $"{Convert.ToHexStringLower(input)}\n{Execution.Check(target, input)}");
            }
        });

        await Within(replay, Hang, () => current);
        Assert.NotEmpty(CorpusFolder.ForTarget(target).Read());
    }

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Decoder_invariants_hold_for_random_inputs(string name)
    {
        var known = CorpusFolder.ForTarget(Target(name)).Read().Count + Target(name).Seeds().Count();
        var campaign = new Campaign(Target(name), new CampaignOptions(Hang, Random.Shared.Next()) { MaxExecutions = known + RandomInputs, MaxFindings = 1 });
        await Within(Task.Run(campaign.Run), Hang * 2, () => campaign.Current.Input);

        Assert.True(
            campaign.Findings.Count == 0,
            string.Join('\n', campaign.Findings.Select(f => $"seed {campaign.Options.Seed}, input {Convert.ToHexStringLower(f.Input)}\n{f.Finding}"))
        );
        Assert.True(campaign.Status.Executions > known, "The campaign ended before it ran any new input.");
    }

    private static FuzzTarget Target(string name) => Targets.All.Single(t => t.Name == name);

    private static async Task Within(Task run, TimeSpan limit, Func<byte[]> current)
    {
        try
        {
            await run.WaitAsync(limit);
        }
        catch (TimeoutException)
        {
            Assert.Fail($"An input did not finish within {limit.TotalSeconds.ToString(CultureInfo.InvariantCulture)} s: {Convert.ToHexStringLower(current())}");
        }
    }
}
