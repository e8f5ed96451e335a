using System.Globalization;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>A member of an EIP-712 struct type.</summary>
/// <param name="Name">The name of the member.</param>
/// <param name="Type">
/// The type of the member: an atomic type (<c>uint8</c>…<c>uint256</c>, <c>int8</c>…, <c>bytes1</c>…<c>bytes32</c>, <c>bool</c>, <c>address</c>), <c>bytes</c>,
/// <c>string</c>, a struct name, or an array (<c>T[]</c> or <c>T[n]</c>) of any of these.
/// </param>
internal readonly record struct TypedDataField(string Name, string Type);

/// <summary>Strictly parses EIP-712 type names. A name is rejected if it contains spaces or leading zeros, or is an alias such as <c>uint</c>.</summary>
internal static class TypedDataTypes
{
    /// <summary>Parses an array type, <c>T[]</c> or <c>T[n]</c>. Returns false if the type is not an array.</summary>
    /// <param name="type">The type name to parse.</param>
    /// <param name="item">The item type, <c>T</c>.</param>
    /// <param name="length">The fixed length, or null for a dynamic array.</param>
    public static bool TryParseArray(string type, out string item, out int? length)
    {
        item = type;
        length = null;
        var open = type.LastIndexOf('[');
        if (open < 1 || !type.EndsWith(']'))
        {
            return false;
        }

        var digits = type.AsSpan(open + 1, type.Length - open - 2);
        if (digits.Length > 0)
        {
            if (!TryParseNumber(digits, out var count))
            {
                return false;
            }

            length = count;
        }

        item = type[..open];
        return true;
    }

    /// <summary>Returns the innermost element type of a possibly nested array, or the type itself if it is not an array.</summary>
    public static string GetElementType(string type)
    {
        while (TryParseArray(type, out var item, out _))
        {
            type = item;
        }

        return type;
    }

    /// <summary>Returns whether a type is <c>bytesN</c>, with N from 1 to 32.</summary>
    public static bool IsFixedBytes(string type, out int size) => TryParseSize(type, "bytes", out size) && size <= 32;

    /// <summary>Returns whether a type is <c>uintN</c>, with N a multiple of 8 up to 256.</summary>
    public static bool IsUnsigned(string type, out int bits) => TryParseSize(type, "uint", out bits) && IsValidWidth(bits);

    /// <summary>Returns whether a type is <c>intN</c>, with N a multiple of 8 up to 256.</summary>
    public static bool IsSigned(string type, out int bits) => TryParseSize(type, "int", out bits) && IsValidWidth(bits);

    /// <summary>Returns whether a type is a built-in type, as opposed to a struct or an array.</summary>
    public static bool IsAtomic(string type) =>
        type is "string" or "bytes" or "bool" or "address" || IsFixedBytes(type, out _) || IsUnsigned(type, out _) || IsSigned(type, out _);

    /// <summary>
    /// Validates struct types. Struct and member names must be identifiers, and member names must be unique. Each member's type must be a built-in type or a
    /// declared struct. Recursive types are allowed, because EIP-712 supports them as long as the values contain no cycles.
    /// </summary>
    /// <exception cref="FormatException">A type is invalid. The message describes the problem.</exception>
    public static void Validate(IReadOnlyDictionary<string, IReadOnlyList<TypedDataField>> types)
    {
        foreach (var (name, fields) in types)
        {
            if (!IsIdentifier(name) || IsAtomic(name))
            {
                throw new FormatException($"'{name}' is not a valid struct type name.");
            }

            var seen = new HashSet<string>(StringComparer.Ordinal);
            foreach (var field in fields)
            {
                if (!IsIdentifier(field.Name) || !seen.Add(field.Name))
                {
                    throw new FormatException($"Struct {name} has an invalid or duplicate member name '{field.Name}'.");
                }

                var innermost = GetElementType(field.Type);
                if (!types.ContainsKey(innermost) && !IsAtomic(innermost))
                {
                    throw new FormatException($"Type '{field.Type}' of {name}.{field.Name} is neither an EIP-712 type nor a declared struct.");
                }
            }
        }
    }

    private static bool IsIdentifier(string name) =>
        name.Length is > 0 and <= 256 && !char.IsAsciiDigit(name[0]) && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '$');

    private static bool IsValidWidth(int bits) => bits <= 256 && bits % 8 == 0;

    private static bool TryParseSize(string type, string prefix, out int size)
    {
        size = 0;
        return type.StartsWith(prefix, StringComparison.Ordinal) && TryParseNumber(type.AsSpan(prefix.Length), out size);
    }

    private static bool TryParseNumber(ReadOnlySpan<char> digits, out int number)
    {
        number = 0;
        return digits.Length > 0 && digits[0] != '0' && int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out number);
    }
}
