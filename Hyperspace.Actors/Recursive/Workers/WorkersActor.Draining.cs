using Akka.Actor;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Workers;

/// <content>Graceful stops. A draining worker is no longer in <see cref="WorkersState.Workers"/>, so it has no slots, but its work keeps running.</content>
internal sealed partial class WorkersActor
{
    private readonly Dictionary<Worker, List<IActorRef>> _draining = [];

    // A program can close its handle while the peer stops, as when a machine shuts down.
    private readonly List<Worker> _stopping = [];
    private IActorRef? _stopper;

    private void ReceiveDrains()
    {
        Receive<WorkerCommands.Drain>(Drain);
        Receive<DrainEnded>(EndDrain);
        Receive<WorkerCommands.DrainAll>(_ =>
        {
            _stopper = Sender;
            _stopping.AddRange(_state.Workers);
            _state = _state with { Workers = [] };
            StartNext();
        });
    }

    private void Drain(WorkerCommands.Drain drain)
    {
        var known = _state.Workers.Concat(_draining.Keys).Concat(_stopping);
        var worker = known.FirstOrDefault(w => w.ConnectionId == drain.ConnectionId && w.TokenId == drain.TokenId);
        if (worker is null)
        {
            Sender.Tell(new WorkerDrained(0));
            return;
        }

        // The earliest deadline counts, so that a closing client need not wait for a handler that it has replaced.
        if (!Timers.IsTimerActive(drain))
        {
            Timers.StartSingleTimer(drain, new DrainEnded(worker), drain.Timeout);
        }

        if (_draining.TryGetValue(worker, out var waiters))
        {
            waiters.Add(Sender);
        }
        else
        {
            _draining.Add(worker, [Sender]);
            _state = _state with { Workers = _state.Workers.Remove(worker) };
            StartNext();
        }
    }

    private void CheckDrains()
    {
        foreach (var worker in _draining.Keys.Where(worker => !GetWork(worker).Any()))
        {
            Self.Tell(new DrainEnded(worker));
        }

        if (_stopper is not null && _state.WorkItems.Values.All(work => work.Agent is null))
        {
            _stopper.Tell(new WorkerDrained(0));
            _stopper = null;
        }
    }

    private void EndDrain(DrainEnded ended)
    {
        if (!_draining.Remove(ended.Worker, out var waiters))
        {
            return;
        }

        Timers.ActiveTimers.OfType<WorkerCommands.Drain>().Where(drain => drain.ConnectionId == ended.Worker.ConnectionId).ToList().ForEach(Timers.Cancel);
        var unfinished = GetWork(ended.Worker).ToList();
        unfinished.ForEach(work => ended.Worker.Agent.Tell(new TaskCanceled(work.Id)));

        // From here on, the worker leaves like a serving one.
        _state = _state.AddWorker(ended.Worker);
        OnAgentDisconnected(ended.Worker.Agent).ForEach(WithdrawTaskType);
        waiters.ForEach(waiter => waiter.Tell(new WorkerDrained(unfinished.Count)));
    }

    private IEnumerable<Work> GetWork(Worker worker) => _state.WorkItems.Values.Where(work => worker.Agent.Equals(work.Agent));

    private sealed record DrainEnded(Worker Worker);
}
