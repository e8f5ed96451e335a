using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Serializes the payer's side of a channel for the payments journal.</summary>
internal static class PayerChannelJournal
{
    /// <summary>Registers the mappings for payer channel events and snapshots.</summary>
    public static JournalFormat MapPayerSide(this JournalFormat format) =>
        format
            .Map<PayerChannelEvents.Proposed, Journal.ChannelProposed>(
                "channel-proposed:1",
                e =>
                    new()
                    {
                        PayeePeerId = e.PayeePeerId,
                        Terms = e.Terms.ToByteString(),
                        Funded = e.Funded,
                        ValidBefore = e.ValidBefore,
                    },
                m => new(m.PayeePeerId, ChannelTerms.Parser.ParseFrom(m.Terms), m.Funded, m.ValidBefore)
            )
            .Map<PayerChannelEvents.Confirmed, Journal.ChannelConfirmed>(
                "channel-confirmed:1",
                e => new() { TransactionHash = e.TransactionHash ?? "" },
                m => new(ChannelJournal.NullIfEmpty(m.TransactionHash))
            )
            .Map<PayerChannelEvents.IdleObserved, Journal.IdleObserved>("idle-observed:1", e => new() { At = e.At }, m => new(m.At))
            .Map<PayerChannelEvents.WithdrawalMatured, Journal.WithdrawalMatured>("withdrawal-matured:1", _ => new(), _ => new())
            .Map<PayerChannelEvents.Withdrawn, Journal.ChannelWithdrawn>("channel-withdrawn:1", _ => new(), _ => new())
            .Map<PayerChannelEvents.VoucherIssued, Journal.VoucherIssued>("voucher-issued:1", ToMessage, ToRecord)
            .Map<PayerChannelEvents.Resolved, Journal.PaymentResolved>(
                "payment-resolved:1",
                e =>
                    new()
                    {
                        RequestId = e.RequestId,
                        Accepted = e.Accepted,
                        HeldMicro = e.HeldMicro,
                        CostMicro = e.CostMicro,
                    },
                m => new(m.RequestId, m.Accepted, m.HeldMicro, m.CostMicro)
            )
            .Map<PayerChannelEvents.VoucherRaised, Journal.VoucherRaised>(
                "voucher-raised:1",
                e =>
                    new()
                    {
                        RequestId = e.RequestId,
                        ByMicro = e.ByMicro,
                        CumulativeMicro = e.CumulativeMicro,
                    },
                m => new(m.RequestId, m.ByMicro, m.CumulativeMicro)
            )
            .Map<PayerChannelEvents.Refunded, Journal.PaymentRefunded>(
                "payment-refunded:1",
                e =>
                    new()
                    {
                        RequestId = e.RequestId,
                        AmountMicro = e.AmountMicro,
                        Record = e.Record,
                        SessionId = e.SessionId?.Value ?? "",
                        EarlierChannelId = e.EarlierChannelId?.Value ?? "",
                    },
                m =>
                    new(
                        m.RequestId,
                        m.AmountMicro,
                        m.Record,
                        SessionId.FromNullable(ChannelJournal.NullIfEmpty(m.SessionId)),
                        ChannelId.FromNullable(ChannelJournal.NullIfEmpty(m.EarlierChannelId))
                    )
            )
            .Map<PayerChannelEvents.RefundAwaited, Journal.RefundAwaited>("refund-awaited:1", ToMessage, ToRecord)
            .Map<PayerChannelEvents.RefundDenied, Journal.RefundDenied>("refund-denied:1", e => new() { RequestId = e.RequestId }, m => new(m.RequestId))
            .Map<PayerChannelEvents.Abandoned, Journal.CallAbandoned>("call-abandoned:1", e => new() { RequestId = e.RequestId }, m => new(m.RequestId))
            .Map<PayerChannelEvents.TopUpBegun, Journal.TopUpBegun>(
                "top-up-begun:1",
                e => new() { DepositMicro = e.DepositMicro, ValidBefore = e.ValidBefore },
                m => new(m.DepositMicro, m.ValidBefore)
            )
            .Map<PayerChannelEvents.TopUpEnded, Journal.TopUpEnded>(
                "top-up-ended:1",
                e => new() { DepositMicro = e.DepositMicro, TransactionHash = e.TransactionHash ?? "" },
                m => new(m.DepositMicro, ChannelJournal.NullIfEmpty(m.TransactionHash))
            )
            .Map<PayerChannelEvents.ClosingBegun, Journal.PayerClosingBegun>("payer-closing-begun:1", _ => new(), _ => new())
            .Map<PayerChannelEvents.ClosingRefused, Journal.PayerClosingRefused>(
                "payer-closing-refused:1",
                e => new() { Reason = e.Reason },
                m => new(m.Reason)
            )
            .Map<PayerChannelEvents.Closed, Journal.PayerClosed>(
                "payer-closed:1",
                e =>
                    new()
                    {
                        SettledMicro = e.SettledMicro,
                        RefundedMicro = e.RefundedMicro,
                        TransactionHash = e.TransactionHash ?? "",
                    },
                m => new(m.SettledMicro, m.RefundedMicro, ChannelJournal.NullIfEmpty(m.TransactionHash))
            )
            .Map<PayerChannelEvents.EarlierClosed, Journal.EarlierClosed>(
                "earlier-closed:1",
                e =>
                    new()
                    {
                        ChannelId = e.ChannelId.Value,
                        SettledMicro = e.SettledMicro,
                        RefundedMicro = e.RefundedMicro,
                        TransactionHash = e.TransactionHash ?? "",
                    },
                m => new(new(m.ChannelId), m.SettledMicro, m.RefundedMicro, ChannelJournal.NullIfEmpty(m.TransactionHash))
            )
            .Map<PayerChannelSnapshot, Journal.PayerSnapshot>("payer-snapshot:1", ToMessage, ToRecord);

    private static Journal.VoucherIssued ToMessage(PayerChannelEvents.VoucherIssued e) =>
        new()
        {
            RequestId = e.RequestId,
            PriceMicro = e.PriceMicro,
            CumulativeMicro = e.CumulativeMicro,
            SessionId = e.SessionId?.Value ?? "",
            Memo = e.Memo ?? "",
        };

    private static PayerChannelEvents.VoucherIssued ToRecord(Journal.VoucherIssued m) =>
        new(m.RequestId, m.PriceMicro, m.CumulativeMicro, SessionId.FromNullable(ChannelJournal.NullIfEmpty(m.SessionId)), ChannelJournal.NullIfEmpty(m.Memo));

    private static Journal.RefundAwaited ToMessage(PayerChannelEvents.RefundAwaited e) =>
        new() { RequestId = e.RequestId, SessionId = e.SessionId?.Value ?? "" };

    private static PayerChannelEvents.RefundAwaited ToRecord(Journal.RefundAwaited m) =>
        new(m.RequestId, SessionId.FromNullable(ChannelJournal.NullIfEmpty(m.SessionId)));

    private static Journal.PayerSnapshot ToMessage(PayerChannelSnapshot snapshot)
    {
        var state = snapshot.State;
        return new()
        {
            ChannelKey = state.ChannelKey.ToString(),
            PayeePeerId = state.Payee,
            Terms = state.Terms?.ToByteString() ?? ByteString.Empty,
            Open = state.IsOpen,
            SignedMicro = state.SignedMicro,
            AcceptedMicro = state.AcceptedMicro,
            Vouchers = state.Vouchers,
            Flying = { state.InFlight.Values.OrderBy(f => f.CumulativeMicro).Select(ToMessage) },
            Funded = state.Funded,
            DepositMicro = state.DepositMicro,
            ToppingUpMicro = state.ToppingUpMicro,
            Closing = state.IsClosing,
            ValidBefore = state.ValidBefore,
            IdleSince = state.IdleSince,
            WithdrawalMatured = state.IsWithdrawalMatured,
            Forgot = state.Requests.HasEvicted,
            AwaitedRefunds = { state.AwaitedRefunds.Select(a => ToMessage(new PayerChannelEvents.RefundAwaited(a.Key, a.Value))) },
            LastPaid = { state.LastPaid.Select(ToMessage) },
            Abandoned = { state.Abandoned },
            Contradictions = (uint)state.Contradictions,
            CallRefundsMicro = state.CallRefundsMicro,
            Used =
            {
                state.EarlierChannels.Select(u => new Journal.UsedChannel
                {
                    Terms = u.Terms.ToByteString(),
                    SignedMicro = u.SignedMicro,
                    AcceptedMicro = u.AcceptedMicro,
                    Vouchers = u.Vouchers,
                    DepositMicro = u.DepositMicro,
                    SettledMicro = u.SettledMicro,
                    Closed = u.IsClosed,
                    Funded = u.Funded,
                    CallRefundsMicro = u.CallRefundsMicro,
                }),
            },
            Requests =
            {
                state.Requests.OldestFirst.Select(r => new Journal.PayerRequest
                {
                    RequestId = r.Key,
                    PriceMicro = r.Value.PriceMicro,
                    CumulativeMicro = r.Value.CumulativeMicro,
                    Accepted = r.Value.Accepted,
                    Channel = (uint)r.Value.ChannelIndex,
                    LessMicro = r.Value.UnchargedMicro,
                    RefundedMicro = r.Value.RefundedMicro,
                }),
            },
        };
    }

    private static PayerChannelSnapshot ToRecord(Journal.PayerSnapshot m) =>
        ToRecord(
            m,
            m.Terms.IsEmpty ? null : ChannelTerms.Parser.ParseFrom(m.Terms),
            [.. (m.InFlight is null ? m.Flying : m.Flying.Prepend(m.InFlight)).Select(ToRecord)]
        );

    private static PayerChannelSnapshot ToRecord(Journal.PayerSnapshot m, ChannelTerms? terms, IReadOnlyList<PayerChannelEvents.VoucherIssued> inFlight) =>
        new(
            new PayerChannelState(ChannelKey.Parse(m.ChannelKey))
            {
                Terms = terms,
                Funded = m.Funded,
                DepositMicro = m.DepositMicro > 0 ? m.DepositMicro : terms?.DepositMicro ?? 0,
                ToppingUpMicro = m.ToppingUpMicro,
                IsClosing = m.Closing,
                ValidBefore = m.ValidBefore,
                IdleSince = m.IdleSince,
                IsWithdrawalMatured = m.WithdrawalMatured,
                IsOpen = m.Open,
                SignedMicro = m.SignedMicro,
                AcceptedMicro = m.AcceptedMicro,
                Vouchers = m.Vouchers,
                InFlight = inFlight.ToImmutableDictionary(f => f.RequestId, StringComparer.Ordinal),
                InFlightMicro = inFlight.Aggregate(0UL, (sum, f) => sum + f.PriceMicro),
                Contradictions = (int)m.Contradictions,
                CallRefundsMicro = m.CallRefundsMicro,
                Abandoned = [.. m.Abandoned],
                LastPaid = [.. m.LastPaid.Select(ToRecord)],
                AwaitedRefunds = m.AwaitedRefunds.Select(ToRecord).ToImmutableDictionary(a => a.RequestId, a => a.SessionId, StringComparer.Ordinal),
                EarlierChannels = [.. m.Used.Select(u => ToRecord(u, ChannelTerms.Parser.ParseFrom(u.Terms)))],
                Requests = m.Requests.Aggregate(new RecentRequests<PayerRequest> { HasEvicted = m.Forgot }, (requests, r) =>
                    requests.With(
                        r.RequestId,
                        new PayerRequest(r.PriceMicro, r.CumulativeMicro, r.Accepted, (int)r.Channel, r.LessMicro) { RefundedMicro = r.RefundedMicro }
                    )
                ),
            }
        );

    private static EarlierChannel ToRecord(Journal.UsedChannel m, ChannelTerms terms) =>
        new(terms, m.SignedMicro, m.AcceptedMicro, m.Vouchers, m.DepositMicro > 0 ? m.DepositMicro : terms.DepositMicro, m.SettledMicro, m.Closed, m.Funded)
        {
            CallRefundsMicro = m.CallRefundsMicro,
        };
}

/// <summary>A snapshot of the payer's side of a channel.</summary>
internal sealed record PayerChannelSnapshot(PayerChannelState State);
