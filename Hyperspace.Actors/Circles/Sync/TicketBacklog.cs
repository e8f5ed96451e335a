using System.IO.Compression;
using Google.Protobuf;
using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Circles.Sync;

/// <summary>
/// The end of a membership log, which a ticket carries to the members that were offline when it was issued. The entries hold keys and profiles, so they are
/// encrypted with a key that precedes them.
/// </summary>
internal static class TicketBacklog
{
    private const string Purpose = "ticket";

    /// <summary>Packs the entries from a position on. Returns null if they do not fit into a ticket.</summary>
    public static CircleCiphertext? Pack(MembershipLog log, int start)
    {
        if (log.Count - start > CircleLimits.MaxTicketEntries)
        {
            return null;
        }

        var backlog = new CircleBacklog { Entries = { log.Entries.Skip(start).Select(entry => MembershipRpc.ToBytes(entry.Envelope)) } };
        var compressed = new byte[CircleLimits.MaxTicketEntryBytes];
        if (!BrotliEncoder.TryCompress(backlog.ToByteArray(), compressed, out var length, quality: 5, window: 17))
        {
            return null;
        }

        var key = log.Entries.Take(start).Select(entry => entry.Content.Create?.Key ?? entry.Content.Key).Last(bytes => !bytes.IsEmpty);
        return CircleCiphertext.Parser.ParseFrom(CircleCipher.For(key.ToByteArray()).Encrypt(Purpose, compressed.AsSpan(0, length)));
    }

    /// <summary>Returns the unverified entries of a backlog, or none if no key of a log decrypts it.</summary>
    /// <exception cref="RpcException">The decrypted message is malformed.</exception>
    public static IReadOnlyList<ByteString> Unpack(MembershipLog log, CircleCiphertext backlog)
    {
        var ciphers = log.EarlierKeys.Prepend(log.Roster.Key).OfType<byte[]>().Select(CircleCipher.For);
        if (ciphers.FirstOrDefault(cipher => cipher.Topic == backlog.Topic)?.Decrypt(Purpose, backlog) is not { } compressed)
        {
            return [];
        }

        var bytes = new byte[(CircleLimits.MaxTicketEntries + 1) * CircleLimits.MaxEntryBytes];
        return BrotliDecoder.TryDecompress(compressed, bytes, out var length) ? CircleBacklog.Parser.ParsePayload(bytes.AsSpan(0, length)).Entries : [];
    }
}
