using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>Passes verdicts on to the ranking of tools, and expires runs.</summary>
internal sealed class FeedbackActor : HandlerActor, IWithTimers
{
    // A busy peer would far exceed the log's size limit within a sweep interval.
    private const int RunsPerSweep = 10_000;

    private static readonly TimeSpan FirstSweepDelay = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan SweepInterval = TimeSpan.FromHours(1);

    private readonly RunLog _runs;
    private readonly TrajectoryServices _services;
    private readonly PeerOptions _options;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly IActorRef _self = Context.Self;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private long _recordedRuns;

    public FeedbackActor(RunLog runs, RunRecorder recorder, TrajectoryServices services, PeerOptions options, IReadOnlyActorRegistry registry)
    {
        _services = services;
        _runs = runs;
        _options = options;
        _registry = registry;
        Receive<RunRecorded>(recorded =>
        {
            if (++_recordedRuns % RunsPerSweep == 0)
            {
                _self.Tell(new SweepDue());
            }

            if (recorded.Command.Adapter is null)
            {
                Run(() => AddRatedAsync(recorder, recorded));
            }
            else
            {
                ReportTools(recorded.Id, recorded.Command);
            }
        });
        Receive<RunRetracted>(retracted => Run(() => runs.EraseAsync(RunKeys.GetLocator(retracted.Id))));
        Receive<RunRated>(rated => Run(() => ReportToolsAsync(rated)));
        Receive<RunObserved>(_ => { });
        Receive<SweepDue>(_ => Run(SweepAsync));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Timers.StartPeriodicTimer(nameof(SweepDue), new SweepDue(), FirstSweepDelay, SweepInterval);
    }

    private void Run(Func<Task> work) =>
        RunTask(async () =>
        {
            try
            {
                await work().ConfigureAwait(false);
            }
            catch (Exception e) when (RecordStore.IsFailure(e))
            {
                _log.Warning("Failed to access {0}. Check the disk: {1}", RunLog.FileName, e.Message);
            }
        });

    // Without a model or a holdout, a second copy of the run would serve nothing.
    private async Task AddRatedAsync(RunRecorder recorder, RunRecorded recorded)
    {
        var command = recorded.Command;
        var isUsed = _options.Learning.ReflectionModel is not null || command.Exposure is { Share: > 0 };
        if (isUsed && command is { SkipsReflection: false, IsUnrated: false, Repairs: null, TaskType: not TaskTypes.Default })
        {
            if ((await recorder.AddRatedAsync(recorded.Id, command).ConfigureAwait(false)).Refusal is { } refusal)
            {
                _log.Warning("A run's reward teaches nothing. {0}", refusal.Message);
            }
        }
    }

    private async Task SweepAsync()
    {
        if (await _runs.ExpireAsync().ConfigureAwait(false))
        {
            DataNotices.AddOnce(
                _options.DataDirectory,
                $"Agents' runs exceed {_runs.MaxBytes >> 20} MiB, so the oldest are deleted before they expire. "
                    + "Feedback on those is lost. Rate runs sooner, or use more peers."
            );
        }

        await _services.Store.ExpireConversationsAsync(_services.Time.GetUtcNow() - RunLogLimits.RunLifetime).ConfigureAwait(false);
    }

    // A failed call counts when its run is recorded, unless other arguments then worked, and an answer when its run is first rated.
    private void ReportTools(string locator, TrajectoryCommands.Record run)
    {
        var failed = run.Steps.Where((step, index) => !step.Ok && !WasRepaired(step, index)).Select(step => step.Name);
        var sharing = new OutcomeSharing(_services.Access.GetReflectionAudience(run), _services.Access.PublishesCounts(run));
        Report(locator, run.Input, sharing, failed, isAccepted: null);

        bool WasRepaired(TrajectoryStepView call, int index) =>
            run.Steps.Skip(index).Any(next => next.Ok && next.Name == call.Name && next.Input != call.Input);
    }

    private Task ReportToolsAsync(RunRated rated)
    {
        if (rated is { Before: null, Run: { Model: not null, Verdict.IsAccepted: var isAccepted } run } && _runs.FindContent(run.Number) is { } content)
        {
            var steps = content.Run.Steps;
            var isExplained = !isAccepted && steps.GroupBy(step => step.Name).Any(calls => !calls.Any(call => call.Ok));
            var answered = steps.Where(step => step.Ok && !isExplained).Select(step => step.Name);
            Report($"{run.Locator}/rated", content.Run.Input, new OutcomeSharing(run.Playbook.Audience, content.PublishesCounts), answered, isAccepted);
        }

        return Task.CompletedTask;
    }

    // The task is an end user's text, so even the circle receives only counts.
    private void Report(string occasion, string? task, OutcomeSharing sharing, IEnumerable<string> tools, bool? isAccepted)
    {
        var score = isAccepted is true ? 1 : 0;
        var outcomes = tools
            .Where(tool => task is { Length: > 0 } && StoredTrajectory.FindProvider(tool) is not null)
            .Select(tool => new Outcome(OutcomeKind.Tool, tool, Outcome.ResultOf(isAccepted is true), sharing.Audience)
            {
                Situation = task!,
                Occasion = occasion,
                Score = isAccepted is null ? null : score,
            })
            .ToList();
        if (outcomes.Count > 0 && _registry.TryGet<ActorKeys.Matrix>(out var matrix))
        {
            matrix.Tell(new MatrixCommands.Observe(outcomes, sharing.PublishesCounts) { HidesQuery = true }, _self);
        }
    }

    private sealed record SweepDue;
}
