using Hyperspace.Actors.Micropayments.Channels;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <summary>
/// Models one side of a channel as its actor runs it. Events are applied immediately and written in batches, and replies that depend on them are sent after the
/// write. A crash discards unwritten events and their replies.
/// </summary>
internal sealed class Side<TState>(TState first, Func<TState, object, TState> apply)
{
    private readonly TState _first = first;
    private readonly List<object> _pending = [];
    private readonly List<(Action Then, Action? Crashed)> _after = [];

    public TState State { get; private set; } = first;

    public List<object> Journal { get; } = [];

    public void Commit(object? evt, Action then, Action? crashed = null)
    {
        CommitLater(evt);
        if (_pending.Count == 0)
        {
            then();
        }
        else
        {
            _after.Add((then, crashed));
        }
    }

    public void CommitLater(object? evt)
    {
        if (evt is not null)
        {
            State = apply(State, evt);
            _pending.Add(evt);
        }
    }

    public void Write()
    {
        if (_pending.Count == 0)
        {
            return;
        }

        Journal.Add(_pending.Count == 1 ? _pending[0] : new ChannelBatch([.. _pending]));
        _pending.Clear();
        List<Action> after = [.. _after.Select(callback => callback.Then)];
        _after.Clear();
        after.ForEach(then => then());
    }

    public void Crash()
    {
        _pending.Clear();
        _after.ForEach(callback => callback.Crashed?.Invoke());
        _after.Clear();
        State = Journal.Aggregate(_first, apply);
    }
}
