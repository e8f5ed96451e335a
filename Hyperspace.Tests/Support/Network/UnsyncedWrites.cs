namespace Hyperspace.Tests.Network;

/// <summary>An undo log of the changes to files since each file's last sync. This type is thread-safe.</summary>
internal sealed class UnsyncedWrites
{
    private readonly Dictionary<string, Stack<(long Offset, byte[] Bytes, long FileLength)>> _changes = [];

    /// <summary>Records the bytes that a write or a truncation replaces, and the file's length before it.</summary>
    public void Add(string path, long offset, byte[] replaced, long fileLength)
    {
        lock (_changes)
        {
            _changes.TryAdd(path, []);
            _changes[path].Push((offset, replaced, fileLength));
        }
    }

    /// <summary>Makes a file's changes permanent.</summary>
    public void Keep(string path)
    {
        lock (_changes)
        {
            _changes.Remove(path);
        }
    }

    /// <summary>Returns each file that still exists to its state at its last sync. The files must be closed.</summary>
    public void Discard()
    {
        lock (_changes)
        {
            foreach (var (path, changes) in _changes.Where(file => File.Exists(file.Key)))
            {
                using var file = File.OpenHandle(path, access: FileAccess.Write);
                foreach (var (offset, bytes, fileLength) in changes)
                {
                    RandomAccess.Write(file, bytes, offset);
                    RandomAccess.SetLength(file, fileLength);
                }
            }

            _changes.Clear();
        }
    }
}
