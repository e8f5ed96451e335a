using System.Buffers.Binary;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>The IDs of recently replaced, expired, evicted and rejected records, which a sync must not fetch again. This type is thread-safe.</summary>
/// <param name="minCount">The number of latest IDs that are retained. Older IDs are discarded in bulk, so the set holds up to twice as many.</param>
internal sealed class SkippedIds(int minCount = SyncLimits.MinSkippedIds)
{
    private readonly Lock _gate = new();
    private HashSet<UInt128> _newer = [];
    private HashSet<UInt128> _older = [];

    /// <summary>The latest time, by this peer's clock, at which an ID was added.</summary>
    public DateTimeOffset LatestAddition { get; private set; }

    /// <summary>Adds an ID of 32 bytes.</summary>
    public void Add(ReadOnlySpan<byte> id, DateTimeOffset now)
    {
        lock (_gate)
        {
            LatestAddition = now > LatestAddition ? now : LatestAddition;
            _newer.Add(Shorten(id));
            if (_newer.Count >= minCount)
            {
                _older = _newer;
                _newer = [];
            }
        }
    }

    /// <summary>Returns whether an ID of 32 bytes is retained.</summary>
    public bool Contains(ReadOnlySpan<byte> id)
    {
        lock (_gate)
        {
            return _newer.Contains(Shorten(id)) || _older.Contains(Shorten(id));
        }
    }

    private static UInt128 Shorten(ReadOnlySpan<byte> id) => BinaryPrimitives.ReadUInt128BigEndian(id);
}
