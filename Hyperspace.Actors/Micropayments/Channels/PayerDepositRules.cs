using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Actors.Micropayments.Channels.PayerChannelState;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The next step in reclaiming the deposit of a channel that is no longer used.</summary>
internal enum ReclaimStep
{
    Wait,
    StartWithdrawal,
    FinishWithdrawal,
    End,
}

/// <summary>An automatic deposit that the limits allow.</summary>
/// <param name="Terms">The terms of the channel to open or top up.</param>
/// <param name="FromMicro">The channel's deposit when the plan was made, or 0 for a new channel.</param>
/// <param name="AmountMicro">The amount to add.</param>
/// <param name="AwaitsConfirmations">Whether the deposit is final only after further blocks.</param>
internal sealed record DepositPlan(ChannelTerms Terms, ulong FromMicro, ulong AmountMicro, bool AwaitsConfirmations = false);

/// <summary>Decides how a payer opens, tops up and closes a channel. Only the escrow's state ends a funded channel. Times are in Unix seconds.</summary>
internal static class PayerDepositRules
{
    /// <summary>Returns whether the channel has made no progress for the specified time.</summary>
    public static bool IsIdleFor(this PayerChannelState state, TimeSpan time, ulong now) => state.IdleSince > 0 && now > state.IdleSince + time.TotalSeconds;

    /// <summary>
    /// Returns the unspent and pending deposits to report to the channel list. A fully spent deposit counts as one micro-unit, because its channel must
    /// still be closed.
    /// </summary>
    public static DepositCommands.Report ToDepositReport(this PayerChannelState state)
    {
        var topUp = state.Funded && state.ToppingUpMicro > 0 ? state.ToppingUpMicro - state.DepositMicro : 0;
        var unspent = state
            .ReplacedChannels.Where(used => used.Funded)
            .Aggregate(state.UnspentMicro + topUp, (sum, used) => sum + used.DepositMicro - Math.Min(used.AcceptedMicro, used.DepositMicro));
        return new(
            state.ChannelKey,
            state.HasDeposit ? Math.Max(unspent, 1) : 0,
            state is { Funded: true, IsOpen: false } or { IsFunding: true } ? state.DepositMicro : topUp
        );
    }

    /// <summary>Returns the event that starts a deposit, or null if the channel has changed since the plan was made.</summary>
    public static object? Decide(this PayerChannelState state, DepositPlan plan, ulong validBefore)
    {
        if (state.IsClosing || state.ToppingUpMicro > 0)
        {
            return null;
        }

        if (plan.FromMicro == 0 && !state.Funded && state.InFlight.IsEmpty)
        {
            var terms = new ChannelTerms(plan.Terms) { DepositMicro = plan.AmountMicro };
            return new PayerChannelEvents.Proposed(state.Payee, terms, Funded: true, validBefore);
        }

        var isUnchanged = plan.Terms.Equals(state.Terms) && plan.FromMicro == state.DepositMicro;
        return isUnchanged ? new PayerChannelEvents.TopUpBegun(state.DepositMicro + plan.AmountMicro, validBefore) : null;
    }

    /// <summary>Returns the maximum unspent balance with one seller, for payments of a price.</summary>
    public static ulong GetSellerLimitMicro(this PeerOptions options, ulong priceMicro) =>
        options.Deposits.PerSellerMicro ?? Math.Max(priceMicro, options.DailyLimitMicro / ChannelLimits.SellersPerDailyLimit);

    /// <summary>Returns the unspent balance that an automatic deposit aims for. It starts at a multiple of the price and grows with use.</summary>
    /// <param name="state">The channel.</param>
    /// <param name="priceMicro">The price of the payment that needs the deposit.</param>
    /// <param name="isStream">Whether the payment is one of a stream's vouchers.</param>
    /// <param name="limitMicro">The result of <see cref="GetSellerLimitMicro"/>.</param>
    /// <param name="waitingMicro">The sum of the payments that wait behind this one.</param>
    public static ulong GetTargetMicro(this PayerChannelState state, ulong priceMicro, bool isStream, ulong limitMicro, ulong waitingMicro = 0)
    {
        var ahead = priceMicro * (isStream ? ChannelLimits.VouchersPerDeposit : ChannelLimits.CallsPerDeposit);
        var initial = Math.Max(ahead, ChannelLimits.MinRelayedMicro);
        return Math.Min(Math.Max(initial, (state.AcceptedMicro + state.InFlightMicro + waitingMicro) * ChannelLimits.DepositGrowth), limitMicro);
    }

    /// <summary>Returns whether half of an escrow deposit is used, or the rest does not cover a price, and a top-up is worth a transaction.</summary>
    public static bool IsRunningLow(this PayerChannelState state, ulong priceMicro, bool isStream, ulong limitMicro) =>
        state is { Funded: true, IsOpen: true, IsClosing: false, ToppingUpMicro: 0 }
        && priceMicro > 0
        && state.UnspentMicro < Math.Max(priceMicro, Math.Min(state.DepositMicro, limitMicro) / 2)
        && state.UnspentMicro + ChannelLimits.MinRelayedMicro <= state.GetTargetMicro(priceMicro, isStream, limitMicro);

    /// <summary>Returns the events that open a proposed funded channel on credit, with the same deposit still to be made.</summary>
    public static ChannelBatch DecideStartOnCredit(this PayerChannelState state) =>
        new([
            new PayerChannelEvents.Proposed(state.Payee, state.Terms!),
            new PayerChannelEvents.Confirmed(),
            new PayerChannelEvents.TopUpBegun(state.DepositMicro, state.ValidBefore),
        ]);

    /// <summary>Decides how an attempt to open or top up ends. Without an event, the attempt must be repeated.</summary>
    /// <param name="state">The channel.</param>
    /// <param name="deposit">The result in the escrow, or null for credit.</param>
    /// <param name="response">The payee's response, or the reason why there is none.</param>
    /// <param name="isOverdue">Whether the payee has had enough time to acknowledge a deposit.</param>
    public static (object? Event, Refusal? Refusal) DecideDeposited(
        this PayerChannelState state,
        EscrowResult? deposit,
        Reply<ChannelReply> response,
        bool isOverdue
    )
    {
        var reply = response.Value;
        var hash = deposit?.TransactionHash;
        var isTopUp = state is { IsOpen: true, IsFunding: false };
        object done = state.IsOpen ? new PayerChannelEvents.TopUpEnded(state.ToppingUpMicro, hash, state.IsFunding) : new PayerChannelEvents.Confirmed(hash);
        object undone = state.IsOpen ? new PayerChannelEvents.TopUpEnded(state.DepositMicro) : new PayerChannelEvents.Withdrawn();
        if (deposit is { Refusal: { } pending, IsFailed: false })
        {
            return (null, pending);
        }

        if (deposit?.Refusal is { } unfunded)
        {
            // A channel that started on credit closes, and its vouchers remain a debt.
            return (state.IsFunding ? ThenClose(undone) : undone, unfunded);
        }

        if (reply?.Standing is { } standing && state.IsAcknowledged(standing, isTopUp))
        {
            return (done, null);
        }

        var code = reply is null ? ErrorCodes.PeerUnreachable : ErrorCodes.ChannelRefused;
        var reason = PayerMachine.Truncate(reply?.RefusedMessage ?? response.Refusal!.Message);
        if (deposit is not null)
        {
            var isFinal = isOverdue || (isTopUp ? reply?.RefusedCode == ErrorCodes.ChannelNotFound : reply?.Standing is not null);
            var text = "The deposit is in the escrow, but the payee has not accepted it. Nothing was paid. This peer retries, and then reclaims the deposit.";
            return (isFinal ? ThenClose(done) : null, new Refusal(code, $"{text} {reason}"));
        }

        return (reply is null ? null : undone, new Refusal(code, DescribeCreditFailure(isTopUp, wasReached: reply is not null, reason)));

        static ChannelBatch ThenClose(object evt) => new([evt, new PayerChannelEvents.ClosingBegun()]);
    }

    private static bool IsAcknowledged(this PayerChannelState state, ChannelStanding standing, bool isTopUp) =>
        standing.Known && (isTopUp ? standing.DepositMicro >= state.ToppingUpMicro : standing.Open);

    private static string DescribeCreditFailure(bool isTopUp, bool wasReached, string reason)
    {
        var (action, remedy) = isTopUp ? ("increase the deposit", "The request will be retried automatically") : ("open a channel", "Try again");
        return wasReached
            ? $"The payee refused to {action}. Nothing was signed. Reason: {reason}"
            : $"Could not reach the payee to {action}. Nothing was signed. {remedy}. Reason: {reason}";
    }

    /// <summary>Returns the next step for the <see cref="PayerChannelState.Reclaimable"/> channel.</summary>
    /// <param name="state">The channel.</param>
    /// <param name="escrow">The channel's confirmed state, or null if the escrow has no record of it.</param>
    /// <param name="closeTimeout">The time that the payee has to close the channel cooperatively.</param>
    /// <param name="now">The local time.</param>
    public static ReclaimStep DecideReclaim(this PayerChannelState state, EscrowChannel? escrow, TimeSpan closeTimeout, ulong now)
    {
        var terms = state.Reclaimable!.Terms;
        var isBatch = terms.Domain == (uint)ChannelDomain.Batch;
        var isReplaced = !terms.Equals(state.Terms);
        var delay = GetWithdrawDelaySeconds(terms);
        if (escrow is null)
        {
            // A complete withdrawal empties the batch escrow's record. Before a withdrawal is possible, an empty record comes from a faulty node.
            var isWithdrawn = isBatch && (state.IsWithdrawalMatured || isReplaced || state.IsIdleFor(TimeSpan.FromSeconds((long)delay), now));
            return isWithdrawn ? ReclaimStep.End : ReclaimStep.Wait;
        }

        if (escrow.Finalized || (isBatch && escrow.Deposit == escrow.Settled))
        {
            return ReclaimStep.End;
        }

        if (escrow.CloseRequestedAt > 0)
        {
            return escrow.BlockTime >= escrow.CloseRequestedAt + delay ? ReclaimStep.FinishWithdrawal : ReclaimStep.Wait;
        }

        return isReplaced || state.IsIdleFor(closeTimeout, now) ? ReclaimStep.StartWithdrawal : ReclaimStep.Wait;
    }

    private static ulong GetWithdrawDelaySeconds(ChannelTerms terms) =>
        terms.Domain == (uint)ChannelDomain.Batch ? terms.WithdrawDelaySeconds : (ulong)EscrowCalls.CloseGraceSeconds;

    /// <summary>Returns the events that end the reclaimed channel. An unresolved voucher counts as paid if the payee claimed it.</summary>
    public static ChannelBatch DecideReclaimed(this PayerChannelState state, EscrowChannel? escrow, string? transactionHash)
    {
        var channel = state.Reclaimable!;
        var deposit = Math.Max(channel.DepositMicro, (ulong)UInt128.Min(escrow?.Deposit ?? 0, Amount.MaxMicroUnits));
        var settled = (ulong)UInt128.Min(escrow?.Settled ?? 0, deposit);
        if (!channel.Terms.Equals(state.Terms))
        {
            settled = Math.Min(settled, channel.DepositMicro);
            return new([
                new PayerChannelEvents.EarlierClosed(EscrowTarget.FromTerms(channel.Terms).Id, settled, channel.DepositMicro - settled, transactionHash),
            ]);
        }

        // A journal from a backup can lack a top-up.
        List<object> events = deposit > state.DepositMicro ? [new PayerChannelEvents.TopUpEnded(deposit)] : [];
        var unexplained = settled - Math.Min(state.AcceptedMicro, settled);
        foreach (var voucher in state.InFlight.Values.OrderBy(voucher => voucher.CumulativeMicro))
        {
            var cost = Math.Min(voucher.PriceMicro, unexplained);
            unexplained -= cost;
            events.Add(new PayerChannelEvents.Resolved(voucher.RequestId, cost > 0, CostMicro: cost < voucher.PriceMicro ? cost : 0));
        }

        return new([.. events, new PayerChannelEvents.Closed(settled, deposit - settled, transactionHash)]);
    }

    /// <summary>Validates the payee's terms for a new channel. Returns a refusal, or the event that proposes the channel.</summary>
    public static (PayerChannelEvents.Proposed? Event, Refusal? Refusal) Decide(
        this PayerChannelState state,
        PayerChannelCommands.Open open,
        PaymentTerms terms,
        IdentityBinding binding,
        ReadOnlySpan<byte> payer,
        ReadOnlySpan<byte> random,
        PeerCredit? credit = null
    )
    {
        var (limitMicro, availableMicro) = credit is null
            ? (terms.MaxCreditMicro, state.EstimateAvailableCredit(terms))
            : (credit.LimitMicro, credit.RoomMicro);
        if ((state.ValidateOpen(open) ?? OfferedTerms.ValidateTerms(terms) ?? OfferedTerms.ValidateBinding(state.Payee, terms, binding)) is { } refusal)
        {
            return (null, refusal);
        }

        if (terms.Currency != open.Deposit.Currency.Code)
        {
            return (null, new Refusal(ErrorCodes.ChannelRefused, $"The payee accepts {terms.Currency}, not {open.Deposit.Currency}."));
        }

        if (open.ChainId is { } chain && chain != terms.ChainId)
        {
            return (null, new Refusal(ErrorCodes.ChannelRefused, $"The payee does not accept payments on chain {chain}."));
        }

        if (open.ChainId is null && open.Deposit.MicroUnits > availableMicro)
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.PaymentOverDeposit,
                    $"Insufficient credit with the payee: only {state.ToAmount(availableMicro)} is available, out of a credit limit of "
                        + $"{state.ToAmount(limitMicro)}. Open the channel with a smaller budget, or fund it with an on-chain deposit."
                )
            );
        }

        return open.ChainId is null
            ? (new(state.Payee, OfferedTerms.CreateTerms(state.ChannelKey, terms, payer, random, open.Deposit.MicroUnits), TokenId: open.TokenId), null)
            : (new(state.Payee, CreateFundedTerms(state.ChannelKey, terms, payer, random, open.Deposit.MicroUnits), Funded: true), null);
    }

    /// <summary>Returns a refusal if a channel cannot be opened now, or null if it can.</summary>
    public static Refusal? ValidateOpen(this PayerChannelState state, PayerChannelCommands.Open open)
    {
        if (state.ValidateKey(open.ChannelKey, open.Deposit.Currency) is { } refusal)
        {
            return refusal;
        }

        if (open.Deposit.IsZero)
        {
            return new Refusal(ErrorCodes.InvalidAmount, "The channel's budget must be greater than zero.");
        }

        if (state.IsOpen)
        {
            return new Refusal(ErrorCodes.Conflict, $"Channel {state.ToView().ChannelId} to this payee is already open. Use it, top it up, or close it first.");
        }

        if (state.Funded)
        {
            return state.FundingInProgress;
        }

        if (!state.InFlight.IsEmpty)
        {
            return new Refusal(ErrorCodes.Conflict, "A payment is opening a channel to this payee. List the channels again shortly.");
        }

        if (state.Contradictions > MaxContradictions)
        {
            return new Refusal(
                ErrorCodes.ChannelRefused,
                "This payee has repeatedly reported a voucher as rejected and later counted it as paid. "
                    + "This peer will sign no more vouchers for the payee. Use another provider."
            );
        }

        return null;
    }

    /// <summary>Creates the terms of a channel in the escrow that a payee offers. The terms are not validated.</summary>
    public static ChannelTerms CreateFundedTerms(ChannelKey key, PaymentTerms offer, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> random, ulong depositMicro)
    {
        var terms = OfferedTerms.CreateTerms(key, offer, payer, random, depositMicro);
        terms.Domain = offer.Domain;
        terms.Receiver = offer.Receiver;
        terms.WithdrawDelaySeconds = offer.WithdrawDelaySeconds;
        terms.AuthorizedSigner = offer.Domain == (uint)ChannelDomain.Batch ? terms.Payer : terms.AuthorizedSigner;
        return terms;
    }

    /// <summary>
    /// Decides whether to start a top-up. Returns either the event to persist or a refusal. Returns neither if the deposit is already high enough or the same
    /// top-up is in progress.
    /// </summary>
    public static (PayerChannelEvents.TopUpBegun? Event, Refusal? Refusal) Decide(this PayerChannelState state, PayerChannelCommands.TopUp topUp)
    {
        if (!state.IsOpenChannel(topUp.ChannelId) || state.IsClosing)
        {
            return (null, NotOpen);
        }

        if (topUp.DepositMicro > Amount.MaxMicroUnits)
        {
            return (null, new Refusal(ErrorCodes.InvalidAmount, "The deposit exceeds the maximum amount."));
        }

        if (topUp.ExpectedDepositMicro is { } from && state.ToppingUpMicro == 0 && from != state.DepositMicro)
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.Conflict,
                    $"Another top-up has already increased the deposit to {state.ToAmount(state.DepositMicro)}. If that deposit is not enough, top up again."
                )
            );
        }

        if (state.ToppingUpMicro > 0 && (topUp.ExpectedDepositMicro is not null || state.ToppingUpMicro != topUp.DepositMicro))
        {
            return (
                null,
                new Refusal(ErrorCodes.Conflict, $"A top-up to {state.ToAmount(state.ToppingUpMicro)} is already in progress. Wait for it to complete.")
            );
        }

        var isNeeded = topUp.DepositMicro > state.DepositMicro && state.ToppingUpMicro == 0;
        return (isNeeded ? new PayerChannelEvents.TopUpBegun(topUp.DepositMicro) : null, null);
    }

    /// <summary>
    /// Decides whether to start closing the channel. Returns the event to persist or a refusal. Both are null if the channel is already closing.
    /// </summary>
    public static (PayerChannelEvents.ClosingBegun? Event, Refusal? Refusal) Decide(this PayerChannelState state, PayerChannelCommands.Close close)
    {
        if (!state.IsOpenChannel(close.ChannelId))
        {
            return (null, NotOpen);
        }

        if (state.ToppingUpMicro > 0)
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.Conflict,
                    $"A top-up to {state.ToAmount(state.ToppingUpMicro)} is in progress. Close the channel after the top-up completes."
                )
            );
        }

        return (state.IsClosing ? null : new PayerChannelEvents.ClosingBegun(), null);
    }

    /// <summary>Finds a channel that has been replaced by a newer one but is not closed yet. Returns null if no such channel has the specified ID.</summary>
    public static EarlierChannel? FindReplaced(this PayerChannelState state, ChannelId channelId) =>
        state.EarlierChannels.Where((used, index) => state.IsReplaced(index) && ChannelIds.ToId(ChannelIds.Compute(used.Terms)) == channelId).FirstOrDefault();

    /// <summary>
    /// Returns the event that marks an earlier channel as closed, after a new channel has replaced it. Returns null unless the payee reports the earlier
    /// channel as closed with a valid settled amount.
    /// </summary>
    public static PayerChannelEvents.EarlierClosed? DecideClosed(EarlierChannel replaced, ChannelStanding standing) =>
        replaced.IsValidClose(standing)
            ? new PayerChannelEvents.EarlierClosed(
                ChannelIds.ToId(ChannelIds.Compute(replaced.Terms)),
                standing.SettledMicro,
                replaced.DepositMicro - standing.SettledMicro
            )
            : null;

    /// <summary>
    /// Returns the event that marks the current channel as closed. Returns null if the payee does not report the channel as closed, or reports an invalid
    /// settled amount.
    /// </summary>
    public static PayerChannelEvents.Closed? DecideClosed(this PayerChannelState state, ChannelStanding standing) =>
        state.Terms is not null && state.CurrentChannel.IsValidClose(standing)
            ? new PayerChannelEvents.Closed(standing.SettledMicro, state.DepositMicro - standing.SettledMicro)
            : null;

    /// <summary>Returns whether the current channel is open. If an ID is specified, the channel must also have that ID.</summary>
    public static bool IsOpenChannel(this PayerChannelState state, ChannelId? channelId) =>
        state.IsOpen && state.Terms is not null && (channelId is null || channelId == ChannelIds.ToId(ChannelIds.Compute(state.Terms)));
}
