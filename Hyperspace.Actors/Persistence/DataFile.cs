using Hyperspace.Actors.Persistence.SharedTables;

namespace Hyperspace.Actors.Persistence;

/// <summary>The kinds of entries in the data directory, in the order in which a backup copies them.</summary>
public enum DataFileKind
{
    /// <summary>A small file that is copied as a whole.</summary>
    File,

    /// <summary>A folder of small files, without subfolders. Failover copies only the files that have the extension <c>.json</c> or no extension.</summary>
    Folder,

    /// <summary>A SQLite database.</summary>
    Database,

    /// <summary>A SQLite database that holds a journal. Journals are copied last, so that they contain every event that the other databases refer to.</summary>
    Journal,
}

/// <summary>The operations that include an entry of the data directory.</summary>
[Flags]
public enum DataFileUses
{
    /// <summary>The entry is never copied, because it can be rebuilt or belongs to a single process.</summary>
    None = 0,

    /// <summary>Backups include the entry. If it is a database, <c>doctor</c> also checks its integrity.</summary>
    Backup = 1,

    /// <summary><c>cluster export</c> includes the file, because it must be the same in all processes of a peer.</summary>
    Export = 2,

    /// <summary>The leader copies the file or folder to the peer's database, and the next leader restores it.</summary>
    Failover = 4,

    /// <summary>The file is an irreplaceable key. <c>doctor</c> reports a data directory that contains only some of these keys.</summary>
    RequiredKey = 8,
}

/// <summary>A file or folder in the data directory, declared in a <see cref="StoreManifest"/>.</summary>
/// <param name="Name">The name of the entry in the data directory.</param>
/// <param name="Uses">The operations that include the entry.</param>
/// <param name="Kind">The kind of the entry.</param>
public sealed record DataFile(string Name, DataFileUses Uses = DataFileUses.None, DataFileKind Kind = DataFileKind.File)
{
    /// <summary>
    /// Creates the key file in a data directory if it is missing. An export calls it, because creation on first use would give each process a different key.
    /// </summary>
    public Action<string>? EnsureCreated { get; init; }

    /// <summary>The current schema version, or 0 if builds do not compare this file's version. A build must also read all earlier versions.</summary>
    public int FormatVersion { get; init; }

    /// <summary>Whether the entry is a SQLite database.</summary>
    public bool IsSqlite => Kind is DataFileKind.Database or DataFileKind.Journal;

    /// <summary>Returns the tables that are stored in the peer's database. Null if the file has no shared tables.</summary>
    internal Func<SharedStore>? SharedTables { get; init; }
}
