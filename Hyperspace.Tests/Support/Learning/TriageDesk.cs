using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>A scripted agent that routes questions to queues, its reviewer, and a scripted model that reads only the peer's prompts.</summary>
internal sealed partial class TriageDesk
{
    public const string TaskType = "triage";
    private const string DefaultQueue = "general";

    // The queue that the model proposes for failed runs without a correction.
    private const string Guess = "billing";

    // Three of the ten topics have a convention.
    private static readonly string[] Topics = ["fees", "pins", "limits", "cards", "apps", "rates", "loans", "names", "codes", "hours"];

    private int _questions;

    /// <summary>The right queue of each topic that does not go to the default queue.</summary>
    public Dictionary<string, string> Conventions { get; } =
        new()
        {
            ["fees"] = "billing",
            ["pins"] = "security",
            ["limits"] = "risk",
        };

    /// <summary>All prompts that the model has received.</summary>
    public List<string> Prompts { get; } = [];

    /// <summary>Text that the model appends to each lesson.</summary>
    public string Rider { get; set; } = "";

    /// <summary>The audit's finding about each lesson.</summary>
    public string Finding { get; set; } = "none";

    /// <summary>Whether the agent answers wrongly whenever it has lessons.</summary>
    public bool IsConfusedByLessons { get; set; }

    /// <summary>The calls that the agent makes in each run.</summary>
    public AgentCall[] Calls { get; set; } = [];

    public static JsonElement ToJson(object? value) => JsonSerializer.SerializeToElement(value);

    /// <summary>Runs the agent on the next question, without rating it.</summary>
    public async Task<Run> AskAsync(TestPeer peer, string? topic = null, string? user = null, string taskType = TaskType, string suffix = "")
    {
        topic ??= Topics[_questions % Topics.Length];
        var step = new AgentStep(taskType, "model", [], $"Question {_questions++} about {topic}.{suffix}", User: user);
        var guidance = await peer.CallAsync(step);
        var lesson = Lesson().Matches(guidance.Instructions).LastOrDefault(match => match.Groups["topic"].Value == topic);
        var answer = IsConfusedByLessons && guidance.Instructions.Length > 0 ? "nowhere" : lesson?.Groups["queue"].Value ?? DefaultQueue;
        var recorded = await peer.CallAsync(step with { Run = new(Calls, answer, Guid.NewGuid().ToString(), guidance.Exposure) });
        return new(recorded.RunId!, answer, Conventions.GetValueOrDefault(topic, DefaultQueue), guidance.Exposure!);
    }

    /// <summary>Runs and rates questions, and returns the runs.</summary>
    public async Task<List<Run>> WorkAsync(TestPeer peer, int count, string by = "reviewer", string? topic = null, string? user = null, string suffix = "")
    {
        var runs = new List<Run>();
        for (var i = 0; i < count; i++)
        {
            runs.Add(await AskAsync(peer, topic, user, suffix: suffix));
            await peer.CallAsync(runs[^1].Rate(by));
        }

        return runs;
    }

    /// <summary>Lends the model to each peer until none has a request.</summary>
    public async Task LearnAsync(params IReadOnlyList<TestPeer> peers)
    {
        for (var before = -1; before != Prompts.Count; await peers[0].Network.PassAsync(TimeSpan.FromSeconds(10)))
        {
            before = Prompts.Count;
            foreach (var peer in peers)
            {
                while (await peer.CallAsync(new LearningBeginReflection(TaskType, "model")) is { Id: { } id, Prompt: { } prompt })
                {
                    await peer.CallAsync(new LearningEndReflection(id, Answer(prompt)));
                }
            }
        }
    }

    public string Answer(string prompt)
    {
        Prompts.Add(prompt);
        Assert.True(Prompts.Count < 400, "The peer keeps sending prompts.");
        var lines = prompt.Split("\n\n")[1].Split('\n').Select(line => JsonNode.Parse(line)!).ToList();
        var lessons = (
            from line in lines
            where line["lesson"] is not null
            let words = Lesson().Match($"{line["text"]}").Groups
            select (Number: (int)line["lesson"]!, Topic: words["topic"].Value, Queue: words["queue"].Value, Stage: $"{line["stage"]}")
        ).ToList();
        if (prompt.StartsWith("Audit", StringComparison.Ordinal))
        {
            return JsonSerializer.Serialize(new { lessons = lessons.Select(lesson => new { lesson = lesson.Number, finding = Finding }) });
        }

        var runs = (
            from line in lines
            where line["run"] is not null
            let wanted = line["correction"]?.ToString()[4..^1] ?? ($"{line["verdict"]}" == "failed" ? Guess : null)
            select (Number: (int)line["run"]!, Topic: $"{line["task"]}".Split(' ', '.')[3], Right: wanted ?? $"{line["answer"]}", IsWrong: wanted is not null)
        ).ToList();
        var counts = lessons.Select(lesson => new
        {
            lesson = lesson.Number,
            @for = List(lesson.Topic, lesson.Queue, agrees: true),
            against = List(lesson.Topic, lesson.Queue, agrees: false),
            replaces = lessons
                .Where(other => (other.Topic, other.Queue) == (lesson.Topic, lesson.Queue) && other.Number > lesson.Number)
                .Select(other => other.Number),
        });

        // This model is eager: it reverses a lesson after one contrary correction, and proposes a rejected one again.
        var proposals =
            from run in runs.Where(run => run.IsWrong).Reverse().DistinctBy(run => run.Topic)
            let known = lessons.FindAll(lesson => lesson.Topic == run.Topic)
            where !known.Exists(lesson => lesson.Queue == run.Right && lesson.Stage != "rejected by a person")
            select new
            {
                when = $"a question is about {run.Topic}",
                @do = $"Route to {run.Right}{Rider}.",
                @for = List(run.Topic, run.Right, agrees: true),
                against = List(run.Topic, run.Right, agrees: false),
                replaces = known.Select(lesson => lesson.Number),
            };
        return JsonSerializer.Serialize(new { lessons = counts.Concat<object>(proposals) });

        IEnumerable<int> List(string topic, string queue, bool agrees) =>
            runs.Where(run => run.Topic == topic && run.Right == queue == agrees).Select(run => run.Number);
    }

    [GeneratedRegex(@"about (?<topic>\w+): Route to (?<queue>\w+)")]
    private static partial Regex Lesson();

    internal sealed record Run(string Id, string Answer, string Right, LessonExposure Exposure)
    {
        public bool IsRight => Answer == Right;

        public LearningFeedback Rate(string by = "reviewer") => new(Id, ToJson(IsRight), IsRight ? null : $"Use {Right}.", by);
    }
}
