using System.Collections.Immutable;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Runs GossipSub over an <see cref="ISwitch"/> and supplies the router with streams, a clock and a lock. The service starts when it is constructed. Signature
/// checks and validators run outside the lock, on the threads that read the streams. The other files of this class handle inbound messages (<c>.Inbound</c>),
/// outbound streams to peers (<c>.Links</c>) and periodic work (<c>.Heartbeat</c>).
/// </summary>
public sealed partial class GossipSubService : IPubSub, ISwitchObserver, IAsyncDisposable
{
    private const string ControlLabel = "gossip/control";

    private readonly ISwitch _network;
    private readonly KeyPair _keys;
    private readonly Author _author;
    private readonly GossipSubOptions _options;
    private readonly AuthorCache _authors = new();
    private readonly Lock _gate = new();
    private readonly GossipSubRouter _router;
    private readonly List<GossipEffect> _effects = [];
    private readonly Dictionary<PeerId, PeerLink> _links = [];
    private readonly HashSet<PeerId> _deferred = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly TopicValidators _validators;
    private readonly GossipSignatureVerifier _signatures;
    private readonly SemaphoreSlim _connects;
    private readonly long _started;
    private readonly ITimer _heartbeat;
    private readonly IDisposable _observation;
    private ImmutableDictionary<string, ImmutableArray<TopicHandler>> _handlers = ImmutableDictionary<string, ImmutableArray<TopicHandler>>.Empty;
    private long _sequence;
    private long _bytesIn;
    private long _bytesOut;
    private long _dropped;
    private int _disposed;

    /// <summary>
    /// Registers the protocol handlers on <paramref name="network"/> and starts the heartbeat. Published messages are signed with <paramref name="keys"/>,
    /// which the caller must dispose.
    /// </summary>
    public GossipSubService(ISwitch network, KeyPair keys, GossipSubOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(network);
        ArgumentNullException.ThrowIfNull(keys);
        _network = network;
        _keys = keys;
        _author = Author.From(keys);
        _options = options ?? new GossipSubOptions();
        var random = _options.RandomSeed is { } seed ? new Random(seed) : new Random();
        _validators = new TopicValidators(_options.ValidationTimeout, _options.MaxConcurrentValidations, _options.TimeProvider, _options.Logger);
        _signatures = new GossipSignatureVerifier(_authors, _options.MaxVerifyParallelism);
        _connects = new SemaphoreSlim(GossipSubLimits.MaxConcurrentConnects);
        _router = new GossipSubRouter(_author.Peer, _options.Parameters, random, _authors, _validators.HasValidator, GetForwardableRecord)
        {
            IsStranger = network.IsStranger,
        };
        _started = _options.TimeProvider.GetTimestamp();

        // As in go-libp2p and js-libp2p, start from the clock so that sequence numbers increase across restarts.
        _sequence = (_options.TimeProvider.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks * 100;
        foreach (var protocol in GossipSubProtocol.Ids)
        {
            network.Handle(protocol, ServeAsync, GossipSubLimits.MaxInboundStreams);
        }

        _heartbeat = _options.TimeProvider.CreateTimer(
            _ => OnHeartbeat(),
            null,
            _options.Parameters.HeartbeatInitialDelay,
            _options.Parameters.HeartbeatInterval
        );
        _observation = network.Observe(this);
    }

    /// <inheritdoc/>
    public IReadOnlyCollection<string> Topics
    {
        get
        {
            lock (_gate)
            {
                return _router.Topics;
            }
        }
    }

    /// <inheritdoc/>
    public PubSubCounters Counters
    {
        get
        {
            lock (_gate)
            {
                return new PubSubCounters(
                    _router.Published,
                    _router.Delivered,
                    _router.Duplicates,
                    _router.Rejected,
                    Interlocked.Read(ref _bytesIn),
                    Interlocked.Read(ref _bytesOut),
                    _router.Suppressed
                );
            }
        }
    }

    /// <summary>
    /// The number of messages and frames dropped because a peer or handler was blocked for longer than <see cref="GossipSubOptions.QueueTimeout"/>.
    /// </summary>
    public long Dropped
    {
        get
        {
            lock (_gate)
            {
                return Interlocked.Read(ref _dropped) + _links.Values.Sum(l => l.Queue.Dropped);
            }
        }
    }

    /// <inheritdoc/>
    public IDisposable Subscribe(string topic, Action<PubSubMessage> handler)
    {
        ArgumentNullException.ThrowIfNull(handler);
        ValidateTopicName(topic);
        if (_options.Parameters.SubscriptionFilter?.Invoke(topic) == false)
        {
            throw new ArgumentException($"Topic '{topic}' is not allowed by the subscription filter.", nameof(topic));
        }

        ObjectDisposedException.ThrowIf(Volatile.Read(ref _disposed) != 0, this);
        var subscription = new TopicHandler(topic, handler, _options.MaxQueuedDeliveries, _options.Logger, RemoveHandler);
        lock (_gate)
        {
            _handlers = _handlers.SetItem(topic, _handlers.GetValueOrDefault(topic, []).Add(subscription));
            _router.Subscribe(topic, Wake(), _effects);
            Dispatch(null);
        }

        return subscription;
    }

    /// <inheritdoc/>
    public async Task<ReadOnlyMemory<byte>> PublishAsync(string topic, ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default)
    {
        ValidateTopicName(topic);
        if (data.Length > GossipSubLimits.MaxMessageSize)
        {
            throw new ArgumentException(
                $"The message is {data.Length} bytes; the maximum is {GossipSubLimits.MaxMessageSize}. "
                    + $"Publish a hash of the content instead, and let peers fetch the content over RPC.",
                nameof(data)
            );
        }

        ObjectDisposedException.ThrowIf(Volatile.Read(ref _disposed) != 0, this);
        cancellationToken.ThrowIfCancellationRequested();
        var sequence = (ulong)Interlocked.Increment(ref _sequence);
        var message = SignedMessage.Sign(_keys, _author, topic, data.Span, sequence, _options.Parameters.MessageIdForm, _options.Parameters.MessageId);
        if (await ValidateLocalAsync(ToPubSubMessage(message, _author.Peer), cancellationToken).ConfigureAwait(false) != Validation.Accept)
        {
            throw new PublishRejectedException(
                $"The message ({data.Length} bytes) was not published because the validator of topic '{topic}' did not accept it. "
                    + $"Other peers would penalize this peer for sending it."
            );
        }

        Task? backpressure;
        lock (_gate)
        {
            _router.Publish(message, Wake(), _effects);
            backpressure = GetBackpressureTask();
            Dispatch(null);
        }

        if (backpressure is not null)
        {
            try
            {
                await backpressure.WaitAsync(_options.QueueTimeout, _options.TimeProvider, cancellationToken).ConfigureAwait(false);
            }
            catch (TimeoutException)
            {
                _options.Logger?.LogDebug("The outbound message queues to all peers subscribed to topic {Topic} are congested.", topic);
            }
        }

        return message.Id;
    }

    /// <inheritdoc/>
    public void RegisterValidator(string topicPrefix, TopicValidator validator)
    {
        ArgumentNullException.ThrowIfNull(topicPrefix);
        ArgumentNullException.ThrowIfNull(validator);
        _validators.Set(topicPrefix, validator, null);
    }

    /// <inheritdoc/>
    public void RegisterValidator(string topicPrefix, AsyncTopicValidator validator)
    {
        ArgumentNullException.ThrowIfNull(topicPrefix);
        ArgumentNullException.ThrowIfNull(validator);
        _validators.Set(topicPrefix, null, validator);
    }

    /// <inheritdoc/>
    public IReadOnlyCollection<PeerId> GetSubscribers(string topic)
    {
        lock (_gate)
        {
            return _router.GetSubscribers(topic);
        }
    }

    /// <inheritdoc/>
    public IReadOnlyDictionary<string, int> GetRemoteTopics(string prefix)
    {
        lock (_gate)
        {
            return _router.GetRemoteTopics(prefix);
        }
    }

    /// <inheritdoc/>
    public IReadOnlyCollection<PeerId> GetMesh(string topic)
    {
        lock (_gate)
        {
            return _router.GetMesh(topic);
        }
    }

    /// <summary>Returns a peer's score, or 0 if the peer is not connected.</summary>
    public double GetScore(PeerId peer)
    {
        lock (_gate)
        {
            return _router.GetScore(peer);
        }
    }

    /// <summary>Returns the score breakdown of each connected peer.</summary>
    public IReadOnlyList<PeerScoreBreakdown> GetScores()
    {
        lock (_gate)
        {
            return _router.GetScores();
        }
    }

    /// <inheritdoc/>
    void ISwitchObserver.PeerIdentified(PeerRecord peer) => AddPeerIfSupported(peer);

    /// <inheritdoc/>
    void ISwitchObserver.PeerUpdated(PeerRecord peer) => AddPeerIfSupported(peer);

    /// <inheritdoc/>
    void ISwitchObserver.PeerDisconnected(PeerId peer) => RemovePeer(peer, null);

    /// <summary>Stops the heartbeat, the streams and the handlers. Remote peers are not notified; they detect the shutdown when the switch closes.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
        {
            return;
        }

        _observation.Dispose();
        await _heartbeat.DisposeAsync().ConfigureAwait(false);
        await _stop.CancelAsync().ConfigureAwait(false);
        List<PeerLink> links;
        List<TopicHandler> handlers;
        lock (_gate)
        {
            links = [.. _links.Values];
            _links.Clear();
            handlers = [.. _handlers.Values.SelectMany(h => h)];
        }

        await Task.WhenAll(links.Select(l => l.StopAsync())).ConfigureAwait(false);
        handlers.ForEach(h => h.Dispose());
        await Task.WhenAll(handlers.Select(h => h.Completion)).ConfigureAwait(false);
    }

    private void Count(string label, int sent, int received) => _network.Traffic?.Count(_network.Traffic.GetAccount(label), TrafficKind.Served, sent, received);

    private long Now() => (long)_options.TimeProvider.GetElapsedTime(_started).TotalMilliseconds;

    private void ValidateTopicName(string topic)
    {
        ArgumentException.ThrowIfNullOrEmpty(topic);
        if (System.Text.Encoding.UTF8.GetByteCount(topic) > _options.Parameters.MaxTopicLength)
        {
            throw new ArgumentException($"The topic name exceeds the maximum of {_options.Parameters.MaxTopicLength} UTF-8 bytes.", nameof(topic));
        }
    }

    private void RemoveHandler(TopicHandler handler)
    {
        lock (_gate)
        {
            var remaining = _handlers[handler.Topic].Remove(handler);
            if (remaining.Length > 0)
            {
                _handlers = _handlers.SetItem(handler.Topic, remaining);
                return;
            }

            _handlers = _handlers.Remove(handler.Topic);
            _router.Unsubscribe(handler.Topic, Wake(), _effects);
            Dispatch(null);
        }
    }
}
