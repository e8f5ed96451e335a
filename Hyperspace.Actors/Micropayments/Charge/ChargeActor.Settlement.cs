using Akka.Actor;
using Akka.Event;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The part of the actor that submits payments to the blockchain when they are due for settlement.</summary>
internal sealed partial class ChargeActor
{
    private readonly SettlementQueue _queue = new();

    // The time at which the facilitator may have submitted each open payment.
    private readonly Dictionary<string, DateTimeOffset> _sentAt = new(StringComparer.Ordinal);

    private void CheckSettlements()
    {
        var now = _time.GetUtcNow();
        _queue.Tick();
        Settle(_state.GetDue(_options, now));
        foreach (var refunded in _state.GetAbandonedRefunds(now))
        {
            ApplyAndPersist(refunded);
        }
    }

    private void Settle(IEnumerable<ChargePayment> payments)
    {
        _queue.Add(payments.Where(payment => !_unpersistedServedIds.Contains(payment.Authorization.PaymentId)));
        while (_queue.TryStart() is { } id)
        {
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
            .AdvanceAsync(_state.Payments[id], _sentAt.TryGetValue(id, out var sentAt) ? sentAt : null)
            .PipeTo(Self, success: step => new SettlementProgress(id, step), failure: e => new SettlementProgress(id, new SettlementStep.Stalled(e.Message)));

    private void OnSettlement(SettlementProgress progress)
    {
        var id = progress.PaymentId;
        switch (progress.Step)
        {
            case SettlementStep.Sent sent:
                OnSent(id, sent);
                return;
            case SettlementStep.Stalled stalled:
                Log.Warning("On-chain settlement of a payment from {0} did not complete; will retry: {1}", _state.PayerKey, stalled.Problem);
                _queue.Postpone(id, hasFailed: true);
                break;
            case SettlementStep.Dropped:
                _queue.Postpone(id, hasFailed: true);
                ApplyAndPersist(new ChargeEvents.Retried(id));
                break;
            case SettlementStep.Observed observed when _state.Decide(id, observed.View, observed.IsExpired) is { } outcome:
                OnOutcome(id, outcome);
                break;
            default:
                // A pending transaction is not a failure. The next settlement check polls it again.
                _queue.Postpone(id, hasFailed: false);
                break;
        }

        Settle([]);
    }

    // The payment keeps its slot for one look at the chain, which follows the write of a new hash.
    private void OnSent(string id, SettlementStep.Sent sent)
    {
        _sentAt[id] = _time.GetUtcNow();
        if (sent.TransactionHash is { } hash && hash != _state.Payments[id].TransactionHash)
        {
            ApplyAndPersist(new ChargeEvents.Broadcast(id, hash));
        }
        else
        {
            Submit(id);
        }
    }

    private void OnOutcome(string id, object outcome)
    {
        if (outcome is ChargeEvents.Failed { IsDefault: true } failed)
        {
            Log.Warning("On-chain settlement of a payment from {0} failed; the amount is now owed by that payer: {1}", _state.PayerKey, failed.Reason);
        }
        else if (outcome is ChargeEvents.Failed)
        {
            Log.Warning("A payment from {0} expired before this peer could collect it. The payer is still served. Run 'hyperspace doctor'.", _state.PayerKey);
        }

        if (outcome is ChargeEvents.Settled)
        {
            _settler.Routes?.Balances.Deduct(_state.Payments[id]);
        }
        else
        {
            _settler.Routes?.Balances.Remove(_state.Payments[id]);
        }

        _queue.Complete(id);
        _sentAt.Remove(id);
        ApplyAndPersist(outcome);
    }

    private void UpdateSettlementTimer()
    {
        _settler.Routes?.SetUnsettled(_state.PayerKey, _state.Open.Count);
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
