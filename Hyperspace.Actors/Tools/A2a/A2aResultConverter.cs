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
internal static class A2aResultConverter
{
    /// <summary>Converts a finished or interrupted task, a message or an error to a tool result.</summary>
    public static ToolRunResult ToResult(A2aAgentResponse response)
    {
        if (response.Error is { } error)
        {
            return ToolRunResult.Failure(
                error.IsReadable ? ErrorCodes.ToolFailed : ErrorCodes.BridgeFailed,
                !error.IsReadable ? error.Message
                    : error.Code is 401 or 403 ? $"The agent requires valid credentials. {error.Message}"
                    : $"The agent rejected the message. {error.Message}"
            );
        }

        if (response.IsMessage)
        {
            return FromParts(GetParts(response.Body));
        }

        var statusMessage = response.Body.GetPropertyOrDefault("status").GetPropertyOrDefault("message");
        var artifacts = response.Body.GetArrayOrEmpty("artifacts").SelectMany(GetParts).ToList();
        return response.State switch
        {
            "completed" when artifacts.Count > 0 => FromParts(artifacts),
            "completed" => FromParts([.. GetParts(statusMessage.ValueKind == JsonValueKind.Object ? statusMessage : GetLastAgentMessage(response.Body))]),
            "input-required" => CreateInputRequiredResult(response, FromParts(GetParts(statusMessage))),
            _ => CreateFailure(response, FromParts(GetParts(statusMessage)).Content, FromParts(artifacts)),
        };
    }

    private static ToolRunResult CreateInputRequiredResult(A2aAgentResponse response, ToolRunResult question)
    {
        var ids = new JsonObject
        {
            ["state"] = response.State,
            ["taskId"] = response.TaskId,
            ["contextId"] = response.ContextId,
            ["question"] = question.Content,
        };
        if (question.Structured is { } data)
        {
            ids["data"] = StrictJson.ParseNode(data);
        }

        var next =
            $"[The agent is waiting for input. Call it again with your reply as the message and \"taskId\": {JsonSerializer.Serialize(response.TaskId)}.]";
        return question with { Ok = true, Error = null, Content = $"{question.Content}\n\n{next}".TrimStart(), Structured = ids.ToJsonString() };
    }

    private static ToolRunResult CreateFailure(A2aAgentResponse response, string reason, ToolRunResult artifacts) =>
        ToolRunResult.Failure(
            ErrorCodes.ToolFailed,
            (response.State, reason.Length) switch
            {
                ("auth-required", _) => $"The agent requires authorization from its owner. {reason}",
                (_, > 0) => reason,
                _ => $"The agent's task ended in state {response.State} without an error message.",
            },
            artifacts.Content,
            artifacts.Structured,
            artifacts.Blocks
        );

    private static JsonElement GetLastAgentMessage(JsonElement task) =>
        task.GetArrayOrEmpty("history").LastOrDefault(m => m.GetStringOrNull("role") is { } role && role.EndsWith("agent", StringComparison.OrdinalIgnoreCase));

    private static IEnumerable<JsonElement> GetParts(JsonElement parent) => parent.GetArrayOrEmpty("parts");

    private static ToolRunResult FromParts(IEnumerable<JsonElement> parts)
    {
        var (blocks, data, unreadableParts) = (new List<ContentBlock>(), new List<string>(), 0);
        foreach (var part in parts)
        {
            if (part.ValueKind == JsonValueKind.Object && part.TryGetProperty("data", out var json))
            {
                data.Add(json.GetRawText());
            }
            else if (ToContentBlock(part) is { } block)
            {
                blocks.Add(block);
            }
            else
            {
                unreadableParts++;
            }
        }

        var structured = data.Count switch
        {
            0 => null,
            1 => data[0],
            _ => $"[{string.Join(',', data)}]",
        };
        var text = blocks.Count == 0 ? structured ?? "" : string.Join('\n', blocks.Select(b => ContentBlocks.GetText(b) ?? $"[{ContentBlocks.Describe(b)}]"));
        var run = ToolRunResult.Success(text, structured, blocks.All(ContentBlocks.IsPlainText) ? [] : blocks);
        return unreadableParts == 0
            ? run
            : run with
            {
                TruncationNote = run.TruncationNote ?? $"The agent sent {unreadableParts} parts that could not be parsed.",
            };
    }

    private static ContentBlock? ToContentBlock(JsonElement part)
    {
        if (part.GetStringOrNull("text") is { } text)
        {
            return ContentBlocks.Sanitize(new ContentBlock { Json = new JsonObject { ["type"] = "text", ["text"] = text }.ToJsonString() });
        }

        // A2A 0.3 nests file fields in a "file" object.
        var file = part.GetPropertyOrDefault("file") is { ValueKind: JsonValueKind.Object } legacy ? legacy : part;
        var type = file.GetStringOrNull("mediaType") ?? file.GetStringOrNull("mimeType") ?? "";
        var name = file.GetStringOrNull("filename") ?? file.GetStringOrNull("name") ?? "";
        if ((file.GetStringOrNull("url") ?? file.GetStringOrNull("uri")) is { } url)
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

            return ContentBlocks.Sanitize(new ContentBlock { Json = link.ToJsonString() });
        }

        return
            (file.GetPropertyOrDefault("raw") is { ValueKind: JsonValueKind.String } raw ? raw : file.GetPropertyOrDefault("bytes"))
                is { ValueKind: JsonValueKind.String } encoded
            && encoded.TryGetBytesFromBase64(out var bytes)
            ? CreateFileBlock(bytes, type, name)
            : null;
    }

    // Text files are embedded as text, and all other files as bytes.
    private static ContentBlock CreateFileBlock(byte[] bytes, string type, string name)
    {
        var block = ContentBlocks.FromBytes(bytes, type.Length > 0 ? type.ToLowerInvariant() : "application/octet-stream");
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
