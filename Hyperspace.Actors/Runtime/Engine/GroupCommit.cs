using Akka.Actor;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// The events that an actor has applied but not yet persisted, and the replies and effects that wait for them. One batch is written while the next one fills.
/// </summary>
internal sealed class GroupCommit<TEvent>
{
    private Batch? _pending;
    private Batch? _writing;

    /// <summary>Whether all events are persisted.</summary>
    public bool IsIdle => Newest is null;

    private Batch? Newest => _pending ?? _writing;

    /// <summary>Adds an event to the next write.</summary>
    public void Add(TEvent evt)
    {
        _pending ??= new Batch();
        _pending.Events.Add(evt);
    }

    /// <summary>Runs an effect once all events so far are persisted. The effect never runs if a write fails.</summary>
    public void Defer(Action effect)
    {
        if (Newest is { } batch)
        {
            batch.Effects.Add(effect);
        }
        else
        {
            effect();
        }
    }

    /// <summary>Sends a reply once all events so far are persisted, so that no caller acts on state that a crash could undo.</summary>
    public void Reply(IActorRef caller, object reply)
    {
        Newest?.Callers.Add(caller);
        Defer(() => caller.Tell(reply));
    }

    /// <summary>Returns the events to write atomically, or null if there are none or a write is in flight.</summary>
    public List<TEvent>? BeginWrite()
    {
        if (_writing is not null)
        {
            return null;
        }

        _writing = _pending;
        _pending = null;
        return _writing?.Events;
    }

    /// <summary>Sends the replies and runs the effects of the batch that was written.</summary>
    public void EndWrite()
    {
        var written = _writing!;
        _writing = null;
        written.Effects.ForEach(effect => effect());
    }

    /// <summary>Discards all unwritten events, and sends a refusal to every waiting caller.</summary>
    public void Fail(object refusal)
    {
        _writing?.Callers.ForEach(caller => caller.Tell(refusal));
        _pending?.Callers.ForEach(caller => caller.Tell(refusal));
        _writing = null;
        _pending = null;
    }

    private sealed class Batch
    {
        public List<TEvent> Events { get; } = [];

        public List<IActorRef> Callers { get; } = [];

        public List<Action> Effects { get; } = [];
    }
}
