using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Serializes the payments that this peer receives over HTTP, for storage in the payments journal (<c>charge_journal.proto</c>).</summary>
internal static class ChargeJournal
{
    private static readonly RecordMapper Mapper = new RecordMapper()
        .Convert<string, ByteString>(text => ByteString.CopyFrom(Hex.Parse(text)), bytes => Hex.Encode(bytes.Span))
        .Except<CallEnded>(nameof(CallEnded.Outcome))
        .Except<ChargePayment>(
            nameof(ChargePayment.Authorization),
            nameof(ChargePayment.Fingerprint),
            nameof(ChargePayment.IdempotencyKey),
            nameof(ChargePayment.AcceptedAt)
        );

    /// <summary>
    /// The journal format for incoming HTTP payments and for the list of payers with unsettled payments. It covers both events and snapshots.
    /// </summary>
    public static JournalFormat Format { get; } =
        new JournalFormat(Mapper)
            .Map<ChargeEvents.Accepted, Journal.ChargeAccepted>("charge-accepted:1")
            .Map<ChargeEvents.Served, Journal.ChargeServed>("charge-served:1")
            .Map<ChargeEvents.Refunded, Journal.ChargeGivenBack>("charge-given-back:1")
            .Map<ChargeEvents.Submitted, Journal.ChargeSubmitted>("charge-submitted:1")
            .Map<ChargeEvents.Broadcast, Journal.ChargeBroadcast>("charge-broadcast:1")
            .Map<ChargeEvents.Settled, Journal.ChargeSettled>("charge-settled:1")
            .Map<ChargeEvents.Failed, Journal.ChargeFailed>("charge-failed:1")
            .Map<ChargeEvents.Retried, Journal.ChargeRetried>("charge-retried:1")
            .Map<ChargeSnapshot, Journal.ChargeSnapshot>("charge-snapshot:1", ToMessage, ToRecord)
            .Map<ChargedPayersState, Journal.ChargedPayersSnapshot>(
                "charged-payers-snapshot:1",
                state => new() { PayerKeys = { state.Payers.Select(payer => payer.Value).Order(StringComparer.Ordinal) } },
                m => new([.. m.PayerKeys.Select(key => new PayerKey(key))])
            )
            .Map<ChargedPayerEvents.Listed, Journal.ChargedPayerListed>("charged-payer-listed:1")
            .Map<ChargedPayerEvents.Removed, Journal.ChargedPayerRemoved>("charged-payer-removed:1");

    private static Journal.ChargePayment ToMessage(ChargePayment p)
    {
        var accepted = new ChargeEvents.Accepted(p.Authorization, p.Fingerprint, p.IdempotencyKey, p.AcceptedAt);
        return Mapper.Write(p, new Journal.ChargePayment { Accepted = Mapper.Write(accepted, new Journal.ChargeAccepted()) });
    }

    private static ChargePayment ToRecord(Journal.ChargePayment m)
    {
        var (authorization, fingerprint, key, at) = Mapper.Read<ChargeEvents.Accepted>(m.Accepted);
        return Mapper.Read<ChargePayment>(m) with { Authorization = authorization, Fingerprint = fingerprint, IdempotencyKey = key, AcceptedAt = at };
    }

    private static Journal.ChargeSnapshot ToMessage(ChargeSnapshot snapshot) =>
        new()
        {
            PayerKey = snapshot.State.PayerKey.Value,
            SettledMicro = snapshot.State.SettledMicro,
            LapsedMicro = snapshot.State.LapsedMicro,
            Submitted = { snapshot.State.Submitted.Order(StringComparer.Ordinal) },
            Payments = { snapshot.State.Payments.Values.Select(ToMessage) },
            Keys = { snapshot.State.Keys.OldestFirst.Select(k => new Journal.ChargeKey { IdempotencyKey = k.Key, PaymentId = k.Value }) },
        };

    // The unsettled and owed totals are recomputed from the payments.
    private static ChargeSnapshot ToRecord(Journal.ChargeSnapshot m)
    {
        var payments = m.Payments.Select(ToRecord).ToList();
        var open = payments.Where(p => p.Settlement == SettlementStatus.Open).ToList();
        return new(
            new ChargeState(new PayerKey(m.PayerKey))
            {
                Payments = payments.ToImmutableDictionary(p => p.Authorization.PaymentId, StringComparer.Ordinal),
                Keys = m.Keys.Aggregate(new RecentRequests<string>(), (keys, k) => keys.With(k.IdempotencyKey, k.PaymentId)),
                Open = open.Select(p => p.Authorization.PaymentId).ToImmutableHashSet(StringComparer.Ordinal),
                Submitted = m.Submitted.ToImmutableHashSet(StringComparer.Ordinal),
                UnsettledMicro = Sum(open),
                UnsettledByToken = open.GroupBy(p => (p.Authorization.ChainId, p.Authorization.Token)).ToImmutableDictionary(g => g.Key, Sum),
                SettledMicro = m.SettledMicro,
                LapsedMicro = m.LapsedMicro,
                OwedMicro = Sum(payments.Where(p => p.Settlement == SettlementStatus.Failed)),
            }
        );
    }

    private static ulong Sum(IEnumerable<ChargePayment> payments) => payments.Aggregate(0UL, (sum, p) => sum + p.Micro);
}

/// <summary>A snapshot of one payer's charges.</summary>
internal sealed record ChargeSnapshot(ChargeState State);
