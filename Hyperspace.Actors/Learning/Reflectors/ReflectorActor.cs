using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Models;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>
/// Analyzes the finished local runs of one task type, and replies with new playbook lessons and ratings of existing ones. Runs are analyzed one at a time on a
/// background task. A run goes unanalyzed if the analysis fails, if the actor stops, or if the run is dropped as the oldest in a full queue. The lessons used
/// in that run are then rated only by whether the run succeeded. Every run therefore produces ratings.
/// </summary>
internal sealed class ReflectorActor : HandlerActor
{
    /// <summary>The maximum number of queued runs.</summary>
    public const int MaxQueueLength = 16;

    private readonly IRunReflector _reflector;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly Queue<QueuedRun> _queue = new();
    private readonly CancellationTokenSource _stopped = new();
    private QueuedRun? _current;
    private long _skippedCount;

    public ReflectorActor(IRunReflector reflector)
    {
        _reflector = reflector;
        Receive<FinishedRun>(OnRunFinished);
        Receive<ReflectionFinished>(OnReflectionFinished);
        Receive<StopEntity>(_ =>
        {
            IEnumerable<QueuedRun> remaining = _current is null ? _queue : _queue.Prepend(_current);
            foreach (var run in remaining)
            {
                Reply(run, null);
            }

            Context.Stop(Self);
        });
    }

    protected override void PostStop()
    {
        _stopped.Cancel();
        _stopped.Dispose();
    }

    private void OnRunFinished(FinishedRun finished)
    {
        _queue.Enqueue(new QueuedRun(finished, Sender));
        if (_queue.Count > MaxQueueLength)
        {
            Reply(_queue.Dequeue(), null);
            _skippedCount++;
            if (long.IsPow2(_skippedCount))
            {
                _log.Warning(
                    "Runs of task type {0} arrive faster than the model can analyze them. "
                        + "So far, {1} runs were not analyzed and were rated by their outcome alone.",
                    finished.TaskType,
                    _skippedCount
                );
            }
        }

        StartNext();
    }

    private void StartNext()
    {
        if (_current is null && _queue.TryDequeue(out _current))
        {
            ReflectAsync(_current.Run).PipeTo(Self, Self);
        }
    }

    private async Task<ReflectionFinished> ReflectAsync(FinishedRun finished)
    {
        var stopped = _stopped.Token;
        try
        {
            return new ReflectionFinished(await Task.Run(() => _reflector.ReflectAsync(finished, stopped), stopped).ConfigureAwait(false), null);
        }
        catch (Exception e)
        {
            // Catch everything: a model can fail in unforeseen ways, and no failure may prevent a run from crediting its bullets.
            return new ReflectionFinished(null, ModelHttp.DescribeFailure(e));
        }
    }

    private void OnReflectionFinished(ReflectionFinished done)
    {
        if (done.Failure is not null)
        {
            _log.Warning(
                "The model failed to analyze a run of task type {0}, so the run was rated by its outcome alone. Reason: {1}",
                _current!.Run.TaskType,
                done.Failure
            );
        }

        Reply(_current!, done.Reflection);
        _current = null;
        StartNext();
    }

    private static void Reply(QueuedRun queued, Reflection? analysis)
    {
        var (reflection, run) = (analysis ?? OutcomeReflector.Reflect(queued.Run), queued.Run.Run);
        var withheld = queued.Run.WithheldBulletIds.Select(id => new BulletTag(id, OutcomeReflector.GetEffect(run)));
        queued.ReplyTo.Tell(new PlaybookMessages.ReflectionCompleted(reflection with { Tags = [.. reflection.Tags, .. withheld] }, run.Id, run.Audience));
    }

    private sealed record QueuedRun(FinishedRun Run, IActorRef ReplyTo);

    private sealed record ReflectionFinished(Reflection? Reflection, string? Failure);
}
