using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Creates outbound connections, with a limit on concurrent dials and a timeout for each address. A peer's addresses are dialed in parallel, and the first
/// successful connection is used. After a dial fails, its address is skipped for a backoff period.
/// </summary>
/// <param name="options">The switch options.</param>
/// <param name="transportFor">Returns the transport that can dial an address, or null.</param>
/// <param name="upgrader">Upgrades dialed connections.</param>
/// <param name="mayPunch">Returns whether a hole punch with a peer may follow.</param>
/// <param name="isOwnAddress">Returns whether this peer itself listens at an address.</param>
/// <param name="stopped">A token that is canceled when the switch shuts down.</param>
internal sealed class Dialer(
    SwitchOptions options,
    Func<Multiaddr, ITransport?> transportFor,
    ConnectionUpgrader upgrader,
    Func<PeerId, bool> mayPunch,
    Func<Multiaddr, bool> isOwnAddress,
    CancellationToken stopped
) : IDisposable
{
    private readonly SemaphoreSlim _slots = new(options.MaxDials);
    private readonly SemaphoreSlim _trustedSlots = new(options.MaxDials);

    /// <summary>The backoff state of recently failed addresses. The switch clears a peer's backoff when it adds a connection to that peer.</summary>
    public DialBackoffTable Backoff { get; } =
        new(options.DialBackoff, options.MaxDialBackoff, options.MaxKnownPeers, options.TimeProvider, Random.Shared.NextDouble);

    /// <summary>The latest failure of each address that is currently failing.</summary>
    public DialFailureCache Failures { get; } = new(SwitchLimits.MaxDialFailures, options.TimeProvider);

    /// <summary>Dials one address immediately, ignoring any backoff.</summary>
    /// <exception cref="IOException">The connection failed, or the remote peer has an unexpected id.</exception>
    public async Task<UpgradedConnection> DialAsync(Multiaddr address, PeerId? expected, CancellationToken cancellationToken)
    {
        // Strangers can cause dials to addresses that never respond.
        var isTrusted = expected is not null && options.IsTrusted is not null && options.IsTrusted(expected);
        var slots = isTrusted ? _trustedSlots : _slots;
        try
        {
            using var timeout = new TimedCancellation(options.ConnectTimeout, options.TimeProvider, cancellationToken);
            await slots.WaitAsync(timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"Cannot dial {address}: the maximum of {options.MaxDials} concurrent dials was reached.");
        }

        try
        {
            var dialed = await AttemptAsync(address, expected, cancellationToken).ConfigureAwait(false);
            Failures.RecordSuccess(address);
            return dialed;
        }
        catch (IOException e) when (!cancellationToken.IsCancellationRequested)
        {
            Failures.RecordFailure(address, e);
            if (expected is not null)
            {
                Backoff.RecordFailure(expected, address);
            }

            throw;
        }
        finally
        {
            slots.Release();
        }
    }

    /// <summary>Dials a peer's addresses, skipping any in backoff, and returns the first successful connection.</summary>
    /// <exception cref="IOException">No dial to the peer succeeded.</exception>
    public async Task<UpgradedConnection> DialAnyAsync(PeerId peer, IEnumerable<Multiaddr> addresses)
    {
        var known = DialOrder.Sort(addresses.Where(a => transportFor(a) is not null), options.Proxy).ToArray();

        if (known.Length == 0)
        {
            throw new IOException($"No dialable address is known for {peer}. Dial the peer by address first.");
        }

        var ready = known.Where(a => Backoff.GetRemainingDelay(peer, a) == TimeSpan.Zero).Take(SwitchLimits.MaxAddressesPerDial).ToArray();
        if (ready.Length == 0)
        {
            var delay = known.Min(address => Backoff.GetRemainingDelay(peer, address));
            throw new IOException($"A recent dial to {peer} failed. The next attempt is allowed in {delay.TotalSeconds:0.#} s.");
        }

        try
        {
            return await RaceAsync(ready, peer).ConfigureAwait(false);
        }
        catch (IOException e)
        {
            throw new IOException($"Failed to dial {peer}: {e.Message}", e);
        }
    }

    /// <summary>Dials addresses that each end with a peer id, ignoring any backoff, and returns the first successful connection.</summary>
    /// <exception cref="IOException">No dial succeeded.</exception>
    public Task<UpgradedConnection> DialFirstAsync(IEnumerable<Multiaddr> addresses) =>
        RaceAsync(DialOrder.Sort(addresses, options.Proxy).Take(SwitchLimits.MaxAddressesPerDial), null);

    private Task<UpgradedConnection> RaceAsync(IEnumerable<Multiaddr> addresses, PeerId? peer)
    {
        return StaggeredRace.RunAsync([.. addresses.Select(CreateAttempt)], options.DialStagger, options.TimeProvider, Discard, stopped);

        Func<CancellationToken, Task<UpgradedConnection>> CreateAttempt(Multiaddr address) =>
            token => DialAsync(address.WithoutPeer(), peer ?? address.PeerId, token);
    }

    /// <summary>Closes a connection that is not needed.</summary>
    public static void Discard(UpgradedConnection upgraded)
    {
        upgraded.Transport.Dispose();
        upgraded.Channel.Dispose();
    }

    public void Dispose()
    {
        _slots.Dispose();
        _trustedSlots.Dispose();
    }

    private async Task<UpgradedConnection> AttemptAsync(Multiaddr address, PeerId? expected, CancellationToken cancellationToken)
    {
        // Peers on different machines often have the same loopback or private address and port.
        if (expected is not null && isOwnAddress(address))
        {
            throw new IOException($"Cannot dial {expected} at {address}: this peer itself listens at that address.");
        }

        var started = options.TimeProvider.GetTimestamp();
        try
        {
            // Routers remember an unanswered SYN from the listen port, and then drop the packets of a hole punch between the same ports.
            var fromListenPort = Failures.Find(address) is null && (expected is null || !mayPunch(expected));
            var upgraded = await ConnectAsync(address, expected, fromListenPort, cancellationToken).ConfigureAwait(false);
            Libp2pTelemetry.Dials.Record(options.TimeProvider.GetElapsedTime(started).TotalSeconds);
            return upgraded;
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            Libp2pTelemetry.Dials.Record(
                options.TimeProvider.GetElapsedTime(started).TotalSeconds,
                new KeyValuePair<string, object?>(Libp2pTelemetry.ErrorType, Libp2pTelemetry.GetErrorType(e))
            );
            throw;
        }
    }

    private async Task<UpgradedConnection> ConnectAsync(Multiaddr address, PeerId? expected, bool fromListenPort, CancellationToken cancellationToken)
    {
        var transport = transportFor(address)
            ?? throw new IOException(
                $"Cannot dial '{address}': unsupported transport. Use an /ip4, /ip6 or /dns address with /tcp, optionally followed by /ws, /wss or /tls/ws."
            );
        using var timeout = new TimedCancellation(options.ConnectTimeout, options.TimeProvider, cancellationToken);
        RawConnection raw;
        try
        {
            if (transport is TcpTransport tcp)
            {
                raw = await tcp.DialAsync(address, fromListenPort, timeout.Token).ConfigureAwait(false);
            }
            else
            {
                raw = await transport.DialAsync(expected is null ? address : address.WithPeer(expected), timeout.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (timeout.TimedOut && !cancellationToken.IsCancellationRequested)
        {
            throw new DialTimeoutException($"The connection to {address} timed out after {options.ConnectTimeout.TotalSeconds} s.");
        }

        try
        {
            return await upgrader.UpgradeAsync(raw, inbound: false, expected, cancellationToken).ConfigureAwait(false);
        }
        catch (IOException e) when (e is not (DialTimeoutException or NoiseException { ActualPeer: not null }) && LeftFromListenPort(transport, raw))
        {
            // Two peers that dial each other from their listen ports can get one connection on which both act as the client.
            return await ConnectAsync(address, expected, fromListenPort: false, cancellationToken).ConfigureAwait(false);
        }
    }

    private static bool LeftFromListenPort(ITransport transport, RawConnection raw) =>
        transport is TcpTransport tcp && raw.Endpoints is { Local: var local } && local.Port == tcp.FindListenPort(local.AddressFamily);
}
