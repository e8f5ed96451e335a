using Hyperspace.Contracts;

namespace Hyperspace.Tests.Common;

public class NameSuggestionsTests
{
    private static readonly string[] Known = ["toolId", "params", "sessionId", "maxPrice", "timeoutMs"];

    [Theory]
    [InlineData("tool", "toolId")]
    [InlineData("tool_id", "toolId")]
    [InlineData("ToolID", "toolId")]
    [InlineData("id", "toolId")]
    [InlineData("parmas", "params")]
    [InlineData("parameters", "params")]
    [InlineData("session", "sessionId")]
    [InlineData("price", "maxPrice")]
    [InlineData("timeout", "timeoutMs")]
    [InlineData("", null)]
    [InlineData("x", null)]
    [InlineData("headers", null)]
    public void Nearest_known_name_is_suggested(string given, string? expected) => Assert.Equal(expected, NameSuggestions.FindClosest(given, Known));

    [Fact]
    public void Very_long_name_is_truncated()
    {
        var message = NameSuggestions.Validate([new string('x', 1_000_000)], Known, "parameter")!;
        Assert.InRange(message.Length, 1, 300);
        Assert.EndsWith("Expected one of: toolId, params, sessionId, maxPrice, timeoutMs.", message, StringComparison.Ordinal);
    }

    [Fact]
    public void Known_names_are_accepted() => Assert.Null(NameSuggestions.Validate(["params", "toolId"], Known, "parameter"));
}
