using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Tests.Host.Mcp;

public class McpResultSplitterTests
{
    public static TheoryData<string, string> Texts =>
        new()
        {
            { "English", "The quick brown fox jumps over the lazy dog; then it rests. " },
            { "base64", "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJ" },
            { "JSON", """{"a":[1,2,{"b":"c"}],"d":null},""" },
            { "Chinese", "\u7f51\u7edc\u4e0a\u7684\u5de5\u5177\uff0c" },
            { "emoji", "\U0001F9EA\U0001F680" },
        };

    [Theory]
    [MemberData(nameof(Texts))]
    public void Parts_stay_within_the_client_token_limit_and_concatenate_to_the_original(string kind, string text)
    {
        var whole = string.Concat(Enumerable.Repeat(text, 200_000 / text.Length));
        var parts = McpResultSplitter.Split(whole);
        Assert.True(parts.Count > 1, kind);
        Assert.Equal(whole, string.Concat(parts));
        Assert.All(parts.Distinct(), part => Assert.InRange(Search.RealTokens.Count(part), 1, 25_000));
        Assert.Equal(["short"], McpResultSplitter.Split("short"));
        Assert.Equal([""], McpResultSplitter.Split(""));
    }
}
