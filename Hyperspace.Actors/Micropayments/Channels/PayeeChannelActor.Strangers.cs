using Akka.Actor;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>The daily credit allowance for strangers. Trust is checked for each payment, so it does not matter when the channel was opened.</content>
internal sealed partial class PayeeChannelActor
{
    private bool UsesStrangerCredit => !State.OnChain && _payee.Quotas.IsStranger(State.PayerPeerId.Value);

    /// <summary>Persists a decision that spends from the channel, unless a stranger's payment exceeds the allowance.</summary>
    private void Charge(object command, PayeeDecision decision)
    {
        var micro = decision.Event switch
        {
            PayeeChannelEvents.VoucherTaken taken => taken.PriceMicro,
            PayeeChannelEvents.Spent spent => spent.AmountMicro,
            PayeeChannelEvents.Metered metered => metered.AmountMicro,
            _ => 0UL,
        };
        if (micro > 0 && UsesStrangerCredit && !_payee.Quotas.StrangerCredit.TryTake(micro))
        {
            RetryAfterRefill(command, micro);
        }
        else
        {
            PersistAndReply(decision);
        }
    }

    private void AddToBalance(PayeeChannelCommands.AddToBalance add)
    {
        var decision = State.Decide(add);
        if (decision.Reply is VoucherAccepted && UsesStrangerCredit && !_payee.Quotas.StrangerCredit.Covers(add.FirstChargeMicro))
        {
            RetryAfterRefill(add, add.FirstChargeMicro);
        }
        else
        {
            PersistAndReply(decision);
        }
    }

    private void RetryAfterRefill(object command, ulong micro) =>
        _payee.Quotas.StrangerCredit.RefillAsync(micro).PipeTo(Self, Sender, success: refusal => refusal is null ? command : new CreditRefused(refusal));

    private sealed record CreditRefused(Refusal Refusal);
}
