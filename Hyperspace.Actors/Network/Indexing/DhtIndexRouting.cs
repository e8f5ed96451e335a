using System.Net;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>Takes the index peers from the routing table of the Hyperspace DHT.</summary>
/// <param name="dht">The DHT.</param>
/// <param name="network">The switch.</param>
/// <param name="directory">The directory, or null if every peer is a stranger.</param>
/// <param name="isEnabled">
/// Whether this peer uses the public index. If false, no index peers are returned, so no records or keys are sent to other peers.
/// </param>
internal sealed class DhtIndexRouting(KademliaService dht, ISwitch network, IPeerDirectory? directory, bool isEnabled) : IIndexRouting
{
    private const int MaxAddresses = 4;

    public bool IsEnabled => isEnabled;

    public PeerId Self => network.LocalPeer;

    public bool IsServer => isEnabled && dht.Mode == KademliaMode.Server;

    public IEnumerable<PeerId> Neighbors => isEnabled ? network.ConnectedPeers.Union(network.LimitedPeers) : [];

    public IReadOnlyList<PeerId> GetClosestServers(IndexKey key, int count) => isEnabled ? dht.GetClosestServers(key.Value, count) : [];

    public bool IsUnresponsive(PeerId peer) => network.IsUnresponsive(peer);

    /// <summary>Removes a peer that could not be dialed from the routing table.</summary>
    public void Forget(PeerId peer) => dht.RemoveUnreachable(peer);

    /// <summary>
    /// Returns a caller's public address block, or its peer ID if it has no public address. Limits apply per block, because new peer IDs cost nothing to
    /// create.
    /// </summary>
    public object GetSource(PeerId caller) =>
        network.GetDistance(caller) == AddressScope.Public && network.GetRemoteIps(caller) is [var ip, ..] ? GetBlock(ip) : caller;

    /// <summary>Returns whether a caller is neither trusted nor on a local network.</summary>
    public bool IsPublicStranger(PeerId caller) => network.GetDistance(caller) == AddressScope.Public && !IsTrusted(caller);

    public IndexPeer? Encode(IndexContact contact, PeerId recipient)
    {
        // A member that is not a server may run in circles mode, and must stay unknown to strangers.
        if (!contact.IsServer && IsMember(contact.Peer) && !IsTrusted(recipient))
        {
            return null;
        }

        var distance = network.GetDistance(recipient);
        var addresses = (network.Find(contact.Peer)?.Addresses ?? []).Where(address => network.IsUsable(address, distance)).Take(MaxAddresses);
        return new IndexPeer
        {
            Id = ByteString.CopyFrom(contact.Peer.Bytes.Span),
            IsServer = contact.IsServer,
            Addresses = { addresses.Select(address => ByteString.CopyFrom(address.Bytes.Span)) },
        };
    }

    public IndexContact? Decode(IndexPeer contact, PeerId sender)
    {
        try
        {
            var peer = PeerId.FromBytes(contact.Id.Span);
            if (peer != Self && contact.Addresses.Count > 0)
            {
                var addresses = contact.Addresses.Take(MaxAddresses).Select(address => Multiaddr.FromBytes(address.Span));
                network.AddAddresses(peer, [.. addresses], network.GetDistance(sender));
            }

            return new IndexContact(peer, contact.IsServer);
        }
        catch (FormatException)
        {
            return null;
        }
    }

    private bool IsTrusted(PeerId peer) => directory is not null && directory.IsTrusted(peer.ToString());

    private bool IsMember(PeerId peer) => directory?.GetRelation(peer.ToString()) == PeerRelation.Member;

    // The first 24 bits of an IPv4 address, or the first 48 bits of an IPv6 address.
    private static string GetBlock(IPAddress ip)
    {
        var bytes = (ip.IsIPv4MappedToIPv6 ? ip.MapToIPv4() : ip).GetAddressBytes();
        return Convert.ToHexString(bytes, 0, bytes.Length == 4 ? 3 : 6);
    }
}
