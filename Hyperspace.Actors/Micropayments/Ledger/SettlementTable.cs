using System.Globalization;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Stores this peer's settlement rounds and the public settlement records received from other peers. The table retains the newest
/// <see cref="MaxPartsPerTrustedPeer"/> records of each trusted peer. The records of all strangers share <see cref="MaxStrangerBytes"/>, and strangers with
/// an account in this ledger have priority. Received records never change an account balance.
/// </summary>
internal sealed class SettlementTable(LedgerFile file, string self)
{
    /// <summary>The maximum number of stored settlement records from each circle member or trusted peer.</summary>
    public const int MaxPartsPerTrustedPeer = 64;

    /// <summary>
    /// The maximum size of strangers' settlement records in the ledger, in bytes. It is a share of <see cref="StrangerLimits.MaxRatingBytes"/>.
    /// </summary>
    public const long MaxStrangerBytes = StrangerLimits.MaxRatingBytes * 8 / 100;

    /// <summary>The maximum number of this peer's own settlement rounds that a query returns.</summary>
    public const int MaxRounds = 16;

    /// <summary>The maximum number of settlement records from other peers in one query result.</summary>
    public const int MaxReceivedParts = 64;

    // The author in the row and in its index entry.
    private const int RowOverhead = 150;

    /// <summary>
    /// Stores settlement records from other peers. Two records with the same author, round and part number are versions of the same record. Only the version
    /// that was signed later is kept.
    /// </summary>
    public void Store(IEnumerable<ReceivedSettlement> records, Func<string, bool> isTrusted)
    {
        var hasStrangers = false;
        file.Connection.CreateFunction("is_trusted", isTrusted);
        file.Connection.CreateFunction("cost", (long bytes) => SqliteFile.EstimateRowBytes(bytes + RowOverhead));
        using (var transaction = file.Connection.BeginTransaction())
        {
            foreach (var received in records)
            {
                if (isTrusted(received.Author))
                {
                    Insert(received, isKnown: true);
                    EvictOldest(received.Author);
                }
                else if (received.Content.CalculateSize() <= MaxStrangerBytes / 2)
                {
                    hasStrangers = true;
                    var balances = file.QueryInt64("SELECT count(*) FROM balances WHERE account = $account", ("$account", Account.Peer(received.Author).Name));
                    Insert(received, isKnown: balances > 0);
                    EvictStrangers();
                }
            }

            transaction.Commit();
        }

        if (hasStrangers)
        {
            file.Connection.TruncateLog(MaxStrangerBytes);
        }
    }

    /// <summary>
    /// Returns the settlements of this peer and of other peers, for one round or for the latest rounds. The result also shows whether each pair of
    /// counterparties reported matching amounts.
    /// </summary>
    /// <param name="startMs">The start of the round, or null for the latest rounds.</param>
    /// <param name="peerId">The peer to filter received settlements by, as author or counterparty, or null for all peers.</param>
    /// <param name="fromCircles">The members' settlements, which are not stored in this table.</param>
    public LedgerSettlements Read(long? startMs, string? peerId = null, params IEnumerable<ReceivedSettlement> fromCircles)
    {
        var local = ReadLocal(startMs);
        var members =
            from record in fromCircles
            where startMs is null || (long)record.Content.RoundMs == startMs
            where peerId is null || record.Author == peerId || record.Content.Lines.Any(line => line.Counterparty == peerId)
            orderby record.Content.RoundMs descending, record.Envelope.Author, record.Content.Part
            select ToView(record.Author, record.Content);
        var others = ReadReceived(startMs, peerId);
        var maxFromMembers = Math.Max(MaxReceivedParts / 2, MaxReceivedParts - others.Count);
        var received = members.Take(maxFromMembers).Concat(others).Take(MaxReceivedParts).ToList();
        return new LedgerSettlements(local, received, Compare([.. local, .. received]));
    }

    /// <summary>Returns whether a record of an author's round is stored.</summary>
    public bool Contains(string author, long startMs) =>
        file.QueryInt64("SELECT count(*) FROM heard WHERE author = $author AND start_ms = $start", ("$author", author), ("$start", startMs)) > 0;

    /// <summary>
    /// Checks whether peers that paid each other reported matching amounts in their settlement statements. The result lists each pair of peers once per period
    /// and currency. In each pair, the peer whose statement appears first in the input comes first.
    /// </summary>
    public static IReadOnlyList<SettlementPair> Compare(IReadOnlyList<SettlementView> settlements)
    {
        var lines = new Dictionary<LineKey, SettlementLineView>();
        var rounds = new HashSet<(string Round, string Author)>();
        var order = new List<LineKey>();
        foreach (var settlement in settlements)
        {
            // A line that is missing from an excerpt is not a disagreement.
            if (!settlement.IsExcerpt)
            {
                rounds.Add((settlement.Round, settlement.PeerId));
            }

            foreach (var line in settlement.Lines)
            {
                var key = new LineKey(settlement.Round, settlement.PeerId, line.Counterparty, line.Net.Currency);
                if (lines.TryAdd(key, line))
                {
                    order.Add(key);
                }
            }
        }

        var pairs = new List<SettlementPair>();
        var paired = new HashSet<LineKey>();
        foreach (var key in order)
        {
            var mirror = key with { Author = key.Counterparty, Counterparty = key.Author };
            var hasOtherSide = lines.ContainsKey(mirror) || rounds.Contains((key.Round, key.Counterparty));
            if (paired.Contains(mirror) || !hasOtherSide)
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

    private void Insert(ReceivedSettlement received, bool isKnown) =>
        file.Execute(
            """
            INSERT INTO heard VALUES ($author, $start, $part, $wall, (SELECT coalesce(max(arrival), 0) + 1 FROM heard), $known, $settlement)
            ON CONFLICT (author, start_ms, part) DO UPDATE SET wall_ms = $wall, known = $known, settlement = $settlement WHERE $wall > wall_ms
            """,
            ("$author", received.Author),
            ("$start", (long)received.Content.RoundMs),
            ("$part", (long)received.Content.Part),
            ("$wall", (long)received.Time.WallMs),
            ("$known", isKnown ? 1 : 0),
            ("$settlement", Google.Protobuf.MessageExtensions.ToByteArray(received.Content))
        );

    private void EvictOldest(string author) =>
        file.Execute(
            """
            DELETE FROM heard WHERE author = $author AND (start_ms, part) NOT IN (
              SELECT start_ms, part FROM heard WHERE author = $author ORDER BY start_ms DESC, part LIMIT $max)
            """,
            ("$author", author),
            ("$max", MaxPartsPerTrustedPeer)
        );

    // Among strangers of the same priority, every author's newest record comes before any author's second newest.
    private void EvictStrangers() =>
        file.Execute(
            """
            DELETE FROM heard WHERE (author, start_ms, part) IN (
              SELECT author, start_ms, part FROM (
                SELECT author, start_ms, part, sum(size) OVER (ORDER BY known DESC, place, arrival DESC) AS used FROM (
                  SELECT author, start_ms, part, known, arrival, cost(length(settlement)) AS size,
                    row_number() OVER (PARTITION BY author ORDER BY start_ms DESC, part) AS place
                  FROM heard WHERE NOT is_trusted(author)))
              WHERE used > $max)
            """,
            ("$max", MaxStrangerBytes)
        );

    private List<SettlementView> ReadLocal(long? startMs) =>
        file.Prepared.Query(
            "SELECT event, published FROM rounds WHERE $0 < 0 OR start_ms = $0 ORDER BY start_ms DESC LIMIT $1",
            reader => ToView(self, LedgerJournal.ParseRoundClosed(reader.GetFieldValue<byte[]>(0)), reader.GetInt64(1) > 0),
            startMs ?? -1,
            MaxRounds
        );

    private List<SettlementView> ReadReceived(long? startMs, string? peerId) =>
        file.Prepared.Query(
            """
            SELECT author, settlement FROM heard
            WHERE ($0 < 0 OR start_ms = $0) AND ($1 = '' OR author = $1 OR instr(settlement, CAST($1 AS BLOB)) > 0)
            ORDER BY known DESC, start_ms DESC, author, part LIMIT $2
            """,
            reader => ToView(reader.GetString(0), Settlement.Parser.ParseFrom(reader.GetFieldValue<byte[]>(1))),
            startMs ?? -1,
            peerId ?? "",
            MaxReceivedParts
        );

    private static SettlementView ToView(string author, Settlement settlement) =>
        new(
            author,
            RoundState.FormatName((long)settlement.RoundMs),
            [.. settlement.Lines.Select(l => ToLineView(l.Counterparty, l.Currency, l.NetMicro, l.PositionMicro))],
            Published: true
        )
        {
            IsExcerpt = settlement.Excerpt,
        };

    private static SettlementLineView ToLineView(string counterparty, string currency, long netMicro, long positionMicro) =>
        new(
            counterparty,
            new LedgerAmount(netMicro.ToString(CultureInfo.InvariantCulture), currency),
            new LedgerAmount(positionMicro.ToString(CultureInfo.InvariantCulture), currency)
        );

    private readonly record struct LineKey(string Round, string Author, string Counterparty, string Currency);
}
