using System.Globalization;
using System.Numerics;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// Strictly parses the two kinds of hex values in Ethereum JSON-RPC. Data is <c>0x</c> followed by whole bytes. A quantity is a hex number without leading
/// zeros, such as <c>0x0</c>.
/// </summary>
internal static class RpcValue
{
    private const int MaxQuantityDigits = 64;

    public static JsonElement ReadMember(this JsonElement json, string name)
    {
        if (json.ValueKind != JsonValueKind.Object || !json.TryGetProperty(name, out var member))
        {
            throw new IOException($"The node's response is missing '{name}'. The node may be behind, or the chain may not support EIP-1559.");
        }

        return member;
    }

    public static List<JsonElement> ReadItems(this JsonElement json)
    {
        if (json.ValueKind != JsonValueKind.Array)
        {
            throw InvalidValue("an array");
        }

        return [.. json.EnumerateArray()];
    }

    /// <summary>Formats a number as a quantity.</summary>
    public static string Format(ulong number) => "0x" + number.ToString("x", CultureInfo.InvariantCulture);

    /// <summary>Parses a data value from a JSON-RPC result.</summary>
    /// <exception cref="IOException">The value is not valid data or does not have the expected size.</exception>
    public static byte[] ReadData(JsonElement result, int? size = null)
    {
        if (!Hex.TryParse(GetText(result), out var data) || (size is not null && data.Length != size))
        {
            throw InvalidValue("hex data of the requested size");
        }

        return data;
    }

    /// <summary>Parses a quantity from a JSON-RPC result.</summary>
    /// <exception cref="IOException">The value is not a valid quantity of at most 256 bits.</exception>
    public static BigInteger ReadQuantity(JsonElement result)
    {
        var text = GetText(result);
        var digits = text.StartsWith("0x", StringComparison.Ordinal) ? text[2..] : "";
        var hasLeadingZero = digits.Length > 1 && digits[0] == '0';
        if (digits.Length is 0 or > MaxQuantityDigits || hasLeadingZero || !digits.All(char.IsAsciiHexDigit))
        {
            throw InvalidValue("a hex quantity");
        }

        return BigInteger.Parse("0" + digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
    }

    /// <summary>Parses a quantity of at most 64 bits from a JSON-RPC result.</summary>
    /// <exception cref="IOException">The value is not a valid quantity of at most 64 bits.</exception>
    public static ulong ReadUInt64(JsonElement result)
    {
        var quantity = ReadQuantity(result);
        if (quantity > ulong.MaxValue)
        {
            throw new IOException("The node returned a quantity that exceeds 64 bits.");
        }

        return (ulong)quantity;
    }

    private static string GetText(JsonElement json) => json.ValueKind == JsonValueKind.String ? json.GetString()! : "";

    private static IOException InvalidValue(string expected) => new($"The node returned an invalid value: expected {expected}.");
}
