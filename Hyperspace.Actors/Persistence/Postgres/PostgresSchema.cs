using Hyperspace.Actors.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>
/// Creates and upgrades the tables of a peer's database. The tables are in a dedicated PostgreSQL schema. The journal and snapshot tables have the same columns
/// as in Akka.Persistence.Sql.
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

    private const int MaxAttempts = 12;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);

    // Serializes schema changes, because two processes may start concurrently.
    private const long SchemaLockId = 0x6879_7065_7203;

    private static readonly string Tables = $"""
        CREATE SCHEMA IF NOT EXISTS hyperspace;
        CREATE TABLE hyperspace.peer (
            is_peer boolean PRIMARY KEY DEFAULT true CHECK (is_peer),
            peer_id text NOT NULL,
            cluster text,
            term bigint NOT NULL DEFAULT 0
        );
        CREATE TABLE hyperspace.processes (
            id uuid PRIMARY KEY,
            host text NOT NULL,
            process_id integer NOT NULL,
            backend integer NOT NULL DEFAULT pg_backend_pid(),
            is_active boolean NOT NULL,
            since timestamptz NOT NULL DEFAULT now(),
            seen timestamptz NOT NULL DEFAULT now()
        );
        CREATE TABLE hyperspace.files (name text PRIMARY KEY, term bigint NOT NULL);
        CREATE TABLE hyperspace.file_parts (
            name text,
            place integer,
            hash bytea NOT NULL,
            content bytea NOT NULL,
            PRIMARY KEY (name, place)
        );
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

    // Added in a later version. A process that has journal files is listed here until they have been migrated into the database.
    private const string Moves = "CREATE TABLE hyperspace.moves (host text, directory text, PRIMARY KEY (host, directory))";

    // The formats that the journals may contain, and the records that are missing from the file copies of older versions.
    private const string LateRecords = """
        ALTER TABLE hyperspace.peer ADD COLUMN formats text[] NOT NULL DEFAULT '{}';
        CREATE TABLE hyperspace.late_records (place bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, file text NOT NULL, record bytea NOT NULL);
        """;

    // Each process's call count, and the address that followers connect to. All processes write heartbeats to this table twice a second and would queue behind
    // a blocked ALTER, for example during a backup. Time out and retry, so that the leader is not presumed dead.
    private const string Calls =
        "SET LOCAL lock_timeout = '3s'; ALTER TABLE hyperspace.processes ADD COLUMN calls integer NOT NULL DEFAULT 0, ADD COLUMN address text";

    // The cluster that the leader founded, and its membership.
    private const string Members = """
        SET LOCAL lock_timeout = '3s';
        ALTER TABLE hyperspace.processes ADD COLUMN gateway text, ADD COLUMN term bigint, ADD COLUMN build text, ADD COLUMN settings text,
        ADD COLUMN is_member boolean NOT NULL DEFAULT false, ADD COLUMN served bigint NOT NULL DEFAULT 0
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

    /// <summary>
    /// Creates missing tables and applies this version's schema changes. If other database sessions are reading the tables, this method retries for a limited
    /// time.
    /// </summary>
    /// <exception cref="PostgresException">
    /// The tables stayed locked for too long (<see cref="PostgresErrorCodes.LockNotAvailable"/>), or the user lacks permission.
    /// </exception>
    public static async Task MigrateAsync(NpgsqlConnection connection, TimeProvider time, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await MigrateAsync(connection, cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.LockNotAvailable && attempt < MaxAttempts)
            {
                // Let the other processes write their heartbeats.
                await Task.Delay(RetryDelay, time, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private static async Task MigrateAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await using var wait = connection.Command($"SELECT pg_advisory_xact_lock({SchemaLockId})");
        await wait.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        foreach (
            var (table, column, statements) in ((string, string, string)[])
                [
                    ("hyperspace.peer", "peer_id", Tables),
                    ("hyperspace.moves", "host", Moves),
                    ("hyperspace.late_records", "record", LateRecords),
                    ("hyperspace.processes", "calls", Calls),
                    ("hyperspace.processes", "problem", "SET LOCAL lock_timeout = '3s'; ALTER TABLE hyperspace.processes ADD COLUMN problem text"),
                    ("hyperspace.settings", "value", "CREATE TABLE hyperspace.settings (name text PRIMARY KEY, value text NOT NULL)"),
                    ("hyperspace.large_outcomes", "outcome", PostgresOutcomes.Schema),
                    ("hyperspace.clock", "ahead_ms", Clock),
                    ("hyperspace.store_rows", "content", StoreTables),
                    ("hyperspace.processes", "gateway", Members),
                ]
        )
        {
            await using var check = connection.Command(
                "SELECT NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = $2 AND NOT attisdropped)",
                table,
                column
            );
            if ((bool)(await check.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!)
            {
                await using var migrate = connection.Command(statements);
                await migrate.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
            }
        }

        await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
    }

    private static string GetTablePrefix(string journal) => journal == Journals.Payments ? "payments_" : "";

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
