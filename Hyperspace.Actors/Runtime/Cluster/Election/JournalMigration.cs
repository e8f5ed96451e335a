using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;
using Npgsql;
using NpgsqlTypes;

namespace Hyperspace.Actors.Runtime.Cluster.Election;

/// <summary>Atomically migrates a peer's journals from SQLite files to its PostgreSQL database.</summary>
internal static class JournalMigration
{
    /// <summary>The suffix added to the name of a journal file after it has been migrated.</summary>
    public const string MigratedSuffix = ".moved";

    /// <summary>
    /// Records in the database whether a data directory has journal files that still need to be migrated. This prevents another process from starting the peer
    /// before those journals are in the database.
    /// </summary>
    public static async Task RegisterPendingAsync(NpgsqlConnection connection, string dataDirectory, CancellationToken cancellationToken)
    {
        await using var command = connection.Command(
            JournalAccess.HasJournalFiles(dataDirectory)
                ? "INSERT INTO hyperspace.moves (host, directory) VALUES ($1, $2) ON CONFLICT DO NOTHING"
                : "DELETE FROM hyperspace.moves WHERE host = $1 AND directory = $2",
            Environment.MachineName,
            Path.GetFullPath(dataDirectory)
        );
        await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Throws if the database is still empty and another process has journal files that must be migrated first.</summary>
    /// <exception cref="DatabaseException">The database is empty, and another process has journal files awaiting migration.</exception>
    public static async Task ThrowIfPendingElsewhereAsync(
        NpgsqlConnection connection,
        DatabaseUrl url,
        string dataDirectory,
        CancellationToken cancellationToken
    )
    {
        var events = PostgresSchema.GetJournalTable(Journals.Default);
        var payments = PostgresSchema.GetJournalTable(Journals.Payments);
        await using var command = connection.Command(
            $"""
            SELECT directory || ' on ' || host FROM hyperspace.moves
            WHERE NOT EXISTS (SELECT FROM {events}) AND NOT EXISTS (SELECT FROM {payments})
            """
        );
        if (!JournalAccess.HasJournalFiles(dataDirectory) && await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false) is string location)
        {
            throw new DatabaseException(
                $"The database {url} is empty. This peer's data, including its funds, is still in {location}. "
                    + "To migrate the data, first start the peer from that location. If the data at that location is lost, recreate the database."
            );
        }
    }

    /// <summary>Copies a data directory's journal files, if any, to the database and then renames the files.</summary>
    /// <param name="database">The target database, including this process's term.</param>
    /// <param name="dataDirectory">The directory that contains the journal files.</param>
    /// <param name="cancellationToken">Cancels the migration, in which case no journal is copied.</param>
    /// <exception cref="DatabaseException">The database already contains a different history.</exception>
    public static async Task RunAsync(DatabaseOptions database, string dataDirectory, CancellationToken cancellationToken)
    {
        // Copy the other data first, because other processes may start as soon as the journals are in the database.
        ImportOtherData(database, dataDirectory, cancellationToken);
        if (!JournalAccess.HasJournalFiles(dataDirectory))
        {
            return;
        }

        var url = database.Url;
        var pending = SqliteJournals.Files.Where(f => File.Exists(Path.Combine(dataDirectory, f.File))).ToList();
        await using var connection = await PostgresConnection
            .OpenAsync(PostgresConnection.BuildConnectionString(url, isPooled: false, term: database.Term), cancellationToken)
            .ConfigureAwait(false);
        await using (var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false))
        {
            await using var hold = connection.Command("SELECT hyperspace.hold_term($1, false)", database.Term);
            await hold.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
            foreach (var (journal, name) in pending)
            {
                using var file = SqliteJournals.Open(dataDirectory, journal);
                file.Execute(SqliteJournals.GetSchema(journal));
                var status = await GetStatusAsync(connection, file, journal, cancellationToken).ConfigureAwait(false);
                if (status == MigrationStatus.Diverged)
                {
                    throw new DatabaseException(
                        $"The file {Path.Combine(dataDirectory, name)} and the database {url} contain different histories of this peer's events. "
                            + $"To use the file, start without --database. To use the database, move {name} out of the data directory."
                    );
                }

                if (status == MigrationStatus.Pending)
                {
                    await CopyJournalAsync(connection, file, journal, cancellationToken).ConfigureAwait(false);
                }
            }

            await using var end = connection.Command("DELETE FROM hyperspace.moves");
            await end.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
            await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
        }

        foreach (var (_, name) in pending)
        {
            File.Move(Path.Combine(dataDirectory, name), Path.Combine(dataDirectory, name + MigratedSuffix), overwrite: true);
        }
    }

    /// <summary>
    /// Copies the small files and SQLite stores to the database, unless it already contains events, because its data may then be newer. Data from an
    /// interrupted migration is overwritten.
    /// </summary>
    private static void ImportOtherData(DatabaseOptions database, string dataDirectory, CancellationToken cancellationToken)
    {
        var hasJournals = JournalAccess.HasJournalFiles(dataDirectory);
        if ((!hasJournals && database.Term > 1) || HasRows("journal") || HasRows("payments_journal"))
        {
            return;
        }

        if (hasJournals)
        {
            if (HasRows("store_writers WHERE change > 1"))
            {
                throw new DatabaseException(
                    $"{dataDirectory} contains data that is missing from the database {database.Url}. The data cannot be imported, "
                        + "because another process has already run the peer on that database. To keep the directory's data, stop the other processes and "
                        + "recreate the database. To keep the database's data, move the *.db files out of the directory."
                );
            }

            database.ImportStores?.Invoke(database, cancellationToken);
        }

        var local = new SmallFiles(dataDirectory);
        var rows = new SmallFiles(dataDirectory, database);
        foreach (var name in database.FailoverFiles.Concat(database.FailoverFolders.SelectMany(folder => local.List(folder).Union(rows.List(folder)))))
        {
            if (local.Read(name) is { } content)
            {
                rows.Write(name, content);
            }
            else
            {
                rows.Delete(name);
            }
        }

        bool HasRows(string table)
        {
            using var connection = PostgresConnection.Open(database.Url);
            using var command = connection.Command($"SELECT EXISTS (SELECT FROM hyperspace.{table})");
            return command.ExecuteScalar() is true;
        }
    }

    /// <summary>Compares a journal file's last event with the database.</summary>
    private static async Task<MigrationStatus> GetStatusAsync(
        NpgsqlConnection connection,
        SqliteConnection file,
        string journal,
        CancellationToken cancellationToken
    )
    {
        using var last = file.Command("SELECT ordering, persistence_id, sequence_number FROM journal ORDER BY ordering DESC LIMIT 1");
        using var row = last.ExecuteReader();
        if (!row.Read())
        {
            return MigrationStatus.Migrated;
        }

        await using var check = connection.Command(
            $"""
            SELECT EXISTS (SELECT FROM {PostgresSchema.GetJournalTable(journal)}),
            EXISTS (SELECT FROM {PostgresSchema.GetJournalTable(journal)} WHERE ordering = $1 AND persistence_id = $2 AND sequence_number = $3)
            """,
            row.GetInt64(0),
            row.GetString(1),
            row.GetInt64(2)
        );
        await using var found = await check.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
        await found.ReadAsync(cancellationToken).ConfigureAwait(false);
        var hasEvents = found.GetBoolean(0);
        var hasLastEvent = found.GetBoolean(1);
        if (hasLastEvent)
        {
            return MigrationStatus.Migrated;
        }

        return hasEvents ? MigrationStatus.Diverged : MigrationStatus.Pending;
    }

    private static async Task CopyJournalAsync(NpgsqlConnection connection, SqliteConnection file, string journal, CancellationToken cancellationToken)
    {
        foreach (var (from, to) in PostgresSchema.GetTables(journal))
        {
            await CopyAsync(connection, file, from, to, cancellationToken).ConfigureAwait(false);
        }
    }

    private static async Task CopyAsync(NpgsqlConnection connection, SqliteConnection file, string from, string to, CancellationToken cancellationToken)
    {
        // In PostgreSQL, the tags carry paid outcomes.
        var schema = SqliteTableSchema.Load(file, from);
        var names = string.Join(", ", schema.Columns.Except(["tags"]));
        var columns = GetColumnTypes();
        if (schema.Key is [var serial])
        {
            using var highest = file.Command($"SELECT coalesce(max({serial}), 0) FROM {from}");
            connection.Query("SELECT setval(pg_get_serial_sequence($1, $2), $3) WHERE $3 > 0", _ => true, to, serial, highest.ExecuteScalar()!);
        }

        using var command = file.Command($"SELECT {names} FROM {from}");
        using var row = command.ExecuteReader();
        await using var copy = await connection
            .BeginBinaryImportAsync($"COPY {to} ({names}) FROM STDIN (FORMAT BINARY)", cancellationToken)
            .ConfigureAwait(false);
        while (row.Read())
        {
            await copy.StartRowAsync(cancellationToken).ConfigureAwait(false);
            for (var i = 0; i < columns.Length; i++)
            {
                await WriteAsync(copy, row, i, columns[i], cancellationToken).ConfigureAwait(false);
            }
        }

        await copy.CompleteAsync(cancellationToken).ConfigureAwait(false);

        NpgsqlDbType[] GetColumnTypes()
        {
            using var select = connection.Command($"SELECT {names} FROM {to} LIMIT 0");
            using var empty = select.ExecuteReader();
            return [.. empty.GetColumnSchema().Select(column => column.NpgsqlDbType!.Value)];
        }
    }

    private static Task WriteAsync(NpgsqlBinaryImporter copy, SqliteDataReader row, int column, NpgsqlDbType type, CancellationToken cancellationToken) =>
        row.IsDBNull(column)
            ? copy.WriteNullAsync(cancellationToken)
            : type switch
            {
                NpgsqlDbType.Bigint => copy.WriteAsync(row.GetInt64(column), type, cancellationToken),
                NpgsqlDbType.Integer => copy.WriteAsync(row.GetInt32(column), type, cancellationToken),
                NpgsqlDbType.Boolean => copy.WriteAsync(row.GetBoolean(column), type, cancellationToken),
                NpgsqlDbType.Bytea => copy.WriteAsync(row.GetFieldValue<byte[]>(column), type, cancellationToken),
                _ => copy.WriteAsync(row.GetString(column), type, cancellationToken),
            };

    private enum MigrationStatus
    {
        /// <summary>The database has no events of this journal.</summary>
        Pending,

        /// <summary>The file is empty, or an earlier startup copied it and was interrupted before renaming it.</summary>
        Migrated,

        /// <summary>The database has different events.</summary>
        Diverged,
    }
}
