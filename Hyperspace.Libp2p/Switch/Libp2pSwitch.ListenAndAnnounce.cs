using System.Net;
using System.Net.NetworkInformation;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <content>Manages the listen and announce addresses, and accepts inbound connections.</content>
public sealed partial class Libp2pSwitch
{
    private static readonly TimeSpan AcceptRetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly List<ITransportListener> _listeners = [];
    private readonly OrderedDictionary<string, Multiaddr[]> _announced = [];

    /// <summary>Raised when <see cref="ListenAddresses"/> may have changed. Handlers must not block.</summary>
    public event Action? ListenAddressesChanged;

    /// <inheritdoc/>
    public IReadOnlyList<Multiaddr> ListenAddresses
    {
        get
        {
            lock (_gate)
            {
                var listening = _listeners.SelectMany(l => l.Addresses).ToList();
                var announced = _options.AnnounceAddresses.Concat(_announced.Values.SelectMany(a => a)).ToList();
                return [.. listening.Union(announced).Union(WebSocketTransport.GetExternalAddresses(listening, announced))];
            }
        }
    }

    /// <summary>Starts listening on the configured addresses.</summary>
    /// <exception cref="IOException">An address could not be bound. No listener is left open.</exception>
    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ObjectDisposedException.ThrowIf(_disposed != 0, this);
        var listeners = new List<ITransportListener>();
        try
        {
            foreach (var address in _options.ListenAddresses)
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

        NetworkChange.NetworkAddressChanged += OnAddressChanged;
        if (!_options.ListenAddresses.All(PublicAddress.IsLoopback))
        {
            _interfaceAddresses = GetInterfaceAddresses();
            NetworkChange.NetworkAvailabilityChanged += OnAvailabilityChanged;
        }

        await AddListenersAsync(listeners).ConfigureAwait(false);
    }

    /// <summary>Starts listening on an additional address and notifies connected peers. Dispose the result to stop listening.</summary>
    /// <exception cref="IOException">The address could not be bound.</exception>
    internal async Task<ITransportListener> ListenAsync(Multiaddr address, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_disposed != 0, this);
        var listener = await OpenListenerAsync(address, cancellationToken).ConfigureAwait(false);
        await AddListenersAsync([listener]).ConfigureAwait(false);
        return listener;
    }

    /// <summary>Replaces the additional addresses from one source, such as port mapping. Notifies connected peers if the addresses changed.</summary>
    internal void Announce(string source, IEnumerable<Multiaddr> addresses)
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
    internal void NotifyAddressesChanged()
    {
        PushIdentify();
        ListenAddressesChanged?.Invoke();
    }

    // All clients of a relay share its circuit address.
    private bool IsListeningAt(Multiaddr address)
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
            TrustIfSupplied(relay.WithoutPeer(), circuit.Relay);
        }

        return Array.Find(_transports, t => t.CanListen(address))?.ListenAsync(address, cancellationToken)
            ?? throw new IOException($"Cannot listen on '{address}': unsupported transport. Use /ip4 or /ip6 with /tcp, optionally with /ws or /tls/ws.");
    }

    private async Task AddListenersAsync(IReadOnlyList<ITransportListener> listeners)
    {
        lock (_gate)
        {
            _listeners.AddRange(listeners);
        }

        foreach (var listener in listeners)
        {
            _tasks.Run(() => AcceptAsync(listener));
        }

        NotifyAddressesChanged();
        if (_disposed != 0)
        {
            // Shutdown started concurrently and may have missed these listeners.
            await CloseListenersAsync().ConfigureAwait(false);
        }
    }

    private async Task CloseListenersAsync()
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
            while (!_stopped.IsCancellationRequested)
            {
                try
                {
                    Admit(await listener.AcceptAsync(_stopped).ConfigureAwait(false));
                }
                catch (IOException e)
                {
                    // For example, the process ran out of file handles. Existing connections continue, and accepting resumes after a delay.
                    _logger.LogWarning("Failed to accept a connection: {Reason}", e.Message);
                    await Task.Delay(AcceptRetryDelay, _options.TimeProvider, _stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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
        if (_connections.CanAccept(_options.IsTrusted is null ? group : null) && _inboundLimiter.TryEnter(upgrade))
        {
            _tasks.Run(() => UpgradeInboundAsync(raw, upgrade));
        }
        else
        {
            raw.Stream.Dispose();
        }
    }

    /// <summary>Returns whether the remote host is exempt from the per-IP limits.</summary>
    private bool IsExempt(Multiaddr remote) =>
        remote.Components is [{ Protocol: "ip4" or "ip6", Value: { } ip }, ..] && _options.ExemptNetworks.Any(n => n.Contains(IPAddress.Parse(ip)));

    private async Task UpgradeInboundAsync(RawConnection raw, InboundUpgrade slot)
    {
        try
        {
            // A hole punch assigns the roles, whichever socket the connection arrives at.
            var upgrade = FindPunchServer?.Invoke(raw.RemoteAddress) is { } server
                ? _upgrader.UpgradeAsync(raw with { Endpoints = null }, inbound: false, server, _stopped)
                : _upgrader.UpgradeAsync(raw, inbound: true, null, _stopped);
            _ = AddConnection(await upgrade.ConfigureAwait(false));
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            _logger.LogDebug("Inbound connection upgrade failed: {Reason}", e.Message);
        }
        finally
        {
            _inboundLimiter.Leave(slot);
        }
    }
}
