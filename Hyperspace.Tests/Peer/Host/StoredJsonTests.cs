using System.Text.Json;
using Hyperspace.Host.Api.Methods;

namespace Hyperspace.Tests.Host;

/// <summary>Verifies that stored tool output and agent data are returned as JSON if they parse, and otherwise as a string.</summary>
public sealed class StoredJsonTests
{
    [Theory]
    [InlineData("""{ "a": [1] }""", JsonValueKind.Object)]
    [InlineData(" [1, 2]\n", JsonValueKind.Array)]
    [InlineData("\"text\"", JsonValueKind.String)]
    [InlineData("-1.5e+3", JsonValueKind.Number)]
    [InlineData("true", JsonValueKind.True)]
    [InlineData("false", JsonValueKind.False)]
    [InlineData("null", JsonValueKind.Null)]
    public void Stored_json_is_returned_as_json(string text, JsonValueKind kind)
    {
        var json = ApiResults.ToJsonElement(text)!.Value;

        Assert.Equal(kind, json.ValueKind);
        Assert.Equal(text.Trim(), json.GetRawText());
    }

    [Theory]
    [InlineData("")]
    [InlineData("A fox")]
    [InlineData("truth")]
    [InlineData("3 foxes")]
    [InlineData("1.2.3")]
    [InlineData("[page.md] a fox")]
    [InlineData("[page.md, a fox]")]
    [InlineData("{")]
    public void Stored_text_that_is_not_json_is_returned_as_a_string(string text) => Assert.Equal(text, ApiResults.ToJsonElement(text)!.Value.GetString());
}
