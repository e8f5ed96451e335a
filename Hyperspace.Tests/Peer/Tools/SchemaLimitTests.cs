using System.Text.Json;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Tools;

/// <summary>Large values are validated in full, and an expensive schema ends with a limit instead of a mismatch.</summary>
public class SchemaLimitTests
{
    private const string Table = """
        {"properties":{"rows":{"items":{"type":"object","required":["id"],"additionalProperties":false,
        "properties":{"id":{"type":"integer"},"n":{"type":"string"},"isOk":{"type":"integer"}}}}}}
        """;

    private static readonly Amount Zero = Amount.MicroUsdc(0);

    [Fact]
    public void Table_of_30000_rows_passes_as_parameters_and_as_a_steps_output()
    {
        var rows = CreateRows("""{"id":1,"n":"a","isOk":1}""");

        Assert.Null(new SchemaCache().Validate(Table, rows));
        Assert.Equal(StepOutcome.Done, EndStep(Table, rows).End);
    }

    [Fact]
    public void Wrong_last_row_is_refused()
    {
        var refusal = new SchemaCache().Validate(Table, CreateRows("""{"id":"x"}"""));

        Assert.Equal(ErrorCodes.InvalidParams, refusal?.Code);
        Assert.Contains("/rows/29999/id must be integer", refusal!.Message);
    }

    [Fact]
    public void Member_of_the_last_row_gets_the_schemas_spelling()
    {
        const string Schema = """{"properties":{"rows":{"items":{"anyOf":[{"type":"null"},{"type":"string"},{"properties":{"isOk":{}}}]}}}}""";

        Assert.EndsWith("""{"isOk":1}]}""", new SchemaCache().MatchNames(Schema, CreateRows("""{"is_ok":1}""")).Value);
    }

    [Fact]
    public void Renaming_a_member_keeps_emoji_within_the_limit_of_parameters()
    {
        var text = string.Concat(Enumerable.Repeat("😀", 100_000)) + @"\\uD83D\n\u0001";

        Assert.Equal($$"""{"isOk":"{{text}}"}""", new SchemaCache().MatchNames("""{"properties":{"isOk":{}}}""", $$"""{"is_ok":"{{text}}"}""").Value);
    }

    [Fact]
    public void Long_enum_costs_one_lookup_for_each_value()
    {
        var codes = JsonSerializer.Serialize(Enumerable.Range(0, 3000).Select(i => $"c{i}"));

        Assert.Null(new SchemaCache().Validate("""{"properties":{"a":{"items":{"enum":""" + codes + "}}}}", $$"""{"a":{{codes}}}"""));
    }

    [Fact]
    public void Recursive_union_accepts_a_value_at_the_maximum_depth()
    {
        const string Schema = """{"properties":{"next":{"anyOf":[{"$ref":"#"},{"type":"null"}]}},"type":"object"}""";
        var list = Enumerable.Range(0, SchemaLimits.MaxDepth).Aggregate("null", (next, _) => $$"""{"next":{{next}}}""");

        Assert.Null(new SchemaCache().Validate(Schema, list));
    }

    [Theory]
    [InlineData("1.0")]
    [InlineData("""{"b":2,"a":1}""")]
    public void Duplicate_in_another_notation_is_found_in_a_long_array(string duplicate)
    {
        var items = $$"""{"a":[{"a":1,"b":2},{{string.Join(',', Enumerable.Range(0, 2000))}},{{duplicate}}]}""";

        Assert.Contains("duplicate", new SchemaCache().Validate("""{"properties":{"a":{"uniqueItems":true}}}""", items)?.Message);
    }

    // Each of 40 levels applies the next one twice.
    [Theory]
    [InlineData("""{"$ref":"#/$defs/l0"}""", "true")]
    [InlineData("""{"not":{"$ref":"#/$defs/l0"}}""", "true")]
    [InlineData("""{"$ref":"#/$defs/l0"}""", """{"uniqueItems":true}""")]
    [InlineData("""{"$ref":"#/$defs/l0"}""", """{"items":true}""")]
    [InlineData("""{"$ref":"#/properties/a"}""", "true")]
    public void Exhausted_bound_is_a_limit_and_ends_a_step_without_a_retry(string member, string leaf)
    {
        var levels = Enumerable.Range(0, 40).Select(i => $$""" "l{{i}}":{"allOf":[{"$ref":"#/$defs/l{{i + 1}}"},{"$ref":"#/$defs/l{{i + 1}}"}]} """);
        var schema = $$"""{"properties":{"a":{{member}} },"$defs":{ {{string.Join(',', levels)}},"l40":{{leaf}} } }""";

        var result = EndStep(schema, $$"""{"a":[{{string.Join(',', Enumerable.Range(0, 200))}}]}""");

        Assert.Equal((StepOutcome.Fatal, ErrorCodes.TooLarge), (result.End, result.Error?.Code));
        Assert.Contains("cannot be validated within the limit of", result.Error!.Message);
    }

    [Fact]
    public void Exhausted_bound_refuses_parameters_as_too_large() =>
        Assert.Equal(ErrorCodes.TooLarge, new SchemaCache().Validate("""{"$ref":"#"}""", "{}")?.Code);

    [Fact]
    public void Backtracking_beyond_its_time_is_a_limit()
    {
        var budget = new SchemaBudget(valueBytes: 2);
        budget.Backtrack(SchemaLimits.MaxBacktrackingTime);

        Assert.Throws<SchemaLimitException>(() => budget.Backtrack(TimeSpan.FromMilliseconds(1)));
    }

    private static string CreateRows(string last) => $$"""{"rows":[{{string.Concat(Enumerable.Repeat("""{"id":1,"n":"a","isOk":1},""", 29_999))}}{{last}}]}""";

    private static StepResult EndStep(string schema, string output) =>
        StepResult.From(
            new InvocationResult(Ok: true, "", output, Error: null, TimeSpan.Zero, Zero, Receipt: null),
            new PlanStep("step", StepKind.Tool, "tool", "{}", After: [], OutputSchema: schema),
            Zero
        );
}
