using System.Diagnostics.CodeAnalysis;
using Akka.Actor;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// A FIFO queue of payments that are waiting for earlier vouchers to be confirmed. The queue holds at most <see cref="ChannelLimits.MaxWaiting"/> payments.
/// </summary>
internal sealed class PaymentQueue(TimeProvider time, TimeSpan maxWait)
{
    private readonly LinkedList<(PayerChannelCommands.Pay Pay, IActorRef Sender, long Since)> _payments = new();

    public int Count => _payments.Count;

    public bool TryAdd(PayerChannelCommands.Pay pay, IActorRef sender)
    {
        // Ignore duplicates: a caller resends its payment when a process that may have received it has stopped.
        if (!sender.IsNobody() && _payments.Any(waiting => waiting.Pay.RequestId == pay.RequestId && waiting.Sender.Equals(sender)))
        {
            return true;
        }

        if (_payments.Count >= ChannelLimits.MaxWaiting)
        {
            return false;
        }

        _payments.AddLast((pay, sender, time.GetTimestamp()));
        return true;
    }

    public bool TryPeek([NotNullWhen(true)] out PayerChannelCommands.Pay? pay, [NotNullWhen(true)] out IActorRef? sender)
    {
        (pay, sender) = _payments.First is { } first ? (first.Value.Pay, first.Value.Sender) : default;
        return pay is not null && sender is not null;
    }

    public bool TryTake([NotNullWhen(true)] out PayerChannelCommands.Pay? pay, [NotNullWhen(true)] out IActorRef? sender)
    {
        if (!TryPeek(out pay, out sender))
        {
            return false;
        }

        _payments.RemoveFirst();
        return true;
    }

    /// <summary>Removes and returns the payments that have exceeded the maximum wait time.</summary>
    public IReadOnlyList<(PayerChannelCommands.Pay Pay, IActorRef Sender)> TakeExpired()
    {
        var expired = new List<(PayerChannelCommands.Pay, IActorRef)>();
        while (_payments.First is { } first && time.GetElapsedTime(first.Value.Since) > maxWait)
        {
            expired.Add((first.Value.Pay, first.Value.Sender));
            _payments.RemoveFirst();
        }

        return expired;
    }

    /// <summary>Removes all queued payments for a request and returns their senders.</summary>
    public IReadOnlyList<IActorRef> Remove(string requestId)
    {
        var senders = new List<IActorRef>();
        for (var node = _payments.First; node is not null; )
        {
            var next = node.Next;
            if (node.Value.Pay.RequestId == requestId)
            {
                senders.Add(node.Value.Sender);
                _payments.Remove(node);
            }

            node = next;
        }

        return senders;
    }
}
