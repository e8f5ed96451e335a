using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The part of the actor that submits payments to the blockchain when they are due for settlement.</summary>
internal sealed partial class ChargeActor
{
    private void CheckSettlements()
    {
        var now = _time.GetUtcNow();
        Settle(_state.GetDue(_options, now));
        foreach (var refunded in _state.GetAbandonedRefunds(_options, now))
        {
            PersistAndReply(new ChargeDecision(refunded, new object()), ActorRefs.Nobody);
        }
    }

    private void Settle(IEnumerable<ChargePayment> payments)
    {
        foreach (var payment in payments.Where(p => !_unwritten.Contains(p.Authorization.PaymentId)).OrderBy(p => p.Authorization.ValidBefore).ToList())
        {
            if (_settling.Count >= MaxSettling)
            {
                return;
            }

            var id = payment.Authorization.PaymentId;
            if (_settling.Add(id))
            {
                _state = _state with { Submitted = _state.Submitted.Add(id) };
                SubmitAsync(payment)
                    .PipeTo(Self, success: view => new SettlementProgress(id, view, null), failure: e => new SettlementProgress(id, null, e.Message));
            }
        }
    }

    /// <summary>
    /// Submits a settlement transaction and waits a limited time for it to become final. Calling this method again is safe, because the transaction is
    /// requested under the same ID.
    /// </summary>
    private async Task<ChainIntentView> SubmitAsync(ChargePayment payment)
    {
        var chain = _registry.Get<ActorKeys.Chain>();
        var reply = await chain.Ask<object>(ChargeTransactionBuilder.CreateIntent(payment), _times.SubmitTimeout);
        if (reply is ChainIntentView { Status: ChainIntentStatus.Pending })
        {
            reply = await chain.Ask<object>(
                new ChainCommands.Await(payment.IntentId, _times.ConfirmationTimeout),
                _times.ConfirmationTimeout + _times.SubmitTimeout
            );
        }

        return reply is ChainIntentView view
            ? view
            : throw new InvalidOperationException(
                reply is Refusal refusal ? refusal.Message : $"Unexpected reply from the chain actor: {reply.GetType().Name}."
            );
    }

    private void OnSettlement(SettlementProgress progress)
    {
        _settling.Remove(progress.PaymentId);
        if (progress.Failure is not null)
        {
            Log.Warning("On-chain settlement of a payment from {0} did not complete; will retry: {1}", _state.PayerKey, progress.Failure);
            return;
        }

        switch (_state.Decide(progress.PaymentId, progress.View!))
        {
            case null:
                // A pending transaction is not a failure. The next settlement check polls it again.
                break;
            case var evt:
                if (evt is ChargeEvents.Failed failed)
                {
                    Log.Warning("On-chain settlement of a payment from {0} failed; the amount is now owed by that payer: {1}", _state.PayerKey, failed.Reason);
                }

                PersistAndReply(new ChargeDecision(evt, new object()), ActorRefs.Nobody);
                break;
        }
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
