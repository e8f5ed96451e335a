using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Persistence.Postgres;

/// <summary>
/// Creates the tables of a peer's database. The tables are in a dedicated PostgreSQL schema. The journal and snapshot tables are created here
/// because Akka.Persistence.Sql fails when several processes create them concurrently.
/// </summary>
internal static class PostgresSchema
{
    /// <summary>
    /// The SQL that creates the tables for stores that are not event-sourced. A deleted row remains as a tombstone for a while, so that each process can apply
    /// the deletion to its local copy. The <c>purged</c> column holds a commit number. Tombstones written up to that commit may already have been removed.
    /// </summary>
    private const string StoreTables = """
        CREATE TABLE hyperspace.store_writers (store text, writer uuid, change bigint NOT NULL, purged bigint NOT NULL, PRIMARY KEY (store, writer));
        CREATE TABLE hyperspace.store_rows (
            store text,
            id bytea,
            change bigint NOT NULL,
            deleted timestamptz,
            content bytea NOT NULL,
            PRIMARY KEY (store, id)
        );
        CREATE INDEX store_rows_by_change ON hyperspace.store_rows (store, change);
        CREATE INDEX store_rows_deleted ON hyperspace.store_rows (store, deleted) WHERE deleted IS NOT NULL;
        """;

    /// <summary>
    /// The id of the PostgreSQL advisory lock that marks a process as the peer's leader. The leader holds the lock on a dedicated connection.
    /// </summary>
    public const long LeaderLockId = 0x6879_7065_7201;

    /// <summary>
    /// The id of the advisory lock that every write holds in shared mode. Taking the lock exclusively therefore waits for all writes in progress. A new leader
    /// does this to wait for the writes of earlier leaders. A journal reader does this to confirm that a gap in the event positions is permanent.
    /// </summary>
    public const long FencingLockId = 0x6879_7065_7202;

    /// <summary>The SQLSTATE code for a write that is rejected because it was issued under an earlier leader of the cluster.</summary>
    public const string FencedErrorCode = "HS001";

    /// <summary>The id of the advisory lock that serializes schema changes, because two processes may start concurrently.</summary>
    public const long SchemaLockId = 0x6879_7065_7203;

    /// <summary>The query for the database's <see cref="DataVersion"/>, which is 0 if the database has none.</summary>
    public const string VersionQuery = "SELECT coalesce((to_jsonb(p) ->> 'schema_version')::integer, 0) FROM hyperspace.peer p";

    // The statement trigger takes the fencing lock before any event gets its position, which PostgresJournalReader relies on.
    private static readonly string Tables = $"""
        CREATE SCHEMA IF NOT EXISTS hyperspace;
        CREATE TABLE hyperspace.peer (
            is_peer boolean PRIMARY KEY DEFAULT true CHECK (is_peer),
            peer_id text NOT NULL,
            cluster text,
            term bigint NOT NULL DEFAULT 0,
            formats text[] NOT NULL DEFAULT ARRAY[]::text[],
            schema_version integer NOT NULL DEFAULT {DataVersion.Current}
        );
        CREATE TABLE hyperspace.processes (
            id uuid PRIMARY KEY,
            host text NOT NULL,
            process_id integer NOT NULL,
            backend integer NOT NULL DEFAULT pg_backend_pid(),
            is_active boolean NOT NULL,
            since timestamptz NOT NULL DEFAULT now(),
            seen timestamptz NOT NULL DEFAULT now(),
            calls integer NOT NULL DEFAULT 0, address text, gateway text, term bigint, build text, settings text,
            is_member boolean NOT NULL DEFAULT false, served bigint NOT NULL DEFAULT 0, problem text
        );
        CREATE TABLE hyperspace.files (name text PRIMARY KEY, content bytea NOT NULL);
        CREATE TABLE hyperspace.settings (name text PRIMARY KEY, value text NOT NULL);
        {Moves}
        {Clock}
        {StoreTables}
        {PostgresOutcomes.Schema}
        {GetJournalSchema("")}
        {GetJournalSchema("payments_")}
        CREATE FUNCTION hyperspace.hold_term(mine bigint, alone boolean) RETURNS void LANGUAGE plpgsql AS $$
        BEGIN
            IF alone THEN
                PERFORM pg_advisory_xact_lock({FencingLockId});
            ELSE
                PERFORM pg_advisory_xact_lock_shared({FencingLockId});
            END IF;
            IF NOT EXISTS (SELECT FROM hyperspace.peer WHERE term = mine) THEN
                RAISE EXCEPTION 'another process runs this peer now' USING ERRCODE = '{FencedErrorCode}';
            END IF;
        END $$;
        CREATE FUNCTION hyperspace.fence() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN
            PERFORM hyperspace.hold_term(nullif(current_setting('hyperspace.term', true), '')::bigint, false);
            RETURN NULL;
        END $$;
        {GetJournalTriggers("hyperspace.")}
        {GetJournalTriggers("hyperspace.payments_")}
        {PostgresOutcomes.Trigger}
        """;

    // A process that has journal files is listed here until they have been migrated into the database.
    private const string Moves = "CREATE TABLE hyperspace.moves (host text, directory text, PRIMARY KEY (host, directory));";

    // A single row with the offset of the leader's clock from the database clock, and the latest time that earlier clocks reached.
    private const string Clock = """
        CREATE TABLE hyperspace.clock (is_clock boolean PRIMARY KEY DEFAULT true CHECK (is_clock), ahead_ms bigint, signed_ms bigint NOT NULL DEFAULT 0);
        INSERT INTO hyperspace.clock DEFAULT VALUES;
        """;

    /// <summary>Returns the name of a journal's event table.</summary>
    public static string GetJournalTable(string journal) => $"hyperspace.{GetTablePrefix(journal)}journal";

    /// <summary>Returns the name of a journal's snapshot table.</summary>
    public static string GetSnapshotTable(string journal) => $"hyperspace.{GetTablePrefix(journal)}snapshot";

    /// <summary>Returns the names of all of a journal's tables, in its SQLite file and in PostgreSQL.</summary>
    public static IEnumerable<(string Sqlite, string Postgres)> GetTables(string journal)
    {
        yield return ("journal", GetJournalTable(journal));
        yield return ("snapshot", GetSnapshotTable(journal));
        if (journal == Journals.Payments)
        {
            yield return ("outcomes", "hyperspace.outcomes");
            yield return ("large_outcomes", "hyperspace.large_outcomes");
        }
    }

    /// <summary>Returns the prefix of the names of a journal's tables.</summary>
    public static string GetTablePrefix(string journal) => journal == Journals.Payments ? "payments_" : "";

    /// <summary>Creates the tables in one transaction, or checks the version of the existing tables.</summary>
    /// <exception cref="PostgresException">The user lacks permission.</exception>
    /// <exception cref="DatabaseException">The database has another <see cref="DataVersion"/>.</exception>
    public static async Task EnsureCreatedAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await RunAsync($"SELECT pg_advisory_xact_lock({SchemaLockId})");
        if (await RunAsync("SELECT to_regclass('hyperspace.peer') IS NULL") is true)
        {
            await RunAsync(Tables);
        }
        else if (await RunAsync(VersionQuery) is int version && DataVersion.Validate(version, $"The database {connection.Database}") is { } problem)
        {
            throw new DatabaseException(problem);
        }

        // IF NOT EXISTS would lock the table at every start.
        if (await RunAsync("SELECT to_regclass('hyperspace.journal_sessions') IS NULL") is true)
        {
            await RunAsync($"CREATE INDEX journal_sessions ON hyperspace.journal (ordering) WHERE {JournalReader.BeginsSession}");
        }

        await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);

        async Task<IConvertible?> RunAsync(string sql)
        {
            await using var command = connection.Command(sql);
            command.CommandTimeout = 600;
            return await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false) as IConvertible;
        }
    }

    // Triggers fire in alphabetical order, so a skipped event does not store its outcomes again.
    private static string GetJournalTriggers(string prefix) =>
        $"""
            CREATE TRIGGER fence BEFORE INSERT OR UPDATE OR DELETE ON {prefix}journal EXECUTE FUNCTION hyperspace.fence();
            CREATE TRIGGER fence BEFORE INSERT OR UPDATE OR DELETE ON {prefix}snapshot EXECUTE FUNCTION hyperspace.fence();
            CREATE FUNCTION {prefix}skip_retry() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off AS $$
            BEGIN
                PERFORM FROM {prefix}journal WHERE persistence_id = NEW.persistence_id AND sequence_number = NEW.sequence_number
                AND writer_uuid = NEW.writer_uuid AND created = NEW.created AND message = NEW.message;
                RETURN CASE WHEN NOT FOUND THEN NEW END;
            END $$;
            CREATE TRIGGER skip_retry BEFORE INSERT ON {prefix}journal FOR EACH ROW EXECUTE FUNCTION {prefix}skip_retry();
            """;

    private static string GetJournalSchema(string prefix) =>
        $"""
            CREATE TABLE hyperspace.{prefix}journal (
                ordering bigint GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY,
                created bigint NOT NULL,
                deleted boolean NOT NULL,
                persistence_id varchar(255) COLLATE "C" NOT NULL,
                sequence_number bigint NOT NULL,
                message bytea NOT NULL,
                tags varchar(100),
                manifest varchar(500),
                identifier integer,
                writer_uuid varchar(128)
            );
            CREATE UNIQUE INDEX {prefix}journal_uq ON hyperspace.{prefix}journal (persistence_id, sequence_number);
            CREATE INDEX {prefix}journal_first ON hyperspace.{prefix}journal (ordering, persistence_id) WHERE sequence_number = 1;
            CREATE TABLE hyperspace.{prefix}snapshot (
                persistence_id varchar(255) COLLATE "C" NOT NULL,
                sequence_number bigint NOT NULL,
                created bigint NOT NULL,
                snapshot bytea,
                manifest varchar(500),
                serializer_id integer,
                PRIMARY KEY (persistence_id, sequence_number)
            );
            """;
}
