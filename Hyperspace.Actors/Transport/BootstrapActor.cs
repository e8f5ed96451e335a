using System.Net.Sockets;
using Akka.Actor;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Keeps this peer connected to the network. The actor dials the bootstrap peers at startup, and redials any disconnected bootstrap peer with backoff. The
/// backoff is reset when this machine's network address changes. The actor also dials the peers that were saved before the last restart, until each has been
/// reached once. Failures to reach these saved peers are not logged. If this peer loses all its neighbors, all saved peers are dialed again.
/// </summary>
internal sealed partial class BootstrapActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan SaveInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan EarlySaveDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan SettleDelay = TimeSpan.FromMilliseconds(500);
    private readonly Libp2pSwitch _network;
    private readonly PeerOptions _options;
    private readonly IPeerDirectory _directory;
    private readonly PeersFile _file;
    private readonly ILogger _logger;
    private BootstrapBackoff _backoff = BootstrapBackoff.Initial;
    private RecentPeers _knownPeers = RecentPeers.None;
    private DialLogThrottle _failed = DialLogThrottle.None;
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
        Receive<DialCompleted>(m =>
        {
            bool shouldLog;
            if (m.Error is null)
            {
                (_failed, shouldLog) = _failed.RecordSuccess(m.Address);
                if (shouldLog)
                {
                    LogReached(m.Address);
                }

                return;
            }

            (_failed, shouldLog) = _failed.RecordFailure(m.Address, m.Error);
            if (shouldLog)
            {
                LogDialFailed(m.Address, m.Error);
            }
        });
        Receive<RoundEnded>(m =>
        {
            _backoff = _backoff.Next(m.AllConnected);

            // The end of a limited connection is not reported.
            if (!m.AllConnected || (_network.LimitedPeers.Count > 0 && !Timers.IsTimerActive(nameof(Check))))
            {
                Timers.StartSingleTimer(nameof(Check), Check.Instance, m.AllConnected ? SaveInterval : _backoff.Delay);
            }
        });
        Receive<SavedPeerFailed>(m => _knownPeers = _knownPeers.RecordFailure(m.Peer, m.Neighbors));
        Receive<PeerConnected>(m => OnConnected(m.Peer));
        Receive<PeerLost>(_ =>
        {
            if (_options.JoinsNetwork && GetNeighbors().Count == 0 && _hasNeighbors)
            {
                _hasNeighbors = false;
                Timers.StartSingleTimer(nameof(Check), Check.Instance, SettleDelay);
            }

            ScheduleCheck();
        });
        Receive<SavePeers>(_ => SaveConnectedPeers());
        Receive<NetworkChanged>(_ =>
        {
            _backoff = BootstrapBackoff.Initial;
            Timers.StartSingleTimer(nameof(Check), Check.Instance, SettleDelay);
        });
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
        _network.NetworkChanged += _onNetworkChanged = () => self.Tell(NetworkChanged.Instance);
        _observation = _network.Observe(new Observer(self));

        // A bootstrap peer that is an IPFS node would otherwise be closed when idle, and then redialed.
        foreach (var peer in _options.Bootstrap.Select(address => address.PeerId).OfType<PeerId>())
        {
            _network.Protect(peer, "bootstrap", true);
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

    private List<PeerRecord> GetNeighbors() =>
        [.. _network.Connections.Select(c => c.Peer).Distinct().Select(_network.Find).OfType<PeerRecord>().Where(p => IsNeighbor(p, _options, _directory))];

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
        if (!Timers.IsTimerActive(nameof(OnConnected)))
        {
            Timers.StartSingleTimer(nameof(OnConnected), SavePeers.Instance, _options.JoinsNetwork ? EarlySaveDelay : SaveInterval);
        }
    }

    private void ScheduleCheck()
    {
        if (!Timers.IsTimerActive(nameof(Check)))
        {
            Timers.StartSingleTimer(nameof(Check), Check.Instance, _backoff.Next(allConnected: true).Delay);
        }
    }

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
            .Select(peer => peer with { Addresses = [.. peer.Addresses.Where(address => !missing.Contains(address.WithPeer(peer.Peer)))] })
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
            var isConnected = await TryDialAsync(token => _network.ConnectAsync(peer, token)).ConfigureAwait(false) is null;
            if (!isConnected)
            {
                self.Tell(new SavedPeerFailed(peer.Peer, neighbors));
            }

            return isConnected;
        }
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
            return (e.InnerException is SocketException socket ? socket.Message : e.Message).TrimEnd('.');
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
    private static readonly TimeSpan SteadyInterval = TimeSpan.FromSeconds(10);
    private const double MaxDelaySeconds = 60;
    private const int MaxFrequentRounds = 20;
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

        return new BootstrapBackoff(TimeSpan.FromSeconds(Math.Min(MaxDelaySeconds, Math.Pow(2, Math.Min(Failures, 10)))), Failures + 1);
    }
}
