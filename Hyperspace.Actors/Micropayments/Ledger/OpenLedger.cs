using System.Data.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Persistence.Sqlite;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>The ledger's file and the journal behind it, open. For one thread at a time.</summary>
internal sealed class OpenLedger : IDisposable
{
    private readonly IJournalReader _journal;
    private readonly LedgerFile _file;
    private RowWriter? _shared;

    private OpenLedger(IJournalReader journal, LedgerFile file, string self)
    {
        (_journal, _file) = (journal, file);
        Projection = new LedgerProjection(journal, file);
        Queries = new LedgerQueries(file);
        Income = new IncomeTable(file);
        Settlements = new SettlementTable(file, self);
    }

    public LedgerProjection Projection { get; }

    public LedgerQueries Queries { get; }

    public IncomeTable Income { get; }

    public SettlementTable Settlements { get; }

    /// <summary>How far the journal was read.</summary>
    public LedgerPosition Position => _file.Position();

    /// <summary>Opens both; a ledger that is damaged, outdated, or not of this journal is begun anew.</summary>
    /// <param name="options">Say where they are.</param>
    /// <param name="self">This peer's id.</param>
    /// <param name="replaced">Why a ledger was thrown away; null: none was.</param>
    /// <exception cref="DbException">One of them cannot be opened.</exception>
    public static OpenLedger Open(PeerOptions options, string self, out string? replaced)
    {
        var path = Path.Combine(options.DataDirectory, LedgerFile.FileName);
        var journal = JournalAccess.Read(options, Journals.Payments);
        try
        {
            var ledger = new OpenLedger(journal, LedgerFile.Open(path, out replaced), self);
            if (ledger.Projection.Fits())
            {
                return ledger;
            }

            ledger._file.Dispose();
            SqliteFile.Delete(path);
            replaced = "it has read another journal";
            return new OpenLedger(journal, LedgerFile.Open(path, out _), self);
        }
        catch
        {
            journal.Dispose();
            throw;
        }
    }

    /// <summary>Takes what was heard from the peer's database, and keeps it there from now on; without a database it does nothing.</summary>
    /// <exception cref="DatabaseException">The database is away.</exception>
    public void Share(Func<RowWriter>? share)
    {
        _shared = share?.Invoke();
        _shared?.Capture(_file.Connection);
    }

    /// <inheritdoc cref="RowWriter.SaveAsync"/>
    public Task SaveAsync() => _shared?.SaveAsync() ?? Task.CompletedTask;

    public void Dispose()
    {
        _shared?.Dispose();
        _file.Dispose();
        _journal.Dispose();
    }
}
