using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Rendezvous;

namespace Hyperspace.Actors.Network.Access;

/// <summary>
/// Finds specific peers through the public DHT. The methods have no effect unless this peer joins the network. Available only in the peer's leader process.
/// This type is thread-safe.
/// </summary>
public interface IRendezvous
{
    /// <summary>Replaces the topics of this peer's circles. Earlier topics have priority.</summary>
    void SetCircleTopics(IReadOnlyList<RendezvousTopic> topics);

    /// <summary>
    /// Tries to connect to a peer at the given addresses. If that fails, looks up the addresses that the peer announced under the secret. The task succeeds
    /// even if the peer is not found, because the caller's next request reports the error.
    /// </summary>
    Task ConnectAsync(PeerAddresses peer, ReadOnlyMemory<byte> secret);

    /// <summary>Returns the peers that are announced under a secret, and adds their addresses to the switch. Returns none if the lookup times out.</summary>
    Task<IReadOnlyList<PeerAddresses>> ListAsync(ReadOnlyMemory<byte> secret);

    /// <summary>
    /// Waits up to a few seconds until this peer has an address that remote peers can dial. A peer behind NAT gets such an address shortly after it starts.
    /// </summary>
    Task WaitForAddressAsync();
}
