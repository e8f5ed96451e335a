using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Hyperspace.Libp2p.AutoNat.Wire;
using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.AutoNat;

/// <summary>
/// Determines whether this peer can be dialed from the public internet, separately for IPv4 and IPv6 (libp2p/specs autonat). The client asks several AutoNAT
/// servers to dial this peer back as soon as they are connected. An unsolicited inbound connection also counts. While this peer is publicly reachable, the
/// confirmed addresses are announced to other peers.
/// </summary>
public sealed class AutoNatClient : IAsyncDisposable
{
    private const int MaxContacts = 4096;
    private const int ChecksPerRefresh = 4;
    private const string ProtectionTag = "autonat";
    private static readonly string[] Protocols = [AutoNatMessages.Protocol];
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(15);

    private readonly Lock _gate = new();
    private readonly Lock _publishing = new();
    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly Libp2pSwitch _switch;
    private readonly AutoNatOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Random _random;
    private readonly BackgroundTasks _requests;
    private readonly CancellationTokenSource _stop = new();
    private readonly ReachabilityTracker _ipv4;
    private readonly ReachabilityTracker _ipv6;
    private readonly Dictionary<PeerConnection, Link> _links = [];
    private readonly RecentContacts<IPAddress> _contactedHosts = new(MaxContacts);
    private readonly RecentContacts<PeerId> _relayedPeers = new(MaxContacts);
    private (Reachability IPv4, Reachability IPv6) _published;
    private Task _running = Task.CompletedTask;

    /// <summary>Creates the client. No requests are sent until <see cref="Start"/> is called.</summary>
    /// <param name="peers">The switch.</param>
    /// <param name="options">The probe intervals and the number of responses that must agree.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="random">The random source that selects the servers.</param>
    /// <param name="logger">The logger.</param>
    public AutoNatClient(
        Libp2pSwitch peers,
        AutoNatOptions? options = null,
        TimeProvider? time = null,
        Random? random = null,
        ILogger<AutoNatClient>? logger = null
    )
    {
        ArgumentNullException.ThrowIfNull(peers);
        _switch = peers;
        _options = options ?? new AutoNatOptions();
        _time = time ?? peers.TimeProvider;
        _random = random ?? Random.Shared;
        _logger = logger ?? NullLogger<AutoNatClient>.Instance;
        _requests = new BackgroundTasks(_logger);
        _ipv4 = new ReachabilityTracker(_options);
        _ipv6 = new ReachabilityTracker(_options);
        peers.ConnectionIdentified += OnConnectionIdentified;
        peers.Connecting += OnConnecting;
        peers.Listeners.AddressesChanged += Wake;
        peers.External.Changed += Wake;
        peers.NetworkChanged += OnNetworkChanged;
    }

    /// <summary>
    /// Raised with the verdict of <see cref="State"/> when <see cref="IPv4"/> or <see cref="IPv6"/> changes. Handlers run on a background thread, one call at
    /// a time.
    /// </summary>
    public event Action<Reachability>? Changed;

    /// <summary>
    /// The overall reachability state. This is the IPv4 state, unless IPv4 has no verdict or only IPv6 is public. In those cases, it is the IPv6 state.
    /// </summary>
    public ReachabilityState State =>
        (_ipv4.State, _ipv6.State) switch
        {
            ({ Verdict: Reachability.Public } ipv4, _) => ipv4,
            (_, { Verdict: Reachability.Public } ipv6) => ipv6,
            ({ Verdict: Reachability.Unknown }, var ipv6) => ipv6,
            var (ipv4, _) => ipv4,
        };

    /// <summary>Whether other peers can dial this peer over IPv4.</summary>
    public Reachability IPv4 => _ipv4.State.Verdict;

    /// <summary>Whether other peers can dial this peer over IPv6.</summary>
    public Reachability IPv6 => _ipv6.State.Verdict;

    /// <summary>Starts sending dial-back requests.</summary>
    public void Start() => _running = Task.Run(RunAsync);

    /// <summary>Asks an AutoNAT server to dial this peer back. Only Ok and DialError responses are used to decide whether this peer is reachable.</summary>
    /// <exception cref="IOException">The peer is not connected directly, does not support AutoNAT, or violated the protocol.</exception>
    public async Task<DialBackStatus> RequestDialBackAsync(PeerId peer, CancellationToken cancellationToken = default)
    {
        if (_switch.FindDirectConnection(peer) is not { } connection || GetRemoteIp(connection) is not { } ip)
        {
            throw new IOException($"Cannot request a dial-back from {peer}: the peer is not connected directly. Dial it first.");
        }

        Request request;
        lock (_gate)
        {
            UpdateCandidates();
            request = CreateRequest(connection, ip);
        }

        var status = await SendAsync(request, cancellationToken).ConfigureAwait(false);
        Publish();
        return status;
    }

    /// <summary>Stops sending dial-back requests.</summary>
    public async ValueTask DisposeAsync()
    {
        _switch.ConnectionIdentified -= OnConnectionIdentified;
        _switch.Connecting -= OnConnecting;
        _switch.Listeners.AddressesChanged -= Wake;
        _switch.External.Changed -= Wake;
        _switch.NetworkChanged -= OnNetworkChanged;
        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        await _requests.DrainAsync().ConfigureAwait(false);
    }

    private static IPAddress? GetRemoteIp(PeerConnection direct) => IpGroup.GetIpAddress(direct.RemoteAddress) ?? direct.Endpoints?.Remote.Address;

    private void Wake() => _wake.Writer.TryWrite(true);

    private ReachabilityTracker GetTracker(IPAddress ip) => ip.AddressFamily == AddressFamily.InterNetwork ? _ipv4 : _ipv6;

    private async Task RunAsync()
    {
        using var ticks = _time.CreateTimer(_ => Wake(), null, CheckInterval, CheckInterval);
        try
        {
            while (true)
            {
                foreach (var request in SelectRequests())
                {
                    _requests.Run(() => ProbeAsync(request));
                }

                Publish();
                var isThrottled = _ipv4.IsThrottled || _ipv6.IsThrottled;
                ticks.Change(isThrottled ? CheckInterval : _options.RefreshInterval / ChecksPerRefresh, Timeout.InfiniteTimeSpan);
                await _wake.Reader.ReadAsync(_stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // Disposed.
        }
    }

    private List<Request> SelectRequests()
    {
        lock (_gate)
        {
            UpdateCandidates();

            // Servers that this peer dialed come first, because an attacker can open any number of inbound connections.
            var servers = _links
                .Where(link => link.Value.IsServer && GetTracker(link.Value.Ip).IsOutside(link.Value.Ip))
                .OrderBy(link => link.Key.Inbound)
                .ThenBy(_ => _random.Next());

            var requests = new List<Request>();
            foreach (var (connection, link) in servers)
            {
                if (GetTracker(link.Ip).TryBeginRequest(GetVoter(connection, link.Ip), _time.GetUtcNow()))
                {
                    requests.Add(CreateRequest(connection, link.Ip));
                }
            }

            return requests;
        }
    }

    private string GetVoter(PeerConnection server, IPAddress ip) => _options.PrivateNetwork ? server.RemotePeer.ToString() : ReachabilityTracker.GetNetwork(ip);

    // A server dials back only the IP address that the request came from, so the connection determines the IP version.
    private Request CreateRequest(PeerConnection server, IPAddress ip)
    {
        var tracker = GetTracker(ip);
        return new Request(server, tracker, tracker.Round, GetVoter(server, ip), tracker.Candidates);
    }

    /// <summary>Derives the candidate addresses from the listen addresses and the external IP addresses.</summary>
    private void UpdateCandidates()
    {
        foreach (var closed in _links.Keys.Where(connection => !connection.IsUsable).ToArray())
        {
            _links.Remove(closed);
        }

        var external = _switch.External.Addresses.Select(address => address.Ip).ToArray();
        var own = _switch.Listeners.GetAddressesToConfirm().ToLookup(address => IpGroup.GetIpAddress(address)?.AddressFamily);
        var now = _time.GetUtcNow();
        _ipv4.SetCandidates(AutoNatMessages.GetCandidateAddresses([.. own[AddressFamily.InterNetwork]], external, _options.PrivateNetwork), now);
        _ipv6.SetCandidates(AutoNatMessages.GetCandidateAddresses([.. own[AddressFamily.InterNetworkV6]], external, _options.PrivateNetwork), now);
    }

    private async Task ProbeAsync(Request request)
    {
        var server = request.Server.RemotePeer;
        _switch.Protect(server, ProtectionTag, needed: true);
        try
        {
            var sending = SendAsync(request, _stop.Token);
            await ((Task)sending).WaitAsync(_options.FailureDelay, _time, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_gate)
            {
                if (!sending.IsCompleted && !_stop.IsCancellationRequested)
                {
                    request.Tracker.RecordDelay(request.Round, request.Voter, _time.GetUtcNow());
                    Wake();
                }
            }

            await sending.ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            _logger.LogDebug("AutoNAT request to {Peer} failed: {Reason}", server, e.Message);
        }
        finally
        {
            _switch.Protect(server, ProtectionTag, needed: false);
            lock (_gate)
            {
                request.Tracker.EndRequest(request.Round, request.Voter);
            }

            Wake();
        }
    }

    private async Task<DialBackStatus> SendAsync(Request request, CancellationToken cancellationToken)
    {
        var server = request.Server.RemotePeer;
        using var timeout = new TimedCancellation(_options.RequestTimeout, _time, cancellationToken);
        await using var stream = await request.Server.OpenAsync(Protocols, timeout.Token).ConfigureAwait(false);
        await stream.WriteAsync(AutoNatMessages.CreateRequest(_switch.LocalPeer, request.Addresses).ToLengthPrefixed(), timeout.Token).ConfigureAwait(false);
        var reply = await AutoNatMessages.ReadAsync(stream, timeout.Token).ConfigureAwait(false);
        if (reply is not { Type: Message.Types.MessageType.DialResponse, DialResponse: { HasStatus: true } response })
        {
            throw new AutoNatException($"Invalid AutoNAT response from {server}: expected a DialResponse.");
        }

        var status = (DialBackStatus)response.Status;
        _logger.LogDebug("AutoNAT dial-back response from {Peer}: {Status} {Text}", server, status, response.StatusText);
        var reachedAt = status == DialBackStatus.Ok && response.HasAddr ? AutoNatMessages.ParseAddress(response.Addr)?.WithoutPeer() : null;
        if (reachedAt is not null || status == DialBackStatus.DialError)
        {
            lock (_gate)
            {
                request.Tracker.RecordDialBack(request.Round, request.Voter, reachedAt, _time.GetUtcNow());
            }
        }

        return status;
    }

    private void Publish()
    {
        lock (_publishing)
        {
            var before = _published;
            Multiaddr[] confirmed;
            lock (_gate)
            {
                _published = (IPv4, IPv6);
                confirmed = [.. _ipv4.Confirmed, .. _ipv6.Confirmed];
            }

            _switch.Listeners.AnnounceConfirmedAddresses(confirmed);
            if (before != _published)
            {
                _logger.LogInformation("Reachability changed: {IPv4} over IPv4, {IPv6} over IPv6", _published.IPv4, _published.IPv6);
                Changed?.Invoke(State.Verdict);
            }
        }
    }

    private void OnNetworkChanged()
    {
        lock (_gate)
        {
            _ipv4.Restart(_time.GetUtcNow());
            _ipv6.Restart(_time.GetUtcNow());
        }

        Wake();
    }

    // Even a dial or hole punch that fails opens this peer's router or firewall for that host.
    private void OnConnecting(IPAddress ip)
    {
        var host = IpGroup.From(ip);
        if (PublicAddress.IsPublic(host))
        {
            lock (_gate)
            {
                _contactedHosts.Add(host);
            }
        }
    }

    private void OnConnectionIdentified(PeerConnection connection, IdentifyMessage message)
    {
        if (connection.RemoteAddress.IsRelayed)
        {
            lock (_gate)
            {
                _relayedPeers.Add(connection.RemotePeer);
            }

            return;
        }

        if (GetRemoteIp(connection) is not { } ip || !(_options.PrivateNetwork || PublicAddress.IsPublic(ip)))
        {
            return;
        }

        // A hole-punched connection may arrive at the listener, but only from a peer that was connected through a relay.
        var mayBePunched = _switch.GetConnections(connection.RemotePeer).Any(c => c.RemoteAddress.IsRelayed);
        var observed = message.ObservedAddress is { IsRelayed: false } address ? address.WithoutPeer() : null;
        lock (_gate)
        {
            var isNew = !_links.ContainsKey(connection);
            _links[connection] = new Link(ip, message.Protocols.Contains(AutoNatMessages.Protocol));
            var wasContacted = _relayedPeers.Contains(connection.RemotePeer) || _contactedHosts.Contains(IpGroup.From(ip));
            if (!connection.Inbound || mayBePunched || wasContacted)
            {
                _contactedHosts.Add(IpGroup.From(ip));
            }
            else if (isNew && observed is not null && PublicAddress.IsPublic(ip) && GetTracker(ip).State.Verdict != Reachability.Public)
            {
                UpdateCandidates();
                GetTracker(ip).RecordInbound(ip, observed, _time.GetUtcNow());
            }
        }

        Wake();
    }

    /// <summary>A direct connection to a public host, and whether the host serves AutoNAT.</summary>
    private sealed record Link(IPAddress Ip, bool IsServer);

    private sealed record Request(PeerConnection Server, ReachabilityTracker Tracker, int Round, string Voter, IReadOnlyList<Multiaddr> Addresses);
}
