using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Derives a run's events from its task, so that a client gets the same events on every request.</summary>
internal static class RunEvents
{
    // A sequence number is a timestamp in milliseconds plus an index within that millisecond. End events sort after start events.
    private const long PlacesPerMillisecond = 1000;
    private const int FirstOfEnd = 100;

    /// <summary>Creates the events for the start of a run.</summary>
    /// <param name="run">The run.</param>
    /// <param name="before">The thread's state before the run.</param>
    public static IEnumerable<ThreadEvent> Begun(TaskView run, ThreadState before)
    {
        List<(string, JsonObject)> events = [("lifecycle", Lifecycle(run, "started"))];
        if (run.EndedAt is null)
        {
            events.Add(("values", before.Asked(run).ToJson()));
        }

        return Number(run, run.StartedAt, 0, events);
    }

    /// <summary>Creates the event for a worker's progress message.</summary>
    public static ThreadEvent Said(TaskView run, string progress, DateTimeOffset now)
    {
        var id = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(progress)).AsSpan(0, 8));
        return new ThreadEvent("custom", new JsonObject { ["name"] = ThreadEvent.Progress, ["payload"] = progress }, $"{run.Id}-{id}", null, now);
    }

    /// <summary>Creates the events for the end of a run, including its result.</summary>
    /// <param name="run">The run, which has ended.</param>
    /// <param name="before">The thread's state before the run.</param>
    public static IEnumerable<ThreadEvent> Ended(TaskView run, ThreadState before)
    {
        List<(string, JsonObject)> events = [];
        if (ThreadState.AnswerOf(run) is { } answer)
        {
            events.AddRange(Message(answer).Select(data => ("messages", data)));
            var update = ThreadState.DataOf(run) ?? [];
            update["messages"] = ChatMessage.ToJson([answer]);
            events.Add(("updates", new JsonObject { ["node"] = AgentOf(run), ["values"] = update }));
        }

        events.Add(("values", before.After(run).ToJson()));
        if (AgentTask.QuestionOf(run) is { } question)
        {
            var id = ProtocolRun.IdOf(run.Id);
            events.Add(
                (
                    "input.requested",
                    new JsonObject
                    {
                        ["interruptId"] = id,
                        ["interrupt_id"] = id,
                        ["payload"] = question.Text,
                    }
                )
            );
        }

        events.Add(("lifecycle", Lifecycle(run, StatusOf(run))));
        return Number(run, run.EndedAt!.Value, FirstOfEnd, events);
    }

    /// <summary>Returns the highest sequence number that the run's events can have, or null if the run is still active.</summary>
    public static long? LastPlaceOf(TaskView run) => run.EndedAt is { } end ? PlaceOf(end, (int)PlacesPerMillisecond - 1) : null;

    /// <summary>Returns a run's status name as used in lifecycle events.</summary>
    public static string StatusOf(TaskView run) =>
        ProtocolRun.StatusOf(run) switch
        {
            "pending" => "running",
            "success" => "completed",
            "interrupted" => "interrupted",
            _ => "failed",
        };

    /// <summary>Returns the id of the agent that the run was sent to.</summary>
    public static string AgentOf(TaskView run) => ProtocolRun.Of(run)["agent_id"]!.ToString();

    private static JsonObject Lifecycle(TaskView run, string status)
    {
        var json = new JsonObject
        {
            ["event"] = status,
            ["graphName"] = AgentOf(run),
            ["graph_name"] = AgentOf(run),
        };
        if (status == "failed")
        {
            json["error"] = ProtocolRun.ErrorJson(run)["message"]!.DeepClone();
        }

        return json;
    }

    // The whole reply is sent as a single delta.
    private static IEnumerable<JsonObject> Message(ChatMessage answer) =>
        [
            new()
            {
                ["event"] = "message-start",
                ["role"] = "ai",
                ["id"] = answer.Id,
            },
            new()
            {
                ["event"] = "content-block-start",
                ["index"] = 0,
                ["content"] = Text("text", ""),
            },
            new()
            {
                ["event"] = "content-block-delta",
                ["index"] = 0,
                ["delta"] = Text("text-delta", answer.Text),
            },
            new()
            {
                ["event"] = "content-block-finish",
                ["index"] = 0,
                ["content"] = Text("text", answer.Text),
            },
            new() { ["event"] = "message-finish" },
        ];

    private static JsonObject Text(string type, string text) => new() { ["type"] = type, ["text"] = text };

    private static IEnumerable<ThreadEvent> Number(TaskView run, DateTimeOffset at, int first, IEnumerable<(string Method, JsonObject Data)> events) =>
        events.Select((e, i) => new ThreadEvent(e.Method, e.Data, $"{run.Id}-{first + i}", PlaceOf(at, first + i), at));

    private static long PlaceOf(DateTimeOffset at, int index) => (at.ToUnixTimeMilliseconds() * PlacesPerMillisecond) + index;
}
