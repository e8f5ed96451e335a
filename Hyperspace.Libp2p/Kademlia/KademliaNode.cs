using Google.Protobuf.Collections;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia.Wire;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// Provides thread-safe access to the <see cref="KademliaServer"/> state. It also sends requests to other peers and updates the routing table with the results.
/// </summary>
internal sealed class KademliaNode : IAsyncDisposable
{
    private const int MaxPings = 4;
    private const int MaxStale = 32;
    private static readonly TimeSpan ResponsivenessPollInterval = TimeSpan.FromMilliseconds(250);
    private readonly Lock _gate = new();
    private readonly ISwitch _switch;
    private readonly KademliaOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly KademliaMessenger _messenger;
    private readonly KademliaServer _server;
    private readonly QueryLimits _limits;
    private readonly SemaphoreSlim _queries;
    private readonly CancellationTokenSource _stopping = new();
    private readonly HashSet<PeerId> _pinged = [];

    public KademliaNode(ISwitch @switch, KademliaOptions options, TimeProvider time, ILogger logger)
    {
        _switch = @switch;
        _options = options;
        _time = time;
        _logger = logger;
        _messenger = new KademliaMessenger(@switch, options, time);
        _server = new KademliaServer(@switch.LocalPeer, options, GetAddresses, GetFilter);
        _queries = new SemaphoreSlim(options.MaxConcurrentQueries);
        _limits = new QueryLimits
        {
            K = options.K,
            Alpha = options.Alpha,
            DisjointPaths = options.DisjointPaths,
            RpcTimeout = options.RpcTimeout,
            QueryTimeout = options.QueryTimeout,
        };
    }

    public PeerId Self => _switch.LocalPeer;

    /// <summary>Whether this peer serves the DHT. A client never pings the peers in its routing table, because nobody else relies on that table.</summary>
    public bool IsServer { get; set; }

    /// <summary>Whether this peer's own background traffic has reached its cap.</summary>
    public bool IsOverCap => _switch.Traffic?.Budget.State.IsOwnPaused == true;

    public bool IsConnected(PeerId peer) => _switch.ConnectedPeers.Contains(peer);

    /// <summary>Returns the known addresses of the given peer. For the local peer, returns its listen addresses.</summary>
    public IReadOnlyList<Multiaddr> GetAddresses(PeerId peer) =>
        KademliaMessages.Prioritize(peer == Self ? _switch.ListenAddresses : _switch.Find(peer)?.Addresses ?? [], _options.MaxAddressesPerPeer);

    /// <summary>Returns the predicate for the addresses that may be exchanged with a peer.</summary>
    public Func<Multiaddr, bool> GetFilter(PeerId peer)
    {
        var distance = _switch.GetDistance(peer);
        return address => _switch.IsUsable(address, distance);
    }

    /// <summary>
    /// Runs a function on the server state while holding the lock. The function must return quickly. The only external code that it may call is a record
    /// validator or one of the switch's lookups, such as <see cref="ISwitch.Find"/>.
    /// </summary>
    public T WithLock<T>(Func<KademliaServer, T> action)
    {
        lock (_gate)
        {
            return action(_server);
        }
    }

    /// <summary>Runs an action on the server state under the lock.</summary>
    public void WithLock(Action<KademliaServer> action)
    {
        lock (_gate)
        {
            action(_server);
        }
    }

    /// <summary>Records that a peer in DHT server mode is alive. Returns true if that peer was just added to an empty routing table.</summary>
    public bool MarkSeen(PeerId peer)
    {
        RoutingEntry? questionable;
        var shouldProbe = false;
        bool isFirstEntry;
        var group = _switch.GetRemoteIps(peer) is [var ip, ..] ? AddressBlock.From(ip) : null;
        lock (_gate)
        {
            if (_server.Offenses.IsBanned(peer, _time.GetUtcNow()))
            {
                return false;
            }

            var before = _server.Table.Count;
            (_server.Table, _, questionable) = _server.Table.MarkSeen(peer, group, _time.GetUtcNow());
            isFirstEntry = before == 0 && _server.Table.Count == 1;
            if (questionable is null || _time.GetUtcNow() - questionable.LastSeen < _options.QuestionableAfter)
            {
                return isFirstEntry;
            }

            if (!IsServer)
            {
                // The peer that was just seen is the newest replacement, so it takes the place.
                _server.Table = _server.Table.Remove(questionable.Peer);
            }
            else if (_pinged.Count < MaxPings)
            {
                shouldProbe = _pinged.Add(questionable.Peer);
            }
        }

        if (shouldProbe)
        {
            ProbeAsync(questionable.Peer).OnFailure(e => _logger.LogError(e, "Failed to probe a Kademlia peer."));
        }

        return isFirstEntry;
    }

    /// <summary>
    /// Returns the peers that a query starts with. These are the peers in the routing table that are closest to the key. If there are too few, connected peers
    /// that run in DHT server mode are added.
    /// </summary>
    public IReadOnlyList<PeerId> GetSeedPeers(ReadOnlySpan<byte> key)
    {
        var target = DhtKey.From(key);
        var closest = WithLock(s => s.Table.GetClosest(target, _options.K));
        if (closest.Count >= _options.K)
        {
            return closest;
        }

        var connected = _switch.ConnectedPeers.Where(p => _switch.Find(p)?.Protocols.Contains(_options.ProtocolId) == true);
        return [.. closest.Concat(connected).Distinct().Take(_options.K)];
    }

    /// <summary>Runs a query that sends the same request to every peer that it contacts. Waits first if too many queries are running.</summary>
    /// <param name="key">The lookup target.</param>
    /// <param name="request">The request to send to each peer.</param>
    /// <param name="isValid">
    /// Validates a response, or null to accept all responses. An invalid response is discarded and counts as an offense. Called concurrently.
    /// </param>
    /// <param name="onReply">Called for each valid response, one at a time, before the query continues.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    public Task<LookupResult> LookupAsync(
        ReadOnlyMemory<byte> key,
        Message request,
        Func<Message, bool>? isValid,
        Action<LookupReply, KademliaLookup>? onReply,
        CancellationToken cancellationToken
    ) => LookupAsync(key, request, _limits, isValid, onReply, cancellationToken);

    /// <summary>Adds the servers near a key to the routing table. Uses a reduced, single-path lookup that costs about a quarter of a full lookup.</summary>
    public Task ExploreAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken)
    {
        var narrow = _limits with { K = Math.Min(_limits.K, KademliaLimits.RefreshPeers), Alpha = Math.Min(_limits.Alpha, 3), DisjointPaths = 1 };
        return LookupAsync(key, KademliaMessages.FindNode(key.Span), narrow, null, null, cancellationToken);
    }

    private async Task<LookupResult> LookupAsync(
        ReadOnlyMemory<byte> key,
        Message request,
        QueryLimits limits,
        Func<Message, bool>? isValid,
        Action<LookupReply, KademliaLookup>? onReply,
        CancellationToken cancellationToken
    )
    {
        await _queries.WaitAsync(cancellationToken).ConfigureAwait(false);
        var started = _time.GetTimestamp();
        try
        {
            var lookup = new KademliaLookup(new KademliaQuery(DhtKey.From(key.Span), Self, limits, _time.GetUtcNow()), QueryPeerAsync, _time);
            return await lookup.RunAsync(GetSeedPeers(key.Span), reply => onReply?.Invoke(reply, lookup), cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Libp2pTelemetry.Lookups.Record(_time.GetElapsedTime(started).TotalSeconds);
            _queries.Release();
        }

        async Task<LookupReply?> QueryPeerAsync(PeerId peer, CancellationToken cancellationToken)
        {
            if (WithLock(s => s.Offenses.IsBanned(peer, _time.GetUtcNow())))
            {
                return null;
            }

            var reply = await RequestWhileResponsiveAsync(peer, request, cancellationToken).ConfigureAwait(false);
            if (reply is null)
            {
                return null;
            }

            if (isValid?.Invoke(reply) == false)
            {
                _logger.LogDebug("Kademlia peer {Peer} returned an invalid record.", peer);
                WithLock(s => s.RecordOffense(peer, _time.GetUtcNow()));
                return null;
            }

            var closer = ReadAndStorePeers(peer, reply.CloserPeers, _options.K);
            if (closer.Count > 0)
            {
                WithLock(s => s.Table = s.Table.MarkUseful(peer, _time.GetUtcNow()));
            }

            return new LookupReply(peer, reply, [.. closer.Select(p => p.Peer)]);
        }
    }

    /// <summary>
    /// Returns how long a lookup continues after a peer's useful response. The period is at least three round trips, which is the duration of a request to
    /// a new peer.
    /// </summary>
    public TimeSpan GetGracePeriod(PeerId responder) =>
        _switch.GetRoundTripTime(responder) * 3 is { } needed && needed > _options.ResultGracePeriod ? needed : _options.ResultGracePeriod;

    /// <summary>Finds the responsive peers closest to a key.</summary>
    public async Task<IReadOnlyList<PeerId>> GetClosestPeersAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken)
    {
        var result = await LookupAsync(key, KademliaMessages.FindNode(key.Span), null, null, cancellationToken).ConfigureAwait(false);
        return result.Closest;
    }

    /// <summary>Pings a peer at the given addresses. If the peer serves the DHT protocol, it is added to the routing table.</summary>
    public async Task<bool> VerifyAsync(PeerAddresses peer, CancellationToken cancellationToken)
    {
        if (peer.Peer == Self)
        {
            return false;
        }

        _switch.AddAddresses(peer.Peer, peer.Addresses);
        return await RequestAsync(peer.Peer, KademliaMessages.Ping(), cancellationToken).ConfigureAwait(false) is not null;
    }

    /// <summary>
    /// Pings the peers in the routing table that have not been seen recently, and removes those that do not respond. The least recently seen peer is pinged
    /// first.
    /// </summary>
    public Task ProbeStaleAsync()
    {
        var now = _time.GetUtcNow();
        List<RoutingEntry> stale;
        lock (_gate)
        {
            var candidates = _server.Table.Entries.Where(e => now - e.LastSeen >= _options.QuestionableAfter && !_pinged.Contains(e.Peer));
            stale = [.. candidates.OrderBy(e => e.LastSeen).Take(MaxStale)];
            _pinged.UnionWith(stale.Select(e => e.Peer));
        }

        return Task.WhenAll(stale.Select(e => ProbeAsync(e.Peer)));
    }

    /// <summary>Returns the peers in the routing table with their addresses. The peers that most recently gave a useful response come first.</summary>
    public IReadOnlyList<PeerAddresses> GetKnownPeers(int max) =>
        [
            .. WithLock(s => s.Table.Entries.ToList())
                .OrderByDescending(e => e.LastUseful)
                .ThenByDescending(e => e.LastSeen)
                .Select(e => new PeerAddresses(e.Peer, [.. GetAddresses(e.Peer).Take(_options.MaxAddressesPerPeer)]))
                .Where(p => p.Addresses.Count > 0)
                .Take(max),
        ];

    /// <summary>Sends a request and updates the peer's routing table entry. Returns null if there is no valid response.</summary>
    public async Task<Message?> RequestAsync(PeerId peer, Message message, CancellationToken cancellationToken) =>
        RecordResult(peer, await _messenger.RequestAsync(peer, message, cancellationToken).ConfigureAwait(false));

    /// <summary>Sends a one-way message. Returns false if the peer did not accept it.</summary>
    public async Task<bool> SendAsync(PeerId peer, Message message, CancellationToken cancellationToken) =>
        RecordResult(peer, await _messenger.SendAsync(peer, message, cancellationToken).ConfigureAwait(false)) is not null;

    /// <summary>Parses the peers in a message and stores their usable addresses for dialing.</summary>
    public IReadOnlyList<PeerAddresses> ReadAndStorePeers(PeerId sender, RepeatedField<Message.Types.Peer> peers, int max)
    {
        var distance = _switch.GetDistance(sender);
        var read = KademliaMessages.FromWire(peers, max, _options.MaxAddressesPerPeer, a => _switch.IsUsable(a, distance));
        foreach (var peer in read)
        {
            if (peer.Peer != Self && peer.Addresses.Count > 0)
            {
                _switch.AddAddresses(peer.Peer, peer.Addresses, distance);
            }
        }

        return read;
    }

    /// <summary>Stops background work and closes the idle streams.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _messenger.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Sends a request and waits for the response. Returns null as soon as the switch reports the peer as unresponsive. A request that was already sent
    /// then stays in flight until its lookup ends.
    /// </summary>
    private async Task<Message?> RequestWhileResponsiveAsync(PeerId peer, Message message, CancellationToken cancellationToken)
    {
        Task<Message?>? request = null;
        while (!_switch.IsUnresponsive(peer))
        {
            request ??= RequestAsync(peer, message, cancellationToken);
            await ((Task)request).WaitAsync(ResponsivenessPollInterval, _time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (request.IsCompleted)
            {
                return await request.ConfigureAwait(false);
            }
        }

        // A connected peer may only be busy, so it stays in the routing table.
        return RecordResult(peer, new KademliaRequestResult(null, IsUnresponsive: !IsConnected(peer)));
    }

    private Message? RecordResult(PeerId peer, KademliaRequestResult result)
    {
        if (result.Reply is not null)
        {
            MarkSeen(peer);
        }
        else if (result.IsUnresponsive)
        {
            WithLock(s => s.Table = IsConnected(peer) ? s.Table.MarkFailed(peer) : s.Table.Remove(peer));
            _logger.LogDebug("Kademlia peer {Peer} did not respond.", peer);
        }

        return result.Reply;
    }

    private async Task ProbeAsync(PeerId peer)
    {
        try
        {
            if (await RequestAsync(peer, KademliaMessages.Ping(), _stopping.Token).ConfigureAwait(false) is null)
            {
                WithLock(s => s.Table = s.Table.Remove(peer));
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The service is stopping.
        }
        finally
        {
            WithLock(_ => _pinged.Remove(peer));
        }
    }
}
