using System.Collections.Concurrent;
using System.Threading.Channels;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>
/// Finds peers through provider records in the public IPFS DHT, as a client only. The service keeps a few DHT servers connected, announces this peer under its
/// topics, and dials the peers that it finds there. It records <see cref="ConnectivityStep.Bootstrap"/> and <see cref="ConnectivityStep.Rendezvous"/>.
/// </summary>
public sealed partial class RendezvousService : IAsyncDisposable, ISwitchObserver
{
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan SaveInterval = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationToken _stopped;
    private readonly List<RendezvousTopic> _searches = [];
    private readonly DialCandidates _candidates = new();
    private readonly Libp2pSwitch _switch;
    private readonly RendezvousOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly PublicDhtClient _dht;
    private readonly RendezvousPlanner _planner;
    private readonly BackgroundTasks _tasks;
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private IReadOnlyList<RendezvousTopic> _topics = [];
    private IDisposable? _observation;
    private (DateTimeOffset At, int Count) _saved;
    private int _disposed;

    /// <summary>Creates the service. It sends nothing until <see cref="Start"/> is called.</summary>
    /// <param name="peers">The switch.</param>
    /// <param name="options">The options.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="random">A thread-safe random source.</param>
    /// <param name="logger">The logger.</param>
    public RendezvousService(Libp2pSwitch peers, RendezvousOptions options, TimeProvider? time = null, Random? random = null, ILogger? logger = null)
    {
        _switch = peers;
        _options = options;
        _time = time ?? peers.TimeProvider;
        _logger = logger ?? NullLogger.Instance;
        _stopped = _stopping.Token;
        random ??= Random.Shared;
        _dht = new PublicDhtClient(peers, _time, random, _logger, _stopped);
        _planner = new RendezvousPlanner(random.NextDouble);
        _tasks = new BackgroundTasks(_logger);
    }

    private bool IsOffline => _switch.Connectivity.Find(ConnectivityStep.Bootstrap) is { Succeeded: false };

    /// <summary>Starts connecting to the DHT in the background.</summary>
    public void Start()
    {
        _switch.Listeners.AddressesChanged += Wake;
        _switch.NetworkChanged += OnNetworkChanged;
        _switch.ConnectionIdentified += OnIdentified;
        _observation = _switch.Observe(this);
        Run(LoopAsync);
    }

    /// <summary>Replaces the topics. Earlier topics have priority.</summary>
    public void SetTopics(IReadOnlyList<RendezvousTopic> topics) => UpdateTopics(() => _topics = topics);

    /// <summary>
    /// Looks up a peer in the topic with the given secret until that peer is connected as a neighbor. Returns false if the DHT is unreachable.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was canceled, or the service stopped.</exception>
    public async Task<bool> FindAsync(PeerId peer, ReadOnlyMemory<byte> secret, CancellationToken cancellationToken)
    {
        var topic = new RendezvousTopic(secret, IsAnnounced: false, new HashSet<PeerId> { peer });
        UpdateTopics(() => _searches.Add(topic));
        try
        {
            await WaitUntilAsync(() => IsNeighbor(peer) || IsOffline, cancellationToken).ConfigureAwait(false);
            return IsNeighbor(peer);
        }
        finally
        {
            UpdateTopics(() => _searches.Remove(topic));
        }
    }

    /// <summary>Returns the peers that are announced under a secret, without dialing them. The result is empty if the DHT is unreachable.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled, or the service stopped.</exception>
    public async Task<IReadOnlyList<PeerAddresses>> ListAsync(ReadOnlyMemory<byte> secret, CancellationToken cancellationToken)
    {
        await WaitUntilAsync(() => _switch.Connectivity.Find(ConnectivityStep.Bootstrap) is not null, cancellationToken).ConfigureAwait(false);
        var replies = new ConcurrentQueue<IReadOnlyList<PeerAddresses>>();
        var keys = IsOffline ? [] : new RendezvousTopic(secret, IsAnnounced: false, new HashSet<PeerId>()).GetLookupKeys(_time.GetUtcNow());
        await Task.WhenAll(keys.Select(key => _dht.FindProvidersAsync(key, wanted: null, replies.Enqueue))).WaitAsync(cancellationToken).ConfigureAwait(false);
        return [.. replies.SelectMany(providers => providers).DistinctBy(provider => provider.Peer)];
    }

    /// <summary>Waits until this peer has an address that distant peers can dial, or the DHT is unreachable.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled, or the service stopped.</exception>
    public Task WaitForAddressAsync(CancellationToken cancellationToken) =>
        WaitUntilAsync(() => _switch.ListenAddresses.Any(_options.IsAnnounceable) || IsOffline, cancellationToken);

    /// <summary>Stops the service and saves the known DHT servers.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
        {
            return;
        }

        _switch.Listeners.AddressesChanged -= Wake;
        _switch.NetworkChanged -= OnNetworkChanged;
        _switch.ConnectionIdentified -= OnIdentified;
        _observation?.Dispose();
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _tasks.DrainAsync().ConfigureAwait(false);
        await SaveAsync(_dht.UpdateKnownServers()).ConfigureAwait(false);
        await _dht.DisposeAsync().ConfigureAwait(false);
        _stopping.Dispose();
    }

    void ISwitchObserver.PeerIdentified(PeerRecord peer) => Wake();

    void ISwitchObserver.PeerDisconnected(PeerId peer) => Wake();

    private void OnIdentified(PeerConnection connection, IdentifyMessage message) => Wake();

    private void Wake() => _wake.Writer.TryWrite(true);

    private void OnNetworkChanged() =>
        Update(now =>
        {
            _planner.OnNetworkChanged(now);
            _candidates.OnNetworkChanged(now);
        });

    private void UpdateTopics(Action change) =>
        Update(now =>
        {
            change();
            _planner.SetTopics(_searches.Concat(_topics), now);
        });

    private void Update(Action<DateTimeOffset> change)
    {
        lock (_gate)
        {
            change(_time.GetUtcNow());
        }

        Wake();
    }

    private async Task LoopAsync()
    {
        await RestoreAsync().ConfigureAwait(false);
        using var timer = _time.CreateTimer(_ => Wake(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        do
        {
            var wait = Step();
            timer.Change(wait, Timeout.InfiniteTimeSpan);
            await SaveIfDueAsync().ConfigureAwait(false);
        } while (await _wake.Reader.ReadAsync(_stopped).ConfigureAwait(false));
    }

    private TimeSpan Step()
    {
        var (view, servers) = Inspect();
        foreach (var server in IdleServers.Select(servers))
        {
            Run(() => _switch.DisconnectAsync(server));
        }

        if (view.Servers > 0)
        {
            _switch.Connectivity.Record(ConnectivityStep.Bootstrap, succeeded: true, $"connected to {Count(view.Servers, "DHT server")}");
        }

        lock (_gate)
        {
            if (!_planner.Announces || view.Servers == 0)
            {
                _switch.Connectivity.Clear(ConnectivityStep.Rendezvous);
            }
            else if (view.Addresses.Count == 0)
            {
                _switch.Connectivity.Record(ConnectivityStep.Rendezvous, succeeded: false, "this peer has no public address and no relay address to announce");
            }

            var (jobs, wait) = _planner.Plan(view, _time.GetUtcNow());
            foreach (var job in jobs)
            {
                Run(() => ExecuteAsync(job));
            }

            foreach (var provider in _candidates.Take(view))
            {
                Run(() => DialAsync(provider));
            }

            _changed.SetResult();
            _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return wait;
        }
    }

    private (RendezvousView View, List<ConnectedServer> Servers) Inspect()
    {
        var neighbors = new HashSet<PeerId>();
        var servers = new List<ConnectedServer>();
        var dialedNeighbors = 0;
        var dialedServers = 0;
        foreach (var peer in _switch.Connections.Select(connection => connection.Peer).Distinct())
        {
            var protocols = _switch.Find(peer)?.Protocols ?? [];
            var connections = _switch.GetConnections(peer);
            var isServer = protocols.Contains(RendezvousOptions.DhtProtocol);
            var isRelay = protocols.Contains(RelayMessages.HopProtocol);
            var isDialed = connections.Any(connection => !connection.Inbound);
            if (isServer && isDialed)
            {
                dialedServers++;
            }

            if (protocols.Contains(_options.NeighborProtocol))
            {
                neighbors.Add(peer);

                // The peers of a large LAN would otherwise satisfy each other and never look for the rest of the network.
                if (isDialed && _switch.GetDistance(peer) != AddressScope.Private)
                {
                    dialedNeighbors++;
                }
            }
            else if ((isServer || isRelay) && connections.Count > 0)
            {
                var isIdle = connections.All(c => c.StreamCount == 0 && _time.GetElapsedTime(c.LastUsedAt) >= RendezvousLimits.IdleTimeout);
                var age = _time.GetElapsedTime(connections.Min(connection => connection.StartedAt));
                servers.Add(new ConnectedServer(peer, _switch.IsProtected(peer), isRelay && isDialed, isIdle, age));
            }
        }

        var addresses = AddressRanking.Diversify(_switch.ListenAddresses.Where(_options.IsAnnounceable)).Take(RendezvousLimits.MaxAnnouncedAddresses);
        return (new RendezvousView(dialedServers, neighbors, dialedNeighbors, [.. addresses]), servers);
    }

    private async Task ExecuteAsync(RendezvousJob job)
    {
        var result = 0;
        try
        {
            var work = job switch
            {
                RendezvousJob.Bootstrap bootstrap => BootstrapAsync(bootstrap),
                RendezvousJob.Announce announce => AnnounceAsync(announce),
                RendezvousJob.Lookup lookup => LookUpAsync(lookup.Topic),
                _ => _dht.ExploreAsync(),
            };
            result = await work.ConfigureAwait(false);
        }
        finally
        {
            Update(now => _planner.Complete(job, result, now));
        }
    }

    private async Task<int> BootstrapAsync(RendezvousJob.Bootstrap job)
    {
        var errors = await _dht.BootstrapAsync(job.UsesList ? _options.Bootstrap : []).ConfigureAwait(false);
        var responded = errors.Count(error => error is null);
        var sources = "";
        if (IsAlone() && _options.Fallback is { } fallback)
        {
            sources = $"; no other source helped: {await fallback.FindAsync(peers => JoinAsync(peers, fallback.Distance), _stopped).ConfigureAwait(false)}";
        }

        if (IsAlone())
        {
            var firstError = errors.Length > 0 ? $": {errors[0]}" : "";
            var detail = $"no DHT server responded ({errors.Length} tried){firstError}{sources}";
            LogOffline(IsOffline ? LogLevel.Debug : LogLevel.Information, detail);
            _switch.Connectivity.Record(ConnectivityStep.Bootstrap, succeeded: false, detail);
        }

        return responded;

        bool IsAlone() => responded == 0 && Inspect().View.Servers == 0;

        async Task JoinAsync(IReadOnlyList<PeerAddresses> peers, AddressScope distance)
        {
            var joined = await _dht.JoinUntrustedAsync(peers, distance).ConfigureAwait(false);
            Interlocked.Add(ref responded, joined);
        }
    }

    private async Task<int> AnnounceAsync(RendezvousJob.Announce job)
    {
        var accepted = await _dht.ProvideAsync(job.Topic.GetKey(_time.GetUtcNow()), job.Addresses, job.IsRenewal).ConfigureAwait(false);
        var detail = accepted > 0 ? $"announced to {Count(accepted, "DHT server")}" : "no DHT server accepted the announcement";
        _switch.Connectivity.Record(ConnectivityStep.Rendezvous, accepted > 0, detail);
        LogAnnounced(job.Addresses.Count, accepted);
        return accepted;
    }

    private async Task<int> LookUpAsync(RendezvousTopic topic)
    {
        var counts = await Task.WhenAll(topic.GetLookupKeys(_time.GetUtcNow()).Select(key => _dht.FindProvidersAsync(key, topic.Peers, Offer)))
            .ConfigureAwait(false);
        LogLookedUp(counts[0], counts[1]);
        return counts.Max();

        void Offer(IReadOnlyList<PeerAddresses> providers) =>
            Update(at =>
            {
                foreach (var provider in providers)
                {
                    _candidates.Offer(provider, isWanted: topic.Peers is not null, at);
                }
            });
    }

    private async Task DialAsync(PeerId provider)
    {
        var outcome = CandidateOutcome.Unreachable;
        using var timeout = new TimedCancellation(DialTimeout, _time, _stopped);
        try
        {
            await _switch.ConnectAsync(new PeerAddresses(provider, []), timeout.Token).ConfigureAwait(false);
            await WaitUntilAsync(() => IsIdentified() || _switch.GetConnections(provider).Count == 0, timeout.Token).ConfigureAwait(false);
            if (IsNeighbor(provider))
            {
                outcome = CandidateOutcome.Neighbor;
            }
            else if (IsIdentified() && _switch.GetConnections(provider).Count > 0)
            {
                outcome = CandidateOutcome.Impostor;
            }
        }
        catch (Exception e) when (e is IOException || (e is OperationCanceledException && timeout.TimedOut))
        {
            LogDialFailed(provider, e.Message);
        }
        finally
        {
            Update(now => _candidates.Complete(provider, outcome, now));
        }

        // A lying server can name any peer as a provider, so a connection that this peer needs for another purpose stays open.
        var isInfrastructure = _switch.Find(provider)?.Protocols.Any(p => p is RendezvousOptions.DhtProtocol or RelayMessages.HopProtocol) == true;
        if (!IsNeighbor(provider) && !isInfrastructure && !_switch.IsProtected(provider))
        {
            await Task.WhenAll(_switch.GetConnections(provider).Where(c => !c.Inbound).Select(c => c.CloseAsync())).ConfigureAwait(false);
        }

        bool IsIdentified() => _switch.Find(provider)?.Protocols.Count > 0;
    }

    private bool IsNeighbor(PeerId peer) => _switch.GetConnections(peer).Count > 0 && _switch.Find(peer)?.Protocols.Contains(_options.NeighborProtocol) == true;

    private async Task WaitUntilAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stopped);
        for (var changed = GetNextStep(); !condition(); changed = GetNextStep())
        {
            await changed.WaitAsync(stop.Token).ConfigureAwait(false);
        }

        Task GetNextStep()
        {
            lock (_gate)
            {
                return _changed.Task;
            }
        }
    }

    private async Task RestoreAsync()
    {
        try
        {
            if (_options.Store is { } store && await store.LoadAsync(_stopped).ConfigureAwait(false) is { } bytes)
            {
                _dht.Restore(RoutingTableSnapshot.Decode(bytes));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogStoreFailed("load", e.Message);
        }
    }

    // Saving whenever the list has doubled gives a peer that is killed soon after its first start something to rejoin with.
    private async Task SaveIfDueAsync()
    {
        var now = _time.GetUtcNow();
        if (_dht.TableSize > 0 && (_dht.TableSize >= 2 * _saved.Count || (now - _saved.At).Duration() >= SaveInterval))
        {
            _saved = (now, _dht.TableSize);
            await SaveAsync(_dht.UpdateKnownServers()).ConfigureAwait(false);
        }
    }

    private async Task SaveAsync(IReadOnlyList<PeerAddresses> servers)
    {
        try
        {
            if (_options.Store is { } store && servers.Count > 0)
            {
                await store.SaveAsync(RoutingTableSnapshot.Encode(servers), CancellationToken.None).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogStoreFailed("save", e.Message);
        }
    }

    private void Run(Func<Task> work) =>
        _tasks.Run(async () =>
        {
            try
            {
                await work().ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (_stopped.IsCancellationRequested)
            {
                // The service is stopping.
            }
        });

    private static string Count(int count, string noun) => count == 1 ? $"1 {noun}" : $"{count} {noun}s";

    [LoggerMessage(Message = "The public DHT is unreachable: {Detail}. Retrying in the background.")]
    private partial void LogOffline(LogLevel level, string detail);

    [LoggerMessage(Level = LogLevel.Debug, Message = "Announced {Addresses} addresses to {Servers} DHT servers.")]
    private partial void LogAnnounced(int addresses, int servers);

    [LoggerMessage(Level = LogLevel.Debug, Message = "A rendezvous lookup found {Today} providers for today and {Yesterday} for yesterday.")]
    private partial void LogLookedUp(int today, int yesterday);

    [LoggerMessage(Level = LogLevel.Debug, Message = "Failed to dial provider {Peer}: {Error}")]
    private partial void LogDialFailed(PeerId peer, string error);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Failed to {Action} the known DHT servers: {Error} This peer depends on the bootstrap list instead.")]
    private partial void LogStoreFailed(string action, string error);
}
