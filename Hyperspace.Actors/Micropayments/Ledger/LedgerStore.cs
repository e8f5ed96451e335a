using System.Data.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>An open ledger file together with the journal that the ledger is built from. This type is not thread-safe.</summary>
internal sealed class LedgerStore : IDisposable
{
    private readonly JournalReader _journal;
    private StoreOutboxWriter? _shared;

    private LedgerStore(JournalReader journal, LedgerFile file, string self)
    {
        _journal = journal;
        Tables = file;
        Projection = new LedgerProjection(journal, file);
        Queries = new LedgerQueries(file);
        Income = new IncomeTable(file);
        Spending = new SpendingTable(file);
        Settlements = new SettlementTable(file, self);
    }

    public LedgerFile Tables { get; }

    public LedgerProjection Projection { get; }

    public LedgerQueries Queries { get; }

    public IncomeTable Income { get; }

    public SpendingTable Spending { get; }

    public SettlementTable Settlements { get; }

    /// <summary>The position of the last journal event that has been applied to the ledger.</summary>
    public LedgerPosition Position => Tables.GetPosition();

    /// <summary>Opens the ledger file and the journal. A ledger that is corrupt, outdated, or built from a different journal is recreated.</summary>
    /// <param name="options">The options that specify the locations of the ledger and the journal.</param>
    /// <param name="self">This peer's ID.</param>
    /// <param name="discardReason">The reason that the existing ledger was discarded, or null if no ledger was discarded.</param>
    /// <exception cref="DbException">The ledger file or the journal cannot be opened.</exception>
    public static LedgerStore Open(PeerOptions options, string self, out string? discardReason)
    {
        var path = Path.Combine(options.DataDirectory, LedgerFile.FileName);
        var journal = JournalAccess.OpenReader(options, Journals.Payments);
        try
        {
            var ledger = new LedgerStore(journal, LedgerFile.Open(path, out discardReason), self);
            if (ledger.Projection.TryResume())
            {
                return ledger;
            }

            ledger.Tables.Dispose();
            SqliteFile.Delete(path);
            discardReason = "it was built from a different journal";
            ledger = new LedgerStore(journal, LedgerFile.Open(path, out _), self);
            ledger.Projection.TryResume();
            return ledger;
        }
        catch
        {
            journal.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Starts copying the settlements received from other peers to PostgreSQL. Loads the settlements that are already stored there, and arranges for later
    /// changes to be written back. Does nothing if this peer does not use PostgreSQL.
    /// </summary>
    /// <exception cref="DatabaseException">The database is unavailable.</exception>
    public void EnableReplication(Func<StoreOutboxWriter>? createWriter)
    {
        _shared = createWriter?.Invoke();
        _shared?.CaptureChanges(Tables.Connection);
    }

    /// <inheritdoc cref="StoreOutboxWriter.FlushAsync"/>
    public Task SaveAsync() => _shared?.FlushAsync() ?? Task.CompletedTask;

    public void Dispose()
    {
        _shared?.Dispose();
        Tables.Dispose();
        _journal.Dispose();
    }
}
