using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests that a model receives a result's file as a block only, and that a program receives the data unchanged.</summary>
public sealed class FileCopiesTests
{
    private const string Base64 = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAAB+/+/AAAfFcSJAAAADUlEQVR4";
    private const string Image = $$"""{"type":"image","data":"{{Base64}}","mimeType":"image/png"}""";
    private const string Pdf = $$$"""{"type":"resource","resource":{"uri":"file:///a.pdf","blob":"{{{Base64}}}"}}""";

    [Theory]
    [InlineData(Image, $$"""[{{Image}},{"n":1}]""", """{ "n": 1 }""", """{ "n": 1 }""")]
    [InlineData(Pdf, $$"""[{{Pdf}},7]""", "7", "7")]
    [InlineData(Image, $$"""{"png":"{{Base64}}","id":9007199254740993}""", "Done.", """Done.|{"png":"[attached file 1]","id":9007199254740993}""")]
    [InlineData(Pdf, $$"""{"url":"data:application/pdf;base64,{{Base64}}"}""", "Done.", """Done.|{"url":"data:application/pdf;base64,[attached file 1]"}""")]
    [InlineData(Image, $$"""{"png":"{{Base64}}","n":1}""", $$"""{"png":"{{Base64}}","n":1}""", """{"png":"[attached file 1]","n":1}""")]
    [InlineData(Image, $$"""[{{Image}},[1,null]]""", "1", """1|[{"type":"image","data":"[attached file 1]","mimeType":"image/png"},[1,null]]""")]
    public void Model_receives_the_file_and_the_data_once(string file, string data, string text, string expected)
    {
        var json = $$"""{"content":[{{file}},{"type":"text","text":{{JsonSerializer.Serialize(text)}}}],"structuredContent":{{data}}}""";
        var run = McpResultConverter.ToResult(JsonElement.Parse(json));
        var structured = JsonElement.Parse(run.Structured!);
        var blocks = new ResultContent(
            run.Content,
            structured,
            [.. run.Blocks.Select(b => JsonSerializer.SerializeToElement(ContentBlocks.ToJson(b)))]
        ).ToBlocks();

        Assert.True(JsonElement.DeepEquals(JsonElement.Parse(data), structured));
        Assert.DoesNotContain(Base64, run.Content, StringComparison.Ordinal);
        Assert.True(JsonElement.DeepEquals(JsonElement.Parse(file), blocks[0]));
        Assert.Equal(expected, string.Join('|', blocks.Skip(1).Select(ResultContent.GetText)));
    }

    [Theory]
    [InlineData("+", @"\u002B")]
    [InlineData("/", @"\/")]
    public void Copy_in_escaped_JSON_text_is_omitted(string character, string escape)
    {
        var text = ResultContent.CreateText($"[\"{Base64.Replace(character, escape, StringComparison.Ordinal)}\"]");
        Assert.Equal("[\"[attached file 1]\"]", ResultContent.GetText(FileCopies.OmitFromText([JsonElement.Parse(Image), text]).Last()));
    }

    [Fact]
    public void Data_beside_only_an_image_is_in_the_text_once_and_without_a_wrapped_copy()
    {
        var base64 = Base64 + Base64;
        var image = JsonSerializer.SerializeToElement(
            new
            {
                type = "image",
                data = base64,
                mimeType = "image/png",
            }
        );
        var data = JsonSerializer.SerializeToElement(new { n = 1, png = base64.Insert(76, "\n") });

        var run = McpResultConverter.ToResult(JsonSerializer.SerializeToElement(new { content = new[] { image }, structuredContent = data }));

        const string Shown = """{"n":1,"png":"[attached file 1]"}""";
        Assert.EndsWith($"]\n{Shown}", run.Content, StringComparison.Ordinal);
        Assert.Equal([null, Shown], new ResultContent(run.Content, data, [image]).ToBlocks().Select(ResultContent.GetText));
    }

    [Fact]
    public void Short_base64_is_kept_because_it_can_be_a_word()
    {
        var data = JsonElement.Parse("""{"name":"data"}""");
        Assert.Equal(data.GetRawText(), FileCopies.Omit(data, [JsonElement.Parse("""{"type":"image","data":"data"}""")]).GetRawText());
    }
}
