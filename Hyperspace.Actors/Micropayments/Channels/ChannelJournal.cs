using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Serializes payer channels, payee channels and the channel list for the payments journal (<c>channels_journal.proto</c>).</summary>
internal static class ChannelJournal
{
    public static readonly RecordMapper Mapper = new RecordMapper()
        .Convert<ChannelTerms, ByteString>(terms => terms.ToByteString(), ChannelTerms.Parser.ParseFrom)
        .Except<CallEnded>(nameof(CallEnded.Outcome))
        .Except<ChannelListEvents.ExternalPaymentRecorded>(nameof(ChannelListEvents.ExternalPaymentRecorded.OnChain))
        .Except<PayerChannelState>(
            nameof(PayerChannelState.Window),
            nameof(PayerChannelState.RecentSessions),
            nameof(PayerChannelState.Handles),
            nameof(PayerChannelState.Problem),
            nameof(PayerChannelState.InFlight),
            nameof(PayerChannelState.InFlightMicro)
        )
        .Except<PayerChannelState>(nameof(PayerChannelState.Requests), nameof(PayerChannelState.AwaitedRefunds), nameof(PayerChannelState.LastPaid))
        .Except<PayeeChannelEvents.Refunded>(nameof(PayeeChannelEvents.Refunded.WasServed))
        .Except<PayeeChannelState>(nameof(PayeeChannelState.VerifierFactory), nameof(PayeeChannelState.IsRecovered), nameof(PayeeChannelState.IsLeaseValid))
        .Except<PayeeChannelState>(nameof(PayeeChannelState.Requests))
        .Except<PayeeEscrowState>(nameof(PayeeEscrowState.ReadAt), nameof(PayeeEscrowState.HasPayoutAddress), nameof(PayeeEscrowState.PayoutError))
        .Except<PayeeRequest>(nameof(PayeeRequest.IsPaidSinceRecovery));

    /// <summary>The journal format for the events and snapshots of payer channels, payee channels and the channel list.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat(Mapper)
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
            .Map<ChannelListEvents.PayerListed, Journal.PayerListed>("payer-listed:1")
            .Map<ChannelListEvents.DepositReserved, Journal.DepositReserved>("deposit-reserved:1")
            .Map<ChannelListEvents.PayeeAdmitted, Journal.PayeeAdmitted>("payee-admitted:1")
            .Map<ChannelListEvents.PayeeReleased, Journal.PayeeReleased>("payee-released:1")
            .Map<ChannelListEvents.CreditLimitSet, Journal.CreditLimited>("credit-limited:1")
            .Map<ChannelListEvents.ExternalPaymentRecorded, Journal.MoneyMoved>(
                "money-moved:1",
                e => Mapper.Write(e, e.OnChain is null ? new() : Mapper.Write(e.OnChain, new Journal.MoneyMoved())),
                m => Mapper.Read<ChannelListEvents.ExternalPaymentRecorded>(m) with { OnChain = m.ChainId == 0 ? null : Mapper.Read<OnChainPayment>(m) }
            );
}

/// <summary>An ordered group of channel events that are persisted in a single write.</summary>
internal sealed record ChannelBatch(IReadOnlyList<object> Events) : IHasPaidOutcomes
{
    /// <inheritdoc/>
    public IEnumerable<PaidOutcome> Outcomes => Events.OfType<IHasPaidOutcomes>().SelectMany(e => e.Outcomes);
}
