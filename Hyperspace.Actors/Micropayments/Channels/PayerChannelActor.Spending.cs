using Akka.Actor;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>The daily spending limit. An amount counts before its voucher is signed, and is credited if it is refused, unused or refunded.</content>
internal sealed partial class PayerChannelActor
{
    // Credited only after the event is persisted. A crash would otherwise repeat the event and credit the amount twice.
    private readonly Queue<(object Event, ulong Micro)> _unpersistedRefunds = new();
    private bool _isRefilling;

    protected override void OnEventApplied(object evt, PayerChannelState before)
    {
        var changeMicro = evt switch
        {
            PayerChannelEvents.Resolved => (long)(State.AcceptedMicro + State.InFlightMicro) - (long)(before.AcceptedMicro + before.InFlightMicro),

            // A payee can still claim a voucher that it refused or refunded earlier. A batch comes from reconciliation or from a close by the payee.
            PayerChannelEvents.Refunded or PayerChannelEvents.Closed or PayerChannelEvents.EarlierClosed => State.GetCommittedMicro()
                - before.GetCommittedMicro(),
            ChannelBatch => Math.Max(State.GetCommittedMicro() - before.GetCommittedMicro(), 0),
            _ => 0,
        };
        if (changeMicro < 0)
        {
            _unpersistedRefunds.Enqueue((evt, (ulong)-changeMicro));
        }
        else
        {
            _payer.Spending.Record((ulong)changeMicro);
        }
    }

    private void RegisterSpendingHandlers()
    {
        Command<RaiseRefused>(refused => Sender.Tell(refused.Refusal));
        Command<SpendingRefilled>(refilled =>
        {
            _isRefilling = false;
            if (refilled.Refusal is { } refusal && _waiting.TryPeek(out var pay, out var sender) && pay.RequestId == refilled.RequestId)
            {
                _waiting.TryTake(out _, out _);
                sender.Tell(refusal);
            }

            ProcessQueue();
        });
    }

    /// <summary>Extends the lease for the first queued payment. The payment stays in the queue, where it can still be canceled.</summary>
    private void RefillSpending(PayerChannelCommands.Pay pay)
    {
        if (!_isRefilling)
        {
            _isRefilling = true;
            _payer.Spending.RefillAsync(pay.Price.MicroUnits).PipeTo(Self, success: refusal => new SpendingRefilled(pay.RequestId, refusal));
        }
    }

    private void RefundSpending(object persisted)
    {
        if (_unpersistedRefunds.TryPeek(out var refund) && ReferenceEquals(refund.Event, persisted))
        {
            _payer.Spending.Refund(_unpersistedRefunds.Dequeue().Micro);
        }
    }

    private sealed record SpendingRefilled(string RequestId, Refusal? Refusal);

    private sealed record RaiseRefused(Refusal Refusal);
}
