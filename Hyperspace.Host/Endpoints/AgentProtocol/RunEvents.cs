using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// Computes the events of an Agent Protocol run from the state of the task that executes the run. Repeated requests therefore return the same events.
/// </summary>
internal static class RunEvents
{
    // A sequence number is a timestamp in milliseconds plus an index within that millisecond. Start events sort before interrupt and end events.
    private const long SequencesPerMillisecond = 1000;
    private const int FirstStartEventIndex = 0;
    private const int FirstInterruptEventIndex = 10;
    private const int FirstEndEventIndex = 200;

    private const int ProgressIdBytes = 8;

    /// <summary>Creates the events for the start of a run.</summary>
    /// <param name="run">The run.</param>
    /// <param name="before">The thread's state before the run.</param>
    public static IEnumerable<ThreadEvent> CreateStartEvents(TaskView run, ThreadState before)
    {
        List<(string, JsonObject)> events = [("lifecycle", CreateLifecycleData(run, "started"))];
        if (!ProtocolRunMapper.HasStopped(run))
        {
            events.Add(("values", before.WithInput(run).ToJson()));
        }

        return AssignSequences(run.Id.Value, run.StartedAt, FirstStartEventIndex, events);
    }

    /// <summary>Creates the event for a run that continues after an interrupt.</summary>
    public static ThreadEvent CreateResumeEvent(TaskView run, string interruptId, DateTimeOffset now) =>
        new("lifecycle", CreateLifecycleData(run, "running"), $"{run.Id}{interruptId}-resumed", Seq: null, now);

    /// <summary>Creates the event for a worker's progress message.</summary>
    public static ThreadEvent CreateProgressEvent(TaskView run, string progress, DateTimeOffset now)
    {
        var id = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(progress)).AsSpan(0, ProgressIdBytes));
        return new ThreadEvent("custom", new JsonObject { ["name"] = ThreadEvent.Progress, ["payload"] = progress }, $"{run.Id}-{id}", Seq: null, now);
    }

    /// <summary>Creates the events for the end of a run, including its result, or for an interruption, including the questions.</summary>
    /// <param name="run">The run, which has ended or is waiting for an answer.</param>
    /// <param name="interruptId">
    /// The id that distinguishes this interruption from the run's other interruptions, or an empty string if the run has ended.
    /// </param>
    /// <param name="before">The thread's state before the run.</param>
    public static IEnumerable<ThreadEvent> CreateStopEvents(TaskView run, string interruptId, ThreadState before)
    {
        List<(string, JsonObject)> events = [.. GetReplies(run).SelectMany(CreateMessageEvents).Select(data => ("messages", data))];
        if (run.Status == WorkStatus.Completed)
        {
            events.Add(("updates", new JsonObject { ["node"] = ProtocolRunMapper.GetAgentId(run), ["values"] = RunReply.CreateUpdate(run) }));
        }

        events.Add(("values", before.After(run).ToJson()));
        foreach (var interrupt in RunInterrupt.GetAll(run))
        {
            var requested = new JsonObject
            {
                ["interruptId"] = interrupt.Id,
                ["interrupt_id"] = interrupt.Id,
                ["payload"] = interrupt.GetValue(),
            };
            events.Add(("input.requested", requested));
        }

        events.Add(("lifecycle", CreateLifecycleData(run, GetStatus(run))));
        var first = run.EndedAt is null ? FirstInterruptEventIndex : FirstEndEventIndex;
        return AssignSequences(run.Id.Value + interruptId, ProtocolRunMapper.GetUpdatedAt(run), first, events);
    }

    /// <summary>Returns a stopped run's final assistant messages: its reply or its questions.</summary>
    public static IReadOnlyList<ChatMessage> GetReplies(TaskView run) =>
        RunReply.Create(run) is { } reply ? [reply] : [.. RunInterrupt.GetAll(run).Select(interrupt => interrupt.ToMessage())];

    /// <summary>Returns the highest sequence number that an event of the run can have, or null if the run is still active.</summary>
    public static long? GetLastSequence(TaskView run) => run.EndedAt is { } end ? GetSequence(end, (int)SequencesPerMillisecond - 1) : null;

    /// <summary>Returns a run's status name as used in lifecycle events.</summary>
    public static string GetStatus(TaskView run) =>
        ProtocolRunMapper.GetStatus(run) switch
        {
            "pending" => "running",
            "success" => run.Status == WorkStatus.InputRequired ? "interrupted" : "completed",
            "interrupted" => "interrupted",
            _ => "failed",
        };

    private static JsonObject CreateLifecycleData(TaskView run, string status)
    {
        var json = new JsonObject
        {
            ["event"] = status,
            ["graphName"] = ProtocolRunMapper.GetAgentId(run),
            ["graph_name"] = ProtocolRunMapper.GetAgentId(run),
        };
        if (status == "failed")
        {
            json["error"] = ProtocolRunMapper.ToErrorJson(run)["message"]!.DeepClone();
        }

        return json;
    }

    // Each text is sent as a single delta. Clients read a file from the event that starts its block.
    private static IEnumerable<JsonObject> CreateMessageEvents(ChatMessage reply)
    {
        yield return new()
        {
            ["event"] = "message-start",
            ["role"] = "ai",
            ["id"] = reply.Id,
        };
        foreach (var (index, block) in (reply.GetBlocks() ?? [CreateTextBlock("text", reply.Text)]).Index())
        {
            var type = block!["type"]!.ToString();
            yield return CreateBlockEvent("start", index, "content", type == "text" ? CreateTextBlock(type, "") : block.DeepClone());
            if (type == "text")
            {
                yield return CreateBlockEvent("delta", index, "delta", CreateTextBlock("text-delta", block["text"]!.ToString()));
            }

            yield return CreateBlockEvent("finish", index, "content", block.DeepClone());
        }

        yield return new() { ["event"] = "message-finish" };
    }

    private static JsonObject CreateBlockEvent(string phase, int index, string name, JsonNode value) =>
        new()
        {
            ["event"] = $"content-block-{phase}",
            ["index"] = index,
            [name] = value,
        };

    private static JsonObject CreateTextBlock(string type, string text) => new() { ["type"] = type, ["text"] = text };

    private static IEnumerable<ThreadEvent> AssignSequences(
        string prefix,
        DateTimeOffset at,
        int first,
        IEnumerable<(string Method, JsonObject Data)> events
    ) => events.Select((e, i) => new ThreadEvent(e.Method, e.Data, $"{prefix}-{first + i}", GetSequence(at, first + i), at));

    private static long GetSequence(DateTimeOffset at, int index) => (at.ToUnixTimeMilliseconds() * SequencesPerMillisecond) + index;
}
