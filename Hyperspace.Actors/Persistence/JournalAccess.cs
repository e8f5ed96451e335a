using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Persistence.Postgres;
using Hyperspace.Actors.Persistence.Sqlite;

namespace Hyperspace.Actors.Persistence;

/// <summary>Accesses a peer's journals directly, in SQLite or PostgreSQL as configured.</summary>
public static class JournalAccess
{
    /// <summary>Whether a data directory has journals in files, which its first start with a database takes there.</summary>
    public static bool HasJournalFiles(string dataDirectory) =>
        File.Exists(Path.Combine(dataDirectory, SqliteJournals.DefaultFile)) || File.Exists(Path.Combine(dataDirectory, SqliteJournals.PaymentsFile));

    /// <summary>Why a journal of a peer cannot be written just now; null: it can. Waits for a second for a program that has it locked.</summary>
    public static string? WhyNotWritable(PeerOptions options, string journal) =>
        options.Database is { } database ? PostgresJournals.WhyNotWritable(database) : SqliteJournals.WhyNotWritable(FileOf(options, journal));

    /// <summary>Opens a journal of a peer to read it beside its writer.</summary>
    internal static IJournalReader Read(PeerOptions options, string journal) =>
        options.Database is { } database ? PostgresJournals.Read(database, journal) : new JournalReader(FileOf(options, journal));

    private static string FileOf(PeerOptions options, string journal) =>
        Path.Combine(options.DataDirectory, journal == Journals.Payments ? SqliteJournals.PaymentsFile : SqliteJournals.DefaultFile);
}
