using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Settles due charges on chain.</summary>
internal sealed partial class ChargeActor
{
    private void CheckSettlements()
    {
        var now = _time.GetUtcNow();
        Settle(_state.Due(_options, now));
        foreach (var givenBack in _state.Abandoned(_options, now))
        {
            PersistAndReply(new ChargeDecision(givenBack, new object()), ActorRefs.Nobody);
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
                _state = _state with { Shown = _state.Shown.Add(id) };
                SubmitAsync(payment)
                    .PipeTo(Self, success: view => new SettlementProgress(id, view, null), failure: e => new SettlementProgress(id, null, e.Message));
            }
        }
    }

    /// <summary>
    /// Submits a settlement transaction and waits a limited time for it to become final. Resubmitting is safe because the intent ID is the same.
    /// </summary>
    private async Task<ChainIntentView> SubmitAsync(ChargePayment payment)
    {
        var chain = _registry.Get<ActorKeys.Chain>();
        var answer = await chain.Ask<object>(ChargeSettlement.Of(payment), _times.Submit);
        if (answer is ChainIntentView { Status: ChainIntentStatus.Pending })
        {
            answer = await chain.Ask<object>(new ChainCommands.Await(payment.IntentId, _times.Await), _times.Await + _times.Submit);
        }

        return answer is ChainIntentView view
            ? view
            : throw new InvalidOperationException(answer is Refusal refusal ? refusal.Message : $"Unexpected reply from the chain actor: {answer.GetType().Name}.");
    }

    private void OnSettlement(SettlementProgress news)
    {
        _settling.Remove(news.PaymentId);
        if (news.Failure is not null)
        {
            Log.Warning("Settlement of a charge from {0} did not complete; will retry: {1}", _state.PayerKey, news.Failure);
            return;
        }

        switch (_state.Decide(news.PaymentId, news.View!))
        {
            case null:
                // A pending transaction is not a failure. The next settlement check polls it again.
                break;
            case var happening:
                if (happening is ChargeEvents.Failed failed)
                {
                    Log.Warning("Settlement of a charge from {0} failed; the amount is now owed: {1}", _state.PayerKey, failed.Reason);
                }

                PersistAndReply(new ChargeDecision(happening, new object()), ActorRefs.Nobody);
                break;
        }
    }

    private void WatchDue()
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
