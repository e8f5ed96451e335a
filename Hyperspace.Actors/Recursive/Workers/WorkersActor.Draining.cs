using Akka.Actor;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Workers;

/// <content>Graceful stops. A draining worker is no longer in <see cref="WorkersState.Workers"/>, so it has no slots, but its work keeps running.</content>
internal sealed partial class WorkersActor
{
    private static readonly TimeSpan ResumeTimeout = TimeSpan.FromSeconds(5);

    // The senders of each worker's drain requests. A worker without any has lost its connection.
    private readonly Dictionary<Worker, List<IActorRef>> _draining = [];

    // A program can close its handle while the peer stops, as when a machine shuts down.
    private readonly List<Worker> _stopping = [];
    private IActorRef? _stopper;
    private bool _isStopping;

    private void ReceiveDrains()
    {
        Receive<WorkerCommands.Drain>(Drain);
        Receive<DrainEnded>(EndDrain);
        Receive<WorkerCommands.DrainAll>(_ =>
        {
            _isStopping = true;
            _stopper = Sender;
            _stopping.AddRange(_state.Workers);
            _state = _state with { Workers = [] };
            StartNext();
        });
    }

    // A stopping peer keeps its programs' tools, so that calls wait for those programs after the restart.
    private bool IsOrphaned(string taskType) => _state.IsOrphaned(taskType) && !_stopping.Exists(worker => worker.TaskType == taskType);

    private void Drain(WorkerCommands.Drain drain)
    {
        var known = _state.Workers.Concat(_draining.Keys).Concat(_stopping);
        var worker = known.FirstOrDefault(w => w.ConnectionId == drain.ConnectionId && w.TokenId == drain.TokenId);
        if (worker is null)
        {
            Sender.Tell(new WorkerDrained(0));
        }
        else
        {
            _stopping.Remove(worker);
            BeginDrain(worker, drain.Timeout);
            _draining[worker].Add(Sender);
        }
    }

    private void BeginDrain(Worker worker, TimeSpan timeout)
    {
        _draining.TryAdd(worker, []);
        _state = _state with { Workers = _state.Workers.Remove(worker) };

        // The earliest deadline counts, so that a closing client need not wait for a handler that it has replaced.
        if (!Timers.IsTimerActive((worker, timeout)))
        {
            Timers.StartSingleTimer((worker, timeout), new DrainEnded(worker), timeout);
        }

        StartNext();
    }

    // A proxy or a follower can restart between a healthy program and the leader, so calls wait briefly for their program.
    private void OnConnectionLost(IActorRef agent)
    {
        var worker = _state.Workers.Concat(_draining.Keys).FirstOrDefault(w => w.Agent.Equals(agent));
        if (worker is not null && WorkerQueues.HoldsCalls(worker.TaskType) && GetWork(worker).Any())
        {
            BeginDrain(worker, ResumeTimeout);
        }
        else
        {
            OnAgentDisconnected(agent);
        }
    }

    /// <summary>Moves the running calls of a lost connection to its successor. The calls that the program never received wait for any agent.</summary>
    private void Resume(IActorRef agent, WorkerCommands.Serve serve)
    {
        var lost = _state
            .Workers.Concat(_draining.Keys)
            .FirstOrDefault(w => (w.ConnectionId, w.TokenId, w.TaskType) == (serve.Resumes, serve.TokenId, serve.TaskType));
        foreach (var id in serve.Running)
        {
            if (_state.Find(id, serve.TokenId) is { Agent: not null } call && call.Request.TaskType == serve.TaskType)
            {
                _state = _state.WithWork(call with { Agent = agent });
            }
            else
            {
                agent.Tell(new TaskCanceled(id));
            }
        }

        _state = lost is null ? _state : _state.RemoveAgent(lost.Agent);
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

        var unfinished = GetWork(ended.Worker).ToList();
        unfinished.ForEach(work => ended.Worker.Agent.Tell(new TaskCanceled(work.Id)));

        // From here on, the worker leaves like a serving one.
        _state = _state.AddWorker(ended.Worker);
        var taskTypes = OnAgentDisconnected(ended.Worker.Agent);
        if (waiters.Count > 0)
        {
            // A program that has closed its offer must no longer find the tool.
            var withdrawn = Task.WhenAll(taskTypes.Select(WithdrawAsync));
            waiters.ForEach(waiter => withdrawn.PipeTo(waiter, Self, () => new WorkerDrained(unfinished.Count)));
        }
    }

    private IEnumerable<Work> GetWork(Worker worker) => _state.WorkItems.Values.Where(work => worker.Agent.Equals(work.Agent));

    private sealed record DrainEnded(Worker Worker);
}
