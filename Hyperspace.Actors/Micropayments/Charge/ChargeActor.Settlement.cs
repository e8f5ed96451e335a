using Akka.Actor;
using Akka.Event;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The part of the actor that submits payments to the blockchain when they are due for settlement.</summary>
internal sealed partial class ChargeActor
{
    private void CheckSettlements()
    {
        var now = _time.GetUtcNow();
        Settle(_state.GetDue(_options, now));
        foreach (var refunded in _state.GetAbandonedRefunds(now))
        {
            ApplyAndPersist(refunded);
        }
    }

    private void Settle(IEnumerable<ChargePayment> payments)
    {
        var written = payments.Where(payment => !_unpersistedServedIds.Contains(payment.Authorization.PaymentId));
        foreach (var payment in written.OrderBy(p => p.Authorization.ValidBefore).ToList())
        {
            if (_settling.Count >= MaxSettling)
            {
                return;
            }

            var id = payment.Authorization.PaymentId;
            if (!_settling.Add(id))
            {
                continue;
            }

            if (_state.Submitted.Contains(id))
            {
                Submit(id);
            }
            else
            {
                // The submission follows the write, so that the authorization still counts as public after a restart.
                ApplyAndPersist(new ChargeEvents.Submitted(id));
            }
        }
    }

    private void Submit(string id) =>
        _settler
            .SettleAsync(_state.Payments[id])
            .PipeTo(Self, success: view => new SettlementProgress(id, view, null), failure: e => new SettlementProgress(id, null, e.Message));

    private void OnSettlement(SettlementProgress progress)
    {
        if (progress.Failure is not null)
        {
            Log.Warning("On-chain settlement of a payment from {0} did not complete; will retry: {1}", _state.PayerKey, progress.Failure);

            // The payment keeps its slot for a while. Otherwise every sale would repeat all failed requests to the node and the facilitator.
            Timers.StartSingleTimer(progress.PaymentId, new RetryAllowed(progress.PaymentId), 2 * _times.CheckInterval);
            return;
        }

        _settling.Remove(progress.PaymentId);
        if (_state.Decide(progress.PaymentId, progress.View!) is not { } evt)
        {
            // A pending transaction is not a failure. The next settlement check polls it again.
            return;
        }

        if (evt is ChargeEvents.Failed failed)
        {
            Log.Warning("On-chain settlement of a payment from {0} failed; the amount is now owed by that payer: {1}", _state.PayerKey, failed.Reason);
        }

        ApplyAndPersist(evt);
    }

    private void UpdateSettlementTimer()
    {
        if (_state.UnsettledMicro == 0)
        {
            Timers.Cancel(nameof(Tick));
        }
        else if (!Timers.IsTimerActive(nameof(Tick)))
        {
            Timers.StartPeriodicTimer(nameof(Tick), Tick.Instance, _times.CheckInterval);
        }
    }
}
