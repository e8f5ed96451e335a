using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Actors.Micropayments.Channels.ChannelJournal;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Serializes the payer's side of a channel for the payments journal.</summary>
internal static class PayerChannelJournal
{
    /// <summary>Registers the mappings for payer channel events and snapshots.</summary>
    public static JournalFormat MapPayerSide(this JournalFormat format) =>
        format
            .Map<PayerChannelEvents.Proposed, Journal.ChannelProposed>("channel-proposed:1")
            .Map<PayerChannelEvents.Confirmed, Journal.ChannelConfirmed>("channel-confirmed:1")
            .Map<PayerChannelEvents.IdleObserved, Journal.IdleObserved>("idle-observed:1")
            .Map<PayerChannelEvents.WithdrawalMatured, Journal.WithdrawalMatured>("withdrawal-matured:1")
            .Map<PayerChannelEvents.Withdrawn, Journal.ChannelWithdrawn>("channel-withdrawn:1")
            .Map<PayerChannelEvents.VoucherIssued, Journal.VoucherIssued>("voucher-issued:1")
            .Map<PayerChannelEvents.Resolved, Journal.PaymentResolved>("payment-resolved:1")
            .Map<PayerChannelEvents.VoucherRaised, Journal.VoucherRaised>("voucher-raised:1")
            .Map<PayerChannelEvents.Refunded, Journal.PaymentRefunded>("payment-refunded:1")
            .Map<PayerChannelEvents.RefundAwaited, Journal.RefundAwaited>("refund-awaited:1")
            .Map<PayerChannelEvents.RefundDenied, Journal.RefundDenied>("refund-denied:1")
            .Map<PayerChannelEvents.Abandoned, Journal.CallAbandoned>("call-abandoned:1")
            .Map<PayerChannelEvents.TopUpBegun, Journal.TopUpBegun>("top-up-begun:1")
            .Map<PayerChannelEvents.TopUpEnded, Journal.TopUpEnded>("top-up-ended:1")
            .Map<PayerChannelEvents.ClosingBegun, Journal.PayerClosingBegun>("payer-closing-begun:1")
            .Map<PayerChannelEvents.ClosingRefused, Journal.PayerClosingRefused>("payer-closing-refused:1")
            .Map<PayerChannelEvents.Closed, Journal.PayerClosed>("payer-closed:1")
            .Map<PayerChannelEvents.EarlierClosed, Journal.EarlierClosed>("earlier-closed:1")
            .Map<ChannelHandle, Journal.PayerHandle>("payer-handle:1")
            .Map<PayerChannelSnapshot, Journal.PayerSnapshot>("payer-snapshot:1", ToMessage, ToRecord);

    private static Journal.PayerSnapshot ToMessage(PayerChannelSnapshot snapshot)
    {
        var state = snapshot.State;
        var m = Mapper.Write(state, new Journal.PayerSnapshot { PayeePeerId = state.Payee, Forgot = state.Requests.HasEvicted });
        m.Flying.Add(state.InFlight.Values.OrderBy(f => f.CumulativeMicro).Select(f => Mapper.Write(f, new Journal.VoucherIssued())));
        m.AwaitedRefunds.Add(state.AwaitedRefunds.Select(a => new Journal.RefundAwaited { RequestId = a.Key, SessionId = a.Value?.Value ?? "" }));
        m.RecentSessions.Add(state.RecentSessions.ToDictionary(last => last.Key.Value, last => last.Value));
        m.LastPaid.Add(state.LastPaid.Select(paid => Mapper.Write(paid, new Journal.RefundAwaited())));
        m.Requests.Add(state.Requests.OldestFirst.Select(r => Mapper.Write(r.Value, new Journal.PayerRequest { RequestId = r.Key })));
        m.Handles.Add(state.Handles.OldestFirst.Select(handle => Mapper.Write(handle.Value, new Journal.PayerHandle())));
        return m;
    }

    private static PayerChannelSnapshot ToRecord(Journal.PayerSnapshot m) =>
        new(
            Mapper.Read<PayerChannelState>(m) with
            {
                InFlight = m.Flying.ToImmutableDictionary(f => f.RequestId, Mapper.Read<PayerChannelEvents.VoucherIssued>, StringComparer.Ordinal),
                InFlightMicro = m.Flying.Aggregate(0UL, (sum, f) => sum + f.PriceMicro),
                RecentSessions = m.RecentSessions.ToImmutableDictionary(last => new SessionId(last.Key), last => last.Value),
                Handles = m.Handles.Aggregate(new RecentRequests<ChannelHandle>(), (all, handle) => all.With(handle.Name, Mapper.Read<ChannelHandle>(handle))),
                LastPaid = [.. m.LastPaid.Select(Mapper.Read<PayerChannelEvents.RefundAwaited>)],
                AwaitedRefunds = m.AwaitedRefunds.ToImmutableDictionary(a => a.RequestId, a => Mapper.Read<PayerChannelEvents.RefundAwaited>(a).SessionId),
                Requests = m.Requests.Aggregate(new RecentRequests<PayerRequest> { HasEvicted = m.Forgot }, (requests, r) =>
                    requests.With(r.RequestId, Mapper.Read<PayerRequest>(r))
                ),
            }
        );
}

/// <summary>A snapshot of the payer's side of a channel.</summary>
internal sealed record PayerChannelSnapshot(PayerChannelState State);
