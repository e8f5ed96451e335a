using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Connects to peers. Reuses existing connections, deduplicates concurrent dials and resolves <c>/dnsaddr</c> names.</summary>
internal sealed class PeerDialer(Libp2pSwitch host, SwitchOptions options, HostResolver hosts, PeerConnectionLogger peerLog)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Task<PeerConnection>> _dials = [];

    private TxtLookup LookUpTxt => options.LookUpTxt ?? ((name, token) => SystemDns.LookUpTxtAsync(name, options.TimeProvider, token));

    public async Task<PeerId> DialLearnedAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(address);
        var expected = address.PeerId;
        var target = address.WithoutPeer();
        if (expected == host.LocalPeer)
        {
            throw new IOException($"Cannot dial self: {address} is this peer.");
        }

        // An existing limited connection does not prevent dialing a direct connection.
        var existing = expected is null ? host.Table.FindOutbound(target) : host.Table.SelectBest(expected, allowLimited: target.IsRelayed);
        if (existing is not null && await host.Liveness.IsResponsiveAsync(existing, cancellationToken).ConfigureAwait(false))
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
    public Task<PeerConnection> DialDirectAsync(Multiaddr address, PeerId peer, CancellationToken cancellationToken) =>
        host.FindDirectConnection(peer) is { } existing
            ? Task.FromResult(existing)
            : ShareDialAsync($"{address} {peer}", () => ConnectAsync(address, peer), cancellationToken);

    /// <summary>Connects to a peer using its known addresses. Relay addresses are skipped if a relayed connection already exists.</summary>
    public Task<PeerConnection> DialPeerAsync(PeerId peer, CancellationToken cancellationToken) =>
        ShareDialAsync(peer.ToString(), () => ConnectAsync(peer), cancellationToken);

    private async Task<PeerConnection> ConnectAsync(PeerId peer)
    {
        if (host.Table.SelectBest(peer) is { Liveness.HasPendingProbe: false } current)
        {
            return current;
        }

        var relayed = host.Table.SelectBest(peer, allowLimited: true) is { Liveness.HasPendingProbe: false };
        var addresses = (host.Store.Find(peer)?.Addresses ?? []).Where(a => !relayed || !a.IsRelayed).ToArray();
        if (relayed && addresses.Length == 0)
        {
            throw new IOException($"Peer {peer} is reachable only through a relay.");
        }

        host.Responsiveness.OnDialStarted(peer, addresses.All(PublicAddress.IsLoopback), addresses.Any(a => a.IsRelayed));
        try
        {
            return AddDialedConnection(await host.Dialer.DialAnyAsync(peer, addresses).ConfigureAwait(false));
        }
        catch (IOException e)
        {
            // The peer may have dialed this peer at the same time.
            if (host.Table.SelectBest(peer) is { } inbound)
            {
                return inbound;
            }

            if (addresses.Any(a => host.Dialer.Failures.Find(a)?.Kind == DialFailureKind.TimedOut))
            {
                host.Responsiveness.OnTimedOut(peer);
            }

            peerLog.OnUnreachable(host.Store.Find(peer) ?? new PeerRecord(peer, [], [], null), e.Message);
            throw;
        }
        finally
        {
            host.Responsiveness.OnDialEnded(peer);
        }
    }

    private async Task<PeerConnection> ConnectAsync(Multiaddr address, PeerId? expected)
    {
        if (DnsAddr.Is(address))
        {
            return await ConnectDnsAddrAsync(address, expected).ConfigureAwait(false);
        }

        var dialed = await host.Dialer.DialAsync(address, expected, host.Stopped).ConfigureAwait(false);
        return AddDialedConnection(dialed);
    }

    public PeerConnection AddDialedConnection(UpgradedConnection dialed)
    {
        host.Store.Confirm(dialed.RemotePeer, dialed.RemoteAddress);
        return host.AddConnection(dialed);
    }

    /// <summary>Runs a dial, or joins a dial with the same key that is already in progress. If one caller cancels, the shared dial continues.</summary>
    public async Task<PeerConnection> ShareDialAsync(string key, Func<Task<PeerConnection>> dial, CancellationToken cancellationToken)
    {
        Task<PeerConnection>? shared;
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(host.IsDisposed, host);

            // Do not reuse a completed dial, because its connection may have closed since.
            foreach (var other in _dials.Where(other => other.Value.IsCompleted).ToList())
            {
                _dials.Remove(other.Key);
            }

            if (!_dials.TryGetValue(key, out shared))
            {
                shared = Task.Run(dial, CancellationToken.None);
                _dials[key] = shared;
                Task started = shared;
                host.Tasks.Run(async () => await started.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing));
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

    public async Task RedialAsync(PeerId peer)
    {
        try
        {
            await DialPeerAsync(peer, host.Stopped).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            host.Logger.LogDebug("Failed to redial unresponsive peer {Peer}: {Reason}", peer, e.Message);
        }
    }

    /// <summary>
    /// Dials a peer for a call, which waits only until the peer counts as lost. If the connection has just failed, also accepts one from the automatic redial
    /// or from the remote peer. A peer behind a relay gets the full time, because it may be moving to another relay.
    /// </summary>
    public async Task<PeerConnection> DialOrRecoverAsync(PeerId peer, CancellationToken cancellationToken)
    {
        var dial = DialPeerAsync(peer, cancellationToken);

        // Observe the failure of a dial that this method stops waiting for.
        _ = dial.ContinueWith(static failed => failed.Exception, CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        var timeout = host.Responsiveness.GetRoundTrip(peer) is { } roundTrip ? PeerResponsiveness.GetLostTimeout(roundTrip) : TimeSpan.MaxValue;
        for (var waited = TimeSpan.Zero; MayRecover(peer, dial); waited += PollInterval)
        {
            if (waited >= timeout && !host.IsBehindRelay(peer))
            {
                throw PeerResponsiveness.CreateLostException(peer, waited);
            }

            var poll = Task.Delay(PollInterval, options.TimeProvider, cancellationToken);
            await (dial.IsCompleted ? poll : Task.WhenAny(dial, poll)).ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
            if (host.Table.SelectBest(peer, allowLimited: true) is { } connection)
            {
                return connection;
            }
        }

        return await dial.ConfigureAwait(false);
    }

    private bool MayRecover(PeerId peer, Task<PeerConnection> dial)
    {
        if (!host.Recovery.IsActive)
        {
            return false;
        }

        return !dial.IsCompleted || (dial.IsFaulted && host.Recovery.IsRecovering(peer));
    }

    /// <summary>Expands an address like <see cref="ResolveAsync"/>, without trusting its records. The result can be empty.</summary>
    /// <exception cref="IOException">DNS failed.</exception>
    public async Task<IReadOnlyList<Multiaddr>> ResolveUntrustedAsync(Multiaddr address, CancellationToken cancellationToken) =>
        DnsAddr.Is(address)
            ? await DnsAddr.ResolveAsync(address, LookUpTxt, a => host.FindDialTransport(a) is not null, cancellationToken).ConfigureAwait(false)
            : [address];

    /// <summary>
    /// Expands a <c>/dnsaddr</c> address into the addresses that this switch can dial, each with its peer id. Without <c>/p2p</c>, the result covers all the
    /// peers of the name. Any other address is returned unchanged. The name must come from the user, because its records are trusted.
    /// </summary>
    /// <exception cref="IOException">DNS failed, or the name has no dialable address.</exception>
    public async Task<IReadOnlyList<Multiaddr>> ResolveAsync(Multiaddr address, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        if (!DnsAddr.Is(address))
        {
            return [address];
        }

        var name = address.Components[0].Value;
        IReadOnlyList<Multiaddr> found;
        try
        {
            found = await ResolveUntrustedAsync(address, cancellationToken).ConfigureAwait(false);
        }
        catch (IOException e)
        {
            host.Connectivity.Record(ConnectivityStep.Dns, succeeded: false, $"cannot resolve {name}: {e.Message}");
            throw new HostNotFoundException($"Cannot resolve {address}: {e.Message}. Check this machine's DNS settings.", e);
        }

        foreach (var resolved in found)
        {
            hosts.Trust(resolved, AddressScope.Loopback);
        }

        // A retired name is not a DNS failure while other names resolve.
        if (found.Count > 0 || host.Connectivity.Find(ConnectivityStep.Dns) is not { Succeeded: true })
        {
            var detail = found.Count > 0 ? $"resolved {name}" : $"{name} has no dialable address";
            host.Connectivity.Record(ConnectivityStep.Dns, found.Count > 0, detail);
        }

        if (found.Count > 0)
        {
            return found;
        }

        throw new HostNotFoundException($"Cannot resolve {address}: _dnsaddr.{name} has no matching TXT record with a TCP or WebSocket address.");
    }

    /// <summary>
    /// Resolves a <c>/dnsaddr</c> name and connects to the expected peer. If no peer is expected, connects to the first listed peer that responds.
    /// </summary>
    private async Task<PeerConnection> ConnectDnsAddrAsync(Multiaddr name, PeerId? expected)
    {
        try
        {
            var addresses = await ResolveAsync(expected is null ? name : name.WithPeer(expected), host.Stopped).ConfigureAwait(false);
            var connection = addresses.Select(a => host.Table.SelectBest(a.PeerId!)).FirstOrDefault(c => c is { Liveness.HasPendingProbe: false });
            if (connection is null)
            {
                var dialed = await host.Dialer.DialFirstAsync(addresses).ConfigureAwait(false);
                connection = AddDialedConnection(dialed);
            }

            host.Dialer.Failures.RecordSuccess(name);
            return connection;
        }
        catch (IOException e)
        {
            host.Dialer.Failures.RecordFailure(name, e);
            throw;
        }
    }
}
