using Hyperspace.Actors.State;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Tests.State;

public sealed class TaskTallyTests
{
    [Theory]
    [InlineData("KeyError: 'a'", "KeyError: 'b c'", "KeyError: …")]
    [InlineData("Row 7 of 'orders' isn't valid.", "Row 1234 of 'orders' isn't valid.", "Row … of 'orders' isn't valid.")]
    [InlineData("Costs 0.25 USDC in task_0a1.", "Costs 3 USDC in task_ff2.", "Costs … USDC in ….")]
    public void Errors_that_differ_only_in_values_share_a_reason(string first, string second, string reason) =>
        Assert.Equal(new(reason, 3, ""), Assert.Single(Count([first, second, first]).Failures.Values));

    [Fact]
    public void HTTP_statuses_are_different_reasons() => Assert.Equal(2, Count(["HTTP 404", "HTTP 500"]).Failures.Count);

    [Fact]
    public void Reasons_beyond_the_limit_are_grouped_by_code_and_survive_a_snapshot()
    {
        var names = Enumerable.Range(0, 500).Select(item => string.Concat($"{item}".Select(digit => (char)(digit + 'a' - '0'))));
        var tally = Count(names.Select(name => $"TOOL_FAILED: No customer {name}."));

        Assert.Equal((SessionLimits.MaxFailureGroups + 1, 500), (tally.Failures.Count, tally.Failures.Values.Sum(group => group.Count)));
        Assert.Contains(new("TOOL_FAILED: Other reasons.", 500 - SessionLimits.MaxFailureGroups, ""), tally.Failures.Values);
        Assert.Equal(tally.Failures, TaskTally.FromGroups(tally.Failures.Values).Failures);
    }

    private static TaskTally Count(IEnumerable<string> errors) =>
        errors.Aggregate(TaskTally.Empty, (tally, error) =>
            tally.Add(new(0, StepKinds.Task, "task_1", default, default, Amount.MicroUsdc(0), Ok: false, error, null, null) { Workers = "" })
        );
}
