using System.Data.Common;
using System.Globalization;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.SharedTables;

/// <summary>Manages the local copies (mirrors) of all of a peer's stores while this process is not the leader. This type is not thread-safe.</summary>
public sealed class StoreMirrorSet
{
    private const string UnsharedSuffix = ".unshared";
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(3);
    private readonly IReadOnlyList<SharedStore> _stores;
    private readonly string _dataDirectory;
    private readonly Action<string> _log;
    private readonly Dictionary<string, StorePosition?> _positions = new(StringComparer.Ordinal);

    internal StoreMirrorSet(IReadOnlyList<SharedStore> stores, string dataDirectory, Action<string> log)
    {
        _stores = stores;
        _dataDirectory = dataDirectory;
        _log = log;
    }

    /// <summary>
    /// Keeps the local SQLite copies synchronized with PostgreSQL. If this process later becomes the leader, it only needs to read the changes from the last
    /// second.
    /// </summary>
    /// <param name="database">The database to follow.</param>
    /// <param name="stoppingToken">Stops following after the current read completes.</param>
    /// <param name="cancellationToken">Stops following immediately.</param>
    public async Task FollowAsync(DatabaseOptions database, CancellationToken stoppingToken, CancellationToken cancellationToken)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, cancellationToken);
        string? lastError = null;
        while (!either.IsCancellationRequested)
        {
            try
            {
                await Task.Run(() => CatchUp(database, cancellationToken), CancellationToken.None).ConfigureAwait(false);
                lastError = null;
            }
            catch (OperationCanceledException)
            {
                return;
            }
            catch (Exception e)
            {
                // No failure here is fatal for a follower. A failover catches up again and fails then if the problem persists.
                if (lastError != e.Message)
                {
                    lastError = e.Message;
                    _log($"Failed to synchronize the peer's notes and records from the database; retrying: {e.Message}");
                }
            }

            await Task.Delay(PollInterval, RealTime.Clock, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Applies the latest changes from PostgreSQL to the local SQLite copies. If a store is not in PostgreSQL yet, uploads the contents of the store's local
    /// file. This method blocks and must be called before the peer starts.
    /// </summary>
    /// <exception cref="DbException">The database is unavailable, or a file cannot be written.</exception>
    /// <exception cref="DatabaseException">A file is corrupt and the database has no copy of its rows.</exception>
    public void PrepareForLeadership(DatabaseOptions database, CancellationToken cancellationToken)
    {
        CatchUp(database, cancellationToken);
        Write(_stores.Where(store => !_positions.ContainsKey(store.FileName)), database, cancellationToken);
        foreach (var store in _stores.Where(store => File.Exists(GetPath(store) + UnsharedSuffix)))
        {
            MergeUnshared(store, database);
        }
    }

    /// <summary>
    /// Applies the latest changes from PostgreSQL to the local SQLite copies, and blocks until done. If a local file is corrupt or may contain data that
    /// PostgreSQL lacks, the file is renamed and a new copy is built.
    /// </summary>
    /// <exception cref="DbException">The database is unavailable, or a file cannot be written.</exception>
    internal void CatchUp(DatabaseOptions database, CancellationToken cancellationToken)
    {
        var latest = StoreRowTable.GetLatestPositions(database.Url);
        foreach (var gone in _positions.Keys.Except(latest.Keys).ToList())
        {
            _positions.Remove(gone);
        }

        foreach (var store in _stores.Where(store => latest.TryGetValue(store.FileName, out var at) && at != _positions.GetValueOrDefault(store.FileName)))
        {
            var table = new StoreRowTable(database, store.FileName);
            if (Synchronize(store, table, cancellationToken) is { } reason)
            {
                var path = GetPath(store);
                var aside = SqliteFile.MoveAside(path);
                _log(
                    $"{store.FileName} {reason} and is being rebuilt from the database. The old file was moved to {aside}. "
                        + $"It is deleted after {SqliteFile.AsideLifetime.Days} days, so move it elsewhere if data is missing."
                );
                if (Synchronize(store, table, cancellationToken) is { } secondReason)
                {
                    throw new DatabaseException($"{path} {secondReason} immediately after being rebuilt. Check the disk.");
                }
            }
        }
    }

    /// <summary>
    /// Marks the local files as no longer matching the data in PostgreSQL. This is needed if the peer changed the files while running without PostgreSQL.
    /// </summary>
    /// <exception cref="DatabaseException">A file is corrupt.</exception>
    public void Detach() => ForEachFile(_stores, (_, mirror) => mirror.CommitPosition(null));

    /// <summary>Uploads each store's local file to PostgreSQL, replacing the rows that are stored there.</summary>
    /// <exception cref="DbException">The database is unavailable, or this process is no longer the leader.</exception>
    /// <exception cref="DatabaseException">A file is corrupt.</exception>
    public void MigrateToDatabase(DatabaseOptions database, CancellationToken cancellationToken) => Write(_stores, database, cancellationToken);

    private void Write(IEnumerable<SharedStore> stores, DatabaseOptions database, CancellationToken cancellationToken) => ForEachFile(stores, (store, mirror) =>
        {
            var count = CreateProgressCounter($"Writing {store.FileName} to the database", cancellationToken);
            var rows = mirror
                .ReadAllRows()
                .Select(row =>
                {
                    count();
                    return row;
                });
            mirror.CommitPosition(new StoreRowTable(database, store.FileName).Replace(rows));
        });

    private string GetPath(SharedStore store) => Path.Combine(_dataDirectory, store.FileName);

    private void MergeUnshared(SharedStore store, DatabaseOptions database)
    {
        var unshared = GetPath(store) + UnsharedSuffix;
        using var writer = StoreOutboxWriter.Start(database, store, _dataDirectory, _log);
        try
        {
            store.Open(unshared).Dispose();
            using var file = store.Open(GetPath(store));
            writer.CaptureChanges(file);
            file.Execute("ATTACH $path AS unshared", ("$path", unshared));
            file.Execute($"BEGIN; {store.MergeSql}; COMMIT");
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e))
        {
            _log($"The earlier rows of {store.FileName} are corrupt, and were moved to {SqliteFile.MoveAside(unshared)}.");
            return;
        }

        writer.FlushAsync().GetAwaiter().GetResult();
        SqliteFile.Delete(unshared);
    }

    /// <summary>Creates a callback that counts one row per call and periodically logs the total.</summary>
    private Action CreateProgressCounter(string description, CancellationToken cancellationToken)
    {
        var rows = 0L;
        var loggedAt = RealTime.Clock.GetTimestamp();
        return () =>
        {
            cancellationToken.ThrowIfCancellationRequested();
            rows++;
            if (RealTime.Clock.GetElapsedTime(loggedAt) >= ProgressInterval)
            {
                loggedAt = RealTime.Clock.GetTimestamp();
                _log(string.Create(CultureInfo.InvariantCulture, $"{description}: {rows:N0} rows so far."));
            }
        };
    }

    /// <summary>
    /// Updates a store's local copy from PostgreSQL. Returns null on success. If the local file cannot be used, leaves the file unchanged and returns a phrase
    /// that describes the problem.
    /// </summary>
    private string? Synchronize(SharedStore store, StoreRowTable table, CancellationToken cancellationToken)
    {
        try
        {
            // Only the leader may write, so these rows wait for this process's next term.
            if (store.MergeSql is not null && !_positions.ContainsKey(store.FileName) && StoreMirror.IsUnshared(GetPath(store)))
            {
                SqliteFile.Move(GetPath(store), GetPath(store) + UnsharedSuffix);
                _log($"{store.FileName} has rows from before the database held it. They are added when this process next becomes the leader.");
            }

            using var mirror = StoreMirror.Open(store, _dataDirectory);

            // Check integrity only once. After that, this process makes all changes to the file itself.
            if (!_positions.ContainsKey(store.FileName) && !mirror.CheckIntegrity())
            {
                return "is corrupt";
            }

            if (!(mirror.Position is { } at && table.IsInHistory(at)) && mirror.ReadAllRows().Any())
            {
                return "does not match the database's history";
            }

            _positions[store.FileName] = table.SyncMirror(mirror, CreateProgressCounter($"Reading {store.FileName} from the database", cancellationToken));
            return null;
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e))
        {
            return "is corrupt";
        }
    }

    private void ForEachFile(IEnumerable<SharedStore> stores, Action<SharedStore, StoreMirror> action)
    {
        foreach (var store in stores.Where(store => File.Exists(GetPath(store))))
        {
            try
            {
                using var mirror = StoreMirror.Open(store, _dataDirectory);
                action(store, mirror);
            }
            catch (SqliteException e) when (SqliteFile.IsCorruption(e))
            {
                throw new DatabaseException(
                    $"{GetPath(store)} is corrupt and cannot be migrated to the database. "
                        + $"Restore it from a backup, or move it elsewhere to continue without its data.",
                    e
                );
            }
        }
    }
}
