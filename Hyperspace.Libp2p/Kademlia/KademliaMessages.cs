using System.Globalization;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Collections;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia.Wire;
using Hyperspace.Libp2p.Multiformats;
using static Hyperspace.Libp2p.Kademlia.Wire.Message.Types;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>Builds and parses Kademlia messages. Parsing of untrusted input is bounded, and malformed entries are skipped. This type does no I/O.</summary>
internal static class KademliaMessages
{
    public static Message FindNode(ReadOnlySpan<byte> key) => CreateRequest(MessageType.FindNode, key);

    public static Message GetValue(ReadOnlySpan<byte> key) => CreateRequest(MessageType.GetValue, key);

    public static Message GetProviders(ReadOnlySpan<byte> key) => CreateRequest(MessageType.GetProviders, key);

    public static Message Ping() => new() { Type = MessageType.Ping };

    public static Message PutValue(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, DateTimeOffset now)
    {
        var message = CreateRequest(MessageType.PutValue, key);
        message.Record = CreateRecord(key, value, now);
        return message;
    }

    public static Message AddProvider(ReadOnlySpan<byte> key, PeerAddresses self)
    {
        var message = CreateRequest(MessageType.AddProvider, key);
        message.ProviderPeers.Add(ToWire(self));
        return message;
    }

    public static Record CreateRecord(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, DateTimeOffset receivedAt) =>
        new()
        {
            Key = ByteString.CopyFrom(key),
            Value = ByteString.CopyFrom(value),

            // Nine fractional digits, which other implementations write and expect.
            TimeReceived = receivedAt.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fffffff'00Z'", CultureInfo.InvariantCulture),
        };

    public static Peer ToWire(PeerAddresses peer)
    {
        var wire = new Peer { Id = ByteString.CopyFrom(peer.Peer.Bytes.Span), Connection = ConnectionType.CanConnect };
        wire.Addrs.AddRange(peer.Addresses.Select(a => ByteString.CopyFrom(a.Bytes.Span)));
        return wire;
    }

    /// <summary>
    /// Parses at most <paramref name="maxPeers"/> distinct peers from a message. Skips invalid ids, invalid addresses and addresses that belong to another
    /// peer. The addresses that <paramref name="accept"/> rejects do not count toward <paramref name="maxAddresses"/>.
    /// </summary>
    public static IReadOnlyList<PeerAddresses> FromWire(RepeatedField<Peer> peers, int maxPeers, int maxAddresses, Func<Multiaddr, bool>? accept = null)
    {
        var read = new List<PeerAddresses>();
        var seen = new HashSet<PeerId>();
        foreach (var peer in peers.Take(maxPeers))
        {
            if (ReadPeerId(peer.Id.Span) is not { } id)
            {
                continue;
            }

            if (seen.Add(id))
            {
                var addresses = peer.Addrs.Take(KademliaLimits.MaxParsedAddressesPerPeer).Select(a => ReadAddress(a.Span, id)).OfType<Multiaddr>();
                var accepted = accept is null ? addresses : addresses.Where(accept);
                read.Add(new PeerAddresses(id, [.. accepted.Take(maxAddresses)]));
            }
        }

        return read;
    }

    /// <summary>Returns the namespace of a record key, such as <c>hyperspace</c> for <c>/hyperspace/…</c>, or null if the key has none.</summary>
    public static string? GetNamespace(ReadOnlySpan<byte> key)
    {
        if (key.Length < 3 || key[0] != '/')
        {
            return null;
        }

        var end = key[1..].IndexOf((byte)'/');
        return end > 0 && Ascii.IsValid(key.Slice(1, end)) ? Encoding.ASCII.GetString(key.Slice(1, end)) : null;
    }

    private static Message CreateRequest(MessageType type, ReadOnlySpan<byte> key) => new() { Type = type, Key = ByteString.CopyFrom(key) };

    private static PeerId? ReadPeerId(ReadOnlySpan<byte> bytes)
    {
        try
        {
            return PeerId.FromBytes(bytes);
        }
        catch (FormatException)
        {
            return null;
        }
    }

    /// <summary>
    /// Orders a peer's addresses for a receiver that reads only the first <paramref name="max"/>. Without this ordering, a machine's many interface
    /// addresses could displace its relay addresses. Behind NAT, only the relay addresses work.
    /// </summary>
    public static IReadOnlyList<Multiaddr> Prioritize(IReadOnlyList<Multiaddr> addresses, int max) =>
        addresses.Count <= max ? addresses : [.. AddressRanking.Diversify(addresses)];

    private static Multiaddr? ReadAddress(ReadOnlySpan<byte> bytes, PeerId owner)
    {
        try
        {
            var address = Multiaddr.FromBytesIfSupported(bytes, out _);
            if (address?.PeerId is null)
            {
                return address;
            }

            if (address.PeerId == owner)
            {
                return address.WithoutPeer();
            }

            return null;
        }
        catch (FormatException)
        {
            return null;
        }
    }
}
