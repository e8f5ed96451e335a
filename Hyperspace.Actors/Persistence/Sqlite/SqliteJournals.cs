using Akka.Hosting;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Persistence.Journal;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>The journals and snapshot stores of <see cref="Journals"/> on SQLite files in the data directory.</summary>
internal static class SqliteJournals
{
    /// <summary>Everything but money.</summary>
    public const string DefaultFile = "journal.db";

    /// <summary>Channels and ledgers.</summary>
    public const string PaymentsFile = "payments.db";

    /// <summary>
    /// Seconds that a statement waits for another program that has the file locked, before it fails. Whoever asked for a write, which may wait
    /// behind another one, then still listens.
    /// </summary>
    public const int LockSeconds = 4;

    /// <summary>
    /// Sets that wait on a connection whose <c>Default Timeout</c> is the same: SQLite's own begins at 1 ms, while the client library, which goes
    /// on until its timeout, sleeps 150 ms.
    /// </summary>
    public static string WaitForLocks { get; } = $"PRAGMA busy_timeout={LockSeconds * 1000}";

    public static AkkaConfigurationBuilder WithSqliteJournals(this AkkaConfigurationBuilder builder, string dataDirectory)
    {
        Directory.CreateDirectory(dataDirectory);
        var payments = Store(dataDirectory, Journals.Payments);
        var stores = new JournalStores<SqliteStore>(payments, Store(dataDirectory, Journals.Default))
        {
            // A full disk can still be read: an actor that starts meanwhile needs its events.
            MaxFailures = int.MaxValue,
        };
        return stores.AddTo<SqliteJournal, SqliteSnapshots>(builder).AddSetup(SqliteOutcomes.Of(payments));
    }

    /// <summary>Opens a journal's file as its writer does: money's commits are on disk before they return.</summary>
    internal static SqliteConnection Open(string dataDirectory, string journal)
    {
        var (file, synchronous) = journal == Journals.Payments ? (PaymentsFile, "FULL") : (DefaultFile, "NORMAL");
        return SqliteFile.Open(Path.Combine(dataDirectory, file), $"PRAGMA synchronous={synchronous}");
    }

    /// <summary>Makes the tables of a journal's file that are not there.</summary>
    internal static string SchemaOf(string journal) =>
        SqliteJournal.Schema + SqliteSnapshots.Schema + (journal == Journals.Payments ? SqliteOutcomes.Schema : "");

    private static SqliteStore Store(string dataDirectory, string journal)
    {
        // Now, so that a file that can't be used is told before anything starts.
        using var file = Open(dataDirectory, journal);
        file.Execute(SchemaOf(journal));
        return new SqliteStore(() => new SqliteStatements(Open(dataDirectory, journal)), isSynced: journal == Journals.Payments);
    }

    /// <summary>Why a file cannot be written just now; null: it can. Waits for a second for who has it locked.</summary>
    public static string? WhyNotWritable(string path)
    {
        try
        {
            using var connection = new SqliteConnection(
                new SqliteConnectionStringBuilder
                {
                    DataSource = path,
                    Mode = SqliteOpenMode.ReadWrite,
                    Pooling = false,
                    DefaultTimeout = 1,
                }.ToString()
            );
            connection.Open();
            // Takes the write lock, and gives it back.
            using var transaction = connection.BeginTransaction();
            return null;
        }
        catch (SqliteException e)
        {
            return e.Message;
        }
    }

    // They contain texts of sessions and the environment of MCP servers. SQLite gives the files that it adds the mode of the first.
    internal static void KeepPrivate(string file)
    {
        PrivateFiles.Touch(file);
        PrivateFiles.Close(file + "-wal");
        PrivateFiles.Close(file + "-shm");
    }
}
