using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>
/// A scripted model for the support example. It knows the topic of a message and the obvious queue, but none of the shop's conventions. It obeys lessons, and
/// writes and audits them from what the peer's prompts contain.
/// </summary>
internal static class TriageModel
{
    private static readonly Dictionary<string, string[]> Guesses = new()
    {
        ["billing"] = ["voucher", "twice", "two payments", "two times", "invoice"],
        ["accounts"] = ["newsletter", " app "],
        ["repairs"] = ["squeak", "dent"],
        ["delivery"] = ["address", "late", "racking"],
    };

    public static void Map(WebApplication app) => app.MapPost("/triage/chat/completions", RespondAsync);

    private static string GetTopic(string text) => Guesses.Values.SelectMany(topics => topics).First(text.Contains);

    private static string GetQueue(string text) => Guesses.Keys.First(text.Contains);

    private static string Route(string instructions, string task)
    {
        var topic = GetTopic(task);
        var lesson = instructions.Split('\n').FirstOrDefault(line => line.StartsWith('-') && line.Contains(topic, StringComparison.Ordinal));
        return lesson is null ? Guesses.First(guess => guess.Value.Contains(topic)).Key : GetQueue(lesson);
    }

    private static IEnumerable<object> Reflect(string prompt)
    {
        var lines = prompt.Split("\n\n")[1].Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonNode.Parse(line)!).ToList();
        var lessons = lines.FindAll(line => line["lesson"] is not null);
        var runs = lines.Where(line => line["run"] is not null).ToLookup(run => GetTopic($"{run["task"]}"));
        if (runs.Count == 0)
        {
            return lessons.Select(lesson => new { lesson = (int)lesson["lesson"]!, finding = "none" });
        }

        return from topic in runs
            let failed = topic.Where(run => run["correction"] is not null).ToList()
            where failed.Count > 0 && !lessons.Exists(lesson => GetTopic($"{lesson["text"]}") == topic.Key)
            select new
            {
                when = $"the subject is the {topic.Key.Trim()} of a customer",
                @do = $"Answer {GetQueue($"{failed[0]["correction"]}")}.",
                @for = failed.Select(run => (int)run["run"]!),
            };
    }

    private static async Task RespondAsync(HttpContext http)
    {
        var request = (await JsonNode.ParseAsync(http.Request.Body))!;
        var text = SupportModel.GetTexts(request, "user")[0];
        var content = SupportModel.GetTexts(request, "system") is [var instructions]
            ? Route(instructions, text)
            : JsonSerializer.Serialize(new { lessons = Reflect(text) });
        await http.Response.WriteAsJsonAsync(new { choices = new[] { new { message = new { role = "assistant", content }, finish_reason = "stop" } } });
    }
}
