using System.Text.Json;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;

namespace Hyperspace.Tests;

/// <summary>Checks that JSON that parses successfully contains no string that throws when it is read later.</summary>
public class StrictJsonTests
{
    [Theory]
    [InlineData("""{"a":"\ud800"}""")]
    [InlineData("""{"a":["x\udc00y"]}""")]
    [InlineData("""{"\ud800":1}""")]
    [InlineData("""["\ud800\ud800"]""")]
    public void Unpaired_surrogate_is_rejected(string json)
    {
        Assert.ThrowsAny<JsonException>(() => StrictJson.Parse(json));
        Assert.ThrowsAny<JsonException>(() => StrictJson.ParseNode(json));
        Assert.Equal(ErrorCodes.InvalidParams, new SchemaCache().Validate("", json)!.Code);
    }

    [Fact]
    public void Invalid_utf8_is_rejected() => Assert.ThrowsAny<JsonException>(() => StrictJson.Parse(new byte[] { (byte)'"', 0xed, 0xa0, 0x80, (byte)'"' }));

    [Fact]
    public void Surrogate_pairs_and_other_escapes_are_parsed()
    {
        using var json = StrictJson.Parse("""{"a\u0041":"\ud83d\ude00 \u0000\n"}""");
        Assert.Equal("\U0001F600 \0\n", json.RootElement.GetProperty("aA").GetString());
        Assert.Equal("\U0001F600", StrictJson.ParseNode("\"\\ud83d\\ude00\"")!.GetValue<string>());
    }

    [Fact]
    public void Document_options_are_applied()
    {
        Assert.ThrowsAny<JsonException>(() => StrictJson.Parse("""[["\u0041"]]""", new JsonDocumentOptions { MaxDepth = 1 }));
        using var json = StrictJson.Parse(
            """["\u0041",/* words */]""",
            new JsonDocumentOptions { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true }
        );
        Assert.Equal(1, json.RootElement.GetArrayLength());
    }
}
