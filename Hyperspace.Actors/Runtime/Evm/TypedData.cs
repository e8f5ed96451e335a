using System.Collections.Concurrent;
using System.Numerics;
using System.Text;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>
/// Hashes EIP-712 structured data for a set of struct types. Pass integers as <see cref="BigInteger"/> or <see cref="ulong"/>, booleans as <see cref="bool"/>
/// and strings as <see cref="string"/>. Pass <c>bytes</c>, <c>bytesN</c> and <c>address</c> values as byte[]. Pass arrays as <c>IReadOnlyList&lt;object&gt;</c>
/// and structs as <c>IReadOnlyDictionary&lt;string, object&gt;</c>. A value that does not match its type causes a <see cref="FormatException"/>.
/// </summary>
internal sealed class TypedData
{
    /// <summary>The maximum nesting depth of structs and arrays. The limit also rejects cyclic values.</summary>
    public const int MaxDepth = 256;

    private const int Word = 32;
    private readonly IReadOnlyDictionary<string, IReadOnlyList<TypedDataField>> _types;
    private readonly ConcurrentDictionary<string, byte[]> _typeHashes = new();

    /// <summary>Creates a hasher for the specified struct types.</summary>
    /// <exception cref="FormatException">The types fail the validation in <see cref="TypedDataTypes.Validate"/>.</exception>
    public TypedData(IReadOnlyDictionary<string, IReadOnlyList<TypedDataField>> types)
    {
        TypedDataTypes.Validate(types);
        _types = types;
    }

    /// <summary>Computes the digest to sign: keccak256(0x19 0x01 ‖ domainSeparator ‖ hashStruct(message)).</summary>
    public byte[] Digest(ReadOnlySpan<byte> domainSeparator, string primaryType, IReadOnlyDictionary<string, object> message) =>
        Keccak256.Hash([0x19, 0x01, .. domainSeparator, .. HashStruct(primaryType, message)]);

    /// <summary>
    /// Writes the EIP-712 digest of an already encoded struct. The encoding must consist of the type hash followed by the 32-byte fields. This method does not
    /// allocate.
    /// </summary>
    public static void WriteDigest(ReadOnlySpan<byte> domainSeparator, ReadOnlySpan<byte> encodedStruct, Span<byte> digest)
    {
        Span<byte> signed = stackalloc byte[2 + (2 * Word)];
        signed[0] = 0x19;
        signed[1] = 0x01;
        domainSeparator.CopyTo(signed[2..]);
        Keccak256.Hash(encodedStruct, signed[(2 + Word)..]);
        Keccak256.Hash(signed, digest);
    }

    /// <summary>Computes the EIP-712 hashStruct: keccak256(typeHash ‖ encodeData).</summary>
    public byte[] HashStruct(string type, IReadOnlyDictionary<string, object> value) => HashStruct(type, value, 0);

    /// <summary>Throws if a value exceeds the maximum nesting depth.</summary>
    public static void CheckDepth(int depth)
    {
        if (depth > MaxDepth)
        {
            throw new FormatException($"The value is cyclic, or its structs and arrays are nested more than {MaxDepth} levels deep.");
        }
    }

    private byte[] HashStruct(string type, IReadOnlyDictionary<string, object> value, int depth)
    {
        CheckDepth(depth);
        var fields = GetFields(type);
        if (value.Count > fields.Count)
        {
            throw new FormatException(
                $"The {type} value has members that its type does not declare. The value is rejected, because the signature would not cover those members."
            );
        }

        var encoded = new byte[Word * (fields.Count + 1)];
        var typeHash = _typeHashes.GetOrAdd(type, static (name, self) => Keccak256.Hash(Encoding.UTF8.GetBytes(self.EncodeType(name))), this);
        typeHash.CopyTo(encoded, 0);
        for (var i = 0; i < fields.Count; i++)
        {
            if (!value.TryGetValue(fields[i].Name, out var member))
            {
                throw new FormatException($"The {type} value is missing member '{fields[i].Name}'.");
            }

            EncodeWord(fields[i].Type, member, encoded.AsSpan(Word * (i + 1), Word), depth + 1);
        }

        return Keccak256.Hash(encoded);
    }

    /// <summary>
    /// Computes the EIP-712 <c>encodeType</c> string of a struct. The string starts with the struct's own signature. The signatures of all referenced structs
    /// follow, sorted by name.
    /// </summary>
    public string EncodeType(string type)
    {
        var referenced = new SortedSet<string>(StringComparer.Ordinal) { type };
        var found = new Stack<string>([type]);
        while (found.TryPop(out var next))
        {
            var structs = GetFields(next).Select(field => TypedDataTypes.GetElementType(field.Type)).Where(_types.ContainsKey);
            foreach (var inner in structs)
            {
                if (referenced.Add(inner))
                {
                    found.Push(inner);
                }
            }
        }

        referenced.Remove(type);
        return string.Concat(referenced.Prepend(type).Select(Signature));
    }

    private string Signature(string type) => $"{type}({string.Join(',', GetFields(type).Select(f => $"{f.Type} {f.Name}"))})";

    private IReadOnlyList<TypedDataField> GetFields(string type)
    {
        if (!_types.TryGetValue(type, out var fields))
        {
            throw new FormatException($"Struct type '{type}' is not declared.");
        }

        return fields;
    }

    private void EncodeWord(string type, object value, Span<byte> word, int depth)
    {
        if (TypedDataTypes.TryParseArray(type, out var item, out var length))
        {
            EncodeArray(type, item, length, value, word, depth);
        }
        else if (_types.ContainsKey(type))
        {
            HashStruct(type, Expect<IReadOnlyDictionary<string, object>>(type, value), depth).CopyTo(word);
        }
        else if (type == "string")
        {
            Keccak256.Hash(Encoding.UTF8.GetBytes(Expect<string>(type, value))).CopyTo(word);
        }
        else if (type == "bytes")
        {
            Keccak256.Hash(Expect<byte[]>(type, value)).CopyTo(word);
        }
        else if (type == "bool")
        {
            word[^1] = Expect<bool>(type, value) ? (byte)1 : (byte)0;
        }
        else if (type == "address")
        {
            ExpectBytes(type, value, Secp256k1.AddressSize).CopyTo(word[(Word - Secp256k1.AddressSize)..]);
        }
        else if (TypedDataTypes.IsFixedBytes(type, out var size))
        {
            ExpectBytes(type, value, size).CopyTo(word);
        }
        else if (TypedDataTypes.IsUnsigned(type, out var bits))
        {
            EncodeInteger(type, value, BigInteger.Zero, (BigInteger.One << bits) - 1, word);
        }
        else if (TypedDataTypes.IsSigned(type, out bits))
        {
            EncodeInteger(type, value, -(BigInteger.One << (bits - 1)), (BigInteger.One << (bits - 1)) - 1, word);
        }
        else
        {
            throw new FormatException($"'{type}' is not a valid EIP-712 type.");
        }
    }

    private void EncodeArray(string type, string item, int? length, object value, Span<byte> word, int depth)
    {
        CheckDepth(depth);
        var items = Expect<IReadOnlyList<object>>(type, value);
        if (length is { } expected && expected != items.Count)
        {
            throw new FormatException($"A {type} value must have {expected} items, but has {items.Count}.");
        }

        var encoded = new byte[Word * items.Count];
        for (var i = 0; i < items.Count; i++)
        {
            EncodeWord(item, items[i], encoded.AsSpan(Word * i, Word), depth + 1);
        }

        Keccak256.Hash(encoded).CopyTo(word);
    }

    private static void EncodeInteger(string type, object value, BigInteger min, BigInteger max, Span<byte> word)
    {
        var number = value is ulong small ? small : Expect<BigInteger>(type, value);
        if (number < min || number > max)
        {
            throw new FormatException($"{number} is out of range for {type}.");
        }

        // Two's complement, sign-extended to the word.
        word.Fill(number.Sign < 0 ? (byte)0xff : (byte)0);
        var bytes = number.ToByteArray(isUnsigned: number.Sign >= 0, isBigEndian: true);
        bytes.CopyTo(word[(Word - bytes.Length)..]);
    }

    private static byte[] ExpectBytes(string type, object value, int size)
    {
        if (Expect<byte[]>(type, value) is { } bytes && bytes.Length == size)
        {
            return bytes;
        }

        throw new FormatException($"A {type} value must be {size} bytes.");
    }

    private static T Expect<T>(string type, object value)
    {
        if (value is not T typed)
        {
            throw new FormatException($"Cannot encode {value?.GetType().Name ?? "null"} as {type}.");
        }

        return typed;
    }
}
