using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Actors.Micropayments.Channels.PayerChannelState;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Decides how a payer's journal catches up with the payee's records: refunds, and payments that a restored backup lacks.</summary>
internal static class PayerRecoveryRules
{
    private const string RecoveredMemo = "recovered from the payee: missing from the restored backup";
    private const string UnderreportedMemo = "correction: the payee charged more than this peer had recorded";

    /// <summary>
    /// Validates a payee's refund and returns the event to persist. Returns null if the refund exceeds the call's cost or was already applied. Also returns
    /// null if the call was not paid over this channel or an earlier one.
    /// </summary>
    /// <param name="state">The channel.</param>
    /// <param name="refund">The parsed refund. The caller has verified that the payee signed it for this peer.</param>
    /// <param name="record">The signed refund record.</param>
    /// <param name="sessionId">The session that paid for the call, if any.</param>
    /// <param name="totalMicro">The total that the payee has refunded on that channel, or null if the payee did not report it.</param>
    public static PayerChannelEvents.Refunded? Decide(
        this PayerChannelState state,
        CallRefund refund,
        ByteString record,
        SessionId? sessionId,
        ulong? totalMicro = null
    )
    {
        if (
            !state.Requests.TryGet(refund.RequestId, out var failed)
            || !state.MayBeRefunded(refund.RequestId)
            || refund.Currency != state.Currency.Code
            || state.GetTerms(failed) is not { } terms
        )
        {
            return null;
        }

        var id = ChannelIds.Compute(terms);
        var earlier = failed.ChannelIndex < state.EarlierChannels.Count ? state.EarlierChannels[failed.ChannelIndex] : null;
        var accepted = earlier?.AcceptedMicro ?? state.AcceptedMicro;
        var refunded = earlier?.CallRefundsMicro ?? state.CallRefundsMicro;

        // The refund may already be included in a total that reconciliation recovered.
        var amount =
            totalMicro is { } total && state.HasRecoveredRefunds ? Math.Min(refund.AmountMicro, total - Math.Min(refunded, total)) : refund.AmountMicro;
        if (amount > 0 && amount <= accepted && refund.AmountMicro <= failed.CostMicro && refund.ChannelId.Span.SequenceEqual(id))
        {
            return new PayerChannelEvents.Refunded(refund.RequestId, amount, record, sessionId, state.IsEarlier(failed) ? ChannelIds.ToId(id) : null);
        }

        return null;
    }

    /// <summary>Returns the recent sessions after a payment. A session is dropped once all of its calls must have ended.</summary>
    public static ImmutableDictionary<SessionId, ulong> TrackSession(this PayerChannelState state, SessionId? sessionId, PayerChannelEvents.Resolved paid)
    {
        var sessions = state.RecentSessions;

        // After a crash, the task list resumes each task, which loads its session.
        if (
            sessionId is not { } session
            || TaskCommands.FindOwner(session) is not null
            || paid is not { Accepted: true, At: > 0 }
            || sessions.GetValueOrDefault(session) == paid.At
        )
        {
            return sessions;
        }

        var maxAge = (ulong)(ToolCommands.DefaultTimeout + ToolCommands.RetryWindow).TotalSeconds;
        sessions = sessions.RemoveRange(sessions.Where(last => last.Value + maxAge < paid.At).Select(last => last.Key)).SetItem(session, paid.At);
        return sessions.Count > ChannelLimits.MaxLostCalls ? sessions.Remove(sessions.MinBy(last => last.Value).Key) : sessions;
    }

    /// <summary>Returns whether a request was paid and has not been refunded.</summary>
    public static bool MayBeRefunded(this PayerChannelState state, string requestId) =>
        state.Requests.TryGet(requestId, out var paid) && paid is { Accepted: true, RefundedMicro: 0, CostMicro: > 0 };

    /// <summary>Returns whether this peer has claimed a request's refund, and the payee has neither granted nor denied it.</summary>
    public static bool HasOpenClaim(this PayerChannelState state, string requestId) =>
        state.Abandoned.Contains(requestId) && (state.AwaitedRefunds.ContainsKey(requestId) || state.InFlight.ContainsKey(requestId));

    /// <summary>
    /// Returns the event that starts polling for a call's refund. Returns null if polling has already started or is unnecessary, or if too many refunds are
    /// pending.
    /// </summary>
    public static PayerChannelEvents.RefundAwaited? DecideAwaitRefund(this PayerChannelState state, string requestId, SessionId? sessionId) =>
        state.MayBeRefunded(requestId) && !state.AwaitedRefunds.ContainsKey(requestId) && state.AwaitedRefunds.Count < ChannelLimits.MaxAwaitedRefunds
            ? new PayerChannelEvents.RefundAwaited(requestId, sessionId)
            : null;

    /// <summary>
    /// Returns the event that stops polling for a refund. Returns null if no refund is awaited or the payee reports that the call is still running. If the
    /// payee reported a refund, apply it before calling this method.
    /// </summary>
    public static PayerChannelEvents.RefundDenied? DecideRefundDenied(this PayerChannelState state, string requestId, ChannelStanding standing) =>
        state.AwaitedRefunds.ContainsKey(requestId) && !standing.RequestRunning ? new PayerChannelEvents.RefundDenied(requestId) : null;

    /// <summary>
    /// Returns whether the payer may have missed refunds while it was stopped. This is possible if a call that was paid before the restart is still running. It
    /// is also possible if the payee reports more refunds than the payer recorded.
    /// </summary>
    public static bool MayHaveMissedRefunds(this PayerChannelState state, ChannelStanding standing) =>
        state.IsCurrentChannel(standing) && (standing.RequestRunning || standing.CallRefundsMicro > state.CallRefundsMicro);

    /// <summary>Returns whether a status that the payee reported is about the current channel.</summary>
    public static bool IsCurrentChannel(this PayerChannelState state, ChannelStanding? standing) =>
        standing is { Known: true } && state.Terms is not null && standing.ChannelId.Span.SequenceEqual(ChannelIds.Compute(state.Terms));

    /// <summary>
    /// Returns the terms of the payment channel through which a request was paid. For an unknown request, returns the current channel's terms.
    /// </summary>
    public static ChannelTerms? GetTerms(this PayerChannelState state, string requestId) =>
        state.Requests.TryGet(requestId, out var paid) ? state.GetTerms(paid) : state.Terms;

    private static ChannelTerms? GetTerms(this PayerChannelState state, PayerRequest paid) =>
        paid.ChannelIndex < state.EarlierChannels.Count ? state.EarlierChannels[paid.ChannelIndex].Terms : state.Terms;

    private static bool IsEarlier(this PayerChannelState state, PayerRequest paid) =>
        paid.ChannelIndex < state.EarlierChannels.Count && (state.EarlierChannels[paid.ChannelIndex].IsClosed || state.IsReplaced(paid.ChannelIndex));

    /// <summary>
    /// Creates the query that the payer uses to check its records against the payee's. The check happens before the first payment after startup. The query asks
    /// for the status of pending vouchers and pending refunds. It also asks for all channels that are not known to be closed.
    /// </summary>
    public static ChannelsQuery CreateReconciliationQuery(this PayerChannelState state)
    {
        var requests = state
            .InFlight.Keys.Concat(state.AwaitedRefunds.Keys.Where(id => !state.InFlight.ContainsKey(id)))
            .Where(id => state.GetTerms(id) is not null);
        return new ChannelsQuery
        {
            Requests = { requests.Take(ChannelLimits.MaxRequestsQueried).Select(id => state.CreateStatusQuery(state.GetTerms(id)!, id)) },
            Closed = { state.EarlierChannels.Where(used => used.IsClosed).Select(used => ByteString.CopyFrom(ChannelIds.Compute(used.Terms))) },
        };
    }

    /// <summary>Creates the query for the status of a request that was paid over the channel with the specified terms.</summary>
    public static ChannelQuery CreateStatusQuery(this PayerChannelState state, ChannelTerms terms, string requestId)
    {
        var query = new ChannelQuery
        {
            ChannelId = ByteString.CopyFrom(ChannelIds.Compute(terms)),
            RequestId = requestId,
            Abandoned = state.Abandoned.Contains(requestId),
        };
        return state.InFlight.GetValueOrDefault(requestId)?.ReceivedMicro is { } received ? new(query) { ReceivedMicro = received } : query;
    }

    /// <summary>
    /// Returns whether the payee's report about a channel must be verified on chain. Verification is required if the channel is missing from the journal. It is
    /// also required if an escrow holds the deposit and the report differs from the journal.
    /// </summary>
    public static bool RequiresEscrowCheck(this PayerChannelState state, ProvenChannel reported)
    {
        if (reported is not { Terms: { } terms, Standing: { Known: true } standing })
        {
            return false;
        }

        if (!ChannelIds.AreWellFormed(terms) || !standing.ChannelId.Span.SequenceEqual(ChannelIds.Compute(terms)))
        {
            return false;
        }

        if (state.FindChannel(standing.ChannelId) is not { } known)
        {
            return state.IsMissing(reported);
        }

        var differsFromJournal = standing.Closed || standing.DepositMicro != known.DepositMicro || !state.IsOpen;
        return known is { Funded: true, IsClosed: false } && differsFromJournal;
    }

    /// <summary>
    /// Corrects a payee's report of a channel with data from the escrow: the deposit, and whether the channel is closed. Returns null if the channel should
    /// have a deposit in the escrow but has none. The report must then be ignored.
    /// </summary>
    /// <param name="state">The channel.</param>
    /// <param name="reported">The channel as reported by the payee.</param>
    /// <param name="escrowChannel">The channel's state in the escrow, or null if the escrow has no such channel.</param>
    public static ProvenChannel? ApplyEscrowState(this PayerChannelState state, ProvenChannel reported, EscrowChannel? escrowChannel)
    {
        if (escrowChannel is null)
        {
            return reported.Standing.OnChain || state.FindChannel(reported.Standing.ChannelId) is { Funded: true } ? null : reported;
        }

        // The pending opening completes by itself if the payee still holds the channel on credit.
        if (state is { Funded: true, IsOpen: false } && !reported.Standing.OnChain && state.IsCurrentChannel(reported.Standing))
        {
            return null;
        }

        var standing = reported.Standing.Clone();
        standing.OnChain = true;
        standing.Open = standing.Open && !escrowChannel.Finalized;
        standing.Closed = escrowChannel.Finalized;
        standing.DepositMicro = (ulong)UInt128.Min(escrowChannel.Deposit, Amount.MaxMicroUnits);
        standing.SettledMicro = (ulong)UInt128.Min(escrowChannel.Settled, Amount.MaxMicroUnits);
        var verified = new ProvenChannel { Terms = reported.Terms, Standing = standing };
        return reported.Terms.Domain == (uint)ChannelDomain.Batch ? state.ApplyBatchRules(reported, verified, escrowChannel) : verified;
    }

    private static ProvenChannel? ApplyBatchRules(this PayerChannelState state, ProvenChannel reported, ProvenChannel verified, EscrowChannel escrowChannel)
    {
        var standing = verified.Standing;

        // Anyone can fund a channel. Another party's deposit must not end an opening whose authorization can still be executed.
        var known = state.FindChannel(standing.ChannelId);
        if (known is not null && !state.IsEarlier(reported) && !state.IsOpen && escrowChannel.Deposit < known.Terms.DepositMicro)
        {
            return null;
        }

        // This escrow never finalizes a channel, so a pending top-up can still arrive. A refund lowers its deposit.
        standing.Closed = reported.Standing.Closed && escrowChannel.Deposit == escrowChannel.Settled && state.ToppingUpMicro == 0;
        standing.Closing |= reported.Standing.Closed;

        // The channel ID does not cover the initial deposit, so the payee's figure is used only for an unknown channel that is closed.
        var initialMicro = known?.Terms.DepositMicro ?? (standing.Closed ? reported.Terms.DepositMicro : 0);
        standing.DepositMicro = Math.Max(standing.DepositMicro, escrowChannel.RefundNonce > 0 ? initialMicro : 0);
        return verified;
    }

    /// <summary>
    /// Compares the payer's journal with the payee's evidence, and returns the events that the journal is missing. These can be channel openings, top-ups,
    /// closings, payments and refunds. Returns null if nothing is missing. Also returns null while a voucher is unconfirmed, because that payment could be
    /// mistaken for a missing one.
    /// </summary>
    /// <param name="state">The channel.</param>
    /// <param name="reported">The channels that the payee reported, after verification by <see cref="ApplyEscrowState"/>.</param>
    /// <param name="binding">The identity binding that proves the payee's wallet address.</param>
    /// <param name="payer">This peer's wallet address.</param>
    public static ChannelBatch? Reconcile(
        this PayerChannelState state,
        IEnumerable<ProvenChannel> reported,
        IdentityBinding? binding,
        ReadOnlyMemory<byte> payer
    )
    {
        if (!state.InFlight.IsEmpty || IdentityBindings.Verify(binding, out _) is not { } payee || payee.Peer.ToString() != state.Payee)
        {
            return null;
        }

        // Process the current channel first, because it may have closed before the others opened. Process open channels last, so that an open channel becomes
        // current.
        var channels = reported
            .Where(channel => state.IsValidChannelBetween(channel, payer.Span, payee.Address.Span))
            .OrderByDescending(channel => state.IsCurrentChannel(channel.Standing))
            .ThenBy(channel => channel.Standing.Open);
        var events = new List<object>();
        foreach (var channel in channels)
        {
            state = state.Reconcile(channel, events);
        }

        return events.Count == 0 ? null : new ChannelBatch(events);
    }

    /// <summary>Returns whether a channel reported by the payee is an old channel that this peer no longer uses for payments.</summary>
    public static bool IsEarlier(this PayerChannelState state, ProvenChannel reported) =>
        state.EarlierChannels.Exists(used => reported.Standing.ChannelId.Span.SequenceEqual(ChannelIds.Compute(used.Terms)));

    private static EarlierChannel? FindChannel(this PayerChannelState state, ByteString channelId) =>
        state.Terms is not null && channelId.Span.SequenceEqual(ChannelIds.Compute(state.Terms))
            ? state.CurrentChannel
            : state.EarlierChannels.Find(used => channelId.Span.SequenceEqual(ChannelIds.Compute(used.Terms)));

    private static PayerChannelState Reconcile(this PayerChannelState state, ProvenChannel channel, List<object> events)
    {
        var standing = channel.Standing;
        var id = ChannelIds.ToId(channel.Standing.ChannelId.Span);
        void Add(object e)
        {
            events.Add(e);
            state = state.Apply(e);
        }

        if (state.EarlierChannels.Find(used => ChannelIds.ToId(ChannelIds.Compute(used.Terms)) == id) is { } used)
        {
            if (!used.IsClosed && PayerDepositRules.DecideClosed(used, standing) is { } ended)
            {
                Add(ended);
            }

            return state;
        }

        if (state.Terms is null || ChannelIds.ToId(ChannelIds.Compute(state.Terms)) != id)
        {
            if (!state.MayAdopt(channel))
            {
                return state;
            }

            Add(new PayerChannelEvents.Proposed(state.Payee, channel.Terms, standing.OnChain));
        }

        if (!state.IsOpen)
        {
            Add(new PayerChannelEvents.Confirmed());
        }

        foreach (var payment in state.GetMissingPayments(standing))
        {
            Add(payment);
        }

        if (state.HasPendingDeposit(standing))
        {
            return state;
        }

        if (state.HasTopUpEnded(standing))
        {
            Add(new PayerChannelEvents.TopUpEnded(Math.Max(standing.DepositMicro, state.DepositMicro)));
        }

        var closed = state.DecideClosed(standing);
        if (!state.IsClosing && (closed is not null || standing.Closing))
        {
            Add(new PayerChannelEvents.ClosingBegun());
        }

        if (closed is not null)
        {
            Add(closed);
        }

        return state;
    }

    /// <summary>Returns whether a channel that the payee reports may become the current channel.</summary>
    private static bool MayAdopt(this PayerChannelState state, ProvenChannel channel)
    {
        var standing = channel.Standing;
        var needsProof = state.IsOpen || standing.SpentMicro > 0;
        if (!state.IsMissing(channel) || (needsProof && !IsProven(standing, channel.Terms)))
        {
            return false;
        }

        var isDepositing = state.UsesEscrow && (!state.IsOpen || state.ToppingUpMicro > 0);
        if (isDepositing)
        {
            return false;
        }

        // An open channel is replaced only by another open channel. A funded channel can also be replaced by a later credit channel that has since closed.
        return !state.IsOpen || standing.Open || (state.Funded && standing is { Closed: true, OnChain: false });
    }

    // A pending deposit completes by itself, because it must still notify the payee and record its transaction.
    private static bool HasPendingDeposit(this PayerChannelState state, ChannelStanding standing) =>
        state.IsFunding || (state is { Funded: true, ToppingUpMicro: > 0 } && !standing.Closed && standing.DepositMicro <= state.ToppingUpMicro);

    private static bool HasTopUpEnded(this PayerChannelState state, ChannelStanding standing) =>
        state.ToppingUpMicro > 0 ? standing.DepositMicro >= state.ToppingUpMicro || standing.Closed : standing.DepositMicro > state.DepositMicro;

    /// <summary>
    /// Checks a channel that the payee reported. Returns true if the channel connects the two specified wallets and has terms that this peer could have
    /// proposed.
    /// </summary>
    private static bool IsValidChannelBetween(this PayerChannelState state, ProvenChannel channel, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> payee) =>
        channel is { Terms: { } terms, Standing: { Known: true } standing }
        && ChannelIds.AreWellFormed(terms)
        && terms.Payer.Span.SequenceEqual(payer)
        && terms.Payee.Span.SequenceEqual(payee)
        && ChannelIds.GetSigner(terms).SequenceEqual(payer)
        && (terms.Domain == (uint)ChannelDomain.Native || (terms.Domain == (uint)ChannelDomain.Batch && (standing.OnChain || terms.Equals(state.Terms))))
        && terms.Currency == state.ChannelKey.Currency.Code
        && terms.DepositMicro <= standing.DepositMicro
        && standing.DepositMicro <= Amount.MaxMicroUnits
        && standing.CallRefundsMicro <= Amount.MaxMicroUnits
        && standing.ChannelId.Span.SequenceEqual(ChannelIds.Compute(terms));

    /// <summary>
    /// Returns whether a channel that the payee reports should be added to the payer's journal. The channel must have been created for this payee and currency.
    /// A closed channel is added only with proof of payment, because a payee could otherwise fill the journal with invented channels.
    /// </summary>
    private static bool IsMissing(this PayerChannelState state, ProvenChannel channel) =>
        ChannelIds.IsSaltForKey(state.ChannelKey, channel.Terms)
        && (
            !channel.Standing.Closed || (IsProven(channel.Standing, channel.Terms) && channel.Standing.SettledMicro <= channel.Standing.Highest.CumulativeMicro)
        );

    private static bool IsProven(ChannelStanding standing, ChannelTerms terms) =>
        standing is { Highest: { } highest }
        && highest.CumulativeMicro >= standing.SpentMicro
        && highest.CumulativeMicro <= Amount.MaxMicroUnits
        && VoucherVerifier.IsSigned(terms, highest);

    /// <summary>
    /// Returns events for the payments and refunds that the payee reports for the current channel but that the journal lacks. The payer's and payee's totals
    /// are compared without deducting refunds, because the two sides may have recorded different refunds.
    /// </summary>
    private static IEnumerable<object> GetMissingPayments(this PayerChannelState state, ChannelStanding standing)
    {
        var payeeTotal = standing.SpentMicro + standing.CallRefundsMicro;
        var localTotal = state.AcceptedMicro + state.CallRefundsMicro;
        if (payeeTotal <= localTotal || !IsProven(standing, state.Terms!))
        {
            return [];
        }

        // The journal already has the voucher if the payee reported it as rejected or refunded its price.
        var isUnderreported = standing.SpentMicro > state.AcceptedMicro && standing.Highest.CumulativeMicro <= state.SignedMicro;
        return GetMissingPayments(
            isUnderreported ? $"-kept-{state.AcceptedMicro + (payeeTotal - localTotal)}" : "",
            isUnderreported ? UnderreportedMemo : RecoveredMemo,
            standing.Highest,
            payeeTotal - localTotal,
            standing.CallRefundsMicro - Math.Min(state.CallRefundsMicro, standing.CallRefundsMicro)
        );
    }

    private static IEnumerable<object> GetMissingPayments(string suffix, string memo, Voucher highest, ulong paidMicro, ulong refundedMicro)
    {
        var id = $"{RecoveredPrefix}{ChannelIds.ToId(highest.ChannelId.Span)}-{highest.CumulativeMicro}{suffix}";
        yield return new PayerChannelEvents.VoucherIssued(id, paidMicro, highest.CumulativeMicro, null, memo);
        yield return new PayerChannelEvents.Resolved(id, Accepted: true);
        if (refundedMicro > 0)
        {
            yield return new PayerChannelEvents.Refunded(id, Math.Min(refundedMicro, paidMicro), ByteString.Empty);
        }
    }
}
