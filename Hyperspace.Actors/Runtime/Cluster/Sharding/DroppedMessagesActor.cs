using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>
/// Resends the messages that a shard region drops during a shard handoff. Akka drops them to preserve message order. Resending is safe here because each caller
/// waits for a reply before it sends a dependent message.
/// </summary>
internal sealed class DroppedMessagesActor : HandlerActor
{
    /// <param name="region">The shard region in this process.</param>
    /// <param name="getEntityId">Returns the entity id for messages of this region, and null for all other messages.</param>
    public DroppedMessagesActor(IActorRef region, Func<object, string?> getEntityId)
    {
        Receive<DeadLetter>(letter => Resend(letter.Message as Dropped));
        Receive<Dropped>(Resend);

        // A message that was dropped because a buffer was full has a recipient, and is not resent.
        void Resend(Dropped? dropped)
        {
            if (dropped is not null && dropped.Recipient.IsNobody() && getEntityId(dropped.Message) is not null)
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
