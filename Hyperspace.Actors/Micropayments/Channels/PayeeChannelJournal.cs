using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Actors.Micropayments.Channels.ChannelJournal;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Serializes the payee's side of a channel for the payments journal.</summary>
internal static class PayeeChannelJournal
{
    /// <summary>Registers the mappings for payee channel events and snapshots.</summary>
    public static JournalFormat MapPayeeSide(this JournalFormat format) =>
        format
            .Map<PayeeChannelEvents.Opened, Journal.ChannelOpened>("channel-opened:1")
            .Map<PayeeChannelEvents.VoucherTaken, Journal.VoucherTaken>("voucher-taken:1")
            .Map<PayeeChannelEvents.Spent, Journal.BalanceSpent>("balance-spent:1")
            .Map<PayeeChannelEvents.Metered, Journal.StreamMetered>("stream-metered:1")
            .Map<PayeeChannelEvents.MeteringEnded, Journal.MeteringEnded>("metering-ended:1")
            .Map<PayeeChannelEvents.ToppedUp, Journal.DepositRaised>("deposit-raised:1")
            .Map<PayeeChannelEvents.EscrowObserved, Journal.SeenOnChain>("seen-on-chain:1")
            .Map<PayeeChannelEvents.ClaimBegun, Journal.ClaimBegun>("claim-begun:1")
            .Map<PayeeChannelEvents.ClaimEnded, Journal.ClaimEnded>("claim-ended:1")
            .Map<PayeeChannelEvents.PayoutBegun, Journal.PayoutBegun>("payout-begun:1")
            .Map<PayeeChannelEvents.PayoutEnded, Journal.PayoutEnded>("payout-ended:1")
            .Map<PayeeChannelEvents.Reopened, Journal.ChannelReopened>("channel-reopened:1")
            .Map<PayeeChannelEvents.ClosingBegun, Journal.ClosingBegun>("closing-begun:1")
            .Map<PayeeChannelEvents.ClosingFailed, Journal.ClosingFailed>("closing-failed:1")
            .Map<PayeeChannelEvents.Closed, Journal.ChannelClosed>("channel-closed:1")
            .Map<PayeeChannelEvents.Refunded, Journal.RequestRefunded>("request-refunded:1")
            .Map<PayeeChannelEvents.Recovered, Journal.PaymentsRecovered>("payments-recovered:1")
            .Map<PayeeChannelEvents.Delivered, Journal.RequestDelivered>("request-delivered:1")
            .Map<PayeeChannelEvents.UnpaidStarted, Journal.UnpaidStarted>("unpaid-started:1")
            .Map<PayeeChannelEvents.Voided, Journal.RequestVoided>("request-voided:1")
            .Map<PayeeChannelSnapshot, Journal.PayeeSnapshot>("payee-snapshot:1", ToMessage, ToRecord);

    private static Journal.PayeeSnapshot ToMessage(PayeeChannelSnapshot snapshot)
    {
        var m = Mapper.Write(snapshot.State, new Journal.PayeeSnapshot());
        m.Escrow = m.OnChain ? m.Escrow : null;
        foreach (var (id, request) in snapshot.State.Requests.OldestFirst)
        {
            m.Requests.Add(Mapper.Write(request, new Journal.PayeeRequest { RequestId = id, Refunded = request.Refund is not null }));
        }

        return m;
    }

    private static PayeeChannelSnapshot ToRecord(Journal.PayeeSnapshot m)
    {
        var requests = m.Requests.Aggregate(new RecentRequests<PayeeRequest>(), (all, r) =>
            all.With(r.RequestId, Mapper.Read<PayeeRequest>(r) with { Refund = r.Refunded ? r.Refund : null })
        );
        return new(Mapper.Read<PayeeChannelState>(m) with { Requests = requests });
    }
}

/// <summary>A snapshot of the payee's side of a channel.</summary>
internal sealed record PayeeChannelSnapshot(PayeeChannelState State);
