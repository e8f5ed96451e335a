using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;

namespace Hyperspace.Tests.Network;

/// <summary>The ways in which <see cref="TestDisk.Damage"/> damages a database.</summary>
public enum FileDamage
{
    Missing,
    Emptied,
    Truncated,
    Header,
    SecondPage,
    AllButFirstPage,
}

/// <summary>
/// A data directory whose SQLite writes fail on demand. The failure is injected below SQLite, in its OS interface (sqlite.org/vfs.html), so every store gets
/// the error of a real full disk. Syncs never reach the real disk. They only decide which writes survive <see cref="LosePower"/>.
/// </summary>
internal sealed unsafe class TestDisk : IDisposable
{
    private const int SqliteOk = 0;
    private const int SqliteFull = 13;
    private const int SqliteSyncError = 1034;

    // The positions in sqlite3_io_methods. A patched copy of that table has two more: the original table, and the disk's id.
    private const int ReadSlot = 2;
    private const int WriteSlot = 3;
    private const int TruncateSlot = 4;
    private const int SyncSlot = 5;
    private const int SizeSlot = 6;
    private const int OriginalSlot = 19;
    private const int DiskSlot = 20;

    private static readonly ConcurrentDictionary<nint, TestDisk> Disks = new();
    private static readonly delegate* unmanaged<Vfs*, nint, nint**, int, int*, int> OriginalOpen;
    private static int _lastId;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-peer-");
    private readonly ConcurrentDictionary<nint, nint> _tables = new();
    private readonly ConcurrentDictionary<nint, string> _paths = new();
    private readonly ConcurrentDictionary<string, int> _syncs = new();
    private readonly nint _id = Interlocked.Increment(ref _lastId);
    private long _writesLeft = long.MaxValue;
    private Action? _onFailure;
    private string _failingFile = "";
    private int _failures;
    private long _writtenBytes;
    private UnsyncedWrites? _unsynced;
    private volatile bool _failsSyncs;

    static TestDisk()
    {
        var vfs = FindVfs(0);
        OriginalOpen = vfs->Open;
        vfs->Open = &Open;
    }

    public TestDisk() => Disks[_id] = this;

    public string Path => _directory.FullName;

    /// <summary>The number of writes that have failed.</summary>
    public int Failures => Volatile.Read(ref _failures);

    /// <summary>Makes writes fail until <see cref="Repair"/> is called.</summary>
    /// <param name="afterWrites">The number of writes that still succeed. A commit makes two writes for each page.</param>
    /// <param name="onFailure">Runs before each failure is reported.</param>
    /// <param name="file">The name of the only database that fails. By default, all fail.</param>
    public void Fail(int afterWrites = 0, Action? onFailure = null, string file = "")
    {
        (_onFailure, _failingFile) = (onFailure, file);
        Volatile.Write(ref _writesLeft, afterWrites);
    }

    /// <summary>Makes syncs fail until <see cref="Repair"/> is called.</summary>
    public void FailSyncs() => _failsSyncs = true;

    public void Repair()
    {
        _failsSyncs = false;
        Volatile.Write(ref _writesLeft, long.MaxValue);
    }

    /// <summary>The number of bytes that SQLite has written to all files.</summary>
    public long WrittenBytes => Volatile.Read(ref _writtenBytes);

    /// <summary>Returns how often a file has been synced.</summary>
    public int CountSyncs(string name) => _syncs.GetValueOrDefault(name);

    /// <summary>Prepares for <see cref="LosePower"/>. Call this method before the peer starts. It costs a read for each write.</summary>
    public void TrackUnsyncedWrites() => _unsynced ??= new();

    /// <summary>Discards everything that a stopped peer wrote to each database file after that file's last sync.</summary>
    public void LosePower() => (_unsynced ?? throw new InvalidOperationException($"Call {nameof(TrackUnsyncedWrites)} first.")).Discard();

    /// <summary>Damages a database of a stopped peer.</summary>
    public void Damage(string name, FileDamage damage)
    {
        const int Page = 4096;
        var path = System.IO.Path.Combine(Path, name);

        // After a crash, the write-ahead log would hide the damage.
        SqliteFile.Open(path, "PRAGMA wal_checkpoint(TRUNCATE)").Dispose();
        var bytes = File.ReadAllBytes(path);
        var (kept, overwritten) = damage switch
        {
            FileDamage.Truncated => (bytes.Length / 2, ..0),
            FileDamage.Header => (bytes.Length, ..Page),
            FileDamage.SecondPage => (bytes.Length, Page..(2 * Page)),
            FileDamage.AllButFirstPage => (bytes.Length, Page..),
            _ => (0, ..0),
        };
        bytes.AsSpan(overwritten).Fill(0x5a);
        File.WriteAllBytes(path, bytes[..kept]);
        if (damage == FileDamage.Missing)
        {
            File.Delete(path);
        }
    }

    public void Dispose()
    {
        Disks.TryRemove(_id, out _);
        _directory.Delete(recursive: true);
    }

    [DllImport("e_sqlite3", EntryPoint = "sqlite3_vfs_find")]
    private static extern Vfs* FindVfs(nint name);

    [UnmanagedCallersOnly]
    private static int Open(Vfs* vfs, nint name, nint** file, int flags, int* usedFlags)
    {
        var (result, path) = (OriginalOpen(vfs, name, file, flags, usedFlags), Marshal.PtrToStringUTF8(name) ?? "");
        if (result == SqliteOk && Disks.Values.FirstOrDefault(disk => path.Contains(disk._directory.Name, StringComparison.Ordinal)) is { } owner)
        {
            owner._paths[(nint)file] = path;
            *file = (nint*)owner._tables.GetOrAdd((nint)(*file), owner.Patch);

            // The changes to a deleted file do not apply to its successor.
            if (GetLength(file) == 0)
            {
                owner._unsynced?.Keep(path);
            }
        }

        return result;
    }

    [UnmanagedCallersOnly]
    private static int Write(nint** file, nint bytes, int count, long offset)
    {
        if (!TryBeginChange(file, offset, count))
        {
            return SqliteFull;
        }

        if (Disks.TryGetValue((*file)[DiskSlot], out var disk))
        {
            Interlocked.Add(ref disk._writtenBytes, count);
        }

        return ((delegate* unmanaged<nint**, nint, int, long, int>)GetOriginal(file, WriteSlot))(file, bytes, count, offset);
    }

    [UnmanagedCallersOnly]
    private static int Truncate(nint** file, long size) =>
        !TryBeginChange(file, size, int.MaxValue) ? SqliteFull : ((delegate* unmanaged<nint**, long, int>)GetOriginal(file, TruncateSlot))(file, size);

    [UnmanagedCallersOnly]
    private static int Sync(nint** file, int flags)
    {
        var disk = Disks.GetValueOrDefault((*file)[DiskSlot]);
        if (disk is { _failsSyncs: true })
        {
            return SqliteSyncError;
        }

        disk?._syncs.AddOrUpdate(System.IO.Path.GetFileName(disk._paths[(nint)file]), 1, (_, count) => count + 1);
        disk?._unsynced?.Keep(disk._paths[(nint)file]);
        return SqliteOk;
    }

    // The old bytes are read through SQLite, because closing another handle to the file would release its locks.
    private static bool TryBeginChange(nint** file, long offset, int count)
    {
        if (MustFail(file))
        {
            return false;
        }

        if (Disks.GetValueOrDefault((*file)[DiskSlot]) is { _unsynced: { } unsynced } disk)
        {
            var length = GetLength(file);
            var replaced = new byte[Math.Clamp(length - offset, 0, count)];
            fixed (byte* bytes = replaced)
            {
                _ = ((delegate* unmanaged<nint**, byte*, int, long, int>)GetOriginal(file, ReadSlot))(file, bytes, replaced.Length, offset);
            }

            unsynced.Add(disk._paths[(nint)file], offset, replaced, length);
        }

        return true;
    }

    private static long GetLength(nint** file)
    {
        long length;
        _ = ((delegate* unmanaged<nint**, long*, int>)GetOriginal(file, SizeSlot))(file, &length);
        return length;
    }

    private static nint GetOriginal(nint** file, int slot) => ((nint*)(*file)[OriginalSlot])[slot];

    private static bool MustFail(nint** file)
    {
        if (
            !Disks.TryGetValue((*file)[DiskSlot], out var disk)
            || !System.IO.Path.GetFileName(disk._paths[(nint)file]).StartsWith(disk._failingFile, StringComparison.Ordinal)
            || Interlocked.Decrement(ref disk._writesLeft) >= 0
        )
        {
            return false;
        }

        Interlocked.Increment(ref disk._failures);
        disk._onFailure?.Invoke();
        return true;
    }

    // A table is never freed, because a finalizer may close a file after the test.
    private nint Patch(nint original)
    {
        var table = (nint*)NativeMemory.Alloc(DiskSlot + 1, (nuint)sizeof(nint));
        new Span<nint>((nint*)original, OriginalSlot).CopyTo(new Span<nint>(table, OriginalSlot));
        table[WriteSlot] = (nint)(delegate* unmanaged<nint**, nint, int, long, int>)&Write;
        table[TruncateSlot] = (nint)(delegate* unmanaged<nint**, long, int>)&Truncate;
        table[SyncSlot] = (nint)(delegate* unmanaged<nint**, int, int>)&Sync;
        (table[OriginalSlot], table[DiskSlot]) = (original, _id);
        return (nint)table;
    }

    /// <summary>The first fields of <c>sqlite3_vfs</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Vfs
    {
        public int Version;
        public int FileSize;
        public int MaxPathLength;
        public nint Next;
        public nint Name;
        public nint AppData;
        public delegate* unmanaged<Vfs*, nint, nint**, int, int*, int> Open;
    }
}
