using Akka.Hosting;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>
/// Passes each change of a stored run to everything that depends on it: its playbook's actors, its signed copy, its worker's run, the examples that it
/// read, and the judge of its tools and tasks. This type is thread-safe.
/// </summary>
internal sealed class RunEffects(
    IRunStore store,
    RunPublisher publisher,
    FeedbackRecords sealedFeedback,
    ContextLog contexts,
    IReadOnlyActorRegistry registry,
    TimeProvider time,
    ILogger<RunEffects> log
)
{
    // A busy peer would far exceed the store's size limit within a sweep interval.
    private const int RunsPerSweep = 10_000;

    // The verdict of a session with thousands of tasks is still being applied when the caller has its reply.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan JudgeTimeout = TimeSpan.FromMinutes(10);

    private readonly FairQueue _turnsByRun = new(used => used.Own == 0);
    private long _recordedRuns;

    /// <summary>Counts a new run of any of the peer's processes.</summary>
    public void CountRun()
    {
        PeerTelemetry.Runs.Add(1);
        if (Interlocked.Increment(ref _recordedRuns) % RunsPerSweep == 0)
        {
            registry.Notify<LearningKeys.RunStore>(new RunStoreActor.SweepDue());
        }
    }

    /// <summary>Reports a new run.</summary>
    public Task RecordAsync(LoggedRun run, bool hasFailures)
    {
        if (hasFailures)
        {
            registry.Notify<LearningKeys.Reflectors>(new CallFailed(run.Playbook.TaskType, run.Number));
        }

        if (run.RatedMs > 0 || run.HasCrashed)
        {
            NotifyPlaybook(new RunRated(run, Before: null));
        }

        return ApplyVerdictAsync(run.Locator, before: null, isFirst: true);
    }

    /// <summary>Reports feedback or erasures. Returns a refusal if a change has not reached other peers, workers or tools yet, or null.</summary>
    public async Task<Refusal?> ChangeAsync(List<RunRated> changes)
    {
        changes.ForEach(NotifyPlaybook);
        Refusal? unapplied = null;
        foreach (var (run, before, _) in changes.Where(change => !change.IsErased && (!change.Run.IsConversation || change.Run.Verdict != change.Before)))
        {
            var refusal = await ApplyVerdictAsync(run.Locator, before?.IsAccepted, isFirst: false).ConfigureAwait(false);
            unapplied ??= Explain("This peer has saved the feedback, but has not passed it on yet. That is retried every hour.", refusal);
        }

        if (changes.Select(change => change.ExampleId).OfType<string>().ToHashSet() is not { Count: > 0 } examples)
        {
            return null;
        }

        var unretracted = await publisher.RetractAsync(examples.Contains).ConfigureAwait(false);
        registry.Notify<ActorKeys.Learning>(new ExamplesChanged());
        const string Pending = "This peer has applied the change, but other peers still have a copy of the run. Its retraction is retried every hour.";
        return Explain(Pending, unretracted) ?? unapplied;

        static Refusal? Explain(string state, Refusal? cause) => cause is null ? null : cause with { Message = $"{state} {cause.Message}" };
    }

    /// <summary>Applies the verdicts that a crash or a failed write has interrupted.</summary>
    public async Task ResumeAsync()
    {
        foreach (var run in store.ListUncredited())
        {
            var isFirst = run.AllFeedback.All(feedback => feedback.TimeMs == 0);
            await ApplyVerdictAsync(run.Locator, before: null, isFirst).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the outcomes of a run's tool calls, or null if it has none. A call that answered shares the verdict, unless a tool that never answered explains
    /// the failure. A failed call counts once, and not if the tool later answered other arguments. For a run without an input, the task type is the query.
    /// </summary>
    /// <param name="run">The run.</param>
    /// <param name="content">The run's text.</param>
    /// <param name="isFirst">Whether the run has just been recorded.</param>
    /// <param name="before">Whether the run was accepted before, or null if it had no verdict or that is unknown.</param>
    internal static MatrixCommands.Observe? GetToolOutcomes(LoggedRun run, RunContent content, bool isFirst, bool? before = null)
    {
        var seen = content.Run.Steps.Where((_, index) => !content.UnseenSteps.Contains(index));
        var calls = seen.Where(step => step.Kind == StepKinds.Tool && !content.UngrantedTools.Contains(step.Name)).ToList();
        var isRight = JudgeAnswers(run.HasCrashed ? null : run.Verdict?.IsAccepted);
        var audience = content.IsPublic ? Audience.Public : run.Playbook.Audience;
        var score = isRight is true ? 1 : 0;
        List<Outcome> outcomes =
        [
            .. calls
                .Where((call, index) => call.Ok ? isRight is not null : isFirst && !WasRepaired(call, index))
                .Where(call => !run.IsConversation || (content.Run.Input.Length > 0 && StoredTrajectory.FindProvider(call.Name) is not null))
                .Select(call => new Outcome(OutcomeKind.Tool, call.Name, Outcome.ResultOf(call.Ok && isRight is true), audience)
                {
                    Situation = content.Run.Input.Length > 0 ? content.Run.Input : content.Run.TaskType,
                    Occasion = run.Locator,
                    Score = call.Ok ? score : null,
                }),
        ];

        // A conversation's task is an end user's text, so even the circle receives only counts.
        var wereRight = isFirst ? null : JudgeAnswers(before) ?? JudgeAnswers(Verdict.Accepts(content.Run.Reward));
        return outcomes.Count == 0 ? null : new(outcomes, content.PublishesCounts) { HidesQuery = run.IsConversation, WereRight = wereRight };

        bool? JudgeAnswers(bool? isAccepted)
        {
            var isExplained = isAccepted is false && calls.GroupBy(call => call.Name).Any(tool => tool.All(call => !call.Ok));
            return content.Run.Repairs.IsEmpty && !isExplained ? isAccepted : null;
        }

        bool WasRepaired(TrajectoryStep failed, int index) => calls.Skip(index).Any(call => call.Ok && call.Name == failed.Name && call.Input != failed.Input);
    }

    /// <summary>Reports feedback to its playbook's actors.</summary>
    public void NotifyPlaybook(PlaybookRated rated)
    {
        registry.Notify<LearningKeys.Reflectors>(rated);
        registry.Notify<LearningKeys.Curators>(rated);
    }

    // After the wait, the work continues.
    private async Task<Refusal?> ApplyVerdictAsync(string locator, bool? before, bool isFirst)
    {
        var applying = ApplyInTurnAsync(locator, before, isFirst);
        applying.LogFailure(log, "apply the verdict of a run");
        await ((Task)applying).WaitAsync(MaxWait, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!applying.IsCompleted)
        {
            return null;
        }

        return await applying.ConfigureAwait(false);
    }

    // The run is read within its turn, so that the last verdict is also the last one applied.
    private async Task<Refusal?> ApplyInTurnAsync(string locator, bool? before, bool isFirst)
    {
        using var turn = await _turnsByRun.EnterAsync(locator, isStranger: false, CancellationToken.None).ConfigureAwait(false);
        try
        {
            if (store.Find(locator) is not { } run || store.FindContent(run.Number) is not { } content)
            {
                return null;
            }

            var isAccepted = run.Verdict?.IsAccepted;
            if (content is not { ContextId: "", SessionId: "" } && (isFirst || (isAccepted is not null && isAccepted != before)))
            {
                await contexts.CreditAsync(content, isAccepted is true).ConfigureAwait(false);
            }

            Refusal? unpublished = null;
            if (!run.IsConversation)
            {
                unpublished = await publisher.PublishVerdictAsync(run, content.Id).ConfigureAwait(false);
            }

            if (run.TeachesThroughWorker)
            {
                var unsent = await sealedFeedback.ForwardAsync(run, content.WorkerRunId).ConfigureAwait(false);
                unpublished ??= unsent;
            }

            var unjudged = await JudgeAsync(run, content, GetToolOutcomes(run, content, isFirst, before)).ConfigureAwait(false);
            var refusal = unjudged ?? unpublished;
            if (refusal is not null)
            {
                log.LogWarning("Failed to apply the verdict of a run. Unless it is the middleware's, this is retried every hour: {Reason}", refusal.Message);
            }
            else if (!run.IsConversation)
            {
                await store.MarkCreditedAsync(run).ConfigureAwait(false);
            }

            return refusal;
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            log.LogWarning("Failed to apply the verdict of a run. This is retried every hour. Check the disk: {Reason}", e.Message);
            return RunFile.ToRefusal(e);
        }
    }

    private async Task<Refusal?> JudgeAsync(LoggedRun run, RunContent content, MatrixCommands.Observe? calls)
    {
        var task = new JudgedWork.OfTask(new(content.TaskId), content.StepId.Length > 0 ? content.StepId : null)
        {
            IsFromRequest = run.AllFeedback.All(feedback => feedback.TimeMs == 0),
        };
        var work = new JudgedWork.OfRun(content.Id, run.RecordedAt)
        {
            SessionId = content is { SessionId.Length: > 0, IsForeignSession: false } ? new(content.SessionId) : null,
            Task = content.TaskId.Length > 0 ? task : null,
            Calls = calls,
        };
        if (work is { SessionId: null, Task: null, Calls: null } || !registry.TryGet<ActorKeys.Tasks>(out var judge))
        {
            return null;
        }

        // A task's neutral score is a rating of its worker, although it is no verdict.
        var judgement = new Judgement(work, run.Verdict is null && work.Task is null ? null : run.Reward) { Scope = ProjectScope.Unrestricted };
        return (await judge.AskEntityAsync<JudgementApplied>(judgement, JudgeTimeout, TimedOut).ConfigureAwait(false)).Refusal;

        static Refusal TimedOut(object command, TimeSpan timeout) => new(ErrorCodes.Timeout, "The run's tasks did not respond.");
    }

    private void NotifyPlaybook(RunRated change)
    {
        registry.Notify<LearningKeys.Reflectors>(change);
        NotifyPlaybook(new PlaybookRated(change.Run.Playbook, IsCompared: change.Run.Share > 0));
    }
}
