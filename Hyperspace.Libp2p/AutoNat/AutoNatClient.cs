using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.AutoNat.Wire;
using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.AutoNat;

/// <summary>
/// Determines whether this peer can be dialed from the public internet (libp2p/specs autonat). The client periodically asks a connected AutoNAT server to dial
/// this peer back, and decides based on the responses. While this peer is publicly reachable, the addresses at which a dial-back succeeded are announced to
/// other peers.
/// </summary>
public sealed class AutoNatClient : IAsyncDisposable
{
    private const int MaxObserved = 8;
    private static readonly string[] Protocols = [AutoNatMessages.Protocol];

    private readonly Lock _gate = new();
    private readonly Libp2pSwitch _switch;
    private readonly AutoNatOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Random _random;
    private readonly CancellationTokenSource _stop = new();
    private readonly Dictionary<PeerId, DateTimeOffset> _lastRequestAt = [];
    private readonly LinkedList<IPAddress> _observed = new();
    private readonly HashSet<Multiaddr> _confirmedAddresses = [];
    private ReachabilityState _state;
    private Task _running = Task.CompletedTask;

    /// <summary>Creates the client. No requests are sent until <see cref="Start"/> is called.</summary>
    /// <param name="peers">The switch.</param>
    /// <param name="options">The probe intervals and the number of responses that must agree.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="random">The random source that selects the server for each request.</param>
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
        _time = time ?? TimeProvider.System;
        _random = random ?? Random.Shared;
        _logger = logger ?? NullLogger<AutoNatClient>.Instance;
        _state = new ReachabilityState(_options.RequiredVotes, _options.MaxVoteAge);
        peers.ConnectionIdentified += OnConnectionIdentified;
    }

    /// <summary>Raised when the reachability changes. Handlers run on a background thread, one call at a time.</summary>
    public event Action<Reachability>? Changed;

    /// <summary>The current reachability state.</summary>
    public ReachabilityState State
    {
        get
        {
            lock (_gate)
            {
                return _state;
            }
        }
    }

    /// <summary>Starts sending periodic dial-back requests.</summary>
    public void Start() => _running = Task.Run(RunAsync);

    /// <summary>Asks an AutoNAT server to dial this peer back. Only Ok and DialError responses are used to decide whether this peer is reachable.</summary>
    /// <exception cref="IOException">The peer is unreachable, does not support AutoNAT, or violated the protocol.</exception>
    public async Task<DialBackStatus> RequestDialBackAsync(PeerId peer, CancellationToken cancellationToken = default)
    {
        IReadOnlyList<Multiaddr> candidates;
        lock (_gate)
        {
            candidates = AutoNatMessages.GetCandidateAddresses(_switch.ListenAddresses, _observed, _options.PrivateNetwork);
        }

        using var timeout = new TimedCancellation(_options.RequestTimeout, _time, cancellationToken);
        await using var stream = await _switch.OpenStreamAsync(peer, Protocols, timeout.Token).ConfigureAwait(false);
        await stream.WriteAsync(AutoNatMessages.CreateRequest(_switch.LocalPeer, candidates).ToLengthPrefixed(), timeout.Token).ConfigureAwait(false);
        var reply = await AutoNatMessages.ReadAsync(stream, timeout.Token).ConfigureAwait(false);
        if (reply is not { Type: Message.Types.MessageType.DialResponse, DialResponse: { HasStatus: true } response })
        {
            throw new AutoNatException($"Invalid AutoNAT response from {peer}: expected a DialResponse.");
        }

        var status = (DialBackStatus)response.Status;
        _logger.LogDebug("AutoNAT dial-back response from {Peer}: {Status} {Text}", peer, status, response.StatusText);
        if (status is DialBackStatus.Ok or DialBackStatus.DialError)
        {
            var address = response.HasAddr ? AutoNatMessages.ParseAddress(response.Addr)?.WithoutPeer() : null;
            RecordResult(peer, status == DialBackStatus.Ok, candidates.FirstOrDefault(c => c.Equals(address)));
        }

        return status;
    }

    /// <summary>Stops sending dial-back requests.</summary>
    public async ValueTask DisposeAsync()
    {
        _switch.ConnectionIdentified -= OnConnectionIdentified;
        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
    }

    private void RecordResult(PeerId peer, bool reached, Multiaddr? address)
    {
        if ((_options.PrivateNetwork ? peer.ToString() : GetNetworkPrefix(peer)) is not { } voter)
        {
            return;
        }

        Reachability before,
            after;
        Multiaddr[] announce;
        lock (_gate)
        {
            before = _state.Verdict;
            _state = _state.Observe(voter, reached, _time.GetUtcNow());
            after = _state.Verdict;
            if (reached && address is not null && _confirmedAddresses.Count < AutoNatLimits.MaxAddresses)
            {
                _confirmedAddresses.Add(address);
            }
            else if (after == Reachability.Private)
            {
                _confirmedAddresses.Clear();
            }

            announce = after == Reachability.Public ? [.. _confirmedAddresses] : [];
        }

        _switch.AnnounceConfirmedAddresses(announce);
        if (before != after)
        {
            _logger.LogInformation("Reachability changed: other peers {Can} dial this peer", after == Reachability.Public ? "can" : "cannot");
            Changed?.Invoke(after);
        }
    }

    private async Task RunAsync()
    {
        try
        {
            while (true)
            {
                var delay = State.Verdict == Reachability.Unknown ? _options.RetryInterval : _options.RefreshInterval;
                await Task.Delay(delay, _time, _stop.Token).ConfigureAwait(false);
                if (SelectServer() is { } peer)
                {
                    await TryRequestDialBackAsync(peer).ConfigureAwait(false);
                }
            }
        }
        catch (OperationCanceledException)
        {
            // Disposed.
        }
    }

    private async Task TryRequestDialBackAsync(PeerId peer)
    {
        try
        {
            await RequestDialBackAsync(peer, _stop.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException || (e is OperationCanceledException && !_stop.IsCancellationRequested))
        {
            _logger.LogDebug("AutoNAT request to {Peer} failed: {Reason}", peer, e.Message);
        }
    }

    /// <summary>
    /// Selects a random connected AutoNAT server that was not queried recently. Returns null if there is none, or if this peer has no address for a server to
    /// dial back.
    /// </summary>
    private PeerId? SelectServer()
    {
        var now = _time.GetUtcNow();
        lock (_gate)
        {
            if (AutoNatMessages.GetCandidateAddresses(_switch.ListenAddresses, _observed, _options.PrivateNetwork).Count == 0)
            {
                return null;
            }

            foreach (var (peer, at) in _lastRequestAt)
            {
                if (now - at >= _options.RefreshInterval)
                {
                    _lastRequestAt.Remove(peer);
                }
            }

            PeerId[] servers =
            [
                .. _switch.ConnectedPeers.Where(p => !_lastRequestAt.ContainsKey(p) && _switch.Find(p)?.Protocols.Contains(AutoNatMessages.Protocol) == true),
            ];
            if (servers.Length == 0)
            {
                return null;
            }

            var next = servers[_random.Next(servers.Length)];
            _lastRequestAt[next] = now;
            return next;
        }
    }

    private void OnConnectionIdentified(PeerConnection connection, IdentifyMessage message)
    {
        // Over a relayed connection, the observed address is the relay's address.
        if (connection.RemoteAddress.IsRelayed || message.ObservedAddress is not { } observed || IpGroup.GetIpAddress(observed) is not { } ip)
        {
            return;
        }

        lock (_gate)
        {
            _observed.Remove(ip);
            _observed.AddFirst(ip);
            while (_observed.Count > MaxObserved)
            {
                _observed.RemoveLast();
            }
        }
    }

    /// <summary>
    /// Returns the network prefix (IPv4 /16 or IPv6 /32) of an AutoNAT server. All servers with the same prefix share one vote on whether the local peer is
    /// reachable. The prefixes are broad so that one operator cannot cast many votes.
    /// </summary>
    private string? GetNetworkPrefix(PeerId peer) =>
        _switch.GetRemoteAddress(peer) is { } address && IpGroup.GetIpAddress(address) is { } ip
            ? Convert.ToHexString(ip.GetAddressBytes().AsSpan(0, ip.AddressFamily == AddressFamily.InterNetwork ? 2 : 4))
            : null;
}
