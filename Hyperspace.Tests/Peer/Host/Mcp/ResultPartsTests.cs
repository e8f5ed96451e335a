using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Client;
using Hyperspace.Host.Endpoints.Mcp;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Tests.Host.Mcp;

/// <summary>Tests that a model receives each piece of a result once, in parts that fit its client.</summary>
public class ResultPartsTests
{
    private static readonly string Lines = string.Concat(Enumerable.Range(0, 4000).Select(i => $"Line {i} of the report.\n"));

    [Theory]
    [InlineData("", """{"a":1}""", """{"a":1}""")]
    [InlineData("""{ "b": 2, "a": 1 }""", """{"a":1,"b":2}""", """{ "b": 2, "a": 1 }""")]
    [InlineData("hello", """{"result":"hello"}""", "hello")]
    [InlineData("Found 2 rows.", """{"ids":[7,9]}""", """Found 2 rows.|{"ids":[7,9]}""")]
    [InlineData("1e99999999999", "1", "1e99999999999|1")]
    public void Structured_data_is_sent_unless_the_text_repeats_it(string text, string data, string expected) =>
        Assert.Equal(expected, string.Join('|', new ResultContent(text, JsonElement.Parse(data), []).ToBlocks().Select(ResultContent.GetText)));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Large_embedded_file_is_sent_once_in_parts(bool isStranger)
    {
        JsonElement[] blocks =
        [
            ResultContent.CreateText("Caption"),
            JsonSerializer.SerializeToElement(new { type = "resource", resource = new { uri = "demo://1", text = Lines } }),
        ];
        var parts = ReadAll(new ResultContent(ContentBlocks.ToText(blocks), null, blocks), isStranger);
        Assert.True(parts.Count > 1);
        Assert.All(parts, part => Assert.InRange(part.Sum(block => McpResultSplitter.GetShare(GetText(block))), 0.01, 1.01));
        var received = parts.SelectMany(part => part).ToList();
        if (isStranger)
        {
            var quoted = received.Select(block => GetText(block).Replace($"{StrangerTools.OutputHeader}\n> ", "", StringComparison.Ordinal));
            Assert.Equal($"Caption\n{Lines}".Replace("\n", "\n> ", StringComparison.Ordinal), string.Concat(quoted));
        }
        else
        {
            Assert.Equal("Caption", Assert.IsType<TextContentBlock>(received[0]).Text);
            Assert.Equal(Lines, string.Concat(received.Skip(1).Select(GetText)));
        }
    }

    [Theory]
    [InlineData("""{"type":"video","url":"https://a/b"}""")]
    [InlineData("""{"type":"image","data":"not base64!","mimeType":"image/png"}""")]
    [InlineData("""{"type":"resource_link"}""")]
    [InlineData("""{"type":"resource","resource":7}""")]
    public void Block_that_a_client_would_reject_is_sent_as_text(string block) =>
        Assert.Equal(block, Assert.IsType<TextContentBlock>(ReadAll(new ResultContent("", null, [JsonElement.Parse(block)]), false).Single().Single()).Text);

    [Fact]
    public void Missing_part_is_rejected() =>
        Assert.Throws<HyperspaceException>(() => new ResultParts([ResultContent.CreateText("short")], isStranger: false, isError: false).Get(2, _ => ""));

    [Fact]
    public void Cache_ignores_the_order_of_arguments_and_evicts_the_oldest_result()
    {
        var result = new ResultParts([ResultContent.CreateText(Lines)], isStranger: false, isError: false);
        var (cache, arguments) = (new LongResultCache(maxCharacters: Lines.Length * 5 / 2), JsonElement.Parse("""{"a":1,"b":2}"""));
        string[] runs = ["first", "second", "third"];
        foreach (var run in runs)
        {
            cache.Store(run, "peer/tool", arguments, result);
        }

        Assert.Equal([null, result, result], runs.Select(run => cache.Find(run, "peer/tool", JsonElement.Parse("""{"b":2,"a":1}"""))));
        cache.Store("third", "peer/tool", arguments, new ResultParts([], isStranger: false, isError: false));
        Assert.Null(cache.Find("third", "peer/tool", arguments));
    }

    private static string GetText(ContentBlock block) => Assert.IsType<TextContentBlock>(block).Text;

    // Returns the blocks of each part, without the instruction for the next part.
    private static List<List<ContentBlock>> ReadAll(ResultContent content, bool isStranger)
    {
        var parts = new ResultParts(ShownFiles.Convert(content.ToBlocks(), []), isStranger, isError: false);
        return [.. Enumerable.Range(1, parts.Count).Select(part => parts.Get(part, _ => "").Content.SkipLast(part < parts.Count ? 1 : 0).ToList())];
    }
}
