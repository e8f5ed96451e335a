using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Translates between Anthropic's Messages API and the Chat Completions form in which <see cref="SupportModel"/> works.</summary>
internal static class MessagesApi
{
    /// <summary>Gives each system block and each tool result its own message.</summary>
    public static JsonNode ToChat(JsonNode request)
    {
        var blocks = request["messages"]!
            .AsArray()
            .SelectMany(message => GetBlocks(message!["content"]).Select(block => (Role: $"{message["role"]}", Block: block)))
            .Concat(GetBlocks(request["system"]).Select(block => (Role: "system", Block: block)))
            .Select(part => new { role = part.Block["tool_use_id"] is null ? part.Role : "tool", content = part.Block["text"] ?? part.Block["content"] });
        request["messages"] = JsonSerializer.SerializeToNode(blocks);
        return request;
    }

    public static Task WriteAsync(HttpResponse response, JsonNode message, object usage, bool streams)
    {
        var call = message["tool_calls"]?[0]!["function"];
        var reason = call is null ? "end_turn" : "tool_use";
        var input = JsonNode.Parse($"{call?["arguments"] ?? "{}"}");
        object block = call is null
            ? new { type = "text", text = streams ? "" : $"{message["content"]}" }
            : new
            {
                type = "tool_use",
                id = $"toolu_{Guid.NewGuid():N}",
                name = $"{call["name"]}",
                input = streams ? new JsonObject() : input,
            };
        object[] content = streams ? [] : [block];
        var start = new
        {
            id = $"msg_{Guid.NewGuid():N}",
            type = "message",
            role = "assistant",
            model = "support",
            content,
            usage,
            stop_reason = reason,
        };
        if (!streams)
        {
            return response.WriteAsJsonAsync(start);
        }

        object delta = call is null
            ? new { type = "text_delta", text = $"{message["content"]}" }
            : new { type = "input_json_delta", partial_json = $"{call["arguments"]}" };
        object[] events =
        [
            new { type = "message_start", message = start },
            new
            {
                type = "content_block_start",
                index = 0,
                content_block = block,
            },
            new
            {
                type = "content_block_delta",
                index = 0,
                delta,
            },
            new { type = "content_block_stop", index = 0 },
            new
            {
                type = "message_delta",
                delta = new { stop_reason = reason },
                usage,
            },
            new { type = "message_stop" },
        ];
        response.ContentType = "text/event-stream";
        var lines = events.Select(item => JsonSerializer.SerializeToNode(item)!).Select(item => $"event: {item["type"]}\ndata: {item.ToJsonString()}\n\n");
        return response.WriteAsync(string.Concat(lines));
    }

    private static IEnumerable<JsonNode> GetBlocks(JsonNode? content) =>
        content is JsonArray blocks ? blocks.OfType<JsonNode>() : [new JsonObject { ["text"] = $"{content}" }];
}
