using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>
/// Records examples, expires runs, and finishes the work that a crash interrupted. The store is thread-safe, so no request waits for another.
/// </summary>
internal sealed class RunStoreActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan FirstSweepDelay = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan SweepInterval = TimeSpan.FromHours(1);

    private readonly ILoggingAdapter _log = Context.GetLogger();
    private Task _sweep = Task.CompletedTask;

    public RunStoreActor(
        IRunStore store,
        RunCopies copies,
        ExampleRecorder recorder,
        TaskRecorder tasks,
        RunPublisher publisher,
        RunEffects effects,
        RunEraser eraser,
        ILeaderState leader,
        PeerOptions options,
        TimeProvider time
    )
    {
        Receive<TrajectoryCommands.Record>(command => Task.Run(() => RecordAsync(command)).PipeTo(Sender, Self, reply => reply.ToMessage(), RunFile.ToRefusal));
        Receive<TrajectoryCommands.Preview>(preview => Sender.Tell(publisher.Preview(preview.Run).ToMessage()));
        Receive<SweepDue>(_ =>
        {
            if (_sweep.IsCompleted)
            {
                _sweep = Task.Run(SweepAsync);
                _sweep.PipeTo(Self);
            }
        });
        Receive<Status.Failure>(failed => _log.Warning("Failed to expire or erase runs. {0}", RunFile.ToRefusal(failed.Cause).Message));

        Task<Reply<TrajectoryRecorded>> RecordAsync(TrajectoryCommands.Record command)
        {
            if (command.Task is not null)
            {
                return tasks.RecordAsync(command, leader);
            }

            return recorder.RecordAsync(command, leader);
        }

        async Task SweepAsync()
        {
            await copies.WaitAsync().ConfigureAwait(false);
            await copies.ExpireAsync(time.GetUtcNow() - RunLogLimits.RunLifetime).ConfigureAwait(false);
            if (await store.ExpireAsync().ConfigureAwait(false))
            {
                DataNotices.AddOnce(
                    options.DataDirectory,
                    $"Agents' runs exceed {RunLogLimits.MaxBytes >> 20} MiB, so some are deleted before they expire, unrated ones first. "
                        + "Feedback on those is lost. Rate runs sooner, or use more peers."
                );
            }

            if (await publisher.RetractAsync(_ => true).ConfigureAwait(false) is { } refusal)
            {
                _log.Warning("Failed to retract the copy of a run. This is retried every hour. {0}", refusal.Message);
            }

            await effects.ResumeAsync().ConfigureAwait(false);
            await eraser.ResumeErasuresAsync().ConfigureAwait(false);
        }
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Timers.StartPeriodicTimer(nameof(SweepDue), new SweepDue(), FirstSweepDelay, SweepInterval);

    internal sealed record SweepDue;
}
