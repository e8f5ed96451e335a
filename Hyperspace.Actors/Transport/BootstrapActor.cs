using System.Net.NetworkInformation;
using System.Net.Sockets;
using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Keeps this peer connected to the network. The actor dials the bootstrap peers at startup, and redials any disconnected bootstrap peer with backoff. The
/// backoff is reset when this machine's network address changes. The actor also dials the peers that were saved before the last restart, until each has been
/// reached once. Failures to reach these saved peers are not logged. If this peer loses all its connections, all saved peers are dialed again.
/// </summary>
internal sealed partial class BootstrapActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan SaveInterval = TimeSpan.FromMinutes(1);

    // An address change raises several events, so debounce them.
    private static readonly TimeSpan AddressChangeDelay = TimeSpan.FromMilliseconds(500);
    private readonly ISwitch _network;
    private readonly IReadOnlyList<Multiaddr> _addresses;
    private readonly PeersFile _file;
    private readonly ILogger _logger;
    private BootstrapBackoff _backoff = BootstrapBackoff.Initial;
    private RecentPeers _knownPeers = RecentPeers.None;
    private DialLogThrottle _failed = DialLogThrottle.None;
    private NetworkAddressChangedEventHandler? _onAddressChanged;
    private IDisposable? _observation;

    public BootstrapActor(ISwitch network, IReadOnlyList<Multiaddr> addresses, PeersFile file, ILoggerFactory loggers)
    {
        _network = network;
        _addresses = addresses;
        _file = file;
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

            _knownPeers = _knownPeers.RecordFailure(m.Address);
            if (_addresses.Contains(m.Address))
            {
                (_failed, shouldLog) = _failed.RecordFailure(m.Address, m.Error);
                if (shouldLog)
                {
                    LogDialFailed(m.Address, m.Error);
                }
            }
        });
        Receive<RoundEnded>(m =>
        {
            _backoff = _backoff.Next(m.AllConnected);
            Timers.StartSingleTimer(nameof(Check), Check.Instance, _backoff.Delay);
        });
        Receive<PeerConnected>(m => _knownPeers = _knownPeers.RecordConnected(GetTcpAddresses([m.Peer])));
        Receive<SavePeers>(_ => SaveConnectedPeers());
        Receive<AddressChanged>(_ =>
        {
            _backoff = BootstrapBackoff.Initial;
            Timers.StartSingleTimer(nameof(Check), Check.Instance, AddressChangeDelay);
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        _knownPeers = _file.Read();
        Self.Tell(Check.Instance);
        Timers.StartPeriodicTimer(nameof(SavePeers), SavePeers.Instance, SaveInterval);
        var self = Self;
        _onAddressChanged = (_, _) => self.Tell(AddressChanged.Instance);
        NetworkChange.NetworkAddressChanged += _onAddressChanged;
        _observation = _network.Observe(new Observer(self));
    }

    protected override void PostStop()
    {
        NetworkChange.NetworkAddressChanged -= _onAddressChanged;
        _observation?.Dispose();

        // The network stops after the actors, so its connections are still open here.
        SaveConnectedPeers();
    }

    private void SaveConnectedPeers()
    {
        _knownPeers = _knownPeers.RecordConnected(GetTcpAddresses(_network.ConnectedPeers));
        _file.Write(_knownPeers);
    }

    private IEnumerable<Multiaddr> GetTcpAddresses(IEnumerable<PeerId> peers) =>
        peers.Select(peer => _network.Find(peer)?.Addresses.FirstOrDefault(IsTcp)?.WithPeer(peer)).OfType<Multiaddr>();

    private static bool IsTcp(Multiaddr address) => address.WithoutPeer().Components is [_, { Protocol: "tcp" }];

    private void DialMissing()
    {
        var connected = _network.ConnectedPeers.ToHashSet();
        var missing = _addresses
            .Where(a => a.PeerId is not { } peer || !connected.Contains(peer))
            .Concat(_knownPeers.GetAddressesToDial(connected))
            .Distinct()
            .ToList();
        DialAllAsync(missing).PipeTo(Self);
    }

    private async Task<RoundEnded> DialAllAsync(IReadOnlyList<Multiaddr> addresses)
    {
        var self = Self;
        var results = await Task.WhenAll(addresses.Select(DialAsync)).ConfigureAwait(false);
        foreach (var result in results)
        {
            self.Tell(result);
        }

        return new RoundEnded(results.All(r => r.Error is null));
    }

    private async Task<DialCompleted> DialAsync(Multiaddr address)
    {
        using var deadline = new CancellationTokenSource(DialTimeout);
        try
        {
            await _network.DialAsync(address, deadline.Token).ConfigureAwait(false);
            return new DialCompleted(address, null);
        }
        catch (OperationCanceledException)
        {
            return new DialCompleted(address, $"timed out after {DialTimeout.TotalSeconds:0} s");
        }
        catch (IOException e)
        {
            return new DialCompleted(address, (e.InnerException is SocketException socket ? socket.Message : e.Message).TrimEnd('.'));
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

    private sealed record AddressChanged
    {
        public static readonly AddressChanged Instance = new();
    }

    private sealed record PeerConnected(PeerId Peer);

    private sealed class Observer(IActorRef actor) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => actor.Tell(new PeerConnected(peer.Peer));

        public void PeerDisconnected(PeerId peer)
        {
            // Handled in the next round, because other connections may still be open.
        }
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
/// While all are connected, the delay is 10 s.
/// </summary>
/// <param name="Delay">The delay before the next check.</param>
/// <param name="Failures">The number of consecutive rounds in which a dial failed.</param>
internal sealed record BootstrapBackoff(TimeSpan Delay, int Failures)
{
    private static readonly TimeSpan SteadyInterval = TimeSpan.FromSeconds(10);
    private const double MaxDelaySeconds = 60;

    public static BootstrapBackoff Initial { get; } = new(TimeSpan.Zero, 0);

    public BootstrapBackoff Next(bool allConnected) =>
        allConnected
            ? new BootstrapBackoff(SteadyInterval, 0)
            : new BootstrapBackoff(TimeSpan.FromSeconds(Math.Min(MaxDelaySeconds, Math.Pow(2, Math.Min(Failures, 10)))), Failures + 1);
}
