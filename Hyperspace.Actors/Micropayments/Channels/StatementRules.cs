using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Decides how a payee's journal catches up with the payer's. A channel's charges and refunds only grow, and the payee records each one first. A
/// higher total at the payer therefore means that the payee has lost events.
/// </summary>
internal static class StatementRules
{
    // Leaves room for later refunds, whose total must remain a valid amount.
    private const ulong MaxRefundsMicro = Amount.MaxMicroUnits / 2;

    /// <summary>Returns the channels to state, oldest first, with only the payments that are final. The chain settles earlier funded channels.</summary>
    public static List<EarlierChannel> GetStatedChannels(this PayerChannelState state)
    {
        var channels = state is { IsOpen: true, IsFunding: false } ? state.EarlierChannels.Add(state.CurrentChannel) : state.EarlierChannels;
        return
        [
            .. channels
                .Select(state.KeepFinalPayments)
                .Where((channel, index) => index == state.EarlierChannels.Count || channel is { Funded: false, Vouchers: > 0 }),
        ];
    }

    /// <summary>Returns the claims for a payer's latest refunds, which a payee that has lost them decides like any other claim.</summary>
    public static IEnumerable<ChannelQuery> RepeatRefundClaims(this PayerChannelState state) =>
        from request in state.Requests.OldestFirst.Where(request => request.Value.RefundedMicro > 0).TakeLast(ChannelLimits.MaxRequestsQueried)
        let terms = state.GetTerms(request.Key)
        where terms is not null
        let query = state.CreateStatusQuery(terms, request.Key)
        let keptMicro = request.Value.CostMicro
        select keptMicro > 0 ? new ChannelQuery(query) { ReceivedMicro = keptMicro } : query;

    /// <summary>Decides whether a payee raises its totals to the payer's. A refund counts only against the charges that are recovered with it.</summary>
    public static PayeeDecision Decide(this PayeeChannelState state, PayeeChannelCommands.Reconcile statement)
    {
        if (state.Terms is null || statement.PayerId != state.PayerPeerId)
        {
            return PayeeChannelState.NotFound();
        }

        var voucher = statement.Spent;
        var charged = voucher.CumulativeMicro + statement.CallRefundsMicro;
        var refunds = Math.Max(state.CallRefundsMicro, statement.CallRefundsMicro);
        var isInRange = voucher.CumulativeMicro <= state.DepositMicro && statement.CallRefundsMicro <= MaxRefundsMicro;
        var addsCharges = charged > state.ChargedMicro && charged >= state.SpentMicro + refunds;
        if (state.Phase != ChannelPhase.Open || !isInRange || !addsCharges || state.Validate(voucher, requestId: null) is not null)
        {
            return new PayeeDecision(null, state.ToView());
        }

        var recovered = new PayeeChannelEvents.Recovered(charged - refunds, refunds, voucher.CumulativeMicro, voucher.Signature);
        return new PayeeDecision(recovered, state.Apply(recovered).ToView());
    }

    /// <summary>Returns whether a payee lacks stated charges or refunds. Calls in flight cannot cause this.</summary>
    public static bool IsAheadOf(this ChannelStatement statement, ChannelStanding payee) =>
        statement.Spent.CumulativeMicro != payee.SpentMicro && (statement.CompareCharges(payee) > 0 || statement.CallRefundsMicro > payee.CallRefundsMicro);

    /// <summary>Compares the payer's total charges with the payee's, before refunds.</summary>
    public static int CompareCharges(this ChannelStatement statement, ChannelStanding payee) =>
        (statement.Spent.CumulativeMicro + statement.CallRefundsMicro).CompareTo(payee.SpentMicro + payee.CallRefundsMicro);

    /// <summary>Returns both sides' amounts spent on a channel.</summary>
    public static LedgerDifference ToDifference(this ChannelStatement statement, ChannelStanding payee, string counterparty, Currency currency, bool isPayer) =>
        new(
            counterparty,
            currency,
            isPayer,
            ChannelIds.ToId(statement.Spent.ChannelId.Span),
            long.CreateSaturating(statement.Spent.CumulativeMicro),
            long.CreateSaturating(payee.SpentMicro)
        );

    private static EarlierChannel KeepFinalPayments(this PayerChannelState state, EarlierChannel channel, int index)
    {
        if (channel.IsClosed)
        {
            // The final amount already deducts the refunds that never reached the payer.
            var missedMicro = PayeeChannelState.Subtract(channel.AcceptedMicro, channel.SettledMicro);
            return channel with { AcceptedMicro = channel.SettledMicro, CallRefundsMicro = channel.CallRefundsMicro + missedMicro };
        }

        var pendingMicro = state.AwaitedRefunds.Keys.Sum(id =>
            state.Requests.TryGet(id, out var paid) && paid.ChannelIndex == index ? (long)paid.CostMicro : 0
        );
        return channel with { AcceptedMicro = Math.Min(PayeeChannelState.Subtract(channel.AcceptedMicro, (ulong)pendingMicro), channel.SignedMicro) };
    }
}
