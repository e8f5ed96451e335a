using Google.Protobuf;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Updates a journal that is older than the payee's state, for example after a restore from backup.</content>
internal sealed partial record PayerChannelState
{
    private const string RecoveredPrefix = "recalled-";
    private const string RecoveredMemo = "recovered from the payee: missing from the restored backup";
    private const string UnderreportedMemo = "correction: the payee charged more than this peer had recorded";

    /// <summary>
    /// Creates the query that the payer uses to check its records against the payee's. The check happens before the first payment after startup. The query asks
    /// for the status of pending vouchers and pending refunds. It also asks for all channels that are not known to be closed.
    /// </summary>
    public ChannelsQuery CreateReconciliationQuery()
    {
        var requests = InFlight.Keys.Concat(AwaitedRefunds.Keys.Where(id => !InFlight.ContainsKey(id))).Where(id => GetTerms(id) is not null);
        return new ChannelsQuery
        {
            Requests = { requests.Take(ChannelLimits.MaxRequestsQueried).Select(id => CreateStatusQuery(GetTerms(id)!, id)) },
            Closed = { EarlierChannels.Where(used => used.IsClosed).Select(used => ByteString.CopyFrom(ChannelIds.Compute(used.Terms))) },
        };
    }

    /// <summary>Creates the query for the status of a request that was paid over the channel with the specified terms.</summary>
    public ChannelQuery CreateStatusQuery(ChannelTerms terms, string requestId) =>
        new()
        {
            ChannelId = ByteString.CopyFrom(ChannelIds.Compute(terms)),
            RequestId = requestId,
            Abandoned = Abandoned.Contains(requestId),
        };

    /// <summary>
    /// Returns whether the payee's report about a channel must be verified on chain. Verification is required if the channel is missing from the journal. It is
    /// also required if an escrow holds the deposit and the report differs from the journal.
    /// </summary>
    public bool RequiresEscrowCheck(ProvenChannel reported) =>
        reported is { Terms: { } terms, Standing: { Known: true } standing }
        && ChannelIds.AreWellFormed(terms)
        && standing.ChannelId.Span.SequenceEqual(ChannelIds.Compute(terms))
        && (
            FindChannel(standing.ChannelId) is { } known
                ? known is { Funded: true, IsClosed: false } && (standing.Closed || standing.DepositMicro != known.DepositMicro || !IsOpen)
                : IsMissing(reported)
        );

    /// <summary>
    /// Corrects a payee's report of a channel with data from the escrow: the deposit, and whether the channel is closed. Returns null if the channel should
    /// have a deposit in the escrow but has none. The report must then be ignored.
    /// </summary>
    /// <param name="reported">The channel as reported by the payee.</param>
    /// <param name="escrowChannel">The channel's state in the escrow, or null if the escrow has no such channel.</param>
    public ProvenChannel? ApplyEscrowState(ProvenChannel reported, EscrowChannel? escrowChannel)
    {
        if (escrowChannel is null)
        {
            return reported.Standing.OnChain || FindChannel(reported.Standing.ChannelId) is { Funded: true } ? null : reported;
        }

        var standing = reported.Standing.Clone();
        (standing.OnChain, standing.Open, standing.Closed) = (true, standing.Open && !escrowChannel.Finalized, escrowChannel.Finalized);
        standing.DepositMicro = (ulong)UInt128.Min(escrowChannel.Deposit, Amount.MaxMicroUnits);
        standing.SettledMicro = (ulong)UInt128.Min(escrowChannel.Settled, Amount.MaxMicroUnits);
        if (reported.Terms.Domain == (uint)ChannelDomain.Batch)
        {
            // Anyone can fund a channel. Another party's deposit must not end an opening whose authorization can still be executed.
            var known = FindChannel(standing.ChannelId);
            if (known is not null && !IsEarlier(reported) && !IsOpen && escrowChannel.Deposit < known.Terms.DepositMicro)
            {
                return null;
            }

            // This escrow never finalizes a channel, so a pending top-up can still arrive. A refund lowers its deposit.
            standing.Closed = reported.Standing.Closed && escrowChannel.Deposit == escrowChannel.Settled && ToppingUpMicro == 0;
            standing.Closing |= reported.Standing.Closed;

            // The channel ID does not cover the initial deposit, so the payee's figure is used only for an unknown channel that is closed.
            var initialMicro = known?.Terms.DepositMicro ?? (standing.Closed ? reported.Terms.DepositMicro : 0);
            standing.DepositMicro = Math.Max(standing.DepositMicro, escrowChannel.RefundNonce > 0 ? initialMicro : 0);
        }

        return new ProvenChannel { Terms = reported.Terms, Standing = standing };
    }

    /// <summary>
    /// Compares the payer's journal with the payee's evidence, and returns the events that the journal is missing. These can be channel openings, top-ups,
    /// closings, payments and refunds. Returns null if nothing is missing. Also returns null while a voucher is unconfirmed, because that payment could be
    /// mistaken for a missing one.
    /// </summary>
    /// <param name="reported">The channels that the payee reported, after verification by <see cref="ApplyEscrowState"/>.</param>
    /// <param name="binding">The identity binding that proves the payee's wallet address.</param>
    /// <param name="payer">This peer's wallet address.</param>
    public ChannelBatch? Reconcile(IEnumerable<ProvenChannel> reported, IdentityBinding? binding, ReadOnlyMemory<byte> payer)
    {
        if (!InFlight.IsEmpty || IdentityBindings.Verify(binding, out _) is not { } payee || payee.Peer.ToString() != Payee)
        {
            return null;
        }

        // Process the current channel first, because it may have closed before the others opened. Process open channels last, so that an open channel becomes
        // current.
        var channels = reported
            .Where(channel => IsValidChannelBetween(channel, payer.Span, payee.Address.Span))
            .OrderBy(channel => Terms is not null && ChannelIds.Compute(Terms).AsSpan().SequenceEqual(channel.Standing.ChannelId.Span) ? 0 : 1)
            .ThenBy(channel => channel.Standing.Open);
        var (state, events) = (this, new List<object>());
        foreach (var channel in channels)
        {
            state = state.Reconcile(channel, events);
        }

        return events.Count == 0 ? null : new ChannelBatch(events);
    }

    /// <summary>
    /// Recovers payments that are missing from the journal, and records them as a single payment. This is needed for payees that run an older version of
    /// Hyperspace, because they report a channel's state only after a payment. As proof, the payee must show a voucher signed by this peer for a higher amount
    /// than any voucher in the journal. Returns null without such proof. Also returns null while another request is pending, because that request's payment
    /// could be mistaken for a missing one. In that case, recovery happens when the status of the last pending request arrives.
    /// </summary>
    /// <param name="standing">The channel status that the payee reported.</param>
    /// <param name="requestId">The ID of the request that was queried.</param>
    public ChannelBatch? RecoverMissingPayments(ChannelStanding standing, string requestId)
    {
        if (
            !standing.Known
            || Terms is null
            || !IsOpen
            || standing.SpentMicro <= SignedMicro
            || InFlight.Keys.Any(id => id != requestId)
            || !IsProven(standing)
        )
        {
            return null;
        }

        var known = AcceptedMicro + (standing.RequestPaid ? InFlightMicro : 0);
        return standing.SpentMicro > known
            ? new ChannelBatch([.. GetMissingPayments("", RecoveredMemo, standing.Highest, standing.SpentMicro - known, 0)])
            : null;
    }

    /// <summary>Returns whether a channel reported by the payee is an old channel that this peer no longer uses for payments.</summary>
    public bool IsEarlier(ProvenChannel reported) =>
        EarlierChannels.Exists(used => reported.Standing.ChannelId.Span.SequenceEqual(ChannelIds.Compute(used.Terms)));

    private EarlierChannel? FindChannel(ByteString channelId) =>
        Terms is not null && channelId.Span.SequenceEqual(ChannelIds.Compute(Terms))
            ? CurrentChannel
            : EarlierChannels.Find(used => channelId.Span.SequenceEqual(ChannelIds.Compute(used.Terms)));

    private PayerChannelState Reconcile(ProvenChannel channel, List<object> events)
    {
        var (state, standing, id) = (this, channel.Standing, ChannelIds.ToId(channel.Standing.ChannelId.Span));
        void Add(object e)
        {
            events.Add(e);
            state = state.Apply(e);
        }

        if (EarlierChannels.Find(used => ChannelIds.ToId(ChannelIds.Compute(used.Terms)) == id) is { } used)
        {
            if (!used.IsClosed && DecideClosed(used, standing) is { } ended)
            {
                Add(ended);
            }

            return state;
        }

        if (Terms is null || ChannelIds.ToId(ChannelIds.Compute(Terms)) != id)
        {
            // An open channel is replaced only by another open channel with a proven payment from this peer. A funded channel can also be replaced by a later
            // credit channel that has since closed. A channel that is being funded or topped up in the escrow is never replaced.
            if (
                !IsMissing(channel)
                || ((IsOpen || standing.SpentMicro > 0) && !IsProven(standing, channel.Terms))
                || (Funded && (!IsOpen || ToppingUpMicro > 0))
                || (IsOpen && !standing.Open && !(Funded && standing is { Closed: true, OnChain: false }))
            )
            {
                return state;
            }

            Add(new PayerChannelEvents.Proposed(Payee, channel.Terms, standing.OnChain));
        }

        if (!state.IsOpen)
        {
            Add(new PayerChannelEvents.Confirmed());
        }

        foreach (var payment in state.GetMissingPayments(standing))
        {
            Add(payment);
        }

        if (state.ToppingUpMicro > 0 ? standing.DepositMicro >= state.ToppingUpMicro || standing.Closed : standing.DepositMicro > state.DepositMicro)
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

    /// <summary>
    /// Checks a channel that the payee reported. Returns true if the channel connects the two specified wallets and has terms that this peer could have
    /// proposed.
    /// </summary>
    private bool IsValidChannelBetween(ProvenChannel channel, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> payee) =>
        channel is { Terms: { } terms, Standing: { Known: true } standing }
        && ChannelIds.AreWellFormed(terms)
        && terms.Payer.Span.SequenceEqual(payer)
        && terms.Payee.Span.SequenceEqual(payee)
        && ChannelIds.GetSigner(terms).SequenceEqual(payer)
        && (terms.Domain == (uint)ChannelDomain.Native || (terms.Domain == (uint)ChannelDomain.Batch && standing.OnChain))
        && terms.Currency == ChannelKey.Currency.Code
        && terms.DepositMicro <= standing.DepositMicro
        && standing.DepositMicro <= Amount.MaxMicroUnits
        && standing.CallRefundsMicro <= Amount.MaxMicroUnits
        && standing.ChannelId.Span.SequenceEqual(ChannelIds.Compute(terms));

    /// <summary>
    /// Returns whether a channel that the payee reports should be added to the payer's journal. The channel must have been created for this payee and currency.
    /// A closed channel is added only with proof of payment, because a payee could otherwise fill the journal with invented channels.
    /// </summary>
    private bool IsMissing(ProvenChannel channel) =>
        ChannelIds.IsSaltForKey(ChannelKey, channel.Terms)
        && (
            !channel.Standing.Closed || (IsProven(channel.Standing, channel.Terms) && channel.Standing.SettledMicro <= channel.Standing.Highest.CumulativeMicro)
        );

    private bool IsProven(ChannelStanding standing) => IsProven(standing, Terms!);

    private static bool IsProven(ChannelStanding standing, ChannelTerms terms) =>
        standing is { Highest: { } highest }
        && highest.CumulativeMicro >= standing.SpentMicro
        && highest.CumulativeMicro <= Amount.MaxMicroUnits
        && VoucherVerifier.IsSigned(terms, highest);

    /// <summary>
    /// Returns events for the payments and refunds that the payee reports for the current channel but that the journal lacks. The payer's and payee's totals
    /// are compared without deducting refunds, because the two sides may have recorded different refunds.
    /// </summary>
    private IEnumerable<object> GetMissingPayments(ChannelStanding standing)
    {
        var (payeeTotal, localTotal) = (standing.SpentMicro + standing.CallRefundsMicro, AcceptedMicro + CallRefundsMicro);
        if (payeeTotal <= localTotal || !IsProven(standing))
        {
            return [];
        }

        // The journal already has the voucher if the payee reported it as rejected, refunded its price, or (in a legacy version) kept metering an interrupted
        // stream.
        var isUnderreported = standing.SpentMicro > AcceptedMicro && standing.Highest.CumulativeMicro <= SignedMicro;
        return GetMissingPayments(
            isUnderreported ? $"-kept-{AcceptedMicro + (payeeTotal - localTotal)}" : "",
            isUnderreported ? UnderreportedMemo : RecoveredMemo,
            standing.Highest,
            payeeTotal - localTotal,
            standing.CallRefundsMicro - Math.Min(CallRefundsMicro, standing.CallRefundsMicro)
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
