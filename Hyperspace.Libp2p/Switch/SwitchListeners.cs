using System.Net;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Manages the listen and announce addresses, and accepts inbound connections.</summary>
internal sealed class SwitchListeners(Libp2pSwitch host, SwitchOptions options, ConnectionUpgrader upgrader)
{
    private const string ConfirmedSource = "autonat";
    private static readonly TimeSpan AcceptRetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly Lock _gate = new();
    private readonly List<ITransportListener> _listeners = [];
    private readonly OrderedDictionary<string, Multiaddr[]> _announced = [];
    private readonly InboundConnectionLimiter _inboundLimiter = new(
        new InboundLimits(options.InboundUpgradesPerSecond, options.MaxInboundUpgrades),
        new InboundLimits(SwitchLimits.InboundUpgradesPerSecondPerIp, options.MaxInboundUpgradesPerIp),
        options.TimeProvider
    );

    /// <summary>Raised when <see cref="ListenAddresses"/> may have changed. Handlers must not block.</summary>
    public event Action? AddressesChanged;

    public IReadOnlyList<Multiaddr> ListenAddresses
    {
        get
        {
            lock (_gate)
            {
                var listening = _listeners.SelectMany(l => l.Addresses).ToList();
                var announced = options.AnnounceAddresses.Concat(_announced.Values.SelectMany(a => a)).ToList();
                return [.. listening.Union(announced).Union(WebSocketTransport.GetExternalAddresses(listening, announced))];
            }
        }
    }

    /// <summary>Starts listening on the configured addresses.</summary>
    /// <exception cref="IOException">An address could not be bound. No listener is left open.</exception>
    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ObjectDisposedException.ThrowIf(host.IsDisposed, host);
        var listeners = new List<ITransportListener>();
        try
        {
            foreach (var address in options.ListenAddresses)
            {
                listeners.Add(await OpenListenerAsync(address, cancellationToken).ConfigureAwait(false));
            }
        }
        catch
        {
            foreach (var listener in listeners)
            {
                await listener.DisposeAsync().ConfigureAwait(false);
            }

            throw;
        }

        host.Recovery.WatchInterfaces();
        await AddListenersAsync(listeners).ConfigureAwait(false);
    }

    /// <summary>Starts listening on an additional address and notifies connected peers. Dispose the result to stop listening.</summary>
    /// <exception cref="IOException">The address could not be bound.</exception>
    public async Task<ITransportListener> ListenAsync(Multiaddr address, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(host.IsDisposed, host);
        var listener = await OpenListenerAsync(address, cancellationToken).ConfigureAwait(false);
        await AddListenersAsync([listener]).ConfigureAwait(false);
        return listener;
    }

    /// <summary>Replaces the additional addresses from one source, such as port mapping. Notifies connected peers if the addresses changed.</summary>
    public void Announce(string source, IEnumerable<Multiaddr> addresses)
    {
        Multiaddr[] next = [.. addresses.Select(a => a.WithoutPeer()).Distinct()];
        lock (_gate)
        {
            if (next.SequenceEqual(_announced.GetValueOrDefault(source, [])))
            {
                return;
            }

            _announced[source] = next;
        }

        NotifyAddressesChanged();
    }

    /// <summary>Notifies connected peers that a listener's addresses changed.</summary>
    public void NotifyAddressesChanged()
    {
        host.PushIdentify();
        AddressesChanged?.Invoke();
    }

    // All clients of a relay share its circuit address.
    public bool IsListeningAt(Multiaddr address)
    {
        lock (_gate)
        {
            return !address.IsRelayed && _listeners.Exists(listener => listener.Addresses.Contains(address));
        }
    }

    private Task<ITransportListener> OpenListenerAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        // Listening at a relay dials the relay.
        if (CircuitAddress.TryParse(address, out var circuit) && circuit.RelayAddress is { } relay)
        {
            host.TrustIfSupplied(relay.WithoutPeer(), circuit.Relay);
        }

        if (Array.Find(host.Transports, candidate => candidate.CanListen(address)) is not { } transport)
        {
            throw new IOException($"Cannot listen on '{address}': unsupported transport. Use /ip4 or /ip6 with /tcp, optionally with /ws or /tls/ws.");
        }

        return transport.ListenAsync(address, cancellationToken);
    }

    private async Task AddListenersAsync(IReadOnlyList<ITransportListener> listeners)
    {
        lock (_gate)
        {
            _listeners.AddRange(listeners);
        }

        foreach (var listener in listeners)
        {
            host.Tasks.Run(() => AcceptAsync(listener));
        }

        NotifyAddressesChanged();
        if (host.IsDisposed)
        {
            // Shutdown started concurrently and may have missed these listeners.
            await CloseListenersAsync().ConfigureAwait(false);
        }
    }

    public async Task CloseListenersAsync()
    {
        ITransportListener[] listeners;
        lock (_gate)
        {
            listeners = [.. _listeners];
            _listeners.Clear();
        }

        foreach (var listener in listeners)
        {
            await listener.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async Task AcceptAsync(ITransportListener listener)
    {
        try
        {
            while (!host.Stopped.IsCancellationRequested)
            {
                try
                {
                    Admit(await listener.AcceptAsync(host.Stopped).ConfigureAwait(false));
                }
                catch (IOException e)
                {
                    // For example, the process ran out of file handles. Existing connections continue, and accepting resumes after a delay.
                    host.Logger.LogWarning("Failed to accept a connection: {Reason}", e.Message);
                    await Task.Delay(AcceptRetryDelay, options.TimeProvider, host.Stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            lock (_gate)
            {
                _listeners.Remove(listener);
            }

            NotifyAddressesChanged();
        }
    }

    private void Admit(RawConnection raw)
    {
        var group = IsExempt(raw.RemoteAddress) ? null : IpGroup.From(raw.RemoteAddress);
        var upgrade = new InboundUpgrade(group, IpGroup.GetIpAddress(raw.RemoteAddress), raw.Stream.Dispose);

        // Only the handshake shows whether the caller is trusted, and therefore exempt from the limit for its address.
        var hasRoom = host.Table.CanAccept(options.IsTrusted is null ? group : null);
        if (hasRoom && _inboundLimiter.TryEnter(upgrade))
        {
            host.Tasks.Run(() => UpgradeInboundAsync(raw, upgrade));
        }
        else
        {
            raw.Stream.Dispose();
        }
    }

    /// <summary>Returns whether the remote host is exempt from the per-IP limits.</summary>
    public bool IsExempt(Multiaddr remote) =>
        remote.Components is [{ Protocol: "ip4" or "ip6", Value: { } ip }, ..] && options.ExemptNetworks.Any(n => n.Contains(IPAddress.Parse(ip)));

    private async Task UpgradeInboundAsync(RawConnection raw, InboundUpgrade slot)
    {
        try
        {
            // A hole punch assigns the roles, whichever socket the connection arrives at.
            var upgrade = host.FindPunchServer?.Invoke(raw.RemoteAddress) is { } server
                ? upgrader.UpgradeAsync(raw with { Endpoints = null }, inbound: false, server, host.Stopped)
                : upgrader.UpgradeAsync(raw, inbound: true, null, host.Stopped);
            var upgraded = await upgrade.ConfigureAwait(false);
            if (!host.Relayed.TryContinue(upgraded))
            {
                host.AddConnection(upgraded);
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            host.Logger.LogDebug("Inbound connection upgrade failed: {Reason}", e.Message);
        }
        finally
        {
            _inboundLimiter.Leave(slot);
        }
    }

    /// <summary>
    /// Announces the addresses that AutoNAT dial-backs have confirmed as reachable. These addresses replace the previously confirmed ones, and are announced in
    /// addition to the configured addresses.
    /// </summary>
    public void AnnounceConfirmedAddresses(IEnumerable<Multiaddr> addresses) => Announce(ConfirmedSource, addresses);

    /// <summary>Returns the listen addresses, excluding those that are announced only because AutoNAT confirmed them.</summary>
    public IReadOnlyList<Multiaddr> GetAddressesToConfirm()
    {
        lock (_gate)
        {
            var announced = _announced.Where(source => source.Key != ConfirmedSource).SelectMany(source => source.Value);
            return [.. announced.Concat(options.AnnounceAddresses).Concat(_listeners.SelectMany(l => l.Addresses))];
        }
    }

    /// <summary>Gives the address of a trusted peer priority in later handshakes. Returns whether the peer is trusted.</summary>
    public bool RememberIfTrusted(PeerConnection connection)
    {
        if (options.IsTrusted is null || !options.IsTrusted(connection.RemotePeer))
        {
            return false;
        }

        if (IpGroup.GetIpAddress(connection.RemoteAddress) is { } ip)
        {
            _inboundLimiter.Prefer(ip);
        }

        return true;
    }
}
