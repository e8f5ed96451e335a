using System.Collections.Immutable;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Hosting;
using Akka.Persistence;
using Akka.Persistence.Sql.Config;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using LinqToDB;
using LinqToDB.DataProvider.PostgreSQL;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Persistence.Postgres;

/// <summary>Configures Akka.Persistence.Sql as the journals and snapshot stores listed in <see cref="Journals"/>.</summary>
internal static class PostgresJournals
{
    // One commit at a time gives the largest batches. With parameters, a multi-row insert truncates the tags, which carry paid outcomes.
    private static string Settings =>
        Journals.CreateConfig<PostgresJournal, PostgresSnapshots>(journal =>
            $$"""
                provider-name = "{{ProviderName.PostgreSQL15}}"
                auto-initialize = off
                use-clone-connection = off
                serializer = null
                tag-write-mode = Csv
                parallelism = 1
                buffer-size = 32768
                prefer-parameters-on-multirow-insert = off
                circuit-breaker.max-failures = 10
                default {
                  schema-name = hyperspace
                  journal.table-name = {{PostgresSchema.GetTablePrefix(journal)}}journal
                  snapshot.table-name = {{PostgresSchema.GetTablePrefix(journal)}}snapshot
                }
                """
        );

    public static AkkaConfigurationBuilder WithPostgresJournals(this AkkaConfigurationBuilder builder, DatabaseOptions database, bool isMember)
    {
        var connection = isMember
            ? PostgresConnection.BuildConnectionString(database.Url, applicationName: PostgresConnection.FollowerApplicationName, term: database.Term)
            : PostgresConnection.BuildConnectionString(database.Url, term: database.Term);
        return builder
            .AddHocon(Settings, HoconAddMode.Prepend)
            // A recovery waits for its permit without a timeout, but for a connection with one. The rest of the pool serves writes.
            .AddHocon($"akka.persistence.max-concurrent-recoveries = {PostgresConnection.MaxPoolSize / 2}", HoconAddMode.Prepend)
            // Add the defaults up front. Otherwise the plugin's first stream adds them, which recreates all serializers while they are in use.
            .AddHocon(Akka.Streams.ActorMaterializer.DefaultConfig(), HoconAddMode.Append)
            .AddSetup(CreateSetup(connection))
            .AddSetup(PostgresOutcomes.CreateReader(connection))
            .AddStartup((system, _) => system.CloseAfterTermination(() => NpgsqlConnection.ClearPool(new NpgsqlConnection(connection))));
    }

    /// <inheritdoc cref="JournalAccess.WarmUpAsync"/>
    public static async Task WarmUpAsync(DatabaseUrl url, CancellationToken cancellationToken)
    {
        var connection = PostgresConnection.BuildConnectionString(url);
        var quiet = "akka { loglevel = off, stdout-loglevel = off, coordinated-shutdown.run-by-clr-shutdown-hook = off }\n";
        var system = ActorSystem.Create("warm-up", ActorSystemSetup.Create(BootstrapSetup.Create().WithConfig(quiet + Settings), CreateSetup(connection)));
        try
        {
            var plugins = Akka.Persistence.Persistence.Instance.Apply(system);
            foreach (var id in (string[])[Journals.Default, Journals.Payments])
            {
                // Any reply will do. This actor system cannot deserialize the rows that it reads, and it has no term to write in.
                var journal = plugins.JournalFor(id);
                var snapshots = plugins.SnapshotStoreFor(Journals.GetSnapshotPluginId(id));
                var replayed = await FindIdAsync(PostgresSchema.GetJournalTable(id));
                var loaded = await FindIdAsync(PostgresSchema.GetSnapshotTable(id));
                IPersistentRepresentation e = new Persistent(Array.Empty<byte>(), 1, system.Name);
                await AskAsync(snapshots, _ => new LoadSnapshot(loaded, SnapshotSelectionCriteria.Latest, long.MaxValue));
                await AskAsync(journal, replyTo => new ReplayMessages(1, long.MaxValue, 1, replayed, replyTo));
                await AskAsync(journal, replyTo => new WriteMessages([new AtomicWrite(e)], replyTo, 0));
                await AskAsync(journal, replyTo => new WriteMessages([new AtomicWrite(ImmutableList.Create(e, e))], replyTo, 0));
            }
        }
        finally
        {
            await system.Terminate().ConfigureAwait(false);
        }

        Task AskAsync(IActorRef plugin, Func<IActorRef, object> request) =>
            plugin.AskAsync<IPersistenceMessage>(request, Timeout.InfiniteTimeSpan, cancellationToken);

        async Task<string> FindIdAsync(string table) =>
            await PostgresConnection.ScalarAsync<string>(connection, $"SELECT max(persistence_id) FROM {table}").ConfigureAwait(false) ?? system.Name;
    }

    /// <summary>Returns the size of each table with its indexes in bytes, or nothing if the database is unreachable.</summary>
    public static IReadOnlyList<(string Name, long Bytes)> MeasureTables(DatabaseOptions database)
    {
        try
        {
            using var open = PostgresConnection.Open(database.Url, timeoutSeconds: 1);
            return open.Query(
                "SELECT relname::text, coalesce(pg_total_relation_size(oid), 0) FROM pg_class "
                    + "WHERE relkind = 'r' AND relnamespace = to_regnamespace('hyperspace')",
                row => (row.GetString(0), row.GetInt64(1))
            );
        }
        catch (NpgsqlException)
        {
            // The journal's health check reports the outage.
            return [];
        }
    }

    /// <summary>Returns whether the server flushes commits to disk. Unlike <c>synchronous_commit</c>, a client cannot change this setting.</summary>
    /// <exception cref="DatabaseException">The database is unavailable.</exception>
    public static bool IsDurable(DatabaseUrl url)
    {
        try
        {
            using var open = PostgresConnection.Open(url);
            return open.Query("SHOW fsync", row => row.GetString(0)) is ["on"];
        }
        catch (NpgsqlException e)
        {
            throw PostgresConnection.ToDatabaseException(url, e);
        }
    }

    /// <summary>Returns the reason why the database cannot be written right now, or null if it is writable.</summary>
    public static string? WhyNotWritable(DatabaseOptions database)
    {
        try
        {
            using var open = PostgresConnection.Open(database.Url, timeoutSeconds: 1);
            using var look = open.Command("SELECT current_setting('transaction_read_only') FROM hyperspace.hold_term($1, false)", database.Term);
            if (look.ExecuteScalar() is "off")
            {
                return null;
            }

            // The next check connects again, and so finds a new primary behind the same name.
            NpgsqlConnection.ClearPool(open);
            return $"{database.Url} is read-only. Promote the server, or point the URL at the primary.";
        }
        catch (NpgsqlException e)
        {
            return PostgresConnection.ToDatabaseException(database.Url, e).Message;
        }
    }

    // linq2db caches compiled queries by connection string, which contains the term. A factory hides the string, so that the cache survives a failover.
    private static DataOptionsSetup CreateSetup(string connection) =>
        new(
            new DataOptions()
                .UseProvider(ProviderName.PostgreSQL15)
                .UseConnectionFactory(PostgreSQLTools.GetDataProvider(PostgreSQLVersion.v15), _ => new NpgsqlConnection(connection))
        );
}
