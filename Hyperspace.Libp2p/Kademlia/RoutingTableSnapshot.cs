using Google.Protobuf;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia.Wire;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>Persists a routing table across restarts, in the <see cref="RoutingTableSnapshot"/> format.</summary>
public interface IRoutingTableStore
{
    /// <summary>
    /// Loads the latest snapshot, or returns null if there is none. Snapshots larger than <see cref="RoutingTableSnapshot.MaxBytes"/> are ignored.
    /// </summary>
    /// <exception cref="IOException">The snapshot cannot be read. The peer starts with an empty table.</exception>
    ValueTask<ReadOnlyMemory<byte>?> LoadAsync(CancellationToken cancellationToken);

    /// <summary>Saves a snapshot atomically.</summary>
    /// <exception cref="IOException">The snapshot cannot be written. The peer continues to run.</exception>
    ValueTask SaveAsync(ReadOnlyMemory<byte> snapshot, CancellationToken cancellationToken);
}

/// <summary>
/// The format in which a routing table is saved. It is a size-limited protobuf message that holds a version, the peers and their addresses. Unrecognized data
/// is decoded as an empty list of peers.
/// </summary>
public static class RoutingTableSnapshot
{
    /// <summary>The maximum size of a snapshot that is read or written, in bytes.</summary>
    public const int MaxBytes = 256 * 1024;

    /// <summary>The maximum number of peers in a snapshot.</summary>
    public const int MaxPeers = 256;

    private const uint Version = 1;
    private const int MaxAddresses = 8;

    /// <summary>Encodes a snapshot of the routing table. If the snapshot would exceed the size limit, peers are dropped from the end of the list.</summary>
    public static byte[] Encode(IEnumerable<PeerAddresses> peers)
    {
        ArgumentNullException.ThrowIfNull(peers);
        var saved = new SavedPeers { Version = Version };
        var size = saved.CalculateSize();
        foreach (var peer in peers.Take(MaxPeers).Select(p => KademliaMessages.ToWire(p with { Addresses = [.. p.Addresses.Take(MaxAddresses)] })))
        {
            // The tag and length add at most four bytes.
            size += peer.CalculateSize() + 4;
            if (size > MaxBytes)
            {
                break;
            }

            saved.Peers.Add(peer);
        }

        return saved.ToByteArray();
    }

    /// <summary>Decodes a snapshot. Returns an empty list if the bytes are corrupt, too large or from another version.</summary>
    public static IReadOnlyList<PeerAddresses> Decode(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Length > MaxBytes)
        {
            return [];
        }

        try
        {
            var saved = SavedPeers.Parser.ParseFrom(bytes.Span);
            return saved.Version == Version ? KademliaMessages.FromWire(saved.Peers, MaxPeers, MaxAddresses) : [];
        }
        catch (InvalidProtocolBufferException)
        {
            return [];
        }
    }
}
