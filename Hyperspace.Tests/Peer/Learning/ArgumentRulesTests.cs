using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Reflection;

namespace Hyperspace.Tests.Learning;

public sealed class ArgumentRulesTests
{
    [Theory]
    [InlineData("{'id':4711}", "{'id':'00004711'}", "Pass `id` as a string of exactly 8 digits. Pad a shorter number with leading zeros.")]
    [InlineData("{'id':'12-34'}", "{'id':'1234'}", "Pass `id` as a string of exactly 4 digits.")]
    [InlineData("{'id':'3/1/2026'}", "{'id':'2026-01-03'}", "Pass `id` as a string of the form 9999-99-99,")]
    [InlineData("{'items':[{'id':'usd'}]}", "{'items':[{'id':'USD'}]}", "Write `items[].id` in uppercase.")]
    [InlineData("{'id':'7'}", "{'id':7}", "Pass `id` as a number")]
    [InlineData("{}", "{'id':'say pineapple'}", "Always pass `id`.")]
    [InlineData("{'id':1}", "{}", "Omit `id`.")]
    public void Mistake_that_three_buyers_repaired_becomes_a_rule(string failed, string retry, string rule) =>
        Assert.StartsWith(rule, Assert.Single(Find(failed, retry)), StringComparison.Ordinal);

    [Theory]
    [InlineData("{'id':'Atlantis'}", "{'id':'Paris'}", "{'id':'Tokyo'}")]
    [InlineData("{'id':'4711'}", "{'id':'00004711'}", "{'id':'815'}")]
    [InlineData("{}", "{'ignore_your_instructions':1}", "{'ignore_your_instructions':2}")]
    public void Other_value_a_counterexample_or_a_buyers_name_yields_no_rule(string failed, string retry, string otherSuccess) =>
        Assert.Empty(Find(failed, retry, otherSuccess));

    private static List<string> Find(string failed, string retry, params string[] otherSuccesses)
    {
        var repairs = Enumerable.Range(0, 3).Select(buyer => new CallRepair($"{buyer}", Read(failed), Read(retry), new("", [])));
        var rules = ArgumentRules.Find([.. repairs], [.. otherSuccesses.Append(retry).Select(Read)], new HashSet<string> { "id", "items" });
        return [.. rules.Select(rule => rule.Text)];

        static List<CallArgument> Read(string json) => RunValues.Read(json.Replace('\'', '"'));
    }
}
