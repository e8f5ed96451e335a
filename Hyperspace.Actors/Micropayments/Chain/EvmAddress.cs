using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Parses and formats EVM addresses.</summary>
public static class EvmAddress
{
    /// <summary>
    /// Parses <c>0x</c> followed by 40 hex digits. A mixed-case address must have a valid EIP-55 checksum. Returns null if the address is invalid.
    /// </summary>
    public static byte[]? TryParse(string? text) => Hex.TryParseAddress(text, out var address) ? address : null;

    /// <summary>Formats an address as <c>0x</c> followed by 40 hex digits with an EIP-55 checksum.</summary>
    public static string Checksummed(ReadOnlySpan<byte> address) => Hex.Checksummed(address);
}
