using Google.Protobuf;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>The net amount paid between this peer and one counterparty during one settlement period.</summary>
/// <param name="Counterparty">The counterparty's peer ID or address.</param>
/// <param name="Currency">The currency code.</param>
/// <param name="NetMicro">The net amount for this round: positive if the counterparty owes this peer, negative if this peer owes the counterparty.</param>
/// <param name="PositionMicro">The cumulative net amount over all rounds, including this one.</param>
internal sealed record RoundLine(string Counterparty, string Currency, long NetMicro, long PositionMicro);

/// <summary>The events that the ledger itself persists. All other ledger data is derived from the events of other actors.</summary>
internal static class LedgerEvents
{
    /// <summary>A settlement round was closed and can now be published.</summary>
    /// <param name="StartMs">The start of the round's period, in Unix milliseconds.</param>
    /// <param name="Through">The last journal position in the round. The round starts where the previous round ended.</param>
    /// <param name="Lines">The net amounts, sorted by counterparty and then by currency.</param>
    public sealed record RoundClosed(long StartMs, long Through, IReadOnlyList<RoundLine> Lines);

    /// <summary>A settlement round was published.</summary>
    public sealed record RoundPublished(long StartMs)
    {
        /// <summary>
        /// The round's public envelopes. They are stored instead of being signed again, because new envelopes could disclose payments with a former circle
        /// member.
        /// </summary>
        public IReadOnlyList<byte[]> Records { get; init; } = [];
    }
}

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
