using Google.Protobuf;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Serializes payer channels, payee channels and the channel list for the payments journal (<c>channels_journal.proto</c>).</summary>
internal static class ChannelJournal
{
    /// <summary>The journal format for the events and snapshots of payer channels, payee channels and the channel list.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .MapPayerSide()
            .MapPayeeSide()
            .Map<ChannelBatch, Journal.ChannelBatch>(
                "channel-batch:1",
                b =>
                    new()
                    {
                        Events =
                        {
                            b.Events.Select(e => new Journal.BatchedEvent
                            {
                                Manifest = Format!.GetManifest(e),
                                Event = UnsafeByteOperations.UnsafeWrap(Format.ToBytes(e)),
                            }),
                        },
                    },
                m => new(m.Events.Select(e => Format!.FromBytes(e.Manifest, e.Event.ToByteArray())).ToList())
            )
            .Map<ChannelListEvents.PayerListed, Journal.PayerListed>(
                "payer-listed:1",
                e => new() { ChannelKey = e.ChannelKey.ToString() },
                m => new(ChannelKey.Parse(m.ChannelKey))
            )
            .Map<ChannelListEvents.DepositReserved, Journal.DepositReserved>(
                "deposit-reserved:1",
                e => new() { ChannelKey = e.ChannelKey.ToString(), AmountMicro = e.AmountMicro },
                m => new(ChannelKey.Parse(m.ChannelKey), m.AmountMicro)
            )
            .Map<ChannelListEvents.PayeeAdmitted, Journal.PayeeAdmitted>(
                "payee-admitted:1",
                e =>
                    new()
                    {
                        ChannelId = e.ChannelId.Value,
                        PayerPeerId = e.PayerPeerId,
                        Currency = e.Deposit.Currency.Code,
                        DepositMicro = e.Deposit.MicroUnits,
                    },
                m => new(new(m.ChannelId), m.PayerPeerId, new Amount(m.DepositMicro, Currency.Parse(m.Currency)))
            )
            .Map<ChannelListEvents.PayeeReleased, Journal.PayeeReleased>(
                "payee-released:1",
                e => new() { ChannelId = e.ChannelId.Value, OwedMicro = e.OwedMicro },
                m => new(new(m.ChannelId), m.OwedMicro)
            )
            .Map<ChannelListEvents.CreditLimitSet, Journal.CreditLimited>(
                "credit-limited:1",
                e =>
                    e.LimitMicro is { } limit
                        ? new()
                        {
                            Counterparty = e.Counterparty,
                            Currency = e.Currency.Code,
                            LimitMicro = limit,
                        }
                        : new() { Counterparty = e.Counterparty, Currency = e.Currency.Code },
                m => new(m.Counterparty, Currency.Parse(m.Currency), m.HasLimitMicro ? m.LimitMicro : null)
            )
            .Map<ChannelListEvents.ExternalPaymentRecorded, Journal.MoneyMoved>(
                "money-moved:1",
                e =>
                    new()
                    {
                        Counterparty = e.Counterparty,
                        Currency = e.Amount.Currency.Code,
                        AmountMicro = e.Amount.MicroUnits,
                        Received = e.IsReceived,
                        Reference = e.Reference ?? "",
                        Memo = e.Memo ?? "",
                        ChainId = e.OnChain?.ChainId ?? 0,
                        Token = e.OnChain?.Token ?? "",
                        TransactionHash = e.OnChain?.TransactionHash ?? "",
                        Payout = e.OnChain?.Payout ?? "",
                    },
                m =>
                    new(
                        m.Counterparty,
                        new Amount(m.AmountMicro, Currency.Parse(m.Currency)),
                        m.Received,
                        NullIfEmpty(m.Reference),
                        NullIfEmpty(m.Memo),
                        m.ChainId == 0 ? null : new(m.ChainId, m.Token, m.TransactionHash, NullIfEmpty(m.Payout))
                    )
            );

    /// <summary>Converts an empty string to null, because protobuf represents a missing string as empty.</summary>
    public static string? NullIfEmpty(string text) => text.Length > 0 ? text : null;
}

/// <summary>An ordered group of channel events that are persisted in a single write.</summary>
internal sealed record ChannelBatch(IReadOnlyList<object> Events) : IHasPaidOutcomes
{
    /// <inheritdoc/>
    public IEnumerable<PaidOutcome> Outcomes => Events.OfType<IHasPaidOutcomes>().SelectMany(e => e.Outcomes);
}
