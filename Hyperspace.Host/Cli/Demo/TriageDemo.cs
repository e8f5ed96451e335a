using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>A scripted agent that routes questions to queues, and a scripted model. They know only what the peer shows them.</summary>
internal sealed class TriageDemo(CancellationToken cancellationToken)
{
    /// <summary>The task type of the agent's runs.</summary>
    public const string TaskType = "triage";

    private const string Model = "scripted";
    private const string DefaultQueue = "general";

    /// <summary>Routes a question by its last word, and records the run.</summary>
    public async Task<(string RunId, string Queue)> AnswerAsync(ApiClient peer, string question)
    {
        var step = new AgentStep(TaskType, Model, [], question);
        var guidance = await peer.CallAsync(step, cancellationToken);
        var queue = guidance.Instructions.Split('\n').Select(line => FindQueue(line, GetTopic(question))).OfType<string>().FirstOrDefault(DefaultQueue);
        var run = await peer.CallAsync(step with { Run = new([], queue, Exposure: guidance.Exposure) }, cancellationToken);
        return (run.RunId!, queue);
    }

    /// <summary>Answers the peer's prompts until it has none, as the middleware does with the agent's model.</summary>
    public async Task LendModelAsync(ApiClient peer)
    {
        while (await peer.CallAsync(new LearningBeginReflection(TaskType, Model), cancellationToken) is { Id: { } id, Prompt: { } prompt })
        {
            await peer.CallAsync(new LearningEndReflection(id, Complete(prompt)), cancellationToken);
        }
    }

    private static string? FindQueue(string lesson, string topic) => lesson.Split($"about {topic}: Use ") is [_, var queue] ? queue.TrimEnd('.') : null;

    private static string Complete(string prompt)
    {
        var lines = prompt.Split("\n\n")[1].Split('\n').Select(line => JsonSerializer.Deserialize<PromptLine>(line, JsonSerializerOptions.Web)!).ToList();
        var proposals =
            from line in lines
            where line is { Run: > 0, Correction: not null }
            select new
            {
                when = $"a question is about {GetTopic(line.Task)}",
                @do = line.Correction,
                @for = new[] { line.Run },
            };
        var judgements = from line in lines where line.Lesson > 0 select new { lesson = line.Lesson, finding = "none" };

        // An audit sees no runs.
        IEnumerable<object> entries = lines.Exists(line => line.Run > 0) ? proposals : judgements;
        return JsonSerializer.Serialize(new { lessons = entries });
    }

    private static string GetTopic(string question) => question.Split(' ')[^1];

    /// <summary>A numbered lesson or run in a prompt.</summary>
    private sealed record PromptLine(int Lesson, int Run, string? Correction, string Task = "");
}
