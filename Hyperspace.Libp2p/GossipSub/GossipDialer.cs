using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Dials the peers that the router asks for. A request beyond the limit of concurrent dials is dropped.</summary>
internal sealed class GossipDialer(ISwitch network, GossipSubOptions options, CancellationToken stopping)
{
    private const int MaxDialsPerPeer = 4;

    private readonly SemaphoreSlim _connects = new(GossipSubLimits.MaxConcurrentConnects);

    /// <summary>
    /// Connects to a peer that is either configured as a direct peer or suggested in a PRUNE message (peer exchange). A suggestion can include a peer record.
    /// Its addresses are used only if the suggested peer signed the record.
    /// </summary>
    public async Task ConnectAsync(PeerId peer, byte[]? signedRecord)
    {
        // Yield immediately, because the caller holds the router's lock.
        await Task.Yield();
        if (!_connects.Wait(0))
        {
            return;
        }

        try
        {
            if (signedRecord is not null && IdentifyMessage.ReadRecord(signedRecord, peer) is { } addresses)
            {
                network.AddAddresses(peer, addresses);
            }

            using var timeout = new CancellationTokenSource(options.ConnectTimeout, options.TimeProvider);
            using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, stopping);
            foreach (var address in (network.Find(peer)?.Addresses ?? []).Take(MaxDialsPerPeer))
            {
                if (await DialAsync(address.WithPeer(peer), linked.Token).ConfigureAwait(false))
                {
                    return;
                }
            }
        }
        catch (OperationCanceledException)
        {
            options.Logger?.LogDebug("Connection to GossipSub peer {Peer} timed out", peer);
        }
        finally
        {
            _connects.Release();
        }
    }

    private async Task<bool> DialAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        try
        {
            await network.DialLearnedAsync(address, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            options.Logger?.LogDebug("Failed to dial {Address}: {Reason}", address, e.Message);
            return false;
        }
    }
}
