using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Models;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>
/// Reflects on the finished local runs of one task type, one at a time on a background task, and replies with each reflection. A run is rated by its outcome
/// alone if it is the oldest in an overflowing queue, if the reflector fails, or if the actor stops first. Every run therefore credits its bullets.
/// </summary>
internal sealed class ReflectorActor : HandlerActor
{
    /// <summary>The maximum number of queued runs.</summary>
    public const int MaxWaiting = 16;

    private readonly IRunReflector _reflector;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly Queue<Waiting> _waiting = new();
    private readonly CancellationTokenSource _stopped = new();
    private Waiting? _reflecting;
    private long _notReflected;

    public ReflectorActor(IRunReflector reflector)
    {
        _reflector = reflector;
        Receive<FinishedRun>(OnFinished);
        Receive<Done>(OnDone);
        Receive<StopEntity>(_ =>
        {
            IEnumerable<Waiting> left = _reflecting is null ? _waiting : _waiting.Prepend(_reflecting);
            foreach (var run in left)
            {
                Answer(run, null);
            }

            Context.Stop(Self);
        });
    }

    protected override void PostStop()
    {
        _stopped.Cancel();
        _stopped.Dispose();
    }

    private void OnFinished(FinishedRun finished)
    {
        _waiting.Enqueue(new Waiting(finished, Sender));
        if (_waiting.Count > MaxWaiting)
        {
            Answer(_waiting.Dequeue(), null);
            _notReflected++;
            if (long.IsPow2(_notReflected))
            {
                _log.Warning("Reflection queue overflow for task type {0}: the reflector is too slow, and {1} runs so far were rated by their outcome alone.", finished.TaskType, _notReflected);
            }
        }

        Next();
    }

    private void Next()
    {
        if (_reflecting is null && _waiting.TryDequeue(out _reflecting))
        {
            ReflectAsync(_reflecting.Run).PipeTo(Self, Self);
        }
    }

    private async Task<Done> ReflectAsync(FinishedRun finished)
    {
        var stopped = _stopped.Token;
        try
        {
            return new Done(await Task.Run(() => _reflector.ReflectAsync(finished, stopped), stopped).ConfigureAwait(false), null);
        }
        catch (Exception e)
        {
            // Catch everything: a model can fail in unforeseen ways, and no failure may prevent a run from crediting its bullets.
            return new Done(null, ModelHttp.ReasonOf(e));
        }
    }

    private void OnDone(Done done)
    {
        if (done.Failure is not null)
        {
            _log.Warning("Model reflection failed for a run of task type {0}: {1}. The run was rated by its outcome alone.", _reflecting!.Run.TaskType, done.Failure);
        }

        Answer(_reflecting!, done.Reflection);
        _reflecting = null;
        Next();
    }

    private static void Answer(Waiting waiting, Reflection? reflection) =>
        waiting.ReplyTo.Tell(new PlaybookMessages.Reflected(reflection ?? OutcomeReflector.Reflect(waiting.Run), waiting.Run.Run.Id));

    private sealed record Waiting(FinishedRun Run, IActorRef ReplyTo);

    private sealed record Done(Reflection? Reflection, string? Failure);
}
