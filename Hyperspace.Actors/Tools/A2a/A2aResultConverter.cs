using System.Text.Json;
using System.Text.Json.Nodes;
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
                { Code: 413 } => ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The message is too large for the agent. Send a link. {error.Message}") with
                {
                    IsRejected = true,
                },
                { Code: 401 or 403 } => ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The agent requires valid credentials. {error.Message}"),
                _ => ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The agent rejected the message. {error.Message}"),
            };
        }

        if (response.IsMessage)
        {
            return FromParts(GetParts(response.Body), GetThoughts(response));
        }

        var status = response.LacksReply ? JoinMessages(response.EarlierMessages) : GetParts(response.StatusMessage);
        var artifacts = response.Body.GetArrayOrEmpty("artifacts").SelectMany(GetArtifactParts).ToList();

        // The artifacts retain the calls that the client has already answered. An open one is also in the status.
        artifacts.RemoveAll(part => isAnswer && part.IsQuestion && (response.State == "completed" || status.Exists(open => open.IsQuestion)));
        var remarks = status.Where(s => !artifacts.Exists(s.HasSameContent)).ToList();

        // Beside the text of an artifact, the text of the final status is only a remark such as "Done".
        var omitsText = !isAnswer && artifacts.Exists(p => p.Text is not null);
        return response.State switch
        {
            "completed" => FromParts([.. KeepApart(artifacts), .. remarks.Where(p => p.Text is null || !omitsText)], GetThoughts(response)),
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

    private static IEnumerable<Part> GetArtifactParts(JsonElement artifact, int index) =>
        JoinChunks(GetParts(artifact)).Select(part => part with { Artifact = (index, artifact.GetStringOrNull("name")) });

    // Texts would otherwise be joined, and data would become one array. Each file is a part anyway.
    private static IEnumerable<Part> KeepApart(List<Part> parts)
    {
        var (hasTexts, hasData) = (IsInSeveral(part => part.Text is not null), IsInSeveral(part => part.Data is not null));
        return parts.Select(part => (part.Text is not null && hasTexts) || (part.Data is not null && hasData) ? part with { IsApart = true } : part);

        bool IsInSeveral(Func<Part, bool> isKind) => parts.Where(isKind).DistinctBy(part => part.Artifact).Skip(1).Any();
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
                _ => first with { File = first.File! with { Bytes = chunks.SelectMany(c => c.File!.Bytes.ToArray()).ToArray() } },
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
                data.Add(new(json, part.Metadata ?? part.Label));
            }
            else if (ToContentBlock(part) is { } block)
            {
                blocks.Add(block);
            }
            else if (part.IsBrokenFile)
            {
                return ToolRunResult.Failure(ErrorCodes.ToolFailed, "The agent returned a file whose contents are not valid base64.");
            }
            else
            {
                unreadableParts++;
            }
        }

        if (thoughts?.Count > 0 && blocks is [var first, ..] && thoughts.ToJsonString().Length <= MaxThoughtsLength)
        {
            var annotated = StrictJson.ParseNode(first.Json)!;
            (annotated["_meta"] ??= new JsonObject())["hyperspace/thoughts"] = thoughts;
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

    private static ContentBlock? ToContentBlock(Part part) =>
        part switch
        {
            { Text: { } text } => ContentBlocks.Sanitize(FileBlocks.ToBlock(MessagePart.FromText(text) with { Metadata = part.Label })),
            { Link: { } link } => ContentBlocks.Sanitize(FileBlocks.ToBlock(MessagePart.FromLink(link))),
            { File: { } file } => FileBlocks.ToBlock(file.Bytes, file.MimeType, file.Name),
            _ => null,
        };

    /// <summary>A part while its chunks are joined. At most one of the values is set, and none if the part cannot be parsed.</summary>
    private sealed record Part(string? Text, string? Data, LinkRef? Link, EmbeddedFile? File)
    {
        /// <summary>The part's metadata as a JSON object, or null.</summary>
        public string? Metadata { get; private init; }

        public bool IsQuestion { get; private init; }

        public bool IsBrokenFile { get; private init; }

        /// <summary>The position and the name of the part's artifact.</summary>
        public (int Index, string? Name) Artifact { get; init; }

        /// <summary>Whether the part is not merged with the same kind of part from other artifacts.</summary>
        public bool IsApart { get; init; }

        /// <summary>The metadata that keeps the part apart, or null.</summary>
        public string? Label =>
            this switch
            {
                { IsApart: false } => null,
                { Artifact.Name: { Length: > 0 } name } => new JsonObject { ["name"] = name }.ToJsonString(),
                _ => "{}",
            };

        // A text can be a file's chunk too.
        private string? TextName { get; init; }

        public static Part Parse(JsonElement json)
        {
            var part = A2aPart.Parse(json);
            var data = part?.Value is { Text: null, Link: null } value ? value.Content : null;
            return new(part?.Value?.Text, data, part?.Value?.Link, part?.File)
            {
                Metadata = part?.Metadata,
                IsQuestion = data is not null && A2aAgentResponse.IsQuestion(json),
                IsBrokenFile = part is null && (json.GetStringOrNull("raw") ?? json.GetPropertyOrDefault("file").GetStringOrNull("bytes")) is not null,
                TextName = json.GetStringOrNull("filename"),
            };
        }

        // Two files without names are separate files, unless the second has no type either.
        public bool IsContinuedBy(Part next) =>
            (this, next) switch
            {
                ({ Text: not null }, { Text: not null }) => next.TextName is null or "" || next.TextName == TextName,
                (_, { File.StartsImageOrPdf: true }) => false,
                ({ File: { } file }, { File.Name: { } name }) => name == file.Name,
                ({ File: { } file }, { File: { } chunk }) => chunk.MimeType is null && file.MimeType is not null,
                _ => false,
            };

        public bool HasSameContent(Part other) =>
            (Text, Data, Link?.Url) == (other.Text, other.Data, other.Link?.Url)
            && (File?.Bytes ?? default).Span.SequenceEqual((other.File?.Bytes ?? default).Span);
    }
}
