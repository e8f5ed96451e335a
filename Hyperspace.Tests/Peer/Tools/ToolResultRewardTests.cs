using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Tests.Tools;

public class ToolResultRewardTests
{
    private const string Parameters = """{"query":"channels"}""";

    [Theory]
    [InlineData("[]", 0)]
    [InlineData("""{"results":[]}""", 0)]
    [InlineData("""{"result":{"items":[]}}""", 0)]
    [InlineData("""{"query":"channels","page":1,"total":0,"hits":[]}""", 0)]
    [InlineData("""{"took":5,"timed_out":false,"hits":{"total":{"value":0},"hits":[]}}""", 0)]
    [InlineData("""{"status":"success","data":[]}""", 0)]
    [InlineData("""["channels"]""", 1)]
    [InlineData("""{"passages":[{"text":"…","score":0.2}]}""", 1)]
    [InlineData("""{"text":"The page.","links":[]}""", 1)]
    [InlineData("""{"sum":5,"warnings":[]}""", 1)]
    [InlineData("""{"answer":"channels and vouchers","sources":[]}""", 1)]
    [InlineData("""{"sum":0}""", 1)]
    [InlineData("""{"deleted":false}""", 1)]
    [InlineData("""{"score":0.25,"results":[]}""", 0.25)]
    [InlineData("""{"score":7}""", 1)]
    [InlineData("""{"twice":1,"twice":2}""", 1)]
    [InlineData("""{"half":"\ud800","list":[]}""", 1)]
    [InlineData("5", 1)]
    public void Result_is_scored_by_its_content(string json, double score)
    {
        Assert.Equal(score, ToolResultReward.Compute(true, "as text", json, Parameters));

        // Many MCP servers return only text content.
        Assert.Equal(score, ToolResultReward.Compute(true, json, null, Parameters));
        Assert.Equal(0, ToolResultReward.Compute(false, json, null, Parameters));
    }

    [Theory]
    [InlineData("", null, ToolResultReward.Neutral)]
    [InlineData(" \n", null, ToolResultReward.Neutral)]
    [InlineData("{}", null, ToolResultReward.Neutral)]
    [InlineData("", "{}", ToolResultReward.Neutral)]
    [InlineData("[image image/png]", "{}", 1)]
    [InlineData("", """{"sum":5}""", 1)]
    [InlineData("Written.", null, 1)]
    [InlineData("{not json", null, 1)]
    public void Result_without_any_output_gets_the_silent_score(string content, string? structured, double score) =>
        Assert.Equal(score, ToolResultReward.Compute(true, content, structured, ""));
}
