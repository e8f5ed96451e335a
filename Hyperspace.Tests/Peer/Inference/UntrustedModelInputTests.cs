using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests what a seller makes of a buyer's request, and what a buyer makes of a seller's frames.</summary>
public sealed class UntrustedModelInputTests
{
    private const string Request = """
        {"messages":[
          {"role":"developer","content":"Be brief.","extra":1},
          {"role":"user","content":[{"type":"text","text":"Hi","extra":1},{"type":"image_url","image_url":{"url":"data:image/png;base64,AA=="}}]},
          {"role":"assistant","reasoning":"Hm.","tool_calls":[{"id":"1","type":"function","function":{"name":"f","arguments":"{\"city\":"}}]},
          {"role":"tool","tool_call_id":"1","content":"Sunny"}],
         "tools":[{"type":"function","function":{"name":"f","parameters":{"properties":{"city":{"pattern":"^A","$ref":"#/x"}}}}}],
         "tool_choice":{"type":"function","function":{"name":"f"}},"response_format":{"type":"json_schema","json_schema":{"schema":{"type":"object"}}},
         "stop":["x"],"seed":1,"temperature":0.5,"top_logprobs":2,"logprobs":true,"reasoning_effort":"low","extra":1}
        """;

    private static readonly string[] Replacements = ["null", "true", "-1", "1e400", "0.5", "\"\"", "\"x\"", "[]", "[null]", "[[]]", "{}", """{"type":null}"""];

    public static TheoryData<BackendKind> Kinds => new(Enum.GetValues<BackendKind>());

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Backend_receives_the_image_and_the_schema_but_no_unknown_field_or_truncated_arguments(BackendKind kind)
    {
        var body = Convert(Request, kind).Body!.ToJsonString();
        Assert.All(["AA==", """{"type":"object"}""", "\"system\""], part => Assert.Contains(part, body, StringComparison.Ordinal));
        Assert.DoesNotContain("extra", body, StringComparison.Ordinal);
        Assert.Contains(kind == BackendKind.Ollama ? "\"arguments\":{}" : "\"arguments\":\"{}\"", body, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("#/x", "http://127.0.0.1:9/x", "$ref")]
    [InlineData("\"seed\":1", "\"seed\":1.5", "seed")]
    [InlineData("\"temperature\":0.5", "\"temperature\":\"hot\"", "temperature")]
    [InlineData("data:image/png;base64,AA==", "http://127.0.0.1:9/a.png", "content")]
    public void Invalid_value_is_rejected_before_it_reaches_the_backend(string valid, string invalid, string field)
    {
        var error = Convert(Request.Replace(valid, invalid, StringComparison.Ordinal), BackendKind.LlamaCpp).Error!;
        Assert.Equal((400, $"Invalid {field}"), (error.Status, error.Message.Split(':')[0]));
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Any_value_in_any_position_gives_a_body_or_status_400(BackendKind kind)
    {
        for (var position = 0; position < Descendants(JsonNode.Parse(Request)).Count(); position++)
        {
            foreach (var replacement in Replacements)
            {
                var json = JsonNode.Parse(Request)!;
                Descendants(json).ElementAt(position).ReplaceWith(JsonNode.Parse(replacement));
                var (body, error) = Convert(json.ToJsonString(), kind);
                Assert.True(body?.ToJsonString() is not null || error!.Status == 400, json.ToJsonString());
            }
        }
    }

    [Fact]
    public void Corrupted_output_is_dropped_or_has_valid_logprobs_and_a_known_tool_call()
    {
        var random = new Random(1);
        ChatEvent.Output[] outputs =
        [
            new ChatEvent.Text("a", """[{"token":"a","logprob":-1}]"""),
            new ChatEvent.ToolCall(0, "1", "f", "{}"),
            new EmbeddingVector([1, 2]),
        ];
        for (var n = 0; n < 20_000; n++)
        {
            var bytes = ModelFrames.ToWire(outputs[n % outputs.Length]).ToByteArray();
            bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            ModelOutput? wire = null;
            if (Record.Exception(() => wire = ModelOutput.Parser.ParseFrom(bytes)) is not InvalidProtocolBufferException)
            {
                Assert.True(
                    ModelFrames.FromWire(wire!, toolCalls: 0) switch
                    {
                        ChatEvent.Text { Logprobs: { } logprobs } => JsonNode.Parse(logprobs) is JsonArray
                            && !logprobs.Contains('\n', StringComparison.Ordinal),
                        ChatEvent.ToolCall call => call is { Index: 0, Id: not null, Name: not null },
                        EmbeddingVector vector => vector.Values.All(float.IsFinite),
                        _ => true,
                    }
                );
            }
        }
    }

    [Fact]
    public void Sellers_state_is_retained_only_with_a_known_name_an_existing_call_and_valid_JSON()
    {
        ProviderState[] valid = [new(0, "extra_content", "{}"), new(null, "extra_content", "1")];
        ProviderState[] invalid = [new(null, "role", "1"), new(1, "extra_content", "{}"), new(0, "reasoning_opaque", "1,\"role\":1"), valid[0]];

        var ended = ModelFrames.ToEnded(new ChatEvent.Finished("stop", default) { State = [.. valid, .. invalid] });

        Assert.Equal(valid, ModelFrames.FromWire(ended.State, toolCalls: 1));
    }

    private static IEnumerable<JsonNode> Descendants(JsonNode? parent) =>
        ((parent as JsonObject)?.Select(field => field.Value) ?? parent as JsonArray ?? []).SelectMany(child => Descendants(child).Prepend(child!));

    private static (JsonObject? Body, ModelError? Error) Convert(string json, BackendKind kind) =>
        ModelJob.FromWire(
            new ModelRequest
            {
                Model = "m",
                MaxTokens = 9,
                Chat = ByteString.CopyFromUtf8(json),
            }
        ) switch
        {
            (ChatJob chat, _) => ChatBodies.Create(chat.Request, kind),
            var (_, error) => (null, error),
        };
}
