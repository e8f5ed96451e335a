using System.Data.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Runtime.Files;

/// <summary>
/// Stores each file once, under its hash, together with the parties that may read it. A reference is no secret, because it appears in traces and
/// prompts, so access depends on those parties alone. Nothing is opened before the first file. This type is thread-safe.
/// </summary>
public sealed partial class FileStore(PeerOptions options, TimeProvider time, ILogger<FileStore> log) : IDisposable
{
    /// <summary>The size of the pieces in which files are copied, in bytes. It keeps buffers off the large object heap.</summary>
    internal const int BufferBytes = 80 * 1024;

    private const string IndexName = "files.db";
    private const string FolderName = "files";
    private const string CacheFolderName = "files-cache";
    private const string PartialFolderName = "files-partial";
    private const long TouchIntervalMs = 60_000;
    private const string IsUnheld = $"NOT EXISTS (SELECT 1 FROM holders h WHERE h.hash = files.hash AND holder GLOB '{FileHolder.EntityPrefix}*')";
    private const string Schema = """
        CREATE TABLE IF NOT EXISTS files (hash TEXT PRIMARY KEY, size INTEGER NOT NULL, stranger INTEGER NOT NULL, used_ms INTEGER NOT NULL);
        CREATE INDEX IF NOT EXISTS files_by_use ON files (used_ms);
        CREATE TABLE IF NOT EXISTS holders (hash TEXT NOT NULL, holder TEXT NOT NULL, used_ms INTEGER NOT NULL, PRIMARY KEY (hash, holder));
        """;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, int> _pins = [];
    private readonly List<string> _writingTokens = [];
    private TaskCompletionSource? _writeEnded;
    private readonly Usage _trusted = new();
    private readonly Usage _strangers = new();
    private readonly PostgresFiles? _database = options.Database is { } database ? new(database.Url, database.Term) : null;
    private readonly SqliteDatabase _index = new(Path.Combine(options.DataDirectory, IndexName), Schema)
    {
        IsSynced = true,
        CreateMirror = options.Database is not { } shared
            ? null
            : () => StoreOutboxWriter.Start(shared, Shared, options.DataDirectory, warning => LogFailure(log, warning)),
    };

    private bool _isLoaded;
    private volatile bool _isDisposed;

    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(FolderName, DataFileUses.Backup, DataFileKind.Folder)
            {
                PrepareDatabase = PostgresFiles.Migrate,
                CopyFromDatabase = PostgresFiles.Copy,
            },
            new DataFile(CacheFolderName, DataFileUses.Local, DataFileKind.Folder) { PrepareDatabase = (_, folder, _, _) => PostgresFiles.ClearCache(folder) },
            new DataFile(PartialFolderName, DataFileUses.Local, DataFileKind.Folder)
            {
                PrepareDatabase = (_, folder, _, _) => PostgresFiles.ClearCache(folder),
            },
            new DataFile(IndexName, DataFileUses.Backup, DataFileKind.Database) { SharedTables = () => Shared }
        );

    /// <summary>The maximum total size of the files in one input or output, in bytes.</summary>
    public long MaxBytes => Math.Min(FileLimits.MaxBytes, MaxDisk / 4);

    private static SharedStore Shared { get; } = new(IndexName, path => SqliteFile.Open(path, Schema), ["files", "holders"]);

    private long MaxDisk => options.Retention.MaxDiskBytes;

    private long Now => time.GetUtcNow().ToUnixTimeMilliseconds();

    private long EvictableBefore => Now - (long)FileLimits.MinRetention.TotalMilliseconds;

    private string Folder => Path.Combine(options.DataDirectory, _database is null ? FolderName : CacheFolderName);

    /// <summary>Returns the refusal for a file that is missing or that the caller may not read. The two cases look the same.</summary>
    public static Refusal NotFound(FileRef file) =>
        new(ErrorCodes.NotFound, $"The file '{file.Label}' has expired, or was never sent to you. Upload it again, and pass its reference unchanged.");

    /// <summary>Returns the total size of the distinct contents of files, in bytes. A false size cannot make the sum overflow.</summary>
    public static long Measure(IEnumerable<FileRef> files) =>
        files.DistinctBy(file => (file.Hash, file.Size)).Sum(file => Math.Clamp(file.Size, 0, 1000 * FileLimits.MaxBytes));

    /// <summary>Begins a new file. Returns a refusal if the expected size does not fit, or the sender or its scoped token has too many.</summary>
    public Reply<FileWriter> BeginWrite(FileSource source = FileSource.Trusted, long expectedBytes = 0, string? tokenId = null)
    {
        try
        {
            lock (_gate)
            {
                Load();
                var maxWrites = FileLimits.MaxOpenWrites / (source == FileSource.StrangersRequest ? 2 : 1);
                if (GetSenders(source).Writes >= maxWrites || _writingTokens.Count(writing => writing == tokenId) >= FileLimits.MaxOpenWritesPerToken)
                {
                    return new Refusal(ErrorCodes.RateLimited, "The peer is receiving too many files at once. Try again shortly.");
                }

                if ((ValidateSize(expectedBytes) ?? MakeRoom(expectedBytes + FileLimits.OverheadBytes, source)) is { } refusal)
                {
                    return refusal;
                }

                var writer = new FileWriter(this, source, CreatePartialPath(), tokenId);
                GetSenders(source).Writes++;
                _writingTokens.AddRange(tokenId is null ? [] : [tokenId]);
                return writer;
            }
        }
        catch (Exception e) when (IsStorageFailure(e))
        {
            return Explain(e);
        }
    }

    /// <summary>Begins a client's upload like <see cref="BeginWrite"/>, but waits while too many are open, until the wait is canceled.</summary>
    public async Task<Reply<FileWriter>> BeginUploadAsync(long expectedBytes, string? tokenId, CancellationToken wait)
    {
        while (true)
        {
            Task ended;
            lock (_gate)
            {
                var begun = BeginWrite(FileSource.Trusted, expectedBytes, tokenId);
                if (begun.Refusal?.Code != ErrorCodes.RateLimited || wait.IsCancellationRequested)
                {
                    return begun;
                }

                ended = (_writeEnded ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }

            await ended.WaitAsync(wait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Stores the rest of a stream for a holder. Returns a refusal if it exceeds a limit or the disk fails.</summary>
    public async Task<Reply<FileRef>> AddAsync(Stream content, string? name, string? mimeType, FileHolder holder, FileSource source = FileSource.Trusted)
    {
        var begun = BeginWrite(source);
        using var writer = begun.Value;
        var refusal = begun.Refusal ?? await writer!.CopyAsync(content).ConfigureAwait(false);
        var stored = refusal ?? await writer!.CommitAsync(holder).ConfigureAwait(false);
        return stored.IsRefused ? stored : stored.Value with { Name = name, MimeType = mimeType };
    }

    /// <summary>Opens a file for reading, without a check of access. Returns a refusal if it is missing.</summary>
    public async Task<Reply<Stream>> OpenAsync(FileRef file)
    {
        try
        {
            var path = GetPath(file.Hash);
            if (_database is not null && !File.Exists(path))
            {
                await AwaitDatabaseAsync(() => DiskWork.RunAsync(() => Restore(file.Hash))).ConfigureAwait(false);
            }

            return File.Exists(path) ? new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read | FileShare.Delete, bufferSize: 0) : NotFound(file);
        }
        catch (Exception e) when (IsStorageFailure(e))
        {
            return Explain(e);
        }
    }

    /// <summary>Reads a small file into memory, without a check of access. Returns a refusal if it is missing.</summary>
    public async Task<Reply<byte[]>> ReadAsync(FileRef file)
    {
        var opened = await OpenAsync(file).ConfigureAwait(false);
        using var content = opened.Value;
        if (content?.Length != file.Size)
        {
            return opened.Refusal ?? NotFound(file);
        }

        var bytes = new byte[file.Size];
        await content.ReadExactlyAsync(bytes).ConfigureAwait(false);
        return bytes;
    }

    /// <summary>Returns a refusal unless a local client may read all the files.</summary>
    public Refusal? Validate(IEnumerable<FileRef> files, ProjectScope scope) =>
        files.FirstOrDefault(file => !FindHolders(file, FileHolder.ScopePrefix + "*").Exists(holder => holder.IsIn(scope))) is { } denied
            ? NotFound(denied)
            : null;

    /// <summary>Returns the file with a hash, or null if none is stored. This checks no access.</summary>
    public FileRef? Find(string hash) =>
        MayExist(hash) && _index.Read(index => index.Scalar("SELECT size FROM files WHERE hash = $0", hash)) is long size ? new(hash, size) : null;

    /// <summary>Returns whether a holder has a file.</summary>
    public bool Holds(FileHolder holder, FileRef file) => FindHolders(file, holder.Value).Contains(holder);

    /// <summary>Lets holders read stored files, and restarts the files' retention. Returns a refusal if the storage fails.</summary>
    public async ValueTask<Refusal?> GrantAsync(IReadOnlyList<FileRef> files, params FileHolder[] holders)
    {
        if (files.Count == 0)
        {
            return null;
        }

        try
        {
            lock (_gate)
            {
                _index.Write(index => files.ToList().ForEach(file => Array.ForEach(holders, holder => Grant(index, file.Hash, holder))));
            }

            await AwaitDatabaseAsync(_index.FlushAsync).ConfigureAwait(false);
            return null;
        }
        catch (Exception e) when (IsStorageFailure(e))
        {
            return Explain(e);
        }
    }

    /// <summary>Keeps files from being deleted until the returned object is disposed. Returns null if there are no files.</summary>
    public IDisposable? Pin(IReadOnlyList<FileRef> files)
    {
        if (files.Count == 0)
        {
            return null;
        }

        Count(1);
        return new Releaser(() => Count(-1));

        void Count(int change)
        {
            lock (_gate)
            {
                foreach (var hash in files.Select(file => file.Hash))
                {
                    _pins[hash] = _pins.GetValueOrDefault(hash) + change;
                    if (_pins[hash] == 0)
                    {
                        _pins.Remove(hash);
                    }
                }
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _isDisposed = true;
        _index.Dispose();
    }

    internal static bool IsStorageFailure(Exception e) =>
        e is IOException or UnauthorizedAccessException or DbException or DatabaseException or TimeoutException;

    /// <summary>Deletes the files that no entity holds and that nobody has used for a period.</summary>
    /// <param name="period">The retention period.</param>
    /// <param name="exists">Returns whether the journal has an entity, given its persistence ID.</param>
    internal async Task ExpireAsync(TimeSpan period, Func<string, Task<bool>> exists)
    {
        if (_database is null && !Directory.Exists(Folder))
        {
            return;
        }

        var cutoff = Now - (long)period.TotalMilliseconds;
        const string Entities = $"SELECT DISTINCT holder FROM holders WHERE used_ms < $0 AND holder GLOB '{FileHolder.EntityPrefix}*'";
        var gone = new List<string>();
        foreach (var holder in _index.Read(index => index.Query(Entities, row => row.GetString(0), cutoff)))
        {
            if (!await exists(holder[FileHolder.EntityPrefix.Length..]).ConfigureAwait(false))
            {
                gone.Add(holder);
            }
        }

        lock (_gate)
        {
            Load();
            const string Release = "DELETE FROM holders WHERE used_ms < $0 AND holder IN (SELECT value FROM json_each($1))";
            _index.Write(index => index.Execute(Release, cutoff, System.Text.Json.JsonSerializer.Serialize(gone)));
            Evict(cutoff, onlyStrangers: false, long.MaxValue);

            // A crash, or another leader, can leave contents without a row.
            var known = _index.Read(index => index.Query("SELECT hash FROM files", row => row.GetString(0)));
            var stored = Directory.EnumerateFiles(Folder).Select(path => Path.GetFileName(path)).Concat(_database?.List() ?? []);
            DeleteContents([.. stored.Where(FileRef.IsHash).Except(known).Except(_pins.Keys)]);

            // Cached files must not make the disk limit shorten the retention of tasks.
            Evict(EvictableBefore, onlyStrangers: false, _trusted.Bytes + _strangers.Bytes - (MaxDisk / 2));
        }
    }

    /// <summary>Deletes the files of erased calls and tasks, unless another task or call has used them too.</summary>
    internal async Task EraseAsync(IEnumerable<FileHolder> holders)
    {
        if (_database is null && !Directory.Exists(Folder))
        {
            return;
        }

        const string IsErased = "holder IN (SELECT value FROM json_each($0))";
        const string Unused = $"SELECT hash FROM holders WHERE holder GLOB '{FileHolder.CallPrefix}*' OR {IsErased} GROUP BY hash HAVING min({IsErased})";
        var erased = System.Text.Json.JsonSerializer.Serialize(holders.Select(holder => holder.Value));
        lock (_gate)
        {
            Load();

            // The files expire, so retention deletes those that are in use now.
            _index.Write(index =>
            {
                index.Execute($"UPDATE files SET used_ms = 0 WHERE hash IN ({Unused})", erased);
                index.Execute($"DELETE FROM holders WHERE {IsErased}", erased);
            });
            Evict(usedBefore: 1, onlyStrangers: false, long.MaxValue);
        }

        await _index.FlushAsync().ConfigureAwait(false);
    }

    /// <summary>Moves the files that a stranger's request has produced into the strangers' quota. Returns a refusal if they do not fit.</summary>
    internal Refusal? ChargeStrangers(IReadOnlyList<FileRef> files)
    {
        lock (_gate)
        {
            Load();
            const string Move = $"UPDATE files SET stranger = 1 WHERE hash = $0 AND stranger = 0 AND {IsUnheld}";
            var moved = _index.Write(index => files.Sum(file => index.Execute(Move, file.Hash) * (file.Size + FileLimits.OverheadBytes)));
            _trusted.Bytes -= moved;
            _strangers.Bytes += moved;
            return moved == 0 ? null : MakeStrangersRoom(0, MaxDisk / 2) ?? MakeRoom(0, FileSource.Trusted);
        }
    }

    /// <summary>Returns a refusal while the outputs for strangers exceed their quota. They are counted only after their upload.</summary>
    internal Refusal? ValidateStrangersQuota()
    {
        lock (_gate)
        {
            return MakeStrangersRoom(0, MaxDisk / 2);
        }
    }

    /// <summary>Keeps a file for a period, even if its space is needed.</summary>
    internal void Keep(FileRef file, TimeSpan period)
    {
        lock (_gate)
        {
            _index.Write(index => index.Execute("UPDATE files SET used_ms = $1 WHERE hash = $0", file.Hash, Now + (long)period.TotalMilliseconds));
        }
    }

    /// <summary>Returns the number of files that are being received from the senders of a source.</summary>
    internal int CountWrites(FileSource source)
    {
        lock (_gate)
        {
            return GetSenders(source).Writes;
        }
    }

    internal Refusal? ValidateSize(long bytes) =>
        bytes <= MaxBytes ? null : new(ErrorCodes.TooLarge, $"The files exceed the receiving peer's limit of {MaxBytes} bytes. Send smaller files, or a link.");

    internal Refusal? Reserve(long bytes, FileSource source)
    {
        lock (_gate)
        {
            var refusal = MakeRoom(bytes, source);
            GetUsage(source).Bytes += refusal is null ? bytes : 0;
            return refusal;
        }
    }

    internal void Release(long bytes, FileSource source, string? tokenId)
    {
        lock (_gate)
        {
            GetUsage(source).Bytes -= bytes;
            GetSenders(source).Writes--;
            _writingTokens.Remove(tokenId ?? "");
            _writeEnded?.SetResult();
            _writeEnded = null;
        }
    }

    internal async Task CommitAsync(string partialPath, FileRef file, FileHolder holder, FileSource source)
    {
        using var pin = Pin([file]);
        if (_database is not null)
        {
            await AwaitDatabaseAsync(() => DiskWork.RunAsync(() => _database.Upload(file.Hash, partialPath))).ConfigureAwait(false);
        }

        // Replacing an existing copy repairs it. Windows cannot replace a file that is being read.
        if (!OperatingSystem.IsWindows() || !File.Exists(GetPath(file.Hash)))
        {
            PrivateFiles.Replace(partialPath, GetPath(file.Hash));
            PrivateFiles.SyncEntry(GetPath(file.Hash));
        }

        lock (_gate)
        {
            var added = _index.Write(index =>
            {
                var rows = index.Execute(
                    "INSERT OR IGNORE INTO files VALUES ($0, $1, $2, $3)",
                    file.Hash,
                    file.Size,
                    source == FileSource.StrangersRequest ? 1 : 0,
                    Now
                );

                // Each of two parties has brought these bytes, so neither may erase them for the other.
                if (rows == 0 && index.Scalar("SELECT 1 FROM holders WHERE hash = $0 AND holder = $1", file.Hash, holder.Value) is null)
                {
                    Grant(index, file.Hash, FileHolder.OtherUse);
                }

                Grant(index, file.Hash, holder);
                return rows;
            });
            GetUsage(source).Bytes += added * (file.Size + FileLimits.OverheadBytes);
        }

        await AwaitDatabaseAsync(_index.FlushAsync).ConfigureAwait(false);
    }

    // The cause names paths, and the refusal can reach a stranger.
    internal Refusal Explain(Exception failure)
    {
        LogFailure(log, failure.Message);
        return new(ErrorCodes.JournalFailed, "The peer's file storage failed. Its operator must check the free disk space and the log.");
    }

    [LoggerMessage(EventId = 3450, Level = LogLevel.Warning, Message = "The file storage failed: {Reason}")]
    private static partial void LogFailure(ILogger logger, string reason);

    // A failure here would fail a call that may already be paid for, although the cluster's other stores outlast the outage.
    private Task AwaitDatabaseAsync(Func<Task> access) =>
        _database is null
            ? access()
            : PostgresConnection.RetryAsync(access, FileLimits.MaxDatabaseWait, e => !_isDisposed && PostgresConnection.IsCausedByOutage(e));

    private Usage GetUsage(FileSource source) => source == FileSource.StrangersRequest ? _strangers : _trusted;

    // A slow stranger must not hold the open writes of trusted senders.
    private Usage GetSenders(FileSource source) => source == FileSource.Trusted ? _trusted : _strangers;

    private string GetPath(string hash) => FileRef.IsHash(hash) ? Path.Combine(Folder, hash) : throw new ArgumentException("Invalid hash.", nameof(hash));

    private string CreatePartialPath() => Path.Combine(options.DataDirectory, PartialFolderName, Guid.NewGuid().ToString("N"));

    // A restored backup can have a row without its contents. The sender then transfers the file again.
    private bool MayExist(string hash) => FileRef.IsHash(hash) && (_database is not null || File.Exists(GetPath(hash)));

    private List<FileHolder> FindHolders(FileRef file, string pattern)
    {
        const string Select = "SELECT holder FROM holders JOIN files USING (hash) WHERE hash = $0 AND size = $1 AND holder GLOB $2";
        return MayExist(file.Hash) ? _index.Read(index => index.Query(Select, row => new FileHolder(row.GetString(0)), file.Hash, file.Size, pattern)) : [];
    }

    private void Grant(SqliteStatements index, string hash, FileHolder holder)
    {
        // A job that sends one file to many steps writes once a minute.
        if (index.Scalar("SELECT 1 FROM holders WHERE hash = $0 AND holder = $1 AND used_ms > $2", hash, holder.Value, Now - TouchIntervalMs) is not null)
        {
            return;
        }

        index.Execute("UPDATE files SET used_ms = max(used_ms, $1) WHERE hash = $0", hash, Now);
        index.Execute("INSERT OR REPLACE INTO holders SELECT hash, $1, $2 FROM files WHERE hash = $0", hash, holder.Value, Now);
        const string Oldest = "SELECT holder FROM holders WHERE hash = $0 AND holder GLOB $1 ORDER BY used_ms DESC LIMIT -1 OFFSET $2";
        const string Trim = $"DELETE FROM holders WHERE hash = $0 AND holder IN ({Oldest})";
        index.Execute(Trim, hash, FileHolder.PeerPrefix + "*", FileLimits.MaxPeersPerFile);
        if (index.Execute(Trim, hash, FileHolder.CallPrefix + "?*", FileLimits.MaxCallsPerFile) > 0)
        {
            Grant(index, hash, FileHolder.OtherUse);
        }
    }

    private void Load()
    {
        if (_isLoaded)
        {
            return;
        }

        var partial = Path.Combine(options.DataDirectory, PartialFolderName);
        PrivateFiles.CreateDirectory(Folder);
        PrivateFiles.CreateDirectory(partial);
        Array.ForEach(Directory.GetFiles(partial), File.Delete);
        _trusted.Bytes = Sum(0);
        _strangers.Bytes = Sum(1);
        _isLoaded = true;

        long Sum(int stranger) =>
            _index.Read(index => index.Scalar("SELECT sum(size + $0) FROM files WHERE stranger = $1", FileLimits.OverheadBytes, stranger)) as long? ?? 0;
    }

    private void Restore(string hash)
    {
        lock (_gate)
        {
            Load();
        }

        var path = CreatePartialPath();
        try
        {
            if (_database!.Download(hash, path))
            {
                PrivateFiles.Replace(path, GetPath(hash));
            }
        }
        finally
        {
            File.Delete(path);
        }
    }

    private Refusal? MakeStrangersRoom(long bytes, long quota) =>
        Evict(EvictableBefore, onlyStrangers: true, _strangers.Bytes + bytes - quota)
            ? null
            : new(
                ErrorCodes.StrangerQuotaExceeded,
                $"The peer's quota of {quota} bytes for strangers' files is full. Try again later, or have its operator raise max-disk or trust the sender."
            );

    private Refusal? MakeRoom(long bytes, FileSource source)
    {
        if (source == FileSource.StrangersRequest && MakeStrangersRoom(bytes, MaxDisk / 4) is { } refusal)
        {
            return refusal;
        }

        // One input may exceed the disk limit, because only an excess makes retention delete old tasks with their files.
        return Evict(EvictableBefore, onlyStrangers: false, _trusted.Bytes + _strangers.Bytes + bytes - MaxBytes - Math.Min(MaxDisk, long.MaxValue / 2))
            ? null
            : new(ErrorCodes.TooLarge, $"The peer's files exceed its disk limit of {MaxDisk} bytes. Try again later, or have its operator raise max-disk.");
    }

    /// <summary>Deletes unused files, oldest first, until a number of bytes is free. Returns whether that many were freed.</summary>
    private bool Evict(long usedBefore, bool onlyStrangers, long bytes)
    {
        if (bytes <= 0)
        {
            return true;
        }

        const string Select = $"SELECT hash, size, stranger FROM files WHERE used_ms < $0 AND stranger >= $1 AND {IsUnheld} ORDER BY used_ms";
        var victims = new List<(string Hash, long Bytes, Usage Usage)>();
        _index.Write(index =>
        {
            using (var rows = index.Read(Select, usedBefore, onlyStrangers ? 1 : 0))
            {
                while (bytes > 0 && rows.Read())
                {
                    if (!_pins.ContainsKey(rows.GetString(0)))
                    {
                        victims.Add((rows.GetString(0), rows.GetInt64(1) + FileLimits.OverheadBytes, rows.GetBoolean(2) ? _strangers : _trusted));
                        bytes -= victims[^1].Bytes;
                    }
                }
            }

            victims.ForEach(victim => index.Execute("DELETE FROM holders WHERE hash = $0", victim.Hash));
            victims.ForEach(victim => index.Execute("DELETE FROM files WHERE hash = $0", victim.Hash));
        });
        victims.ForEach(victim => victim.Usage.Bytes -= victim.Bytes);
        DeleteContents([.. victims.Select(victim => victim.Hash)]);
        return bytes <= 0;
    }

    private void DeleteContents(string[] hashes)
    {
        if (hashes.Length > 0)
        {
            Array.ForEach(hashes, hash => File.Delete(GetPath(hash)));
            _database?.Delete(hashes);
        }
    }

    private sealed class Usage
    {
        /// <summary>The size of the stored files and of those being written.</summary>
        public long Bytes { get; set; }

        public int Writes { get; set; }
    }
}
