using System.IO.Compression;
using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>
/// The end of a membership log, which a ticket carries to the members that were offline when it was issued. The entries hold keys and profiles, so they are
/// encrypted with the current key, which no removed peer has. A member that missed that key receives its own copy.
/// </summary>
internal static class TicketBacklog
{
    private const string Purpose = "ticket";

    /// <summary>Packs the entries from a position on. Returns null if they do not fit into a ticket.</summary>
    /// <param name="log">The log.</param>
    /// <param name="start">The position of the first entry to pack.</param>
    /// <param name="members">The members' IDs, by the number of the log's first entries that they have.</param>
    public static CircleCiphertext? Pack(MembershipLog log, int start, ILookup<int, string> members)
    {
        if (log.Count - start > CircleLimits.MaxTicketEntries || log.Roster.Key is not { } key)
        {
            return null;
        }

        var backlog = new CircleBacklog { Entries = { log.Entries.Skip(start).Select(entry => MembershipRpc.ToBytes(entry.Envelope)) } };
        var compressed = new byte[CircleLimits.MaxTicketEntryBytes];
        if (!BrotliEncoder.TryCompress(backlog.ToByteArray(), compressed, out var length, quality: 5, window: 17))
        {
            return null;
        }

        var rotation = log.Entries.FindIndex(entry => entry.Content.Key.Span.SequenceEqual(key));
        var lacking = members.Where(known => known.Key >= start && known.Key <= rotation).SelectMany(known => known);
        var packed = CircleCiphertext.Parser.ParseFrom(CircleCipher.For(key).Encrypt(Purpose, compressed.AsSpan(0, length)));
        packed.Key = KeyWrap.Wrap(log.Id, key, lacking);
        return packed.CalculateSize() <= CircleLimits.MaxTicketEntryBytes ? packed : null;
    }

    /// <summary>Returns the unverified entries of a backlog, or none if this peer cannot decrypt it for a circle.</summary>
    /// <exception cref="RpcException">The decrypted message is malformed.</exception>
    public static IReadOnlyList<ByteString> Unpack(MembershipLog log, CircleCiphertext backlog, KeyPair identity)
    {
        var copies = backlog.Key is null ? [] : KeyWrap.Unwrap(log.Id, backlog.Key, identity).Take(CircleLimits.MaxMembers);
        var ciphers = log.EarlierKeys.Prepend(log.Roster.Key).OfType<byte[]>().Concat(copies).Select(CircleCipher.For);
        if (ciphers.FirstOrDefault(cipher => cipher.Topic == backlog.Topic)?.Decrypt(Purpose, backlog) is not { } compressed)
        {
            return [];
        }

        var bytes = new byte[(CircleLimits.MaxTicketEntries + 1) * CircleLimits.MaxEntryBytes];
        return BrotliDecoder.TryDecompress(compressed, bytes, out var length) ? CircleBacklog.Parser.ParsePayload(bytes.AsSpan(0, length)).Entries : [];
    }
}
