using System.Collections.Immutable;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>The limit on all escrow deposits together. A reservation only grows until its channel closes, so that payments need no events here.</content>
internal sealed partial record ChannelListState
{
    /// <summary>The upper bound of the unspent deposits with each payee, in micro-units.</summary>
    public ImmutableDictionary<ChannelKey, ulong> Deposits { get; init; } = ImmutableDictionary<ChannelKey, ulong>.Empty;

    /// <summary>The deposits that may still leave the wallet, in micro-units. Not persisted, because the payer channels report them periodically.</summary>
    private ImmutableDictionary<ChannelKey, ulong> PendingDeposits { get; init; } = ImmutableDictionary<ChannelKey, ulong>.Empty;

    /// <summary>
    /// Reserves the largest deposit that the total deposit limit and the wallet's balance allow. Returns the reservation as a report, or a refusal.
    /// Beyond a total of <paramref name="aheadLimitMicro"/>, a deposit covers only the payment that waits for it.
    /// </summary>
    public (DepositCommands.Report? Granted, Refusal? Refusal) Decide(DepositCommands.Reserve reserve, ulong limitMicro, ulong aheadLimitMicro = ulong.MaxValue)
    {
        var reserved = SumOthers(Deposits) + reserve.UnspentMicro;
        var room = limitMicro - Math.Min(reserved, limitMicro);
        var balance = reserve.BalanceMicro - Math.Min(SumOthers(PendingDeposits), reserve.BalanceMicro);
        var wanted = Math.Min(reserve.MaxMicro, Math.Max(reserve.MinMicro, aheadLimitMicro - Math.Min(reserved, aheadLimitMicro)));
        var amount = Math.Min(wanted, Math.Min(room, balance));
        if (amount >= reserve.MinMicro)
        {
            return (new DepositCommands.Report(reserve.ChannelKey, reserve.UnspentMicro + amount, amount), null);
        }

        return balance < reserve.MinMicro
            ? (null, DepositPlanner.InsufficientFunds(balance, reserve.MinMicro))
            : (
                null,
                new Refusal(
                    ErrorCodes.PaymentOverDeposit,
                    $"Deposits use {Amount.MicroUsdc(reserved)} of this peer's limit of {Amount.MicroUsdc(limitMicro)}. "
                        + "Close a channel with 'hyperspace channel close', or raise --deposit-total."
                )
            );

        ulong SumOthers(ImmutableDictionary<ChannelKey, ulong> amounts) =>
            amounts.Remove(reserve.ChannelKey).Values.Aggregate(0UL, (sum, micro) => Math.Min(sum + micro, Amount.MaxMicroUnits));
    }

    /// <summary>Returns the event that raises or ends a reservation, or null if the reservation is unchanged.</summary>
    public ChannelListEvents.DepositReserved? Decide(DepositCommands.Report report) =>
        report.UnspentMicro > Deposits.GetValueOrDefault(report.ChannelKey) || (report.UnspentMicro == 0 && Deposits.ContainsKey(report.ChannelKey))
            ? new ChannelListEvents.DepositReserved(report.ChannelKey, report.UnspentMicro)
            : null;

    /// <summary>Returns the state after recording the pending deposit that a channel reported.</summary>
    public ChannelListState WithPending(DepositCommands.Report report) =>
        this with
        {
            PendingDeposits = SetOrRemove(PendingDeposits, report.ChannelKey, report.PendingMicro),
        };

    private static ImmutableDictionary<ChannelKey, ulong> SetOrRemove(ImmutableDictionary<ChannelKey, ulong> amounts, ChannelKey key, ulong micro) =>
        micro == 0 ? amounts.Remove(key) : amounts.SetItem(key, micro);
}
