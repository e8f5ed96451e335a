using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text.Json;
using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>A conversation before a model call.</summary>
/// <param name="Model">The model's name.</param>
/// <param name="SystemPrompt">The system and developer text, without the lessons.</param>
/// <param name="Messages">The messages of both sides.</param>
/// <param name="Tools">The offered tools.</param>
/// <param name="Calls">The completed calls since the user's last message.</param>
/// <param name="Options">The end user and the conversation.</param>
/// <param name="StoredId">The ID under which the model's service stores the conversation, or null if each request has all messages.</param>
/// <param name="AnswerSchema">The JSON Schema that the answer must match, or null.</param>
/// <param name="Complete">Sends a prompt to the model with a limit of output tokens, and without tools or middleware.</param>
internal sealed record Turn(
    string Model,
    string SystemPrompt,
    List<AgentTurn> Messages,
    IReadOnlyList<AITool> Tools,
    IReadOnlyList<ObservedCall> Calls,
    RunOptions Options,
    string? StoredId,
    JsonElement? AnswerSchema,
    Func<ReflectionRequest, Task<LearningEndReflection>> Complete
)
{
    /// <summary>The user's messages as one text.</summary>
    public string UserText { get; init; } = string.Join('\n', Messages.Where(Conversations.IsFromUser).Select(message => message.Text));

    /// <summary>The worker's task whose handler makes the call, or null.</summary>
    public TaskContext? WorkerTask { get; init; }

    /// <summary>The caller of the task or tool call whose handler makes the call, or null.</summary>
    public string? OnBehalfOf { get; init; }

    public IEnumerable<string> ToolNames => Tools.SelectMany(tool => (tool as HostedMcpServerTool)?.AllowedTools ?? [tool.Name]);
}

/// <summary>The model calls between a user's message and its answer.</summary>
internal sealed class TrackedRun(Turn first, TrackedConversation conversation)
{
    public string Id { get; } = RandomNumberGenerator.GetHexString(32, lowercase: true);

    public required DateTimeOffset StartedAt { get; init; }

    public TrackedConversation Conversation { get; } = conversation;

    /// <summary>The first turn, which has the task. A framework can drop or summarize earlier messages.</summary>
    public Turn First { get; set; } = first;

    public Turn Last { get; set; } = first;

    /// <summary>The worker's task that the run serves, or null.</summary>
    public TaskContext? WorkerTask { get; set; }

    /// <summary>The caller of the task or tool call that the run serves, or null.</summary>
    public string? OnBehalfOf { get; set; }

    public List<ObservedCall> Calls { get; } = [];

    /// <summary>The index of the first call key that the run can own.</summary>
    public long FirstKey { get; init; }

    public List<string> Keys { get; set; } = [];

    /// <summary>The last calls that the model requested, whose results resume the run.</summary>
    public List<ObservedCall> Requested { get; set; } = [.. first.Calls.TakeLast(1)];

    /// <summary>Those of them whose results are not in <see cref="Calls"/> yet.</summary>
    public List<ObservedCall> Awaited { get; set; } = [];

    /// <summary>The lessons, or null if the peer has not returned them.</summary>
    public string? Instructions { get; set; }

    /// <summary>The further lessons to append to the user's messages, by each message's text.</summary>
    public Dictionary<string, string> Matches { get; set; } = [];

    public LessonExposure? Exposure { get; set; }

    public bool IsRecorded { get; set; }

    /// <summary>Whether the last model call failed.</summary>
    public bool HasFailed { get; set; }

    public bool IsCompared => Exposure is { Share: > 0 };
}

/// <summary>Follows an agent's runs across model calls, and records them. This type is thread-safe.</summary>
internal sealed class RunTracker(PeerReporter peer, MiddlewareOptions options)
{
    private const int MaxRuns = 1000;
    private const int MaxCalls = 1000;
    private const int MaxTextLength = 15_000;
    private const int MaxSystemLength = 200_000;
    private const int MaxRunLength = 500_000;
    private const int MaxCorrectionLength = 16_000;
    private const int MaxMatchedLength = 2000;
    public static readonly TimeSpan MaxIdle = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private readonly OrderedDictionary<TrackedRun, long> _suspended = [];
    private readonly ConcurrentDictionary<string, string> _toolIds = new();
    private readonly Conversations _conversations = new();

    // The tools that a provider ran although the request does not name them, such as those of a hosted MCP server.
    private readonly ConcurrentDictionary<string, bool> _hostedTools = new();

    public ReflectionPoller Reflection { get; } = new(peer, options);

    public string TaskType => options.TaskType;

    public ObservedCallLog Log { get; } = new();

    public CallKeys Keys { get; } = new();

    public void AddTool(Tool tool) => _toolIds[tool.Name] = tool.Id;

    /// <summary>Starts or resumes a run before a model call, and gets its lessons.</summary>
    /// <param name="turn">The conversation.</param>
    /// <param name="load">Completes one of the turn's calls that has only its ID, or null if all are complete.</param>
    public async Task<TrackedRun> BeginAsync(Turn turn, Func<ObservedCall, ObservedCall>? load = null)
    {
        load ??= call => call;
        var run = Resume(turn, load) ?? Start(turn, load);
        JoinTask(run, turn.WorkerTask, turn.OnBehalfOf ?? run.OnBehalfOf);
        EndSuspended((_, since) => options.Time.GetElapsedTime(since) > MaxIdle || _suspended.Count >= MaxRuns);

        // Constant instructions keep the provider's prompt cache valid.
        var hasSameTools = run.Last.ToolNames.SequenceEqual(turn.ToolNames);
        if (!hasSameTools && !run.First.SystemPrompt.Contains(turn.SystemPrompt, StringComparison.Ordinal))
        {
            // Agents that share a middleware also share the run of a handoff.
            run.First = run.First with { SystemPrompt = $"{run.First.SystemPrompt}\n\n{turn.SystemPrompt}" };
        }

        // The task holds every message of the user, because lessons that repeat its words are not shared.
        var hasNewMessage = AddsUserText(turn, run.Last) && !run.First.UserText.Contains(turn.UserText[run.Last.UserText.Length..], StringComparison.Ordinal);
        run.First = hasNewMessage ? run.First with { UserText = run.First.UserText + turn.UserText[run.Last.UserText.Length..] } : run.First;
        run.Last = turn;
        if (run.Instructions is null || !hasSameTools || hasNewMessage)
        {
            var messages = ListMatchable(turn);
            var step = DescribeWithLessons(run) with { Messages = messages.ConvertAll(text => ChatTranscript.Shorten(text, MaxMatchedLength)) };
            var guidance = await peer.StepBrieflyAsync(step).ConfigureAwait(false);
            run.Instructions = guidance?.Instructions;
            run.Matches = messages.Zip(guidance?.Matches ?? []).Where(pair => pair.Second.Length > 0).ToDictionary();

            // A run that the peer did not assign to a group throughout stays out of the comparison.
            var latest = guidance?.Exposure ?? new([]);
            var first = run.Exposure ?? latest;
            run.Exposure = new([.. first.Lessons.Union(latest.Lessons)], first.HeldOut, latest.Share > 0 ? first.Share : 0);
        }
        else if (peer.Meter.HasLimit)
        {
            await peer.StepBrieflyAsync(new()).ConfigureAwait(false);
        }

        return run;
    }

    /// <summary>Ends a run with a model's answer, or keeps it until a model call has the results of the requested calls.</summary>
    public void Finish(TrackedRun run, string text, List<ObservedCall> calls, string? storedId)
    {
        _conversations.Add(run.Conversation, run.First.Options.User, text, storedId);
        calls.FindAll(call => call.Status != CallStatus.Pending).ForEach(call => AddHosted(run, call));
        var requested = calls.FindAll(call => call.Status == CallStatus.Pending);
        if (requested.Count == 0)
        {
            End(run, text);
            return;
        }

        run.Last = run.Last with { StoredId = storedId };
        run.Requested = requested;
        run.Awaited = [.. requested];
        Suspend(run);
    }

    /// <summary>Handles a failed model call. A retry above the middleware continues the run.</summary>
    public void Fail(TrackedRun run, bool isCanceled)
    {
        run.HasFailed = !isCanceled;
        if (isCanceled || (run.Requested.Count == 0 && !run.IsCompared))
        {
            End(run, answer: null);
        }
        else
        {
            Suspend(run);
        }
    }

    public void EndSuspended(Func<TrackedRun, long, bool> shouldEnd)
    {
        lock (_gate)
        {
            foreach (var (run, _) in _suspended.ToList().Where(entry => shouldEnd(entry.Key, entry.Value)))
            {
                End(run, answer: null);
            }
        }
    }

    public long MeasureSuspended(Func<TrackedRun, long> measure)
    {
        lock (_gate)
        {
            return _suspended.Keys.Sum(measure);
        }
    }

    /// <summary>Rates a run. A later flush waits for the rating, even if its caller does not.</summary>
    public async Task<FeedbackReceipt> SendFeedbackAsync(string runId, RunRating rating)
    {
        EndSuspended((run, _) => run.Id == runId);
        var receipt = await SendAsync(runId, rating).ConfigureAwait(false);
        if (!peer.IsPeerDown)
        {
            Reflection.Poll();
        }

        return receipt;
    }

    public async Task FlushAsync()
    {
        // The framework does not report that a run ended on a tool call. If the run goes on after all, it is still resumed.
        lock (_gate)
        {
            foreach (var run in _suspended.Keys.Where(run => !run.IsRecorded && !run.Requested.Exists(Log.IsRunning)).ToList())
            {
                End(run, answer: null);
                Suspend(run);
            }
        }

        await peer.FlushAsync().ConfigureAwait(false);
        if (!peer.IsPeerDown)
        {
            await Reflection.FlushAsync().ConfigureAwait(false);
        }
    }

    // Some servers repeat call IDs in every conversation, so the conversation must match too. Two callers can send a worker the same text.
    private static bool Continues(Turn next, TrackedRun run)
    {
        var isSame = next.StoredId is null ? next.UserText == run.Last.UserText || AddsUserText(next, run.Last) : next.StoredId == run.Last.StoredId;
        isSame &= next.WorkerTask == run.WorkerTask && next.OnBehalfOf == run.OnBehalfOf;
        if (run.Requested.Count == 0)
        {
            // A run whose first call failed has crashed only if no retry follows.
            return isSame && next.Options == run.Last.Options && next.SystemPrompt == run.Last.SystemPrompt && next.Messages.SequenceEqual(run.Last.Messages);
        }

        var isSameUser = next.Options.User is null || next.Options.User == run.First.Options.User;
        return isSameUser && run.Requested.Exists(call => (isSame || call.HasUniqueId) && next.Calls.Any(result => result.Id == call.Id));
    }

    private static bool AddsUserText(Turn next, Turn last) =>
        next.UserText.StartsWith(last.UserText, StringComparison.Ordinal) && next.UserText.AsSpan(last.UserText.Length).StartsWith('\n');

    // The first messages keep their matches, so that the cached prefix stays valid.
    private static List<string> ListMatchable(Turn turn)
    {
        var texts = turn.Messages.Where(Conversations.IsFromUser).Select(message => message.Text).ToList();
        return [.. texts.Take(AgentStep.MaxMessages - 1).Union(texts.TakeLast(1))];
    }

    private static string ListParameters(AIFunctionDeclaration tool) =>
        tool.JsonSchema.ValueKind == JsonValueKind.Object
        && tool.JsonSchema.TryGetProperty("properties", out var properties)
        && properties.ValueKind == JsonValueKind.Object
            ? string.Join(',', properties.EnumerateObject().Select(property => property.Name))
            : "";

    // A framework parses the answer above the middleware, so the peer checks whether that fails.
    private static StructuredAnswer? FindStructured(TrackedRun run, string? answer)
    {
        var (schema, json) = run.Awaited is [.., var call]
            ? (run.Last.Tools.OfType<AIFunctionDeclaration>().FirstOrDefault(tool => tool.Name == call.Name)?.JsonSchema, call.Input)
            : (run.Last.AnswerSchema, answer);
        return run.IsCompared && schema is not null && json?.Length <= MaxRunLength ? new(schema.Value, json) : null;
    }

    private void AddHosted(TrackedRun run, ObservedCall call)
    {
        run.Calls.Add(call);
        if (run.Last.ToolNames.Contains(call.Name) || _hostedTools.Count >= MaxCalls)
        {
            return;
        }

        _hostedTools[call.Name] = true;
        if (call.Status == CallStatus.Failed)
        {
            const string Remedy = "List its server's allowed tools.";
            peer.Warn($"A new process receives the lessons about the hosted tool '{call.Name}' only after it has called it. {Remedy}", topic: Remedy);
        }
    }

    private TrackedRun Start(Turn turn, Func<ObservedCall, ObservedCall> load)
    {
        var conversation = _conversations.Find(turn);
        if (conversation.Id is null && turn.Options.Lessons is null)
        {
            peer.Warn("A call continues a response that this process has not seen, so it is left out of the measured effect. Set RunOptions.Conversation.");
            turn = turn with { Options = turn.Options with { Lessons = true } };
        }

        var run = new TrackedRun(turn, conversation) { StartedAt = options.Time.GetUtcNow(), FirstKey = turn.Calls.Count > 0 ? 0 : Keys.Count };
        run.Calls.AddRange(turn.Calls.Select(load).Select(Verify));
        return run;
    }

    // A run that waited for an approval can go on in a later task, whose lessons then apply.
    private void JoinTask(TrackedRun run, TaskContext? task, string? onBehalfOf)
    {
        if (onBehalfOf != run.OnBehalfOf)
        {
            run.OnBehalfOf = onBehalfOf;
            run.Instructions = null;
        }

        if (task is null || task == run.WorkerTask)
        {
            return;
        }

        run.WorkerTask = task;
        run.Instructions = null;
        if (options.Reflect)
        {
            task.AddRun(new(run.Id, options.TaskType));
        }
    }

    private ObservedCall Verify(ObservedCall call) => (call.Status == CallStatus.Denied ? null : Log.Take(call)) ?? call;

    private TrackedRun? Resume(Turn next, Func<ObservedCall, ObservedCall> load)
    {
        TrackedRun? run;
        lock (_gate)
        {
            run = _suspended.Keys.FirstOrDefault(run => Continues(next, run));
            if (run is null || !_suspended.Remove(run))
            {
                return null;
            }
        }

        run.IsRecorded = false;
        run.HasFailed = false;

        // A service that stores the conversation receives only the results.
        run.Calls.AddRange(
            from call in run.Awaited
            let listed = next.Calls.LastOrDefault(result => result.Id == call.Id)
            where listed is not null
            let result = load(listed)
            select Verify(call with { Output = result.Output, Status = result.Status })
        );
        run.Awaited = [];
        return run;
    }

    // Frameworks do not report a loop that stops before the next model call, so an idle run ends.
    private void Suspend(TrackedRun run)
    {
        lock (_gate)
        {
            _suspended[run] = options.Time.GetTimestamp();
        }
    }

    // An aborted run has no answer. If a run ends on tool calls, they are its answer.
    private void End(TrackedRun run, string? answer)
    {
        lock (_gate)
        {
            _suspended.Remove(run);
            var structured = FindStructured(run, answer);
            answer ??= run.Awaited.Count > 0 ? ObservedCall.Describe(run.Requested) : null;
            var results = run.Awaited.Select(Log.Take).OfType<ObservedCall>().ToList();
            run.Calls.AddRange(results);
            run.Awaited.RemoveAll(call => results.Exists(result => result.Id == call.Id));
            var crashed = run.HasFailed || results.Exists(result => result.Status == CallStatus.Failed);
            if (run.IsRecorded || (answer is null && run.Calls.Count == 0 && !(crashed && run.IsCompared)))
            {
                return;
            }

            run.IsRecorded = true;
            run.Keys = [.. run.Keys.Union(Keys.Claim(run.Calls.Concat(run.Awaited), run.FirstKey)).TakeLast(MaxCalls)];
            var step = Describe(run) with
            {
                Run = Shorten(run, answer) with { Crashed = crashed, Structured = structured, CallKeys = run.Keys, StartedAt = run.StartedAt },
            };
            Reflection.Remember(run.Last.Model, run.Last.Complete);
            peer.Record(step, onStored: () => Reflection.Poll(step.Model));
            RateDenials(run);
        }
    }

    // A denial is not an error of the tool, which never ran. It is the feedback of a person whom the application has not vouched for.
    private void RateDenials(TrackedRun run)
    {
        var denied = run.Calls.FindAll(call => call.Status == CallStatus.Denied);
        if (denied.Count > 0 && options.TaskType != "general")
        {
            var correction = string.Join('\n', denied.Select(call => $"{call.Output} (denied call: {ObservedCall.Describe([call])})"));
            var rating = SendAsync(run.Id, new(false) { Correction = Shorten(correction, MaxCorrectionLength), Rater = "approval" });
            _ = peer.RunAsync(() => rating);
        }
    }

    private Task<FeedbackReceipt> SendAsync(string runId, RunRating rating) =>
        peer.RateAsync(new(runId, JsonSerializer.SerializeToElement(rating.Reward), rating.Correction, rating.By, rating.Rater, options.Time.GetUtcNow()));

    private string GetToolId(string name) => _toolIds.GetValueOrDefault(name, name);

    private AgentStep Describe(TrackedRun run)
    {
        var first = run.First;
        var ownTools = run.Last.Tools.OfType<AIFunctionDeclaration>().Where(tool => !_toolIds.ContainsKey(tool.Name));
        return new(
            options.TaskType,
            run.Last.Model,
            [.. run.Last.ToolNames.Union(_hostedTools.Keys).Select(GetToolId)],
            Shorten(first.UserText, MaxTextLength),
            User: first.Options.User,
            Conversation: run.Conversation.Id,
            Parameters: ownTools.DistinctBy(tool => tool.Name).ToDictionary(tool => tool.Name, ListParameters),
            SystemPrompt: first.SystemPrompt.Length == 0 ? null : Shorten(first.SystemPrompt, MaxSystemLength),
            Lessons: first.Options.Lessons,
            Opening: run.Conversation.IsOpening,
            Assignment: run.WorkerTask?.Assignment is { } task ? new(task.TaskType, Caller: task.Caller) : null,
            OnBehalfOf: run.OnBehalfOf
        );
    }

    // The peer omits the lessons that it finds in the prompt, so it needs more of the prompt than a record has.
    private AgentStep DescribeWithLessons(TrackedRun run)
    {
        var step = Describe(run);
        return run.WorkerTask?.Lessons is { Count: > 0 } lessons
            ? step with
            {
                Task = ChatTranscript.Shorten(run.Last.UserText, MaxSystemLength),
                Assignment = step.Assignment! with { Lessons = lessons },
            }
            : step;
    }

    private EndedRun Shorten(TrackedRun run, string? answer)
    {
        if (run.Calls.Count > MaxCalls)
        {
            peer.Warn($"Only the last {MaxCalls} calls of a run are recorded.");
        }

        var kept = run.Calls.Where(call => call.Status is CallStatus.Ok or CallStatus.Failed).TakeLast(MaxCalls).ToList();
        var maxLength = Math.Min(MaxTextLength, MaxRunLength / Math.Max(1, 2 * kept.Count));
        var calls = kept.ConvertAll(call => new AgentCall(
            GetToolId(call.Name),
            Shorten(call.Input, maxLength),
            Shorten(call.Output, maxLength),
            call.Status == CallStatus.Ok
        ));
        return new(calls, Shorten(answer, MaxTextLength), run.Id, run.Exposure, run.Conversation.Turns.Count > 1 ? run.Conversation.Turns : null);
    }

    private string? Shorten(string? text, int maxLength)
    {
        if (text is null || text.Length <= maxLength)
        {
            return text;
        }

        peer.Warn("A long text was shortened in the recorded run. The model received all of it.");
        return ChatTranscript.Shorten(text, maxLength);
    }
}
