using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>A conversation before a model call.</summary>
/// <param name="Model">The model's name.</param>
/// <param name="Messages">The messages of the user.</param>
/// <param name="Tools">The offered tools.</param>
/// <param name="Calls">The completed calls since the user's last message.</param>
/// <param name="Options">The end user and the conversation.</param>
/// <param name="StoredId">The ID under which the model's service stores the conversation, or null if each request has all messages.</param>
/// <param name="Complete">Sends a prompt to the model with a limit of output tokens, and without tools or middleware.</param>
internal sealed record Turn(
    string Model,
    IReadOnlyList<string> Messages,
    IReadOnlyList<AITool> Tools,
    IReadOnlyList<ObservedCall> Calls,
    RunOptions Options,
    string? StoredId,
    Func<string, int, Task<(string Answer, long Tokens)>> Complete
);

/// <summary>The model calls between a user's message and its answer.</summary>
internal sealed class TrackedRun(Turn first)
{
    public string Id { get; set; } = CreateId();

    /// <summary>The first turn, which has the task. A framework can drop or summarize earlier messages.</summary>
    public Turn First { get; } = first;

    public Turn Last { get; set; } = first;

    public List<ObservedCall> Calls { get; } = [];

    /// <summary>The last calls that the model requested, whose results resume the run.</summary>
    public List<ObservedCall> Requested { get; set; } = [.. first.Calls.TakeLast(1)];

    /// <summary>Those of them whose results are not in <see cref="Calls"/> yet.</summary>
    public List<ObservedCall> Awaited { get; set; } = [];

    /// <summary>The lessons, or null if the peer has not returned them.</summary>
    public string? Instructions { get; set; }

    public LessonExposure? Exposure { get; set; }

    public bool IsRecorded { get; set; }

    public static string CreateId() => RandomNumberGenerator.GetHexString(32, lowercase: true);
}

/// <summary>Follows an agent's runs across model calls, and records them. This type is thread-safe.</summary>
internal sealed class RunTracker(PeerReporter peer, MiddlewareOptions options)
{
    private const int MaxRuns = 1000;
    private const int MaxCalls = 1000;
    private const int MaxTextLength = 15_000;
    private const int MaxRunLength = 500_000;
    private const int MaxCorrectionLength = 1000;
    private static readonly TimeSpan MaxIdle = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private readonly OrderedDictionary<TrackedRun, long> _suspended = [];
    private readonly OrderedDictionary<string, (AgentStep Step, Task Attempt)> _unconfirmed = [];
    private readonly ConcurrentDictionary<string, string> _toolIds = new();
    private readonly ReflectionPoller _reflection = new(peer, options);

    public ObservedCallLog Log { get; } = new();

    public void AddTool(Tool tool) => _toolIds[tool.Name] = tool.Id;

    /// <summary>Starts or resumes a run before a model call, and gets its lessons.</summary>
    public async Task<TrackedRun> BeginAsync(Turn turn)
    {
        var run = Resume(turn) ?? Start(turn);
        EndSuspended((_, since) => options.Time.GetElapsedTime(since) > MaxIdle || _suspended.Count >= MaxRuns);

        // Constant instructions keep the provider's prompt cache valid.
        var hasSameTools = run.Last.Tools.Select(tool => tool.Name).SequenceEqual(turn.Tools.Select(tool => tool.Name));
        run.Last = turn;
        if (run.Instructions is null || !hasSameTools)
        {
            var guidance = await peer.StepBrieflyAsync(Describe(run)).ConfigureAwait(false);
            run.Instructions = guidance?.Instructions;
            if (guidance?.Exposure is { } exposure)
            {
                run.Exposure = run.Exposure is { } first ? first with { Lessons = [.. first.Lessons.Union(exposure.Lessons)] } : exposure;
            }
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
        run.Calls.AddRange(calls.Where(call => call.Status != CallStatus.Pending));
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
        if (isCanceled || run.Requested.Count == 0)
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

    public async Task<FeedbackReceipt> SendFeedbackAsync(string runId, RunRating rating)
    {
        EndSuspended((run, _) => run.Id == runId);
        if (FindUnconfirmed(runId) is { } recording)
        {
            await recording.Attempt.ConfigureAwait(false);
            if (FindUnconfirmed(runId) is not null && !await RecordAsync(recording.Step).ConfigureAwait(false))
            {
                const string message = "The feedback was not stored, because its run could not be recorded. Run 'hyperspace status', then send it again.";
                throw new HyperspaceException(message, "NO_PEER");
            }
        }

        var receipt = await SendAsync(runId, rating).ConfigureAwait(false);
        _reflection.Poll();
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
            _reflection.Poll();
            await peer.FlushAsync().ConfigureAwait(false);
        }
    }

    // Some servers repeat call IDs in every conversation, so the conversation must match too.
    private static bool Continues(Turn next, TrackedRun run)
    {
        var isSame = next.StoredId == run.Last.StoredId && (next.StoredId is not null || next.Messages.SequenceEqual(run.Last.Messages));
        return run.Requested.Exists(call => (isSame || call.HasUniqueId) && next.Calls.Any(result => result.Id == call.Id));
    }

    private static string ListParameters(AIFunctionDeclaration tool) =>
        tool.JsonSchema.ValueKind == JsonValueKind.Object
        && tool.JsonSchema.TryGetProperty("properties", out var properties)
        && properties.ValueKind == JsonValueKind.Object
            ? string.Join(',', properties.EnumerateObject().Select(property => property.Name))
            : "";

    private TrackedRun Start(Turn turn)
    {
        var run = new TrackedRun(turn);
        run.Calls.AddRange(turn.Calls.Select(Verify));
        return run;
    }

    private ObservedCall Verify(ObservedCall call) => (call.Status == CallStatus.Denied ? null : Log.Take(call)) ?? call;

    private TrackedRun? Resume(Turn next)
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

        if (run.IsRecorded)
        {
            run.Id = TrackedRun.CreateId();
            run.IsRecorded = false;
            if (!Log.IsUsed)
            {
                peer.Warn("A run continued after FlushAsync, so it is recorded twice. Wrap the tools, so that FlushAsync leaves their runs alone.");
            }
        }

        // A service that stores the conversation receives only the results.
        run.Calls.AddRange(
            from call in run.Awaited
            let result = next.Calls.LastOrDefault(result => result.Id == call.Id)
            where result is not null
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
            answer ??= run.Awaited.Count > 0 ? ObservedCall.Describe(run.Requested) : null;
            var results = run.Awaited.Select(Log.Take).OfType<ObservedCall>().ToList();
            run.Calls.AddRange(results);
            run.Awaited.RemoveAll(call => results.Exists(result => result.Id == call.Id));
            if (run.IsRecorded || (answer is null && run.Calls.Count == 0))
            {
                return;
            }

            run.IsRecorded = true;
            var step = Describe(run) with { Run = Shorten(run, answer) };
            var denied = run.Calls.FindAll(call => call.Status == CallStatus.Denied);
            if (_unconfirmed.Count >= MaxRuns)
            {
                _unconfirmed.RemoveAt(0);
            }

            _reflection.Remember(run.Last);
            _unconfirmed[run.Id] = (step, peer.Start(() => LearnAsync(step, denied)));
        }
    }

    private (AgentStep Step, Task Attempt)? FindUnconfirmed(string runId)
    {
        lock (_gate)
        {
            return _unconfirmed.TryGetValue(runId, out var recording) ? recording : null;
        }
    }

    private async Task<bool> RecordAsync(AgentStep step)
    {
        var guidance = await peer.StepAsync(step).ConfigureAwait(false);
        if (guidance?.RunId is null)
        {
            return false;
        }

        lock (_gate)
        {
            _unconfirmed.Remove(step.Run!.Id!);
            return true;
        }
    }

    private async Task LearnAsync(AgentStep step, List<ObservedCall> denied)
    {
        if (!await RecordAsync(step).ConfigureAwait(false))
        {
            return;
        }

        // A denial is not an error of the tool, which never ran. It is the feedback of a person whom the application has not vouched for.
        if (denied.Count > 0 && options.TaskType != "general")
        {
            var correction = string.Join('\n', denied.Select(call => $"{call.Output} (denied call: {ObservedCall.Describe([call])})"));
            await SendAsync(step.Run!.Id!, new(false) { Correction = Shorten(correction, MaxCorrectionLength), Rater = "approval" }).ConfigureAwait(false);
        }

        _reflection.Poll(step.Model);
    }

    private Task<FeedbackReceipt> SendAsync(string runId, RunRating rating) =>
        peer.CallAsync(new LearningFeedback(runId, JsonSerializer.SerializeToElement(rating.Reward), rating.Correction, rating.By, rating.Rater));

    private string GetToolId(string name) => _toolIds.GetValueOrDefault(name, name);

    private AgentStep Describe(TrackedRun run)
    {
        var first = run.First;
        var ownTools = run.Last.Tools.OfType<AIFunctionDeclaration>().Where(tool => !_toolIds.ContainsKey(tool.Name));
        var opening = Encoding.UTF8.GetBytes(first.Messages is [var message, ..] ? message : "");
        return new(
            options.TaskType,
            run.Last.Model,
            [.. run.Last.Tools.Select(tool => GetToolId(tool.Name))],
            Shorten(string.Join('\n', first.Messages), MaxTextLength),
            User: first.Options.User,
            Conversation: first.Options.Conversation ?? first.StoredId ?? Convert.ToHexStringLower(SHA256.HashData(opening)),
            Parameters: ownTools.DistinctBy(tool => tool.Name).ToDictionary(tool => tool.Name, ListParameters)
        );
    }

    private EndedRun Shorten(TrackedRun run, string? answer)
    {
        if (run.Calls.Count > MaxCalls)
        {
            peer.Warn($"Only the last {MaxCalls} calls of a run are recorded.");
        }

        var kept = run.Calls.Where(call => call.Status != CallStatus.Denied).TakeLast(MaxCalls).ToList();
        var maxLength = Math.Min(MaxTextLength, MaxRunLength / Math.Max(1, 2 * kept.Count));
        var calls = kept.ConvertAll(call => new AgentCall(
            GetToolId(call.Name),
            Shorten(call.Input, maxLength),
            Shorten(call.Output, maxLength),
            call.Status == CallStatus.Ok
        ));
        return new(calls, Shorten(answer, MaxTextLength), run.Id, run.Exposure);
    }

    private string? Shorten(string? text, int maxLength)
    {
        if (text is null || text.Length <= maxLength)
        {
            return text;
        }

        peer.Warn("A long text was shortened in the recorded run. The model received all of it.");
        var length = maxLength > 0 && char.IsHighSurrogate(text[maxLength - 1]) ? maxLength - 1 : maxLength;
        return $"{text[..length]}\n[truncated: {text.Length - length} more characters]";
    }
}
