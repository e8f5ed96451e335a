using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using FsCheck.Xunit;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Mcp;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests how an MCP server's output is filtered before the client library reads it.</summary>
public class McpMessageStreamTests
{
    private const string Response = """{"jsonrpc":"2.0","id":7,"result":{}}""";
    private static readonly string TooLong =
        $$"""{"result":{"id":1,"text":"{{new string('x', McpMessageStream.MaxMessageBytes)}}\"id\":2"},"jsonrpc":"2.0","id":"seven"}""";

    [Theory]
    [InlineData(McpFraming.Lines, Response + "\n" + Response + "\n")]
    [InlineData(McpFraming.Lines, Response)]
    [InlineData(McpFraming.Lines, "{\"id\":7,\"method\":\"x\",\n{\"method\":5}\nhello\n" + Response)]
    [InlineData(McpFraming.Events, "event: endpoint\ndata: /message?sessionId=5\n\n")]
    [InlineData(McpFraming.SingleMessage, Response)]
    [InlineData(McpFraming.Events, "event: message\r\nid: 1\r\ndata: " + Response + "\r\n\r\n: ping\n\ndata: " + Response + "\n\n")]
    [InlineData(McpFraming.Events, "data: {\"jsonrpc\":\"2.0\",\ndata: \"id\":7,\ndata: \"result\":{}}\n\n")]
    [InlineData(McpFraming.None, "<html>{")]
    public void Readable_input_passes_through_unchanged_for_any_buffer_size(Enum framing, string sent)
    {
        for (var size = 1; size <= sent.Length; size++)
        {
            Assert.Equal(sent, Pass((McpFraming)framing, Encoding.UTF8.GetBytes(sent), size));
        }
    }

    [Theory]
    [InlineData(McpFraming.Lines)]
    [InlineData(McpFraming.Events)]
    [InlineData(McpFraming.SingleMessage)]
    public void Oversized_response_fails_only_its_own_call(Enum framing)
    {
        var (before, after) = framing switch
        {
            McpFraming.Events => ("data: ", "\n\n"),
            McpFraming.Lines => ("", "\n"),
            _ => ("", ""),
        };
        var passed = Pass(
            (McpFraming)framing,
            Encoding.UTF8.GetBytes($"{before}{TooLong}{after}{(framing is McpFraming.SingleMessage ? "" : before + Response + after)}"),
            60_000
        );
        var error = JsonNode.Parse(passed.Split('\n')[0].Replace("data: ", "", StringComparison.Ordinal))!;
        Assert.Equal("seven", error["id"]!.GetValue<string>());
        Assert.Equal(McpMessageStream.InvalidResponseCode, error["error"]!["code"]!.GetValue<int>());
        Assert.True(framing is McpFraming.SingleMessage || passed.Contains(Response, StringComparison.Ordinal));
    }

    [Property]
    public void Response_id_is_found_at_any_position_and_for_any_chunk_size(string[] texts, int id, byte at, byte size)
    {
        var members = texts.Select((text, i) => ($"m{i}", (JsonNode?)new JsonObject { ["id"] = text, [text ?? ""] = "\"id\":3," })).ToList();
        members.Insert(at % (members.Count + 1), ("id", id));
        var json = Encoding.UTF8.GetBytes(
            new JsonObject(members.Select(m => KeyValuePair.Create(m.Item1, m.Item2))).ToJsonString(
                new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
            )
        );
        var responseId = new JsonRpcResponseIdScanner();
        foreach (var part in json.Chunk(size + 1))
        {
            responseId.Read(part);
        }

        Assert.Equal($"{id}", responseId.Value);
    }

    [Property]
    public void Unpaired_surrogates_become_replacement_characters(char[] units)
    {
        var json = Encoding.UTF8.GetBytes($"\"{string.Concat(units.Concat(['\ud83d', 'a', '\udc00', '\ud83d', '\ude00']).Select(u => $"\\u{(int)u:X4}"))}\"");
        SurrogatePairs.ReplaceUnpaired(json);
        var text = JsonSerializer.Deserialize<string>(json)!;
        Assert.EndsWith("\ufffda\ufffd\U0001F600", text, StringComparison.Ordinal);
        Assert.Equal(string.Concat(new string([.. units, 'x']).EnumerateRunes()), text[..units.Length] + "x");
    }

    private static string Pass(McpFraming framing, byte[] sent, int size)
    {
        using var stream = new McpMessageStream(new MemoryStream(sent), framing);
        using var received = new MemoryStream();
        var buffer = new byte[size];
        int read;
        while ((read = stream.Read(buffer, 0, size)) > 0)
        {
            received.Write(buffer, 0, read);
        }

        return Encoding.UTF8.GetString(received.ToArray());
    }
}
