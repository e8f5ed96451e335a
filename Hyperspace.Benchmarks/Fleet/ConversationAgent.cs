using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>Sends realistic runs: turns of conversations of 20, with a system prompt of 4 kB, 30 tools, three results of 20 kB and a late rating.</summary>
/// <param name="sendsPrompt">Whether the peer accepts the system prompt and earlier turns. Commit 06e0617d does not.</param>
internal sealed class ConversationAgent(bool sendsPrompt)
{
    public const string TaskType = "support";

    private const int Turns = 20;
    private const int ShownTurns = 11;

    private static readonly string[] Tools = [.. Enumerable.Range(0, 30).Select(i => $"tool_{i}")];
    private static readonly string SystemPrompt = string.Join(' ', Enumerable.Range(0, 200).Select(FleetAgent.GetLesson))[..4000];
    private static readonly string[] Rows = [.. Enumerable.Range(0, 61).Select(GetRows)];

    private int _runs;

    /// <summary>Adds one lesson about each of twelve tools.</summary>
    public static async Task AddLessonsAsync(ApiClient owner)
    {
        foreach (var (number, tool) in Tools.Take(12).Index())
        {
            await owner.CallAsync(
                "lessons.add",
                new()
                {
                    ["text"] = FleetAgent.GetLesson(number),
                    ["taskType"] = TaskType,
                    ["tools"] = new JsonArray(tool),
                }
            );
        }
    }

    /// <summary>Requests lessons, records a run, polls for a reflection, and rates the run. One run in seven is rated as failed.</summary>
    public async Task RunAsync(ApiClient api)
    {
        var number = Interlocked.Increment(ref _runs);
        var guidance = (await api.CallAsync("agent.step", CreateStep(number)))!;
        var step = CreateStep(number);
        step["run"] = CreateRun(number, guidance["exposure"]!);
        var recorded = (await api.CallAsync("agent.step", step))!;
        if ((string?)guidance["instructions"] is not { Length: > 0 } || (string?)recorded["runId"] is not { } runId)
        {
            throw new InvalidOperationException($"A run had no lessons, or was not recorded: {recorded["warnings"]}");
        }

        var poll = new JsonObject { ["model"] = "model" };
        if (sendsPrompt)
        {
            poll["background"] = true;
        }

        if ((string?)(await api.CallAsync("learning.beginReflection", poll))!["id"] is { } id)
        {
            await api.CallAsync("learning.endReflection", new() { ["id"] = id, ["answer"] = """{"lessons":[]}""" });
        }

        await api.CallAsync("learning.feedback", new() { ["runId"] = runId, ["reward"] = number % 7 == 0 ? 0 : 1 });
    }

    private static string GetRows(int seed)
    {
        var rows = new StringBuilder();
        for (var i = 7 * seed; rows.Length < 20_000; i++)
        {
            rows.Append(
                    new JsonObject
                    {
                        ["id"] = i,
                        ["status"] = "open",
                        ["note"] = FleetAgent.GetLesson(i),
                    }.ToJsonString(JsonText.Plain)
                )
                .Append(',');
        }

        return rows.ToString(0, rows.Length - 1);
    }

    private static IEnumerable<int> GetTurns(int number) => Enumerable.Range(number / Turns * Turns, (number % Turns) + 1);

    private static JsonObject CreateTurn(string role, string text) => new() { ["role"] = role, ["text"] = text };

    private JsonObject CreateStep(int number)
    {
        var step = new JsonObject
        {
            ["model"] = "model",
            ["user"] = $"user-{number / Turns}",
            ["conversation"] = $"conversation-{number / Turns}",
            ["task"] = string.Join('\n', GetTurns(number).Select(FleetAgent.GetTask)),
            ["tools"] = new JsonArray([.. Tools]),
            ["parameters"] = new JsonObject(Tools.Select(tool => KeyValuePair.Create(tool, (JsonNode?)"order,query,limit"))),
        };
        if (sendsPrompt)
        {
            step["systemPrompt"] = SystemPrompt;
        }

        return step;
    }

    private JsonObject CreateRun(int number, JsonNode exposure)
    {
        var calls = Enumerable
            .Range(3 * number, 3)
            .Select(call => new JsonObject
            {
                ["name"] = Tools[call % Tools.Length],
                ["input"] = new JsonObject { ["order"] = number, ["query"] = FleetAgent.GetTask(call) }.ToJsonString(),
                ["output"] = $$"""{"order":{{number}},"rows":[{{Rows[call % Rows.Length]}}]}""",
            });
        var run = new JsonObject
        {
            ["calls"] = new JsonArray([.. calls]),
            ["answer"] = FleetAgent.GetLesson(number),
            ["exposure"] = exposure.DeepClone(),
        };
        if (sendsPrompt)
        {
            var turns = GetTurns(number)
                .SelectMany(turn => new[] { CreateTurn("user", FleetAgent.GetTask(turn)), CreateTurn("assistant", FleetAgent.GetLesson(turn)) });
            run["turns"] = new JsonArray([.. turns.SkipLast(1).TakeLast(ShownTurns)]);
        }

        return run;
    }
}
