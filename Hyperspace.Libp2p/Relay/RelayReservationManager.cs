using System.Threading.Channels;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Maintains this peer's relay reservations, at the configured relays and at the best connected peers that offer to relay (<see cref="RelaySelection"/>). A
/// relay that fails is replaced immediately and retried with exponential backoff. Releasing a reservation does not close the circuits through that relay.
/// </summary>
public sealed class RelayReservationManager : IAsyncDisposable
{
    private const string ProtectionTag = "relay-reservation";
    private const int ReservationsIfPublicOverIPv6 = 1;
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);

    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly CancellationTokenSource _stop = new();
    private readonly Libp2pSwitch _switch;
    private readonly RelayReservationOptions _options;
    private readonly TimeProvider _time;
    private readonly Random _random;
    private readonly ILogger _logger;

    // Only the loop uses the entries, so they need no lock.
    private readonly Dictionary<PeerId, Entry> _entries = [];
    private string? _lastFailure;
    private Task _running = Task.CompletedTask;
    private int _wanted = RelayReservationLimits.Reservations;
    private int _resetRequested;
    private int _scanRequested = 1;

    /// <summary>Creates the manager. No reservations are requested until <see cref="Start"/> is called.</summary>
    /// <param name="peers">The switch, which must have the relay transport (<see cref="RelayExtensions.UseRelays"/>).</param>
    /// <param name="options">The relays to use.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="random">The random source that spreads peers over relays of the same rank.</param>
    /// <param name="logger">The logger.</param>
    /// <exception cref="ArgumentException">A relay address has no peer id.</exception>
    public RelayReservationManager(
        Libp2pSwitch peers,
        RelayReservationOptions options,
        TimeProvider? time = null,
        Random? random = null,
        ILogger<RelayReservationManager>? logger = null
    )
    {
        ArgumentNullException.ThrowIfNull(options);
        _switch = peers;
        _options = options;
        _time = time ?? peers.TimeProvider;
        _random = random ?? Random.Shared;
        _logger = logger ?? NullLogger<RelayReservationManager>.Instance;
        foreach (var address in options.Relays)
        {
            var relay = address.PeerId ?? throw new ArgumentException($"Relay address '{address}' has no peer id. Append /p2p/<peer id>.", nameof(options));
            _entries[relay] = new Entry(relay, order: 0) { Configured = [.. options.Relays.Where(a => a.PeerId == relay)] };
        }
    }

    /// <summary>Starts making reservations. Does nothing if no relay is configured and automatic reservations are disabled.</summary>
    public void Start()
    {
        if (_entries.Count > 0 || _options.Rank is not null)
        {
            _running = Task.Run(RunAsync);
        }
    }

    /// <summary>Sets this peer's reachability. A peer needs a relay unless it is public over IPv4. Being public only over IPv6 is not enough.</summary>
    public void SetPublic(bool ipv4, bool ipv6)
    {
        var wanted = (ipv4, ipv6) switch
        {
            (true, _) => 0,
            (false, true) => ReservationsIfPublicOverIPv6,
            (false, false) => RelayReservationLimits.Reservations,
        };
        Volatile.Write(ref _wanted, wanted);
        Wake();
    }

    /// <summary>Discards the backoff of all relays and ranks them again. Call this when <see cref="RelayReservationOptions.Rank"/> may have changed.</summary>
    public void Refresh()
    {
        Volatile.Write(ref _resetRequested, 1);
        Wake();
    }

    /// <summary>Releases the reservations.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
    }

    private void Wake() => _wake.Writer.TryWrite(true);

    private async Task RunAsync()
    {
        using var observing = _switch.Observe(new Observer(this));
        using var ticks = _time.CreateTimer(_ => Wake(), null, CheckInterval, CheckInterval);
        _switch.NetworkChanged += Refresh;
        _switch.Recovery.SentinelSilent += Wake;
        try
        {
            while (true)
            {
                await UpdateEntriesAsync().ConfigureAwait(false);
                var now = _time.GetUtcNow();
                Reconcile(now);
                ticks.Change(_entries.Values.Min(entry => GetCheckDelay(entry, now)) ?? Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
                await _wake.Reader.ReadAsync(_stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            await Task.WhenAll(_entries.Values.Select(EndAttemptAsync)).ConfigureAwait(false);
        }
        finally
        {
            _switch.NetworkChanged -= Refresh;
            _switch.Recovery.SentinelSilent -= Wake;
        }
    }

    // Events report everything except the end of a backoff, a request or a handover.
    private static TimeSpan? GetCheckDelay(Entry entry, DateTimeOffset now)
    {
        if (entry.Attempt is { } attempt)
        {
            var isSettled = attempt is { Listener: not null, ReplacedAt: null };
            return isSettled ? null : CheckInterval;
        }

        var untilRetry = entry.RetryAt - now;
        if (untilRetry <= TimeSpan.Zero)
        {
            return null;
        }

        return untilRetry > CheckInterval ? untilRetry : CheckInterval;
    }

    private async Task UpdateEntriesAsync()
    {
        if (Interlocked.Exchange(ref _scanRequested, 0) == 1 && _options.Rank is not null)
        {
            foreach (var peer in _switch.ConnectedPeers.Where(p => !_entries.ContainsKey(p) && FindOffer(p) is not null))
            {
                _entries[peer] = new Entry(peer, _random.Next());
            }
        }

        foreach (var entry in _entries.Values.Where(e => e.Attempt?.Result.IsCompleted == true))
        {
            await EndAttemptAsync(entry).ConfigureAwait(false);
        }

        if (Interlocked.Exchange(ref _resetRequested, 0) == 1)
        {
            foreach (var entry in _entries.Values)
            {
                entry.RetryAt = default;
                entry.Backoff = TimeSpan.Zero;
            }
        }

        // The latest relays are remembered, because all connections are lost when this machine sleeps or changes its address.
        var disconnected = _entries
            .Values.Where(e => e is { Configured: [], Attempt: null } && _switch.GetConnections(e.Relay).Count == 0)
            .OrderByDescending(e => e.LastReservedAt)
            .Where((e, index) => e.LastReservedAt == default || index >= RelayReservationLimits.MaxFormerRelays);
        foreach (var entry in disconnected.ToArray())
        {
            _entries.Remove(entry.Relay);
        }
    }

    private void Reconcile(DateTimeOffset now)
    {
        var wanted = Volatile.Read(ref _wanted);

        // Other peers know the addresses of the older reservations. Relays that this peer dialed come next, because anybody can connect to it.
        var candidates = _entries
            .Values.OrderBy(e => (e.Attempt?.StartedAt ?? now, !_switch.HasDialed(e.Relay), e.Order))
            .Select(e => Describe(e, now, wanted))
            .OfType<RelayCandidate>()
            .ToDictionary(c => c.Relay);
        foreach (var entry in RelaySelection.Select(candidates.Values, wanted).Select(relay => _entries[relay]).Where(e => e.Attempt is null))
        {
            if (entry.Configured.Length > 0 || _entries.Values.Count(e => e is { Configured: [], Attempt: not null }) < RelayReservationLimits.MaxReservations)
            {
                StartAttempt(entry, now);
            }
        }

        // Only a reservation that was granted can replace another one.
        var retained = RelaySelection.Select(candidates.Values.Where(c => _entries[c.Relay].Attempt?.Listener is not null), wanted);
        foreach (var entry in _entries.Values)
        {
            if (entry.Attempt is not { } attempt)
            {
                continue;
            }

            if (attempt.Listener is null || retained.Contains(entry.Relay))
            {
                attempt.ReplacedAt = null;
            }
            else
            {
                attempt.ReplacedAt ??= now;
            }

            if (wanted == 0 || !candidates.ContainsKey(entry.Relay) || now - attempt.ReplacedAt >= RelayReservationLimits.HandoverPeriod)
            {
                attempt.Release.Cancel();
            }
        }

        Report(wanted, candidates.Values.Count(c => c.State == RelayState.Reserved), candidates.Values.Any(c => c.State == RelayState.Requested));
    }

    /// <summary>Returns a relay's current state, or null if the relay cannot be used now.</summary>
    private RelayCandidate? Describe(Entry entry, DateTimeOffset now, int wanted)
    {
        var connection = _switch.FindDirectConnection(entry.Relay);
        var offer = FindOffer(entry.Relay);
        if (IsBackingOff(entry, now, isConnected: connection is not null))
        {
            return null;
        }

        var isAutomatic = entry.Configured.Length == 0;

        // A reservation whose connection has just closed must end as lost. Releasing it would skip the backoff.
        var isKnownToRelay = connection is null ? entry.LastReservedAt != default || entry.Attempt?.Listener is not null : offer is not null;
        if (isAutomatic && !isKnownToRelay)
        {
            return null;
        }

        var addresses = GetAddresses(offer, connection).Concat(entry.Configured).Where(a => _options.PrivateNetwork || RelayAddresses.IsGlobal(a)).ToArray();
        var hasIPv4 = entry.Configured.Concat(addresses).Any(a => !RelayAddresses.IsIPv6(a));
        var lacksAddress = connection is not null && addresses.Length == 0;
        var lacksRequiredIPv4 = wanted == ReservationsIfPublicOverIPv6 && !hasIPv4;
        if (isAutomatic && (lacksAddress || lacksRequiredIPv4))
        {
            return null;
        }

        if (!isAutomatic)
        {
            entry.Rank = RelayRank.Configured;
        }
        else if (offer is not null)
        {
            entry.Rank = _options.Rank!(offer);
        }

        var state = GetState(entry, now, isResponsive: connection is not (null or { Liveness.IsSilent: true, IsLoopback: false }));
        var host = connection is not null && PublicAddress.IsPublic(connection.RemoteAddress) ? IpGroup.From(connection.RemoteAddress) : null;
        return new RelayCandidate(entry.Relay, entry.Rank, state, hasIPv4, host);
    }

    private static bool IsBackingOff(Entry entry, DateTimeOffset now, bool isConnected) =>
        entry.Attempt is null && now < entry.RetryAt && !(entry.WasUnreachable && isConnected);

    private static RelayState GetState(Entry entry, DateTimeOffset now, bool isResponsive) =>
        entry.Attempt switch
        {
            _ when !isResponsive => RelayState.Doubtful,
            null => RelayState.Connected,
            { Listener: not null } => RelayState.Reserved,
            var attempt => now - attempt.StartedAt < RelayReservationLimits.ResponseTimeout ? RelayState.Requested : RelayState.Doubtful,
        };

    private static IEnumerable<Multiaddr> GetAddresses(PeerRecord? offer, PeerConnection? connection) =>
        (offer?.Addresses ?? []).Concat(connection is { Inbound: false } ? [connection.RemoteAddress] : []).Where(a => !a.IsRelayed);

    private PeerRecord? FindOffer(PeerId peer) => _switch.Find(peer) is { } record && record.Protocols.Contains(RelayMessages.HopProtocol) ? record : null;

    private void StartAttempt(Entry entry, DateTimeOffset now)
    {
        // Without an address, an existing connection is used, or all known addresses are dialed one after the other.
        var connection = _switch.FindDirectConnection(entry.Relay);
        if (connection is { Inbound: false } && RelayAddresses.IsGlobal(connection.RemoteAddress))
        {
            entry.Dialed = connection.RemoteAddress;
        }

        var address = entry switch
        {
            { Configured.Length: > 0 } => entry.Configured[entry.Failures % entry.Configured.Length],
            { Dialed: { } dialed } when connection is null && entry.Failures % 2 == 0 => dialed.WithPeer(entry.Relay),
            _ => Multiaddr.Parse($"/p2p/{entry.Relay}"),
        };
        var attempt = new Attempt(now, CancellationTokenSource.CreateLinkedTokenSource(_stop.Token));
        entry.Attempt = attempt;
        _switch.Protect(entry.Relay, ProtectionTag, needed: true);
        attempt.Result = Task.Run(() => HoldAsync(entry.Relay, Multiaddr.Parse($"{address}/p2p-circuit"), attempt));
        attempt.Result.ConfigureAwait(false).GetAwaiter().OnCompleted(Wake);
    }

    /// <summary>Makes a reservation and holds it until it ends. Returns the cause, or null if the reservation was released.</summary>
    private async Task<string?> HoldAsync(PeerId relay, Multiaddr address, Attempt attempt)
    {
        var released = attempt.Release.Token;
        try
        {
            var listener = (CircuitListener)await _switch.ListenAsync(address, released).ConfigureAwait(false);
            await using (listener.ConfigureAwait(false))
            {
                if (listener.Addresses.Count == 0)
                {
                    return $"relay {relay} reported no usable address";
                }

                _logger.LogInformation("Reservation acquired: this peer is reachable through relay {Relay}", relay);
                attempt.Listener = listener;
                Wake();
                using var ended = CancellationTokenSource.CreateLinkedTokenSource(listener.Ended, released);
                await Task.Delay(Timeout.InfiniteTimeSpan, _time, ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            return released.IsCancellationRequested ? null : $"the reservation at relay {relay} was lost";
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            return released.IsCancellationRequested ? null : e.Message.TrimEnd('.');
        }
    }

    private async Task EndAttemptAsync(Entry entry)
    {
        if (entry.Attempt is not { } attempt)
        {
            return;
        }

        var failure = await attempt.Result.ConfigureAwait(false);
        var now = _time.GetUtcNow();
        attempt.Release.Dispose();
        entry.Attempt = null;
        if (attempt.Listener is not null)
        {
            entry.LastReservedAt = now;
        }

        _switch.Protect(entry.Relay, ProtectionTag, needed: false);
        if (failure is null)
        {
            return;
        }

        // A relay that grants reservations and drops them again must back off like one that refuses them.
        var wasStable = attempt.Listener is not null && now - attempt.StartedAt >= RelayReservationLimits.HandoverPeriod;
        entry.Backoff = wasStable ? TimeSpan.Zero : ExponentialBackoff.GetNext(entry.Backoff, RelayReservationLimits.MaxBackoff, InitialBackoff);
        entry.RetryAt = now + entry.Backoff;
        entry.Failures = attempt.Listener is null ? entry.Failures + 1 : 0;
        entry.WasUnreachable = attempt.Listener is null && _switch.FindDirectConnection(entry.Relay) is null;
        _lastFailure = failure;
        _logger.Log(entry.Configured.Length > 0 ? LogLevel.Information : LogLevel.Debug, "Reservation at relay {Relay} failed: {Reason}", entry.Relay, failure);
    }

    private void Report(int wanted, int reserved, bool waiting)
    {
        if (wanted == 0)
        {
            _switch.Connectivity.Record(ConnectivityStep.Reservation, succeeded: true, "not needed, because this peer is publicly reachable");
        }
        else if (reserved > 0)
        {
            _lastFailure = null;
            _switch.Connectivity.Record(ConnectivityStep.Reservation, succeeded: true, reserved == 1 ? "1 relay" : $"{reserved} relays");
        }
        else if (!waiting)
        {
            var cause = _lastFailure ?? (_entries.Values.Any(e => e.Attempt is not null) ? "no relay has responded" : "no connected peer offers a relay");
            _switch.Connectivity.Record(ConnectivityStep.Reservation, succeeded: false, cause);
        }
    }

    private sealed class Entry(PeerId relay, int order)
    {
        public PeerId Relay => relay;

        /// <summary>A random position among the relays of the same rank.</summary>
        public int Order => order;

        /// <summary>The addresses that the user specified, which are tried in turn. Empty for an automatic relay.</summary>
        public Multiaddr[] Configured { get; init; } = [];

        /// <summary>The address at which an automatic relay was last dialed successfully.</summary>
        public Multiaddr? Dialed { get; set; }

        public RelayRank Rank { get; set; } = RelayRank.Other;

        public Attempt? Attempt { get; set; }

        public int Failures { get; set; }

        /// <summary>Whether the latest failure was a failed dial. The backoff then ends as soon as the relay is connected.</summary>
        public bool WasUnreachable { get; set; }

        public TimeSpan Backoff { get; set; }

        public DateTimeOffset RetryAt { get; set; }

        public DateTimeOffset LastReservedAt { get; set; }
    }

    private sealed class Attempt(DateTimeOffset startedAt, CancellationTokenSource release)
    {
        private volatile CircuitListener? _listener;

        public DateTimeOffset StartedAt => startedAt;

        public CancellationTokenSource Release => release;

        public Task<string?> Result { get; set; } = Task.FromResult<string?>(null);

        /// <summary>The listener, once the relay has granted the reservation.</summary>
        public CircuitListener? Listener
        {
            get => _listener;
            set => _listener = value;
        }

        public DateTimeOffset? ReplacedAt { get; set; }
    }

    private sealed class Observer(RelayReservationManager owner) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => PeerUpdated(peer);

        public void PeerUpdated(PeerRecord peer)
        {
            if (peer.Protocols.Contains(RelayMessages.HopProtocol))
            {
                Volatile.Write(ref owner._scanRequested, 1);
            }

            owner.Wake();
        }

        public void PeerDisconnected(PeerId peer) => owner.Wake();
    }
}
