using Google.Protobuf;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Serializes the payee's side of a channel for the payments journal.</summary>
internal static class PayeeChannelJournal
{
    /// <summary>Registers the mappings for payee channel events and snapshots.</summary>
    public static JournalFormat MapPayeeSide(this JournalFormat format) =>
        format
            .Map<PayeeChannelEvents.Opened, Journal.ChannelOpened>(
                "channel-opened:1",
                e =>
                    new()
                    {
                        PayerPeerId = e.PayerPeerId.Value,
                        Terms = e.Terms.ToByteString(),
                        OnChain = e.OnChain,
                        DepositMicro = e.DepositMicro,
                        SettledMicro = e.SettledMicro,
                    },
                m => new(new(m.PayerPeerId), ChannelTerms.Parser.ParseFrom(m.Terms), m.OnChain, m.DepositMicro, m.SettledMicro)
            )
            .Map<PayeeChannelEvents.VoucherTaken, Journal.VoucherTaken>(
                "voucher-taken:1",
                e =>
                    new()
                    {
                        RequestId = e.RequestId,
                        PriceMicro = e.PriceMicro,
                        CumulativeMicro = e.CumulativeMicro,
                        Signature = e.Signature,
                        Memo = e.Memo ?? "",
                        ForRun = e.ForRun,
                        Run = ToMessage(e.Run),
                        Tool = e.Tool ?? "",
                    },
                m =>
                    new(m.RequestId, m.PriceMicro, m.CumulativeMicro, m.Signature, ChannelJournal.NullIfEmpty(m.Memo))
                    {
                        ForRun = m.ForRun,
                        Run = ToRecord(m.Run),
                        Tool = ChannelJournal.NullIfEmpty(m.Tool),
                    }
            )
            .Map<PayeeChannelEvents.Spent, Journal.BalanceSpent>(
                "balance-spent:1",
                e =>
                    new()
                    {
                        RequestId = e.RequestId,
                        AmountMicro = e.AmountMicro,
                        Memo = e.Memo ?? "",
                    },
                m => new(m.RequestId, m.AmountMicro, ChannelJournal.NullIfEmpty(m.Memo))
            )
            .Map<PayeeChannelEvents.Metered, Journal.StreamMetered>(
                "stream-metered:1",
                e =>
                    new()
                    {
                        StreamId = e.StreamId,
                        AmountMicro = e.AmountMicro,
                        TotalMicro = e.TotalMicro,
                        Tool = e.Tool ?? "",
                    },
                m => new(m.StreamId, m.AmountMicro, m.TotalMicro, ChannelJournal.NullIfEmpty(m.Tool))
            )
            .Map<PayeeChannelEvents.MeteringEnded, Journal.MeteringEnded>("metering-ended:1", e => new() { StreamId = e.StreamId }, m => new(m.StreamId))
            .Map<PayeeChannelEvents.ToppedUp, Journal.DepositRaised>("deposit-raised:1", e => new() { DepositMicro = e.DepositMicro }, m => new(m.DepositMicro))
            .Map<PayeeChannelEvents.EscrowObserved, Journal.SeenOnChain>(
                "seen-on-chain:1",
                e =>
                    new()
                    {
                        DepositMicro = e.DepositMicro,
                        SettledMicro = e.SettledMicro,
                        CloseRequestedAt = e.CloseRequestedAt,
                        At = e.At,
                        Forwarded = e.IsForwarded,
                        WithdrawableAt = e.WithdrawableAt,
                        LostMicro = e.LostMicro,
                        TransactionHash = e.TransactionHash ?? "",
                    },
                m =>
                    new(m.DepositMicro, m.SettledMicro, m.CloseRequestedAt)
                    {
                        At = m.At,
                        IsForwarded = m.Forwarded,
                        WithdrawableAt = m.WithdrawableAt,
                        LostMicro = m.LostMicro,
                        TransactionHash = ChannelJournal.NullIfEmpty(m.TransactionHash),
                    }
            )
            .Map<PayeeChannelEvents.ClaimBegun, Journal.ClaimBegun>("claim-begun:1", ToMessage, ToRecord)
            .Map<PayeeChannelEvents.ClaimEnded, Journal.ClaimEnded>(
                "claim-ended:1",
                e => new() { Error = e.Error ?? "" },
                m => new(ChannelJournal.NullIfEmpty(m.Error))
            )
            .Map<PayeeChannelEvents.PayoutBegun, Journal.PayoutBegun>(
                "payout-begun:1",
                e => new() { AmountMicro = e.AmountMicro, To = e.To },
                m => new(m.AmountMicro, m.To)
            )
            .Map<PayeeChannelEvents.PayoutEnded, Journal.PayoutEnded>("payout-ended:1", e => new() { AmountMicro = e.AmountMicro }, m => new(m.AmountMicro))
            .Map<PayeeChannelEvents.Reopened, Journal.ChannelReopened>("channel-reopened:1", _ => new(), _ => new())
            .Map<PayeeChannelEvents.ClosingBegun, Journal.ClosingBegun>(
                "closing-begun:1",
                e =>
                    new()
                    {
                        FinalMicro = e.FinalMicro,
                        Signature = e.Signature,
                        RemainingMicro = e.RemainingMicro,
                    },
                m => new(m.FinalMicro, m.Signature) { RemainingMicro = m.RemainingMicro }
            )
            .Map<PayeeChannelEvents.ClosingFailed, Journal.ClosingFailed>("closing-failed:1", e => new() { Reason = e.Reason }, m => new(m.Reason))
            .Map<PayeeChannelEvents.Closed, Journal.ChannelClosed>(
                "channel-closed:1",
                e => new() { SettledMicro = e.SettledMicro, RefundedMicro = e.RefundedMicro },
                m => new(m.SettledMicro, m.RefundedMicro)
            )
            .Map<PayeeChannelEvents.Refunded, Journal.RequestRefunded>(
                "request-refunded:1",
                e =>
                    new()
                    {
                        RequestId = e.RequestId,
                        AmountMicro = e.AmountMicro,
                        Record = e.Record,
                        Tool = e.Tool ?? "",
                    },
                m => new(m.RequestId, m.AmountMicro, m.Record, ChannelJournal.NullIfEmpty(m.Tool))
            )
            .Map<PayeeChannelEvents.Delivered, Journal.RequestDelivered>("request-delivered:1", e => new() { RequestId = e.RequestId }, m => new(m.RequestId))
            .Map<PayeeChannelEvents.Voided, Journal.RequestVoided>("request-voided:1", e => new() { RequestId = e.RequestId }, m => new(m.RequestId))
            .Map<PayeeChannelSnapshot, Journal.PayeeSnapshot>("payee-snapshot:1", ToMessage, ToRecord);

    private static Journal.ClaimBegun ToMessage(PayeeChannelEvents.ClaimBegun claim) =>
        new()
        {
            TotalMicro = claim.TotalMicro,
            VoucherMicro = claim.VoucherMicro,
            Signature = claim.Signature,
        };

    private static PayeeChannelEvents.ClaimBegun ToRecord(Journal.ClaimBegun m) => new(m.TotalMicro, m.VoucherMicro, m.Signature);

    private static Journal.PayeeEscrow ToMessage(PayeeEscrowState escrow) =>
        new()
        {
            ObservedAt = escrow.ObservedAt,
            WithdrawableAt = escrow.WithdrawableAt,
            UnclaimedSince = escrow.UnclaimedSince,
            ActiveAt = escrow.ActiveAt,
            ChargedMicro = escrow.ChargedMicro,
            MaxDepositMicro = escrow.MaxDepositMicro,
            RemainingMicro = escrow.RemainingMicro,
            LostMicro = escrow.LostMicro,
            Claim = escrow.Claim is { } claim ? ToMessage(claim) : null,
            FailedClaims = (uint)escrow.FailedClaims,
            MaxSettledMicro = escrow.MaxSettledMicro,
            PayoutDueMicro = escrow.PayoutDueMicro,
            Payout = escrow.Payout is { } payout ? new() { AmountMicro = payout.AmountMicro, To = payout.To } : null,
            Payouts = (uint)escrow.Payouts,
            Error = escrow.Error ?? "",
            TransactionHash = escrow.TransactionHash ?? "",
        };

    private static PayeeEscrowState ToRecord(Journal.PayeeEscrow m) =>
        new()
        {
            ObservedAt = m.ObservedAt,
            WithdrawableAt = m.WithdrawableAt,
            UnclaimedSince = m.UnclaimedSince,
            ActiveAt = m.ActiveAt,
            ChargedMicro = m.ChargedMicro,
            MaxDepositMicro = m.MaxDepositMicro,
            RemainingMicro = m.RemainingMicro,
            LostMicro = m.LostMicro,
            Claim = m.Claim is { } claim ? ToRecord(claim) : null,
            FailedClaims = (int)m.FailedClaims,
            MaxSettledMicro = m.MaxSettledMicro,
            PayoutDueMicro = m.PayoutDueMicro,
            Payout = m.Payout is { } payout ? new(payout.AmountMicro, payout.To) : null,
            Payouts = (int)m.Payouts,
            Error = ChannelJournal.NullIfEmpty(m.Error),
            TransactionHash = ChannelJournal.NullIfEmpty(m.TransactionHash),
        };

    private static Journal.PayeeSnapshot ToMessage(PayeeChannelSnapshot snapshot)
    {
        var state = snapshot.State;
        return new()
        {
            ChannelId = state.ChannelId.Value,
            PayerPeerId = state.PayerPeerId.Value,
            Terms = state.Terms?.ToByteString() ?? ByteString.Empty,
            AcceptedMicro = state.AcceptedMicro,
            SpentMicro = state.SpentMicro,
            Vouchers = state.Vouchers,
            HighestSignature = state.HighestSignature,
            VoidedSinceVoucher = (uint)state.VoidedSinceVoucher,
            DepositMicro = state.DepositMicro,
            OnChain = state.OnChain,
            SettledMicro = state.SettledMicro,
            CloseRequestedAt = state.CloseRequestedAt,
            Phase = (uint)state.Phase,
            FinalMicro = state.FinalMicro,
            FinalSignature = state.FinalSignature,
            ClosingProblem = state.CloseError ?? "",
            RefundedMicro = state.RefundedMicro,
            ClosingAttempts = (uint)state.ClosingAttempts,
            CallRefundsMicro = state.CallRefundsMicro,
            ServedMicro = state.ServedMicro,
            Escrow = state.OnChain ? ToMessage(state.Escrow) : null,
            Requests =
            {
                state.Requests.OldestFirst.Select(r => new Journal.PayeeRequest
                {
                    RequestId = r.Key,
                    PriceMicro = r.Value.PriceMicro,
                    CumulativeMicro = r.Value.CumulativeMicro,
                    Delivered = r.Value.IsDelivered,
                    Refunded = r.Value.Refund is not null,
                    Refund = r.Value.Refund ?? ByteString.Empty,
                    ForRun = r.Value.ForRun,
                    Run = ToMessage(r.Value.Run),
                    AgentWork = r.Value.IsAgentWork,
                    Metering = r.Value.IsMetering,
                }),
            },
        };
    }

    private static Journal.CallLease? ToMessage(CallLease? run) => run is null ? null : new() { Process = run.Process, DeadlineTicks = run.Deadline.UtcTicks };

    private static CallLease? ToRecord(Journal.CallLease? m) => m is null ? null : new(m.Process, new DateTimeOffset(m.DeadlineTicks, TimeSpan.Zero));

    private static PayeeChannelSnapshot ToRecord(Journal.PayeeSnapshot m) => ToRecord(m, m.Terms.IsEmpty ? null : ChannelTerms.Parser.ParseFrom(m.Terms));

    private static PayeeChannelSnapshot ToRecord(Journal.PayeeSnapshot m, ChannelTerms? terms) =>
        new(
            new PayeeChannelState(new(m.ChannelId))
            {
                PayerPeerId = new(m.PayerPeerId),
                Terms = terms,
                DepositMicro = m.DepositMicro > 0 || m.OnChain ? m.DepositMicro : terms?.DepositMicro ?? 0,
                OnChain = m.OnChain,
                SettledMicro = m.SettledMicro,
                CloseRequestedAt = m.CloseRequestedAt,
                Phase = (ChannelPhase)m.Phase,
                FinalMicro = m.FinalMicro,
                FinalSignature = m.FinalSignature,
                CloseError = ChannelJournal.NullIfEmpty(m.ClosingProblem),
                RefundedMicro = m.RefundedMicro,
                ClosingAttempts = (int)m.ClosingAttempts,
                CallRefundsMicro = m.CallRefundsMicro,
                ServedMicro = m.ServedMicro,
                Escrow = m.Escrow is { } escrow ? ToRecord(escrow) : PayeeEscrowState.Empty,
                AcceptedMicro = m.AcceptedMicro,
                SpentMicro = m.SpentMicro,
                Vouchers = m.Vouchers,
                HighestSignature = m.HighestSignature,
                VoidedSinceVoucher = (int)m.VoidedSinceVoucher,
                Requests = m.Requests.Aggregate(new RecentRequests<PayeeRequest>(), (requests, r) => requests.With(
                        r.RequestId,
                        new PayeeRequest(r.PriceMicro, r.CumulativeMicro, r.Delivered)
                        {
                            Refund = r.Refunded ? r.Refund : null,
                            ForRun = r.ForRun,
                            Run = ToRecord(r.Run),
                            IsAgentWork = r.AgentWork,
                            IsMetering = r.Metering,
                        }
                    )),
            }
        );
}

/// <summary>A snapshot of the payee's side of a channel.</summary>
internal sealed record PayeeChannelSnapshot(PayeeChannelState State);
