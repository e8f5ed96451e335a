using System.Net.Sockets;
using Akka.Actor;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Keeps this peer connected to the network. The actor dials the bootstrap peers at startup, and redials any disconnected bootstrap peer with backoff. The
/// backoff is reset when this machine's network address changes. The actor also dials the peers that were saved before the last restart, until each has been
/// reached once. Failures to reach these saved peers are not logged. If this peer loses all its neighbors, all saved peers are dialed again.
/// </summary>
internal sealed partial class BootstrapActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan SaveDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan SettleDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LimitedPeerCheckInterval = TimeSpan.FromMinutes(1);

    private readonly Libp2pSwitch _network;
    private readonly PeerOptions _options;
    private readonly IPeerDirectory _directory;
    private readonly PeersFile _file;
    private readonly ILogger _logger;
    private BootstrapBackoff _backoff = BootstrapBackoff.Initial;
    private RecentPeers _knownPeers = RecentPeers.None;
    private DialLogThrottle _logThrottle = DialLogThrottle.None;
    private bool _hasNeighbors;
    private Action? _onNetworkChanged;
    private IDisposable? _observation;

    public BootstrapActor(Libp2pSwitch network, PeerOptions options, IPeerDirectory directory, ILoggerFactory loggers)
    {
        _network = network;
        _options = options;
        _directory = directory;
        _file = new PeersFile(options, loggers);
        _logger = loggers.CreateLogger<BootstrapActor>();

        Receive<Check>(_ => DialMissing());
        Receive<DialCompleted>(OnDialCompleted);
        Receive<RoundEnded>(OnRoundEnded);
        Receive<SavedPeerFailed>(m => _knownPeers = _knownPeers.RecordFailure(m.Peer, m.Neighbors));
        Receive<PeerConnected>(m => OnConnected(m.Peer));
        Receive<PeerLost>(_ => OnPeerLost());
        Receive<SavePeers>(_ => SaveConnectedPeers());
        Receive<NetworkChanged>(_ => OnNetworkChanged());
    }

    public ITimerScheduler Timers { get; set; } = null!;

    /// <summary>Returns whether a connected peer should be saved. IPFS nodes are not. With <c>--network circles</c>, neither are strangers.</summary>
    public static bool IsNeighbor(PeerRecord peer, PeerOptions options, IPeerDirectory directory) =>
        NeighborSwitch.RunsHyperspace(peer) && MayDial(peer.Peer, options, directory);

    protected override void PreStart()
    {
        _knownPeers = _file.Read();
        Self.Tell(Check.Instance);

        var self = Self;
        _onNetworkChanged = () => self.Tell(NetworkChanged.Instance);
        _network.NetworkChanged += _onNetworkChanged;
        _observation = _network.Observe(new Observer(self));

        // A bootstrap peer that is an IPFS node would otherwise be closed when idle, and then redialed.
        foreach (var peer in _options.Bootstrap.Select(address => address.PeerId).OfType<PeerId>())
        {
            _network.Protect(peer, "bootstrap", needed: true);
        }
    }

    protected override void PostStop()
    {
        _network.NetworkChanged -= _onNetworkChanged;
        _observation?.Dispose();

        // The network stops after the actors, so its connections are still open here.
        SaveConnectedPeers();
    }

    private static bool MayDial(PeerId peer, PeerOptions options, IPeerDirectory directory) =>
        options.Network != NetworkMode.Circles || directory.IsKnown(peer.ToString());

    private List<PeerRecord> GetNeighbors()
    {
        var connected = _network.Connections.Select(connection => connection.Peer).Distinct();
        var records = connected.Select(_network.Find).OfType<PeerRecord>();
        return [.. records.Where(peer => IsNeighbor(peer, _options, _directory))];
    }

    private void OnDialCompleted(DialCompleted dial)
    {
        bool shouldLog;
        if (dial.Error is null)
        {
            (_logThrottle, shouldLog) = _logThrottle.RecordSuccess(dial.Address);
            if (shouldLog)
            {
                LogReached(dial.Address);
            }

            return;
        }

        (_logThrottle, shouldLog) = _logThrottle.RecordFailure(dial.Address, dial.Error);
        if (shouldLog)
        {
            LogDialFailed(dial.Address, dial.Error);
        }
    }

    private void OnRoundEnded(RoundEnded round)
    {
        _backoff = _backoff.Next(round.AllConnected);
        if (!round.AllConnected)
        {
            CheckAfter(_backoff.Delay);
        }
        else if (_network.LimitedPeers.Count > 0 && !Timers.IsTimerActive(nameof(Check)))
        {
            // The switch does not report the end of a limited connection, so such connections are polled.
            CheckAfter(LimitedPeerCheckInterval);
        }
    }

    private void OnPeerLost()
    {
        if (_options.JoinsNetwork && GetNeighbors().Count == 0 && _hasNeighbors)
        {
            _hasNeighbors = false;
            CheckAfter(SettleDelay);
        }

        ScheduleCheck();
    }

    private void OnNetworkChanged()
    {
        _backoff = BootstrapBackoff.Initial;
        CheckAfter(SettleDelay);
    }

    private void OnConnected(PeerRecord peer)
    {
        if (!IsNeighbor(peer, _options, _directory))
        {
            return;
        }

        _hasNeighbors = true;
        ScheduleCheck();
        _knownPeers = _knownPeers.RecordConnected([SelectAddresses(peer)]);

        // Saves early, so that a peer that is killed soon after it joined can rejoin.
        if (!Timers.IsTimerActive(nameof(SavePeers)))
        {
            Timers.StartSingleTimer(nameof(SavePeers), SavePeers.Instance, SaveDelay);
        }
    }

    private void ScheduleCheck()
    {
        if (!Timers.IsTimerActive(nameof(Check)))
        {
            CheckAfter(BootstrapBackoff.SteadyInterval);
        }
    }

    private void CheckAfter(TimeSpan delay) => Timers.StartSingleTimer(nameof(Check), Check.Instance, delay);

    private void SaveConnectedPeers()
    {
        _knownPeers = _knownPeers.RecordConnected(GetNeighbors().Select(SelectAddresses));
        _file.Write(_knownPeers);
    }

    // Saved IP addresses are trusted after a restart, so a private address is saved only for a peer that is near.
    private PeerAddresses SelectAddresses(PeerRecord peer)
    {
        var distance = _network.GetDistance(peer.Peer);
        return new PeerAddresses(peer.Peer, [.. peer.Addresses.Where(address => address.IsRelayed || address.GetScope() >= distance)]);
    }

    private void DialMissing()
    {
        var self = Self;
        var connected = _network.ConnectedPeers;
        var missing = _options.Bootstrap.Where(a => a.PeerId is not { } peer || !connected.Contains(peer)).Distinct().ToList();
        var neighbors = GetNeighbors().Select(peer => peer.Peer).ToHashSet();
        var saved = _knownPeers
            .GetPeersToDial(neighbors)
            .Where(peer => MayDial(peer.Peer, _options, _directory))
            .Select(peer => WithoutAddresses(peer, missing))
            .Where(peer => peer.Addresses.Count > 0);

        Task.WhenAll([.. missing.Select(DialBootstrapPeerAsync), .. saved.Select(DialSavedPeerAsync)])
            .PipeTo(self, success: results => new RoundEnded(results.All(isConnected => isConnected)));

        async Task<bool> DialBootstrapPeerAsync(Multiaddr address)
        {
            var error = await TryDialAsync(token => _network.DialAsync(address, token)).ConfigureAwait(false);
            self.Tell(new DialCompleted(address, error));
            return error is null;
        }

        async Task<bool> DialSavedPeerAsync(PeerAddresses peer)
        {
            _network.AddAddresses(peer.Peer, peer.Addresses.Where(address => address.GetScope() != AddressScope.Public), AddressScope.Loopback);
            var error = await TryDialAsync(token => _network.ConnectAsync(peer, token)).ConfigureAwait(false);
            var isConnected = error is null;
            if (!isConnected)
            {
                self.Tell(new SavedPeerFailed(peer.Peer, neighbors));
            }

            return isConnected;
        }
    }

    private static PeerAddresses WithoutAddresses(PeerAddresses peer, List<Multiaddr> excluded)
    {
        var remaining = peer.Addresses.Where(address => !excluded.Contains(address.WithPeer(peer.Peer)));
        return peer with { Addresses = [.. remaining] };
    }

    private async Task<string?> TryDialAsync(Func<CancellationToken, Task> dial)
    {
        using var deadline = new CancellationTokenSource(DialTimeout, _network.TimeProvider);
        try
        {
            await dial(deadline.Token).ConfigureAwait(false);
            return null;
        }
        catch (OperationCanceledException)
        {
            return $"timed out after {DialTimeout.TotalSeconds:0} s";
        }
        catch (IOException e)
        {
            var message = e.InnerException is SocketException socket ? socket.Message : e.Message;
            return message.TrimEnd('.');
        }
    }

    [LoggerMessage(EventId = 2101, Level = LogLevel.Warning, Message = "Failed to dial bootstrap peer {Address}: {Error}. Retrying.")]
    private partial void LogDialFailed(Multiaddr address, string error);

    [LoggerMessage(EventId = 2103, Level = LogLevel.Information, Message = "Connected to bootstrap peer {Address}.")]
    private partial void LogReached(Multiaddr address);

    private sealed record Check
    {
        public static readonly Check Instance = new();
    }

    private sealed record NetworkChanged
    {
        public static readonly NetworkChanged Instance = new();
    }

    private sealed record PeerConnected(PeerRecord Peer);

    private sealed record PeerLost;

    private sealed record SavedPeerFailed(PeerId Peer, IReadOnlySet<PeerId> Neighbors);

    private sealed class Observer(IActorRef actor) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => actor.Tell(new PeerConnected(peer));

        public void LimitedPeerIdentified(PeerRecord peer) => PeerIdentified(peer);

        public void PeerUpdated(PeerRecord peer) => PeerIdentified(peer);

        public void PeerDisconnected(PeerId peer) => actor.Tell(new PeerLost());
    }

    private sealed record SavePeers
    {
        public static readonly SavePeers Instance = new();
    }

    private sealed record DialCompleted(Multiaddr Address, string? Error);

    private sealed record RoundEnded(bool AllConnected);
}

/// <summary>
/// The delay between checks of the connections to the bootstrap peers. While any bootstrap peer is unreachable, the delay starts at 1 s and doubles up to 60 s.
/// After 20 failed rounds, it is 5 minutes. Otherwise, a check follows 10 s after a change of connections.
/// </summary>
/// <param name="Delay">The delay before the next check.</param>
/// <param name="Failures">The number of consecutive rounds in which a dial failed.</param>
internal sealed record BootstrapBackoff(TimeSpan Delay, int Failures)
{
    /// <summary>The delay of a check while all bootstrap peers are reachable.</summary>
    public static readonly TimeSpan SteadyInterval = TimeSpan.FromSeconds(10);

    private const int MaxFrequentRounds = 20;
    private static readonly TimeSpan InitialDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxDelay = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan OutageInterval = TimeSpan.FromMinutes(5);

    public static BootstrapBackoff Initial { get; } = new(TimeSpan.Zero, 0);

    public BootstrapBackoff Next(bool allConnected)
    {
        if (allConnected)
        {
            return new BootstrapBackoff(SteadyInterval, 0);
        }

        if (Failures >= MaxFrequentRounds)
        {
            return new BootstrapBackoff(OutageInterval, Failures);
        }

        return new BootstrapBackoff(ExponentialBackoff.GetDelay(InitialDelay, Failures, MaxDelay), Failures + 1);
    }
}
