using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Lessons;
using Hyperspace.Host.Api;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>Sends the requests of a middleware. The nth run is the same for every server.</summary>
internal sealed class FleetAgent(ApiClient api)
{
    private const string TaskType = "support";
    private const int OfferedTools = 10;
    private const int KnownTools = 40;
    private const int Calls = 5;

    private static readonly string[] Tasks = [.. LessonData.GetQueries(LessonData.Development).Where(q => q.Kind == "task").Select(q => q.Query)];

    private int _runs;

    /// <summary>The number after which the runs are numbered.</summary>
    public int FirstRun { get; init; }

    /// <summary>Returns the text of a lesson.</summary>
    public static string GetLesson(int number) => $"{GetProse(number)} Seen in case {number}.";

    /// <summary>Returns the task of a run.</summary>
    public static string GetTask(int number) => $"Ticket {number}: {Tasks[number % Tasks.Length]}";

    /// <summary>Returns a run of five calls and about 4 kB. Every fifth run has a failed call.</summary>
    public static JsonObject GetRun(int number)
    {
        var calls = Enumerable
            .Range(0, Calls)
            .Select(call =>
            {
                var seed = (number * Calls) + call;
                var hasFailed = number % 5 == 0 && call == 2;
                var result = new JsonObject { ["order"] = number, ["notes"] = string.Join(' ', Enumerable.Range(3 * seed, 3).Select(GetProse)) };
                return new JsonObject
                {
                    ["name"] = GetTool(seed % OfferedTools),
                    ["input"] = new JsonObject { ["order"] = number, ["query"] = GetProse(7 * seed) }.ToJsonString(),
                    ["output"] = hasFailed ? $"Order {number} is locked by another request. Reload it and try again." : result.ToJsonString(),
                    ["ok"] = !hasFailed,
                };
            });
        return new JsonObject { ["calls"] = new JsonArray([.. calls]), ["answer"] = GetProse(number) };
    }

    /// <summary>Adds a lesson. One in ten is about no tool, and a quarter of the others are about an offered tool.</summary>
    public Task AddLessonAsync(int number)
    {
        JsonArray tools = number % 10 == 0 ? [] : new(GetTool(number / 10 % KnownTools));
        return api.CallAsync(
            "lessons.add",
            new()
            {
                ["text"] = GetLesson(number),
                ["taskType"] = TaskType,
                ["tools"] = tools,
            }
        );
    }

    /// <summary>Requests the lessons for the next run.</summary>
    public Task RequestLessonsAsync() => RequestLessonsAsync(NextRun());

    /// <summary>Records the next run, without lessons or a reward.</summary>
    public Task RecordAsync()
    {
        var number = NextRun();
        return StepAsync(number, GetRun(number));
    }

    /// <summary>Requests lessons, records a run, polls for a reflection, and sends a late reward. One run in seven is rated as failed.</summary>
    public async Task RunAsync()
    {
        var number = NextRun();
        var run = GetRun(number);
        if ((await RequestLessonsAsync(number))["exposure"] is { } exposure)
        {
            run["exposure"] = exposure.DeepClone();
        }

        var recorded = await StepAsync(number, run);
        var reflection = await api.CallAsync("learning.beginReflection", new() { ["taskType"] = TaskType, ["model"] = "model" });
        if ((string?)reflection!["id"] is { } id)
        {
            await api.CallAsync("learning.endReflection", new() { ["id"] = id, ["answer"] = """{"lessons":[]}""" });
        }

        var reward = number % 7 == 0 ? 0 : 1;
        if ((string?)recorded["runId"] is { } runId)
        {
            await api.CallAsync("learning.feedback", new() { ["runId"] = runId, ["reward"] = reward });
            return;
        }

        // Before learning.feedback existed, a reward recorded the run again.
        run["reward"] = reward;
        run["replaces"] = recorded["trajectoryId"]!.DeepClone();
        await StepAsync(number, run);
    }

    /// <summary>Records a run without calls or lessons, and sends a late reward.</summary>
    public async Task RunBrieflyAsync()
    {
        var number = NextRun();
        var step = new JsonObject
        {
            ["taskType"] = TaskType,
            ["model"] = "model",
            ["task"] = GetTask(number),
            ["run"] = new JsonObject { ["calls"] = new JsonArray(), ["answer"] = "Done." },
        };
        var runId = (string)(await api.CallAsync("agent.step", step))!["runId"]!;
        await api.CallAsync("learning.feedback", new() { ["runId"] = runId, ["reward"] = number % 7 == 0 ? 0 : 1 });
    }

    private static string GetProse(int number) => LessonData.Lessons[number % LessonData.Lessons.Count].Text;

    private static string GetTool(int number) => $"tool_{number}";

    private int NextRun() => FirstRun + Interlocked.Increment(ref _runs);

    private async Task<JsonNode> RequestLessonsAsync(int number)
    {
        var guidance = await StepAsync(number, run: null);
        return (string?)guidance["instructions"] is { Length: > 0 } ? guidance : throw new InvalidOperationException("The server returned no lessons.");
    }

    private async Task<JsonNode> StepAsync(int number, JsonObject? run)
    {
        var step = new JsonObject
        {
            ["taskType"] = TaskType,
            ["model"] = "model",
            ["tools"] = new JsonArray([.. Enumerable.Range(0, OfferedTools).Select(GetTool)]),
            ["task"] = GetTask(number),
            ["run"] = run?.DeepClone(),
        };
        var guidance = (await api.CallAsync("agent.step", step))!;
        return guidance["warnings"]!.AsArray() is [var warning, ..] ? throw new InvalidOperationException($"agent.step warned: {warning}") : guidance;
    }
}
