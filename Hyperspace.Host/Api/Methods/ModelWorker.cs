using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Serves a queue with a model. When its client leaves, it finishes the running tasks first, because their requests are paid for.</summary>
internal sealed class ModelWorker : HandlerActor
{
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromDays(1);

    private readonly Dictionary<string, CancellationTokenSource> _running = [];
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly ModelAnswers _answers;
    private CancellationTokenRegistration _closing;

    public ModelWorker(
        IActorRef workers,
        WorkerCommands.Serve serve,
        ModelAnswers answers,
        TaskCompletionSource<WorkerRegistered> served,
        CancellationToken closed
    )
    {
        _answers = answers;
        var self = Self;
        Receive<WorkerRegistered>(registered =>
        {
            served.TrySetResult(registered);
            _closing = closed.Register(() =>
            {
                answers.Model.Close();
                workers.Tell(new WorkerCommands.Drain(serve.ConnectionId, DrainTimeout, TokenId: null), self);
            });
        });
        Receive<Refusal>(refusal =>
        {
            served.TrySetException(JsonRpcException.FromRefusal(refusal));
            Context.Stop(Self);
        });
        Receive<TaskAssigned>(Start);
        Receive<TaskCanceled>(canceled => _running.GetValueOrDefault(canceled.WorkId)?.Cancel());
        Receive<WorkerCommands.Complete>(complete =>
        {
            _running.Remove(complete.WorkId, out var stop);
            stop?.Dispose();
            workers.Tell(complete, ActorRefs.Nobody);
        });
        Receive<WorkerDrained>(_ => Context.Stop(Self));
        workers.Tell(serve);
    }

    protected override void PostStop()
    {
        _closing.Dispose();
        foreach (var stop in _running.Values)
        {
            stop.Cancel();
        }

        _answers.Model.Dispose();
    }

    private void Start(TaskAssigned task)
    {
        var stop = new CancellationTokenSource();
        if (_running.TryAdd(task.WorkId, stop))
        {
            Task.Run(() => _answers.AnswerAsync(task, stop.Token)).PipeTo(Self, failure: e => Fail(task, e));
        }
    }

    private WorkerCommands.Complete Fail(TaskAssigned task, Exception e)
    {
        if (e is not OperationCanceledException)
        {
            _log.Error(e, "A model could not answer {0}.", task.WorkId);
        }

        var error = e is OperationCanceledException ? "The model's job was stopped." : "The model's worker failed. The details are in the peer's log.";
        return new(task.WorkId, Output: null, error) { IsRejected = true };
    }
}
