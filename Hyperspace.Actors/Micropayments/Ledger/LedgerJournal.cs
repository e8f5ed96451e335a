using Google.Protobuf;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Serializes the ledger's own events for the payments journal (<c>ledger_journal.proto</c>).</summary>
internal static class LedgerJournal
{
    /// <summary>The journal format for the ledger's events and snapshot.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<LedgerEvents.RoundClosed, Journal.RoundClosed>("round-closed:1", ToMessage, ToRecord)
            .Map<LedgerEvents.RoundPublished, Journal.RoundPublished>(
                "round-published:1",
                e => new() { StartMs = e.StartMs, Records = { e.Records.Select(record => ByteString.CopyFrom(record)) } },
                m => new(m.StartMs) { Records = [.. m.Records.Select(record => record.ToByteArray())] }
            )
            .Map<LedgerCheckpoint, Journal.LedgerCheckpoint>(
                "ledger-checkpoint:1",
                c => new() { Ordering = c.Ordering, Tables = { c.Tables.ToDictionary(StringComparer.Ordinal) } },
                m => new(m.Ordering, m.Tables)
            )
            .Map<RoundSnapshot, Journal.RoundSnapshot>(
                "rounds-snapshot:1",
                s =>
                    new()
                    {
                        LastStartMs = s.State.LastStartMs,
                        Through = s.State.Through,
                        Unpublished = { s.State.Unpublished.Select(ToMessage) },
                        Recent = { s.State.Recent.Select(record => ByteString.CopyFrom(record)) },
                    },
                m =>
                    new(
                        new RoundState
                        {
                            LastStartMs = m.LastStartMs,
                            Through = m.Through,
                            Unpublished = [.. m.Unpublished.Select(ToRecord)],
                            Recent = [.. m.Recent.Select(record => record.ToByteArray())],
                        }
                    )
            );

    /// <summary>Parses a closed settlement round from the bytes stored in the ledger file.</summary>
    public static LedgerEvents.RoundClosed ParseRoundClosed(byte[] bytes) => ToRecord(Journal.RoundClosed.Parser.ParseFrom(bytes));

    private static Journal.RoundClosed ToMessage(LedgerEvents.RoundClosed e) =>
        new()
        {
            StartMs = e.StartMs,
            Through = e.Through,
            Lines =
            {
                e.Lines.Select(l => new Journal.RoundLine
                {
                    Counterparty = l.Counterparty,
                    Currency = l.Currency,
                    NetMicro = l.NetMicro,
                    PositionMicro = l.PositionMicro,
                }),
            },
        };

    private static LedgerEvents.RoundClosed ToRecord(Journal.RoundClosed m) =>
        new(m.StartMs, m.Through, [.. m.Lines.Select(l => new RoundLine(l.Counterparty, l.Currency, l.NetMicro, l.PositionMicro))]);
}
