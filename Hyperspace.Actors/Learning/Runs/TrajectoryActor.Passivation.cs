using Akka.Actor;
using Akka.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Stops the actor when it is idle, or when other task types need its memory (ADR-0026).</summary>
internal sealed partial class TrajectoryActor
{
    // The memory of an actor without runs.
    private const long BaseMemoryBytes = 64 * 1024;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private long _reportedBytes;
    private bool _isPassivating;
    private bool _isStopping;

    private long EstimatedBytes => BaseMemoryBytes + _state.EstimatedBytes + _attempts.EstimatedBytes;

    private void RegisterPassivationHandlers()
    {
        Receive<MemoryBudgetActor.Evict>(_ => Passivate());
        Receive<StopEntity>(_ =>
        {
            _isStopping = true;
            StopWhenDone();
        });
    }

    /// <summary>Handles a local request. Unlike gossip, a request keeps the task type in memory.</summary>
    private void ReceiveRequest<T>(Action<T> handle) =>
        Receive<T>(request =>
        {
            handle(request);
            ReportUse();
        });

    private void ReportUse()
    {
        Timers.StartSingleTimer(nameof(IdleTimeout), MemoryBudgetActor.Evict.Instance, IdleTimeout);
        ReportMemory();
    }

    // A report counts as a use, so other peers' runs cause one only if they add much memory.
    private void ReportGrowth()
    {
        if (EstimatedBytes > _reportedBytes + (_reportedBytes / 8))
        {
            ReportMemory();
        }
    }

    private void ReportMemory()
    {
        if (!_isPassivating)
        {
            _reportedBytes = EstimatedBytes;
            _memoryBudget.Tell(new MemoryBudgetActor.MemoryUsed(_reportedBytes));
        }
    }

    private void Passivate()
    {
        _isPassivating = true;
        Context.Parent.Tell(new Passivate(StopEntity.Instance));
    }

    private void StopWhenDone()
    {
        if (_isStopping && _inFlightCount <= 0)
        {
            Context.Stop(Self);
        }
    }
}
