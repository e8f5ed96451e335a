using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Microsoft.Extensions.AI;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>Converts between chat requests and the run tracker's turns. Every API is translated to a chat request first.</summary>
internal static class ChatTurns
{
    private const long ObjectOverhead = 64;
    private static readonly JsonElement AnySchema = JsonElement.Parse("{}");

    /// <summary>Reads a request's conversation. The turn does not refer to the body's document.</summary>
    public static Turn Read(string model, JsonElement body, RunOptions options, Func<ReflectionRequest, Task<LearningEndReflection>> complete)
    {
        List<string> system = [];
        List<AgentTurn> turns = [];
        List<ObservedCall> results = [];
        Dictionary<string, ObservedCall> requested = [];
        string? previousRole = null;
        foreach (var message in body.FindMember("messages").EnumerateItems())
        {
            var role = message.FindString("role");
            var content = message.FindMember("content");
            switch (role)
            {
                case "system" or "developer":
                    system.Add(Describe(content));
                    break;
                case "user" when previousRole == "tool" && content.JoinTextBlocks().Length == 0:
                    // A tool's images follow its result in a user message.
                    break;
                case "user":
                    turns.Add(new(role, Describe(content)));
                    results.Clear();
                    break;
                case "assistant":
                    turns.Add(new(role, Describe(content)));
                    requested = message.FindMember("tool_calls").EnumerateItems().Select(ReadCall).DistinctBy(call => call.Id).ToDictionary(call => call.Id);
                    break;
                case "tool" when requested.Remove(message.FindString("tool_call_id") ?? "", out var call):
                    results.Add(WithResult(call, Describe(content)));
                    break;
            }

            previousRole = role;
        }

        var schema = body.FindMember("response_format")?.FindMember("json_schema")?.FindMember("schema");
        return new(model, string.Join("\n\n", system), turns, ReadTools(body), results, options, StoredId: null, schema?.Clone(), complete);
    }

    /// <summary>Appends lessons to the leading system text, to keep the cached prefix. A request that would be too large is unchanged.</summary>
    public static ChatRequest AddInstructions(ChatRequest request, JsonElement body, string? instructions)
    {
        if (string.IsNullOrEmpty(instructions))
        {
            return request;
        }

        var json = JsonObject.Create(body)!;
        var messages = json["messages"]!.AsArray();
        var last = messages.TakeWhile(message => (string?)message!["role"] is "system" or "developer").LastOrDefault();
        if (last is null)
        {
            messages.Insert(0, new JsonObject { ["role"] = "system", ["content"] = instructions });
        }
        else if (last["content"] is JsonArray parts)
        {
            parts.Add(new JsonObject { ["type"] = "text", ["text"] = $"\n\n{instructions}" });
        }
        else
        {
            last["content"] = $"{last["content"]}\n\n{instructions}";
        }

        json["model"] = request.Model;
        json["max_tokens"] = request.MaxTokens;
        return ChatRequest.TryCreate(json, out var taught, out _) ? taught with { AccountFields = request.AccountFields } : request;
    }

    public static string ReadText(ChatAnswer answer) =>
        string.Concat(answer.Blocks.Where(block => block.Kind == AnswerBlockKind.Text).Select(block => block.Content));

    public static List<ObservedCall> ReadCalls(ChatAnswer answer) =>
        [.. from block in answer.Blocks where block.Call is not null select new ObservedCall(block.Call!.Id!, block.Call.Name!, block.Content.ToString())];

    /// <summary>Returns the approximate number of characters that a run holds in memory.</summary>
    public static long Measure(TrackedRun run) => Measure(run.First) + Measure(run.Last) + run.Calls.Concat(run.Requested).Sum(Measure);

    private static long Measure(Turn turn) =>
        turn.SystemPrompt.Length
        + turn.UserText.Length
        + turn.Messages.Sum(message => ObjectOverhead + message.Text.Length)
        + turn.Calls.Sum(Measure)
        + turn.Tools.Cast<AIFunctionDeclaration>().Sum(tool => tool.Name.Length + Measure(tool.JsonSchema))
        + Measure(turn.AnswerSchema ?? AnySchema);

    private static long Measure(ObservedCall call) => ObjectOverhead + call.Id.Length + call.Name.Length + call.Input.Length + (call.Output?.Length ?? 0);

    private static long Measure(JsonElement json) => ObjectOverhead + JsonMarshal.GetRawUtf8Value(json).Length;

    private static string Describe(JsonElement? content) =>
        content?.ValueKind == JsonValueKind.Array
            ? string.Join('\n', content.EnumerateItems().Select(part => part.FindString("text") ?? "[image]"))
            : content.JoinTextBlocks();

    private static ObservedCall ReadCall(JsonElement call)
    {
        var function = call.FindMember("function") ?? default;
        return new(call.FindString("id") ?? "", function.FindString("name") ?? "", $"{function.FindMember("arguments")}");
    }

    // OpenAI's APIs have no flag for a failure, so programs mark it in the text. The peer recognizes errors in JSON.
    private static ObservedCall WithResult(ObservedCall call, string output)
    {
        var reason = RemovePrefix(RemovePrefix(output, MessagesTranslator.FailureMark), "Error:");
        return call with { Output = reason, Status = reason.Length < output.Length ? CallStatus.Failed : CallStatus.Ok };
    }

    private static string RemovePrefix(string text, string prefix) =>
        text.StartsWith(prefix, StringComparison.OrdinalIgnoreCase) ? text[prefix.Length..].TrimStart() : text;

    private static List<AITool> ReadTools(JsonElement body) =>
        [
            .. from tool in body.FindMember("tools").EnumerateItems()
            let function = tool.FindMember("function") ?? default
            let name = function.FindString("name")
            where !string.IsNullOrWhiteSpace(name)
            select AIFunctionFactory.CreateDeclaration(name, description: null, function.FindMember("parameters")?.Clone() ?? AnySchema),
        ];
}
