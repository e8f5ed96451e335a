using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Converts a task's result to an assistant message. Files and links become LangChain content blocks, and data becomes JSON text.</summary>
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

        // LangChain forwards a reply to the next model, and model APIs have no block for data.
        JsonArray blocks = [.. A2aParts.FromOutput(run).Where(part => !part.ContainsKey("data")).Select(ToLangChain)];
        if (FindData(run) is { } data && !blocks.Any(block => Shows(block!, data)))
        {
            blocks.Add((JsonNode)CreateTextBlock(data));
        }

        if (blocks.All(block => (string?)block!["type"] == "text"))
        {
            return new ChatMessage(run.Id.Value, "assistant", string.Join('\n', blocks.Select(block => (string?)block!["text"])));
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

    private static bool Shows(JsonNode block, string data) =>
        (string?)block["text"] is { } text && (text == data || new ResultContent(text, Data: null, Blocks: []).IsRepeated(JsonElement.Parse(data)));

    private static string? FindData(TaskView run) =>
        TaskMessage.FromValue(run.Output ?? "null") is var output && output.Parts.Any(part => part.IsData) && output.Data != "null" ? output.Data : null;

    private static JsonObject? GetData(TaskView run) =>
        StrictJson.ParseNode(FindData(run) ?? "null") switch
        {
            JsonObject data => data,
            JsonArray list => new JsonObject { ["output"] = list },
            _ => null,
        };

    // LangChain's newest file blocks use different names in JavaScript and Python. Both languages read the form that has "source_type".
    private static JsonObject ToLangChain(JsonObject part)
    {
        if ((string?)part["text"] is { } text)
        {
            return CreateTextBlock(text);
        }

        var (raw, mimeType) = ((string?)part["raw"], (string?)part["mediaType"] ?? "application/octet-stream");
        var kind = mimeType.Split('/')[0];
        return new()
        {
            ["type"] = kind is "image" or "audio" ? kind : "file",
            ["source_type"] = raw is null ? "url" : "base64",
            [raw is null ? "url" : "data"] = raw ?? (string?)part["url"],
            ["mime_type"] = mimeType,
            ["metadata"] = (string?)part["filename"] is { } name ? new JsonObject { ["filename"] = name } : [],
        };
    }

    private static JsonObject CreateTextBlock(string text) => new() { ["type"] = "text", ["text"] = text };
}
