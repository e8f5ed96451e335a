using System.Collections.Concurrent;
using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>The model calls between a user's message and its answer.</summary>
/// <param name="Transcript">The conversation so far.</param>
/// <param name="Step">The model and its tools.</param>
/// <param name="Complete">Sends a prompt to the model with a limit of output tokens, and without tools or middleware.</param>
internal sealed record TrackedRun(ChatTranscript Transcript, AgentStep Step, Func<string, int, Task<(string Answer, long Tokens)>> Complete)
{
    public string Id { get; init; } = Guid.NewGuid().ToString("N");

    /// <summary>The lessons, or null if the peer has not returned them.</summary>
    public string? Instructions { get; init; }

    /// <summary>The ID under which the model's service stores the conversation, or null if each request has all messages.</summary>
    public string? ConversationId { get; init; }
}

/// <summary>Follows an agent's runs across model calls, and records them. This type is thread-safe.</summary>
internal sealed class RunTracker(PeerReporter peer, MiddlewareOptions options)
{
    private const int MaxRuns = 1000;
    private static readonly TimeSpan MaxIdle = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private readonly List<(TrackedRun Run, long Since)> _suspended = [];
    private readonly OrderedDictionary<string, Recording> _ended = [];
    private readonly ConcurrentDictionary<string, string> _toolIds = new();

    public void AddTool(Tool tool) => _toolIds[tool.Name] = tool.Id;

    public AgentStep Describe(string model, IEnumerable<AITool> tools) => new(options.TaskType, model, [.. tools.Select(tool => GetToolId(tool.Name))]);

    /// <summary>Starts or resumes a run before a model call.</summary>
    public async Task<TrackedRun> BeginAsync(TrackedRun next, IReadOnlyList<ChatMessage> messages)
    {
        var run = Resume(next, messages);
        EndSuspended((_, since) => options.Time.GetElapsedTime(since) > MaxIdle || _suspended.Count >= MaxRuns);
        if (run.Instructions is null)
        {
            var guidance = await peer.StepBrieflyAsync(WithTask(run)).ConfigureAwait(false);
            run = run with { Instructions = guidance?.Instructions };
        }
        else if (peer.Meter.HasLimit)
        {
            await peer.StepBrieflyAsync(new()).ConfigureAwait(false);
        }

        return run;
    }

    /// <summary>Keeps a run until a model call has its tool's result. Frameworks do not report a loop that stops earlier, so an idle run ends.</summary>
    public void Suspend(TrackedRun run)
    {
        lock (_gate)
        {
            _suspended.Add((run, options.Time.GetTimestamp()));
        }
    }

    /// <summary>Records a run and reflects, in the background. An aborted run has no answer.</summary>
    public void End(TrackedRun run, string? answer)
    {
        var recording = new Recording(WithTask(run), run.Transcript.ToRun(answer, GetToolId, peer.Warn));
        var saved = Save(recording, reward: null);
        lock (_gate)
        {
            if (_ended.Count >= MaxRuns)
            {
                _ended.RemoveAt(0);
            }

            _ended[run.Id] = recording;
        }

        peer.Start(async () =>
        {
            await saved.ConfigureAwait(false);
            if (options.Reflect && recording.TrajectoryId is not null)
            {
                await ReflectAsync(run).ConfigureAwait(false);
            }
        });
    }

    public void EndSuspended(Func<TrackedRun, long, bool> shouldEnd)
    {
        lock (_gate)
        {
            while (true)
            {
                var index = _suspended.FindIndex(entry => shouldEnd(entry.Run, entry.Since));
                if (index < 0)
                {
                    return;
                }

                End(_suspended[index].Run, answer: null);
                _suspended.RemoveAt(index);
            }
        }
    }

    public void Reward(string runId, double reward)
    {
        EndSuspended((run, _) => run.Id == runId);
        lock (_gate)
        {
            if (_ended.TryGetValue(runId, out var recording))
            {
                Save(recording, reward);
                return;
            }
        }

        peer.Warn($"A reward was ignored, because its run is not among the last {MaxRuns} runs of this middleware.");
    }

    // Some servers repeat call IDs in every conversation, so the conversation must match too.
    private static bool Continues(TrackedRun next, TrackedRun earlier) =>
        next.ConversationId == earlier.ConversationId
        && (next.ConversationId is not null || next.Transcript.UserText == earlier.Transcript.UserText)
        && next.Transcript.HasResult(earlier.Transcript.PendingCallId);

    private AgentStep WithTask(TrackedRun run) => run.Step with { Task = ChatTranscript.Shorten(run.Transcript.UserText, peer.Warn) };

    private string GetToolId(string name) => _toolIds.GetValueOrDefault(name, name);

    private TrackedRun Resume(TrackedRun next, IReadOnlyList<ChatMessage> messages)
    {
        lock (_gate)
        {
            var index = _suspended.FindIndex(entry => Continues(next, entry.Run));
            if (index < 0)
            {
                return next;
            }

            var earlier = _suspended[index].Run;
            _suspended.RemoveAt(index);
            return next with
            {
                Id = earlier.Id,
                Transcript = next.ConversationId is null ? next.Transcript : earlier.Transcript.Append(messages),
                // Constant instructions keep the provider's prompt cache valid.
                Instructions = next.Step.Tools!.SequenceEqual(earlier.Step.Tools!) ? earlier.Instructions : null,
            };
        }
    }

    private Task Save(Recording recording, double? reward)
    {
        var previous = recording.Saved;
        recording.Saved = peer.Start(async () =>
        {
            await previous.ConfigureAwait(false);
            var run = recording.Run;
            var guidance = await peer.StepAsync(recording.Step with { Run = run }).ConfigureAwait(false);
            recording.TrajectoryId = guidance?.RunId ?? recording.TrajectoryId;
        });
        return recording.Saved;
    }

    // The peer hands out each batch of runs once, and caps the tokens per day.
    private async Task ReflectAsync(TrackedRun run)
    {
        while (peer.Meter.CanAfford(1, 1))
        {
            var request = await peer.CallAsync(new LearningBeginReflection(options.TaskType, run.Step.Model)).ConfigureAwait(false);
            if (request.Notice is { } notice)
            {
                peer.Warn(notice);
            }

            if (request is not { Id: { } id, Prompt: { } prompt })
            {
                return;
            }

            var end = new LearningEndReflection(id);
            try
            {
                var (answer, tokens) = await run.Complete(prompt, request.MaxTokens).ConfigureAwait(false);
                end = new(id, answer, int.CreateSaturating(tokens));
            }
            finally
            {
                await peer.CallAsync(end).ConfigureAwait(false);
            }

            await peer.StepAsync(new()).ConfigureAwait(false);
        }
    }

    private sealed record Recording(AgentStep Step, EndedRun Run)
    {
        public Task Saved { get; set; } = Task.CompletedTask;

        public string? TrajectoryId { get; set; }
    }
}
