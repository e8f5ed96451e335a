using Hyperspace.Actors.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>The tables of a peer's database, in a schema of their own. Journals and snapshots have the columns of Akka.Persistence.Sql.</summary>
internal static class PostgresSchema
{
    /// <summary>A deleted row stays as its key for a while, for replicas to hear of. <c>purged</c> is the last change whose deletions may be gone.</summary>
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

    /// <summary>Held by the process that runs the peer, by a connection of its own.</summary>
    public const long PeerLock = 0x6879_7065_7201;

    /// <summary>Shared by all writes. A new term waits by it until no earlier one writes, and a reader until a gap in a journal is final.</summary>
    public const long TermLock = 0x6879_7065_7202;

    /// <summary>The code of a write that belongs to an earlier term.</summary>
    public const string TakenOver = "HS001";

    private const int Attempts = 12;
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(2);

    // Two processes may start at once.
    private const long SchemaLock = 0x6879_7065_7203;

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
        {Journal("")}
        {Journal("payments_")}
        CREATE FUNCTION hyperspace.hold_term(mine bigint, alone boolean) RETURNS void LANGUAGE plpgsql AS $$
        BEGIN
            IF alone THEN
                PERFORM pg_advisory_xact_lock({TermLock});
            ELSE
                PERFORM pg_advisory_xact_lock_shared({TermLock});
            END IF;
            IF NOT EXISTS (SELECT FROM hyperspace.peer WHERE term = mine) THEN
                RAISE EXCEPTION 'another process runs this peer now' USING ERRCODE = '{TakenOver}';
            END IF;
        END $$;
        """;

    // Added later than the others. Who has journals in files says so here, until they are in the database.
    private const string Moves = "CREATE TABLE hyperspace.moves (host text, directory text, PRIMARY KEY (host, directory))";

    // What may be in the journals, and what the copies of files by older versions have not yet.
    private const string LateRecords = """
        ALTER TABLE hyperspace.peer ADD COLUMN formats text[] NOT NULL DEFAULT '{}';
        CREATE TABLE hyperspace.late_records (place bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, file text NOT NULL, record bytea NOT NULL);
        """;

    // Which calls run where, and where processes that stand by connect to. All processes write to this table twice a second and wait behind who waits for
    // its lock, as while a backup is read: rather try again than have the peer taken for dead.
    private const string Calls =
        "SET LOCAL lock_timeout = '3s'; ALTER TABLE hyperspace.processes ADD COLUMN calls integer NOT NULL DEFAULT 0, ADD COLUMN address text";

    // The cluster that the process which runs the peer has founded, and who is in it.
    private const string Members = """
        SET LOCAL lock_timeout = '3s';
        ALTER TABLE hyperspace.processes ADD COLUMN gateway text, ADD COLUMN term bigint, ADD COLUMN build text, ADD COLUMN settings text,
        ADD COLUMN is_member boolean NOT NULL DEFAULT false, ADD COLUMN served bigint NOT NULL DEFAULT 0
        """;

    // One row: how far the clock of the process that runs the peer is ahead of the database's, and how far clocks before it had come.
    private const string Clock = """
        CREATE TABLE hyperspace.clock (is_clock boolean PRIMARY KEY DEFAULT true CHECK (is_clock), ahead_ms bigint, signed_ms bigint NOT NULL DEFAULT 0);
        INSERT INTO hyperspace.clock DEFAULT VALUES;
        """;

    /// <summary>The table of a journal's events.</summary>
    public static string EventsOf(string journal) => $"hyperspace.{Prefix(journal)}journal";

    /// <summary>The table of its snapshots.</summary>
    public static string SnapshotsOf(string journal) => $"hyperspace.{Prefix(journal)}snapshot";

    /// <summary>Makes the tables unless they are there, and adds what this version needs; waits a while for others that read them.</summary>
    /// <exception cref="PostgresException">They read them for too long (<see cref="PostgresErrorCodes.LockNotAvailable"/>), or it may not.</exception>
    public static async Task MakeAsync(NpgsqlConnection connection, TimeProvider time, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await MakeAsync(connection, cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.LockNotAvailable && attempt < Attempts)
            {
                // Meanwhile the others show themselves.
                await Task.Delay(Pause, time, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private static async Task MakeAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await using var wait = connection.Command($"SELECT pg_advisory_xact_lock({SchemaLock})");
        await wait.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        foreach (
            var (table, column, statements) in ((string, string, string)[])
                [
                    ("hyperspace.peer", "peer_id", Tables),
                    ("hyperspace.moves", "host", Moves),
                    ("hyperspace.late_records", "record", LateRecords),
                    ("hyperspace.processes", "calls", Calls),
                    ("hyperspace.large_outcomes", "outcome", PostgresOutcomes.Schema),
                    ("hyperspace.clock", "ahead_ms", Clock),
                    ("hyperspace.store_rows", "content", StoreTables),
                    ("hyperspace.processes", "gateway", Members),
                ]
        )
        {
            await using var look = connection.Command(
                "SELECT NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = $2 AND NOT attisdropped)",
                table,
                column
            );
            if ((bool)(await look.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!)
            {
                await using var make = connection.Command(statements);
                await make.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
            }
        }

        await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
    }

    private static string Prefix(string journal) => journal == Journals.Payments ? "payments_" : "";

    private static string Journal(string prefix) =>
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
