using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Validates the parts of a client's message, and chooses the parts of a task's output. <see cref="A2aPart"/> converts them.</summary>
internal static class A2aParts
{
    private static readonly string[] ContentFields = ["text", "data", "url", "raw"];

    /// <summary>Parses the parts of a client's message.</summary>
    /// <exception cref="A2aException">The message has no content, or a part is invalid.</exception>
    public static TaskMessage Parse(JsonElement message, Uploads uploads)
    {
        var parts = message.FindMember("parts").EnumerateItems().ToList();
        if (parts.Count == 0 || !parts.TrueForAll(HasOneContent))
        {
            throw new A2aException(
                A2aError.InvalidParams,
                "'message' must have 'parts', each with exactly one of 'text', 'data', 'url' and 'raw', for example {\"parts\":[{\"text\":\"…\"}]}."
            );
        }

        var parsed = parts.Select(part => Read(part, uploads)).ToList();
        parsed.RemoveAll(part => part is { Content: "\"\"" or "null", Metadata: null });
        if (parsed.Count == 0)
        {
            throw new A2aException(A2aError.InvalidParams, "The message's 'parts' have no content. Include a part with 'text'.");
        }

        return new(parsed, ReadMetadata(message, A2aTaskSubmission.PeerOptions));
    }

    /// <summary>Returns a task's output as parts. Many clients read only text, so data without text is also sent as JSON text.</summary>
    public static List<JsonObject> FromOutput(TaskView task)
    {
        var output = TaskMessage.FromValue(task.Output ?? "null");
        var blocks = task.Blocks.Select(FromBlock).ToList();
        if (blocks.Count > 0 && output.Files.Count == 0 && output.Parts.All(part => part.Link is null))
        {
            // An older task stores its text and files as blocks.
            return [.. blocks.Concat(FromMessage(output).Where(part => part.Value!.IsData)).Select(part => part.ToJson())];
        }

        var parts = task.Output is null or "null" ? [] : FromMessage(output, blocks);
        var needsCopy = output.Text.Length == 0 && parts.Exists(part => part.Value is { IsData: true });
        var text = task.Text ?? (needsCopy ? output.Data : null);
        var isNew = text is not null && (output.Text.Length == 0 || text != output.Text);
        return [.. (isNew ? parts.Prepend(new(MessagePart.FromText(text!))) : parts).Select(part => part.ToJson())];
    }

    /// <summary>Returns the parts of a message. A file is embedded if a preview has its bytes, and is otherwise a download URL.</summary>
    public static List<A2aPart> FromMessage(TaskMessage message, IEnumerable<A2aPart>? previews = null)
    {
        var embedded = (previews ?? []).Select(part => part.File).OfType<EmbeddedFile>().ToLookup(file => file.Reference.Hash);
        var room = (long)FileLimits.MaxInlineBytes;
        return A2aPart.FromMessage(message, file =>
            embedded[file.Hash].FirstOrDefault() is { } found && (room -= file.Size) >= 0
                ? new(Value: null, new(found.Bytes, file.MimeType, file.Name))
                : new(MessagePart.FromLink(new(BridgeFiles.GetUrl(file), file.MimeType, file.Name)))
        );
    }

    /// <summary>Converts an MCP content block. A block of an unknown type becomes a data part.</summary>
    public static A2aPart FromBlock(string json)
    {
        var block = JsonElement.Parse(json);
        return FileBlocks.FindFile(block) is { } file ? new(Value: null, file) : new(FileBlocks.FindTextOrLink(block) ?? new(json));
    }

    private static bool HasOneContent(JsonElement part) =>
        ContentFields.Where(name => part.FindMember(name) is { ValueKind: not JsonValueKind.Null }).ToList() switch
        {
            [] => part.FindMember("data") is not null,
            [var name] => name == "data" || part.FindString(name) is not null,
            _ => false,
        };

    private static MessagePart Read(JsonElement json, Uploads uploads)
    {
        var part = A2aPart.Parse(json) ?? throw Uploads.CreateInvalidFileError();
        return (part.Value ?? uploads.Add(part.File!)) with { Metadata = ReadMetadata(json) };
    }

    private static string? ReadMetadata(JsonElement owner, params string[] omitted)
    {
        var metadata = JsonSerializer.SerializeToNode(owner.FindMember("metadata")) as JsonObject ?? [];
        Array.ForEach(omitted, name => metadata.Remove(name));
        return metadata.Count == 0 ? null : metadata.ToJsonString(JsonText.Plain);
    }
}
