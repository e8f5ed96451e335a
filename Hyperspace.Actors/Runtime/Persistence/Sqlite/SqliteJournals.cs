using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>Implements the journals and snapshot stores of <see cref="Journals"/> with SQLite files in the data directory.</summary>
internal static class SqliteJournals
{
    /// <summary>The name of the journal file for everything except payments.</summary>
    public const string DefaultFile = "journal.db";

    /// <summary>The name of the journal file for channels and ledgers.</summary>
    public const string PaymentsFile = "payments.db";

    /// <summary>
    /// The number of seconds that a statement waits for another program to unlock the file. After that, the statement fails. The wait is kept short so that the
    /// caller receives the error before its own timeout expires. This holds even if the caller first has to wait for another write.
    /// </summary>
    public const int LockTimeoutSeconds = 4;

    /// <summary>
    /// The pragma that sets SQLite's busy timeout. Set the connection's <c>Default Timeout</c> to the same duration. With the pragma, SQLite itself retries
    /// when the file is locked, with an initial delay of 1 ms. Without the pragma, the client library would sleep 150 ms between retries.
    /// </summary>
    public static string BusyTimeoutPragma { get; } = $"PRAGMA busy_timeout={LockTimeoutSeconds * 1000}";

    /// <summary>
    /// The journals and their files, in the order in which they are backed up. The payments journal comes last, so that a backup contains every payment that
    /// the other files refer to.
    /// </summary>
    public static IReadOnlyList<(string Journal, string File)> Files => [(Journals.Default, DefaultFile), (Journals.Payments, PaymentsFile)];

    public static AkkaConfigurationBuilder WithSqliteJournals(this AkkaConfigurationBuilder builder, string dataDirectory)
    {
        Directory.CreateDirectory(dataDirectory);
        var stores = new Stores(CreateStore(dataDirectory, Journals.Payments), CreateStore(dataDirectory, Journals.Default));

        // Never open the circuit breaker. A full disk is still readable, and starting actors need to recover their events.
        return builder
            .AddHocon(Journals.CreateConfig<SqliteJournal, SqliteSnapshots>(_ => $"circuit-breaker.max-failures = {int.MaxValue}"), HoconAddMode.Prepend)
            .AddSetup(stores)
            .AddSetup(new JournalSync(stores.Get(Journals.Default).SyncAsync))
            .AddSetup(SqliteOutcomes.CreateReader(stores.Get(Journals.Payments)))
            .AddStartup((system, _) => system.CloseAfterTermination(stores.Close));
    }

    /// <summary>Returns the file behind a journal or snapshot store, given its plugin id from <see cref="Journals"/>.</summary>
    public static SqliteDatabase GetStore(ActorSystem system, string pluginId) => system.Settings.Setup.Get<Stores>().Value.Get(pluginId);

    /// <summary>
    /// Opens a journal file with the settings used for writing. For the payments journal, a commit returns only after it has been flushed to disk.
    /// </summary>
    internal static SqliteConnection Open(string dataDirectory, string journal)
    {
        var (file, pragma) = journal == Journals.Payments ? (PaymentsFile, "synchronous=FULL") : (DefaultFile, "secure_delete=ON");
        return SqliteFile.Open(Path.Combine(dataDirectory, file), $"PRAGMA {pragma}", canShrink: true);
    }

    /// <summary>Returns the SQL that creates any missing tables in a journal file.</summary>
    internal static string GetSchema(string journal) =>
        SqliteJournal.Schema + SqliteSnapshots.Schema + (journal == Journals.Payments ? SqliteOutcomes.Schema : "");

    private static SqliteDatabase CreateStore(string dataDirectory, string journal)
    {
        // Open the file now, so that an unusable file is reported before any actor starts.
        using var file = Open(dataDirectory, journal);
        file.Execute(GetSchema(journal));
        var isPayments = journal == Journals.Payments;
        return new SqliteDatabase(file.DataSource, isPayments ? "PRAGMA secure_delete=OFF" : "") { IsSynced = isPayments };
    }

    private sealed class Stores(SqliteDatabase payments, SqliteDatabase others) : Setup
    {
        public SqliteDatabase Get(string pluginId) => pluginId is Journals.Payments or Journals.PaymentsSnapshots ? payments : others;

        public void Close()
        {
            payments.Dispose();
            others.Dispose();
        }
    }
}
