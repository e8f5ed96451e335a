using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Runs GossipSub over an <see cref="ISwitch"/> and supplies the router with streams, a clock and a lock. The service starts when it is constructed. Signature
/// checks and validators run outside the lock, on the threads that read the streams.
/// </summary>
public sealed class GossipSubService : IPubSub, ISwitchObserver, IAsyncDisposable
{
    private const int MinBacklogBytes = 16 << 10;
    private const int AddressRefreshTicks = 60;
    private const string MeshTag = "gossipsub-mesh";
    private const int MeshTagValue = 20;

    // After this many heartbeats without an event, an idle router runs only one heartbeat in IdleTicks.
    private const int MaxQuietTicks = 5;
    private const int IdleTicks = 60;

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
    private readonly long _started;
    private readonly ITimer _heartbeat;
    private readonly IDisposable _observation;
    private readonly GossipDialer _dialer;
    private readonly GossipTraffic _traffic;
    private readonly MessageDelivery _delivery;
    private long _sequence;
    private long _bytesIn;
    private long _bytesOut;
    private long _dropped;
    private int _disposed;
    private int _quietTicks;
    private long? _idleSince;
    private long _heartbeats;
    private IReadOnlySet<PeerId> _taggedPeers = new HashSet<PeerId>();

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
        _dialer = new GossipDialer(network, _options, _stop.Token);
        _traffic = new GossipTraffic(network, _options);
        _delivery = new MessageDelivery(_validators, _options, ApplyValidationResult, _stop.Token);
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
                return Interlocked.Read(ref _dropped) + _delivery.Dropped + _links.Values.Sum(l => l.Queue.Dropped);
            }
        }
    }

    /// <summary>The number of connected peers with which gossip is postponed.</summary>
    internal int DeferredPeers
    {
        get
        {
            lock (_gate)
            {
                return _deferred.Count;
            }
        }
    }

    /// <summary>Whether forwarding is paused because the background traffic cap had been reached at the last heartbeat.</summary>
    internal bool IsForwardingPaused => _router.IsForwardingPaused;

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
            _delivery.Add(subscription);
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
        if (await _delivery.ValidateLocalAsync(message, _author.Peer, cancellationToken).ConfigureAwait(false) != Validation.Accept)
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
            handlers = [.. _delivery.Handlers];
        }

        await Task.WhenAll(links.Select(l => l.StopAsync())).ConfigureAwait(false);
        handlers.ForEach(h => h.Dispose());
        await Task.WhenAll(handlers.Select(h => h.Completion)).ConfigureAwait(false);
    }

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
            if (_delivery.Remove(handler) == 0)
            {
                _router.Unsubscribe(handler.Topic, Wake(), _effects);
                Dispatch(null);
            }
        }
    }

    private void AddPeerIfSupported(PeerRecord peer)
    {
        foreach (var protocol in GossipSubProtocol.Ids)
        {
            if (peer.Protocols.Contains(protocol))
            {
                if (!TryDefer(peer.Peer))
                {
                    AddPeer(peer.Peer, GossipSubProtocol.GetVersion(protocol)!.Value);
                }

                return;
            }
        }
    }

    /// <summary>
    /// Postpones gossip with a peer whose connection is probably short-lived, if there are enough other gossip peers. Returns whether gossip was postponed.
    /// The remote peer can still start gossip.
    /// </summary>
    private bool TryDefer(PeerId peer)
    {
        var isTransient = _network.IsTransient(peer);
        lock (_gate)
        {
            var defers = isTransient && _links.Count >= GossipSubLimits.MaxEagerPeers && !_links.ContainsKey(peer);
            if (defers)
            {
                _deferred.Add(peer);
            }
            else
            {
                _deferred.Remove(peer);
            }

            Wake();
            return defers;
        }
    }

    private void AddDeferredPeers()
    {
        PeerId[] deferred;
        lock (_gate)
        {
            deferred = [.. _deferred];
            _deferred.Clear();
        }

        var connected = deferred.Where(peer => _network.ConnectedPeers.Contains(peer));
        foreach (var peer in connected.Select(_network.Find).OfType<PeerRecord>())
        {
            AddPeerIfSupported(peer);
        }
    }

    private void AddPeer(PeerId peer, GossipSubVersion version)
    {
        var outbound = _network.HasDialed(peer);
        var addresses = _network.GetRemoteIps(peer);
        lock (_gate)
        {
            if (_disposed != 0 || _links.ContainsKey(peer))
            {
                return;
            }

            var link = new PeerLink(_network, peer, _options, OnStreamReopened, l => RemovePeer(l.Peer, l), count => Interlocked.Add(ref _bytesOut, count));
            _links[peer] = link;
            _router.AddPeer(peer, version, outbound, _effects);
            _router.SetAddresses(peer, addresses);
            Dispatch(null);
            link.Start();
        }
    }

    private void RemovePeer(PeerId peer, PeerLink? expectedLink)
    {
        PeerLink? link;
        lock (_gate)
        {
            if (!_links.TryGetValue(peer, out link) || (expectedLink is not null && link != expectedLink))
            {
                return;
            }

            _links.Remove(peer);
            Interlocked.Add(ref _dropped, link.Queue.Dropped);
            var now = Wake();
            _router.RemovePeer(peer, now);
        }

        link.StopAsync().OnFailure(e => _options.Logger?.LogError(e, "Failed to write to a GossipSub peer."));
    }

    private void OnStreamReopened(PeerLink link)
    {
        lock (_gate)
        {
            _router.OnStreamReopened(link.Peer, _effects);
            Dispatch(null);
        }
    }

    // The record of a nearby peer lists its private addresses, which must not reach distant peers.
    private byte[]? GetForwardableRecord(PeerId peer) => _network.GetDistance(peer) >= _network.NetworkScope ? _network.Find(peer)?.SignedRecord : null;

    /// <summary>
    /// Checks whether a publisher must slow down. It must wait only if every recipient of the pending messages has a congested send queue. Returns a task that
    /// completes when one of the queues has room again, or null if there is no need to wait.
    /// </summary>
    private Task? GetBackpressureTask()
    {
        List<OutboundQueue>? congested = null;
        foreach (var effect in _effects)
        {
            if (effect.Kind == GossipEffectKind.SendMessage && _links.TryGetValue(effect.Peer, out var link))
            {
                if (!link.Queue.IsCongested)
                {
                    return null;
                }

                congested ??= [];
                congested.Add(link.Queue);
            }
        }

        return congested is null ? null : Task.WhenAny(congested.ConvertAll(q => q.WaitForCapacityAsync()));
    }

    /// <summary>
    /// Performs the actions that the router requested. Local deliveries and validations are not run here, but are added to <paramref name="inbox"/>. The caller
    /// must hold the lock.
    /// </summary>
    private void Dispatch(List<GossipEffect>? inbox)
    {
        foreach (var effect in _effects)
        {
            switch (effect.Kind)
            {
                case GossipEffectKind.SendMessage or GossipEffectKind.SendControl when IsStrangerQueueFull(effect.Peer):
                    Interlocked.Increment(ref _dropped);
                    break;
                case GossipEffectKind.SendMessage when _links.TryGetValue(effect.Peer, out var link):
                    link.Queue.Enqueue(effect.Message!);
                    _traffic.CountSent(effect.Message!);
                    break;
                case GossipEffectKind.SendControl when _links.TryGetValue(effect.Peer, out var link):
                    var rpc = effect.Control!;
                    var gossip = rpc.Subscriptions is null && rpc.Graft is null && rpc.Prune is null;
                    foreach (var frame in GossipRpcCodec.EncodeControl(rpc, _options.MaxControlRpcSize))
                    {
                        link.Queue.Enqueue(frame, gossip);
                        _traffic.CountSentControl(frame.Length);
                    }

                    break;
                case GossipEffectKind.Connect:
                    _dialer.ConnectAsync(effect.Peer, effect.SignedRecord).OnFailure(e => _options.Logger?.LogError(e, "Failed to dial a GossipSub peer."));
                    break;
                case GossipEffectKind.Deliver or GossipEffectKind.Validate:
                    inbox!.Add(effect);
                    break;
            }
        }

        _effects.Clear();
    }

    // All strangers share the queue limit of one peer. A stranger that keeps up is still served.
    private bool IsStrangerQueueFull(PeerId peer) =>
        _links.GetValueOrDefault(peer)?.Queue.Bytes > MinBacklogBytes
        && _network.IsStranger(peer)
        && _links.Values.Sum(link => _network.IsStranger(link.Peer) ? link.Queue.Bytes : 0) > _options.MaxQueuedBytes;

    private async Task ServeAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stop.Token);
        using var reader = new RpcFrameReader(stream, GossipSubLimits.MaxRpcSize);
        var batch = new InboundBatch(_options);
        var inbox = new List<GossipEffect>();
        var peer = stream.RemotePeer;
        stream.CountAs(null, TrafficKind.Served);

        // The remote peer's subscriptions may arrive before Identify completes.
        AddPeer(peer, GossipSubProtocol.GetVersion(stream.Protocol) ?? GossipSubVersion.Floodsub);
        try
        {
            while (await batch.FillAsync(reader, linked.Token).ConfigureAwait(false))
            {
                Interlocked.Add(ref _bytesIn, batch.Bytes);
                _traffic.CountReceived(batch);
                Receive(peer, batch, inbox);

                // Deliver even if the remote peer has disconnected. These messages are marked as seen, so no other copy would be delivered.
                await _delivery.ValidateAndDeliverAsync(inbox, _stop.Token).ConfigureAwait(false);
                if (batch.Failure is { } failure)
                {
                    throw failure;
                }
            }
        }
        catch (InvalidDataException e)
        {
            _options.Logger?.LogDebug("Invalid GossipSub frame from {Peer}: {Reason}", peer, e.Message);
            lock (_gate)
            {
                _router.OnMalformedRpc(peer);
            }

            stream.Reset();
        }
        finally
        {
            if (!_network.ConnectedPeers.Contains(peer))
            {
                RemovePeer(peer, null);
            }
        }
    }

    private void Receive(PeerId peer, InboundBatch batch, List<GossipEffect> inbox)
    {
        // Signature verification is expensive, so it runs outside the lock and only for new messages.
        lock (_gate)
        {
            batch.SelectUnchecked(message => _router.NeedsSignatureCheck(peer, message));
        }

        batch.VerifySignatures(_signatures);
        lock (_gate)
        {
            _links.TryGetValue(peer, out var link);
            var now = Wake();
            foreach (var rpc in batch.Rpcs)
            {
                if (rpc.IDontWant is { } ids)
                {
                    link?.Queue.SkipUnwanted(ids);
                }

                _router.Receive(peer, rpc, now, _effects);
            }

            _router.CountIgnored(peer, batch.CountRepeats());
            Dispatch(inbox);
        }
    }

    /// <summary>
    /// Passes the validation result to the router, which forwards the message if it was accepted. Returns whether the caller should deliver the message to
    /// local subscribers. The caller must deliver the same object that was validated, because the validator may have attached data to it.
    /// </summary>
    private bool ApplyValidationResult(PeerId from, SignedMessage message, Validation verdict)
    {
        Libp2pTelemetry.GossipMessages.Add(1, new KeyValuePair<string, object?>("hyperspace.gossip.verdict", ToTagValue(verdict)));
        lock (_gate)
        {
            _router.OnValidated(from, message, verdict, Wake(), _effects);
            var isWanted = _effects.RemoveAll(static effect => effect.Kind == GossipEffectKind.Deliver) > 0;
            Dispatch(null);
            return isWanted;
        }
    }

    private static string ToTagValue(Validation verdict) =>
        verdict switch
        {
            Validation.Accept => "accept",
            Validation.Reject => "reject",
            _ => "ignore",
        };

    /// <summary>Resumes the full heartbeat rate and returns the router's time. Call this under the lock, before the router receives an event.</summary>
    private long Wake()
    {
        var now = _idleSince is null ? Now() : CatchUp();
        _quietTicks = 0;
        SetIdleSince(null);
        return now;
    }

    private long CatchUp()
    {
        var now = Now();
        var interval = (long)_options.Parameters.HeartbeatInterval.TotalMilliseconds;
        for (var skipped = Math.Min(IdleTicks, (now - _idleSince) / interval ?? 0); skipped > 0; skipped--)
        {
            _router.Age(now - ((skipped - 1) * interval));
        }

        _router.IsForwardingPaused = _network.Traffic?.Budget.State.IsServingPaused == true;
        return now;
    }

    private void SetIdleSince(long? since)
    {
        if (since.HasValue != _idleSince.HasValue)
        {
            var period = _options.Parameters.HeartbeatInterval * (since is null ? 1 : IdleTicks);
            _heartbeat.Change(period, period);
        }

        _idleSince = since;
    }

    private void OnHeartbeat()
    {
        try
        {
            if (Interlocked.Increment(ref _heartbeats) % AddressRefreshTicks == 0)
            {
                RefreshAddresses();
            }

            AddDeferredPeers();
            lock (_gate)
            {
                var now = CatchUp();
                _router.Heartbeat(now, _effects);
                Dispatch(null);
                TagMeshPeers();
                var isIdle = ++_quietTicks > MaxQuietTicks && _deferred.Count == 0 && _router.IsIdle;
                SetIdleSince(isIdle ? now : null);
            }
        }
        catch (Exception e)
        {
            // An unhandled exception on a timer thread would terminate the process.
            _options.Logger?.LogError(e, "A GossipSub heartbeat failed.");
        }
    }

    /// <summary>
    /// Tags the mesh peers so that the switch prefers to keep their connections. They get no protection tag, because any stranger can join a mesh.
    /// </summary>
    private void TagMeshPeers()
    {
        var meshes = _router.GetAllMeshPeers();
        foreach (var peer in _taggedPeers.Except(meshes))
        {
            _network.Tag(peer, MeshTag, 0);
        }

        foreach (var peer in meshes.Except(_taggedPeers))
        {
            _network.Tag(peer, MeshTag, MeshTagValue);
        }

        _taggedPeers = meshes;
    }

    /// <summary>
    /// Polls the remote IP addresses of all peers. Polling is needed because the switch does not report when an already connected peer gains another
    /// connection.
    /// </summary>
    private void RefreshAddresses()
    {
        PeerId[] peers;
        lock (_gate)
        {
            peers = [.. _links.Keys];
        }

        foreach (var peer in peers)
        {
            var addresses = _network.GetRemoteIps(peer);
            lock (_gate)
            {
                _router.SetAddresses(peer, addresses);
            }
        }
    }
}
