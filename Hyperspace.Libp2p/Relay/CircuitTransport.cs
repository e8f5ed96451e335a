using System.Collections.Concurrent;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay.Wire;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// The circuit relay transport (libp2p/specs relay/circuit-v2). Dialing <c>/…/p2p/RELAY/p2p-circuit/p2p/TARGET</c> opens a circuit. Listening on
/// <c>/…/p2p/RELAY/p2p-circuit</c> maintains a reservation at the relay.
/// </summary>
internal sealed class CircuitTransport : ITransport
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<PeerId, CircuitListener> _listeners = new();
    private readonly Libp2pSwitch _switch;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private long _circuitCount;

    /// <summary>
    /// Creates the transport and registers the STOP protocol handler on <paramref name="peers"/>. Also pass the transport to
    /// <see cref="Libp2pSwitch.AddTransport"/>.
    /// </summary>
    public CircuitTransport(Libp2pSwitch peers, TimeProvider time, ILogger logger)
    {
        _switch = peers;
        _time = time;
        _logger = logger;
        peers.Handle(RelayMessages.StopProtocol, ServeStopAsync, RelayServiceLimits.MaxCircuitsPerRelay, runOnLimited: false);
    }

    /// <inheritdoc/>
    public bool CanDial(Multiaddr address) => CircuitAddress.TryParse(address, out _);

    /// <inheritdoc/>
    public bool CanListen(Multiaddr address) =>
        CircuitAddress.TryParse(address, out var circuit) && (circuit.Target is null || circuit.Target == _switch.LocalPeer);

    /// <inheritdoc/>
    public async Task<RawConnection> DialAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        if (!CircuitAddress.TryParse(address, out var circuit) || circuit.Target is not { } target)
        {
            throw new IOException($"Relay address '{address}' has no destination peer: expected /…/p2p/RELAY/p2p-circuit/p2p/PEER.");
        }

        var relay = await ConnectToRelayAsync(circuit, cancellationToken).ConfigureAwait(false);
        var (stream, limit) = await RelayClient.ConnectAsync(relay, target, cancellationToken).ConfigureAwait(false);
        var opened = new CircuitStream(stream);
        _ = ProtectRelayAsync(circuit.Relay, opened, relay.ClosedToken);
        return new RawConnection(opened, address.WithoutPeer(), limit);
    }

    /// <inheritdoc/>
    public async Task<ITransportListener> ListenAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        if (!CircuitAddress.TryParse(address, out var circuit))
        {
            throw new IOException($"Invalid relay listen address '{address}': expected /…/p2p/RELAY/p2p-circuit.");
        }

        var relay = await ConnectToRelayAsync(circuit, cancellationToken).ConfigureAwait(false);
        var listener = new CircuitListener(relay, circuit.RelayAddress, ReserveAsync, _switch.Listeners.NotifyAddressesChanged, _time, _logger);
        if (!_listeners.TryAdd(circuit.Relay, listener))
        {
            await listener.DisposeAsync().ConfigureAwait(false);
            throw new IOException($"This peer is already listening on relay {circuit.Relay}.");
        }

        // Register the listener before reserving, because a circuit may arrive right after the relay's response.
        listener.Ended.UnsafeRegister(_ => _listeners.TryRemove(new KeyValuePair<PeerId, CircuitListener>(circuit.Relay, listener)), null);
        try
        {
            await listener.StartAsync(cancellationToken).ConfigureAwait(false);
            return listener;
        }
        catch
        {
            await listener.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private async Task<RelayReservation> ReserveAsync(PeerConnection relay, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(RequestTimeout, _time, cancellationToken);
        try
        {
            var reservation = await RelayClient.ReserveAsync(relay, _switch.LocalPeer, _time, timeout.Token).ConfigureAwait(false);
            var distance = _switch.GetDistance(relay.RemotePeer);
            return reservation with { Addresses = [.. reservation.Addresses.Where(a => _switch.IsUsable(a, distance))] };
        }
        catch (OperationCanceledException) when (timeout.TimedOut)
        {
            throw new IOException($"The reservation request to relay {relay.RemotePeer} timed out after {RequestTimeout.TotalSeconds} s.");
        }
    }

    /// <summary>Returns a direct connection to the relay, dialing it if necessary.</summary>
    private async Task<PeerConnection> ConnectToRelayAsync(CircuitAddress circuit, CancellationToken cancellationToken)
    {
        if (circuit.Relay == _switch.LocalPeer || circuit.Relay == circuit.Target)
        {
            throw new IOException($"Peer {circuit.Relay} cannot be both the relay and an endpoint of a circuit.");
        }

        // A connection that awaits a ping may be dead. The dial below reuses it if it responds.
        if (_switch.FindDirectConnection(circuit.Relay) is { Liveness.HasPendingProbe: false } connected)
        {
            return connected;
        }

        IOException? failure = null;
        var addresses = circuit.RelayAddress is { } given ? [given] : _switch.Find(circuit.Relay)?.Addresses ?? [];
        foreach (var address in addresses)
        {
            if (address.IsRelayed)
            {
                continue;
            }

            try
            {
                await _switch.DialLearnedAsync(address.WithPeer(circuit.Relay), cancellationToken).ConfigureAwait(false);
                if (_switch.FindDirectConnection(circuit.Relay) is { } dialed)
                {
                    return dialed;
                }
            }
            catch (IOException e)
            {
                failure = e;
            }
        }

        if (_switch.FindDirectConnection(circuit.Relay) is { Liveness.IsSilent: false } responsive)
        {
            return responsive;
        }

        var detail = failure is null ? "." : $": {failure.Message}";
        throw new IOException($"Relay {circuit.Relay} is unreachable{detail}", failure);
    }

    /// <summary>Handles a STOP request for an inbound circuit. The stream carries the circuit until the relayed connection closes.</summary>
    private async Task ServeStopAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        var stop = (PeerStream)stream;
        CircuitStream circuit;
        using (var timeout = new TimedCancellation(RequestTimeout, _time, cancellationToken))
        {
            var (status, source, limit) = await ReadStopAsync(stop, timeout.Token).ConfigureAwait(false);
            if (source is null || !_listeners.TryGetValue(stop.RemotePeer, out var listener))
            {
                await WriteStatusAsync(stop, source is null ? status : RelayStatus.PermissionDenied, timeout.Token).ConfigureAwait(false);
                return;
            }

            circuit = new CircuitStream(stop);
            var raw = new RawConnection(circuit, GetCircuitAddress(stop.Connection), limit)
            {
                Handshake = async upgrade =>
                {
                    await WriteStatusAsync(stop, RelayStatus.Ok, upgrade).ConfigureAwait(false);
                    return circuit;
                },
            };
            if (!listener.TryEnqueue(raw))
            {
                await WriteStatusAsync(stop, RelayStatus.ResourceLimitExceeded, timeout.Token).ConfigureAwait(false);
                return;
            }
        }

        await ProtectRelayAsync(stop.RemotePeer, circuit, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Waits until a circuit closes. Until then, the connection to its relay is not trimmed, even if this peer holds no reservation there.</summary>
    private async Task ProtectRelayAsync(PeerId relay, CircuitStream circuit, CancellationToken relayClosed)
    {
        var tag = $"relay-circuit-{Interlocked.Increment(ref _circuitCount)}";
        _switch.Protect(relay, tag, needed: true);
        await circuit.Disposed.WaitAsync(relayClosed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _switch.Protect(relay, tag, needed: false);
    }

    private static async Task<(RelayStatus Status, PeerId? Source, RelayLimit Limit)> ReadStopAsync(PeerStream stop, CancellationToken cancellationToken)
    {
        try
        {
            var request = await RelayMessages.ReadAsync(stop, StopMessage.Parser, cancellationToken).ConfigureAwait(false);
            if (request is { HasType: true, Type: StopMessage.Types.Type.Status })
            {
                return (RelayStatus.UnexpectedMessage, null, default);
            }

            if (request.HasType && RelayMessages.ParsePeerId(request.Peer) is { } source)
            {
                return (RelayStatus.Ok, source, RelayLimit.FromWire(request.Limit, request.Allowance));
            }

            return (RelayStatus.MalformedMessage, null, default);
        }
        catch (RelayProtocolException)
        {
            return (RelayStatus.MalformedMessage, null, default);
        }
    }

    private static async Task WriteStatusAsync(PeerStream stop, RelayStatus status, CancellationToken cancellationToken) =>
        await RelayMessages.WriteAsync(stop, RelayMessages.CreateStopStatus(status), cancellationToken).ConfigureAwait(false);

    private static Multiaddr GetCircuitAddress(PeerConnection relay) => Multiaddr.Parse($"{relay.RemoteAddress.WithPeer(relay.RemotePeer)}/p2p-circuit");
}
