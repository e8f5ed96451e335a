using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Google.Protobuf;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>
/// Converts an A2A agent's response to a tool result. Text parts become the result's text, files become content blocks, and data parts become the structured
/// result.
/// </summary>
internal static class AgentResults
{
    /// <summary>Converts a finished or interrupted task, a message or an error to a tool result.</summary>
    public static ToolRun ToRun(AgentAnswer answer)
    {
        if (answer.Error is { } error)
        {
            return ToolRun.Failure(
                error.IsReadable ? ErrorCodes.ToolFailed : ErrorCodes.BridgeFailed,
                !error.IsReadable ? error.Message
                    : error.Code is 401 or 403 ? $"The agent requires valid credentials. {error.Message}"
                    : $"The agent rejected the message. {error.Message}"
            );
        }

        if (answer.IsMessage)
        {
            return Given(PartsOf(answer.Body));
        }

        var said = answer.Body.MemberOf("status").MemberOf("message");
        var made = answer.Body.ItemsOf("artifacts").SelectMany(PartsOf).ToList();
        return answer.State switch
        {
            "completed" when made.Count > 0 => Given(made),
            "completed" => Given([.. PartsOf(said.ValueKind == JsonValueKind.Object ? said : LastSaid(answer.Body))]),
            "input-required" => Asked(answer, Given(PartsOf(said))),
            _ => Failed(answer, Given(PartsOf(said)).Content, Given(made)),
        };
    }

    private static ToolRun Asked(AgentAnswer answer, ToolRun question)
    {
        var ids = new JsonObject
        {
            ["state"] = answer.State,
            ["taskId"] = answer.TaskId,
            ["contextId"] = answer.ContextId,
            ["question"] = question.Content,
        };
        if (question.Structured is { } data)
        {
            ids["data"] = StrictJson.ParseNode(data);
        }

        var next = $"[The agent is waiting for input. Call it again with your reply as the message and \"taskId\": {JsonSerializer.Serialize(answer.TaskId)}.]";
        return question with { Ok = true, Error = null, Content = $"{question.Content}\n\n{next}".TrimStart(), Structured = ids.ToJsonString() };
    }

    private static ToolRun Failed(AgentAnswer answer, string words, ToolRun made) =>
        ToolRun.Failure(
            ErrorCodes.ToolFailed,
            (answer.State, words.Length) switch
            {
                ("auth-required", _) => $"The agent requires authorization from its owner. {words}",
                (_, > 0) => words,
                _ => $"The agent's task ended in state {answer.State} without an error message.",
            },
            made.Content,
            made.Structured,
            made.Blocks
        );

    private static JsonElement LastSaid(JsonElement task) =>
        task.ItemsOf("history").LastOrDefault(m => m.TextOf("role") is { } role && role.EndsWith("agent", StringComparison.OrdinalIgnoreCase));

    private static IEnumerable<JsonElement> PartsOf(JsonElement holder) => holder.ItemsOf("parts");

    private static ToolRun Given(IEnumerable<JsonElement> parts)
    {
        var (blocks, data, lost) = (new List<ContentBlock>(), new List<string>(), 0);
        foreach (var part in parts)
        {
            if (part.ValueKind == JsonValueKind.Object && part.TryGetProperty("data", out var json))
            {
                data.Add(json.GetRawText());
            }
            else if (BlockOf(part) is { } block)
            {
                blocks.Add(block);
            }
            else
            {
                lost++;
            }
        }

        var structured = data.Count switch
        {
            0 => null,
            1 => data[0],
            _ => $"[{string.Join(',', data)}]",
        };
        var text = blocks.Count == 0 ? structured ?? "" : string.Join('\n', blocks.Select(b => ContentBlocks.TextOf(b) ?? $"[{ContentBlocks.Name(b)}]"));
        var run = ToolRun.Success(text, structured, blocks.All(ContentBlocks.IsPlainText) ? [] : blocks);
        return lost == 0 ? run : run with { LeftOut = run.LeftOut ?? $"The agent sent {lost} parts that could not be parsed." };
    }

    private static ContentBlock? BlockOf(JsonElement part)
    {
        if (part.TextOf("text") is { } text)
        {
            return ContentBlocks.Clean(new ContentBlock { Json = new JsonObject { ["type"] = "text", ["text"] = text }.ToJsonString() });
        }

        // A2A 0.3 nests file fields in a "file" object.
        var file = part.MemberOf("file") is { ValueKind: JsonValueKind.Object } legacy ? legacy : part;
        var type = file.TextOf("mediaType") ?? file.TextOf("mimeType") ?? "";
        var name = file.TextOf("filename") ?? file.TextOf("name") ?? "";
        if ((file.TextOf("url") ?? file.TextOf("uri")) is { } url)
        {
            var link = new JsonObject
            {
                ["type"] = "resource_link",
                ["uri"] = url,
                ["name"] = name.Length > 0 ? name : url[(url.TrimEnd('/').LastIndexOf('/') + 1)..],
            };
            if (type.Length > 0)
            {
                link["mimeType"] = type;
            }

            return ContentBlocks.Clean(new ContentBlock { Json = link.ToJsonString() });
        }

        return
            (file.MemberOf("raw") is { ValueKind: JsonValueKind.String } raw ? raw : file.MemberOf("bytes")) is { ValueKind: JsonValueKind.String } encoded
            && encoded.TryGetBytesFromBase64(out var bytes)
            ? FileOf(bytes, type, name)
            : null;
    }

    // Text files are embedded as text, and all other files as bytes.
    private static ContentBlock FileOf(byte[] bytes, string type, string name)
    {
        var block = ContentBlocks.Of(bytes, type.Length > 0 ? type.ToLowerInvariant() : "application/octet-stream");
        var json = StrictJson.ParseNode(block.Json)!.AsObject();
        if (name.Length > 0)
        {
            json["name"] = name;
        }

        if (json["resource"] is JsonObject resource && IsText(type) && Utf8.IsValid(bytes))
        {
            resource["text"] = Encoding.UTF8.GetString(bytes);
            block.Data = ByteString.Empty;
        }

        block.Json = json.ToJsonString();
        return block;
    }

    private static bool IsText(string type) =>
        type.StartsWith("text/", StringComparison.OrdinalIgnoreCase) || type.EndsWith("json", StringComparison.OrdinalIgnoreCase);
}
