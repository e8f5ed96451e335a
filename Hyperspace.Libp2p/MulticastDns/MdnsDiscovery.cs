using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Threading.Channels;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>
/// Discovers peers on the local network with multicast DNS over IPv4 and IPv6 (libp2p/specs discovery/mdns). Advertises the local peer's addresses, dials
/// the discovered peers, and tracks added and removed network interfaces. Packets are untrusted, so a discovered peer is accepted only after the secure
/// handshake.
/// </summary>
public sealed class MdnsDiscovery : IAsyncDisposable
{
    private const int InstanceLength = 40;
    private const string InstanceAlphabet = "abcdefghijklmnopqrstuvwxyz0123456789";
    private static readonly TimeSpan DialStagger = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(500);

    private readonly Libp2pSwitch _switch;
    private readonly MdnsOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Lock _gate = new();
    private readonly MdnsDialHistory _history;
    private readonly Channel<(MdnsDiscoveredPeer Found, long DiscoveredAt)> _dials;
    private readonly Dictionary<string, MdnsLink> _links = [];
    private readonly WakeSignal _wake = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;
    private bool _networkChanged;

    private MdnsDiscovery(Libp2pSwitch peers, MdnsOptions options, TimeProvider time, ILogger logger)
    {
        _switch = peers;
        _options = options;
        _time = time;
        _logger = logger;
        _history = new MdnsDialHistory(options.MaxPeers);
        _dials = Channel.CreateBounded<(MdnsDiscoveredPeer, long)>(
            new BoundedChannelOptions(options.MaxPeers) { FullMode = BoundedChannelFullMode.DropOldest }
        );
        peers.NetworkChanged += OnNetworkChanged;
        _running = Task.WhenAll([Task.Run(FollowInterfacesAsync), .. Enumerable.Range(0, MdnsLimits.MaxDials).Select(_ => Task.Run(DialLoopAsync))]);
    }

    /// <summary>
    /// Starts discovery in the background. If multicast is unavailable, the failure is recorded as <see cref="ConnectivityStep.Mdns"/> and discovery retries.
    /// </summary>
    /// <param name="peers">The switch that dials discovered peers.</param>
    /// <param name="options">The mDNS options, or null for the defaults.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="logger">The logger.</param>
    public static MdnsDiscovery Start(Libp2pSwitch peers, MdnsOptions? options = null, TimeProvider? time = null, ILogger<MdnsDiscovery>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(peers);
        return new MdnsDiscovery(peers, options ?? new MdnsOptions(), time ?? peers.TimeProvider, logger ?? NullLogger<MdnsDiscovery>.Instance);
    }

    /// <summary>Stops sending queries and responses.</summary>
    public async ValueTask DisposeAsync()
    {
        _switch.NetworkChanged -= OnNetworkChanged;
        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
    }

    private void OnNetworkChanged()
    {
        Volatile.Write(ref _networkChanged, true);
        _wake.Set();
    }

    private async Task FollowInterfacesAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            // Another network can assign the same addresses, so a reported change restarts the queries on every interface.
            var hasNetworkChanged = Interlocked.Exchange(ref _networkChanged, false);
            if (hasNetworkChanged)
            {
                await CloseLinksAsync(except: []).ConfigureAwait(false);
                lock (_gate)
                {
                    _history.Clear();
                }
            }

            var failure = await UpdateLinksAsync().ConfigureAwait(false);
            RecordConnectivity(failure);
            await _wake.WaitAsync(_options.InterfaceCheckInterval, _time, _stop.Token).ConfigureAwait(false);
        }

        await CloseLinksAsync(except: []).ConfigureAwait(false);
    }

    private void RecordConnectivity(string? failure)
    {
        string[] names = [.. _links.Values.Where(l => _options.LoopbackOnly || !l.Interface.IsLoopback).Select(l => l.Interface.Name).Distinct()];
        var isActive = names.Length > 0;
        var detail = isActive ? $"active on {string.Join(", ", names)}" : failure ?? "no network interface is connected";
        _switch.Connectivity.Record(ConnectivityStep.Mdns, isActive, detail);
    }

    /// <summary>Opens a link for each new interface and closes the links of removed interfaces. Returns the last failure, or null.</summary>
    private async Task<string?> UpdateLinksAsync()
    {
        MdnsInterface[] interfaces;
        try
        {
            interfaces = [.. _options.GetInterfaces().Where(i => !_options.LoopbackOnly || i.IsLoopback).Take(MdnsLimits.MaxInterfaces)];
        }
        catch (NetworkInformationException e)
        {
            return $"cannot list the network interfaces: {e.Message}";
        }

        await CloseLinksAsync(except: [.. interfaces.Select(i => i.Key)]).ConfigureAwait(false);
        var instance = RandomNumberGenerator.GetString(InstanceAlphabet, InstanceLength);
        string? failure = null;
        foreach (var added in interfaces.Where(i => !_links.ContainsKey(i.Key)))
        {
            try
            {
                LocalAddresses.Invalidate();
                var responder = new MdnsResponder(_switch.LocalPeer, _options.ServiceName, instance, added);
                _links[added.Key] = new MdnsLink(responder, _options, () => _switch.ListenAddresses, OnDiscovered, _time, _logger);
            }
            catch (SocketException e)
            {
                failure = $"cannot use multicast on UDP port {_options.Port} of {added.Name}: {e.Message}";
                _logger.LogDebug("mDNS is unavailable: {Reason}", failure);
            }
        }

        return failure;
    }

    private async Task CloseLinksAsync(string[] except)
    {
        foreach (var key in _links.Keys.Except(except).ToArray())
        {
            await _links[key].DisposeAsync().ConfigureAwait(false);
            _links.Remove(key);
        }
    }

    private void OnDiscovered(MdnsDiscoveredPeer found)
    {
        if (_options.RequiredProtocol is { } required && _switch.Find(found.Peer) is { Protocols: [_, ..] protocols } && !protocols.Contains(required))
        {
            return;
        }

        var isConnected = _switch.FindDirectConnection(found.Peer) is not null;
        lock (_gate)
        {
            if (isConnected)
            {
                _history.OnConnected(found, _time.GetUtcNow());
            }
            else if (_history.TryDial(found, _time.GetUtcNow()))
            {
                _dials.Writer.TryWrite((found, _time.GetTimestamp()));
            }
        }
    }

    private async Task DialLoopAsync()
    {
        try
        {
            await foreach (var (found, discoveredAt) in _dials.Reader.ReadAllAsync(_stop.Token).ConfigureAwait(false))
            {
                await DialAsync(found, discoveredAt).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            // Discovery or the switch was disposed.
        }
    }

    private async Task DialAsync(MdnsDiscoveredPeer found, long discoveredAt)
    {
        // Two peers discover each other at the same moment, and dials between two listen ports can collide. The lower peer id dials first.
        var remoteDialsFirst = _switch.LocalPeer.Bytes.Span.SequenceCompareTo(found.Peer.Bytes.Span) > 0;
        var delay = remoteDialsFirst ? HeadStart - _time.GetElapsedTime(discoveredAt) : TimeSpan.Zero;
        if (delay > TimeSpan.Zero)
        {
            await Task.Delay(delay, _time, _stop.Token).ConfigureAwait(false);
        }

        try
        {
            var dials = found.Addresses.Select(address => CreateDial(address, found.Peer));
            await StaggeredRace.RunAsync([.. dials], DialStagger, _time, _ => { }, _stop.Token).ConfigureAwait(false);
        }
        catch (IOException e)
        {
            _logger.LogDebug("Failed to dial discovered peer {Peer}: {Reason}", found.Peer, e.Message);
        }
    }

    private Func<CancellationToken, Task<PeerConnection>> CreateDial(Multiaddr address, PeerId peer) =>
        token => _switch.Dials.DialDirectAsync(address, peer, token);
}
