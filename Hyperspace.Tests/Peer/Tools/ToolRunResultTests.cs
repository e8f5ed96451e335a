using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.Methods;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests how a tool result is converted from an MCP server's response, sent over the wire and returned by the API.</summary>
public class ToolRunResultTests
{
    private const int MaxFrameBytes = 4 * 1024 * 1024;
    private const string UnpairedSurrogateJson = """{"a":"half \ud83d pair"}""";

    private static readonly int[] Sizes = [0, 1, 1000, 1_000_000, 2_000_000, 5_000_000];

    /// <summary>Content blocks as servers send them. The data of the last two is not base64 and must be preserved as is.</summary>
    public static TheoryData<string> Blocks =>
        [
            """{"type":"text","text":"Grüße 👋"}""",
            """{"type":"text","text":"for people","annotations":{"audience":["user"],"priority":0.7},"_meta":{"a":[1,2]}}""",
            """{"type":"image","data":"iVBORw0KGgo=","mimeType":"image/png","annotations":{"priority":1}}""",
            """{"type":"audio","data":"UklGRg==","mimeType":"audio/wav"}""",
            """{"type":"resource_link","uri":"file:///a.txt","name":"a.txt","title":"A","description":"d","mimeType":"text/plain","size":5}""",
            """{"type":"resource","resource":{"uri":"demo://1","mimeType":"text/plain","text":"inside"}}""",
            """{"type":"resource","resource":{"uri":"demo://2","mimeType":"application/pdf","blob":"JVBERg==","_meta":{"page":1}},"_meta":{"b":2}}""",
            """{"type":"video","data":"AAAA","mimeType":"video/mp4","of":"a later version"}""",
            """{"type":"image","data":"data:image/png;base64,AAAA","mimeType":"image/png"}""",
            """{"type":"image","data":"","mimeType":"image/png"}""",
        ];

    [Theory]
    [MemberData(nameof(Blocks))]
    public void Content_block_arrives_unchanged(string block)
    {
        var run = RoundTripOverWire(ToRun($$"""{"content":[{"type":"text","text":"first"},{{block}}]}"""));
        Assert.True(run.Ok, run.Error);
        Assert.Null(run.TruncationNote);
        Assert.Equal(2, run.Blocks.Count);
        Assert.True(JsonNode.DeepEquals(JsonNode.Parse(block), ContentBlocks.ToJson(run.Blocks[1])), ContentBlocks.ToJson(run.Blocks[1]).ToJsonString());
        Assert.StartsWith("first\n", run.Content, StringComparison.Ordinal);
        Assert.DoesNotContain("base64", run.Content, StringComparison.Ordinal);
    }

    [Property]
    public void Arbitrary_binary_data_arrives_unchanged(byte[] data)
    {
        var text = Convert.ToBase64String(data);
        var run = RoundTripOverWire(ToRun($$"""{"content":[{"type":"image","data":"{{text}}","mimeType":"image/png"}]}"""));
        Assert.Equal(text, ContentBlocks.ToJson(run.Blocks.Single())["data"]!.GetValue<string>());
        Assert.Equal(data, run.Blocks.Single().Data.ToByteArray());
    }

    [Fact]
    public void Large_json_is_sent_once_and_arrives_as_text_and_structure()
    {
        var json = $"[\"{new string('x', 100_000)}\"]";
        var outcome = ToolRunResult.Success(json, json).ToOutcome(default);
        Assert.InRange(outcome.CalculateSize(), json.Length, json.Length + 100);
        var received = ToolRunResult.FromOutcome(outcome);
        Assert.Equal((json, json, null), (received.Content, received.Structured, received.TruncationNote));

        outcome.Content = "[not JSON]";
        Assert.Null(ToolRunResult.FromOutcome(outcome).Structured);
    }

    [Fact]
    public void Complete_text_succeeds_even_if_its_structured_copy_is_too_large()
    {
        var text = new string('x', 2_500_000);
        var run = ToRun($$"""{"content":[{"type":"text","text":"{{text}}"}],"structuredContent":{"content":"{{text}}"} }""");
        Assert.True(run.Ok, run.Error);
        Assert.Equal(text, run.Content);
        Assert.Contains("the structured result of 2500014 characters", run.TruncationNote, StringComparison.Ordinal);
    }

    [Fact]
    public void Embedded_file_that_fits_only_once_arrives_as_a_file()
    {
        var text = new string('x', 3_000_000);
        var run = RoundTripOverWire(ToRun($$$"""{"content":[{"type":"resource","resource":{"uri":"demo://1","text":"{{{text}}}"}}]}"""));
        Assert.Equal(("[resource demo://1]", null), (run.Content, run.TruncationNote));
        Assert.Equal(text, ContentBlocks.GetText(run.Blocks.Single()));
    }

    [Fact]
    public void Long_link_is_whole_in_the_text()
    {
        var uri = $"https://example.com/a?signature={new string('x', 1000)}";
        Assert.Equal($"[resource_link a {uri}]", ToRun($$"""{"content":[{"type":"resource_link","name":"a","uri":"{{uri}}"}]}""").Content);
    }

    [Fact]
    public void Escaped_non_ascii_characters_are_stored_unescaped()
    {
        var run = ToRun("""{"content":[],"structuredContent":{"a":"\u3042\"\n\u0001"}}""");
        Assert.Equal("""{"a":"あ\"\n\u0001"}""", run.Structured);
    }

    [Fact]
    public void Outcome_wire_format_is_frozen()
    {
        var outcome = OutcomeOf(ToRun("""{"content":[{"type":"image","data":"AQID","mimeType":"image/png"}]}"""));
        outcome.LeftOut = "x";
        Assert.Equal(
            "0801121a5b696d61676520696d6167652f706e672c20332062797465735d322e0a277b2274797065223a22696d616765222c226d696d6554797065223a22696d6167652f706e67227d12030102033a0178",
            Convert.ToHexStringLower(outcome.ToByteArray())
        );
    }

    [Fact]
    public void Single_text_block_is_not_duplicated()
    {
        var run = ToRun("""{"content":[{"type":"text","text":"hello"}]}""");
        Assert.Equal("hello", run.Content);
        Assert.Empty(run.Blocks);
    }

    [Fact]
    public void Two_megabyte_image_and_long_text_arrive_intact()
    {
        var (picture, text) = (Picture(2 * 1024 * 1024), new string('ö', 900_000));
        var run = RoundTripOverWire(ToolRunResult.Success(text, """{"a":1}""", [picture]));
        Assert.Null(run.TruncationNote);
        Assert.Equal(text, run.Content);
        Assert.Equal(picture, run.Blocks.Single());
    }

    [Fact]
    public void Oversized_block_is_reported_as_omitted_and_the_rest_arrives()
    {
        var run = RoundTripOverWire(
            ToRun(
                JsonSerializer.Serialize(
                    new
                    {
                        content = new object[]
                        {
                            new { type = "text", text = "the caption" },
                            new
                            {
                                type = "image",
                                mimeType = "image/png",
                                data = Convert.ToBase64String(new byte[MaxFrameBytes]),
                            },
                        },
                    }
                )
            )
        );
        Assert.True(run.Ok);
        Assert.Contains("the caption", run.Content, StringComparison.Ordinal);
        Assert.Contains("image image/png, 4194304 bytes", run.TruncationNote, StringComparison.Ordinal);
        Assert.Contains(run.TruncationNote!, run.Content, StringComparison.Ordinal);
        Assert.Equal("text", ContentBlocks.ToJson(run.Blocks.Single())["type"]!.GetValue<string>());
    }

    [Fact]
    public void Result_fails_when_all_of_its_content_is_oversized()
    {
        Assert.StartsWith(ErrorCodes.TooLarge, ToolRunResult.Success("[image]", null, [Picture(MaxFrameBytes)]).Error, StringComparison.Ordinal);
        Assert.StartsWith(ErrorCodes.TooLarge, ToolRunResult.Success("", $"\"{new string('x', MaxFrameBytes)}\"").Error, StringComparison.Ordinal);
        Assert.True(ToolRunResult.Success("").Ok);
    }

    [Fact]
    public void Long_text_is_truncated_at_a_character_boundary_with_a_notice()
    {
        var run = RoundTripOverWire(ToolRunResult.Success(string.Concat(Enumerable.Repeat("a👋", MaxFrameBytes / 4))));
        Assert.True(run.Ok);
        Assert.Contains("of 3145728 characters", run.TruncationNote, StringComparison.Ordinal);
        Assert.DoesNotContain('\ufffd', run.Content);
    }

    [Fact]
    public void Result_without_blocks_always_fits_in_a_frame_and_any_truncation_is_reported() =>
        Assert.All(Sizes.SelectMany(text => Sizes.Select(data => (text, data))), size => AssertFitsOrReportsTruncation(size.text, size.data, []));

    [ThoroughProperty(50)]
    public Property Result_with_blocks_always_fits_in_a_frame_and_any_truncation_is_reported()
    {
        var size = Gen.Elements(Sizes);
        return Prop.ForAll(size.Two().ToArbitrary(), size.NonEmptyListOf().ToArbitrary(), (texts, pictures) =>
            AssertFitsOrReportsTruncation(texts.Item1, texts.Item2, [.. pictures.Take(6).Select(Picture)])
        );
    }

    /// <summary>Covers results that parse successfully but can throw when they are later read or serialized.</summary>
    [Theory]
    [InlineData("""{"content":[{"type":"text","text":"half \ud83d pair"}]}""", "half \ufffd pair")]
    [InlineData("""{"content":[{"type":"text","text":"said"}],"structuredContent":{"a":"\uDC00"}}""", "said")]
    [InlineData("""{"content":[{"type":"text","text":"said"}],"structuredContent":{"a":1,"a":2}}""", "said")]
    [InlineData("""{"content":[{"type":"text","text":"said"},"no block",null,{"text":"no type"},{"type":"image","a":1,"a":2}]}""", "said")]
    [InlineData("""{"content":null,"structuredContent":["a","b"]}""", """["a","b"]""")]
    [InlineData("""{}""", "")]
    public void Malformed_server_response_can_still_be_serialized(string result, string content)
    {
        var run = RoundTripOverWire(ToRun(result));
        Assert.True(run.Ok, run.Error);
        Assert.Equal(content, run.Content);
        AssertSerializable(OutcomeOf(run));
    }

    [Theory]
    [InlineData("""{"content":"a string"}""")]
    [InlineData("""{"content":["no block"]}""")]
    [InlineData("null")]
    public void Response_that_is_not_a_valid_result_fails(string result) =>
        Assert.StartsWith(ErrorCodes.BridgeFailed, ToRun(result).Error, StringComparison.Ordinal);

    [Fact]
    public void Structured_result_of_a_failure_is_preserved()
    {
        var run = RoundTripOverWire(ToRun("""{"content":[{"type":"text","text":"no such row"}],"structuredContent":{"code":7},"isError":true}"""));
        Assert.Equal((false, "no such row", """{"code":7}""", $"{ErrorCodes.ToolFailed}: no such row"), (run.Ok, run.Content, run.Structured, run.Error));
    }

    [Fact]
    public void Any_outcome_from_another_peer_can_be_serialized()
    {
        var deep = new string('[', 63) + new string(']', 63);
        foreach (
            var json in new[]
            {
                UnpairedSurrogateJson,
                deep,
                """{"type":"image","type":"text"}""",
                "nonsense",
                "",
                "[]",
                """{"type":7}""",
                """{"type":"image","resource":5}""",
                """{"type":"resource","resource":{"uri":7}}""",
            }
        )
        {
            var outcome = new ToolOutcome
            {
                Ok = true,
                Content = "c",
                Structured = json,
                Blocks =
                {
                    new ContentBlock { Json = json, Data = ByteString.CopyFrom(1, 2, 3) },
                },
            };
            var run = ToolRunResult.FromOutcome(outcome);
            Assert.True(run.Blocks.Count == 1 || run.TruncationNote is not null, json);
            AssertSerializable(OutcomeOf(run));
        }
    }

    private static void AssertFitsOrReportsTruncation(int textLength, int dataLength, List<ContentBlock> blocks)
    {
        var (text, structured) = (new string('ß', textLength), dataLength == 0 ? null : $"\"{new string('x', dataLength)}\"");
        var run = ToolRunResult.Success(text, structured, blocks);

        // A data-only result also gets its data as text, if both copies fit.
        var expectedText = textLength == 0 && blocks.Count == 0 && structured is { Length: <= ToolLimits.MaxResultBytes / 2 } ? structured : text;
        var isWhole = run.Content == expectedText && run.Structured == structured && run.Blocks.SequenceEqual(blocks);
        Assert.InRange(new ToolInvocationFrame { Outcome = OutcomeOf(run) }.CalculateSize(), 0, MaxFrameBytes);
        Assert.Equal(isWhole, run.TruncationNote is null);
    }

    private static ToolRunResult ToRun(string result)
    {
        var message = Encoding.UTF8.GetBytes(result);
        SurrogatePairs.ReplaceUnpaired(message);
        using var document = JsonDocument.Parse(message);
        return McpResultConverter.ToResult(document.RootElement);
    }

    private static ContentBlock Picture(int bytes) => FileBlocks.ToBlock(new byte[bytes], "image/png");

    private static ToolOutcome OutcomeOf(ToolRunResult run) =>
        new()
        {
            Ok = run.Ok,
            Content = run.Content,
            Structured = run.Structured ?? "",
            Error = run.Error ?? "",
            Blocks = { run.Blocks },
            LeftOut = run.TruncationNote ?? "",
        };

    /// <summary>Returns the result as a remote caller receives it.</summary>
    private static ToolRunResult RoundTripOverWire(ToolRunResult run)
    {
        var frame = new ToolInvocationFrame { Outcome = OutcomeOf(run) }.ToByteArray();
        Assert.True(frame.Length <= MaxFrameBytes);
        return ToolRunResult.FromOutcome(ToolInvocationFrame.Parser.ParseFrom(frame).Outcome);
    }

    /// <summary>Asserts that an outcome can be serialized as <c>tool.invoke</c> and <c>/pay</c> serialize it.</summary>
    private static void AssertSerializable(ToolOutcome outcome)
    {
        var run = ToolRunResult.FromOutcome(outcome);
        var reply = new JsonObject
        {
            ["result"] = JsonSerializer.SerializeToNode(
                ApiResults.From(
                    new InvocationResult(run.Ok, run.Content, run.Structured, run.Error, TimeSpan.Zero, Amount.MicroUsdc(0), null)
                    {
                        Blocks = run.Blocks,
                        TruncationNote = run.TruncationNote,
                    },
                    "{}"
                ),
                ApiJson.Options
            ),
        };
        Assert.NotEmpty(new JsonArray(reply).ToJsonString());
        Assert.NotEmpty(SaleResponses.SerializeBody(outcome));
    }
}
