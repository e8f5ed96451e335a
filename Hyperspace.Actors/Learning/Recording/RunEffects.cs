using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>
/// Passes each change of a stored run to everything that depends on it: its playbook's actors, its signed copy, its tools and the examples that it read.
/// Messages are sent before the change is acknowledged. This type is thread-safe.
/// </summary>
internal sealed class RunEffects(IRunStore store, RunPublisher publisher, ContextLog contexts, IReadOnlyActorRegistry registry, ILogger<RunEffects> log)
{
    // A busy peer would far exceed the store's size limit within a sweep interval.
    private const int RunsPerSweep = 10_000;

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
    public Task RecordAsync(LoggedRun run, RunContent content, bool hasFailures)
    {
        if (hasFailures)
        {
            registry.Notify<LearningKeys.Reflectors>(new CallFailed(run.Playbook.TaskType, run.Number));
        }

        if (run.RatedMs > 0 || run.HasCrashed)
        {
            NotifyPlaybook(new RunRated(run, Before: null));
        }

        return CreditAsync(run, content, isFirst: true);
    }

    /// <summary>Reports feedback or erasures. Returns a refusal if a signed copy could not be retracted yet, or null.</summary>
    public async Task<Refusal?> ChangeAsync(List<RunRated> changes)
    {
        changes.ForEach(NotifyPlaybook);
        foreach (var (run, before, _) in changes.Where(change => change.Run.Verdict is { } verdict && verdict.IsAccepted != change.Before?.IsAccepted))
        {
            if (store.FindContent(run.Number) is { } content)
            {
                await CreditAsync(run, content, isFirst: false, wasAccepted: before is { IsAccepted: true }).ConfigureAwait(false);
            }
        }

        if (changes.Select(change => change.ExampleId).OfType<string>().ToHashSet() is not { Count: > 0 } examples)
        {
            return null;
        }

        var refusal = await publisher.RetractAsync(examples.Contains).ConfigureAwait(false);
        registry.Notify<ActorKeys.Learning>(new ExamplesChanged());
        const string Pending = "This peer has applied the change, but other peers still have a copy of the run. Its retraction is retried every hour.";
        return refusal is null ? null : refusal with { Message = $"{Pending} {refusal.Message}" };
    }

    /// <summary>Counts a run's verdict for its tools and examples, and the first time also its failed calls. A repetition changes nothing.</summary>
    public async Task CreditAsync(LoggedRun run, RunContent content, bool isFirst, bool wasAccepted = false)
    {
        try
        {
            if (content is not { ContextId: "", SessionId: "" })
            {
                await contexts.CreditAsync(content, run.Verdict is { IsAccepted: true }).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            // The run is stored, so this failure must not become the reply.
            log.LogWarning("Failed to credit the context of a run. A new run is retried within an hour. Check the disk: {Reason}", e.Message);
            return;
        }

        // The store's actor marks the run as credited once the matrix has saved the outcomes.
        var replyTo = isFirst && !run.IsConversation ? registry.Get<LearningKeys.RunStore>() : ActorRefs.Nobody;
        if (GetToolOutcomes(run, content, isFirst) is { Count: > 0 } outcomes && registry.TryGet<ActorKeys.Matrix>(out var matrix))
        {
            // A conversation's task is an end user's text, so even the circle receives only counts.
            matrix.Tell(
                new MatrixCommands.Observe(outcomes, content.PublishesCounts) { HidesQuery = run.IsConversation, OverturnsSuccess = wasAccepted },
                replyTo
            );
        }
        else
        {
            replyTo.Tell(new RunObserved(run.Locator), ActorRefs.NoSender);
        }
    }

    /// <summary>
    /// Returns the outcomes of a run's tool calls. A call that answered shares the verdict, unless a tool that never answered explains the failure. A failed
    /// call does not count if the tool later answered other arguments. For a run without an input, the task type serves as the query.
    /// </summary>
    internal static List<Outcome> GetToolOutcomes(LoggedRun run, RunContent content, bool isFirst)
    {
        var seen = content.Run.Steps.Where((_, index) => !content.UnseenSteps.Contains(index));
        var calls = seen.Where(step => step.Kind == StepKinds.Tool && !content.UngrantedTools.Contains(step.Name)).ToList();
        var isAccepted = content.Run.Repairs.IsEmpty && !run.HasCrashed ? run.Verdict?.IsAccepted : null;
        var isNew = isFirst || isAccepted != Verdict.Accepts(content.Run.Reward);
        var isJudged = isAccepted is true || (isAccepted is false && calls.GroupBy(call => call.Name).All(tool => tool.Any(call => call.Ok)));
        var audience = content.IsPublic ? Audience.Public : run.Playbook.Audience;
        var score = isAccepted is true ? 1 : 0;
        return
        [
            .. calls
                .Where((call, index) => call.Ok ? isJudged && isNew : isFirst && !WasRepaired(call, index))
                .Where(call => !run.IsConversation || (content.Run.Input.Length > 0 && StoredTrajectory.FindProvider(call.Name) is not null))
                .Select(call => new Outcome(OutcomeKind.Tool, call.Name, Outcome.ResultOf(call.Ok && isAccepted is true), audience)
                {
                    Situation = content.Run.Input.Length > 0 ? content.Run.Input : content.Run.TaskType,
                    Occasion = isFirst ? run.Locator : $"{run.Locator}/{score}",
                    Score = call.Ok ? score : null,
                }),
        ];

        bool WasRepaired(TrajectoryStep failed, int index) => calls.Skip(index).Any(call => call.Ok && call.Name == failed.Name && call.Input != failed.Input);
    }

    /// <summary>Reports feedback to its playbook's actors.</summary>
    public void NotifyPlaybook(PlaybookRated rated)
    {
        registry.Notify<LearningKeys.Reflectors>(rated);
        registry.Notify<LearningKeys.Curators>(rated);
    }

    private void NotifyPlaybook(RunRated change)
    {
        registry.Notify<LearningKeys.Reflectors>(change);
        NotifyPlaybook(new PlaybookRated(change.Run.Playbook, IsCompared: change.Run.Share > 0));
    }
}
