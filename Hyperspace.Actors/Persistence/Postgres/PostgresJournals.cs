using Akka.Hosting;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>The journals and snapshot stores of <see cref="Journals"/> in PostgreSQL. Who took the lease has made the tables.</summary>
internal static class PostgresJournals
{
    public static AkkaConfigurationBuilder WithPostgresJournals(this AkkaConfigurationBuilder builder, DatabaseOptions database, bool isMember)
    {
        var connection = isMember ? PostgresConnection.Text(database.Url, name: PostgresConnection.Member) : PostgresConnection.Text(database.Url);
        var payments = new PostgresStore(connection, database.Term, Journals.Payments);
        var stores = new JournalStores<PostgresStore>(payments, new PostgresStore(connection, database.Term, Journals.Default));
        return stores.AddTo<PostgresJournal, PostgresSnapshots>(builder).AddSetup(PostgresOutcomes.Of(payments));
    }

    /// <summary>Reads a journal.</summary>
    public static IJournalReader Read(DatabaseOptions database, string journal) => new PostgresJournalReader(PostgresConnection.Text(database.Url), journal);

    /// <summary>Why nothing can be written just now; null: it can.</summary>
    public static string? WhyNotWritable(DatabaseOptions database)
    {
        try
        {
            using var open = new NpgsqlConnection(PostgresConnection.Text(database.Url, seconds: 1));
            open.Open();
            using var look = open.Command("SELECT hyperspace.hold_term($1, false)", database.Term);
            look.ExecuteNonQuery();
            return null;
        }
        catch (NpgsqlException e)
        {
            return PostgresConnection.Explain(database.Url, e).Message;
        }
    }
}
