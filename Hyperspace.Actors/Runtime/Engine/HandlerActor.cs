using Akka.Actor;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// An actor that registers its message handlers in the constructor with <see cref="Receive{T}"/>. Each message goes to the first matching handler. This class
/// replaces Akka's <see cref="ReceiveActor"/>, which compiles the handlers of each actor type at run time. That compilation took a tenth of a peer's startup
/// time. An actor without a handler for <see cref="HealthProbe"/> reports that it is healthy.
/// </summary>
public abstract class HandlerActor : UntypedActor
{
    private MessageHandlers _handlers = new();

    /// <inheritdoc/>
    protected sealed override void OnReceive(object message)
    {
        if (_handlers.Handle(message))
        {
            return;
        }

        if (message is HealthProbe)
        {
            Sender.Tell(new HealthProbeResult());
        }
        else
        {
            Unhandled(message);
        }
    }

    /// <summary>Registers <paramref name="handler"/> for messages of a type.</summary>
    protected void Receive<T>(Action<T> handler) => _handlers.Add(handler);

    /// <summary>Registers <paramref name="handler"/> for all messages that no earlier handler matches.</summary>
    protected void ReceiveAny(Action<object> handler) => _handlers.Add(handler);

    /// <summary>Replaces all handlers with those that <paramref name="configure"/> registers.</summary>
    protected void Become(Action configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        _handlers = new MessageHandlers();
        configure();
    }
}

/// <summary>A list of message handlers that are matched by type in the order they were added.</summary>
internal sealed class MessageHandlers
{
    private readonly List<Func<object, bool>> _handlers = [];

    /// <summary>Adds a handler for messages of a type.</summary>
    public void Add<T>(Action<T> handler) =>
        _handlers.Add(message =>
        {
            if (message is not T known)
            {
                return false;
            }

            handler(known);
            return true;
        });

    /// <summary>Passes a message to the first matching handler. Returns false if no handler matches.</summary>
    public bool Handle(object message)
    {
        foreach (var handler in _handlers)
        {
            if (handler(message))
            {
                return true;
            }
        }

        return false;
    }
}

/// <summary>Creates actor props from factory delegates.</summary>
public static class ActorProps
{
    /// <summary>Creates props that call <paramref name="factory"/> each time the actor is started or restarted.</summary>
    public static Props Create<TActor>(Func<TActor> factory)
        where TActor : ActorBase => Props.CreateBy(new Producer<TActor>(factory));

    private sealed class Producer<TActor>(Func<TActor> factory) : IIndirectActorProducer
        where TActor : ActorBase
    {
        public Type ActorType => typeof(TActor);

        public ActorBase Produce() => factory();

        public void Release(ActorBase actor) { }
    }
}
