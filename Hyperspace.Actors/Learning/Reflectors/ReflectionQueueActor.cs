using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Models;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>
/// Analyzes the finished local runs of one task type, and replies with new playbook lessons and ratings of existing ones. Runs are analyzed one at a time on a
/// background task. A run goes unanalyzed if the analysis fails, if the actor stops, or if the run is dropped as the oldest in a full queue. Such a run rates
/// no lessons: its outcome alone does not show which lesson helped.
/// </summary>
internal sealed class ReflectionQueueActor : HandlerActor
{
    /// <summary>The maximum number of queued runs.</summary>
    public const int MaxQueueLength = 16;

    private readonly IRunReflector? _reflector;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly Queue<QueuedRun> _queue = new();
    private readonly CancellationTokenSource _stopped = new();
    private QueuedRun? _current;
    private long _skippedCount;

    /// <param name="reflector">The model, or null if none is configured.</param>
    public ReflectionQueueActor(IRunReflector? reflector)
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
        if (_reflector is null)
        {
            Reply(new QueuedRun(finished, Sender), null);
            return;
        }

        _queue.Enqueue(new QueuedRun(finished, Sender));
        if (_queue.Count > MaxQueueLength)
        {
            Reply(_queue.Dequeue(), null);
            _skippedCount++;
            if (long.IsPow2(_skippedCount))
            {
                _log.Warning(
                    "Runs of task type {0} arrive faster than the model can analyze them. So far, {1} runs were not analyzed.",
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
            return new ReflectionFinished(await Task.Run(() => _reflector!.ReflectAsync(finished, stopped), stopped).ConfigureAwait(false), null);
        }
        catch (Exception e)
        {
            // Catch everything: a model can fail in unforeseen ways, and no failure may block the queue.
            return new ReflectionFinished(null, ModelHttp.DescribeFailure(e));
        }
    }

    private void OnReflectionFinished(ReflectionFinished done)
    {
        if (done.Failure is not null)
        {
            _log.Warning("The model failed to analyze a run of task type {0}, so the run rates no lessons. Reason: {1}", _current!.Run.TaskType, done.Failure);
        }

        Reply(_current!, done.Reflection);
        _current = null;
        StartNext();
    }

    private static void Reply(QueuedRun queued, Reflection? analysis) =>
        queued.ReplyTo.Tell(new PlaybookMessages.ReflectionCompleted(analysis ?? Reflection.Empty, queued.Run.Run.Id, queued.Run.Run.Audience));

    private sealed record QueuedRun(FinishedRun Run, IActorRef ReplyTo);

    private sealed record ReflectionFinished(Reflection? Reflection, string? Failure);
}
