using Hyperspace.Libp2p.ContentRouting;

namespace Hyperspace.Libp2p.Switch;

/// <content>Connects to peers for services that have their own retry schedule.</content>
public sealed partial class Libp2pSwitch
{
    /// <summary>
    /// Connects to a peer at the given addresses or its other known addresses, without waiting for the dial backoff. Any existing connection is sufficient,
    /// including a limited relay connection. Returns the peer's id.
    /// </summary>
    /// <exception cref="IOException">The peer is unreachable.</exception>
    public async Task<PeerId> ConnectAsync(PeerAddresses peer, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(peer);
        AddAddresses(peer.Peer, peer.Addresses);
        if (_connections.SelectBest(peer.Peer, allowLimited: true) is null)
        {
            _dialer.Backoff.RecordSuccess(peer.Peer);
            await DialPeerAsync(peer.Peer, cancellationToken).ConfigureAwait(false);
        }

        return peer.Peer;
    }

    /// <summary>Returns whether a peer has a protection tag.</summary>
    internal bool IsProtected(PeerId peer) => _tags.Get(peer).Protected;
}
