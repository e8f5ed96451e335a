using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>
/// Formats and parses EVM values in JSON: bytes as <c>0x…</c> and integers as decimal strings. Parsing is strict, so each value has exactly one representation
/// apart from the case of hex digits.
/// </summary>
internal static class EvmText
{
    private const string EvmNetwork = "eip155:";
    private const int MaxUInt128Digits = 39;

    /// <summary>Returns the CAIP-2 identifier of a chain.</summary>
    public static string FormatNetwork(ulong chainId) => EvmNetwork + chainId.ToString(CultureInfo.InvariantCulture);

    /// <summary>Returns the chain ID in a CAIP-2 identifier, or null if the identifier does not name an EVM chain.</summary>
    public static ulong? ParseNetwork(string? text)
    {
        if (text is null || !text.StartsWith(EvmNetwork, StringComparison.Ordinal))
        {
            return null;
        }

        // A chain ID has the same syntax and range as a number of seconds.
        return TryParseSeconds(text[EvmNetwork.Length..], out var chainId) ? chainId : null;
    }

    /// <summary>Returns a payer's <c>did:pkh</c> identifier, which MPP uses in the <c>source</c> field.</summary>
    public static string FormatSource(ulong chainId, ReadOnlySpan<byte> address) => $"did:pkh:{FormatNetwork(chainId)}:{Hex.Encode(address)}";

    /// <summary>
    /// Parses <c>0x</c> followed by exactly <paramref name="size"/> bytes in hex. Case is ignored. The mixed-case checksum of an address is not verified,
    /// because it only protects against human error.
    /// </summary>
    public static bool TryParseBytes(string? text, int size, [NotNullWhen(true)] out byte[]? bytes)
    {
        bytes = null;
        if (text?.Length != 2 + (2 * size) || !Hex.TryParse(text, out var read))
        {
            return false;
        }

        bytes = read;
        return true;
    }

    /// <summary>Parses an amount in token units: decimal digits without leading zeros, below 2^128.</summary>
    public static bool TryParseUnits(string? text, out UInt128 units)
    {
        units = 0;
        return text is { Length: >= 1 and <= MaxUInt128Digits }
            && text.All(char.IsAsciiDigit)
            && (text.Length == 1 || text[0] != '0')
            && UInt128.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out units);
    }

    /// <summary>Parses Unix seconds: decimal digits without leading zeros, below 2^63.</summary>
    public static bool TryParseSeconds(string? text, out ulong seconds)
    {
        var ok = TryParseUnits(text, out var units) && units <= long.MaxValue;
        seconds = ok ? (ulong)units : 0;
        return ok;
    }
}
