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
    private const string RecalledPrefix = "recalled-";
    private const string RecalledMemo = "paid after the backup that this peer was restored from";
    private const string KeptMemo = "kept by the payee, which had said that less was spent";

    /// <summary>
    /// What the payee is asked before the first payment after a start: what became of the vouchers in flight and of calls that may be given back, and what
    /// channels there are that are not known to be closed.
    /// </summary>
    public ChannelsQuery Query()
    {
        var requests = InFlight.Keys.Concat(AwaitedRefunds.Keys.Where(id => !InFlight.ContainsKey(id))).Where(id => TermsOf(id) is not null);
        return new ChannelsQuery
        {
            Requests =
            {
                requests
                    .Take(ChannelLimits.MaxRequestsQueried)
                    .Select(id => new ChannelQuery { ChannelId = ByteString.CopyFrom(ChannelIds.Of(TermsOf(id)!)), RequestId = id }),
            },
            Closed = { Used.Where(used => used.IsClosed).Select(used => ByteString.CopyFrom(ChannelIds.Of(used.Terms))) },
        };
    }

    /// <summary>
    /// Whether the chain must be asked what it has of a channel that the payee reports: of one that the journal lacks, and of one with a deposit in the
    /// escrow that the payee reports otherwise than the journal has it.
    /// </summary>
    public bool IsEscrowAsked(ProvenChannel reported) =>
        reported is { Terms: { } terms, Standing: { Known: true } standing }
        && ChannelIds.AreWellFormed(terms)
        && standing.ChannelId.Span.SequenceEqual(ChannelIds.Of(terms))
        && (
            Find(standing.ChannelId) is { } known
                ? known is { Funded: true, IsClosed: false } && (standing.Closed || standing.DepositMicro != known.DepositMicro || !IsOpen)
                : IsMissing(reported)
        );

    /// <summary>
    /// What counts of such a channel: where the escrow has it, the deposit and its end are the escrow's word and not the payee's. Null: nothing counts,
    /// because the deposit that is said to lie in the escrow does not.
    /// </summary>
    /// <param name="reported">What the payee reports.</param>
    /// <param name="held">What the escrow has; null: nothing.</param>
    public ProvenChannel? AsHeld(ProvenChannel reported, EscrowChannel? held)
    {
        if (held is null)
        {
            return reported.Standing.OnChain || Find(reported.Standing.ChannelId) is { Funded: true } ? null : reported;
        }

        var standing = reported.Standing.Clone();
        (standing.OnChain, standing.Open, standing.Closed) = (true, standing.Open && !held.Finalized, held.Finalized);
        standing.DepositMicro = (ulong)UInt128.Min(held.Deposit, Amount.MaxMicroUnits);
        standing.SettledMicro = (ulong)UInt128.Min(held.Settled, Amount.MaxMicroUnits);
        return new ProvenChannel { Terms = reported.Terms, Standing = standing };
    }

    /// <summary>
    /// What the payee proves and the journal does not have: channels that were opened, topped up or closed, payments, and calls that were given back. Null
    /// when that is nothing, and while a voucher is in flight, whose price might be taken for one of those payments.
    /// </summary>
    /// <param name="reported">What the payee has reported, as far as it counts by <see cref="AsHeld"/>.</param>
    /// <param name="binding">Proves its wallet.</param>
    /// <param name="payer">This peer's wallet.</param>
    public ChannelBatch? Reconcile(IEnumerable<ProvenChannel> reported, IdentityBinding? binding, ReadOnlyMemory<byte> payer)
    {
        if (!InFlight.IsEmpty || IdentityBindings.Verify(binding, out _) is not { } payee || payee.Peer.ToString() != Payee)
        {
            return null;
        }

        // The channel in use may have been closed before others were opened, and the one that is open now is used from now on.
        var channels = reported
            .Where(channel => IsBetween(channel, payer.Span, payee.Address.Span))
            .OrderBy(channel => Terms is not null && ChannelIds.Of(Terms).AsSpan().SequenceEqual(channel.Standing.ChannelId.Span) ? 0 : 1)
            .ThenBy(channel => channel.Standing.Open);
        var (state, events) = (this, new List<object>());
        foreach (var channel in channels)
        {
            state = state.Reconcile(channel, events);
        }

        return events.Count == 0 ? null : new ChannelBatch(events);
    }

    /// <summary>
    /// What was paid and is not in the journal, as one payment, for a payee of an earlier version, which does not tell it before it is paid: it has spent
    /// more than was ever signed here, and proves it by this peer's own signature. Null when there is nothing of that kind; without the proof the payee's
    /// word changes nothing. Null, too, while another request is in flight, which might be taken for a part of it: the last one's answer tells.
    /// </summary>
    /// <param name="standing">The channel, as the payee tells it.</param>
    /// <param name="requestId">The request that it was asked for.</param>
    public ChannelBatch? Recall(ChannelStanding standing, string requestId)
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
        return standing.SpentMicro > known ? new ChannelBatch([.. MissingPayments("", RecalledMemo, standing.Highest, standing.SpentMicro - known, 0)]) : null;
    }

    /// <summary>Whether another channel has followed this one, so that no payment depends on it.</summary>
    public bool IsEarlier(ProvenChannel reported) => Used.Exists(used => reported.Standing.ChannelId.Span.SequenceEqual(ChannelIds.Of(used.Terms)));

    private EarlierChannel? Find(ByteString channelId) =>
        Terms is not null && channelId.Span.SequenceEqual(ChannelIds.Of(Terms))
            ? InUse
            : Used.Find(used => channelId.Span.SequenceEqual(ChannelIds.Of(used.Terms)));

    private PayerChannelState Reconcile(ProvenChannel channel, List<object> events)
    {
        var (state, standing, id) = (this, channel.Standing, ChannelIds.ToId(channel.Standing.ChannelId.Span));
        void Add(object e)
        {
            events.Add(e);
            state = state.Apply(e);
        }

        if (Used.Find(used => ChannelIds.ToId(ChannelIds.Of(used.Terms)) == id) is { } used)
        {
            if (!used.IsClosed && End(used, standing) is { } ended)
            {
                Add(ended);
            }

            return state;
        }

        if (Terms is null || ChannelIds.ToId(ChannelIds.Of(Terms)) != id)
        {
            // A channel that is open gives way only to an open one over which this peer has paid, or, when it lies in an escrow, to one on trust that has
            // followed it and was closed since. One that is being funded or topped up there gives way to none.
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

        foreach (var payment in state.MissingPayments(standing))
        {
            Add(payment);
        }

        if (state.ToppingUpMicro > 0 ? standing.DepositMicro >= state.ToppingUpMicro || standing.Closed : standing.DepositMicro > state.DepositMicro)
        {
            Add(new PayerChannelEvents.TopUpEnded(Math.Max(standing.DepositMicro, state.DepositMicro)));
        }

        var closed = state.End(standing);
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

    /// <summary>Whether a channel is of these two wallets, and such as this peer opens them.</summary>
    private bool IsBetween(ProvenChannel channel, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> payee) =>
        channel is { Terms: { } terms, Standing: { Known: true } standing }
        && ChannelIds.AreWellFormed(terms)
        && terms.Payer.Span.SequenceEqual(payer)
        && terms.Payee.Span.SequenceEqual(payee)
        && ChannelIds.SignerOf(terms).SequenceEqual(payer)
        && terms.Domain == (uint)ChannelDomain.Native
        && terms.Currency == ChannelKey.Currency.Code
        && terms.DepositMicro <= standing.DepositMicro
        && standing.DepositMicro <= Amount.MaxMicroUnits
        && standing.CallRefundsMicro <= Amount.MaxMicroUnits
        && standing.ChannelId.Span.SequenceEqual(ChannelIds.Of(terms));

    /// <summary>
    /// Whether a channel that the journal lacks is one of this key. One that is closed counts only by what was paid over it: otherwise a payee could have any
    /// number journalled.
    /// </summary>
    private bool IsMissing(ProvenChannel channel) =>
        ChannelIds.IsMadeFor(ChannelKey, channel.Terms)
        && (
            !channel.Standing.Closed || (IsProven(channel.Standing, channel.Terms) && channel.Standing.SettledMicro <= channel.Standing.Highest.CumulativeMicro)
        );

    private bool IsProven(ChannelStanding standing) => IsProven(standing, Terms!);

    private static bool IsProven(ChannelStanding standing, ChannelTerms terms) =>
        standing is { Highest: { } highest }
        && highest.CumulativeMicro >= standing.SpentMicro
        && highest.CumulativeMicro <= Amount.MaxMicroUnits
        && VoucherVerifier.IsSigned(terms, highest);

    /// <summary>What was paid over the channel in use, and given back of that. Both sides count what was given back as far as they know.</summary>
    private IEnumerable<object> MissingPayments(ChannelStanding standing)
    {
        var (theirs, own) = (standing.SpentMicro + standing.CallRefundsMicro, AcceptedMicro + CallRefundsMicro);
        if (theirs <= own || !IsProven(standing))
        {
            return [];
        }

        // The journal has the voucher when its payee had called it refused, had given its price back, or, in an earlier version, metered on after a stream
        // had broken.
        var isKept = standing.SpentMicro > AcceptedMicro && standing.Highest.CumulativeMicro <= SignedMicro;
        return MissingPayments(
            isKept ? $"-kept-{AcceptedMicro + (theirs - own)}" : "",
            isKept ? KeptMemo : RecalledMemo,
            standing.Highest,
            theirs - own,
            standing.CallRefundsMicro - Math.Min(CallRefundsMicro, standing.CallRefundsMicro)
        );
    }

    private static IEnumerable<object> MissingPayments(string suffix, string memo, Voucher highest, ulong paidMicro, ulong refundedMicro)
    {
        var id = $"{RecalledPrefix}{ChannelIds.ToId(highest.ChannelId.Span)}-{highest.CumulativeMicro}{suffix}";
        yield return new PayerChannelEvents.VoucherIssued(id, paidMicro, highest.CumulativeMicro, null, memo);
        yield return new PayerChannelEvents.Resolved(id, Accepted: true);
        if (refundedMicro > 0)
        {
            yield return new PayerChannelEvents.Refunded(id, Math.Min(refundedMicro, paidMicro), ByteString.Empty);
        }
    }
}
