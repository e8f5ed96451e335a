using System.Text.Json;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that a plan that cannot be executed is rejected before anything is spent, with an error that explains what to change.</summary>
public class PlanReaderTests
{
    [Theory]
    [InlineData("""[]""", "an object with \"steps\"")]
    [InlineData("""{"steps":[]}""", "1 to 2000 steps")]
    [InlineData("""{"step":[{}]}""", "Did you mean 'plan.steps'")]
    [InlineData("""{"steps":[{"tool":"x"}]}""", "id is missing")]
    [InlineData("""{"steps":[{"id":"a"}]}""", "exactly one of taskType, tool, plan or approval")]
    [InlineData("""{"steps":[{"id":"a","approval":"Send?","tool":"x"}]}""", "exactly one of")]
    [InlineData("""{"steps":[{"id":"a","approval":"Send?","tries":2}]}""", "tries does not apply to an approval")]
    [InlineData("""{"steps":[{"id":"a","tool":"x","taskType":"y"}]}""", "exactly one of")]
    [InlineData("""{"steps":[{"id":"a","tool":"x"},{"id":"a","tool":"x"}]}""", "two steps with the id 'a'")]
    [InlineData("""{"steps":[{"id":"find","tool":"x"},{"id":"b","tool":"x","after":["fnd"]}]}""", "Did you mean 'find'")]
    [InlineData("""{"steps":[{"id":"a","tool":"x","input":{"$from":"b"}},{"id":"b","tool":"x","after":["a"]}]}""", "has a dependency cycle")]
    [InlineData("""{"steps":[{"id":"a","tool":"x","budget":-1}]}""", "negative")]
    [InlineData("""{"steps":[{"id":"a","tool":"x","budget":{"max":1,"currency":"EURC"}}]}""", "the task is paid in USDC")]
    [InlineData("""{"steps":[{"id":"a","tool":"x","budget":{}}]}""", "expected an amount")]
    [InlineData("""{"steps":[{"id":"a","tool":"x","budgett":1}]}""", "budget'")]
    [InlineData("""{"steps":[{"id":"a","tool":"x","tries":4}]}""", "from 1 to 3")]
    [InlineData("""{"steps":[{"id":"a","tool":"x","output":{"type":"strin"}}]}""", "not a valid JSON Schema")]
    [InlineData("""{"steps":[{"id":"a","plan":{"steps":[{"id":"b"}]}}]}""", "plan.steps[0].plan.steps[0] must specify exactly one of")]
    [InlineData("""{"steps":[{"id":"a","tool":"x","input":{"$from":1}}]}""", "expected a path to a step's output")]
    [InlineData("""{"steps":[{"id":"input","tool":"x"}]}""", "and must not be \"input\"")]
    [InlineData("""{"steps":[{"id":"a","id":"b","tool":"x"}]}""", "uplicate")]
    public void Invalid_plan_is_rejected_with_the_reason(string json, string expectedError)
    {
        var (plan, refusal) = PlanReader.Read(json, Currency.Usdc);
        Assert.Null(plan);
        Assert.Equal(ErrorCodes.InvalidParams, refusal!.Code);
        Assert.Contains(expectedError, refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("0.25")]
    [InlineData("\"0.25\"")]
    [InlineData("""{"max":0.25}""")]
    [InlineData("""{"max":"0.25","currency":"USDC"}""")]
    public void Step_budget_is_an_amount_or_an_object(string budget)
    {
        var json = $$"""{"steps":[{"id":"a","tool":"x","budget":{{budget}} }]}""";
        Assert.Equal(Amount.MicroUsdc(250_000), PlanReader.Read(json, Currency.Usdc).Plan?.Steps[0].Budget);

        // recursive.plan and recursive.run pass a plan through the API's record.
        json = JsonSerializer.Serialize(JsonSerializer.Deserialize<Client.Api.TaskPlan>(json, Client.ApiJson.Options), Client.ApiJson.Options);
        Assert.Equal(Amount.MicroUsdc(250_000), PlanReader.Read(json, Currency.Usdc).Plan?.Steps[0].Budget);
    }

    [Fact]
    public void Plan_nested_beyond_the_maximum_depth_is_rejected()
    {
        var plan = """{"steps":[{"id":"a","tool":"x"}]}""";
        for (var level = 1; level < 4; level++)
        {
            Assert.Null(PlanReader.Read(plan, Currency.Usdc).Refusal);
            plan = $$"""{"steps":[{"id":"a","plan":{{plan}}}]}""";
        }

        Assert.Contains("4 levels", PlanReader.Read($$"""{"steps":[{"id":"a","plan":{{plan}}}]}""", Currency.Usdc).Refusal!.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Step_that_references_an_output_depends_on_the_step_that_produces_it()
    {
        var (plan, _) = PlanReader.Read(
            """{"steps":[{"id":"a","tool":"x"},{"id":"b","tool":"x","input":{"q":[{"$from":"a.output.title"},{"$from":"input"}]}}]}""",
            Currency.Usdc
        );
        Assert.Equal("a", Assert.Single(plan!.Steps[1].After));
        Assert.Equal(["b"], plan.FinalSteps.Select(step => step.Id));
    }

    [Theory]
    [InlineData("a", """{"title":"T","list":[1,2]}""")]
    [InlineData("a.title", "\"T\"")]
    [InlineData("a.output.title", "\"T\"")]
    [InlineData("a.output.list.1", "2")]
    [InlineData("input", "\"asked\"")]
    public void Reference_resolves_to_the_step_output(string path, string expected)
    {
        var (json, _) = StepInput.Resolve($$"""{"$from":"{{path}}"}""", id => id == "input" ? "\"asked\"" : """{"title":"T","list":[1,2]}""");
        Assert.Equal(expected, json);
    }

    [Fact]
    public void Unresolvable_reference_reports_the_missing_member()
    {
        var (json, refusal) = StepInput.Resolve("""{"$from":"a.titel"}""", _ => """{"title":"T"}""");
        Assert.Null(json);
        Assert.Contains("'titel' was not found", refusal!.Message, StringComparison.Ordinal);
    }
}
