using Akka.Actor;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Tracks streaming calls that are paused until the payer sends more vouchers. An instance belongs to a single actor.</summary>
/// <param name="timers">The owning actor's timer scheduler.</param>
internal sealed class BalanceWaiters(ITimerScheduler timers)
{
    private readonly Dictionary<long, (MeteringCommands.AwaitBalance Wait, IActorRef ReplyTo)> _waiting = [];
    private long _next;

    /// <summary>The number of waiting streams.</summary>
    public int Count => _waiting.Count;

    /// <summary>Adds a waiting stream and starts its timer. The actor receives <see cref="WaitTimedOut"/> when the timer expires.</summary>
    public void Add(MeteringCommands.AwaitBalance wait, IActorRef replyTo)
    {
        var id = _next++;
        _waiting.Add(id, (wait, replyTo));
        timers.StartSingleTimer((nameof(BalanceWaiters), id), new WaitTimedOut(id), wait.Timeout);
    }

    /// <summary>Calls <paramref name="getReply"/> for each waiting stream. If it returns a reply, sends the reply and removes the stream.</summary>
    public void ReplyToReady(Func<MeteringCommands.AwaitBalance, object?> getReply)
    {
        foreach (var (id, (wait, replyTo)) in _waiting.ToList())
        {
            if (getReply(wait) is { } reply)
            {
                timers.Cancel((nameof(BalanceWaiters), id));
                _waiting.Remove(id);
                replyTo.Tell(reply);
            }
        }
    }

    /// <summary>Replies to a stream whose wait timed out, unless the stream has already received a reply.</summary>
    public void Expire(WaitTimedOut timedOut, Func<MeteringCommands.AwaitBalance, object> getReply)
    {
        if (_waiting.Remove(timedOut.Id, out var waiter))
        {
            waiter.ReplyTo.Tell(getReply(waiter.Wait));
        }
    }

    /// <summary>Forwards the requests of all waiting streams to the shard region, so that the next instance of the channel actor handles them.</summary>
    public void ForwardTo(IActorRef region)
    {
        foreach (var (wait, replyTo) in _waiting.Values)
        {
            region.Tell(wait, replyTo);
        }

        _waiting.Clear();
    }

    /// <summary>A timer message indicating that a stream's wait for vouchers timed out.</summary>
    public sealed record WaitTimedOut(long Id) : INoSerializationVerificationNeeded;
}
