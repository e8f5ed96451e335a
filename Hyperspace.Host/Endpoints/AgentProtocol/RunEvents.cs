using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// Computes the events of an Agent Protocol run from the state of the task that executes the run. Repeated requests therefore return the same events.
/// </summary>
internal static class RunEvents
{
    // A sequence number is a timestamp in milliseconds plus an index within that millisecond. End events sort after start events.
    private const long SequencesPerMillisecond = 1000;
    private const int FirstEndEventIndex = 100;

    /// <summary>Creates the events for the start of a run.</summary>
    /// <param name="run">The run.</param>
    /// <param name="before">The thread's state before the run.</param>
    public static IEnumerable<ThreadEvent> CreateStartEvents(TaskView run, ThreadState before)
    {
        List<(string, JsonObject)> events = [("lifecycle", CreateLifecycleData(run, "started"))];
        if (run.EndedAt is null)
        {
            events.Add(("values", before.WithInput(run).ToJson()));
        }

        return AssignSequences(run, run.StartedAt, 0, events);
    }

    /// <summary>Creates the event for a worker's progress message.</summary>
    public static ThreadEvent CreateProgressEvent(TaskView run, string progress, DateTimeOffset now)
    {
        var id = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(progress)).AsSpan(0, 8));
        return new ThreadEvent("custom", new JsonObject { ["name"] = ThreadEvent.Progress, ["payload"] = progress }, $"{run.Id}-{id}", null, now);
    }

    /// <summary>Creates the events for the end of a run, including its result.</summary>
    /// <param name="run">The run, which has ended.</param>
    /// <param name="before">The thread's state before the run.</param>
    public static IEnumerable<ThreadEvent> CreateEndEvents(TaskView run, ThreadState before)
    {
        List<(string, JsonObject)> events = [];
        if (ThreadState.GetReply(run) is { } reply)
        {
            events.AddRange(CreateMessageEvents(reply).Select(data => ("messages", data)));
            var update = ThreadState.GetData(run) ?? [];
            update["messages"] = ChatMessage.ToJson([reply]);
            events.Add(("updates", new JsonObject { ["node"] = GetAgentId(run), ["values"] = update }));
        }

        events.Add(("values", before.After(run).ToJson()));
        if (A2aTaskMapper.GetInputRequest(run) is { } question)
        {
            var id = ProtocolRunMapper.ToRunId(run.Id);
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

        events.Add(("lifecycle", CreateLifecycleData(run, GetStatus(run))));
        return AssignSequences(run, run.EndedAt!.Value, FirstEndEventIndex, events);
    }

    /// <summary>Returns the highest sequence number that an event of the run can have, or null if the run is still active.</summary>
    public static long? GetLastSequence(TaskView run) => run.EndedAt is { } end ? GetSequence(end, (int)SequencesPerMillisecond - 1) : null;

    /// <summary>Returns a run's status name as used in lifecycle events.</summary>
    public static string GetStatus(TaskView run) =>
        ProtocolRunMapper.GetStatus(run) switch
        {
            "pending" => "running",
            "success" => "completed",
            "interrupted" => "interrupted",
            _ => "failed",
        };

    /// <summary>Returns the id of the agent that the run was sent to.</summary>
    public static string GetAgentId(TaskView run) => ProtocolRunMapper.ToJson(run)["agent_id"]!.ToString();

    private static JsonObject CreateLifecycleData(TaskView run, string status)
    {
        var json = new JsonObject
        {
            ["event"] = status,
            ["graphName"] = GetAgentId(run),
            ["graph_name"] = GetAgentId(run),
        };
        if (status == "failed")
        {
            json["error"] = ProtocolRunMapper.ToErrorJson(run)["message"]!.DeepClone();
        }

        return json;
    }

    // The whole reply is sent as a single delta.
    private static IEnumerable<JsonObject> CreateMessageEvents(ChatMessage reply) =>
        [
            new()
            {
                ["event"] = "message-start",
                ["role"] = "ai",
                ["id"] = reply.Id,
            },
            new()
            {
                ["event"] = "content-block-start",
                ["index"] = 0,
                ["content"] = CreateTextBlock("text", ""),
            },
            new()
            {
                ["event"] = "content-block-delta",
                ["index"] = 0,
                ["delta"] = CreateTextBlock("text-delta", reply.Text),
            },
            new()
            {
                ["event"] = "content-block-finish",
                ["index"] = 0,
                ["content"] = CreateTextBlock("text", reply.Text),
            },
            new() { ["event"] = "message-finish" },
        ];

    private static JsonObject CreateTextBlock(string type, string text) => new() { ["type"] = type, ["text"] = text };

    private static IEnumerable<ThreadEvent> AssignSequences(TaskView run, DateTimeOffset at, int first, IEnumerable<(string Method, JsonObject Data)> events) =>
        events.Select((e, i) => new ThreadEvent(e.Method, e.Data, $"{run.Id}-{first + i}", GetSequence(at, first + i), at));

    private static long GetSequence(DateTimeOffset at, int index) => (at.ToUnixTimeMilliseconds() * SequencesPerMillisecond) + index;
}
