namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>
/// Limits the number of bytes that a <see cref="SqliteEraser"/> rewrites. Other peers control how often a replica deletes notes, so without a limit they
/// could wear out its disk. This type is not thread-safe.
/// </summary>
/// <param name="time">The monotonic clock.</param>
internal sealed class RebuildBudget(TimeProvider time)
{
    private const double BytesPerHour = SqliteEraser.MaxRebuiltBytes;
    private const double MaxBytes = 2 * BytesPerHour;

    private double _bytes = MaxBytes;
    private long _updatedAt = time.GetTimestamp();

    /// <summary>Deducts the size of a file if the budget covers it, and returns whether it did.</summary>
    public bool TrySpend(long bytes)
    {
        var now = time.GetTimestamp();
        (_bytes, _updatedAt) = (Math.Min(MaxBytes, _bytes + (time.GetElapsedTime(_updatedAt, now).TotalHours * BytesPerHour)), now);
        if (_bytes < bytes)
        {
            return false;
        }

        _bytes -= bytes;
        return true;
    }
}
