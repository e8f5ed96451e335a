using Akka.Actor;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Streams that stand still until vouchers come; belongs to one actor.</summary>
/// <param name="timers">The actor's.</param>
internal sealed class BalanceWaiters(ITimerScheduler timers)
{
    private readonly Dictionary<long, (MeteringCommands.AwaitBalance Wait, IActorRef ReplyTo)> _waiting = [];
    private long _next;

    /// <summary>How many wait.</summary>
    public int Count => _waiting.Count;

    /// <summary>Keeps one waiting until its time is up; the actor is then told <see cref="Overdue"/>.</summary>
    public void Add(MeteringCommands.AwaitBalance wait, IActorRef replyTo)
    {
        var id = _next++;
        _waiting.Add(id, (wait, replyTo));
        timers.StartSingleTimer((nameof(BalanceWaiters), id), new Overdue(id), wait.Timeout);
    }

    /// <summary>Answers those for whom there is an answer now.</summary>
    public void Answer(Func<MeteringCommands.AwaitBalance, object?> answerTo)
    {
        foreach (var (id, (wait, replyTo)) in _waiting.ToList())
        {
            if (answerTo(wait) is { } answer)
            {
                timers.Cancel((nameof(BalanceWaiters), id));
                _waiting.Remove(id);
                replyTo.Tell(answer);
            }
        }
    }

    /// <summary>Answers one whose time is up, unless it was answered.</summary>
    public void Expire(Overdue overdue, Func<MeteringCommands.AwaitBalance, object> answerTo)
    {
        if (_waiting.Remove(overdue.Id, out var late))
        {
            late.ReplyTo.Tell(answerTo(late.Wait));
        }
    }

    /// <summary>Has all wait where their channel is next.</summary>
    public void HandTo(IActorRef region)
    {
        foreach (var (wait, replyTo) in _waiting.Values)
        {
            region.Tell(wait, replyTo);
        }

        _waiting.Clear();
    }

    /// <summary>A waiter's time is up.</summary>
    public sealed record Overdue(long Id) : INoSerializationVerificationNeeded;
}
