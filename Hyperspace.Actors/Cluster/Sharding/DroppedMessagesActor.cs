using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// Gives a region back what it drops when it hands a shard over. Akka drops what came in that moment to keep messages in order; here each caller waits for
/// its answer before it sends what depends on it.
/// </summary>
internal sealed class DroppedMessagesActor : HandlerActor
{
    /// <param name="region">The region of this process.</param>
    /// <param name="idOf">Has an id for the messages of this region only.</param>
    public DroppedMessagesActor(IActorRef region, Func<object, string?> idOf)
    {
        Receive<DeadLetter>(letter => Resend(letter.Message as Dropped));
        Receive<Dropped>(Resend);

        // Not what is dropped because a buffer is full.
        void Resend(Dropped? dropped)
        {
            if (dropped is not null && dropped.Reason.Contains("handoff", StringComparison.OrdinalIgnoreCase) && idOf(dropped.Message) is not null)
            {
                region.Tell(dropped.Message, dropped.Sender);
            }
        }
    }

    protected override void PreStart()
    {
        Context.System.EventStream.Subscribe(Self, typeof(DeadLetter));
        Context.System.EventStream.Subscribe(Self, typeof(Dropped));
    }
}
