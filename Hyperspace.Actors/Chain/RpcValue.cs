using System.Globalization;
using System.Numerics;
using System.Text.Json;
using Hyperspace.Actors.Evm;

namespace Hyperspace.Actors.Chain;

/// <summary>
/// Strictly parses the two kinds of hex values in Ethereum JSON-RPC. Data is <c>0x</c> followed by whole bytes. A quantity is a hex number without leading
/// zeros, such as <c>0x0</c>.
/// </summary>
internal static class RpcValue
{
    public static JsonElement ReadMember(this JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var member)
            ? member
            : throw new IOException($"The node's response is missing '{name}'. The node may be behind, or the chain may not support EIP-1559.");

    public static List<JsonElement> ReadItems(this JsonElement json) =>
        json.ValueKind == JsonValueKind.Array ? [.. json.EnumerateArray()] : throw new IOException("The node returned an invalid value: expected an array.");

    private const int MaxQuantityDigits = 64;

    /// <summary>Formats a number as a quantity.</summary>
    public static string Format(ulong number) => "0x" + number.ToString("x", CultureInfo.InvariantCulture);

    /// <summary>Parses a data value from a JSON-RPC result.</summary>
    /// <exception cref="IOException">The value is not valid data or does not have the expected size.</exception>
    public static byte[] ReadData(JsonElement result, int? size = null) =>
        result.ValueKind == JsonValueKind.String && Hex.TryParse(result.GetString(), out var data) && (size is null || data.Length == size)
            ? data
            : throw new IOException("The node returned an invalid value: expected hex data of the requested size.");

    /// <summary>Parses a quantity from a JSON-RPC result.</summary>
    /// <exception cref="IOException">The value is not a valid quantity of at most 256 bits.</exception>
    public static BigInteger ReadQuantity(JsonElement result)
    {
        var text = result.ValueKind == JsonValueKind.String ? result.GetString()! : "";
        var digits = text.StartsWith("0x", StringComparison.Ordinal) ? text[2..] : "";
        return digits.Length is > 0 and <= MaxQuantityDigits && digits.All(char.IsAsciiHexDigit) && (digits.Length == 1 || digits[0] != '0')
            ? BigInteger.Parse("0" + digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)
            : throw new IOException("The node returned an invalid value: expected a hex quantity.");
    }

    /// <summary>Parses a quantity of at most 64 bits from a JSON-RPC result.</summary>
    /// <exception cref="IOException">The value is not a valid quantity of at most 64 bits.</exception>
    public static ulong ReadUInt64(JsonElement result) =>
        ReadQuantity(result) is var quantity && quantity <= ulong.MaxValue
            ? (ulong)quantity
            : throw new IOException("The node returned a quantity that exceeds 64 bits.");
}
