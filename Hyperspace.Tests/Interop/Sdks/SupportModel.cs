using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>
/// A scripted model behind the Chat Completions and Messages APIs. A task's first word names a tool, which the model calls in parallel for each number in the
/// task. It passes a wrong reason unless a lesson or an error has corrected it. Like some real servers, it repeats its call IDs.
/// </summary>
internal sealed partial class SupportModel
{
    public const string Error = "Invalid reason: expected a reason code such as RC-DAMAGED or RC-LATE.";
    public const string Correction = "Sign every answer with the shop's name.";

    /// <summary>The action of the lesson that the model draws from <see cref="Correction"/>.</summary>
    public const string CorrectedAction = "Close with the signature of the shop.";
    public const int NoLimit = 100_000;
    private static readonly string[] Failures = ["Invalid reason", "Function failed", "An error occurred"];

    /// <summary>The requests without tools.</summary>
    public ConcurrentQueue<JsonNode> Reflections { get; } = new();

    /// <summary>The requests of agents, without reflections. Each uses 100 input tokens and 10 output tokens.</summary>
    public ConcurrentQueue<JsonNode> Requests { get; } = new();

    /// <summary>Whether each request instead uses 10 input tokens, and all of the output tokens that it allows.</summary>
    public bool IsVerbose { get; set; }

    public static int GetOutputLimit(JsonNode request) => (int?)(request["max_tokens"] ?? request["max_completion_tokens"]) ?? NoLimit;

    public static string GetLesson(string tool) => $"{tool} takes a reason code, such as RC-DAMAGED or RC-LATE.";

    /// <summary>Returns the text of each message or block of a role, without Claude Code's own notes.</summary>
    public static List<string> GetTexts(JsonNode request, string role) =>
        [
            .. from message in request["messages"]!.AsArray().OfType<JsonNode>()
            where $"{message["role"]}" == role
            from block in message["content"] is JsonArray blocks ? blocks.Select(block => block!["text"]) : [message["content"]]
            where !$"{block}".TrimStart().StartsWith("<system-reminder>", StringComparison.Ordinal)
            select $"{block}",
        ];

    public void Map(WebApplication app)
    {
        app.MapGet("/models", () => """{"data":[{"id":"support"}]}""");
        app.MapPost("/chat/completions", RespondAsync);
        app.MapPost("/v1/messages", RespondAsync);
    }

    private static object Reflect(string prompt)
    {
        if (prompt.StartsWith("Audit", StringComparison.Ordinal))
        {
            return new { role = "assistant", content = """{"lessons":[{"lesson":1,"finding":"none"}]}""" };
        }

        if (prompt.Contains(Correction, StringComparison.Ordinal))
        {
            return new { role = "assistant", content = $$"""{"lessons":[{"when":"a customer is greeted","do":"{{CorrectedAction}}","for":[1]}]}""" };
        }

        var tool = FailedTool().Match(prompt).Groups[1].Value;
        return new
        {
            role = "assistant",
            content = JsonSerializer.Serialize(
                new
                {
                    lessons = new[]
                    {
                        new
                        {
                            text = GetLesson(tool),
                            tool,
                            quote = Error,
                            overridesCheck = false,
                        },
                    },
                }
            ),
        };
    }

    private static object Act(JsonNode request, string task)
    {
        // A framework can put a server's name before that of a tool.
        var word = task.Split(' ')[0].ToLowerInvariant();
        var names = request["tools"]!.AsArray().Select(offered => $"{(offered!["function"] ?? offered)["name"]}");
        var tool = names.FirstOrDefault(name => name.EndsWith(word, StringComparison.Ordinal));
        var results = GetTexts(request, "tool");
        if (tool is null || (results.Count > 0 && !Failures.Any(results[^1].Contains)))
        {
            return new { role = "assistant", content = $"Done after {results.Count} calls." };
        }

        var reason = results.Count > 0 || GetTexts(request, "system").Exists(text => text.Contains(GetLesson(tool))) ? "RC-LATE" : "late";
        var calls = Number()
            .Matches(task)
            .Select(
                (order, index) =>
                    new
                    {
                        index,
                        id = $"call_{results.Count + index}",
                        type = "function",
                        function = new { name = tool, arguments = JsonSerializer.Serialize(new { order = order.Value, reason }) },
                    }
            );
        return new { role = "assistant", tool_calls = calls };
    }

    private static string Format(object choice, object? usage = null, string kind = "chat.completion.chunk") =>
        JsonSerializer.Serialize(
            new
            {
                id = $"{Guid.NewGuid()}",
                @object = kind,
                created = 1,
                model = "support",
                choices = new[] { choice },
                usage,
            }
        );

    [GeneratedRegex(@"\d+")]
    private static partial Regex Number();

    [GeneratedRegex(@"^\{""run"":.*?""tool"":""(\w+)""", RegexOptions.Multiline)]
    private static partial Regex FailedTool();

    private async Task RespondAsync(HttpContext http)
    {
        var request = (await JsonNode.ParseAsync(http.Request.Body))!;
        var usesMessages = http.Request.Path.Value!.EndsWith("messages", StringComparison.Ordinal);
        request = usesMessages ? MessagesApi.ToChat(request) : request;
        var task = GetTexts(request, "user")[^1];
        var isReflection = request["tools"] is null or JsonArray { Count: 0 };
        (isReflection ? Reflections : Requests).Enqueue(request);
        var message = JsonSerializer.SerializeToNode(isReflection ? Reflect(task) : Act(request, task))!;
        var finish = message["tool_calls"] is null ? "stop" : "tool_calls";
        var input = IsVerbose ? 10 : 100;
        var output = IsVerbose ? GetOutputLimit(request) : 10;
        var streams = request["stream"]?.GetValue<bool>() == true;
        if (usesMessages)
        {
            await MessagesApi.WriteAsync(http.Response, message, new { input_tokens = input, output_tokens = output }, streams);
            return;
        }

        var usage = new
        {
            prompt_tokens = input,
            completion_tokens = output,
            total_tokens = input + output,
        };
        if (!streams)
        {
            http.Response.ContentType = "application/json";
            await http.Response.WriteAsync(
                Format(
                    new
                    {
                        index = 0,
                        message,
                        finish_reason = finish,
                    },
                    usage,
                    "chat.completion"
                )
            );
            return;
        }

        http.Response.ContentType = "text/event-stream";
        await http.Response.WriteAsync($"data: {Format(new { index = 0, delta = message })}\n\n");
        if (finish == "stop" && task.EndsWith("abort", StringComparison.Ordinal))
        {
            await Task.Delay(Timeout.Infinite, http.RequestAborted);
        }

        await http.Response.WriteAsync($"data: {Format(new { index = 0, delta = new { }, finish_reason = finish }, usage)}\n\ndata: [DONE]\n\n");
    }
}
