using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Replaces the ledger's entries up to a journal position with totals. The totals are computed from the journal in a temporary ledger, as in an audit. The same
/// changes are then applied to both ledgers, so the live ledger equals one that is rebuilt from the new checkpoint.
/// </summary>
internal sealed class LedgerCompaction : IDisposable
{
    /// <summary>The name of the temporary ledger file.</summary>
    public const string FileName = "ledger-compaction.db";

    /// <summary>The account that holds the combined total of all fully compacted sessions.</summary>
    public const string ExpiredSessions = "session:expired";

    // Above this number of rows, the older half of the daily income and spending becomes monthly totals.
    private const int MaxDailyRows = 50_000;
    private const string Days = "(SELECT day FROM income UNION ALL SELECT day FROM spending)";

    private readonly LedgerFile _totals;
    private readonly long _position;
    private List<string> _sessions = [];
    private List<long> _refundedLater = [];
    private long _firstDay;
    private long _lastRoundMs;

    private LedgerCompaction(LedgerFile totals, long position)
    {
        _totals = totals;
        _position = position;
    }

    /// <summary>
    /// Returns the last journal position, up to <paramref name="limit"/>, at which compaction would not split a settlement round. Open rounds and audits
    /// need all lines of a round.
    /// </summary>
    public static long FindPosition(LedgerFile ledger, long limit)
    {
        var closed = ledger.GetCheckpoint();
        using (var command = ledger.CreateCommand("SELECT event FROM rounds ORDER BY start_ms"))
        using (var rows = command.ExecuteReader())
        {
            while (rows.Read() && LedgerJournal.ParseRoundClosed(rows.GetFieldValue<byte[]>(0)).Through is var through && through <= limit)
            {
                closed = Math.Max(closed, through);
            }
        }

        var firstLine = LedgerPage.GetFirstLineId(closed + 1);
        var open = ledger.QueryInt64($"SELECT min(id) FROM lines WHERE {LedgerFile.IsChannelLine} AND id >= $id", ("$id", firstLine));
        return Math.Min(Math.Min(limit, ledger.GetPosition().Ordering), open == 0 ? long.MaxValue : (open / LedgerPage.GetFirstLineId(1)) - 1);
    }

    /// <summary>Computes the totals up to a position. The live ledger is not accessed.</summary>
    /// <exception cref="InvalidDataException">The journal contains events that this version cannot interpret.</exception>
    public static LedgerCompaction Prepare(PeerOptions options, long position, CancellationToken cancellationToken)
    {
        var path = Path.Combine(options.DataDirectory, FileName);
        SqliteFile.Delete(path);
        var compaction = new LedgerCompaction(LedgerFile.Open(path, out _), position);
        try
        {
            using var journal = JournalAccess.OpenReader(options, Journals.Payments);
            var projection = new LedgerProjection(journal, compaction._totals);
            projection.TryResume();
            while (projection.ProjectPage(last: position) > 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
                compaction.DeleteEntries(compaction._totals);
            }

            compaction._totals.Execute("UPDATE position SET ordering = $position", ("$position", position));
            if (compaction._totals.QueryInt64("SELECT count(*) FROM skipped") != 0)
            {
                throw new InvalidDataException("The journal contains payments that this version cannot interpret, so they are kept. Run 'ledger audit'.");
            }

            return compaction;
        }
        catch
        {
            compaction.Dispose();
            throw;
        }
    }

    /// <summary>Creates the checkpoint. The live ledger must not change between this call and <see cref="Apply"/>.</summary>
    public LedgerCheckpoint CreateCheckpoint(LedgerFile live)
    {
        var firstLine = LedgerPage.GetFirstLineId(_position + 1);
        _sessions = _totals.Prepared.Query(
            "SELECT DISTINCT account FROM balances WHERE account GLOB 'session:*' AND account <> $0",
            row => row.GetString(0),
            ExpiredSessions
        );
        _sessions.RemoveAll(account => live.Prepared.Scalar("SELECT 1 FROM lines WHERE account = $0 AND id >= $1 LIMIT 1", account, firstLine) is not null);
        _lastRoundMs = _totals.QueryInt64("SELECT coalesce(max(start_ms), -1) FROM rounds");

        // A rebuild must find the request of each refund that follows the checkpoint.
        _refundedLater = new SpendingTable(live).FindRefundedSince(LedgerPage.GetFirstEntryNumber(_position + 1));

        // Rows of expired sessions must not count toward the limit.
        new SpendingTable(_totals).Merge(_sessions, day: 0);
        if (_totals.QueryInt64($"SELECT count(*) FROM {Days}") > MaxDailyRows)
        {
            _firstDay = live.QueryInt64(
                "SELECT min($day, coalesce(min(time_ms) / $msPerDay, $day)) FROM entries WHERE number >= $number",
                ("$msPerDay", TimeSpan.MillisecondsPerDay),
                ("$day", _totals.QueryInt64($"SELECT day FROM {Days} ORDER BY day DESC LIMIT 1 OFFSET $rows", ("$rows", MaxDailyRows / 2))),
                ("$number", LedgerPage.GetFirstEntryNumber(_position + 1))
            );
        }

        Apply(_totals);
        return LedgerCheckpoint.From(_totals);
    }

    /// <summary>Deletes a ledger's detail rows that the checkpoint replaces.</summary>
    public void Apply(LedgerFile file)
    {
        using var transaction = file.Prepared.BeginTransaction();
        DeleteEntries(file);
        MergeSessions(file);
        new IncomeTable(file).MergeDaysBefore(_firstDay);
        var spending = new SpendingTable(file);
        spending.Merge(_sessions, _firstDay);
        spending.DeleteRequestsBefore(LedgerPage.GetFirstEntryNumber(_position + 1), _refundedLater);
        file.Execute(
            "DELETE FROM rounds WHERE start_ms <= $round; UPDATE position SET checkpoint = $position",
            ("$round", _lastRoundMs),
            ("$position", _position)
        );
        transaction.Commit();
    }

    public void Dispose()
    {
        _totals.Dispose();
        SqliteFile.Delete(_totals.Path);
    }

    private void DeleteEntries(LedgerFile file)
    {
        var firstLine = LedgerPage.GetFirstLineId(_position + 1);
        new IncomeTable(file).CarryReceivedBefore(firstLine);
        file.Execute(
            "DELETE FROM lines WHERE id < $line; DELETE FROM entries WHERE number < $number",
            ("$line", firstLine),
            ("$number", LedgerPage.GetFirstEntryNumber(_position + 1))
        );
    }

    private void MergeSessions(LedgerFile file)
    {
        var sums = new Dictionary<string, (Int128 Debits, Int128 Credits)>(StringComparer.Ordinal);
        foreach (var account in _sessions.Append(ExpiredSessions))
        {
            using var rows = file.Prepared.Read("DELETE FROM balances WHERE account = $0 RETURNING currency, debits, credits", account);
            while (rows.Read())
            {
                var (debits, credits) = sums.GetValueOrDefault(rows.GetString(0));
                sums[rows.GetString(0)] = (debits + LedgerPage.ParseAmount(rows.GetString(1)), credits + LedgerPage.ParseAmount(rows.GetString(2)));
            }
        }

        foreach (var (currency, (debits, credits)) in sums)
        {
            file.Prepared.Execute(
                "INSERT INTO balances VALUES ($0, $1, $2, $3)",
                ExpiredSessions,
                currency,
                LedgerPage.FormatAmount(debits),
                LedgerPage.FormatAmount(credits)
            );
        }
    }
}
