using System.Buffers.Text;
using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>Converts tickets to and from text: a prefix, then the base64url form of the protobuf message and a checksum.</summary>
public static class Tickets
{
    /// <summary>The size of a ticket's secret, in bytes.</summary>
    public const int SecretBytes = 16;

    /// <summary>The size of a ticket's public key, in bytes.</summary>
    public const int KeyBytes = 32;

    /// <summary>The number of bytes of the circle's ID that every ticket contains.</summary>
    public const int CircleIdBytes = 16;

    /// <summary>The error message for a text that is not a valid ticket.</summary>
    public const string Damaged = "The ticket is damaged or incomplete. Copy the whole ticket, which starts with 'hscircle1'.";

    private const string RecoveryPrefix = "hsrecovery1";
    private const string Prefix = "hscircle1";
    private const int ChecksumBytes = 4;

    // Protobuf adds a tag byte and a length byte to an address of typical size (under 128 bytes).
    private const int AddressOverheadBytes = 2;

    // A ticket's ID is a prefix of its public key, short enough to type.
    private const int IdBytes = 6;

    // A recovery key has 192 random bits.
    private const int RecoveryKeyHexDigits = 48;

    /// <summary>Selects the addresses for a ticket. The selection covers every route to the inviter while keeping the ticket short.</summary>
    public static IEnumerable<ByteString> SelectAddresses(IEnumerable<Multiaddr> addresses)
    {
        // On another machine, a loopback address leads to the wrong peer. A peer on this machine can use the listener's other addresses.
        var all = addresses.ToList();
        var sharedPorts = all.Where(a => !a.IsRelayed && !PublicAddress.IsLoopback(a)).Select(a => a.GetValue("tcp")).ToHashSet();
        all.RemoveAll(a => !a.IsRelayed && PublicAddress.IsLoopback(a) && sharedPorts.Contains(a.GetValue("tcp")));

        var remaining = CircleLimits.MaxTicketAddressBytes;
        foreach (var address in AddressRanking.Diversify(all))
        {
            var size = address.Bytes.Length + AddressOverheadBytes;
            if (size > remaining)
            {
                continue;
            }

            remaining -= size;
            yield return ByteString.CopyFrom(address.Bytes.Span);
        }
    }

    /// <summary>Returns the text form of a ticket.</summary>
    public static string Format(CircleTicket ticket)
    {
        var bytes = ticket.ToByteArray();
        return Prefix + Base64Url.EncodeToString([.. bytes, .. GetChecksum(bytes)]);
    }

    /// <summary>Parses a ticket, ignoring the white space that a chat or a terminal may have added. Returns null if the ticket is damaged.</summary>
    public static CircleTicket? Parse(string text)
    {
        text = string.Concat(text.Where(c => !char.IsWhiteSpace(c)));
        if (!text.StartsWith(Prefix, StringComparison.Ordinal))
        {
            return null;
        }

        try
        {
            var bytes = Base64Url.DecodeFromChars(text.AsSpan(Prefix.Length)).AsSpan();
            return bytes.Length > ChecksumBytes && bytes[^ChecksumBytes..].SequenceEqual(GetChecksum(bytes[..^ChecksumBytes]))
                ? CircleTicket.Parser.ParseFrom(bytes[..^ChecksumBytes])
                : null;
        }
        catch (Exception e) when (e is FormatException or InvalidProtocolBufferException)
        {
            return null;
        }
    }

    /// <summary>Returns the key pair of a ticket's secret. The log holds the public key, and the secret is never stored or sent.</summary>
    public static KeyPair GetKeys(ByteString secret) => KeyPair.FromSeed(SHA256.HashData(secret.Span));

    /// <summary>Returns the ID by which users refer to the ticket that has a public key.</summary>
    public static string GetId(ByteString key) => Convert.ToHexStringLower(key.Span[..IdBytes]);

    /// <summary>Returns the ID of a ticket's circle, or its first half if the ticket lacks the rest.</summary>
    public static string GetCircleId(CircleTicket ticket) => Convert.ToHexStringLower([.. ticket.Circle, .. ticket.CircleSuffix]);

    /// <summary>Returns the text of a new recovery key.</summary>
    public static string CreateRecoveryKey() => RecoveryPrefix + RandomNumberGenerator.GetHexString(RecoveryKeyHexDigits, lowercase: true);

    /// <summary>Returns the key pair that the text of a recovery key stands for.</summary>
    public static KeyPair GetRecoveryKeys(string text) => GetKeys(ByteString.CopyFromUtf8(text.Trim()));

    /// <summary>Converts an untrusted time in Unix seconds, limiting it to the representable range.</summary>
    public static DateTimeOffset ToTime(long seconds) =>
        DateTimeOffset.FromUnixTimeSeconds(Math.Clamp(seconds, 0, DateTimeOffset.MaxValue.ToUnixTimeSeconds()));

    private static byte[] GetChecksum(ReadOnlySpan<byte> bytes) => SHA256.HashData(bytes)[..ChecksumBytes];
}
