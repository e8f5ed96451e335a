using Hyperspace.Actors.Micropayments.Bridge.Journal;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Bridge;

/// <summary>A journal event about moving a payment channel to another chain.</summary>
internal interface ITransferEvent
{
    /// <summary>The ID of the channel that is being transferred.</summary>
    ChannelId ChannelId { get; }
}

/// <summary>Events that are no longer written. The ledger still reads them from existing journals, and a cluster's database requires their format.</summary>
internal static class TransferEvents
{
    /// <summary>A transfer was requested. No step has run yet.</summary>
    internal sealed record Begun(ChannelId ChannelId, ChannelKey ChannelKey, ulong FromChainId, ulong ToChainId, DateTimeOffset At) : ITransferEvent;

    /// <summary>The channel on the old chain was closed, and the specified amount was refunded.</summary>
    internal sealed record Closed(ChannelId ChannelId, ulong RefundedMicro) : ITransferEvent;

    /// <summary>The payee opened the new channel.</summary>
    internal sealed record Opened(ChannelId ChannelId, ChannelId NewChannelId) : ITransferEvent;

    /// <summary>The transfer failed permanently.</summary>
    internal sealed record Failed(ChannelId ChannelId, string Reason) : ITransferEvent;
}

/// <summary>Serializes channel transfer events for the payments journal (<c>bridge_journal.proto</c>).</summary>
internal static class TransferJournal
{
    private static readonly RecordMapper Mapper = new();

    /// <summary>The journal format for all transfer events.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<TransferEvents.Begun, TransferBegunV1>(
                "transfer-begun:1",
                e => Mapper.Write(e, new TransferBegunV1 { PayeePeerId = e.ChannelKey.PayeePeerId, Currency = e.ChannelKey.Currency.Code }),
                Mapper.Read<TransferEvents.Begun>
            )
            .Map<TransferEvents.Closed, TransferClosedV1>("transfer-closed:1")
            .Map<TransferEvents.Opened, TransferOpenedV1>("transfer-opened:1")
            .Map<TransferEvents.Failed, TransferFailedV1>("transfer-failed:1");
}
