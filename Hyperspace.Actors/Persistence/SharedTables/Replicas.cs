using System.Data.Common;
using System.Diagnostics;
using System.Globalization;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.SharedTables;

/// <summary>The files of all stores of a peer in a data directory, while this process does not run the peer. For one caller at a time.</summary>
public sealed class Replicas
{
    private static readonly TimeSpan Look = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ProgressEvery = TimeSpan.FromSeconds(3);
    private readonly IReadOnlyList<SharedStore> _stores;
    private readonly string _dataDirectory;
    private readonly Action<string> _tell;
    private readonly Dictionary<string, StorePosition?> _positions = new(StringComparer.Ordinal);

    internal Replicas(IReadOnlyList<SharedStore> stores, string dataDirectory, Action<string> tell) =>
        (_stores, _dataDirectory, _tell) = (stores, dataDirectory, tell);

    /// <summary>Keeps them up with the database, so that a takeover has only the last second to read.</summary>
    /// <param name="database">Where.</param>
    /// <param name="enough">Ends it when the rows are read that are being read.</param>
    /// <param name="cancellationToken">Ends it at once.</param>
    public async Task FollowAsync(DatabaseOptions database, CancellationToken enough, CancellationToken cancellationToken)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(enough, cancellationToken);
        string? told = null;
        while (!either.IsCancellationRequested)
        {
            try
            {
                await Task.Run(() => CatchUp(database, cancellationToken), CancellationToken.None).ConfigureAwait(false);
                told = null;
            }
            catch (OperationCanceledException)
            {
                return;
            }
            catch (Exception e)
            {
                // Whatever it is, this process can stand by without: a takeover catches up itself, and fails if it must.
                if (told != e.Message)
                {
                    told = e.Message;
                    _tell($"This process does not keep up with the peer's notes and runs, and tries again: {e.Message}");
                }
            }

            await Task.Delay(Look, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Before the peer starts: reads what is new, and writes the files into the database whose stores it has not yet. It waits for that.</summary>
    /// <exception cref="DbException">The database is away, or a file can't be written.</exception>
    /// <exception cref="DatabaseException">A file is damaged of which the database has nothing.</exception>
    public void TakeOver(DatabaseOptions database, CancellationToken cancellationToken)
    {
        CatchUp(database, cancellationToken);
        Write(_stores.Where(store => !_positions.ContainsKey(store.FileName)), database, cancellationToken);
    }

    /// <summary>
    /// Reads what has changed in the database, and waits for it. A file that is damaged, or has what the database may not have, is renamed first.
    /// </summary>
    /// <exception cref="DbException">The database is away, or a file can't be written.</exception>
    internal void CatchUp(DatabaseOptions database, CancellationToken cancellationToken)
    {
        var latest = RowTable.Positions(database.Url);
        _positions.Keys.Except(latest.Keys).ToList().ForEach(gone => _positions.Remove(gone));
        foreach (var store in _stores.Where(store => latest.TryGetValue(store.FileName, out var at) && at != _positions.GetValueOrDefault(store.FileName)))
        {
            var table = new RowTable(database, store.FileName);
            if (TryRead(store, table, cancellationToken) is { } reason)
            {
                var path = Path.Combine(_dataDirectory, store.FileName);
                var aside = string.Create(CultureInfo.InvariantCulture, $"{path}.{File.GetLastWriteTimeUtc(path):yyyyMMdd-HHmmss-fff}.aside");
                SqliteFile.Move(path, aside);
                _tell($"{store.FileName} {reason}, and is made anew from the database. The former one is {aside}; delete it when nothing is missing.");
                if (TryRead(store, table, cancellationToken) is { } again)
                {
                    throw new DatabaseException($"{path} {again} as soon as it is made; check the disk.");
                }
            }
        }
    }

    /// <summary>Has them count as files of their own: they were written while the peer had no database.</summary>
    /// <exception cref="DatabaseException">One is damaged.</exception>
    public void Detach() => ForEachFile(_stores, (_, replica) => replica.MoveNow(null));

    /// <summary>Has the stores of the database consist of what the files have.</summary>
    /// <exception cref="DbException">The database is away, or this process does not run the peer any more.</exception>
    /// <exception cref="DatabaseException">A file is damaged.</exception>
    public void MoveInto(DatabaseOptions database, CancellationToken cancellationToken) => Write(_stores, database, cancellationToken);

    private void Write(IEnumerable<SharedStore> stores, DatabaseOptions database, CancellationToken cancellationToken) =>
        ForEachFile(stores, (store, replica) =>
        {
            var count = Progress($"Writing {store.FileName} into the database", cancellationToken);
            var rows = replica
                .All()
                .Select(row =>
                {
                    count();
                    return row;
                });
            replica.MoveNow(new RowTable(database, store.FileName).Replace(rows));
        });

    /// <summary>What counts a row, and tells how many there were when it takes long.</summary>
    private Action Progress(string what, CancellationToken cancellationToken)
    {
        var (rows, silence) = (0L, Stopwatch.StartNew());
        return () =>
        {
            cancellationToken.ThrowIfCancellationRequested();
            rows++;
            if (silence.Elapsed >= ProgressEvery)
            {
                silence.Restart();
                _tell(string.Create(CultureInfo.InvariantCulture, $"{what}: {rows:N0} rows so far."));
            }
        };
    }

    /// <summary>Null when it was read; else what is wrong with the file, which is as it was.</summary>
    private string? TryRead(SharedStore store, RowTable table, CancellationToken cancellationToken)
    {
        try
        {
            using var replica = Replica.Open(store, _dataDirectory);

            // Once: later this process has written all that changed.
            if (!_positions.ContainsKey(store.FileName) && !replica.IsWhole())
            {
                return "is damaged";
            }

            if (!(replica.Position is { } at && table.HasPassed(at)) && replica.All().Any())
            {
                return "is not known to the database";
            }

            _positions[store.FileName] = table.Read(replica, Progress($"Reading {store.FileName} from the database", cancellationToken));
            return null;
        }
        catch (SqliteException e) when (SqliteFile.IsDamage(e))
        {
            return "is damaged";
        }
    }

    private void ForEachFile(IEnumerable<SharedStore> stores, Action<SharedStore, Replica> action)
    {
        foreach (var store in stores.Where(store => File.Exists(Path.Combine(_dataDirectory, store.FileName))))
        {
            try
            {
                using var replica = Replica.Open(store, _dataDirectory);
                action(store, replica);
            }
            catch (SqliteException e) when (SqliteFile.IsDamage(e))
            {
                throw new DatabaseException(
                    $"{Path.Combine(_dataDirectory, store.FileName)} is damaged, and can't go into the database. Restore it from a backup, or move it away "
                        + "to go on without what it has.",
                    e
                );
            }
        }
    }
}
