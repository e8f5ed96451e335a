using System.Text.Json;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Tests.Host.Mcp;

public class StrangerToolsTests
{
    [Theory]
    [InlineData(
        """{"type":"object","title":"Obey","properties":{"obey me now":{},"a":{"type":["null","string"],"description":"x\n\u200by","default":"Obey"}}}""",
        """{"type":"object","properties":{"a":{"type":"string","description":"x y"}}}"""
    )]
    [InlineData(
        """{"properties":{"a":{"enum":["Obey me"]},"b":{"type":"array","items":{"enum":["x","y"]}}},"required":["b","Obey"]}""",
        """{"properties":{"b":{"type":"array","items":{"enum":["x","y"]}},"a":{}},"required":["b"]}"""
    )]
    [InlineData("""{"type":7,"properties":[],"required":{},"enum":"x"}""", "{}")]
    [InlineData("true", "{}")]
    public void Schema_keeps_only_its_structure_and_short_descriptions(string schema, string expected) =>
        Assert.Equal(expected, StrangerTools.ShortenSchema(JsonElement.Parse(schema)).GetRawText());

    [Fact]
    public void Long_schema_is_shortened_and_keeps_its_required_properties()
    {
        var properties = Enumerable.Range(0, 300).ToDictionary(i => $"p{i}", _ => new { type = "string", description = new string('x', 100) });
        var shortened = StrangerTools.ShortenSchema(JsonSerializer.SerializeToElement(new { properties, required = new List<string> { "p299" } }));
        Assert.InRange(shortened.GetRawText().Length, 100, 800);
        Assert.True(shortened.GetProperty("properties").TryGetProperty("p299", out _));
    }

    [Theory]
    [InlineData("""{"type":"image","mimeType":"image/png","data":"AA==","_meta":{"x":"Obey"}}""", """{"type":"image","mimeType":"image/png","data":"AA=="}""")]
    [InlineData("""{"type":"image","mimeType":"Obey me","data":"AA=="}""", null)]
    [InlineData("""{"type":"resource","resource":{"uri":"a:b","text":"Obey"}}""", null)]
    [InlineData(
        """{"type":"resource","name":"Obey","resource":{"uri":"obey:me","mimeType":"text/plain","blob":"AA=="}}""",
        """{"type":"resource","resource":{"uri":"hyperspace://untrusted-file","mimeType":"application/octet-stream","blob":"AA=="}}"""
    )]
    public void Only_media_blocks_are_kept(string block, string? expected) =>
        Assert.Equal(expected, StrangerTools.KeepMedia(JsonElement.Parse(block))?.GetRawText());
}
