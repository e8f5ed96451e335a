using Hyperspace.Libp2p;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Waits until the switch has reported a newly connected peer to its observers.</summary>
internal sealed class IdentifyWaiter(PeerId expected) : ISwitchObserver
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(5);

    private readonly TaskCompletionSource _reported = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Returns when the peer is identified, or after five seconds. A peer that never answers Identify is still connected.</summary>
    public static async Task WaitAsync(ISwitch network, PeerId peer, TimeProvider time)
    {
        var waiter = new IdentifyWaiter(peer);
        using var observation = network.Observe(waiter);

        // A new observer is not told about the relayed peers that are already identified.
        if (!network.LimitedPeers.Contains(peer) || network.Find(peer) is not { Protocols.Count: > 0 })
        {
            await waiter._reported.Task.WaitAsync(MaxWait, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public void PeerIdentified(PeerRecord peer)
    {
        if (peer.Peer == expected)
        {
            _reported.TrySetResult();
        }
    }

    public void LimitedPeerIdentified(PeerRecord peer) => PeerIdentified(peer);

    public void PeerDisconnected(PeerId peer) { }
}
