using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Serializes the ledger's own events for the payments journal (<c>ledger_journal.proto</c>).</summary>
internal static class LedgerJournal
{
    /// <summary>The journal format for the ledger's events and snapshot.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<LedgerEvents.RoundClosed, Journal.RoundClosed>("round-closed:1")
            .Map<LedgerEvents.RoundPublished, Journal.RoundPublished>("round-published:1")
            .Map<LedgerCheckpoint, Journal.LedgerCheckpoint>(
                "ledger-checkpoint:1",
                c => new() { Ordering = c.Ordering, Tables = { c.Tables.ToDictionary(StringComparer.Ordinal) } },
                m => new(m.Ordering, m.Tables)
            )
            .Map<RoundSnapshot, Journal.RoundSnapshot>("rounds-snapshot:1");

    /// <summary>Parses a closed settlement round from the bytes stored in the ledger file.</summary>
    public static LedgerEvents.RoundClosed ParseRoundClosed(byte[] bytes) => (LedgerEvents.RoundClosed)Format.FromBytes("round-closed:1", bytes);
}
