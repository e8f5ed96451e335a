using System.Globalization;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Credit without an escrow. The amount that this peer owes a payer is read from its own channel to that payer and netted.</content>
internal sealed partial class ChannelListActor
{
    private void RegisterCreditHandlers()
    {
        Command<AmountOwedLoaded>(owed =>
        {
            var payer = owed.Admit.PayerPeerId;
            CommitAndReply(_state.Decide(owed.Admit, GetDefaultLimit(payer), owed.Micro, _quotas.IsStranger(payer)), owed.Admit.ChannelId.Value);
        });
        Command<CreditCommands.Get>(get => ReplyWithCredits(get.Counterparty));
        Command<CreditCommands.ListCreditors>(_ => Sender.Tell(new Counterparties([.. _state.GetPossibleCreditors()])));
        Command<CreditCommands.GetAvailable>(get => GetAvailableCreditAsync(_state, get).PipeTo(Sender, Self, failure: ToTimeoutRefusal));
        Command<CreditCommands.SetLimit>(set => Commit(_state.Decide(set), () => ReplyWithCredits(set.Counterparty)));
        Command<CreditCommands.RecordPayment>(record =>
        {
            var (moved, refusal) = _state.Decide(record);
            if (refusal is not null)
            {
                Sender.Tell(refusal);
            }
            else
            {
                Commit(moved, () =>
                {
                    // The allowance limits the day's new debt, so a payment makes room again.
                    if (moved is { IsReceived: true } && _quotas.IsStranger(moved.Counterparty))
                    {
                        _quotas.StrangerCredit.Refund(moved.Amount.MicroUnits);
                    }

                    UpdateExternalDifference(record.Counterparty, record.Amount.Currency);
                    ReplyWithCredits(record.Counterparty);
                });
            }
        });
    }

    private static Refusal ToTimeoutRefusal(Exception e) => new(ErrorCodes.Timeout, $"A payment channel did not respond. Try again. Details: {e.Message}");

    private ulong GetDefaultLimit(string payer)
    {
        if (!_quotas.IsStranger(payer))
        {
            return _limitMicro;
        }

        if (_quotas.StrangerCredit.Limit == 0)
        {
            return 0;
        }

        return Math.Clamp(_quotas.StrangerCredit.Limit * ChannelLimits.StrangerDebtDays, ChannelLimits.MinStrangerDebtMicro, Amount.MaxMicroUnits);
    }

    /// <summary>Returns the rest of today's credit allowance if the counterparty is a stranger, or null otherwise.</summary>
    public static async Task<ulong?> GetStrangerAllowanceAsync(string counterparty, DailyQuotas quotas, IReadOnlyActorRegistry registry)
    {
        if (!quotas.IsStranger(counterparty))
        {
            return null;
        }

        var usage = await registry.Get<ActorKeys.Quotas>().AskEntityAsync<QuotaUsage>(new QuotaCommands.Get(), ChannelLimits.AskTimeout);

        // Strangers' payments are refused while the quota cannot be read.
        return usage.Value?.StrangerCredit is { } credit ? credit.Limit - Math.Min(credit.Used, credit.Limit) : 0;
    }

    private void Admit(ChannelListCommands.AdmitPayee admit)
    {
        if (admit.Deposit.IsZero)
        {
            CommitAndReply(_state.Decide(admit, GetDefaultLimit(admit.PayerPeerId), isStranger: _quotas.IsStranger(admit.PayerPeerId)), admit.ChannelId.Value);
        }
        else
        {
            GetAmountOwedAsync(_state, admit.PayerPeerId, admit.Deposit.Currency)
                .PipeTo(Self, Sender, success: micro => new AmountOwedLoaded(admit, micro), failure: _ => new AmountOwedLoaded(admit, 0));
        }
    }

    private void ReplyWithCredits(string counterparty) => GetCreditsAsync(_state, counterparty).PipeTo(Sender, Self, failure: ToTimeoutRefusal);

    private async Task<AvailableCredit> GetAvailableCreditAsync(ChannelListState state, CreditCommands.GetAvailable get)
    {
        var room = state.GetNetCredit(
            get.PayerPeerId,
            get.Currency,
            GetDefaultLimit(get.PayerPeerId),
            await GetAmountOwedAsync(state, get.PayerPeerId, get.Currency)
        );
        return new AvailableCredit(room.LimitMicro, (ulong)Int128.Min(room.AvailableMicro, Amount.MaxMicroUnits));
    }

    private async Task<PeerCredits> GetCreditsAsync(ChannelListState state, string counterparty)
    {
        var open = await QueryAllAsync<PayeeChannelView>(
            _registry.Get<ActorKeys.PayeeChannels>(),
            state.GetOpenChannels(counterparty).Select(id => new PayeeChannelCommands.Get(id, null))
        );
        var allowanceMicro = await GetStrangerAllowanceAsync(counterparty, _quotas, _registry);
        var credits = new List<CreditView>();
        foreach (var currency in state.GetCurrencies(counterparty))
        {
            var room = state.GetNetCredit(counterparty, currency, GetDefaultLimit(counterparty), await GetAmountOwedAsync(state, counterparty, currency));
            var unspentDeposits = open.Where(c => !c.OnChain && c.Deposit.Currency == currency)
                .Aggregate((Int128)0, (sum, c) => sum + (c.Deposit - c.Spent).MicroUnits);
            var credit = new NetCredit(room.LimitMicro, room.PositionMicro - unspentDeposits);
            credits.Add(
                new CreditView(
                    counterparty,
                    Units(credit.LimitMicro),
                    Units(credit.UsedMicro),
                    Units(Int128.Min(credit.AvailableMicro, allowanceMicro ?? credit.AvailableMicro)),
                    Units(unspentDeposits),
                    Units(credit.PositionMicro)
                )
            );

            LedgerAmount Units(Int128 micro) => new(micro.ToString(CultureInfo.InvariantCulture), currency.Code);
        }

        return new PeerCredits(credits);
    }

    /// <summary>
    /// Returns how much this peer owes a counterparty, in micro-units. Two peers can pay each other in both directions. The amount owed is the total of this
    /// peer's payments to the counterparty that were made on credit, without an escrow.
    /// </summary>
    private async Task<ulong> GetAmountOwedAsync(ChannelListState state, string payer, Currency currency)
    {
        var key = new ChannelKey(payer, currency);
        if (!state.PayerKeys.Contains(key))
        {
            return 0;
        }

        var reply = await _registry.Get<ActorKeys.PayerChannels>().AskAsync<object>(new PayerChannelCommands.GetHistory(key), ChannelLimits.AskTimeout);
        if (reply is not PayerChannelHistory history)
        {
            return 0;
        }

        return history.Channels.Where(c => !c.OnChain).Aggregate(0UL, (sum, c) => sum + (c.Phase == ChannelPhase.Closed ? c.Settled : c.Accepted).MicroUnits);
    }

    /// <summary>A message with a request to admit an incoming channel, and the amount that this peer owes the channel's payer.</summary>
    private sealed record AmountOwedLoaded(ChannelListCommands.AdmitPayee Admit, ulong Micro);
}
