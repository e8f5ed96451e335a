using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>
/// Creates and upgrades the tables of a peer's database. The tables are in a dedicated PostgreSQL schema. The journal and snapshot tables are created here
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

    /// <summary>The name of this schema in <see cref="DatabaseOptions.Formats"/>. Builds that do not list the name refuse the database.</summary>
    public const string Format = "schema:2";

    // Serializes schema changes, because two processes may start concurrently.
    private const long SchemaLockId = 0x6879_7065_7203;

    /// <summary>The SQL that creates version 1 of the schema, which is the oldest version that can be upgraded.</summary>
    internal static readonly string Tables = $"""
        CREATE SCHEMA IF NOT EXISTS hyperspace;
        CREATE TABLE hyperspace.peer (
            is_peer boolean PRIMARY KEY DEFAULT true CHECK (is_peer),
            peer_id text NOT NULL,
            cluster text,
            term bigint NOT NULL DEFAULT 0,
            formats text[] NOT NULL DEFAULT ARRAY[]::text[]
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
            is_member boolean NOT NULL DEFAULT false, served bigint NOT NULL DEFAULT 0
        );
        CREATE TABLE hyperspace.files (name text PRIMARY KEY, term bigint NOT NULL);
        CREATE TABLE hyperspace.file_parts (
            name text,
            place integer,
            hash bytea NOT NULL,
            content bytea NOT NULL,
            PRIMARY KEY (name, place)
        );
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
        """;

    // A process that has journal files is listed here until they have been migrated into the database.
    private const string Moves = "CREATE TABLE hyperspace.moves (host text, directory text, PRIMARY KEY (host, directory));";

    // The statement trigger takes the fencing lock before any event gets its position, which PostgresJournalReader relies on.
    private static readonly string Triggers = $"""
        ALTER TABLE hyperspace.peer ADD COLUMN schema_version integer NOT NULL DEFAULT 2;
        UPDATE hyperspace.peer SET formats = array_append(formats, '{Format}');
        CREATE FUNCTION hyperspace.fence() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN
            PERFORM hyperspace.hold_term(nullif(current_setting('hyperspace.term', true), '')::bigint, false);
            RETURN NULL;
        END $$;
        {GetJournalTriggers("hyperspace.")}
        {GetJournalTriggers("hyperspace.payments_")}
        {PostgresOutcomes.Trigger}
        """;

    private const string FileRows = """
        ALTER TABLE hyperspace.files DROP COLUMN term, ADD COLUMN content bytea NOT NULL DEFAULT '';
        UPDATE hyperspace.files SET content = whole
        FROM (SELECT name, string_agg(content, '' ORDER BY place) AS whole FROM hyperspace.file_parts GROUP BY name) AS parts WHERE parts.name = files.name;
        DROP TABLE hyperspace.file_parts;
        """;

    // A single row with the offset of the leader's clock from the database clock, and the latest time that earlier clocks reached.
    private const string Clock = """
        CREATE TABLE hyperspace.clock (is_clock boolean PRIMARY KEY DEFAULT true CHECK (is_clock), ahead_ms bigint, signed_ms bigint NOT NULL DEFAULT 0);
        INSERT INTO hyperspace.clock DEFAULT VALUES;
        """;

    /// <summary>Returns the name of a journal's event table.</summary>
    public static string GetJournalTable(string journal) => $"hyperspace.{GetTablePrefix(journal)}journal";

    /// <summary>Returns the name of a journal's snapshot table.</summary>
    public static string GetSnapshotTable(string journal) => $"hyperspace.{GetTablePrefix(journal)}snapshot";

    /// <summary>Returns the prefix of the names of a journal's tables.</summary>
    public static string GetTablePrefix(string journal) => journal == Journals.Payments ? "payments_" : "";

    /// <summary>Creates the tables or upgrades them, in one transaction. Waits up to a minute for other sessions that are reading the tables.</summary>
    /// <exception cref="PostgresException">The tables stayed locked for too long, or the user lacks permission.</exception>
    /// <exception cref="DatabaseException">An older version is still running, or the database is too old to upgrade.</exception>
    public static async Task MigrateAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await RunAsync($"SET LOCAL lock_timeout = '60s'; SELECT pg_advisory_xact_lock({SchemaLockId})");
        if (await HasAsync("hyperspace.peer", "peer_id") && !await HasAsync("hyperspace.peer", "schema_version"))
        {
            if (!await RunAsync($"SELECT pg_try_advisory_xact_lock({LeaderLockId})"))
            {
                throw new DatabaseException(
                    "The database cannot be upgraded while an older version is running. Stop all processes of this peer, then start the new version."
                );
            }

            const string Unconverted = "SELECT true FROM hyperspace.files WHERE name LIKE '%.db' UNION SELECT true FROM hyperspace.late_records";
            if (!await HasAsync("hyperspace.processes", "gateway") || await RunAsync(Unconverted))
            {
                throw new DatabaseException(
                    "The database is too old for this version to upgrade. No data was changed. Run the peer once with a build of commit f878c6cc, then retry."
                );
            }
        }

        foreach (
            var (table, column, statements) in ((string, string, string)[])
                [
                    ("hyperspace.peer", "peer_id", Tables),
                    ("hyperspace.peer", "schema_version", Triggers + FileRows),
                    ("hyperspace.processes", "problem", "ALTER TABLE hyperspace.processes ADD COLUMN problem text"),
                    ("hyperspace.settings", "value", "CREATE TABLE hyperspace.settings (name text PRIMARY KEY, value text NOT NULL)"),
                ]
        )
        {
            if (!await HasAsync(table, column))
            {
                await RunAsync(statements);
            }
        }

        await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);

        Task<bool> HasAsync(string table, string column) =>
            RunAsync("SELECT true FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = $2 AND NOT attisdropped", table, column);

        async Task<bool> RunAsync(string sql, params object[] parameters)
        {
            await using var command = connection.Command(sql, parameters);
            command.CommandTimeout = 600;
            return await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false) is true;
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
