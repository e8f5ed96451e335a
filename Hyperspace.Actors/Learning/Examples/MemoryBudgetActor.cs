using Akka.Actor;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Learning.Examples;

/// <summary>
/// Limits the total memory that a process uses for the learning data of all task types (see <see cref="MemoryBudget{TOwner}"/>). Each task type's actor reports
/// its memory usage. When the limit is exceeded, the data of the least recently used task type is unloaded.
/// </summary>
internal sealed class MemoryBudgetActor : HandlerActor
{
    private MemoryBudget<IActorRef> _budget;

    public MemoryBudgetActor(long limit)
    {
        _budget = MemoryBudget<IActorRef>.Empty(limit);
        Receive<MemoryUsed>(used =>
        {
            // The report crossed an eviction, and the actor will stop. Counting it again would evict others for nothing.
            if (_budget.IsEvicting(Sender))
            {
                return;
            }

            Context.Watch(Sender);
            (_budget, var evicted) = _budget.Use(Sender, used.Bytes);
            foreach (var owner in evicted)
            {
                owner.Tell(Evict.Instance);
            }
        });
        Receive<Terminated>(terminated => _budget = _budget.Free(terminated.ActorRef));
    }

    /// <summary>A message in which an actor reports that it was just used and how many bytes of memory it holds.</summary>
    public sealed record MemoryUsed(long Bytes);

    /// <summary>A message that tells an actor to release its memory by stopping.</summary>
    public sealed class Evict
    {
        /// <summary>The singleton instance.</summary>
        public static Evict Instance { get; } = new();

        private Evict() { }
    }
}
