using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>A position in the index. The records at a position are stored by the index peers whose DHT keys are closest to it by XOR distance.</summary>
/// <param name="Value">The first 32 bits of a SHA-256 hash. Different subjects can collide, so callers must check the records that they receive.</param>
internal readonly record struct IndexKey(uint Value) : IComparable<IndexKey>
{
    /// <summary>The number of leading bits of a search term's key that an index peer receives.</summary>
    public const int PrefixBits = 12;

    /// <summary>The key with only its first <see cref="PrefixBits"/> bits. Many terms share each prefix.</summary>
    internal IndexKey Prefix => new(Value & ~(uint.MaxValue >> PrefixBits));

    /// <summary>Returns the key of a subject, such as a peer ID, a tool ID, a task type or a search term.</summary>
    /// <param name="kind">The name that separates the subjects of different features, such as <c>ratings</c>.</param>
    /// <param name="subject">The subject.</param>
    public static IndexKey For(string kind, string subject) =>
        new(BinaryPrimitives.ReadUInt32BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes($"hyperspace-index:1\n{kind}\n{subject}"))));

    /// <inheritdoc/>
    public int CompareTo(IndexKey other) => Value.CompareTo(other.Value);
}
