using System.Globalization;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Stores this peer's settlement rounds and the settlement records received from other peers. From each peer that has an account in this ledger, the table
/// keeps the newest <see cref="MaxPartsPerCounterparty"/> records. From all remaining peers together, it keeps the last <see cref="MaxStrangerParts"/> records.
/// Received records never change an account balance.
/// </summary>
internal sealed class SettlementTable(LedgerFile file, string self)
{
    /// <summary>The maximum number of settlement records that are kept from each peer that has an account in this ledger.</summary>
    public const int MaxPartsPerCounterparty = 64;

    /// <summary>The maximum total number of stored settlement records from strangers. A stranger is a peer that has no account in this ledger.</summary>
    public const int MaxStrangerParts = 256;

    /// <summary>The maximum number of this peer's own settlement rounds that a query returns.</summary>
    public const int MaxRounds = 16;

    /// <summary>The maximum number of settlement records from other peers in one query result.</summary>
    public const int MaxReceivedParts = 64;

    /// <summary>
    /// Stores a settlement record from another peer. Two records with the same author, round and part number are versions of the same record. Only the version
    /// that was signed later is kept.
    /// </summary>
    public void Store(ReceivedSettlement received)
    {
        using var transaction = file.Connection.BeginTransaction();
        var known = file.QueryInt64("SELECT count(*) FROM balances WHERE account = $account", ("$account", Account.Peer(received.Author).Name)) > 0;
        file.Execute(
            """
            INSERT INTO heard VALUES ($author, $start, $part, $wall, (SELECT coalesce(max(arrival), 0) + 1 FROM heard), $known, $settlement)
            ON CONFLICT (author, start_ms, part) DO UPDATE SET wall_ms = $wall, known = $known, settlement = $settlement WHERE $wall > wall_ms
            """,
            ("$author", received.Author),
            ("$start", (long)received.Content.RoundMs),
            ("$part", (long)received.Content.Part),
            ("$wall", (long)received.Time.WallMs),
            ("$known", known ? 1 : 0),
            ("$settlement", Google.Protobuf.MessageExtensions.ToByteArray(received.Content))
        );
        if (known)
        {
            file.Execute(
                """
                DELETE FROM heard WHERE author = $author AND (start_ms, part) NOT IN (
                  SELECT start_ms, part FROM heard WHERE author = $author ORDER BY start_ms DESC, part LIMIT $max)
                """,
                ("$author", received.Author),
                ("$max", MaxPartsPerCounterparty)
            );
        }
        else
        {
            file.Execute(
                "DELETE FROM heard WHERE known = 0 AND arrival NOT IN (SELECT arrival FROM heard WHERE known = 0 ORDER BY arrival DESC LIMIT $max)",
                ("$max", MaxStrangerParts)
            );
        }

        transaction.Commit();
    }

    /// <summary>
    /// Returns the settlements of this peer and of other peers, for one round or for the latest rounds. The result also shows whether each pair of
    /// counterparties reported matching amounts.
    /// </summary>
    public LedgerSettlements Read(long? startMs)
    {
        var local = ReadLocal(startMs);
        var received = ReadReceived(startMs);
        return new LedgerSettlements(local, received, Compare([.. local, .. received]));
    }

    /// <summary>
    /// Checks whether peers that paid each other reported matching amounts in their settlement statements. The result lists each pair of peers once per period
    /// and currency. In each pair, the peer whose statement appears first in the input comes first.
    /// </summary>
    public static IReadOnlyList<SettlementPair> Compare(IReadOnlyList<SettlementView> settlements)
    {
        var lines = new Dictionary<(string Round, string Author, string Counterparty, string Currency), SettlementLineView>();
        var rounds = new HashSet<(string Round, string Author)>();
        var order = new List<(string Round, string Author, string Counterparty, string Currency)>();
        foreach (var settlement in settlements)
        {
            rounds.Add((settlement.Round, settlement.PeerId));
            foreach (var line in settlement.Lines)
            {
                var key = (settlement.Round, settlement.PeerId, line.Counterparty, line.Net.Currency);
                if (lines.TryAdd(key, line))
                {
                    order.Add(key);
                }
            }
        }

        var pairs = new List<SettlementPair>();
        var paired = new HashSet<(string, string, string, string)>();
        foreach (var key in order)
        {
            var mirror = (key.Round, key.Counterparty, key.Author, key.Currency);
            if (paired.Contains(mirror) || !rounds.Contains((key.Round, key.Counterparty)))
            {
                continue;
            }

            paired.Add(key);
            var line = lines[key];
            var other = lines.GetValueOrDefault(mirror);
            pairs.Add(
                new SettlementPair(
                    key.Round,
                    key.Author,
                    key.Counterparty,
                    line.Net,
                    other?.Net,
                    IsMirror(line.Net, other?.Net),
                    IsMirror(line.Position, other?.Position)
                )
            );
        }

        return pairs;
    }

    /// <summary>Converts one of this peer's settlement rounds to the view that is returned to callers.</summary>
    public static SettlementView ToView(string self, LedgerEvents.RoundClosed round, bool published) =>
        new(
            self,
            RoundState.FormatName(round.StartMs),
            [.. round.Lines.Take(SettlementRecords.MaxLines).Select(l => ToLineView(l.Counterparty, l.Currency, l.NetMicro, l.PositionMicro))],
            published
        );

    private static bool IsMirror(LedgerAmount amount, LedgerAmount? other) =>
        LedgerPage.ParseAmount(amount.Units) + LedgerPage.ParseAmount(other?.Units ?? "0") == 0;

    private List<SettlementView> ReadLocal(long? startMs)
    {
        using var command = file.CreateCommand(
            "SELECT event, published FROM rounds WHERE $start < 0 OR start_ms = $start ORDER BY start_ms DESC LIMIT $limit",
            ("$start", startMs ?? -1),
            ("$limit", MaxRounds)
        );
        using var reader = command.ExecuteReader();
        var local = new List<SettlementView>();
        while (reader.Read())
        {
            local.Add(ToView(self, LedgerJournal.ParseRoundClosed(reader.GetFieldValue<byte[]>(0)), reader.GetInt64(1) > 0));
        }

        return local;
    }

    private List<SettlementView> ReadReceived(long? startMs)
    {
        using var command = file.CreateCommand(
            """
            SELECT author, start_ms, settlement FROM heard WHERE $start < 0 OR start_ms = $start
            ORDER BY known DESC, start_ms DESC, author, part LIMIT $limit
            """,
            ("$start", startMs ?? -1),
            ("$limit", MaxReceivedParts)
        );
        using var reader = command.ExecuteReader();
        var received = new List<SettlementView>();
        while (reader.Read())
        {
            var settlement = Settlement.Parser.ParseFrom(reader.GetFieldValue<byte[]>(2));
            received.Add(
                new SettlementView(
                    reader.GetString(0),
                    RoundState.FormatName(reader.GetInt64(1)),
                    [.. settlement.Lines.Select(l => ToLineView(l.Counterparty, l.Currency, l.NetMicro, l.PositionMicro))],
                    Published: true
                )
            );
        }

        return received;
    }

    private static SettlementLineView ToLineView(string counterparty, string currency, long netMicro, long positionMicro) =>
        new(
            counterparty,
            new LedgerAmount(netMicro.ToString(CultureInfo.InvariantCulture), currency),
            new LedgerAmount(positionMicro.ToString(CultureInfo.InvariantCulture), currency)
        );
}
