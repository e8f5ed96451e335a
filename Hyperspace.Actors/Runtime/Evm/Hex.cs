namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>Encodes and parses bytes in the EVM hex format: <c>0x</c> followed by two hex digits per byte.</summary>
public static class Hex
{
    /// <summary>Encodes bytes as <c>0x</c> followed by lowercase hex digits.</summary>
    public static string Encode(ReadOnlySpan<byte> bytes) => "0x" + Convert.ToHexStringLower(bytes);

    /// <summary>Parses <c>0x</c> followed by pairs of hex digits, ignoring case.</summary>
    /// <exception cref="FormatException">The string is not valid 0x-prefixed hex.</exception>
    public static byte[] Parse(string text)
    {
        if (!TryParse(text, out var bytes))
        {
            throw new FormatException("Invalid hex string: expected 0x followed by two hex digits per byte.");
        }

        return bytes;
    }

    /// <summary>Parses a hex string like <see cref="Parse"/>, but returns false instead of throwing.</summary>
    public static bool TryParse(string? text, out byte[] bytes)
    {
        bytes = [];
        if (text is null || !text.StartsWith("0x", StringComparison.Ordinal) || text.Length % 2 != 0)
        {
            return false;
        }

        bytes = new byte[(text.Length - 2) / 2];
        return Convert.FromHexString(text.AsSpan(2), bytes, out _, out _) == System.Buffers.OperationStatus.Done;
    }

    /// <summary>Parses a 20-byte address. A mixed-case address must have a valid EIP-55 checksum, because funds sent to a mistyped address are lost.</summary>
    public static bool TryParseAddress(string? text, out byte[] address) =>
        TryParse(text, out address) && address.Length == Secp256k1.AddressSize && (HasOneCase(text!) || text == Checksummed(address));

    /// <summary>Formats an address as <c>0x</c> followed by 40 hex digits with an EIP-55 checksum.</summary>
    public static string Checksummed(ReadOnlySpan<byte> address)
    {
        var digits = Convert.ToHexStringLower(address);
        var hash = Convert.ToHexStringLower(Keccak256.Hash(System.Text.Encoding.ASCII.GetBytes(digits)));
        return "0x" + string.Create(digits.Length, (digits, hash), static (cased, from) =>
            {
                for (var i = 0; i < cased.Length; i++)
                {
                    cased[i] = from.hash[i] >= '8' ? char.ToUpperInvariant(from.digits[i]) : from.digits[i];
                }
            });
    }

    private static bool HasOneCase(string text) => !text.AsSpan(2).ContainsAnyInRange('A', 'F') || !text.AsSpan(2).ContainsAnyInRange('a', 'f');
}
