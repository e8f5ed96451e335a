using System.Globalization;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Applies one page of journal events to the ledger file within a single transaction. Account balances and the state of each channel or payment are cached, so
/// each is read once and written once.
/// </summary>
internal sealed class LedgerPage(LedgerFile file)
{
    private readonly Dictionary<string, (long SequenceNr, Book? Book)> _books = new(StringComparer.Ordinal);
    private readonly Dictionary<(string Account, string Currency), (Int128 Debits, Int128 Credits)> _balances = [];
    private readonly IncomeTable _income = new(file);
    private readonly SpendingTable _spending = new(file);
    private readonly Dictionary<string, long> _skipped = new(StringComparer.Ordinal);

    /// <summary>The maximum number of events in one journal row.</summary>
    public const int MaxParts = 1 << 16;

    /// <summary>Records the sequence number of a journal row, and any gap since the same entity's previous row.</summary>
    public void TrackSequence(JournalRow row)
    {
        var (sequenceNr, book) = LoadBook(row.PersistenceId);
        if (row.SequenceNr != sequenceNr + 1)
        {
            file.Prepared.Execute("INSERT OR IGNORE INTO gaps VALUES ($0, $1)", row.PersistenceId, sequenceNr + 1);
        }

        _books[row.PersistenceId] = (row.SequenceNr, book);
    }

    /// <summary>Counts an event that this version of Hyperspace cannot interpret. Such an event produces no ledger entry.</summary>
    public void Skip(string manifest) => _skipped[manifest] = _skipped.GetValueOrDefault(manifest) + 1;

    /// <summary>Writes an event's changes to the ledger and returns them. Returns null if the event cannot be applied.</summary>
    /// <param name="row">The journal row that contains the event.</param>
    /// <param name="part">The index of the event within the row.</param>
    /// <param name="evt">The event to post.</param>
    public Posting? Post(JournalRow row, int part, object evt)
    {
        var id = Postings.GetBookId(row.PersistenceId, evt);
        var (sequenceNr, book) = LoadBook(id);
        var number = GetFirstEntryNumber(row.Ordering) + part;
        var refunded = (book, evt) is (PayerBook payer, PayerChannelEvents.Refunded e) ? _spending.MarkRefunded(payer.Payee, e.RequestId, number) : null;
        if (Postings.FromEvent(row.PersistenceId, book, evt, refunded) is not { } posting)
        {
            return null;
        }

        _books[id] = (sequenceNr, posting.Book);
        if (posting.Closed is { } closed)
        {
            _books[$"{row.PersistenceId}/{closed.ChannelId}"] = (0, closed);
        }

        if (posting.Entry is { } entry)
        {
            Write(row, part, entry, posting.Transaction);
            _income.Add(row.Time, posting, entry);
            _spending.Add(row.Time, number, posting, entry);
        }

        return posting;
    }

    /// <summary>Stores a settlement round that this peer closed, and updates each counterparty's total net debt.</summary>
    public void AddRound(LedgerEvents.RoundClosed closed, byte[] payload)
    {
        file.Prepared.Execute("INSERT OR REPLACE INTO rounds VALUES ($0, $1, 0)", closed.StartMs, payload);
        foreach (var line in closed.Lines)
        {
            file.Prepared.Execute("INSERT OR REPLACE INTO positions VALUES ($0, $1, $2)", line.Counterparty, line.Currency, line.PositionMicro);
        }
    }

    /// <summary>Marks one of this peer's settlement rounds as published to other peers.</summary>
    public void MarkPublished(LedgerEvents.RoundPublished published) =>
        file.Prepared.Execute("UPDATE rounds SET published = 1 WHERE start_ms = $0", published.StartMs);

    /// <summary>Writes the cached changes to the ledger file: account balances, the state of channels and payments, and the counts of skipped events.</summary>
    public void Flush()
    {
        _income.Flush();
        _spending.Flush();
        foreach (var ((account, currency), (debits, credits)) in _balances)
        {
            file.Prepared.Execute("INSERT OR REPLACE INTO balances VALUES ($0, $1, $2, $3)", account, currency, FormatAmount(debits), FormatAmount(credits));
        }

        foreach (var (id, (sequenceNr, book)) in _books)
        {
            if (sequenceNr == 0 && book is null)
            {
                file.Prepared.Execute("DELETE FROM books WHERE id = $0", id);
                continue;
            }

            file.Prepared.Execute("INSERT OR REPLACE INTO books VALUES ($0, $1, $2)", id, sequenceNr, book?.ToJson());
        }

        foreach (var (manifest, count) in _skipped)
        {
            file.Prepared.Execute("INSERT INTO skipped VALUES ($0, $1) ON CONFLICT (manifest) DO UPDATE SET count = count + $1", manifest, count);
        }
    }

    /// <summary>Returns the number of the first ledger entry for the event at the given journal position.</summary>
    public static long GetFirstEntryNumber(long ordering) => ordering * MaxParts;

    /// <summary>Returns the ID of the first ledger line that is created for the event at the given journal position.</summary>
    public static long GetFirstLineId(long ordering) => GetFirstEntryNumber(ordering) * Entry.MaxLines;

    /// <summary>Parses an amount from its stored text form.</summary>
    public static Int128 ParseAmount(string text) => Int128.Parse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture);

    /// <summary>Formats an amount for storage and for responses.</summary>
    public static string FormatAmount(Int128 number) => number.ToString(CultureInfo.InvariantCulture);

    private void Write(JournalRow row, int part, Entry entry, LedgerTransaction? transaction)
    {
        file.Prepared.Execute(
            "INSERT INTO entries VALUES ($0, $1, $2, $3, $4, $5, $6, $7)",
            GetFirstEntryNumber(row.Ordering) + part,
            row.PersistenceId,
            row.SequenceNr,
            part,
            row.Time.ToUnixTimeMilliseconds(),
            entry.Memo,
            transaction?.ChainId.ToString(CultureInfo.InvariantCulture),
            transaction?.Hash
        );
        for (var i = 0; i < entry.Lines.Count; i++)
        {
            var line = entry.Lines[i];
            file.Prepared.Execute(
                "INSERT INTO lines VALUES ($0, $1, $2, $3, $4, $5)",
                ((GetFirstEntryNumber(row.Ordering) + part) * Entry.MaxLines) + i,
                (int)line.Kind,
                line.Account.Name,
                line.Currency.Code,
                FormatAmount(line.Amount),
                FormatAmount(AddToBalance(line))
            );
        }
    }

    private Int128 AddToBalance(EntryLine line)
    {
        var key = (line.Account.Name, line.Currency.Code);
        if (!_balances.TryGetValue(key, out var sums))
        {
            using var reader = file.Prepared.Read("SELECT debits, credits FROM balances WHERE account = $0 AND currency = $1", key.Name, key.Code);
            sums = reader.Read() ? (ParseAmount(reader.GetString(0)), ParseAmount(reader.GetString(1))) : default;
        }

        sums = line.Amount > 0 ? sums with { Debits = checked(sums.Debits + line.Amount) } : sums with { Credits = checked(sums.Credits - line.Amount) };
        _balances[key] = sums;
        return sums.Debits - sums.Credits;
    }

    private (long SequenceNr, Book? Book) LoadBook(string id)
    {
        if (_books.TryGetValue(id, out var known))
        {
            return known;
        }

        using var reader = file.Prepared.Read("SELECT sequence_nr, book FROM books WHERE id = $0", id);
        if (!reader.Read())
        {
            return (0, null);
        }

        return (reader.GetInt64(0), reader.IsDBNull(1) ? null : Book.Parse(reader.GetString(1)));
    }
}
