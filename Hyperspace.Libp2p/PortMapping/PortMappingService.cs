using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.PortMapping;

/// <summary>
/// Asks the default gateway to forward a public port to the switch's IPv4 TCP listener, with PCP, NAT-PMP or UPnP. Renews the mapping, announces its address,
/// and records the result as <see cref="ConnectivityStep.PortMapping"/>.
/// </summary>
public sealed class PortMappingService : IAsyncDisposable
{
    private const string Source = "port-mapping";

    // Announcements are repeated and can be forged, so they must not cause a flood of requests.
    private static readonly TimeSpan AnnouncementInterval = TimeSpan.FromSeconds(2);

    private readonly Libp2pSwitch _switch;
    private readonly Func<IGatewayChannel?> _findGateway;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly byte[] _nonce = RandomNumberGenerator.GetBytes(PcpMessages.NonceLength);
    private readonly WakeSignal _wake = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;
    private PortMapper? _mapper;
    private int _networkChanged;

    internal PortMappingService(Libp2pSwitch peers, Func<IGatewayChannel?> findGateway, TimeProvider time, ILogger logger)
    {
        _switch = peers;
        _findGateway = findGateway;
        _time = time;
        _logger = logger;
        peers.NetworkChanged += OnNetworkChanged;
        _running = Task.Run(RunAsync);
    }

    /// <summary>Starts port mapping in the background. Call this method once the switch is listening.</summary>
    /// <param name="peers">The switch.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="logger">The logger.</param>
    public static PortMappingService Start(Libp2pSwitch peers, TimeProvider? time = null, ILogger<PortMappingService>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(peers);
        var clock = time ?? peers.TimeProvider;
        return new PortMappingService(
            peers,
            () => GatewayRoute.Find() is { } route ? new GatewayChannel(route, clock) : null,
            clock,
            logger ?? NullLogger<PortMappingService>.Instance
        );
    }

    /// <summary>Stops renewing and deletes the mapping. Waits for the router for at most <see cref="PortMappingLimits.DeleteTimeout"/>.</summary>
    public async ValueTask DisposeAsync()
    {
        _switch.NetworkChanged -= OnNetworkChanged;
        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
    }

    private void OnNetworkChanged()
    {
        Volatile.Write(ref _networkChanged, 1);
        _wake.Set();
    }

    private async Task RunAsync()
    {
        try
        {
            while (!_stop.IsCancellationRequested)
            {
                var gateway = _findGateway();
                var delay = await RefreshAsync(gateway).ConfigureAwait(false);
                using var waiting = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
                var announcements = _mapper is null ? Task.CompletedTask : WatchAnnouncementsAsync(gateway!, waiting.Token);
                await _wake.WaitAsync(delay, _time, _stop.Token).ConfigureAwait(false);
                await waiting.CancelAsync().ConfigureAwait(false);
                await announcements.ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // Disposed during a request.
        }

        using var timeout = new TimedCancellation(PortMappingLimits.DeleteTimeout, _time);
        try
        {
            if (_mapper is not null)
            {
                await _mapper.DeleteAsync(timeout.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is PortMappingException or OperationCanceledException)
        {
            _logger.LogDebug("Failed to delete the port mapping, which will expire instead: {Reason}", e.Message);
        }
    }

    /// <summary>Creates or renews the mapping, and returns the time until the next attempt.</summary>
    private async Task<TimeSpan> RefreshAsync(IGatewayChannel? gateway)
    {
        var port = gateway is null || PublicAddress.IsPublic(gateway.Route.Local) ? null : FindListenPort(gateway.Route.Local);
        if (_mapper is not null && (_mapper.Route != gateway?.Route || _mapper.Port != port))
        {
            // The previous router is no longer the gateway, so its mapping is left to expire.
            _mapper = null;
            _switch.Listeners.Announce(Source, []);
        }

        if (gateway is null || port is null)
        {
            // A machine with a public address, or without a router, has nothing to map.
            if (gateway is null || PublicAddress.IsPublic(gateway.Route.Local))
            {
                _switch.Connectivity.Clear(ConnectivityStep.PortMapping);
            }
            else
            {
                Record(succeeded: false, $"the peer has no TCP listener on {gateway.Route.Local}, the address of the default route");
            }

            return PortMappingLimits.MaxRenewalInterval;
        }

        _mapper ??= new PortMapper(gateway, port.Value, _switch.LocalPeer, _nonce);
        if (Interlocked.Exchange(ref _networkChanged, 0) == 1)
        {
            _mapper.ResetBackoff();
        }

        var outcome = await _mapper.RefreshAsync(_stop.Token).ConfigureAwait(false);

        // Hole punching uses the listen port, and an unanswered dial to that port breaks a later punch. Only AutoNAT may announce it, after a dial-back.
        _switch.Listeners.Announce(Source, outcome.External is { } external && external.Port != port ? [Multiaddr.FromTcp(external)] : []);
        Record(outcome.External is not null, outcome.Detail);
        return outcome.RefreshAfter;
    }

    private int? FindListenPort(IPAddress local) =>
        _switch
            .ListenAddresses.Where(a => a.Components is [_, { Protocol: "tcp" }] && local.Equals(IpGroup.GetIpAddress(a)))
            .Select(a => (int?)int.Parse(a.Components[1].Value!, CultureInfo.InvariantCulture))
            .FirstOrDefault();

    private void Record(bool succeeded, string detail)
    {
        if (_switch.Connectivity.Find(ConnectivityStep.PortMapping)?.Detail != detail)
        {
            _logger.Log(succeeded ? LogLevel.Information : LogLevel.Debug, "Port mapping: {Detail}", detail);
        }

        _switch.Connectivity.Record(ConnectivityStep.PortMapping, succeeded, detail);
    }

    private async Task WatchAnnouncementsAsync(IGatewayChannel gateway, CancellationToken cancellationToken)
    {
        try
        {
            var earliest = Task.Delay(AnnouncementInterval, _time, cancellationToken);
            await gateway.WaitForAnnouncementAsync(cancellationToken).ConfigureAwait(false);
            await earliest.ConfigureAwait(false);
            OnNetworkChanged();
        }
        catch (SocketException e)
        {
            _logger.LogDebug("Cannot receive the router's announcements, so only renewals detect a restart: {Reason}", e.Message);
        }
        catch (OperationCanceledException)
        {
            // The next attempt is due.
        }
    }
}
