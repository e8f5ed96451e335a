using Akka.Hosting;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>
/// Implements the journals and snapshot stores listed in <see cref="Journals"/> with PostgreSQL. The tables are created when a process becomes the peer's
/// leader.
/// </summary>
internal static class PostgresJournals
{
    public static AkkaConfigurationBuilder WithPostgresJournals(this AkkaConfigurationBuilder builder, DatabaseOptions database, bool isMember)
    {
        var connection = isMember
            ? PostgresConnection.BuildConnectionString(database.Url, applicationName: PostgresConnection.MemberApplicationName)
            : PostgresConnection.BuildConnectionString(database.Url);
        var payments = new PostgresStore(connection, database.Term, Journals.Payments);
        var stores = new JournalStores<PostgresStore>(payments, new PostgresStore(connection, database.Term, Journals.Default));
        return stores.AddTo<PostgresJournal, PostgresSnapshots>(builder).AddSetup(PostgresOutcomes.CreateReader(payments));
    }

    /// <summary>Creates a reader for a journal.</summary>
    public static IJournalReader Read(DatabaseOptions database, string journal) =>
        new PostgresJournalReader(PostgresConnection.BuildConnectionString(database.Url), journal);

    /// <summary>Returns the size of each table with its indexes in bytes, or nothing if the database is unreachable.</summary>
    public static IReadOnlyList<(string Name, long Bytes)> MeasureTables(DatabaseOptions database)
    {
        try
        {
            using var open = new NpgsqlConnection(PostgresConnection.BuildConnectionString(database.Url, timeoutSeconds: 1));
            open.Open();
            using var command = open.Command(
                "SELECT relname::text, coalesce(pg_total_relation_size(oid), 0) FROM pg_class "
                    + "WHERE relkind = 'r' AND relnamespace = to_regnamespace('hyperspace')"
            );
            using var rows = command.ExecuteReader();
            var tables = new List<(string, long)>();
            while (rows.Read())
            {
                tables.Add((rows.GetString(0), rows.GetInt64(1)));
            }

            return tables;
        }
        catch (NpgsqlException)
        {
            // The journal's health check reports the outage.
            return [];
        }
    }

    /// <summary>Returns the reason why the database cannot be written right now, or null if it is writable.</summary>
    public static string? WhyNotWritable(DatabaseOptions database)
    {
        try
        {
            using var open = new NpgsqlConnection(PostgresConnection.BuildConnectionString(database.Url, timeoutSeconds: 1));
            open.Open();
            using var look = open.Command("SELECT hyperspace.hold_term($1, false)", database.Term);
            look.ExecuteNonQuery();
            return null;
        }
        catch (NpgsqlException e)
        {
            return PostgresConnection.ToDatabaseException(database.Url, e).Message;
        }
    }
}
