using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Google.Protobuf;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>
/// Converts an A2A agent's response to a tool result. Text parts become the result's text, files become content blocks, and data parts become the structured
/// result.
/// </summary>
internal static class A2aResultConverter
{
    // Longer reasoning is omitted, so that it does not displace the answer.
    private const int MaxThoughtsLength = 64 * 1024;

    /// <summary>Converts a finished or interrupted task, a message or an error to a tool result.</summary>
    /// <param name="response">The agent's last response.</param>
    /// <param name="isAnswer">Whether the call answered a question, so that the task's artifacts may predate the call.</param>
    /// <param name="contextId">The caller's ID of the conversation, or null.</param>
    public static ToolRunResult ToResult(A2aAgentResponse response, bool isAnswer, string? contextId)
    {
        if (response.Error is { } error)
        {
            return error switch
            {
                { IsReadable: false } => ToolRunResult.Failure(ErrorCodes.BridgeFailed, error.Message),
                { Code: 401 or 403 } => ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The agent requires valid credentials. {error.Message}"),
                _ => ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The agent rejected the message. {error.Message}"),
            };
        }

        if (response.IsMessage)
        {
            return FromParts(GetParts(response.Body), GetThoughts(response));
        }

        var status = response.LacksReply ? JoinMessages(response.EarlierMessages) : GetParts(response.StatusMessage);
        var artifacts = response.Body.GetArrayOrEmpty("artifacts").SelectMany(a => JoinChunks(GetParts(a))).ToList();

        // The artifacts retain the calls that the client has already answered. An open one is also in the status.
        artifacts.RemoveAll(part => isAnswer && part.IsQuestion && (response.State == "completed" || status.Exists(open => open.IsQuestion)));
        var remarks = status.Where(s => !artifacts.Exists(s.HasSameContent)).ToList();

        // Beside the text of an artifact, the text of the final status is only a remark such as "Done".
        var omitsText = !isAnswer && artifacts.Exists(p => p.Text is not null);
        return response.State switch
        {
            "completed" => FromParts([.. artifacts, .. remarks.Where(p => p.Text is null || !omitsText)], GetThoughts(response)),
            "input-required" => CreateInputRequiredResult(response, contextId, FromParts([.. artifacts, .. remarks])),
            _ => CreateFailure(response, FromParts(status).Content, FromParts(artifacts)),
        };
    }

    private static ToolRunResult CreateInputRequiredResult(A2aAgentResponse response, string? contextId, ToolRunResult question)
    {
        var ids = new JsonObject
        {
            ["state"] = response.State,
            ["taskId"] = response.TaskId,
            ["contextId"] = contextId,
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
        ToolRunResult.Failure(ErrorCodes.ToolFailed, DescribeFailure(response, reason), artifacts.Content, artifacts.Structured, artifacts.Blocks) with
        {
            // The agent or its owner has decided, so the task must not be sent again.
            IsRejected = response.State is "rejected" or "canceled" or "cancelled",
        };

    private static string DescribeFailure(A2aAgentResponse response, string reason)
    {
        if (response.State == "auth-required")
        {
            return $"The agent requires authorization from its owner. {reason}";
        }

        return reason.Length > 0 ? reason : $"The agent's task ended in state {response.State} without an error message.";
    }

    // A2A does not mark a message as a chunk. Unlike whole messages, chunks share an id, or some of them start or end with a space.
    private static List<Part> JoinMessages(IReadOnlyList<JsonElement> messages)
    {
        var parts = messages.SelectMany(GetParts).ToList();
        var sharesId = messages.Select(m => m.GetStringOrNull("messageId")).OfType<string>().CountBy(id => id).Any(id => id.Value > 1);
        return sharesId || parts.Exists(p => p.Text is [' ', ..] or [.., ' ']) ? [.. JoinChunks(parts)] : parts;
    }

    private static List<Part> GetParts(JsonElement parent) =>
        [.. parent.GetArrayOrEmpty("parts").Where(part => !A2aAgentResponse.IsThought(part)).Select(Part.Parse)];

    // An agent stores each streamed chunk as another part of the artifact, so a chunk cannot be distinguished from a part that was sent whole.
    private static IEnumerable<Part> JoinChunks(List<Part> parts)
    {
        var start = 0;
        while (start < parts.Count)
        {
            var first = parts[start];
            var count = 1 + parts.Skip(start + 1).TakeWhile(first.IsContinuedBy).Count();
            var chunks = parts.GetRange(start, count);
            yield return chunks switch
            {
                [_] => first,
                [{ Text: not null }, ..] => first with { Text = string.Concat(chunks.Select(c => c.Text)) },
                _ => first with { Bytes = [.. chunks.SelectMany(c => c.Bytes!)] },
            };
            start += count;
        }
    }

    private static JsonArray GetThoughts(A2aAgentResponse response) =>
        [
            .. from parent in response.EarlierMessages.Concat(response.Body.GetArrayOrEmpty("artifacts")).Append(response.StatusMessage).Append(response.Body)
            from part in parent.GetArrayOrEmpty("parts")
            where A2aAgentResponse.IsThought(part)
            select JsonSerializer.SerializeToNode(part),
        ];

    private static ToolRunResult FromParts(IEnumerable<Part> parts, JsonArray? thoughts = null)
    {
        var blocks = new List<ContentBlock>();
        var data = new List<MessagePart>();
        var unreadableParts = 0;
        foreach (var part in parts)
        {
            if (part.Data is { } json)
            {
                data.Add(new(json, part.Metadata));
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

        if (thoughts?.Count > 0 && blocks is [var first, ..] && thoughts.ToJsonString().Length <= MaxThoughtsLength)
        {
            var annotated = StrictJson.ParseNode(first.Json)!;
            annotated["_meta"] = new JsonObject { ["hyperspace/thoughts"] = thoughts };
            first.Json = annotated.ToJsonString();
        }

        // A client recognizes a function call by its part's metadata.
        var message = new TaskMessage(data);
        var hasMetadata = data.Exists(part => part.Metadata is not null);
        var structured = data.Count switch
        {
            0 => null,
            _ when hasMetadata => message.ToValue(),
            1 => data[0].Content,
            _ => $"[{string.Join(',', data.Select(part => part.Content))}]",
        };
        var text = hasMetadata && blocks.Count == 0 ? message.Summary : ContentBlocks.ToText(blocks);
        var run = ToolRunResult.Success(text, structured, blocks.All(ContentBlocks.IsPlainText) ? [] : blocks);
        return unreadableParts == 0
            ? run
            : run with
            {
                TruncationNote = run.TruncationNote ?? $"The agent sent {unreadableParts} parts that could not be parsed.",
            };
    }

    private static ContentBlock? ToContentBlock(Part part)
    {
        if (part.Text is { } text)
        {
            return ContentBlocks.Sanitize(new ContentBlock { Json = new JsonObject { ["type"] = "text", ["text"] = text }.ToJsonString() });
        }

        var type = part.MediaType;
        var name = part.Name;
        if (part.Url is { } url)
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

        return part.Bytes is { } bytes ? CreateFileBlock(bytes, type, name) : null;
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

    /// <summary>A part of a message or an artifact. At most one of the first four values is set, and none if the part cannot be parsed.</summary>
    private sealed record Part(string? Text, string? Data, string? Url, byte[]? Bytes, string MediaType, string Name)
    {
        /// <summary>The metadata of a data part as a JSON object, or null.</summary>
        public string? Metadata { get; private init; }

        public bool IsQuestion { get; private init; }

        public static Part Parse(JsonElement part)
        {
            // A2A 0.3 nests file fields in a "file" object.
            var file = part.GetPropertyOrDefault("file") is { ValueKind: JsonValueKind.Object } legacy ? legacy : part;
            var type = file.GetStringOrNull("mediaType") ?? file.GetStringOrNull("mimeType") ?? "";
            var empty = new Part(null, null, null, null, type, file.GetStringOrNull("filename") ?? file.GetStringOrNull("name") ?? "");
            var raw = file.GetPropertyOrDefault("raw") is { ValueKind: JsonValueKind.String } current ? current : file.GetPropertyOrDefault("bytes");
            if (part.GetStringOrNull("text") is { } text)
            {
                return empty with { Text = text };
            }

            if ((file.GetStringOrNull("url") ?? file.GetStringOrNull("uri")) is { } url)
            {
                return empty with { Url = url };
            }

            if (raw.ValueKind == JsonValueKind.String && raw.TryGetBytesFromBase64(out var bytes))
            {
                return empty with { Bytes = bytes };
            }

            if (part.GetPropertyOrDefault("data") is { ValueKind: not JsonValueKind.Undefined } data)
            {
                var metadata = part.GetPropertyOrDefault("metadata");
                return empty with
                {
                    Data = data.GetRawText(),
                    IsQuestion = A2aAgentResponse.IsQuestion(part),
                    Metadata = metadata.ValueKind == JsonValueKind.Object && metadata.GetPropertyCount() > 0 ? metadata.GetRawText() : null,
                };
            }

            return empty;
        }

        // Two files without names are separate files, unless the second has no type either.
        public bool IsContinuedBy(Part next)
        {
            if (Text is not null)
            {
                return next.Text is not null && (next.Name.Length == 0 || next.Name == Name);
            }

            if (Bytes is null || next.Bytes is null)
            {
                return false;
            }

            if (next.Name.Length > 0)
            {
                return next.Name == Name;
            }

            return next.MediaType.Length == 0 && MediaType.Length > 0;
        }

        public bool HasSameContent(Part other) => Text == other.Text && Data == other.Data && Url == other.Url && Bytes.AsSpan().SequenceEqual(other.Bytes);
    }
}
