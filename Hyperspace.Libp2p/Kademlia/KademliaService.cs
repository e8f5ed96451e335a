using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Hyperspace.Libp2p.ContentRouting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// The libp2p Kademlia DHT (libp2p/specs kad-dht), running on a switch. It maintains a routing table of DHT server peers, runs lookups, and serves requests
/// while in server mode. Local data is always checked first. The DHT therefore works, and responds immediately, even if there are no other peers.
/// </summary>
public sealed class KademliaService : IContentRouting, IAsyncDisposable
{
    private readonly KademliaNode _node;
    private readonly KademliaMaintenance _maintenance;
    private readonly KademliaStreamHandler _inbound;
    private readonly ISwitch _switch;
    private readonly KademliaOptions _options;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stopping = new();
    private readonly IDisposable _subscription;
    private readonly Lock _modeGate = new();
    private int _disposed;

    /// <summary>Joins the DHT over <paramref name="switch"/>. Identified DHT server peers are added to the routing table automatically.</summary>
    /// <param name="switch">The switch.</param>
    /// <param name="options">The options, or null for the defaults, which have no record validators.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="random">The random source for bucket refresh keys. Used by one thread at a time.</param>
    /// <param name="store">The store that persists the routing table across restarts, or null to disable persistence.</param>
    /// <param name="logger">The logger.</param>
    public KademliaService(
        ISwitch @switch,
        KademliaOptions? options = null,
        TimeProvider? time = null,
        Random? random = null,
        IRoutingTableStore? store = null,
        ILogger<KademliaService>? logger = null
    )
    {
        _switch = @switch;
        _options = options ?? new KademliaOptions();
        _time = time ?? @switch.TimeProvider;
        ILogger log = logger ?? NullLogger<KademliaService>.Instance;
        _node = new KademliaNode(@switch, _options, _time, log);
        _maintenance = new KademliaMaintenance(_node, _options, store, _time, random ?? new Random(), log);
        _inbound = new KademliaStreamHandler(_node, _options, _time, log);
        if (_options.Mode == KademliaMode.Server)
        {
            SetServing(true);
        }

        _subscription = @switch.Observe(new Observer(this));
        _maintenance.Start(_stopping.Token);
    }

    /// <summary>The number of completed refresh and republish rounds.</summary>
    internal int Refreshes => _maintenance.Rounds;

    /// <summary>
    /// The DHT mode, which can be changed at any time. Other peers learn of a change through Identify. After a change to client mode, they remove the local
    /// peer from their routing tables. Records that are stored locally are kept, and are served again after a change back to server mode.
    /// </summary>
    public KademliaMode Mode
    {
        get => _inbound.IsServing ? KademliaMode.Server : KademliaMode.Client;
        set
        {
            lock (_modeGate)
            {
                if (value != Mode)
                {
                    SetServing(value == KademliaMode.Server);
                    if (value == KademliaMode.Server)
                    {
                        // The closest servers must learn about this one.
                        _maintenance.Wake();
                    }
                }
            }
        }
    }

    /// <inheritdoc/>
    public int RoutingTableSize => _node.WithLock(s => s.Table.Count);

    /// <summary>Returns the peers in the routing table that are closest to a <see cref="PeerId.DhtPosition"/>, closest first. Sends no requests.</summary>
    public IReadOnlyList<PeerId> GetClosestServers(uint position, int count) =>
        _node.WithLock(s => s.Table).GetClosest(new DhtKey((ulong)position << 32, 0, 0, 0), count);

    /// <summary>Removes a peer from the routing table after another protocol failed to dial it. A connected peer is not removed.</summary>
    public void RemoveUnreachable(PeerId peer)
    {
        if (!_node.IsConnected(peer))
        {
            _node.WithLock(s => s.Table = s.Table.Remove(peer));
        }
    }

    /// <inheritdoc/>
    /// <exception cref="ArgumentException">The key is not a SHA-256 multihash.</exception>
    public async Task<int> ProvideAsync(ReadOnlyMemory<byte> multihash, CancellationToken cancellationToken = default)
    {
        ThrowIfInvalidMultihash(multihash.Span);
        using var stop = CreateLinkedCancellation(cancellationToken);
        _node.WithLock(s => s.SetProvided(multihash.Span, true));
        return await _maintenance.AnnounceProviderAsync(multihash, stop.Token).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public void Unprovide(ReadOnlyMemory<byte> multihash)
    {
        _node.WithLock(s => s.SetProvided(multihash.Span, false));
        _maintenance.StopAnnouncing(multihash);
    }

    /// <inheritdoc/>
    /// <exception cref="ArgumentException">The key is not a SHA-256 multihash.</exception>
    public async IAsyncEnumerable<PeerAddresses> FindProvidersAsync(
        ReadOnlyMemory<byte> multihash,
        int limit,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        ThrowIfInvalidMultihash(multihash.Span);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);
        var seen = new HashSet<PeerId>();
        foreach (var provider in _node.WithLock(s => s.GetKnownProviders(multihash.Span, _time.GetUtcNow())))
        {
            if (seen.Count >= limit)
            {
                break;
            }

            if (seen.Add(provider.Peer))
            {
                yield return provider;
            }
        }

        if (seen.Count >= limit)
        {
            yield break;
        }

        await foreach (var provider in StreamResultsAsync<PeerAddresses>(SearchAsync, cancellationToken).ConfigureAwait(false))
        {
            yield return provider;
        }

        // The channel is bounded in practice, because the search stops at the limit.
        Task SearchAsync(ChannelWriter<PeerAddresses> found, CancellationToken stop)
        {
            return _node.LookupAsync(multihash, KademliaMessages.GetProviders(multihash.Span), null, Collect, stop);

            void Collect(LookupReply reply, KademliaLookup lookup)
            {
                foreach (var provider in _node.ReadAndStorePeers(reply.Peer, reply.Message.ProviderPeers, KademliaLimits.MaxProvidersPerKey))
                {
                    if (seen.Count >= limit || provider.Peer == _node.Self)
                    {
                        continue;
                    }

                    if (seen.Add(provider.Peer))
                    {
                        found.TryWrite(provider);
                    }
                }

                if (seen.Count >= limit)
                {
                    lookup.Stop();
                }
            }
        }
    }

    /// <inheritdoc/>
    public async Task<int> PutValueAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default)
    {
        using var stop = CreateLinkedCancellation(cancellationToken);
        var (stored, refusal) = _node.WithLock(s => s.Put(key, value, null, _time.GetUtcNow()));
        if (refusal is not null)
        {
            throw new ArgumentException(refusal, nameof(value));
        }

        if (!stored.Span.SequenceEqual(value.Span))
        {
            throw new ArgumentException(
                "This key already has a value, and the namespace's validator ranks that value above the new one. "
                    + "Get the stored value, then put a value that ranks higher.",
                nameof(value)
            );
        }

        return await _maintenance.AnnounceRecordAsync(key, stop.Token).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async Task<ReadOnlyMemory<byte>?> GetValueAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default)
    {
        using var stop = CreateLinkedCancellation(cancellationToken);
        return ValueSearch.Create(key, _node, _maintenance, _options, _time) is { } search
            ? await search.RunAsync(null, stop.Token).ConfigureAwait(false)
            : null;
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<ReadOnlyMemory<byte>> SearchValueAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default)
    {
        // The channel is bounded in practice, because the query writes at most one value per response.
        return StreamResultsAsync<ReadOnlyMemory<byte>>(
            async (found, stop) =>
            {
                if (ValueSearch.Create(key, _node, _maintenance, _options, _time) is { } search)
                {
                    await search.RunAsync(value => found.TryWrite(value), stop).ConfigureAwait(false);
                }
            },
            cancellationToken
        );
    }

    /// <inheritdoc/>
    public async Task<PeerAddresses?> FindPeerAsync(PeerId peer, CancellationToken cancellationToken = default)
    {
        if (peer == _node.Self || IsReached())
        {
            return GetKnownAddresses();
        }

        using var stop = CreateLinkedCancellation(cancellationToken);
        await _node.LookupAsync(peer.Bytes, KademliaMessages.FindNode(peer.Bytes.Span), null, OnReply, stop.Token).ConfigureAwait(false);
        return GetKnownAddresses();

        PeerAddresses? GetKnownAddresses()
        {
            var addresses = _node.GetAddresses(peer);
            var isKnown = addresses.Count > 0 || peer == _node.Self || _node.IsConnected(peer);
            return isKnown ? new PeerAddresses(peer, addresses) : null;
        }

        // A peer that has just dialed this peer may not have reported any address yet.
        bool IsReached() => _node.IsConnected(peer) && _node.GetAddresses(peer).Count > 0;

        // Other peers can report any address, so only a connection to the target confirms one. The target is the closest peer, so it is queried next.
        void OnReply(LookupReply reply, KademliaLookup lookup)
        {
            if (IsReached())
            {
                lookup.Stop();
            }
            else if (reply.Closer.Contains(peer))
            {
                lookup.StopAfter(_node.GetGracePeriod(reply.Peer));
            }
        }
    }

    /// <summary>Stops serving requests, running lookups and republishing.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
        {
            _subscription.Dispose();
            await _stopping.CancelAsync().ConfigureAwait(false);
            await _maintenance.Completion.ConfigureAwait(false);
            await _maintenance.SaveAsync().ConfigureAwait(false);
            await _node.DisposeAsync().ConfigureAwait(false);
        }
    }

    private static void ThrowIfInvalidMultihash(ReadOnlySpan<byte> multihash)
    {
        if (multihash.Length != 34 || multihash[0] != 0x12 || multihash[1] != 0x20)
        {
            throw new ArgumentException("Invalid provider key: expected a SHA-256 multihash (0x12 0x20 followed by 32 bytes).", nameof(multihash));
        }
    }

    private void SetServing(bool serves)
    {
        _inbound.IsServing = serves;
        _node.IsServer = serves;
        if (serves)
        {
            _switch.Handle(_options.ProtocolId, _inbound.ServeAsync, KademliaLimits.MaxInboundStreamsPerPeer);
        }
        else
        {
            _switch.Unhandle(_options.ProtocolId);
        }
    }

    /// <summary>Yields a search's results while it runs. The search is canceled when the caller stops enumerating.</summary>
    private async IAsyncEnumerable<T> StreamResultsAsync<T>(
        Func<ChannelWriter<T>, CancellationToken, Task> search,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        using var stop = CreateLinkedCancellation(cancellationToken);
        var found = Channel.CreateUnbounded<T>();
        var searching = SearchAsync();
        try
        {
            await foreach (var item in found.Reader.ReadAllAsync(cancellationToken).ConfigureAwait(false))
            {
                yield return item;
            }
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            await searching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task SearchAsync()
        {
            try
            {
                await search(found.Writer, stop.Token).ConfigureAwait(false);
                found.Writer.TryComplete();
            }
            catch (Exception e)
            {
                found.Writer.TryComplete(e);
            }
        }
    }

    private CancellationTokenSource CreateLinkedCancellation(CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_disposed != 0, this);
        return CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stopping.Token);
    }

    private sealed class Observer(KademliaService owner) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer)
        {
            if (peer.Protocols.Contains(owner._options.ProtocolId) && owner._node.MarkSeen(peer.Peer))
            {
                owner._maintenance.Wake();
            }
        }

        public void PeerUpdated(PeerRecord peer)
        {
            PeerIdentified(peer);
            if (!peer.Protocols.Contains(owner._options.ProtocolId))
            {
                owner._node.WithLock(s => s.Table = s.Table.Remove(peer.Peer));
            }
        }

        // A disconnected peer can be dialed again, so it stays in the table until it fails to respond.
        public void PeerDisconnected(PeerId peer) { }
    }
}
