using System.Threading.Channels;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>
/// The SQLite store for memory records, <c>memory.db</c>. A single writer commits changes in batches and syncs them to disk, so acknowledged writes survive a
/// power failure. A separate connection serves reads.
/// </summary>
internal sealed class NoteStore : INoteStore, IAsyncDisposable
{
    /// <summary>The name of the database file in the data directory.</summary>
    public const string FileName = "memory.db";

    /// <summary>The maximum size of the write-ahead log while no write is pending, in bytes.</summary>
    public const int MaxIdleLogBytes = 512 * 1024;

    private const int LocalVnode = -1;
    private const int MaxWritesPerCommit = 512;
    private const int MaxPageBytes = 256 * 1024;

    // PostgreSQL identifies a grant by its rowid, which VACUUM preserves only in a table with an index.
    private const string Schema = """
        PRAGMA synchronous=FULL;
        PRAGMA secure_delete=ON;
        CREATE TABLE IF NOT EXISTS records (
          vnode INTEGER NOT NULL, id BLOB NOT NULL, author TEXT NOT NULL, bytes BLOB NOT NULL,
          PRIMARY KEY (vnode, id)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS grants (author TEXT NOT NULL, bytes INTEGER NOT NULL, until_ms INTEGER NOT NULL);
        CREATE INDEX IF NOT EXISTS records_by_author ON records (author, vnode, id);
        CREATE INDEX IF NOT EXISTS grants_by_expiry ON grants (until_ms);
        """;

    private readonly Channel<PendingWrite> _work = Channel.CreateUnbounded<PendingWrite>(new UnboundedChannelOptions { SingleReader = true });
    private readonly SqliteConnection _writer;
    private readonly SqliteCommand _insert;
    private readonly SqliteCommand _delete;
    private readonly SqliteConnection _reader;
    private readonly SqliteCommand _find;
    private readonly Lock _readLock = new();
    private readonly string _logPath;
    private readonly Task _writeLoop;
    private readonly StoreOutboxWriter? _rowWriter;
    private readonly SqliteEraser _eraser;
    private SqliteTransaction? _transaction;
    private bool _hasDeleted;

    /// <param name="directory">The data directory.</param>
    /// <param name="createRowWriter">Creates the writer for <see cref="Shared"/>, or null to use only the local file.</param>
    public NoteStore(string directory, Func<StoreOutboxWriter>? createRowWriter = null)
    {
        var path = Path.Combine(directory, FileName);
        _logPath = path + "-wal";
        _rowWriter = createRowWriter?.Invoke();
        _writer = Shared.Open(path);
        _rowWriter?.CaptureChanges(_writer);
        _insert = _writer.Command(
            "INSERT OR IGNORE INTO records VALUES ($vnode, $id, $author, $bytes)",
            ("$vnode", 0),
            ("$id", ""),
            ("$author", ""),
            ("$bytes", "")
        );
        _delete = _writer.Command("DELETE FROM records WHERE vnode = $vnode AND id = $id", ("$vnode", 0), ("$id", ""));
        _reader = SqliteFile.OpenReadOnly(path);
        _find = _reader.Command("SELECT bytes FROM records WHERE vnode = $vnode AND id = $id", ("$vnode", 0), ("$id", ""));
        _eraser = new SqliteEraser(path);
        EraseEarlierDeletions();
        _writeLoop = Task.Run(WriteAllAsync);
    }

    /// <summary>The tables that are copied to PostgreSQL if the peer uses PostgreSQL. Every table of this store is copied.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["records", "grants"]);

    /// <summary>Returns whether the store in a data directory has private notes that this peer wrote.</summary>
    public static bool HasPrivateNotes(string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!File.Exists(path))
        {
            return false;
        }

        using var file = SqliteFile.Open(path, Schema);
        using var command = file.Command("SELECT id, bytes FROM records WHERE vnode = $vnode", ("$vnode", LocalVnode));
        return ReadEnvelopes(command).Any(envelope => MemoryRecord.Read(envelope, out _) is ItemRecord { Item.Open: null });
    }

    /// <inheritdoc/>
    public Task WriteAsync(MemoryChange change) => PersistAsync(() => Write(change));

    /// <inheritdoc/>
    public async Task GrantAsync(StorageGrant grant, DateTimeOffset now)
    {
        (string, object)[] values = [("$author", grant.Author), ("$bytes", grant.Bytes), ("$until", grant.Until.ToUnixTimeMilliseconds())];
        try
        {
            await PersistAsync(() =>
                {
                    _writer.Execute("DELETE FROM grants WHERE until_ms <= $now", ("$now", now.ToUnixTimeMilliseconds()));
                    _writer.Execute("INSERT INTO grants VALUES ($author, $bytes, $until)", values);
                })
                .ConfigureAwait(false);
        }
        catch (DatabaseException)
        {
            // The grant's price is refunded, so delete the row before it can reach the database later.
            const string Same = "SELECT max(rowid) FROM grants WHERE author = $author AND bytes = $bytes AND until_ms = $until";
            await Enqueue(() => _writer.Execute($"DELETE FROM grants WHERE rowid = ({Same})", values)).ConfigureAwait(false);
            throw;
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<StorageGrant> GetGrants()
    {
        lock (_readLock)
        {
            using var command = _reader.Command("SELECT author, bytes, until_ms FROM grants");
            using var reader = command.ExecuteReader();
            var grants = new List<StorageGrant>();
            while (reader.Read())
            {
                grants.Add(new StorageGrant(reader.GetString(0), reader.GetInt64(1), DateTimeOffset.FromUnixTimeMilliseconds(reader.GetInt64(2))));
            }

            return grants;
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<SignedEnvelope> Load(int? vnode)
    {
        lock (_readLock)
        {
            using var command = _reader.Command("SELECT id, bytes FROM records WHERE vnode = $vnode", ("$vnode", vnode ?? LocalVnode));
            return [.. ReadEnvelopes(command)];
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<SignedEnvelope> Find(int? vnode, IReadOnlyList<string> ids)
    {
        lock (_readLock)
        {
            return [.. ids.Select(id => FindLocked(vnode ?? LocalVnode, id)).OfType<SignedEnvelope>()];
        }
    }

    /// <inheritdoc/>
    public IReadOnlyDictionary<string, SignedEnvelope> Find(IEnumerable<(int Vnode, string Id)> records, int maxBytes)
    {
        lock (_readLock)
        {
            // A single transaction acquires the file locks only once.
            using var transaction = _find.Transaction = _reader.BeginTransaction(deferred: true);
            try
            {
                var (found, bytes) = (new Dictionary<string, SignedEnvelope>(StringComparer.Ordinal), 0);
                foreach (var envelope in records.Select(record => FindLocked(record.Vnode, record.Id)).OfType<SignedEnvelope>())
                {
                    bytes += envelope.Bytes.Length;
                    if (bytes > maxBytes && found.Count > 0)
                    {
                        break;
                    }

                    found.Add(envelope.Id, envelope);
                }

                return found;
            }
            finally
            {
                _find.Transaction = null;
            }
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<(int Vnode, string Author, StorageUsage Usage)> GetUsage()
    {
        lock (_readLock)
        {
            using var command = _reader.Command(
                "SELECT vnode, author, length(bytes), count(*) FROM records WHERE vnode <> $own GROUP BY 1, 2, 3",
                ("$own", LocalVnode)
            );
            using var reader = command.ExecuteReader();
            var usage = new List<(int, string, StorageUsage)>();
            while (reader.Read())
            {
                usage.Add((reader.GetInt32(0), reader.GetString(1), StorageUsage.Of(reader.GetInt32(2), reader.GetInt64(3))));
            }

            return usage;
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<(int Vnode, SignedEnvelope Record)> GetByAuthor(string author, int vnode, string after)
    {
        lock (_readLock)
        {
            using var command = _reader.Command(
                "SELECT vnode, id, bytes FROM records WHERE author = $author AND vnode >= 0 AND (vnode, id) > ($vnode, $id) ORDER BY vnode, id",
                ("$author", author),
                ("$vnode", vnode),
                ("$id", Convert.FromHexString(after))
            );
            using var reader = command.ExecuteReader();
            var (page, bytes) = (new List<(int, SignedEnvelope)>(), 0);
            while (bytes < MaxPageBytes && reader.Read())
            {
                if (SignedEnvelope.OpenStored(reader.GetFieldValue<byte[]>(2), Convert.ToHexStringLower(reader.GetFieldValue<byte[]>(1))) is { } envelope)
                {
                    page.Add((reader.GetInt32(0), envelope));
                    bytes += envelope.Bytes.Length;
                }
            }

            return page;
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _work.Writer.TryComplete();
        await _writeLoop.ConfigureAwait(false);
        _eraser.Dispose();
        _find.Dispose();
        _reader.Dispose();
        _insert.Dispose();
        _delete.Dispose();
        _writer.Dispose();
        _rowWriter?.Dispose();
    }

    private static IEnumerable<SignedEnvelope> ReadEnvelopes(SqliteCommand query)
    {
        using var reader = query.ExecuteReader();
        while (reader.Read())
        {
            if (SignedEnvelope.OpenStored(reader.GetFieldValue<byte[]>(1), Convert.ToHexStringLower(reader.GetFieldValue<byte[]>(0))) is { } envelope)
            {
                yield return envelope;
            }
        }
    }

    // Earlier versions left deleted notes in the file. Version 1 marks a file that has been cleaned.
    private void EraseEarlierDeletions()
    {
        using var isOld = _writer.Command("SELECT user_version = 0 AND EXISTS (SELECT 1 FROM records) FROM pragma_user_version");
        if (isOld.ExecuteScalar() is 1L)
        {
            _writer.Execute("PRAGMA user_version = 1");
            _eraser.Request();
        }
    }

    private SignedEnvelope? FindLocked(int vnode, string id)
    {
        (_find.Parameters[0].Value, _find.Parameters[1].Value) = (vnode, Convert.FromHexString(id));
        return _find.ExecuteScalar() is byte[] bytes ? SignedEnvelope.OpenStored(bytes, id) : null;
    }

    private void Write(MemoryChange change)
    {
        foreach (var envelope in change.Added)
        {
            Run(_insert, change.Vnode ?? LocalVnode, Convert.FromHexString(envelope.Id), envelope.Author.ToString(), envelope.Bytes.ToArray());
        }

        foreach (var id in change.Removed)
        {
            _hasDeleted = true;
            Run(_delete, change.Vnode ?? LocalVnode, Convert.FromHexString(id));
        }
    }

    private void Run(SqliteCommand command, params ReadOnlySpan<object> values)
    {
        command.Transaction = _transaction;
        for (var i = 0; i < values.Length; i++)
        {
            command.Parameters[i].Value = values[i];
        }

        command.ExecuteNonQuery();
    }

    private async Task PersistAsync(Action write)
    {
        await Enqueue(write).ConfigureAwait(false);
        await (_rowWriter?.FlushAsync() ?? Task.CompletedTask).ConfigureAwait(false);
    }

    private Task Enqueue(Action write)
    {
        var work = new PendingWrite(write, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        return _work.Writer.TryWrite(work) ? work.Done.Task : Task.FromException(new ObjectDisposedException(nameof(NoteStore)));
    }

    private async Task WriteAllAsync()
    {
        var batch = new List<PendingWrite>();
        while (await _work.Reader.WaitToReadAsync().ConfigureAwait(false))
        {
            while (batch.Count < MaxWritesPerCommit && _work.Reader.TryRead(out var next))
            {
                batch.Add(next);
            }

            try
            {
                using var transaction = _transaction = _writer.BeginTransaction();
                batch.ForEach(work => work.Write());
                transaction.Commit();
                if (_hasDeleted)
                {
                    _hasDeleted = false;
                    _eraser.Request();
                    TruncateLog(maxBytes: 0);
                }

                batch.ForEach(work => work.Done.SetResult());
                TruncateLog(MaxIdleLogBytes);
            }
            catch (SqliteException e)
            {
                batch.ForEach(work => work.Done.TrySetException(e));
            }

            batch.Clear();
        }
    }

    // SQLite never shrinks the log, which would double the disk space that strangers can occupy. A long read, such as a backup, must not delay writes.
    private void TruncateLog(int maxBytes)
    {
        if (!_work.Reader.TryPeek(out _) && new FileInfo(_logPath) is { Exists: true } log && log.Length > maxBytes)
        {
            try
            {
                _writer.Execute("PRAGMA busy_timeout=20; PRAGMA wal_checkpoint(TRUNCATE)");
            }
            finally
            {
                _writer.Execute(SqliteJournals.BusyTimeoutPragma);
            }
        }
    }

    private sealed record PendingWrite(Action Write, TaskCompletionSource Done);
}
