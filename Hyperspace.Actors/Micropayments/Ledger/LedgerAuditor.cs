using System.Globalization;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// The data that an audit compares for each payment channel. The totals that a channel's actor reported are compared with the ledger's state for that channel.
/// The ledger is read just before the actors are queried.
/// </summary>
/// <param name="Before">The ledger's books at the time that the channels were queried.</param>
/// <param name="Totals">The totals that the channels reported.</param>
internal sealed record ChannelStatements(IReadOnlyDictionary<string, Book> Before, ChannelTotals Totals);

/// <summary>
/// Audits the ledger. The audit rebuilds the ledger from the journal and its checkpoint in a temporary file, and compares that file with the real one row by
/// row. It also checks that all entry lines sum to zero, and recomputes each closed settlement round. Finally, it compares each channel's ledger account with
/// the state that the channel's actor reports.
/// </summary>
internal sealed class LedgerAuditor(PeerOptions options)
{
    /// <summary>The name of the temporary ledger file, which is deleted after the audit.</summary>
    public const string FileName = "ledger-audit.db";

    /// <summary>The maximum number of differences that an audit reports.</summary>
    public const int MaxDifferences = 100;

    // Every table derived from the journal: its columns (key columns first), the number of key columns, and its account column.
    private static readonly (string Table, string Columns, int Key, string? Account)[] Tables =
    [
        ("entries", "number, persistence_id, sequence_nr, part, time_ms, memo, chain_id, transaction_hash", 1, null),
        ("lines", "id, kind, account, currency, amount, balance", 1, "account"),
        ("balances", "account, currency, debits, credits", 2, "account"),
        ("books", "id, sequence_nr, book", 1, null),
        ("income", "day, tool, buyer, currency, calls, micro", 4, null),
        ("spending", "day, tool, seller, account, currency, calls, micro", 5, null),
        ("purchases", "request, seller, number, tool, session, micro, refund", 3, null),
        ("received", "account, currency, micro", 2, null),
        ("rounds", "start_ms, hex(event), published", 1, null),
        ("positions", "counterparty, currency, micro", 2, null),
        ("skipped", "manifest, count", 1, null),
        ("gaps", "id, sequence_nr", 1, null),
    ];

    private readonly List<string> _differences = [];
    private int _busy;
    private int _compared;

    /// <summary>Runs the audit. The duration is proportional to the length of the journal. Call this method only once per instance.</summary>
    /// <param name="account">The account to report on, or null to report on all accounts.</param>
    /// <param name="statements">The totals that the channels reported.</param>
    /// <param name="cancellationToken">A token that cancels the audit.</param>
    public LedgerAudit Run(string? account, ChannelStatements statements, CancellationToken cancellationToken)
    {
        var path = Path.Combine(options.DataDirectory, FileName);
        SqliteFile.Delete(path);
        try
        {
            using var ledger = LedgerFile.OpenToRead(Path.Combine(options.DataDirectory, LedgerFile.FileName));
            using var rebuilt = LedgerFile.Open(path, out _);
            using var journal = JournalAccess.OpenReader(options, Journals.Payments);

            // The transaction reads a consistent snapshot while the ledger continues to be updated.
            using var snapshot = ledger.Connection.BeginTransaction(deferred: true);
            var position = ledger.GetPosition();
            var projection = new LedgerProjection(journal, rebuilt);
            projection.TryResume();
            var netPositions = ReadRows(rebuilt, "counterparty, currency, micro", "positions", "", "1, 2", null)
                .ToDictionary(row => ((string)row[0], (string)row[1]), row => (long)row[2]);
            while (projection.ProjectPage(last: position.Ordering) > 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }

            if (rebuilt.GetPosition() != position)
            {
                AddDifference(
                    $"The ledger has processed the journal up to position {position}, but a replay of the journal ends at position {rebuilt.GetPosition()}."
                );
            }

            foreach (var (table, columns, key, accountColumn) in Tables)
            {
                Compare(ledger, rebuilt, table, columns, key, accountColumn, account, cancellationToken);
            }

            var queries = new LedgerQueries(rebuilt);
            CheckGaps(rebuilt);
            CheckTrialBalance(ledger, cancellationToken);
            CheckRounds(rebuilt, queries, netPositions);
            CheckChannels(queries, statements, account);
            var skipped = queries.GetSkippedEvents();
            return new LedgerAudit(_differences.Count == 0 && skipped.Count == 0, position.Events, position.Entries, _compared, _busy, skipped, _differences);
        }
        finally
        {
            SqliteFile.Delete(path);
        }
    }

    private void Compare(
        LedgerFile ledger,
        LedgerFile rebuilt,
        string table,
        string columns,
        int keyColumns,
        string? accountColumn,
        string? account,
        CancellationToken cancellationToken
    )
    {
        if (account is not null && accountColumn is null)
        {
            return;
        }

        var keys = string.Join(", ", columns.Split(", ").Take(keyColumns));
        var where = account is null ? "" : $"WHERE {accountColumn} = $account";
        using var left = ReadRows(ledger, columns, table, where, keys, account).GetEnumerator();
        using var right = ReadRows(rebuilt, columns, table, where, keys, account).GetEnumerator();
        var hasLeft = left.MoveNext();
        var hasRight = right.MoveNext();
        while ((hasLeft || hasRight) && _differences.Count < MaxDifferences)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var order = (hasLeft, hasRight) switch
            {
                (false, _) => 1,
                (_, false) => -1,
                _ => CompareKeys(left.Current, right.Current, keyColumns),
            };
            if (order < 0)
            {
                AddDifference($"{table}: the ledger has row ({FormatRow(left.Current)}), which the journal does not produce.");
            }
            else if (order > 0)
            {
                AddDifference($"{table}: the ledger is missing row ({FormatRow(right.Current)}).");
            }
            else if (!left.Current.AsSpan().SequenceEqual(right.Current))
            {
                AddDifference($"{table}: the ledger has row ({FormatRow(left.Current)}), but the journal produces ({FormatRow(right.Current)}).");
            }

            if (order <= 0)
            {
                hasLeft = left.MoveNext();
            }

            if (order >= 0)
            {
                hasRight = right.MoveNext();
            }
        }
    }

    private static IEnumerable<object[]> ReadRows(LedgerFile file, string columns, string table, string where, string keys, string? account)
    {
        using var command = file.CreateCommand($"SELECT {columns} FROM {table} {where} ORDER BY {keys}", account is null ? [] : [("$account", account)]);
        using var reader = command.ExecuteReader();
        while (reader.Read())
        {
            var row = new object[reader.FieldCount];
            reader.GetValues(row);
            yield return row;
        }
    }

    private static int CompareKeys(object[] left, object[] right, int count)
    {
        for (var i = 0; i < count; i++)
        {
            var order = left[i] is long number ? number.CompareTo((long)right[i]) : string.CompareOrdinal((string)left[i], (string)right[i]);
            if (order != 0)
            {
                return order;
            }
        }

        return 0;
    }

    private void CheckGaps(LedgerFile rebuilt)
    {
        foreach (var row in ReadRows(rebuilt, "id, sequence_nr", "gaps", "", "id", null))
        {
            AddDifference($"The journal is missing event {row[1]} of {row[0]}.");
        }
    }

    private void CheckTrialBalance(LedgerFile ledger, CancellationToken cancellationToken)
    {
        var sums = new SortedDictionary<string, Int128>(StringComparer.Ordinal);
        foreach (var row in ReadRows(ledger, "currency, amount", "lines", "", "id", null))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var currency = (string)row[0];
            sums[currency] = sums.GetValueOrDefault(currency) + LedgerPage.ParseAmount((string)row[1]);
        }

        foreach (var (currency, sum) in sums.Where(s => s.Value != 0))
        {
            AddDifference($"The ledger's debits and credits in {currency} sum to {LedgerPage.FormatAmount(sum)} instead of zero.");
        }
    }

    private void CheckRounds(LedgerFile rebuilt, LedgerQueries queries, Dictionary<(string Counterparty, string Currency), long> positions)
    {
        var checkpoint = rebuilt.GetCheckpoint();
        var through = checkpoint;
        foreach (var row in ReadRows(rebuilt, "start_ms, event", "rounds", "", "start_ms", null))
        {
            var closed = LedgerJournal.ParseRoundClosed((byte[])row[1]);
            var lines = queries.ComputeRound(through, closed.Through, (counterparty, currency) => positions.GetValueOrDefault((counterparty, currency)));

            // A round is closed after its last payment, so the checkpoint can include its lines without including the round.
            if ((checkpoint == 0 || closed.Through > checkpoint) && !lines.SequenceEqual(closed.Lines))
            {
                AddDifference(
                    $"Settlement round {RoundState.FormatName(closed.StartMs)} was closed with net amounts that do not match the payments in the journal."
                );
            }

            through = closed.Through;
            foreach (var line in closed.Lines)
            {
                positions[(line.Counterparty, line.Currency)] = line.PositionMicro;
            }
        }
    }

    /// <summary>
    /// Compares the ledger with the totals that each channel's actor reported. If a channel's totals changed during the audit, the channel is skipped and
    /// counted as busy.
    /// </summary>
    private void CheckChannels(LedgerQueries queries, ChannelStatements statements, string? account)
    {
        var after = queries.GetChannelBooks();
        var views = ChannelFigures.From(statements.Totals);
        var ids = after.Keys.Union(statements.Before.Keys).Union(views.Keys);
        foreach (var id in ids.Where(id => account is null || account == GetAccountName(id)))
        {
            var ledgerFigures = ChannelFigures.From(after.GetValueOrDefault(id));
            var channelFigures = views.GetValueOrDefault(id);
            if (ledgerFigures != ChannelFigures.From(statements.Before.GetValueOrDefault(id)))
            {
                _busy++;
                continue;
            }

            // Retention deletes closed credit channels, so only the ledger still has their totals.
            if (channelFigures is null && after.GetValueOrDefault(id) is PayeeBook { OnChain: false } settled && settled.SettledMicro >= settled.SpentMicro)
            {
                continue;
            }

            _compared++;
            if (ledgerFigures != channelFigures)
            {
                AddDifference(
                    $"Channel {id} does not match: the ledger has {ledgerFigures?.ToString() ?? "nothing"}, but the channel reports "
                        + $"{channelFigures?.ToString() ?? "nothing"}."
                );
            }
        }

        CheckClearingAccounts(queries, after.Values, account);
    }

    // A book's ID has the form SIDE:CHANNEL.
    private static string GetAccountName(string bookId) => "channel:" + bookId[(bookId.IndexOf(':', StringComparison.Ordinal) + 1)..];

    private void CheckClearingAccounts(LedgerQueries queries, IEnumerable<Book> books, string? account)
    {
        var expected = books
            .GroupBy(ChannelFigures.GetAccount)
            .ToDictionary(g => g.Key, g => g.Aggregate((Int128)0, (sum, book) => sum + ChannelFigures.GetExpectedBalance(book)));
        foreach (var (name, sum) in expected.Where(e => account is null || e.Key.Name == account))
        {
            var balance = queries.GetAccountBalances(name.Name) is [var one] ? one.Balance.Units : "0";
            if (balance != LedgerPage.FormatAmount(sum))
            {
                AddDifference(
                    $"Account {name} has a balance of {balance}, but according to the channel's own records it should be {LedgerPage.FormatAmount(sum)}."
                );
            }
        }
    }

    private void AddDifference(string difference)
    {
        if (_differences.Count < MaxDifferences)
        {
            _differences.Add(difference);
        }
    }

    private static string FormatRow(object[] row) => string.Join(", ", row.Select(value => string.Create(CultureInfo.InvariantCulture, $"{value}")));
}

/// <summary>
/// The amounts and counts that must match between the ledger and a payment channel's actor. Amounts are in micro-units. Only the payee tracks the spent amount.
/// Only the payer tracks the signed amount and whether a voucher is still unconfirmed.
/// </summary>
internal sealed record ChannelFigures(ulong AcceptedMicro, ulong SpentMicro, ulong SettledMicro, ulong SignedMicro, bool InFlight, long Vouchers)
{
    /// <summary>
    /// Extracts a channel's totals from the state that the ledger keeps for it. Returns null if the state is null or is not a channel's state.
    /// </summary>
    public static ChannelFigures? From(Book? book) =>
        book switch
        {
            PayeeBook b => new(b.AcceptedMicro, b.SpentMicro, b.SettledMicro, SignedMicro: 0, InFlight: false, b.Vouchers),
            PayerBook b => new(b.AcceptedMicro, SpentMicro: 0, b.SettledMicro, b.SignedMicro, !b.Flying.IsEmpty, b.Vouchers),
            _ => null,
        };

    /// <summary>Returns the totals that each payment channel's actor reported, keyed by <c>{side}:{channelId}</c>.</summary>
    public static Dictionary<string, ChannelFigures> From(ChannelTotals totals)
    {
        var figures = new Dictionary<string, ChannelFigures>(StringComparer.Ordinal);
        foreach (var view in totals.Paying.Where(view => view.ChannelId is not null))
        {
            figures["payer:" + view.ChannelId] = new(
                view.Accepted.MicroUnits,
                SpentMicro: 0,
                view.Settled.MicroUnits,
                view.Signed.MicroUnits,
                view.InFlight,
                view.Vouchers
            );
        }

        foreach (var view in totals.Receiving)
        {
            figures["payee:" + view.ChannelId] = new(
                view.Accepted.MicroUnits,
                view.Spent.MicroUnits,
                view.Settled.MicroUnits,
                SignedMicro: 0,
                InFlight: false,
                view.Vouchers
            );
        }

        return figures;
    }

    /// <summary>Returns a channel's clearing account, given the ledger's state for that channel.</summary>
    public static Account GetAccount(Book book) =>
        Account.Channel(
            book switch
            {
                PayeeBook b => b.ChannelId,
                PayerBook b => b.ChannelId,
                _ => throw new ArgumentException($"{book.GetType().Name} is not the ledger state of a payment channel.", nameof(book)),
            }
        );

    /// <summary>Returns the balance that a channel's clearing account must have, computed from the ledger's state for that channel.</summary>
    public static Int128 GetExpectedBalance(Book book) =>
        book switch
        {
            PayeeBook or PayerBook { IsClosed: true } => 0,
            PayerBook b => b.Flying.Aggregate((Int128)b.AcceptedMicro - b.SpentMicro, (sum, f) => sum + f.PriceMicro),
            _ => throw new ArgumentException($"{book.GetType().Name} is not the ledger state of a payment channel.", nameof(book)),
        };
}
