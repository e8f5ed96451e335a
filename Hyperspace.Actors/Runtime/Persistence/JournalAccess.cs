using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence;

/// <summary>Accesses a peer's journals directly, in SQLite or PostgreSQL as configured.</summary>
public static class JournalAccess
{
    /// <summary>Declares the journal files, which all components of the peer share.</summary>
    public static StoreManifest Manifest =>
        new([
            .. SqliteJournals.Files.Select(journal => new DataFile(journal.File, DataFileUses.Backup, DataFileKind.Journal)
            {
                Owner = GetOwner(journal.Journal),
            }),
        ]);

    /// <summary>
    /// Returns whether a data directory contains SQLite journal files. The first time that the peer starts with PostgreSQL configured, these files are migrated
    /// to PostgreSQL.
    /// </summary>
    public static bool HasJournalFiles(string dataDirectory) => SqliteJournals.Files.Any(journal => File.Exists(Path.Combine(dataDirectory, journal.File)));

    /// <summary>
    /// Compiles the queries of Akka.Persistence.Sql by running them once, without changing the database. Otherwise a failover would wait for the compilation.
    /// </summary>
    /// <exception cref="System.Data.Common.DbException">The database is unavailable.</exception>
    public static Task WarmUpAsync(DatabaseUrl url, CancellationToken cancellationToken) => PostgresJournals.WarmUpAsync(url, cancellationToken);

    /// <inheritdoc cref="PostgresJournals.IsDurable"/>
    public static bool IsDurable(DatabaseUrl url) => PostgresJournals.IsDurable(url);

    /// <summary>Opens a peer's journal for reading concurrently with its writer.</summary>
    internal static JournalReader OpenReader(PeerOptions options, string journal) =>
        options.Database is { } database ? new PostgresJournalReader(database.Url, journal) : new SqliteJournalReader(GetFilePath(options, journal));

    /// <summary>Opens a running peer's journal for retention.</summary>
    internal static JournalTables OpenTables(ActorSystem system, PeerOptions options, string journal) =>
        options.Database is { } database ? new PostgresJournalTables(system, journal, database) : new SqliteJournalTables(system, journal);

    /// <summary>Returns the size of each PostgreSQL table in bytes. The result is empty if the peer has no database or cannot reach it.</summary>
    internal static IReadOnlyList<(string Name, long Bytes)> MeasureDatabase(PeerOptions options) =>
        options.Database is { } database ? PostgresJournals.MeasureTables(database) : [];

    /// <summary>Returns whether a measured file or table belongs to the payments journal that is in use.</summary>
    internal static bool IsPaymentsStore(PeerOptions options, string name) =>
        options.Database is null
            ? name == SqliteJournals.PaymentsFile
            : name.Contains(PostgresSchema.GetTablePrefix(Journals.Payments), StringComparison.Ordinal);

    private static Component GetOwner(string journal) => journal == Journals.Payments ? Component.Payments : Component.Storage;

    private static string GetFilePath(PeerOptions options, string journal) =>
        Path.Combine(options.DataDirectory, journal == Journals.Payments ? SqliteJournals.PaymentsFile : SqliteJournals.DefaultFile);
}
