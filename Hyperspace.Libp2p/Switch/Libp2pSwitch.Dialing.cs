using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Switch;

/// <content>Dials peers. Reuses existing connections and deduplicates concurrent dials.</content>
public sealed partial class Libp2pSwitch
{
    private readonly Dictionary<string, Task<PeerConnection>> _dials = [];

    /// <inheritdoc/>
    public Task<PeerId> DialAsync(Multiaddr address, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        TrustIfSupplied(address.WithoutPeer(), address.PeerId);
        return DialLearnedAsync(address, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task<PeerId> DialLearnedAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(address);
        var expected = address.PeerId;
        var target = address.WithoutPeer();
        if (expected == LocalPeer)
        {
            throw new IOException($"Cannot dial self: {address} is this peer.");
        }

        // An existing limited connection does not prevent dialing a direct connection.
        if (
            (expected is null ? _connections.FindOutbound(target) : _connections.SelectBest(expected, allowLimited: target.IsRelayed)) is { } existing
            && await IsResponsiveAsync(existing, cancellationToken).ConfigureAwait(false)
        )
        {
            return existing.RemotePeer;
        }

        var connection = await ShareDialAsync($"{target} {expected}", () => ConnectAsync(target, expected), cancellationToken).ConfigureAwait(false);
        return connection.RemotePeer;
    }

    /// <summary>
    /// Returns the existing direct connection to a peer, or dials the given address (without <c>/p2p</c>). The address is dialed even if a relayed
    /// connection exists.
    /// </summary>
    /// <exception cref="IOException">The connection failed, or the remote peer has an unexpected id.</exception>
    internal Task<PeerConnection> DialDirectAsync(Multiaddr address, PeerId peer, CancellationToken cancellationToken) =>
        FindDirectConnection(peer) is { } existing
            ? Task.FromResult(existing)
            : ShareDialAsync($"{address} {peer}", () => ConnectAsync(address, peer), cancellationToken);

    /// <summary>Connects to a peer using its known addresses. Relay addresses are skipped if a relayed connection already exists.</summary>
    private Task<PeerConnection> DialPeerAsync(PeerId peer, CancellationToken cancellationToken) =>
        ShareDialAsync(peer.ToString(), () => ConnectAsync(peer), cancellationToken);

    private async Task<PeerConnection> ConnectAsync(PeerId peer)
    {
        if (_connections.SelectBest(peer) is { HasPendingProbe: false } current)
        {
            return current;
        }

        var relayed = _connections.SelectBest(peer, allowLimited: true) is { HasPendingProbe: false };
        var addresses = (_store.Find(peer)?.Addresses ?? []).Where(a => !relayed || !a.IsRelayed).ToArray();
        if (relayed && addresses.Length == 0)
        {
            throw new IOException($"Peer {peer} is reachable only through a relay.");
        }

        _responsiveness.OnDialStarted(peer, addresses.All(PublicAddress.IsLoopback), addresses.Any(a => a.IsRelayed));
        try
        {
            return AddDialedConnection(await _dialer.DialAnyAsync(peer, addresses).ConfigureAwait(false));
        }
        catch (IOException e)
        {
            // The peer may have dialed this peer at the same time.
            if (_connections.SelectBest(peer) is { } inbound)
            {
                return inbound;
            }

            if (addresses.Any(a => _dialer.Failures.Find(a)?.Kind == DialFailureKind.TimedOut))
            {
                _responsiveness.OnTimedOut(peer);
            }

            _peerLog.OnUnreachable(_store.Find(peer) ?? new PeerRecord(peer, [], [], null), e.Message);
            throw;
        }
        finally
        {
            _responsiveness.OnDialEnded(peer);
        }
    }

    private async Task<PeerConnection> ConnectAsync(Multiaddr address, PeerId? expected) =>
        DnsAddr.Is(address)
            ? await ConnectDnsAddrAsync(address, expected).ConfigureAwait(false)
            : AddDialedConnection(await _dialer.DialAsync(address, expected, _stopped).ConfigureAwait(false));

    private PeerConnection AddDialedConnection(UpgradedConnection dialed)
    {
        _store.Confirm(dialed.RemotePeer, dialed.RemoteAddress);
        return AddConnection(dialed);
    }

    private ITransport? FindDialTransport(Multiaddr address) => Array.Find(_transports, t => t.CanDial(address));

    /// <summary>Runs a dial, or joins a dial with the same key that is already in progress. If one caller cancels, the shared dial continues.</summary>
    private async Task<PeerConnection> ShareDialAsync(string key, Func<Task<PeerConnection>> dial, CancellationToken cancellationToken)
    {
        Task<PeerConnection>? shared;
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_disposed != 0, this);

            // Do not reuse a completed dial, because its connection may have closed since.
            if (!_dials.TryGetValue(key, out shared) || shared.IsCompleted)
            {
                shared = Task.Run(dial, CancellationToken.None);
                _dials[key] = shared;
                _tasks.Run(() => RemoveCompletedDialAsync(key, shared));
            }
        }

        try
        {
            return await shared.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException("The switch is shutting down.", e);
        }
    }

    private async Task RemoveCompletedDialAsync(string key, Task dial)
    {
        await dial.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            if (_dials.TryGetValue(key, out var current) && current == dial)
            {
                _dials.Remove(key);
            }
        }
    }
}
