using System.Globalization;
using System.Security.Cryptography;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Persistence.Postgres;
using Hyperspace.Actors.Persistence.Sqlite;
using Npgsql;

namespace Hyperspace.Actors.Cluster.Election;

/// <summary>
/// Copies small files from the data directory to the peer's database, so that the next leader can restore them. The files hold conversations, webhooks and
/// known peers, which are not persisted anywhere else. This type is not thread-safe.
/// </summary>
/// <param name="database">The database options, including this process's term and the names of the files.</param>
/// <param name="dataDirectory">The directory that contains the files.</param>
public sealed class FileCopies(DatabaseOptions database, string dataDirectory)
{
    /// <summary>
    /// The name of the file that records the last election term in which this process was the leader. File copies that were saved to the database during that
    /// term are not restored, because the local files are newer.
    /// </summary>
    internal const string TermFile = "term";

    private const int PartBytes = 256 * 1024;
    private Dictionary<string, (long, DateTime)>? _saved;

    /// <summary>Copies the changed files to the database.</summary>
    /// <exception cref="System.Data.Common.DbException">The database is unavailable, or this process is no longer the leader.</exception>
    public async Task SaveAsync(CancellationToken cancellationToken)
    {
        var files = database
            .FailoverFiles.Concat(ListFolderFiles())
            .Select(name => (Name: name, File: new FileInfo(Path.Combine(dataDirectory, name))))
            .Where(found => found.File.Exists)
            .ToDictionary(found => found.Name, found => (found.File.Length, found.File.LastWriteTimeUtc), StringComparer.Ordinal);
        List<string> changed = [.. files.Where(file => _saved?.GetValueOrDefault(file.Key) != file.Value).Select(file => file.Key)];
        if (changed.Count == 0 && files.Count == _saved?.Count)
        {
            return;
        }

        await using var connection = await PostgresConnection
            .OpenAsync(PostgresConnection.BuildConnectionString(database.Url), cancellationToken)
            .ConfigureAwait(false);
        foreach (var name in changed)
        {
            await WriteAsync(connection, name, cancellationToken).ConfigureAwait(false);
        }

        await using var gone = connection.Command(
            """
            WITH term AS (SELECT hyperspace.hold_term($2, false)), parts AS (DELETE FROM hyperspace.file_parts WHERE NOT name = ANY($1))
            DELETE FROM hyperspace.files USING term WHERE NOT name = ANY($1)
            """,
            files.Keys.ToArray(),
            database.Term
        );
        await gone.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        _saved = files;
    }

    /// <summary>
    /// Performs the first upload of the data directory's files and SQLite stores to the peer's database. Does nothing if that database already contains journal
    /// events, because its data may be newer. If an earlier upload was interrupted, the store data that it left behind is overwritten.
    /// </summary>
    /// <exception cref="System.Data.Common.DbException">The database is unavailable, or this process is no longer the leader.</exception>
    /// <exception cref="DatabaseException">Another process has already run the peer on the database without this directory's data.</exception>
    public async Task SaveFirstAsync(CancellationToken cancellationToken)
    {
        await using var connection = await PostgresConnection
            .OpenAsync(PostgresConnection.BuildConnectionString(database.Url), cancellationToken)
            .ConfigureAwait(false);
        await using var look = connection.Command(
            $"""
            SELECT EXISTS (SELECT FROM {PostgresSchema.GetJournalTable(Journals.Default)}) OR EXISTS (SELECT FROM {PostgresSchema.GetJournalTable(
                Journals.Payments
            )})
            """
        );
        if (!(bool)(await look.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!)
        {
            await using var changed = connection.Command("SELECT EXISTS (SELECT FROM hyperspace.store_writers WHERE change > 1)");
            if ((bool)(await changed.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!)
            {
                throw new DatabaseException(
                    $"{dataDirectory} contains data that is missing from the database {database.Url}. The data cannot be imported, "
                        + $"because another process has already run the peer on that database. To keep the directory's data, stop the other processes and "
                        + $"recreate the database. To keep the database's data, move the *.db files out of the directory."
                );
            }

            database.ImportStores?.Invoke(database, cancellationToken);
            await SaveAsync(cancellationToken).ConfigureAwait(false);
            MarkTerm();
        }
    }

    /// <summary>
    /// Restores files in the data directory from their copies in the database. Local conversation files that have no copy in the database are deleted. If this
    /// process was also the previous leader, the local files are left unchanged. Call this method before the peer starts. Returns the number of restored files.
    /// </summary>
    /// <exception cref="DatabaseException">The database is unavailable.</exception>
    public async Task<int> RestoreAsync(CancellationToken cancellationToken)
    {
        var mark = Path.Combine(dataDirectory, TermFile);
        var last = File.Exists(mark) && long.TryParse(await File.ReadAllTextAsync(mark, cancellationToken).ConfigureAwait(false), out var term) ? term : 0;
        try
        {
            await using var connection = await PostgresConnection
                .OpenAsync(PostgresConnection.BuildConnectionString(database.Url), cancellationToken)
                .ConfigureAwait(false);
            var (names, all) = (new List<string>(), new HashSet<string>(StringComparer.Ordinal));
            await using (var command = connection.Command("SELECT name, term > $1 FROM hyperspace.files", last))
            await using (var row = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false))
            {
                while (await row.ReadAsync(cancellationToken).ConfigureAwait(false))
                {
                    all.Add(row.GetString(0));
                    if (row.GetBoolean(1))
                    {
                        names.Add(row.GetString(0));
                    }
                }
            }

            foreach (var name in names.Where(IsKnown))
            {
                await RestoreAsync(connection, name, cancellationToken).ConfigureAwait(false);
            }

            foreach (var deleted in last > 0 && last < database.Term - 1 ? ListFolderFiles().Where(name => !all.Contains(name)) : [])
            {
                File.Delete(Path.Combine(dataDirectory, deleted));
            }

            MarkTerm();
            return names.Count;
        }
        catch (NpgsqlException e)
        {
            throw PostgresConnection.ToDatabaseException(database.Url, e);
        }
    }

    private void MarkTerm() =>
        PrivateFiles.Write(Path.Combine(dataDirectory, TermFile), System.Text.Encoding.ASCII.GetBytes(database.Term.ToString(CultureInfo.InvariantCulture)));

    private string[] ListFolderFiles() =>
        [
            .. from folder in database.FailoverFolders
            let directory = new DirectoryInfo(Path.Combine(dataDirectory, folder))
            where directory.Exists
            from file in directory.EnumerateFiles()
            let name = $"{folder}/{file.Name}"
            where IsKnown(name)
            select name,
        ];

    private async Task WriteAsync(NpgsqlConnection connection, string name, CancellationToken cancellationToken)
    {
        // The file's owner may replace or delete it while it is being read.
        await using var file = new FileStream(Path.Combine(dataDirectory, name), FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        await using var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await RunAsync("SELECT hyperspace.hold_term($1, false)", database.Term).ConfigureAwait(false);
        var known = new Dictionary<int, byte[]>();
        await using (var command = connection.Command("SELECT place, hash FROM hyperspace.file_parts WHERE name = $1", name))
        await using (var row = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false))
        {
            while (await row.ReadAsync(cancellationToken).ConfigureAwait(false))
            {
                known.Add(row.GetInt32(0), row.GetFieldValue<byte[]>(1));
            }
        }

        var place = 0;
        var buffer = new byte[PartBytes];
        for (int read; (read = await file.ReadAtLeastAsync(buffer, PartBytes, throwOnEndOfStream: false, cancellationToken).ConfigureAwait(false)) > 0; place++)
        {
            var part = buffer[..read];
            var hash = SHA256.HashData(part);
            if (!known.TryGetValue(place, out var before) || !before.AsSpan().SequenceEqual(hash))
            {
                await RunAsync(
                        """
                        INSERT INTO hyperspace.file_parts (name, place, hash, content) VALUES ($1, $2, $3, $4)
                        ON CONFLICT (name, place) DO UPDATE SET hash = EXCLUDED.hash, content = EXCLUDED.content
                        """,
                        name,
                        place,
                        hash,
                        part
                    )
                    .ConfigureAwait(false);
            }
        }

        await RunAsync("DELETE FROM hyperspace.file_parts WHERE name = $1 AND place >= $2", name, place).ConfigureAwait(false);
        await RunAsync("INSERT INTO hyperspace.files (name, term) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET term = EXCLUDED.term", name, database.Term)
            .ConfigureAwait(false);
        await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);

        async Task RunAsync(string sql, params object[] parameters)
        {
            await using var command = connection.Command(sql, parameters);
            await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task RestoreAsync(NpgsqlConnection connection, string name, CancellationToken cancellationToken)
    {
        var path = Path.Combine(dataDirectory, name);
        var copy = path + ".copy";
        PrivateFiles.CreateDirectory(Path.GetDirectoryName(path)!);
        PrivateFiles.Touch(copy);
        await using (var file = new FileStream(copy, FileMode.Truncate))
        await using (var command = connection.Command("SELECT content FROM hyperspace.file_parts WHERE name = $1 ORDER BY place", name))
        await using (var row = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false))
        {
            while (await row.ReadAsync(cancellationToken).ConfigureAwait(false))
            {
                await file.WriteAsync(row.GetFieldValue<byte[]>(0), cancellationToken).ConfigureAwait(false);
            }

            file.Flush(flushToDisk: true);
        }

        SqliteFile.Delete(path);
        File.Move(copy, path);
    }

    // Restore only files that this peer would have copied, regardless of the names in the database.
    private bool IsKnown(string name) =>
        database.FailoverFiles.Contains(name)
        || (
            database.FailoverFolders.Any(folder => name == $"{folder}/{Path.GetFileName(name)}")
            && !name.Contains('\\')
            && Path.GetExtension(name) is ".json" or ""
            && Path.GetFileName(name) is not ("" or "." or "..")
        );
}
