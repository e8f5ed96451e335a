using System.Globalization;
using Hyperspace.Contracts.Micropayments;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Runs read queries against the ledger file. Every result is bounded in size.</summary>
internal sealed class LedgerQueries(LedgerFile file)
{
    /// <summary>The maximum number of accounts or lines in one result.</summary>
    public const int MaxRows = 1000;

    // Sorts after every character that can follow a prefix in an account name.
    private const string MaxCodePoint = "\U0010FFFF";

    /// <summary>
    /// Returns the balances of accounts in every currency. Includes only accounts whose names start with <paramref name="prefix"/> and sort after
    /// <paramref name="after"/>.
    /// </summary>
    public LedgerBalances GetBalances(string prefix, string after, int limit)
    {
        var balances = file.Prepared.Query(
            """
            SELECT account, currency, debits, credits FROM balances WHERE account IN
              (SELECT DISTINCT account FROM balances WHERE account > $0 AND account >= $1 AND account < $2 ORDER BY account LIMIT $3)
            ORDER BY account, currency
            """,
            ReadBalance,
            after,
            prefix,
            prefix + MaxCodePoint,
            limit
        );
        var accounts = balances.Select(b => b.Account).Distinct(StringComparer.Ordinal).Count();
        return new LedgerBalances(balances, accounts < limit ? null : balances[^1].Account);
    }

    /// <summary>Returns an account's balance in each of its currencies.</summary>
    public IReadOnlyList<LedgerBalance> GetAccountBalances(string account) =>
        file.Prepared.Query("SELECT account, currency, debits, credits FROM balances WHERE account = $0 ORDER BY currency", ReadBalance, account);

    /// <summary>Returns an account's first or latest lines after the specified cursor.</summary>
    public LedgerStatement GetStatement(string account, string? currency, long after, int limit, bool latest = false)
    {
        const string Condition = "l.account = $account AND ($currency = '' OR l.currency = $currency)";
        (string, object)[] parameters = [("$account", account), ("$currency", currency ?? "")];
        if (latest)
        {
            const string Preceding = $"SELECT COALESCE((SELECT l.id FROM lines l WHERE {Condition} ORDER BY l.id DESC LIMIT 1 OFFSET $limit), 0)";
            after = Math.Max(after, file.QueryInt64(Preceding, [("$limit", limit), .. parameters]));
        }

        var lines = ReadLines(Condition, after, limit, parameters);
        return new LedgerStatement(account, lines, latest || lines.Count < limit ? 0 : lines[^1].Cursor);
    }

    /// <summary>Returns the lines of all accounts after a cursor, or null if compaction may have removed some of them since the cursor was issued.</summary>
    public LedgerLines? GetLines(long after, int limit)
    {
        var checkpoint = file.GetCheckpoint();
        if (after > 0 && checkpoint > 0 && after < LedgerPage.GetFirstLineId(checkpoint + 1))
        {
            return null;
        }

        var lines = ReadLines("TRUE", after, limit);
        return new LedgerLines(lines, lines.Count < limit ? 0 : lines[^1].Cursor, checkpoint > 0);
    }

    /// <summary>Returns the time of the first channel payment after a journal position, or null if there is none.</summary>
    public DateTimeOffset? GetFirstPaymentTimeAfter(long ordering)
    {
        var firstLine = LedgerPage.GetFirstLineId(ordering + 1);
        var id = file.QueryInt64($"SELECT id FROM lines WHERE {LedgerFile.IsChannelLine} AND id >= $id ORDER BY id LIMIT 1", ("$id", firstLine));
        if (id <= 0)
        {
            return null;
        }

        var timeMs = file.QueryInt64("SELECT time_ms FROM entries WHERE number = $number", ("$number", id / Entry.MaxLines));
        return DateTimeOffset.FromUnixTimeMilliseconds(timeMs);
    }

    /// <summary>
    /// Returns the journal position at which a period ends. This is the position just before the first ledger entry dated <paramref name="endMs"/> or later.
    /// Only entries after position <paramref name="ordering"/> are considered. If there is no such entry, returns the ledger's current position.
    /// </summary>
    public long GetLastOrderingBefore(long ordering, long endMs)
    {
        var first = file.QueryInt64(
            "SELECT min(number) FROM entries WHERE number >= $number AND time_ms >= $end",
            ("$number", LedgerPage.GetFirstEntryNumber(ordering + 1)),
            ("$end", endMs)
        );
        return first > 0 ? (first / LedgerPage.MaxParts) - 1 : file.GetPosition().Ordering;
    }

    /// <summary>Computes the net amount for each counterparty by summing the channel payments that lie between two journal positions.</summary>
    /// <param name="after">The position where the previous round ended (exclusive).</param>
    /// <param name="through">The position where this round ends (inclusive).</param>
    /// <param name="getPosition">A function that returns a counterparty's net debt in a currency over all earlier rounds, in micro-units.</param>
    public IReadOnlyList<RoundLine> ComputeRound(long after, long through, Func<string, string, long> getPosition)
    {
        var nets = SumChannelPayments(after, through);
        var ordered = nets.OrderBy(net => net.Key.Who, StringComparer.Ordinal).ThenBy(net => net.Key.Currency, StringComparer.Ordinal);
        var lines = new List<RoundLine>();
        foreach (var ((who, currency), sum) in ordered)
        {
            var amount = checked((long)sum);
            var position = checked((long)(getPosition(who, currency) + sum));
            lines.Add(new RoundLine(who, currency, amount, position));
        }

        return lines;
    }

    private Dictionary<(string Who, string Currency), Int128> SumChannelPayments(long after, long through)
    {
        var nets = new Dictionary<(string Who, string Currency), Int128>();
        using var command = file.CreateCommand(
            $"SELECT account, currency, amount FROM lines WHERE {LedgerFile.IsChannelLine} "
                + "AND id >= $from AND id < $to AND account >= $peers AND account < $end",
            ("$from", LedgerPage.GetFirstLineId(after + 1)),
            ("$to", LedgerPage.GetFirstLineId(through + 1)),
            ("$peers", Account.PeerPrefix),
            ("$end", Account.PeerPrefix + MaxCodePoint)
        );
        using var reader = command.ExecuteReader();
        while (reader.Read())
        {
            var key = (reader.GetString(0)[Account.PeerPrefix.Length..], reader.GetString(1));
            nets[key] = nets.GetValueOrDefault(key) + LedgerPage.ParseAmount(reader.GetString(2));
        }

        return nets;
    }

    /// <summary>Returns a counterparty's net debt, summed over all closed settlement rounds, in micro-units.</summary>
    public long GetNetPosition(string counterparty, string currency) =>
        file.QueryInt64("SELECT micro FROM positions WHERE counterparty = $who AND currency = $currency", ("$who", counterparty), ("$currency", currency));

    /// <summary>Returns the counts of journal events that this version could not interpret.</summary>
    public IReadOnlyList<SkippedEvents> GetSkippedEvents() =>
        file.Prepared.Query(
            "SELECT manifest, count FROM skipped ORDER BY manifest LIMIT $0",
            reader => new SkippedEvents(reader.GetString(0), reader.GetInt64(1)),
            MaxRows
        );

    /// <summary>Returns the ledger's state for every channel, keyed by <c>{side}:{channelId}</c>.</summary>
    public IReadOnlyDictionary<string, Book> GetChannelBooks()
    {
        using var command = file.CreateCommand("SELECT book FROM books WHERE book IS NOT NULL");
        using var reader = command.ExecuteReader();
        var books = new Dictionary<string, Book>(StringComparer.Ordinal);
        while (reader.Read())
        {
            switch (Book.Parse(reader.GetString(0)))
            {
                case PayeeBook payee:
                    books["payee:" + payee.ChannelId] = payee;
                    break;
                case PayerBook payer:
                    Add(payer);
                    break;
            }
        }

        return books;

        void Add(PayerBook payer)
        {
            books["payer:" + payer.ChannelId] = payer;
            if (payer.Before is { } before)
            {
                Add(before);
            }
        }
    }

    private List<LedgerLine> ReadLines(string condition, long after, int limit, params ReadOnlySpan<(string Name, object Value)> parameters)
    {
        using var command = file.CreateCommand(
            $"""
            SELECT l.id, e.persistence_id, e.sequence_nr, e.time_ms, l.kind, e.memo, l.amount, l.balance, l.currency, e.part, l.account, e.chain_id,
              e.transaction_hash
            FROM lines l JOIN entries e ON e.number = l.id / {Entry.MaxLines.ToString(CultureInfo.InvariantCulture)}
            WHERE l.id > $after AND {condition} ORDER BY l.id LIMIT $limit
            """,
            [("$after", after), ("$limit", limit), .. parameters]
        );
        using var reader = command.ExecuteReader();
        var lines = new List<LedgerLine>();
        while (reader.Read())
        {
            lines.Add(ReadLine(reader));
        }

        return lines;
    }

    private static LedgerLine ReadLine(SqliteDataReader reader)
    {
        var cursor = reader.GetInt64(0);
        var entryId = FormatEntryId(persistenceId: reader.GetString(1), sequenceNr: reader.GetInt64(2), part: reader.GetInt64(9));
        var time = DateTimeOffset.FromUnixTimeMilliseconds(reader.GetInt64(3));
        var kind = (LineKind)reader.GetInt32(4);
        var memo = reader.GetString(5);
        var currency = reader.GetString(8);
        var amount = new LedgerAmount(reader.GetString(6), currency);
        var balance = new LedgerAmount(reader.GetString(7), currency);
        var account = reader.GetString(10);
        return new LedgerLine(cursor, entryId, time, kind.ToString().ToLowerInvariant(), memo, amount, balance, account, ReadTransaction(reader));
    }

    private static LedgerTransaction? ReadTransaction(SqliteDataReader reader)
    {
        if (reader.IsDBNull(12))
        {
            return null;
        }

        var chainId = ulong.Parse(reader.GetString(11), CultureInfo.InvariantCulture);
        return new LedgerTransaction(chainId, reader.GetString(12));
    }

    private static string FormatEntryId(string persistenceId, long sequenceNr, long part)
    {
        var suffix = part > 0 ? $".{part}" : "";
        return string.Create(CultureInfo.InvariantCulture, $"{persistenceId}#{sequenceNr}{suffix}");
    }

    private static LedgerBalance ReadBalance(SqliteDataReader reader)
    {
        var currency = reader.GetString(1);
        var debits = LedgerPage.ParseAmount(reader.GetString(2));
        var credits = LedgerPage.ParseAmount(reader.GetString(3));
        return new LedgerBalance(
            reader.GetString(0),
            new LedgerAmount(LedgerPage.FormatAmount(debits - credits), currency),
            new LedgerAmount(LedgerPage.FormatAmount(debits), currency),
            new LedgerAmount(LedgerPage.FormatAmount(credits), currency)
        );
    }
}
