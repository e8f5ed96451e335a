using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Actors.State;

/// <summary>
/// An immutable set of IDs that must not be used again, at eight bytes each. It has two generations, and forgets an ID only after both
/// <see cref="SessionLimits.MinRememberedIds"/> later IDs and <see cref="SessionLimits.MinIdRetention"/>.
/// </summary>
/// <param name="Current">The generation that receives new IDs.</param>
/// <param name="Previous">The generation before it.</param>
/// <param name="RotatedAt">The time at which the current generation replaced the previous one.</param>
internal sealed record UsedIds(UsedIds.Generation Current, UsedIds.Generation Previous, DateTimeOffset RotatedAt)
{
    public static UsedIds Empty { get; } = new(Generation.Of([]), Generation.Of([]), DateTimeOffset.MinValue);

    public int Count => Current.Count + Previous.Count;

    public bool Contains(string id)
    {
        var hash = Hash(id);
        return Current.Contains(hash) || Previous.Contains(hash);
    }

    public UsedIds Add(string id, DateTimeOffset now) =>
        Current.Count >= SessionLimits.MinRememberedIds && now - RotatedAt >= SessionLimits.MinIdRetention
            ? new(Generation.Of([Hash(id)]), Current, now)
            : new(Current.Add(Hash(id)), Previous, RotatedAt);

    // A collision can only reject a new ID. It never lets an operation run twice.
    private static ulong Hash(string id) => BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(id)));

    /// <summary>A hash table of arrays, because a tree node would take six times the memory of its hash.</summary>
    internal sealed record Generation(ImmutableSortedDictionary<ulong, ulong[]> Buckets, int Count)
    {
        private const ulong BucketCount = 4096;

        public IEnumerable<ulong> Hashes => Buckets.Values.SelectMany(bucket => bucket);

        public static Generation Of(IReadOnlyCollection<ulong> hashes) =>
            new(hashes.GroupBy(hash => hash % BucketCount).ToImmutableSortedDictionary(bucket => bucket.Key, bucket => bucket.ToArray()), hashes.Count);

        public bool Contains(ulong hash) => GetBucket(hash).AsSpan().Contains(hash);

        public Generation Add(ulong hash) => new(Buckets.SetItem(hash % BucketCount, [.. GetBucket(hash), hash]), Count + 1);

        private ulong[] GetBucket(ulong hash) => Buckets.TryGetValue(hash % BucketCount, out var bucket) ? bucket : [];
    }
}
