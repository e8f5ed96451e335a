using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Rendezvous;

namespace Hyperspace.Actors.Access;

/// <summary>
/// Finds specific peers through the public DHT. The methods have no effect unless this peer joins the network. Available only in the peer's leader process.
/// This type is thread-safe.
/// </summary>
public interface IRendezvous
{
    /// <summary>Replaces the topics of this peer's circles. Earlier topics have priority.</summary>
    void SetCircleTopics(IReadOnlyList<RendezvousTopic> topics);

    /// <summary>
    /// Tries to connect to a peer at the given addresses and, if they do not work, at the addresses that it announced under a secret. The task does not fail if
    /// the peer is not found, because the caller's next request reports the cause.
    /// </summary>
    Task ConnectAsync(PeerAddresses peer, ReadOnlyMemory<byte> secret);

    /// <summary>Waits a few seconds at most for an address that distant peers can dial. A peer behind NAT gets one shortly after it starts.</summary>
    Task WaitForAddressAsync();
}
