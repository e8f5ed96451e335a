using System.Buffers.Binary;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>An ABI-encoded value, for calls with nested tuples and arrays, which <see cref="Abi"/> cannot express.</summary>
/// <param name="Encoded">The encoding.</param>
/// <param name="IsDynamic">Whether an enclosing tuple refers to the value by an offset.</param>
internal readonly record struct AbiValue(byte[] Encoded, bool IsDynamic)
{
    private const int Word = 32;

    /// <summary>Encodes an unsigned integer.</summary>
    public static AbiValue Number(UInt128 value)
    {
        var word = new byte[Word];
        BinaryPrimitives.WriteUInt128BigEndian(word.AsSpan(Word / 2), value);
        return new(word, false);
    }

    /// <summary>Encodes a 20-byte address or a 32-byte word.</summary>
    public static AbiValue Fixed(ReadOnlySpan<byte> value)
    {
        if (value.Length is 20 or Word)
        {
            return new([.. new byte[Word - value.Length], .. value], false);
        }

        throw new ArgumentException($"Expected 20 or 32 bytes, but got {value.Length}.", nameof(value));
    }

    /// <summary>Encodes a <c>bytes</c> value.</summary>
    public static AbiValue Bytes(ReadOnlySpan<byte> value) =>
        new([.. Number((ulong)value.Length).Encoded, .. value, .. new byte[(Word - (value.Length % Word)) % Word]], true);

    /// <summary>Encodes an array of variable length.</summary>
    public static AbiValue Array(params AbiValue[] items) => new([.. Number((ulong)items.Length).Encoded, .. Tuple(items).Encoded], true);

    /// <summary>Encodes a tuple.</summary>
    public static AbiValue Tuple(params AbiValue[] members)
    {
        var head = new List<byte>();
        var tail = new List<byte>();
        var headSize = members.Sum(member => member.IsDynamic ? Word : member.Encoded.Length);
        foreach (var member in members)
        {
            head.AddRange(member.IsDynamic ? Number((ulong)(headSize + tail.Count)).Encoded : member.Encoded);
            tail.AddRange(member.IsDynamic ? member.Encoded : []);
        }

        return new([.. head, .. tail], tail.Count > 0);
    }

    /// <summary>Encodes a call of the function with the specified signature.</summary>
    public static byte[] Call(string signature, params AbiValue[] arguments) => [.. Abi.GetSelector(signature), .. Tuple(arguments).Encoded];
}
