using System.Runtime.InteropServices;
using Google.Protobuf;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Benchmarks.Simulation.Network;

/// <summary>
/// Creates index records that have the size and the limits of real ones, but no content or signature. Each record is a slice of one buffer, and its offset
/// identifies it, so millions of records need little memory.
/// </summary>
internal sealed class SimulatedRecords
{
    private readonly byte[] _buffer = new byte[64 << 20];
    private readonly List<IndexEntry> _entries = [];
    private readonly Dictionary<IndexKind, IndexKind> _kinds = new(ReferenceEqualityComparer.Instance);
    private readonly Random _random;
    private IndexPlacement? _placement;

    public SimulatedRecords(Random random)
    {
        _random = random;
        random.NextBytes(_buffer);
    }

    /// <summary>Creates a record under the limits of a real kind.</summary>
    public IndexEntry Create(IndexKind real, PeerId author, IndexPlacement placement, int bytes, DateTimeOffset now)
    {
        var kind = _kinds.GetValueOrDefault(real) ?? (_kinds[real] = real with { Place = (_, _) => _placement, MaxRecordBytes = int.MaxValue });
        var time = new HybridTime((ulong)now.ToUnixTimeMilliseconds(), (uint)_entries.Count);
        var envelope = new SignedEnvelope($"{_random.NextInt64():x16}", kind.EnvelopeType, author, time, default, _buffer.AsMemory(_entries.Count, bytes));
        _placement = placement;
        _entries.Add(IndexEntry.Create(envelope, kind, now)!);
        return _entries[^1];
    }

    /// <summary>Returns the record that some bytes stand for, unless it has expired.</summary>
    public IndexEntry? Open(ByteString bytes, DateTimeOffset now) =>
        MemoryMarshal.TryGetArray(bytes.Memory, out var slice) && _entries[slice.Offset] is var entry && entry.ExpiresAt > now ? entry : null;
}
