using System.Net;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The number of entries in each of a router's collections.</summary>
internal readonly record struct GossipRouterSizes(int Peers, int Topics, int Seen, int Cached, int Promises, int Backoffs, int Scores);

/// <summary>
/// The GossipSub router. It is a state machine that receives events and returns effects, which are actions for the caller to perform. It uses no socket, clock
/// or thread. The caller supplies the time in monotonic milliseconds and a <see cref="Random"/> instance, so its behavior is reproducible. This type is not
/// thread-safe. It handles subscriptions and messages, and leaves control messages to <see cref="MeshManager"/> and <see cref="GossipExchange"/>.
/// </summary>
internal sealed class GossipSubRouter
{
    private const int BackoffSweepTicks = 15;

    private readonly PeerId _local;
    private readonly GossipSubParameters _parameters;
    private readonly Random _random;
    private readonly AuthorCache _authors;
    private readonly Func<string, bool> _needsValidation;
    private readonly PeerScore _score;
    private readonly SeenCache _seen;
    private readonly SeenCache _rejected;
    private readonly MessageCache _cache;
    private readonly GossipPromises _promises = new();
    private readonly List<PeerState> _scratch = [];
    private readonly GossipTopology _topology = new();
    private readonly ControlQueue _control = new();
    private readonly MeshManager _meshes;
    private readonly GossipExchange _gossip;
    private long _ticks;

    /// <summary>
    /// Creates a router for the peer <paramref name="local"/>. If <paramref name="needsValidation"/> returns true for a topic, the router emits a
    /// <see cref="GossipEffectKind.Validate"/> effect for each message of that topic. The <paramref name="getSignedRecord"/> function looks up a peer's signed
    /// record, which is attached when that peer is suggested in a PRUNE message (peer exchange).
    /// </summary>
    public GossipSubRouter(
        PeerId local,
        GossipSubParameters parameters,
        Random random,
        AuthorCache? authors = null,
        Func<string, bool>? needsValidation = null,
        Func<PeerId, byte[]?>? getSignedRecord = null
    )
    {
        _local = local;
        _parameters = parameters;
        _random = random;
        _authors = authors ?? new AuthorCache();
        _needsValidation = needsValidation ?? (static _ => false);
        _score = new PeerScore(parameters.Score);
        _seen = new SeenCache((long)parameters.SeenTtl.TotalMilliseconds);
        _rejected = new SeenCache((long)parameters.SeenTtl.TotalMilliseconds);
        _cache = new MessageCache(parameters.HistoryLength, parameters.HistoryGossip, parameters.MaxHistoryBytes);
        _meshes = new MeshManager(local, parameters, _topology, _score, _control, random, getSignedRecord ?? (static _ => null));
        _gossip = new GossipExchange(parameters, _topology, _cache, _seen, _promises, _control, random);
    }

    /// <summary>Whether messages are only delivered locally. Local messages are still published, but nothing is forwarded or offered with IHAVE.</summary>
    public bool IsForwardingPaused
    {
        get => _gossip.IsPaused;
        set => _gossip.IsPaused = value;
    }

    public long Published { get; private set; }

    public long Delivered { get; private set; }

    public long Duplicates { get; private set; }

    public long Rejected { get; private set; }

    /// <summary>The number of times that a message was not sent to a peer because that peer had declined it with IDONTWANT.</summary>
    public long Suppressed { get; private set; }

    /// <summary>The topics that this peer subscribes to.</summary>
    public IReadOnlyCollection<string> Topics => _topology.Joined.ConvertAll(t => t.Name);

    /// <summary>The number of topics for which the router holds any state.</summary>
    internal int KnownTopics => _topology.Topics.Count;

    /// <summary>The sizes of this router's collections. They must stay bounded no matter how long the router runs.</summary>
    internal GossipRouterSizes Sizes =>
        new(
            _topology.Peers.Count,
            _topology.Topics.Count,
            _seen.Count,
            _cache.Count,
            _promises.Count,
            _topology.Topics.Values.Sum(static t => t.Backoffs?.Count ?? 0),
            _score.Count
        );

    /// <inheritdoc cref="ISwitch.IsStranger"/>
    public Func<PeerId, bool> IsStranger { get; init; } = _ => false;

    /// <summary>Whether no cached message, promise, backoff or direct peer is waiting for a heartbeat.</summary>
    public bool IsIdle =>
        _cache.Count == 0 && _promises.Count == 0 && _parameters.DirectPeers.Count == 0 && _topology.Joined.TrueForAll(t => t.Backoffs is null);

    public IReadOnlyCollection<PeerId> GetSubscribers(string topic) =>
        _topology.Topics.TryGetValue(topic, out var state) ? [.. state.Subscribers.Select(p => p.Peer)] : [];

    /// <summary>Returns the topics with the given prefix that connected peers subscribe to, with the subscriber count of each.</summary>
    public IReadOnlyDictionary<string, int> GetRemoteTopics(string prefix) =>
        _topology
            .Topics.Where(t => t.Value.Subscribers.Count > 0 && t.Key.StartsWith(prefix, StringComparison.Ordinal))
            .ToDictionary(t => t.Key, t => t.Value.Subscribers.Count, StringComparer.Ordinal);

    public IReadOnlyCollection<PeerId> GetMesh(string topic) => _topology.Topics.TryGetValue(topic, out var state) ? state.Mesh.ConvertAll(p => p.Peer) : [];

    /// <summary>Returns the peers that are in at least one mesh.</summary>
    public IReadOnlySet<PeerId> GetAllMeshPeers() => _topology.Topics.Values.SelectMany(t => t.Mesh).Select(p => p.Peer).ToHashSet();

    internal IReadOnlyCollection<PeerId> GetFanout(string topic) =>
        _topology.Topics.TryGetValue(topic, out var state) && state.Fanout is { } fanout ? fanout.ConvertAll(p => p.Peer) : [];

    /// <summary>Returns a peer's score, or 0 if the peer is not connected.</summary>
    public double GetScore(PeerId peer) => _topology.Peers.TryGetValue(peer, out var state) ? state.Score : 0;

    /// <summary>Returns the score breakdown of each connected peer.</summary>
    public IReadOnlyList<PeerScoreBreakdown> GetScores() => _score.Inspect();

    /// <summary>
    /// Adds a connected peer and sends it the local subscriptions. If <paramref name="address"/> is known, it is used to penalize peers that share an IP
    /// address (score component P6). Has no effect if the peer was already added.
    /// </summary>
    public void AddPeer(PeerId peer, GossipSubVersion version, bool outbound, List<GossipEffect> effects, IPAddress? address = null)
    {
        if (_topology.Peers.ContainsKey(peer) || peer == _local)
        {
            return;
        }

        var state = new PeerState(peer, version, outbound, _parameters.DirectPeers.Contains(peer), _score.Connect(peer, address));
        _topology.Peers[peer] = state;
        Announce(state, effects);
    }

    /// <summary>Replaces the remote IP addresses recorded for a peer's connections.</summary>
    public void SetAddresses(PeerId peer, IEnumerable<IPAddress> addresses)
    {
        if (_topology.Peers.TryGetValue(peer, out var state))
        {
            _score.SetAddresses(state.ScoreRecord, addresses);
        }
    }

    /// <summary>
    /// Resends the subscriptions, GRAFTs and cached message ids after the stream to a peer is reopened. Data sent on the previous stream may have been lost.
    /// </summary>
    public void OnStreamReopened(PeerId peer, List<GossipEffect> effects)
    {
        if (!_topology.Peers.TryGetValue(peer, out var state))
        {
            return;
        }

        if (state.Version != GossipSubVersion.Floodsub && state.Score >= _parameters.Score.GossipThreshold)
        {
            _gossip.QueueCachedIds(state);
        }

        Announce(state, effects);
    }

    /// <summary>Removes a peer after its last connection closes.</summary>
    public void RemovePeer(PeerId peer, long now)
    {
        if (!_topology.Peers.Remove(peer, out var state))
        {
            return;
        }

        foreach (var topic in state.Topics)
        {
            topic.Subscribers.Remove(state);
            topic.FloodPeers?.Remove(state);
            topic.Fanout?.Remove(state);
            topic.Gossiped.Remove(state);
            _topology.DropIfUnused(topic);
        }

        // Check all joined topics, because a peer can graft without subscribing. Disconnect below applies any mesh failure penalty.
        foreach (var topic in _topology.Joined)
        {
            topic.Mesh.Remove(state);
        }

        _promises.RemovePeer(peer);
        _score.Disconnect(state.ScoreRecord, now);
    }

    /// <summary>Joins a topic. Announces the subscription, and builds a mesh from the topic's fanout peers and other known subscribers.</summary>
    public void Subscribe(string topic, long now, List<GossipEffect> effects)
    {
        var state = _topology.GetOrAddTopic(topic);
        if (state.Joined)
        {
            return;
        }

        state.Joined = true;
        _topology.Joined.Add(state);
        foreach (var peer in _topology.Peers.Values)
        {
            _control.QueueSubscription(peer, topic, subscribe: true);
        }

        _meshes.Build(state, now);
        _control.Flush(effects);
    }

    /// <summary>Leaves a topic. Sends each mesh peer a PRUNE with the backoff that is configured for unsubscribing, and announces the change.</summary>
    public void Unsubscribe(string topic, long now, List<GossipEffect> effects)
    {
        if (!_topology.Topics.TryGetValue(topic, out var state) || !state.Joined)
        {
            return;
        }

        state.Joined = false;
        _topology.Joined.Remove(state);
        foreach (var peer in _topology.Peers.Values)
        {
            _control.QueueSubscription(peer, topic, subscribe: false);
        }

        _meshes.Dissolve(state, now);
        _topology.DropIfUnused(state);
        _control.Flush(effects);
    }

    /// <summary>
    /// Publishes a signed local message and caches it so that peers can request it with IWANT. For each recipient, adds an effect that tells the caller to send
    /// the message.
    /// </summary>
    public void Publish(SignedMessage message, long now, List<GossipEffect> effects)
    {
        _seen.Add(message.Key);
        _cache.Put(message);
        Published++;
        var topic = _topology.GetOrAddTopic(message.Topic);
        if (_parameters.FloodPublish)
        {
            foreach (var peer in topic.Subscribers)
            {
                if (peer.Score >= _parameters.Score.PublishThreshold)
                {
                    Send(peer, message, effects);
                }
            }

            _topology.DropIfUnused(topic);
            return;
        }

        foreach (var peer in GetPublishTargets(topic, now))
        {
            Send(peer, message, effects);
        }

        SendToFloodPeers(topic, message, except: null, effects);
    }

    /// <summary>Handles an inbound RPC. Ignores RPCs from unknown peers and from peers whose score is below the graylist threshold.</summary>
    public void Receive(PeerId from, GossipRpc rpc, long now, List<GossipEffect> effects)
    {
        if (!_topology.Peers.TryGetValue(from, out var peer) || peer.Score < _parameters.Score.GraylistThreshold)
        {
            return;
        }

        if (rpc.ExceedsLimits)
        {
            _score.AddPenalty(peer.ScoreRecord);
        }

        foreach (var subscription in rpc.Subscriptions ?? [])
        {
            OnSubscription(peer, subscription);
        }

        // Process IDONTWANT before the messages to avoid forwarding any of them unnecessarily.
        GossipExchange.OnIDontWant(peer, rpc.IDontWant, _ticks);
        if (rpc.Messages is { } messages)
        {
            foreach (var message in messages)
            {
                OnMessage(peer, message, now, effects);
            }
        }

        if (rpc.HasControl && peer.Version != GossipSubVersion.Floodsub)
        {
            _gossip.OnIHave(peer, rpc.IHave, now);
            _gossip.OnIWant(peer, rpc.IWant, effects);
            _meshes.OnGraft(peer, rpc.Graft, now);
            _meshes.OnPrune(peer, rpc.Prune, now, effects);
        }

        _control.Flush(effects);
    }

    /// <summary>Handles a single message like <see cref="Receive"/>, without wrapping it in an RPC.</summary>
    public void ReceiveMessage(PeerId from, SignedMessage message, long now, List<GossipEffect> effects)
    {
        if (_topology.Peers.TryGetValue(from, out var peer) && peer.Score >= _parameters.Score.GraylistThreshold)
        {
            OnMessage(peer, message, now, effects);
            _control.Flush(effects);
        }
    }

    /// <summary>
    /// Returns whether <see cref="Receive"/> would verify the message's signature, so that the caller can verify it in advance on another thread.
    /// </summary>
    public bool NeedsSignatureCheck(PeerId from, SignedMessage message) =>
        message.Authenticity == Authenticity.Unchecked
        && _topology.Peers.TryGetValue(from, out var peer)
        && peer.Score >= _parameters.Score.GraylistThreshold
        && !peer.IsThrottled
        && _topology.Topics.TryGetValue(message.Topic, out var topic)
        && topic.Joined
        && message.Data.Length <= GossipSubLimits.MaxMessageSize
        && !_seen.Contains(message.Key);

    /// <summary>Counts messages that cost a signature check, but are neither delivered nor penalized.</summary>
    public void CountIgnored(PeerId from, int count)
    {
        if (count == 0 || !_topology.Peers.TryGetValue(from, out var peer))
        {
            return;
        }

        var wasThrottled = peer.IsThrottled;
        peer.IgnoredCount += count;
        if (peer.IsThrottled && !wasThrottled)
        {
            // The requested messages will be dropped, which must not count as a broken promise.
            _promises.RemovePeer(from);
        }
    }

    /// <summary>Penalizes a peer whose RPC was malformed or exceeded the size limit.</summary>
    public void OnMalformedRpc(PeerId from)
    {
        Rejected++;
        _score.AddPenalty(from);
    }

    /// <summary>Applies the result of a message validation that the router requested with a <see cref="GossipEffectKind.Validate"/> effect.</summary>
    public void OnValidated(PeerId from, SignedMessage message, PubSub.Validation verdict, long now, List<GossipEffect> effects)
    {
        switch (verdict)
        {
            case PubSub.Validation.Accept:
                Accept(from, message, now, effects);
                break;
            case PubSub.Validation.Reject:
                Rejected++;
                _rejected.Add(message.Key);
                _score.OnRejected(message.Topic, message.Key, now);
                break;
            default:
                _score.OnIgnored(message.Key);
                CountIgnored(from, 1);
                break;
        }
    }

    /// <summary>Ages the scores, and the seen and ignored messages. Call this for each heartbeat that was skipped while the router was idle.</summary>
    public void Age(long now)
    {
        _score.Decay(now);
        _seen.Advance(now);
        _rejected.Advance(now);
        foreach (var peer in _topology.Peers.Values)
        {
            peer.IgnoredCount = Math.Max(0, peer.IgnoredCount - GossipSubLimits.MaxIgnoredMessages);
        }
    }

    /// <summary>
    /// Maintains the meshes, emits IHAVE gossip, and ages the caches and scores. Call this once per <see cref="GossipSubParameters.HeartbeatInterval"/>.
    /// </summary>
    public void Heartbeat(long now, List<GossipEffect> effects)
    {
        _ticks++;
        foreach (var peer in _topology.Peers.Values)
        {
            peer.IHaveRpcs = 0;
            peer.IWantIdCount = 0;
            peer.IDontWantIdCount = 0;
            _gossip.ExpireIDontWants(peer, _ticks);
        }

        _meshes.ResetPxConnects();

        _promises.CollectBroken(now, _score.AddPenalty);
        Age(now);
        if (_ticks % BackoffSweepTicks == 0)
        {
            _meshes.SweepBackoffs(now);
        }

        foreach (var topic in _topology.Joined)
        {
            _meshes.Maintain(topic, _ticks, now);
            _gossip.EmitGossip(topic, topic.Mesh);
        }

        MaintainFanout(now);
        ConnectDirectPeers(effects);
        _cache.Shift();
        _control.Flush(effects);
    }

    private void Announce(PeerState state, List<GossipEffect> effects)
    {
        foreach (var topic in _topology.Joined)
        {
            _control.QueueSubscription(state, topic.Name, subscribe: true);
            if (topic.Mesh.Contains(state))
            {
                var rpc = _control.GetPendingRpc(state);
                rpc.Graft ??= [];
                rpc.Graft.Add(topic.Name);
            }
        }

        _control.Flush(effects);
    }

    /// <summary>
    /// Returns the recipients of a locally published message. For a subscribed topic, the recipients are the mesh peers. If the mesh has fewer than D peers,
    /// other subscribers are added. For any other topic, the recipients are the fanout peers.
    /// </summary>
    private List<PeerState> GetPublishTargets(TopicState topic, long now)
    {
        if (!topic.Joined)
        {
            topic.LastPublish = now;
            topic.Fanout ??= [];
            AddRandomSubscribers(topic, topic.Fanout, _parameters.D);
            return topic.Fanout;
        }

        if (topic.Mesh.Count >= _parameters.D)
        {
            return topic.Mesh;
        }

        _scratch.Clear();
        _scratch.AddRange(topic.Mesh);
        AddRandomSubscribers(topic, _scratch, _parameters.D);
        return _scratch;
    }

    private static void Send(PeerState peer, SignedMessage message, List<GossipEffect> effects) =>
        effects.Add(new GossipEffect(GossipEffectKind.SendMessage, peer.Peer, message, null));

    /// <summary>
    /// Returns whether a message should be forwarded to a peer. Returns false if the peer is the message's author or has sent IDONTWANT for the message.
    /// </summary>
    private bool ShouldForwardTo(PeerState peer, SignedMessage message)
    {
        if (peer.Peer.Bytes.Span.SequenceEqual(message.From))
        {
            return false;
        }

        if (peer.HasDeclined(message.Key))
        {
            Suppressed++;
            return false;
        }

        return true;
    }

    private void SendToFloodPeers(TopicState topic, SignedMessage message, PeerState? except, List<GossipEffect> effects)
    {
        foreach (var peer in topic.FloodPeers ?? [])
        {
            if (peer != except && peer.Score >= _parameters.Score.PublishThreshold && ShouldForwardTo(peer, message))
            {
                Send(peer, message, effects);
            }
        }
    }

    /// <summary>
    /// Adds random subscribers to the list until it has <paramref name="count"/> peers. Only subscribers whose score meets the publish threshold are added.
    /// </summary>
    private void AddRandomSubscribers(TopicState topic, List<PeerState> targets, int count)
    {
        if (targets.Count >= count)
        {
            return;
        }

        var candidates = new List<PeerState>();
        foreach (var peer in topic.Subscribers)
        {
            if (peer.SupportsMesh && peer.Score >= _parameters.Score.PublishThreshold && !targets.Contains(peer))
            {
                candidates.Add(peer);
            }
        }

        _random.KeepSubset(candidates, count - targets.Count);
        targets.AddRange(candidates);
    }

    private void OnSubscription(PeerState peer, TopicSubscription subscription)
    {
        if (subscription.Subscribe)
        {
            AddSubscriber(peer, subscription.Topic);
        }
        else
        {
            RemoveSubscriber(peer, subscription.Topic);
        }
    }

    private bool CanSubscribe(PeerState peer, string name)
    {
        if (name.Length == 0 || name.Length > _parameters.MaxTopicLength || peer.Topics.Count >= GossipSubLimits.MaxTopicsPerPeer)
        {
            return false;
        }

        if (_topology.Topics.Count >= GossipSubLimits.MaxStrangerTopics && !_topology.Topics.ContainsKey(name) && IsStranger(peer.Peer))
        {
            return false;
        }

        return _parameters.SubscriptionFilter is not { } filter || filter(name);
    }

    private void AddSubscriber(PeerState peer, string name)
    {
        if (!CanSubscribe(peer, name))
        {
            return;
        }

        var topic = _topology.GetOrAddTopic(name);
        if (!peer.Topics.Add(topic))
        {
            return;
        }

        topic.Subscribers.Add(peer);
        if (!peer.SupportsMesh)
        {
            topic.FloodPeers ??= [];
            topic.FloodPeers.Add(peer);
        }
    }

    private void RemoveSubscriber(PeerState peer, string name)
    {
        if (!_topology.Topics.TryGetValue(name, out var topic))
        {
            return;
        }

        if (peer.Topics.Remove(topic))
        {
            topic.Subscribers.Remove(peer);
            topic.FloodPeers?.Remove(peer);
            topic.Fanout?.Remove(peer);
            topic.Gossiped.Remove(peer);
            _meshes.LeaveMesh(topic, peer);
            _topology.DropIfUnused(topic);
        }
    }

    private void OnMessage(PeerState peer, SignedMessage message, long now, List<GossipEffect> effects)
    {
        if (!_topology.Topics.TryGetValue(message.Topic, out var topic) || !topic.Joined)
        {
            // This peer does not relay topics that it does not subscribe to.
            return;
        }

        if (message.Data.Length > GossipSubLimits.MaxMessageSize || message.Authenticity == Authenticity.Invalid)
        {
            RejectFrom(peer, topic);
            return;
        }

        if (message.Authenticity == Authenticity.Unsupported || peer.IsThrottled)
        {
            return;
        }

        if (message.From.SequenceEqual(_local.Bytes.Span))
        {
            CountIgnored(peer.Peer, 1);
            return;
        }

        if (_seen.Contains(message.Key))
        {
            Duplicates++;
            if (_rejected.Contains(message.Key))
            {
                _score.OnInvalidMessage(peer.ScoreRecord, topic.Name);
            }
            else
            {
                _score.OnDuplicate(peer.ScoreRecord, topic.Name, message.Key, now);
            }

            return;
        }

        // Mark the message as seen only after verifying its signature. Otherwise a forgery could suppress the real message.
        if (message.Authenticate(_authors) != Authenticity.Valid)
        {
            RejectFrom(peer, topic);
            return;
        }

        _seen.Add(message.Key);
        _promises.Fulfill(message.Key);
        _gossip.SendIDontWant(topic, peer, message);
        if (_needsValidation(topic.Name))
        {
            _score.OnValidationStarted(peer.ScoreRecord, message.Key);
            effects.Add(new GossipEffect(GossipEffectKind.Validate, peer.Peer, message, null));
        }
        else
        {
            Accept(peer.Peer, message, now, effects);
        }
    }

    private void RejectFrom(PeerState peer, TopicState topic)
    {
        Rejected++;
        _score.OnInvalidMessage(peer.ScoreRecord, topic.Name);
    }

    private void Accept(PeerId from, SignedMessage message, long now, List<GossipEffect> effects)
    {
        _topology.Peers.TryGetValue(from, out var sender);
        _score.OnAccepted(sender?.ScoreRecord, message.Topic, message.Key, now);
        _cache.Put(message);
        if (!_topology.Topics.TryGetValue(message.Topic, out var topic) || !topic.Joined)
        {
            return;
        }

        Delivered++;
        effects.Add(new GossipEffect(GossipEffectKind.Deliver, from, message, null));
        if (IsForwardingPaused)
        {
            return;
        }

        foreach (var peer in topic.Mesh)
        {
            if (peer != sender && ShouldForwardTo(peer, message))
            {
                Send(peer, message, effects);
            }
        }

        SendToFloodPeers(topic, message, sender, effects);
    }

    private void ConnectDirectPeers(List<GossipEffect> effects)
    {
        if ((_ticks - 1) % _parameters.DirectConnectTicks != 0)
        {
            return;
        }

        foreach (var peer in _parameters.DirectPeers)
        {
            if (!_topology.Peers.ContainsKey(peer) && peer != _local)
            {
                effects.Add(new GossipEffect(GossipEffectKind.Connect, peer, null, null));
            }
        }
    }

    private void MaintainFanout(long now)
    {
        foreach (var topic in _topology.Topics.Values)
        {
            if (topic.Fanout is not { } fanout)
            {
                continue;
            }

            if (now - topic.LastPublish > (long)_parameters.FanoutTtl.TotalMilliseconds)
            {
                topic.Fanout = null;
                _topology.DropIfUnused(topic);
                continue;
            }

            fanout.RemoveAll(p => p.Score < _parameters.Score.PublishThreshold);
            AddRandomSubscribers(topic, fanout, _parameters.D);
            _gossip.EmitGossip(topic, fanout);
        }
    }
}
