using Google.Protobuf;
using Google.Protobuf.Collections;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Kademlia.Wire;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>
/// A client of the public IPFS DHT. Unlike <see cref="KademliaService"/>, it sends no background requests and never refreshes its routing table. It caches
/// the servers closest to each key, so that a repeated lookup costs a few requests instead of a walk through the DHT. This type is thread-safe.
/// </summary>
internal sealed class PublicDhtClient : IAsyncDisposable
{
    private const int MaxServersPerDial = 6;
    private const int PublicKeyLength = 32;

    // The last requests of a walk wait for dead servers until they time out. A walk without a response for this long has probably found its result.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan IncompleteWalkLifetime = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private readonly Dictionary<DhtKey, Walk> _walks = [];
    private readonly Libp2pSwitch _switch;
    private readonly KademliaNode _node;
    private readonly TimeProvider _time;
    private readonly Random _random;
    private readonly CancellationToken _stopping;
    private IReadOnlyList<PeerAddresses> _known = [];

    public PublicDhtClient(Libp2pSwitch peers, TimeProvider time, Random random, ILogger logger, CancellationToken stopping)
    {
        _switch = peers;
        _time = time;
        _random = random;
        _stopping = stopping;
        var options = new KademliaOptions
        {
            ProtocolId = RendezvousOptions.DhtProtocol,
            Mode = KademliaMode.Client,
            Alpha = 6,
            MaxConcurrentQueries = 4,
            QueryTimeout = TimeSpan.FromMinutes(1),
            MaxMessageBytes = RendezvousLimits.MaxResponseBytes,

            // Servers add a provider's new addresses to its old ones.
            MaxAddressesPerPeer = SwitchLimits.MaxAddressesPerPeer,
        };
        _node = new KademliaNode(peers, options, time, logger);
    }

    /// <summary>The number of servers in the routing table.</summary>
    public int TableSize => _node.WithLock(state => state.Table.Count);

    /// <summary>Adds servers from an earlier run.</summary>
    public void Restore(IReadOnlyList<PeerAddresses> servers)
    {
        lock (_gate)
        {
            _known = servers;
        }
    }

    /// <summary>
    /// Merges the routing table into the known servers and returns them, most recently useful first. Unlike the routing table, the list does not shrink
    /// while this peer is offline.
    /// </summary>
    public IReadOnlyList<PeerAddresses> UpdateKnownServers()
    {
        var current = _node.GetKnownPeers(RendezvousLimits.MaxSavedServers).Select(p => p with { Addresses = [.. AddressRanking.Diversify(p.Addresses)] });
        lock (_gate)
        {
            _known = [.. current.Concat(_known).DistinctBy(server => server.Peer).Take(RendezvousLimits.MaxSavedServers)];
            return _known;
        }
    }

    /// <summary>Dials some known servers and the given bootstrap nodes. Returns each node's error, or null if it responded.</summary>
    public Task<string?[]> BootstrapAsync(IEnumerable<Multiaddr> list)
    {
        var servers = Sample(UpdateKnownServers().Where(server => !_switch.HasDialed(server.Peer)), MaxServersPerDial);
        return Task.WhenAll([
            .. Sample(list, 2 * MaxServersPerDial).Select(address => TryJoinAsync(() => _switch.DialAsync(address, _stopping))),
            .. servers.Select(server => TryJoinAsync(() => _switch.ConnectAsync(server, _stopping))),
        ]);
    }

    /// <summary>Dials some of the peers that a source at the given distance has listed. Returns the number that responded as DHT servers.</summary>
    public async Task<int> JoinUntrustedAsync(IEnumerable<PeerAddresses> peers, AddressScope distance)
    {
        var errors = await Task.WhenAll(Sample(peers, MaxServersPerDial).Select(peer => TryJoinAsync(() => ConnectAsync(peer)))).ConfigureAwait(false);
        return errors.Count(error => error is null);

        async Task<PeerId> ConnectAsync(PeerAddresses peer)
        {
            var resolved = await Task.WhenAll(peer.Addresses.Select(a => _switch.Dials.ResolveUntrustedAsync(a.WithPeer(peer.Peer), _stopping)))
                .ConfigureAwait(false);
            _switch.AddAddresses(peer.Peer, resolved.SelectMany(found => found).Select(address => address.WithoutPeer()), distance);
            return await _switch.ConnectAsync(peer with { Addresses = [] }, _stopping).ConfigureAwait(false);
        }
    }

    /// <summary>Walks to a random key. Returns the number of servers that responded.</summary>
    public async Task<int> ExploreAsync()
    {
        // The key has the form of a peer id, because other implementations may parse it as one.
        var key = _switch.LocalPeer.Bytes.ToArray();
        lock (_gate)
        {
            _random.NextBytes(key.AsSpan(^PublicKeyLength));
        }

        return (await _node.GetClosestPeersAsync(key, _stopping).ConfigureAwait(false)).Count;
    }

    /// <summary>Stores this peer's addresses under a key. A renewal goes to fewer servers. Returns the number of servers that accepted them.</summary>
    public async Task<int> ProvideAsync(byte[] key, IReadOnlyList<Multiaddr> addresses, bool isRenewal = false)
    {
        var message = KademliaMessages.AddProvider(key, new PeerAddresses(_switch.LocalPeer, addresses));
        var walk = await WalkUntilQuietAsync(key).ConfigureAwait(false);
        if (isRenewal && walk.Completion.IsCompleted)
        {
            var renewed = await Task.WhenAll(Sample(GetClosest(walk), RendezvousLimits.RenewalReplicas).Select(SendAsync)).ConfigureAwait(false);
            return renewed.Count(isAccepted => isAccepted);
        }

        var sent = new Dictionary<PeerId, Task<bool>>();
        foreach (var server in GetClosest(walk))
        {
            sent[server] = SendAsync(server);
        }

        await walk.Completion.ConfigureAwait(false);
        await Task.WhenAll(sent.Values).ConfigureAwait(false);

        // The rest of the walk, and failures, may have changed the closest servers.
        foreach (var server in GetClosest(walk).Except(sent.Keys).ToList())
        {
            sent[server] = SendAsync(server);
        }

        var accepted = await Task.WhenAll(sent.Values).ConfigureAwait(false);
        return accepted.Count(isAccepted => isAccepted);

        async Task<bool> SendAsync(PeerId server)
        {
            var isAccepted = await _node.SendAsync(server, message, _stopping).ConfigureAwait(false);
            if (!isAccepted)
            {
                Drop(walk, server);
            }

            return isAccepted;
        }
    }

    /// <summary>
    /// Looks up the providers of a key, skipping those without addresses. Returns the largest number of providers found in a single response.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="wanted">The providers to return, or null for a random sample.</param>
    /// <param name="onFound">Receives the providers of each response. Called concurrently.</param>
    public async Task<int> FindProvidersAsync(byte[] key, IReadOnlySet<PeerId>? wanted, Action<IReadOnlyList<PeerAddresses>> onFound)
    {
        var walk = await WalkUntilQuietAsync(key).ConfigureAwait(false);
        var ids = wanted?.Select(peer => ByteString.CopyFrom(peer.Bytes.Span)).ToHashSet();
        var counts = await Task.WhenAll(Sample(GetClosest(walk), RendezvousLimits.Replicas / 2).Select(QueryAsync)).ConfigureAwait(false);
        return counts.DefaultIfEmpty().Max();

        bool IsWanted(Message.Types.Peer provider) => ids is null || ids.Contains(provider.Id);

        async Task<int> QueryAsync(PeerId server)
        {
            if (await _node.RequestAsync(server, KademliaMessages.GetProviders(key), _stopping).ConfigureAwait(false) is not { } reply)
            {
                Drop(walk, server);
                return 0;
            }

            var providers = reply.ProviderPeers.Where(provider => provider.Addrs.Count > 0 && IsWanted(provider)).ToList();
            RepeatedField<Message.Types.Peer> sample = [.. Sample(providers, ids?.Count ?? RendezvousLimits.MaxSampledProviders)];
            var found = _node.ReadAndStorePeers(server, sample, sample.Count);
            onFound([.. found.Where(provider => provider.Peer != _switch.LocalPeer && provider.Addresses.Count > 0)]);
            return providers.Count;
        }
    }

    /// <summary>Waits for the running walks, which end when the stopping token is canceled.</summary>
    public async ValueTask DisposeAsync()
    {
        Task walks;
        lock (_gate)
        {
            walks = Task.WhenAll(_walks.Values.Select(walk => walk.Completion));
        }

        await walks.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _node.DisposeAsync().ConfigureAwait(false);
    }

    private async Task<string?> TryJoinAsync(Func<Task<PeerId>> dial)
    {
        try
        {
            var peer = await dial().ConfigureAwait(false);
            var reply = await _node.RequestAsync(peer, KademliaMessages.FindNode(_switch.LocalPeer.Bytes.Span), _stopping).ConfigureAwait(false);
            return reply is null ? $"{peer} did not respond to a DHT request" : null;
        }
        catch (IOException e)
        {
            return e.Message.TrimEnd('.');
        }
    }

    private async Task<Walk> WalkUntilQuietAsync(byte[] key)
    {
        var walk = GetOrStartWalk(key);
        var before = 0;
        while (!walk.Completion.IsCompleted)
        {
            await walk.Completion.WaitAsync(QuietPeriod, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_gate)
            {
                if (before > 0 && before == walk.Servers.Count)
                {
                    return walk;
                }

                before = walk.Servers.Count;
            }
        }

        await walk.Completion.ConfigureAwait(false);
        return walk;
    }

    private Walk GetOrStartWalk(byte[] key)
    {
        var target = DhtKey.From(key);
        var now = _time.GetUtcNow();
        lock (_gate)
        {
            foreach (var (old, _) in _walks.Where(entry => entry.Value.IsExpired(now)).ToList())
            {
                _walks.Remove(old);
            }

            if (!_walks.TryGetValue(target, out var walk))
            {
                walk = new Walk(target, now);
                _walks[target] = walk;
                walk.Completion = Task.Run(() => _node.LookupAsync(key, KademliaMessages.FindNode(key), null, OnReply, _stopping), CancellationToken.None);
            }

            return walk;

            void OnReply(LookupReply reply, KademliaLookup lookup)
            {
                lock (_gate)
                {
                    walk.Servers.Add(reply.Peer);
                }
            }
        }
    }

    private List<PeerId> GetClosest(Walk walk)
    {
        lock (_gate)
        {
            return [.. walk.Servers.OrderBy(server => DhtKey.From(server).DistanceTo(walk.Target)).Take(RendezvousLimits.Replicas)];
        }
    }

    private void Drop(Walk walk, PeerId server)
    {
        lock (_gate)
        {
            walk.Servers.Remove(server);
            walk.Failures++;
        }
    }

    private T[] Sample<T>(IEnumerable<T> items, int count)
    {
        var all = items.ToArray();
        lock (_gate)
        {
            _random.Shuffle(all);
        }

        return all[..Math.Min(count, all.Length)];
    }

    private sealed class Walk(DhtKey target, DateTimeOffset startedAt)
    {
        public DhtKey Target => target;

        public Task Completion { get; set; } = Task.CompletedTask;

        /// <summary>The servers that responded and have not failed since.</summary>
        public HashSet<PeerId> Servers { get; } = [];

        public int Failures { get; set; }

        public bool IsExpired(DateTimeOffset now)
        {
            if (!Completion.IsCompleted)
            {
                return false;
            }

            // After many failures, the remaining servers are too far from the key to store its records.
            if (Servers.Count == 0 || Failures >= RendezvousLimits.Replicas / 2)
            {
                return true;
            }

            var lifetime = Servers.Count < RendezvousLimits.Replicas ? IncompleteWalkLifetime : RendezvousLimits.WalkLifetime;
            return (now - startedAt).Duration() >= lifetime;
        }
    }
}
