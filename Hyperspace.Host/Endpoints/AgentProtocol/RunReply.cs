using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Converts a task's result to an assistant message. Files, links and structured data become LangChain content blocks.</summary>
internal static class RunReply
{
    private static readonly string[] ReservedNames = ["messages", RunInterrupt.Key, "__error__"];

    /// <summary>Returns a run's reply, or null if the run has not completed.</summary>
    public static ChatMessage? Create(TaskView run)
    {
        if (run.Status != WorkStatus.Completed || run.Output is null)
        {
            return null;
        }

        var output = StrictJson.ParseNode(run.Output);
        var text = output?.GetValueKind() == JsonValueKind.String ? output.GetValue<string>() : run.Text ?? run.Output;
        JsonArray blocks = run.Blocks.Count > 0 ? [.. run.Blocks.Select(ToLangChain)] : [CreateTextBlock(text)];
        if (GetData(run) is { } data)
        {
            blocks.Add((JsonNode)CreateDataBlock(data));
        }

        if (run.Blocks.Count == 0 && blocks.Count == 1)
        {
            return new ChatMessage(run.Id.Value, "assistant", text);
        }

        JsonElement? content = JsonSerializer.SerializeToElement(blocks);
        var fields = new JsonObject { ["content"] = blocks };
        return new ChatMessage(run.Id.Value, "assistant", content.JoinTextBlocks(), fields.ToJsonString(JsonText.Plain));
    }

    /// <summary>Returns the values that a run adds to its thread. Names that are reserved by LangGraph clients are removed.</summary>
    public static JsonObject GetValues(TaskView run)
    {
        var values = GetData(run) ?? [];
        foreach (var name in ReservedNames)
        {
            values.Remove(name);
        }

        return values;
    }

    /// <summary>Returns the state update of a completed run: its values and its reply.</summary>
    public static JsonObject CreateUpdate(TaskView run)
    {
        var update = GetValues(run);
        update["messages"] = ChatMessage.ToJson(Create(run) is { } reply ? [reply] : []);
        return update;
    }

    private static JsonObject? GetData(TaskView run) =>
        StrictJson.ParseNode(run.Output ?? "null") switch
        {
            JsonObject data => data,
            JsonArray list => new JsonObject { ["output"] = list },
            _ => null,
        };

    // LangChain's newest file blocks use different names in JavaScript and Python. Both languages read the form that has "source_type".
    private static JsonObject ToLangChain(string mcpBlock)
    {
        using var document = StrictJson.Parse(mcpBlock);
        var block = document.RootElement;
        var file = block.FindMember("resource") ?? block;
        var type = block.FindString("type");
        var mimeType = file.FindString("mimeType");
        var uri = file.FindString("uri");
        if (type == "text" && block.FindString("text") is { } text)
        {
            return CreateTextBlock(text);
        }

        var kind = mimeType?.Split('/')[0];
        var json = new JsonObject { ["type"] = kind is "image" or "audio" ? kind : "file" };
        if (type is "image" or "audio" or "resource" && (file.FindString("blob") ?? file.FindString("data")) is { } data)
        {
            json["source_type"] = "base64";
            json["data"] = data;
            mimeType ??= "application/octet-stream";
        }
        else if (type == "resource" && file.FindString("text") is { } contents)
        {
            json["type"] = "text-plain";
            json["text"] = contents;
        }
        else if (type == "resource_link" && uri is not null)
        {
            json["source_type"] = "url";
            json["url"] = uri;
        }
        else
        {
            return CreateDataBlock(StrictJson.ParseNode(mcpBlock));
        }

        if (mimeType is not null)
        {
            json["mime_type"] = mimeType;
        }

        json["metadata"] = CreateFileMetadata(block, type, uri);
        return json;
    }

    private static JsonObject CreateFileMetadata(JsonElement block, string? type, string? uri)
    {
        (string Name, string? Value)[] details =
        [
            ("filename", block.FindString("name") ?? GetFileName(uri)),
            ("uri", type == "resource" ? uri : null),
            ("title", block.FindString("title")),
            ("description", block.FindString("description")),
        ];
        return new JsonObject(details.Where(d => d.Value is not null).Select(d => KeyValuePair.Create(d.Name, (JsonNode?)d.Value)));
    }

    // A URI with the scheme "ni" holds a hash instead of a name.
    private static string? GetFileName(string? uri)
    {
        if (uri is null || uri.StartsWith("ni:", StringComparison.Ordinal))
        {
            return null;
        }

        var path = uri.Split('?', '#')[0];
        var lastSegment = path.Split('/', ':')[^1];
        return Uri.UnescapeDataString(lastSegment);
    }

    private static JsonObject CreateTextBlock(string text) => new() { ["type"] = "text", ["text"] = text };

    private static JsonObject CreateDataBlock(JsonNode? value) => new() { ["type"] = "non_standard", ["value"] = value };
}
