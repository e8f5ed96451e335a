using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence;

/// <summary>The kinds of entries in the data directory, in the order in which a backup copies them.</summary>
public enum DataFileKind
{
    /// <summary>A small file that is copied as a whole.</summary>
    File,

    /// <summary>
    /// A folder of small files, without subfolders. When the folder is copied for failover, only files with the extension <c>.json</c> or with no extension are
    /// included.
    /// </summary>
    Folder,

    /// <summary>A SQLite database.</summary>
    Database,

    /// <summary>A SQLite database that holds a journal. Journals are copied last, so that they contain every event that the other databases refer to.</summary>
    Journal,
}

/// <summary>Specifies which operations, such as backup or export, include a file or folder of the data directory.</summary>
[Flags]
public enum DataFileUses
{
    /// <summary>No operation copies the entry.</summary>
    None = 0,

    /// <summary>Backups include the entry. A database without this flag is a view, which is deleted if it is damaged.</summary>
    Backup = 1,

    /// <summary>The <c>cluster export</c> command includes the entry, because every process in a peer's cluster must have the same keys.</summary>
    Export = 2,

    /// <summary>The file or folder is stored in PostgreSQL if the peer has a database. Access it through <see cref="SmallFiles"/>.</summary>
    Failover = 4,

    /// <summary>
    /// The file holds a key that cannot be replaced if it is lost. The <c>doctor</c> command reports a problem if a data directory has some of the required
    /// keys but not all.
    /// </summary>
    RequiredKey = 8,

    /// <summary>
    /// A cluster may lose the entry with its machine, because it is cheap to rebuild or describes only that machine. Every other entry must be exported, or
    /// be <see cref="DataFile.IsInDatabase">in the database</see>.
    /// </summary>
    Local = 16,
}

/// <summary>A file or folder in the data directory, declared in a <see cref="StoreManifest"/>.</summary>
/// <param name="Name">The name of the entry in the data directory.</param>
/// <param name="Uses">The operations that include the entry.</param>
/// <param name="Kind">The kind of the entry.</param>
public sealed record DataFile(string Name, DataFileUses Uses = DataFileUses.None, DataFileKind Kind = DataFileKind.File)
{
    private const string RotatedSuffix = ".1";

    /// <summary>
    /// A function that creates the key file in a data directory if the file is missing. It is called before keys are exported to other processes. Without this
    /// step, each process would create a different key on first use.
    /// </summary>
    public Action<string>? EnsureCreated { get; init; }

    /// <summary>
    /// A function that checks a data directory for a lost key. It returns an error message with a remedy if the key file is missing and existing data
    /// depends on it, or null otherwise. If the key is lost, the owning component refuses to create a new one, and the <c>doctor</c> command reports the
    /// message.
    /// </summary>
    public Func<string, string?>? DescribeLoss { get; init; }

    /// <summary>A function that copies the readable rows of a damaged database (first path) to a new one, and returns their number.</summary>
    internal Func<string, string, int>? Salvage { get; init; }

    /// <summary>The size above which a log file is rotated, in bytes, or 0 if the file is not a log. One previous file is kept.</summary>
    public long MaxLogBytes { get; init; }

    /// <summary>The component whose health includes this database, or null for a scratch file, which its only user keeps locked.</summary>
    public Component? Owner { get; init; } = Component.Storage;

    /// <summary>Whether the entry is a SQLite database.</summary>
    public bool IsSqlite => Kind is DataFileKind.Database or DataFileKind.Journal;

    /// <summary>Whether a backup includes the database only to save time. A damaged file is deleted and rebuilt, like a view.</summary>
    public bool IsCache { get; init; }

    /// <summary>Whether PostgreSQL holds the entry's data, if the peer has a database.</summary>
    public bool IsInDatabase => Kind == DataFileKind.Journal || Uses.HasFlag(DataFileUses.Failover) || SharedTables is not null || CopyFromDatabase is not null;

    /// <summary>Whether the loss of the file must be reported, because the peer cannot rebuild it.</summary>
    internal bool IsOriginal => Uses.HasFlag(DataFileUses.Backup) && !IsCache;

    /// <summary>
    /// A function that returns the tables in this file that are also stored in PostgreSQL. The property is null if the file has no such tables.
    /// </summary>
    internal Func<SharedStore>? SharedTables { get; init; }

    /// <summary>
    /// Prepares a store whose tables PostgreSQL holds instead of the file. It receives the database, the file's path, whether this process is the leader, and
    /// the receiver of warnings. It blocks, and runs before the store opens.
    /// </summary>
    public Action<DatabaseUrl, string, bool, Action<string>>? PrepareDatabase { get; init; }

    /// <summary>Writes the tables that <see cref="PrepareDatabase"/> created to a path, as a peer without a database stores them. It blocks.</summary>
    internal Action<DatabaseSnapshot, string>? CopyFromDatabase { get; init; }

    /// <summary>Returns the entry's files that exist in a data directory, as relative paths with forward slashes.</summary>
    public IEnumerable<string> List(string dataDirectory) =>
        Kind == DataFileKind.Folder ? new SmallFiles(dataDirectory).List(Name) : new[] { Name }.Where(name => File.Exists(Path.Combine(dataDirectory, name)));

    /// <summary>Returns whether a relative path names this file, or a file directly in this folder. No such path leaves the data directory.</summary>
    public bool Includes(string path) =>
        Kind == DataFileKind.Folder ? Path.GetFileName(path) is { Length: > 0 } file && path == $"{Name}/{file}" && !path.Contains('\\') : path == Name;

    /// <summary>Copies a database, which may be in use, to a single file in a folder, and returns that file's path.</summary>
    public static string SnapshotDatabase(string database, string folder)
    {
        var copy = Path.Combine(folder, Path.GetFileName(database));
        PrivateFiles.Touch(copy);
        using var from = SqliteFile.OpenExisting(database);
        using var to = SqliteFile.OpenExisting(copy);
        from.BackupDatabase(to);
        to.Execute("PRAGMA journal_mode=DELETE");
        SqliteEraser.FinishIn(to);
        return copy;
    }

    /// <summary>Returns the reason why this database cannot be written now, or null if it is writable. Waits up to one second for a lock.</summary>
    internal string? GetWriteError(PeerOptions options)
    {
        var path = Path.Combine(options.DataDirectory, Name);
        if (Kind == DataFileKind.Journal)
        {
            return options.Database is { } database ? PostgresJournals.WhyNotWritable(database) : SqliteFile.GetWriteError(path);
        }

        // A store creates its file on first use.
        return new FileInfo(path) is { Exists: true, Length: > 0 } ? SqliteFile.GetWriteError(path) : null;
    }

    /// <summary>Returns the size of the entry in bytes, including a database's write-ahead log and a log's previous file.</summary>
    internal long Measure(string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, Name);
        var files = Kind switch
        {
            DataFileKind.Folder => Directory.Exists(path) ? Directory.GetFiles(path) : [],
            _ => [path, path + "-wal", path + "-shm", path + RotatedSuffix],
        };
        return files.Sum(file => new FileInfo(file) is { Exists: true } info ? info.Length : 0);
    }

    /// <summary>Rotates a log that exceeds <see cref="MaxLogBytes"/>. The file is copied and truncated, because its writer keeps it open.</summary>
    internal void Rotate(string dataDirectory)
    {
        if (new FileInfo(Path.Combine(dataDirectory, Name)) is { Exists: true } log && log.Length > MaxLogBytes)
        {
            using var file = log.Open(FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
            using var previous = PrivateFiles.Open(log.FullName + RotatedSuffix, FileMode.Create);
            file.CopyTo(previous);
            file.SetLength(0);
        }
    }
}
