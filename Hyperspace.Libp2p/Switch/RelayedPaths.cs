using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Relay.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Keeps relayed connections supplied with circuits, looks for relays without limits, and retires replaced connections.</summary>
internal sealed class RelayedPaths(Libp2pSwitch host, SwitchOptions options, SwitchObservers observers)
{
    // A circuit is replaced after this fraction of its time limit.
    private const double RenewalFraction = 0.75;

    // Each failed dial lengthens the delay by RetryDelay, up to this many times.
    private const int MaxBusyBackoffSteps = 2;
    private const int MaxIdleBackoffSteps = 20;

    // A relay's limits depend on its budget and its circles, so a relay that was limited is tried again later.
    private static readonly TimeSpan LimitedRelayRetryInterval = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private readonly BoundedDictionary<(PeerId Peer, PeerId? Relay), long> _limitedRelays = new(options.MaxConnections);

    /// <summary>Starts a new connection's chain of circuits, if it has one.</summary>
    public void Start(PeerConnection connection, UpgradedConnection circuit)
    {
        RecordLimitedRelay(connection);
        connection.Chain?.Add(circuit, ChainFrameKind.Open);
        if (connection is { Chain: { } chain, Inbound: false })
        {
            host.Tasks.Run(() => SupplyCircuitsAsync(connection, chain, circuit.Limit));
        }
    }

    /// <summary>Takes ownership of an inbound circuit that continues a connection of its authenticated peer. Returns false for a new connection.</summary>
    public bool TryContinue(UpgradedConnection circuit)
    {
        if (circuit.FirstFrame is not { Kind: not ChainFrameKind.Open } first)
        {
            return false;
        }

        if (host.GetConnections(circuit.RemotePeer).FirstOrDefault(c => c.Inbound && c.Chain?.Id == first.Id) is { } connection)
        {
            Continue(connection, circuit, first.Kind);
        }
        else
        {
            // This peer may have restarted. Closing the chain stops the dialer's attempts.
            using var unknown = new CircuitChain(first.Id, options.TimeProvider);
            unknown.Add(circuit, first.Kind);
        }

        return true;
    }

    /// <summary>Retires a connection if another one has replaced it.</summary>
    public void MaintainPath(PeerConnection connection)
    {
        if (!connection.IsUsable)
        {
            host.Tasks.Run(connection.CloseIfDrainedAsync);
            return;
        }

        // A new connection starts a ping on the older ones, so a dead connection does not replace its own successor.
        var connections = host.GetConnections(connection.RemotePeer);
        if (connections.Any(c => c is { IsIdentified: true, IsUsable: true, Liveness.HasPendingProbe: false } && c.Replaces(connection)))
        {
            connection.Retire();
        }
    }

    public void OnLimitedIdentified(PeerRecord peer)
    {
        if (host.Table.SelectBest(peer.Peer) is not null)
        {
            return;
        }

        observers.OnLimited(peer);
        if (host.IsNeighbor(peer.Peer))
        {
            host.Tasks.Run(() => DialUnlimitedRelaysAsync(peer.Peer));
        }
    }

    public static PeerId? GetRelay(Multiaddr address) => CircuitAddress.TryParse(address, out var circuit) ? circuit.Relay : null;

    /// <summary>Opens the next circuit whenever the last one fills up, grows old or fails. Only the side that dialed the connection does this.</summary>
    private async Task SupplyCircuitsAsync(PeerConnection connection, CircuitChain chain, RelayLimit limit)
    {
        var time = options.TimeProvider;
        var closed = connection.ClosedToken;
        while (!closed.IsCancellationRequested)
        {
            var maxAge = limit.Duration.TotalDays is > 0 and < 1 ? limit.Duration * RenewalFraction : Timeout.InfiniteTimeSpan;
            using var age = new TimedCancellation(maxAge, time, closed);
            await chain.WaitForDemandAsync(age.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (age.TimedOut && !IsNeeded(connection))
            {
                connection.Retire();
            }

            limit = await OpenNextCircuitAsync(connection, chain, age, closed).ConfigureAwait(false) ?? limit;
        }
    }

    /// <summary>Dials until a circuit opens, and returns its limit. Returns null if the connection closes first.</summary>
    private async Task<RelayLimit?> OpenNextCircuitAsync(PeerConnection connection, CircuitChain chain, TimedCancellation age, CancellationToken closed)
    {
        // A relay that ends every circuit immediately must not cause a flood of dials.
        for (var failures = chain.WasRejected ? 1 : 0; !closed.IsCancellationRequested; failures++)
        {
            var steps = Math.Min(failures, connection.CarriesRequests ? MaxBusyBackoffSteps : MaxIdleBackoffSteps);
            await Task.Delay(RetryDelay * steps, options.TimeProvider, closed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var isWanted = !closed.IsCancellationRequested && (connection.IsUsable || connection.StreamCount > 0);
            if (isWanted && await TryDialAsync(connection.RemotePeer, SelectRelays(connection, chain, failures)).ConfigureAwait(false) is { } next)
            {
                Continue(connection, next, age.TimedOut || chain.IsStalled || chain.LacksRoom ? ChainFrameKind.Replace : ChainFrameKind.Extend);
                return next.Limit;
            }

            if (chain.IsBroken && !connection.CarriesRequests)
            {
                connection.AbortAsDead();
            }
        }

        return null;
    }

    private Multiaddr[] SelectRelays(PeerConnection connection, CircuitChain chain, int failures)
    {
        var all = GetRelayAddresses(connection.RemotePeer).ToList();
        var others = all.FindAll(address => GetRelay(address) != GetRelay(connection.RemoteAddress));
        if ((chain.IsControlOnly || chain.LacksRoom) && failures == 0 && others.Count > 0)
        {
            return [.. others];
        }

        return failures > 0 || chain.IsBroken || chain.IsStalled ? [.. all.Union([connection.RemoteAddress])] : [connection.RemoteAddress];
    }

    private async Task<UpgradedConnection?> TryDialAsync(PeerId peer, Multiaddr[] addresses)
    {
        try
        {
            // The caller's schedule replaces the backoff.
            host.Dialer.Backoff.RecordSuccess(peer);
            var circuit = await host.Dialer.DialAnyAsync(peer, addresses).ConfigureAwait(false);
            if (circuit.IsChained)
            {
                return circuit;
            }

            Dialer.Discard(circuit);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            host.Logger.LogDebug("Failed to open another circuit to {Peer}: {Reason}", peer, e.Message);
        }

        return null;
    }

    private void Continue(PeerConnection connection, UpgradedConnection circuit, ChainFrameKind kind)
    {
        var peer = connection.RemotePeer;
        var hasOtherLimits = connection.Limited != circuit.Limit.IsLimited;
        connection.RemoteAddress = circuit.RemoteAddress;
        connection.Limited = circuit.Limit.IsLimited;
        connection.Chain!.Add(circuit, kind);
        host.Traffic.CountHandshake(circuit.Inbound);
        RecordLimitedRelay(connection);
        host.Logger.LogDebug("Continuing the connection with {Peer} at {Address}: {Kind}", peer, circuit.RemoteAddress, kind);
        if (hasOtherLimits)
        {
            // Gossip stops when a relay's budget is spent, and resumes when the budget is renewed.
            host.Table.Refresh(peer);
            observers.Refresh(peer, "its relay now carries only calls");
            observers.OnIdentified(host.Store.GetOrAdd(peer), host.Table.GetEpoch(peer), changed: false);
            connection.RequestMove();
        }

        if (hasOtherLimits || kind == ChainFrameKind.Replace)
        {
            OnLimitedIdentified(host.Store.GetOrAdd(peer));
        }
    }

    private bool IsNeeded(PeerConnection connection) =>
        host.IsNeighbor(connection.RemotePeer) && (host.IsProtected(connection.RemotePeer) || connection.Traffic.IsProviderInUse || HasFewNeighbors());

    private bool HasFewNeighbors() => host.ConnectedPeers.Concat(host.LimitedPeers).Count(host.IsNeighbor) <= SwitchLimits.MaxRenewedPeers;

    /// <summary>Opens circuits through the peer's other relays until one of them has no limits.</summary>
    private async Task DialUnlimitedRelaysAsync(PeerId peer)
    {
        try
        {
            for (var i = 0; i < SwitchLimits.MaxRelaysPerUpgrade && host.Table.SelectBest(peer) is null; i++)
            {
                Multiaddr[] untried = [.. GetRelayAddresses(peer).Where(address => !IsKnownAsLimited(peer, address))];
                if (untried.Length == 0)
                {
                    return;
                }

                await host
                    .Dials.ShareDialAsync(
                        $"upgrade {peer}",
                        async () => host.Dials.AddDialedConnection(await host.Dialer.DialAnyAsync(peer, untried).ConfigureAwait(false)),
                        host.Stopped
                    )
                    .ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            host.Logger.LogDebug("Failed to reach {Peer} through another relay: {Reason}", peer, e.Message);
        }
    }

    private IEnumerable<Multiaddr> GetRelayAddresses(PeerId peer) => (host.Store.Find(peer)?.Addresses ?? []).Where(address => address.IsRelayed);

    private bool IsKnownAsLimited(PeerId peer, Multiaddr address)
    {
        lock (_gate)
        {
            return _limitedRelays.TryGetValue((peer, GetRelay(address)), out var at) && options.TimeProvider.GetElapsedTime(at) < LimitedRelayRetryInterval;
        }
    }

    private void RecordLimitedRelay(PeerConnection circuit)
    {
        if (!circuit.Limited || GetRelay(circuit.RemoteAddress) is not { } relay)
        {
            return;
        }

        lock (_gate)
        {
            _limitedRelays[(circuit.RemotePeer, relay)] = options.TimeProvider.GetTimestamp();
        }
    }
}
