using Akka.Actor;
using Akka.Cluster.Sharding;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// The single-process equivalent of a shard region. An entity starts when the first message for its id arrives. To stop, an entity sends
/// <see cref="Passivate"/>, and the region responds with the stop message that the entity specified. Messages that arrive while the entity is stopping are
/// buffered and delivered after the entity starts again.
/// </summary>
internal sealed class EntityRegion(Func<string, Props> entityProps, Func<object, string?> getEntityId) : UntypedActor
{
    /// <summary>The prefix of every region's actor name.</summary>
    public const string NamePrefix = "entities-";

    // The same buffer size as Akka's shard regions.
    private const int MaxBufferedMessages = 100_000;

    // Keyed by name, because a stopped entity is removed from the children before the Terminated message arrives.
    private readonly Dictionary<string, Queue<(object Message, IActorRef Sender)>> _stopping = new(StringComparer.Ordinal);
    private IActorRef? _stopAllSender;
    private int _bufferedCount;

    /// <summary>
    /// A message that tells the region to stop all entities, as in a shard handoff. The region replies with <see cref="Akka.Done"/> when they have stopped.
    /// </summary>
    public sealed record StopAll;

    protected override SupervisorStrategy SupervisorStrategy() => new ReportingStrategy(Akka.Actor.SupervisorStrategy.DefaultDecider.Decide);

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case Passivate passivate:
                Stop(Sender, passivate.StopMessage);
                break;
            case Terminated terminated:
                OnStopped(terminated.ActorRef.Path.Name);
                break;
            case StopAll:
                _stopAllSender = Sender;
                foreach (var entity in Context.GetChildren().ToList())
                {
                    Stop(entity, StopEntity.Instance);
                }

                ReplyIfAllStopped();
                break;
            case ShardRegion.StartEntity start when _stopAllSender is null:
                Deliver(start.EntityId, message: null, Sender);
                break;
            // A region with a single entity lets that entity answer.
            case HealthProbe when getEntityId(message) is null:
                Sender.Tell(new HealthProbeResult());
                break;
            default:
                if (getEntityId(message) is not { Length: > 0 } id)
                {
                    Unhandled(message);
                }
                else if (_stopAllSender is null)
                {
                    Deliver(id, message, Sender);
                }
                else
                {
                    Context.System.DeadLetters.Tell(message, Sender);
                }

                break;
        }
    }

    /// <summary>Delivers a message to its entity, starting the entity if necessary. A null message only starts the entity.</summary>
    private void Deliver(string id, object? message, IActorRef sender)
    {
        var name = Uri.EscapeDataString(id);
        if (!_stopping.TryGetValue(name, out var buffered))
        {
            var entity = Context.Child(name);
            if (entity.IsNobody())
            {
                entity = Context.ActorOf(entityProps(id), name);
            }

            if (message is not null)
            {
                entity.Tell(message, sender);
            }
        }
        else if (message is not null && _bufferedCount < MaxBufferedMessages)
        {
            buffered.Enqueue((message, sender));
            _bufferedCount++;
        }
        else if (message is not null)
        {
            Context.System.DeadLetters.Tell(message, sender);
        }
    }

    private void Stop(IActorRef entity, object stopMessage)
    {
        if (_stopping.TryAdd(entity.Path.Name, new Queue<(object, IActorRef)>()))
        {
            Context.Watch(entity);
            entity.Tell(stopMessage, Self);
        }
    }

    private void OnStopped(string name)
    {
        if (!_stopping.Remove(name, out var buffered))
        {
            return;
        }

        _bufferedCount -= buffered.Count;
        while (buffered.TryDequeue(out var next))
        {
            if (_stopAllSender is null)
            {
                Deliver(Uri.UnescapeDataString(name), next.Message, next.Sender);
            }
            else
            {
                Context.System.DeadLetters.Tell(next.Message, next.Sender);
            }
        }

        ReplyIfAllStopped();
    }

    private void ReplyIfAllStopped()
    {
        if (_stopping.Count == 0)
        {
            _stopAllSender?.Tell(Akka.Done.Instance);
        }
    }
}
