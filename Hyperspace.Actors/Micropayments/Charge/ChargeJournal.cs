using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Serializes the payments that this peer receives over HTTP, for storage in the payments journal (<c>charge_journal.proto</c>).</summary>
internal static class ChargeJournal
{
    /// <summary>
    /// The journal format for incoming HTTP payments and for the list of payers with unsettled payments. It covers both events and snapshots.
    /// </summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<ChargeEvents.Accepted, Journal.ChargeAccepted>("charge-accepted:1", ToMessage, ToRecord)
            .Map<ChargeEvents.Served, Journal.ChargeServed>(
                "charge-served:1",
                e =>
                    new()
                    {
                        PaymentId = e.PaymentId,
                        Status = e.Status,
                        BodyHash = e.BodyHash,
                        UnusedMicro = e.UnusedMicro,
                    },
                m => new(m.PaymentId, m.Status, m.BodyHash) { UnusedMicro = m.UnusedMicro }
            )
            .Map<ChargeEvents.Refunded, Journal.ChargeGivenBack>(
                "charge-given-back:1",
                e =>
                    new()
                    {
                        PaymentId = e.PaymentId,
                        Reason = e.Reason,
                        AtUnixMs = e.At.ToUnixTimeMilliseconds(),
                    },
                m => new(m.PaymentId, m.Reason, DateTimeOffset.FromUnixTimeMilliseconds(m.AtUnixMs))
            )
            .Map<ChargeEvents.Settled, Journal.ChargeSettled>(
                "charge-settled:1",
                e =>
                    new()
                    {
                        PaymentId = e.PaymentId,
                        TransactionHash = e.TransactionHash,
                        FeeWei = e.FeeWei,
                    },
                m => new(m.PaymentId, m.TransactionHash, m.FeeWei)
            )
            .Map<ChargeEvents.Failed, Journal.ChargeFailed>(
                "charge-failed:1",
                e => new() { PaymentId = e.PaymentId, Reason = e.Reason },
                m => new(m.PaymentId, m.Reason)
            )
            .Map<ChargeEvents.Retried, Journal.ChargeRetried>("charge-retried:1", e => new() { PaymentId = e.PaymentId }, m => new(m.PaymentId))
            .Map<ChargeSnapshot, Journal.ChargeSnapshot>("charge-snapshot:1", ToMessage, ToRecord)
            .Map<ChargedPayersState, Journal.ChargedPayersSnapshot>(
                "charged-payers-snapshot:1",
                state => new() { PayerKeys = { state.Payers.Select(payer => payer.Value).Order(StringComparer.Ordinal) } },
                m => new([.. m.PayerKeys.Select(key => new PayerKey(key))])
            )
            .Map<ChargedPayerEvents.Listed, Journal.ChargedPayerListed>(
                "charged-payer-listed:1",
                e => new() { PayerKey = e.PayerKey.Value },
                m => new(new PayerKey(m.PayerKey))
            )
            .Map<ChargedPayerEvents.Removed, Journal.ChargedPayerRemoved>(
                "charged-payer-removed:1",
                e => new() { PayerKey = e.PayerKey.Value },
                m => new(new PayerKey(m.PayerKey))
            );

    private static Journal.ChargeAccepted ToMessage(ChargeEvents.Accepted e)
    {
        var message = ToMessage(e.Authorization, e.Fingerprint, e.IdempotencyKey, e.At);
        message.Tool = e.Tool ?? "";
        return message;
    }

    private static Journal.ChargeAccepted ToMessage(ChargeAuthorization a, string fingerprint, string? idempotencyKey, DateTimeOffset at) =>
        new()
        {
            ChainId = a.ChainId,
            Token = Bytes(a.Token),
            From = Bytes(a.From),
            To = Bytes(a.To),
            Micro = a.Value.MicroUnits,
            Currency = a.Value.Currency.Code,
            ValidAfter = a.ValidAfter,
            ValidBefore = a.ValidBefore,
            Nonce = Bytes(a.Nonce),
            Signature = Bytes(a.Signature),
            Settler = a.Settler is null ? ByteString.Empty : Bytes(a.Settler),
            IsPayout = a.IsPayout,
            Fingerprint = fingerprint,
            IdempotencyKey = idempotencyKey ?? "",
            AtUnixMs = at.ToUnixTimeMilliseconds(),
        };

    private static ChargeEvents.Accepted ToRecord(Journal.ChargeAccepted m) =>
        new(
            new ChargeAuthorization(
                m.ChainId,
                Text(m.Token),
                Text(m.From),
                Text(m.To),
                new Amount(m.Micro, Currency.Parse(m.Currency)),
                m.ValidAfter,
                m.ValidBefore,
                Text(m.Nonce),
                Text(m.Signature)
            )
            {
                Settler = m.Settler.IsEmpty ? null : Text(m.Settler),
                IsPayout = m.IsPayout,
            },
            m.Fingerprint,
            m.IdempotencyKey.Length > 0 ? m.IdempotencyKey : null,
            DateTimeOffset.FromUnixTimeMilliseconds(m.AtUnixMs)
        )
        {
            Tool = m.Tool.Length > 0 ? m.Tool : null,
        };

    private static Journal.ChargeSnapshot ToMessage(ChargeSnapshot snapshot) =>
        new()
        {
            PayerKey = snapshot.State.PayerKey.Value,
            SettledMicro = snapshot.State.SettledMicro,
            ServedMicro = snapshot.State.ServedMicro,
            GivenBackMicro = snapshot.State.RefundedMicro,
            UncoveredUnixMs = { snapshot.State.UncoveredRefundTimes },
            Payments =
            {
                snapshot.State.Payments.Values.Select(p => new Journal.ChargePayment
                {
                    Accepted = ToMessage(p.Authorization, p.Fingerprint, p.IdempotencyKey, p.AcceptedAt),
                    Served = p.IsServed,
                    Status = p.Status,
                    BodyHash = p.BodyHash,
                    Settlement = (uint)p.Settlement,
                    Attempt = (uint)p.Attempt,
                    UnusedMicro = p.UnusedMicro,
                }),
            },
            Keys = { snapshot.State.Keys.OldestFirst.Select(k => new Journal.ChargeKey { IdempotencyKey = k.Key, PaymentId = k.Value }) },
        };

    // The unsettled and owed totals are recomputed from the payments.
    private static ChargeSnapshot ToRecord(Journal.ChargeSnapshot m)
    {
        var payments = m
            .Payments.Select(p =>
            {
                var accepted = ToRecord(p.Accepted);
                return new ChargePayment(accepted.Authorization, accepted.Fingerprint, accepted.IdempotencyKey, accepted.At)
                {
                    IsServed = p.Served,
                    Status = p.Status,
                    BodyHash = p.BodyHash,
                    Settlement = (SettlementStatus)p.Settlement,
                    Attempt = (int)p.Attempt,
                    UnusedMicro = p.UnusedMicro,
                };
            })
            .ToList();
        var open = payments.Where(p => p.Settlement == SettlementStatus.Open).ToList();
        return new(
            new ChargeState(new PayerKey(m.PayerKey))
            {
                Payments = payments.ToImmutableDictionary(p => p.Authorization.PaymentId, StringComparer.Ordinal),
                Keys = m.Keys.Aggregate(new RecentRequests<string>(), (keys, k) => keys.With(k.IdempotencyKey, k.PaymentId)),
                Open = open.Select(p => p.Authorization.PaymentId).ToImmutableHashSet(StringComparer.Ordinal),
                UnsettledMicro = Sum(open),
                UnsettledByToken = open.GroupBy(p => (p.Authorization.ChainId, p.Authorization.Token)).ToImmutableDictionary(g => g.Key, Sum),
                SettledMicro = m.SettledMicro,
                ServedMicro = m.ServedMicro,
                RefundedMicro = m.GivenBackMicro,
                UncoveredRefundTimes = [.. m.UncoveredUnixMs],
                OwedMicro = Sum(payments.Where(p => p.Settlement == SettlementStatus.Failed)),
            }
        );
    }

    private static ulong Sum(IEnumerable<ChargePayment> payments) => payments.Aggregate(0UL, (sum, p) => sum + p.Micro);

    private static ByteString Bytes(string text) => ByteString.CopyFrom(Hex.Parse(text));

    private static string Text(ByteString bytes) => Hex.Encode(bytes.Span);
}

/// <summary>A snapshot of one payer's charges.</summary>
internal sealed record ChargeSnapshot(ChargeState State);
