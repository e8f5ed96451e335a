using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>A scripted agent that routes questions to queues, its reviewer, and a scripted model. They know only what the peer shows them.</summary>
internal sealed class TriageDemo(CancellationToken cancellationToken)
{
    /// <summary>The task type of the agent's runs.</summary>
    public const string TaskType = "triage";

    private const string Model = "scripted";
    private const string DefaultQueue = "general";

    // The team's convention, which only the reviewer knows.
    private static readonly (string Topic, string Queue)[] Queues = [("fees", "billing"), ("cards", DefaultQueue), ("hours", DefaultQueue)];

    private int _questions;

    /// <summary>Answers a question, has it reviewed, and returns whether the answer was right. Returns null if the conversation was held out.</summary>
    public async Task<bool?> AnswerAsync(ApiClient peer)
    {
        var (topic, right) = Queues[_questions % Queues.Length];
        var step = new AgentStep(TaskType, Model, [], $"Question {++_questions} about {topic}");
        var guidance = await peer.CallAsync(step, cancellationToken);
        var answer = guidance.Instructions.Split('\n').Select(line => FindQueue(line, topic)).FirstOrDefault(queue => queue is not null) ?? DefaultQueue;
        var run = await peer.CallAsync(step with { Run = new([], answer, Guid.NewGuid().ToString(), guidance.Exposure) }, cancellationToken);
        var reward = JsonSerializer.SerializeToElement(answer == right);
        await peer.CallAsync(new LearningFeedback(run.RunId!, reward, answer == right ? null : $"Use {right}.", By: "reviewer"), cancellationToken);
        return guidance.Exposure is { HeldOut: true } ? null : answer == right;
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
        var lessons = lines.FindAll(line => line.Lesson > 0);
        var runs = lines.FindAll(line => line.Run > 0);
        var proposals =
            from run in runs
            where run.Correction is not null && !lessons.Exists(lesson => Changes(lesson, run))
            group run.Run by (Topic: GetTopic(run), run.Correction) into same
            select new
            {
                when = $"a question is about {same.Key.Topic}",
                @do = same.Key.Correction,
                @for = same,
            };
        var judgements = from lesson in lessons select new { lesson = lesson.Lesson, finding = "none" };

        // An audit sees no runs.
        IEnumerable<object> entries = runs.Count > 0 ? proposals : judgements;
        return JsonSerializer.Serialize(new { lessons = entries });

        static string GetTopic(PromptLine run) => run.Task.Split(' ')[^1];
        static bool Changes(PromptLine lesson, PromptLine run) => FindQueue(lesson.Text, GetTopic(run)) is { } queue && queue != run.Answer;
    }

    /// <summary>A numbered lesson or run in a prompt.</summary>
    private sealed record PromptLine(int Lesson, int Run, string? Correction, string Text = "", string Task = "", string Answer = "");
}
