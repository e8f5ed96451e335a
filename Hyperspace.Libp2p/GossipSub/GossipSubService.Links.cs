using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

public sealed partial class GossipSubService
{
    private const int MaxDialsPerPeer = 4;
    private const int MinBacklogBytes = 16 << 10;

    /// <summary>The number of connected peers with which gossip is postponed.</summary>
    internal int DeferredPeers
    {
        get
        {
            lock (_gate)
            {
                return _deferred.Count;
            }
        }
    }

    private void AddPeerIfSupported(PeerRecord peer)
    {
        foreach (var protocol in GossipSubProtocol.Ids)
        {
            if (peer.Protocols.Contains(protocol))
            {
                if (!TryDefer(peer.Peer))
                {
                    AddPeer(peer.Peer, GossipSubProtocol.GetVersion(protocol)!.Value);
                }

                return;
            }
        }
    }

    /// <summary>
    /// Postpones gossip with a peer whose connection is probably short-lived, if there are enough other gossip peers. Returns whether gossip was postponed.
    /// The remote peer can still start gossip.
    /// </summary>
    private bool TryDefer(PeerId peer)
    {
        var isTransient = _network.IsTransient(peer);
        lock (_gate)
        {
            var defers = isTransient && _links.Count >= GossipSubLimits.MaxEagerPeers && !_links.ContainsKey(peer);
            if (defers)
            {
                _deferred.Add(peer);
            }
            else
            {
                _deferred.Remove(peer);
            }

            Wake();
            return defers;
        }
    }

    private void AddDeferredPeers()
    {
        PeerId[] deferred;
        lock (_gate)
        {
            deferred = [.. _deferred];
            _deferred.Clear();
        }

        var connected = deferred.Where(peer => _network.ConnectedPeers.Contains(peer));
        foreach (var peer in connected.Select(_network.Find).OfType<PeerRecord>())
        {
            AddPeerIfSupported(peer);
        }
    }

    private void AddPeer(PeerId peer, GossipSubVersion version)
    {
        var outbound = _network.HasDialed(peer);
        var addresses = _network.GetRemoteIps(peer);
        lock (_gate)
        {
            if (_disposed != 0 || _links.ContainsKey(peer))
            {
                return;
            }

            var link = new PeerLink(_network, peer, _options, OnStreamReopened, l => RemovePeer(l.Peer, l), count => Interlocked.Add(ref _bytesOut, count));
            _links[peer] = link;
            _router.AddPeer(peer, version, outbound, _effects);
            _router.SetAddresses(peer, addresses);
            Dispatch(null);
            link.Start();
        }
    }

    private void RemovePeer(PeerId peer, PeerLink? expectedLink)
    {
        PeerLink? link;
        lock (_gate)
        {
            if (!_links.TryGetValue(peer, out link) || (expectedLink is not null && link != expectedLink))
            {
                return;
            }

            _links.Remove(peer);
            Interlocked.Add(ref _dropped, link.Queue.Dropped);
            var now = Wake();
            _router.RemovePeer(peer, now);
        }

        _ = link.StopAsync();
    }

    private void OnStreamReopened(PeerLink link)
    {
        lock (_gate)
        {
            _router.OnStreamReopened(link.Peer, _effects);
            Dispatch(null);
        }
    }

    /// <summary>
    /// Connects to a peer that is either configured as a direct peer or suggested in a PRUNE message (peer exchange). A suggestion can include a peer record.
    /// Its addresses are used only if the suggested peer signed the record.
    /// </summary>
    private async Task ConnectAsync(PeerId peer, byte[]? signedRecord)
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
                _network.AddAddresses(peer, addresses);
            }

            using var timeout = new CancellationTokenSource(_options.ConnectTimeout, _options.TimeProvider);
            using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, _stop.Token);
            foreach (var address in (_network.Find(peer)?.Addresses ?? []).Take(MaxDialsPerPeer))
            {
                if (await DialAsync(address.WithPeer(peer), linked.Token).ConfigureAwait(false))
                {
                    return;
                }
            }
        }
        catch (OperationCanceledException)
        {
            _options.Logger?.LogDebug("Connection to GossipSub peer {Peer} timed out", peer);
        }
        finally
        {
            _connects.Release();
        }
    }

    // The record of a nearby peer lists its private addresses, which must not reach distant peers.
    private byte[]? GetForwardableRecord(PeerId peer) => _network.GetDistance(peer) >= _network.NetworkScope ? _network.Find(peer)?.SignedRecord : null;

    private async Task<bool> DialAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        try
        {
            await _network.DialLearnedAsync(address, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            _options.Logger?.LogDebug("Failed to dial {Address}: {Reason}", address, e.Message);
            return false;
        }
    }

    /// <summary>
    /// Checks whether a publisher must slow down. It must wait only if every recipient of the pending messages has a congested send queue. Returns a task that
    /// completes when one of the queues has room again, or null if there is no need to wait.
    /// </summary>
    private Task? GetBackpressureTask()
    {
        List<OutboundQueue>? congested = null;
        foreach (var effect in _effects)
        {
            if (effect.Kind == GossipEffectKind.SendMessage && _links.TryGetValue(effect.Peer, out var link))
            {
                if (!link.Queue.IsCongested)
                {
                    return null;
                }

                congested ??= [];
                congested.Add(link.Queue);
            }
        }

        return congested is null ? null : Task.WhenAny(congested.ConvertAll(q => q.WaitForCapacityAsync()));
    }

    /// <summary>
    /// Performs the actions that the router requested. Local deliveries and validations are not run here, but are added to <paramref name="inbox"/>. The caller
    /// must hold the lock.
    /// </summary>
    private void Dispatch(List<GossipEffect>? inbox)
    {
        foreach (var effect in _effects)
        {
            switch (effect.Kind)
            {
                case GossipEffectKind.SendMessage or GossipEffectKind.SendControl when IsStrangerQueueFull(effect.Peer):
                    Interlocked.Increment(ref _dropped);
                    break;
                case GossipEffectKind.SendMessage when _links.TryGetValue(effect.Peer, out var link):
                    link.Queue.Enqueue(effect.Message!);
                    Count(_options.GetTrafficLabel(effect.Message!.Topic), effect.Message.Encoded.Length, 0);
                    break;
                case GossipEffectKind.SendControl when _links.TryGetValue(effect.Peer, out var link):
                    var rpc = effect.Control!;
                    var gossip = rpc.Subscriptions is null && rpc.Graft is null && rpc.Prune is null;
                    foreach (var frame in GossipRpcCodec.EncodeControl(rpc, _options.MaxControlRpcSize))
                    {
                        link.Queue.Enqueue(frame, gossip);
                        Count(ControlLabel, frame.Length, 0);
                    }

                    break;
                case GossipEffectKind.Connect:
                    _ = ConnectAsync(effect.Peer, effect.SignedRecord);
                    break;
                case GossipEffectKind.Deliver or GossipEffectKind.Validate:
                    inbox!.Add(effect);
                    break;
            }
        }

        _effects.Clear();
    }

    // All strangers share the queue limit of one peer. A stranger that keeps up is still served.
    private bool IsStrangerQueueFull(PeerId peer) =>
        _links.GetValueOrDefault(peer)?.Queue.Bytes > MinBacklogBytes
        && _network.IsStranger(peer)
        && _links.Values.Sum(link => _network.IsStranger(link.Peer) ? link.Queue.Bytes : 0) > _options.MaxQueuedBytes;
}
