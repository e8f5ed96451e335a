namespace Hyperspace.Actors.Memory.Records;

/// <summary>The storage that a set of records uses, or a change in that usage.</summary>
/// <param name="Bytes">The size of the records.</param>
/// <param name="DiskBytes">An upper estimate of the space that the records take in the database file.</param>
internal readonly record struct StorageUsage(long Bytes, long DiskBytes)
{
    private const int PageBytes = 4096;

    // The vnode, the ID, the author and SQLite's headers. The index by author repeats them.
    private const int KeyBytes = 100;

    // SQLite moves the rest of a longer row to overflow pages, which no other row can use.
    private const int MaxInlineBytes = 1000;

    /// <summary>Returns the usage of records with the given sizes.</summary>
    public static StorageUsage Of(IEnumerable<int> sizes) => sizes.Aggregate(default(StorageUsage), (sum, size) => sum + Of(size, 1));

    /// <summary>Returns the usage of a number of records of the same size. B-tree pages are assumed to be only half full.</summary>
    public static StorageUsage Of(int size, long count)
    {
        var row = size + KeyBytes;
        var overflow = row <= MaxInlineBytes ? 0 : ((row / PageBytes) + 1) * PageBytes;
        return new StorageUsage(count * size, count * ((2 * (Math.Min(row, MaxInlineBytes) + KeyBytes)) + overflow));
    }

    public static StorageUsage operator +(StorageUsage a, StorageUsage b) => new(a.Bytes + b.Bytes, a.DiskBytes + b.DiskBytes);

    public static StorageUsage operator -(StorageUsage a, StorageUsage b) => a + -b;

    public static StorageUsage operator -(StorageUsage a) => new(-a.Bytes, -a.DiskBytes);
}
