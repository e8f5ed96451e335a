using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>
/// Discovers peers on the local network with multicast DNS over IPv4 (libp2p/specs discovery/mdns). Advertises the local peer's addresses, and dials each newly
/// discovered peer. Packets are untrusted, so a discovered peer is accepted only after the secure handshake.
/// </summary>
public sealed class MdnsDiscovery : IAsyncDisposable
{
    private const int InstanceLength = 40;
    private const string InstanceAlphabet = "abcdefghijklmnopqrstuvwxyz0123456789";
    private static readonly TimeSpan RedialInterval = TimeSpan.FromMinutes(1);

    private readonly ISwitch _switch;
    private readonly MdnsOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Lock _gate = new();
    private readonly MdnsResponder _responder;
    private readonly KeyedRateLimiter<IPAddress> _rateLimiter;
    private readonly Dictionary<PeerId, DateTimeOffset> _dialed = [];
    private readonly SemaphoreSlim _dials = new(MdnsLimits.MaxDials);
    private readonly SemaphoreSlim _sending = new(1);
    private readonly SemaphoreSlim _responseRequested = new(0);
    private readonly CancellationTokenSource _stop = new();
    private readonly Socket _socket;
    private readonly IPAddress[] _interfaces;
    private readonly Task _running;

    private MdnsDiscovery(ISwitch peers, MdnsOptions options, TimeProvider time, ILogger logger, Socket socket, IPAddress[] interfaces)
    {
        (_switch, _options, _time, _logger, _socket, _interfaces) = (peers, options, time, logger, socket, interfaces);
        _responder = new MdnsResponder(peers.LocalPeer, options.ServiceName, RandomNumberGenerator.GetString(InstanceAlphabet, InstanceLength));
        _rateLimiter = new KeyedRateLimiter<IPAddress>(options.PacketsPerMinutePerHost, MdnsLimits.MaxHosts);
        _running = Task.WhenAll(Task.Run(ReceiveLoopAsync), Task.Run(QueryLoopAsync), Task.Run(RespondLoopAsync));
    }

    /// <summary>Starts sending queries and responding to other peers' queries.</summary>
    /// <param name="peers">The switch that dials discovered peers.</param>
    /// <param name="options">The mDNS options, or null for the defaults.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="logger">The logger.</param>
    /// <exception cref="IOException">The UDP port is unavailable, or no network interface supports multicast.</exception>
    public static MdnsDiscovery Start(ISwitch peers, MdnsOptions? options = null, TimeProvider? time = null, ILogger<MdnsDiscovery>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(peers);
        options ??= new MdnsOptions();
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        try
        {
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
            socket.Bind(new IPEndPoint(IPAddress.Any, options.Port));
            socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.MulticastTimeToLive, 255);
            socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.MulticastLoopback, true);
            var joined = GetInterfaceAddresses(options).Where(i => TryJoinGroup(socket, options.Group, i)).ToArray();
            return joined.Length > 0
                ? new MdnsDiscovery(peers, options, time ?? TimeProvider.System, logger ?? NullLogger<MdnsDiscovery>.Instance, socket, joined)
                : throw new IOException("No network interface could join the mDNS multicast group.");
        }
        catch (Exception e)
        {
            socket.Dispose();
            if (e is SocketException)
            {
                throw new IOException($"Failed to use UDP port {options.Port} for multicast DNS: {e.Message}", e);
            }

            throw;
        }
    }

    /// <summary>Stops sending queries and responses.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_stop.IsCancellationRequested)
        {
            return;
        }

        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _socket.Dispose();
    }

    private static IEnumerable<IPAddress> GetInterfaceAddresses(MdnsOptions options) =>
        options.Interfaces.Count > 0
            ? options.Interfaces
            : NetworkInterface
                .GetAllNetworkInterfaces()
                .Where(i => i.OperationalStatus is OperationalStatus.Up or OperationalStatus.Unknown)
                .SelectMany(i => i.GetIPProperties().UnicastAddresses)
                .Select(a => a.Address)
                .Where(a => a.AddressFamily == AddressFamily.InterNetwork);

    private static bool TryJoinGroup(Socket socket, IPAddress group, IPAddress local)
    {
        try
        {
            socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.AddMembership, new MulticastOption(group, local));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private async Task ReceiveLoopAsync()
    {
        var buffer = new byte[DnsReader.MaxLength];
        var anyEndpoint = new IPEndPoint(IPAddress.Any, 0);
        while (true)
        {
            try
            {
                var received = await _socket.ReceiveFromAsync(buffer, SocketFlags.None, anyEndpoint, _stop.Token).ConfigureAwait(false);
                OnReceived(buffer.AsSpan(0, received.ReceivedBytes), ((IPEndPoint)received.RemoteEndPoint).Address);
            }
            catch (SocketException e)
            {
                // The packet exceeded the maximum message size, or an interface went down.
                _logger.LogDebug("Failed to receive an mDNS packet: {Reason}", e.Message);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    private void OnReceived(ReadOnlySpan<byte> packet, IPAddress source)
    {
        IReadOnlyList<MdnsDiscoveredPeer> found;
        lock (_gate)
        {
            if (!_rateLimiter.TryTake(source, _time.GetUtcNow()))
            {
                return;
            }

            try
            {
                found = _responder.Receive(packet, source);
            }
            catch (DnsException e)
            {
                _logger.LogDebug("Ignored an invalid mDNS packet from {Source}: {Reason}", source, e.Message);
                return;
            }

            if (_responder.ResponseDueAt is not null && _responseRequested.CurrentCount == 0)
            {
                _responseRequested.Release();
            }
        }

        foreach (var peer in found)
        {
            OnReceived(peer);
        }
    }

    /// <summary>Sends each response when it is due, without blocking the receive loop.</summary>
    private async Task RespondLoopAsync()
    {
        try
        {
            while (true)
            {
                await _responseRequested.WaitAsync(_stop.Token).ConfigureAwait(false);
                TimeSpan wait;
                lock (_gate)
                {
                    var due = (_responder.ResponseDueAt ?? DateTimeOffset.MinValue) - _time.GetUtcNow();
                    wait = due > TimeSpan.Zero ? due : TimeSpan.Zero;
                }

                await Task.Delay(wait, _time, _stop.Token).ConfigureAwait(false);
                byte[]? response;
                lock (_gate)
                {
                    response = _responder.CreateResponse(_switch.ListenAddresses, _time.GetUtcNow());
                }

                await SendAsync(response).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // Disposed.
        }
    }

    private async Task QueryLoopAsync()
    {
        try
        {
            while (true)
            {
                await SendAsync(_responder.CreateQuery()).ConfigureAwait(false);
                await Task.Delay(_options.QueryInterval, _time, _stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // Disposed.
        }
    }

    private async Task SendAsync(byte[]? packet)
    {
        if (packet is null)
        {
            return;
        }

        // Sends are serialized because the outgoing interface is a socket option.
        await _sending.WaitAsync(_stop.Token).ConfigureAwait(false);
        try
        {
            foreach (var local in _interfaces)
            {
                try
                {
                    _socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.MulticastInterface, local.GetAddressBytes());
                    await _socket.SendToAsync(packet, SocketFlags.None, new IPEndPoint(_options.Group, _options.Port), _stop.Token).ConfigureAwait(false);
                }
                catch (SocketException e)
                {
                    _logger.LogDebug("Failed to send an mDNS packet on {Interface}: {Reason}", local, e.Message);
                }
            }
        }
        finally
        {
            _sending.Release();
        }
    }

    private void OnReceived(MdnsDiscoveredPeer found)
    {
        var now = _time.GetUtcNow();
        lock (_gate)
        {
            if (_dialed.TryGetValue(found.Peer, out var at) && now - at < RedialInterval)
            {
                return;
            }

            if (_dialed.Count >= _options.MaxPeers && !_dialed.ContainsKey(found.Peer))
            {
                _dialed.Remove(_dialed.MinBy(d => d.Value).Key);
            }

            _dialed[found.Peer] = now;
        }

        if (!_switch.ConnectedPeers.Contains(found.Peer) && _dials.Wait(0, CancellationToken.None))
        {
            _ = Task.Run(() => DialAsync(found));
        }
    }

    private async Task DialAsync(MdnsDiscoveredPeer found)
    {
        try
        {
            foreach (var address in found.Addresses)
            {
                try
                {
                    await _switch.DialAsync(address.WithPeer(found.Peer), _stop.Token).ConfigureAwait(false);
                    return;
                }
                catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
                {
                    _logger.LogDebug("Failed to dial discovered peer {Peer} at {Address}: {Reason}", found.Peer, address, e.Message);
                }
            }
        }
        finally
        {
            _dials.Release();
        }
    }
}
