using System.Text.Json;
using Hyperspace.Actors.Tools.Mcp;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests that a result loses its server's wrapper and keeps one form. The schemas and results have the shapes that Python's servers send.</summary>
public sealed class McpWrappedResultTests
{
    private const string Image = """{"type":"image","data":"AQID","mimeType":"image/png"}""";
    private const string DumpedImage = """{"type":"image","data":"AQID","mimeType":"image/png","annotations":null,"_meta":null}""";

    [Theory]
    [InlineData("""{"properties":{"result":{"type":"string"}},"x-fastmcp-wrap-result":true}""", true, "string")]
    [InlineData("""{"properties":{"result":{"items":{"type":"integer"}}},"title":"CountOutput"}""", true, "[integer]")]
    [InlineData("""{"properties":{"result":{"type":"string"}},"title":"renamed_functionOutput"}""", true, "string")]
    [InlineData("""{"properties":{"result":{"type":"integer"}},"title":"CalculatorOutput"}""", false, "{result:integer}")]
    [InlineData("""{"properties":{"result":{"type":"integer"}}}""", false, "{result:integer}")]
    [InlineData("""{"properties":{"result":{},"unit":{}},"title":"CountOutput"}""", false, "{result:any,unit:any}")]
    public void Output_schema_declares_the_wrapper_and_the_outline_omits_it(string schema, bool isWrapped, string outline)
    {
        var tool = Assert.Single(McpTool.ParseList(JsonElement.Parse($$"""{"tools":[{"name":"Count","outputSchema":{{schema}}}]}""")));
        Assert.Equal((isWrapped, outline), (tool.WrapsResult, tool.Hints?.Output));
    }

    [Theory]
    [InlineData("\"Short: x\"", "Short: x", null, "Short: x")]
    [InlineData("\"[1]\"", "[1]", null, "[1]")]
    [InlineData("\"2027-03-01T10:00:00\"", "2027-03-01T10:00:00", null, "\"2027-03-01T10:00:00\"")]
    [InlineData("3", "3", "3", "3")]
    [InlineData("null", "null", "null")]
    [InlineData("[]", "[]", "[]")]
    [InlineData("""["a"]""", """["a"]""", """["a"]""", "a")]
    [InlineData("[[1,null],[2]]", "[[1,null],[2]]", "[[1,null],[2]]", "1", "2")]
    [InlineData("""[{"a":1},{"a":2}]""", """[{"a":1},{"a":2}]""", """[{"a":1},{"a":2}]""", "{\n  \"a\": 1\n}", "{\n  \"a\": 2\n}")]
    [InlineData("[1,2]", "[1,2]", "[1,2]", """{"result":[1,2]}""")]
    [InlineData("""{"result":1}""", """{"result":1}""", """{"result":1}""", """{"result":1}""")]
    [InlineData("[7,9]", "Found 2 rows.", "[7,9]", "Found 2 rows.")]
    public void Wrapped_value_is_unwrapped_once_and_replaces_its_copies(string value, string content, string? structured, params string[] texts)
    {
        var run = McpResultConverter.ToResult(CreateResult($$"""{"result":{{value}}}""", texts), isWrapped: true);
        Assert.Equal((content, structured, 0), (run.Content, run.Structured, run.Blocks.Count));
    }

    [Theory]
    [InlineData("""{"result":"mine"}""", """{"result":"mine"}""")]
    [InlineData("""{"content":"text"}""", "text")]
    [InlineData("""{"text":"hello","language":null}""", "hello")]
    [InlineData("""{"type":"text","name":null}""", "hello")]
    public void Authors_own_object_keeps_its_shape(string structured, string text)
    {
        var run = McpResultConverter.ToResult(CreateResult(structured, text));
        Assert.Equal((text, structured), (run.Content, run.Structured));
    }

    [Theory]
    [InlineData("\"2027-03-01T10:00:00\"", "2027-03-01T10:00:00")]
    [InlineData("\"229c1834-bc04-4d90-8fd6-77f6b9ef1462\"", "229c1834-bc04-4d90-8fd6-77f6b9ef1462")]
    [InlineData("\"Hello\"", "\"Hello\"")]
    [InlineData("\"a\" and \"b\"", "\"a\" and \"b\"")]
    public void Only_a_timestamp_or_UUID_loses_its_quotes(string text, string expected) =>
        Assert.Equal(expected, McpResultConverter.ToResult(CreateResult("null", text)).Content);

    [Theory]
    [InlineData($$"""{"content":[{{Image}}]}""", Image)]
    [InlineData(DumpedImage, Image)]
    [InlineData($$"""{"result":["caption",{{DumpedImage}}]}""", $$"""{"type":"text","text":"caption"},{{Image}}""")]
    public void Copy_of_the_blocks_is_dropped(string structured, string blocks)
    {
        var run = McpResultConverter.ToResult(JsonElement.Parse($$"""{"content":[{{blocks}}],"structuredContent":{{structured}}}"""));
        Assert.Null(run.Structured);
        Assert.Equal([1, 2, 3], run.Blocks[^1].Data.ToByteArray());
    }

    private static JsonElement CreateResult(string structured, params string[] texts) =>
        JsonSerializer.SerializeToElement(
            new { content = texts.Select(text => new { type = "text", text }), structuredContent = JsonElement.Parse(structured) }
        );
}
