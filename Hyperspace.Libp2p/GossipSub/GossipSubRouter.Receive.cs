namespace Hyperspace.Libp2p.GossipSub;

internal sealed partial class GossipSubRouter
{
    /// <inheritdoc cref="ISwitch.IsStranger"/>
    public Func<PeerId, bool> IsStranger { get; init; } = _ => false;

    /// <summary>Handles an inbound RPC. Ignores RPCs from unknown peers and from peers whose score is below the graylist threshold.</summary>
    public void Receive(PeerId from, GossipRpc rpc, long now, List<GossipEffect> effects)
    {
        if (!_peers.TryGetValue(from, out var peer) || peer.Score < _parameters.Score.GraylistThreshold)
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
        OnIDontWant(peer, rpc.IDontWant);
        if (rpc.Messages is { } messages)
        {
            foreach (var message in messages)
            {
                OnMessage(peer, message, now, effects);
            }
        }

        if (rpc.HasControl && peer.Version != GossipSubVersion.Floodsub)
        {
            OnIHave(peer, rpc.IHave, now);
            OnIWant(peer, rpc.IWant, effects);
            OnGraft(peer, rpc.Graft, now);
            OnPrune(peer, rpc.Prune, now, effects);
        }

        Flush(effects);
    }

    /// <summary>Handles a single message like <see cref="Receive"/>, without wrapping it in an RPC.</summary>
    public void ReceiveMessage(PeerId from, SignedMessage message, long now, List<GossipEffect> effects)
    {
        if (_peers.TryGetValue(from, out var peer) && peer.Score >= _parameters.Score.GraylistThreshold)
        {
            OnMessage(peer, message, now, effects);
            Flush(effects);
        }
    }

    /// <summary>
    /// Returns whether <see cref="Receive"/> would verify the message's signature, so that the caller can verify it in advance on another thread.
    /// </summary>
    public bool NeedsSignatureCheck(PeerId from, SignedMessage message) =>
        message.Authenticity == Authenticity.Unchecked
        && _peers.TryGetValue(from, out var peer)
        && peer.Score >= _parameters.Score.GraylistThreshold
        && _topics.TryGetValue(message.Topic, out var topic)
        && topic.Joined
        && message.Data.Length <= GossipSubLimits.MaxMessageSize
        && !_seen.Contains(message.Key);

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
                break;
        }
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

        if (_topics.Count >= GossipSubLimits.MaxStrangerTopics && !_topics.ContainsKey(name) && IsStranger(peer.Peer))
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

        var topic = GetOrAddTopic(name);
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
        if (!_topics.TryGetValue(name, out var topic))
        {
            return;
        }

        if (peer.Topics.Remove(topic))
        {
            topic.Subscribers.Remove(peer);
            topic.FloodPeers?.Remove(peer);
            topic.Fanout?.Remove(peer);
            topic.Gossiped.Remove(peer);
            LeaveMesh(topic, peer);
            DropIfUnused(topic);
        }
    }

    private void OnMessage(PeerState peer, SignedMessage message, long now, List<GossipEffect> effects)
    {
        if (!_topics.TryGetValue(message.Topic, out var topic) || !topic.Joined)
        {
            // This peer does not relay topics that it does not subscribe to.
            return;
        }

        if (message.Data.Length > GossipSubLimits.MaxMessageSize || message.Authenticity == Authenticity.Invalid)
        {
            RejectFrom(peer, topic);
            return;
        }

        if (message.Authenticity == Authenticity.Unsupported || message.From.SequenceEqual(_local.Bytes.Span))
        {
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
        SendIDontWant(topic, peer, message);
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

    /// <summary>
    /// Sends IDONTWANT to the mesh peers as soon as a large message arrives, before the topic's validator runs. The signature must already be verified.
    /// Otherwise, a forged message could stop the mesh peers from sending the real one.
    /// </summary>
    private void SendIDontWant(TopicState topic, PeerState sender, SignedMessage message)
    {
        if (message.Data.Length < _parameters.IDontWantMinSize)
        {
            return;
        }

        foreach (var peer in topic.Mesh)
        {
            if (peer == sender || peer.Version < GossipSubVersion.V12)
            {
                continue;
            }

            var isAuthor = peer.Peer.Bytes.Span.SequenceEqual(message.From);
            if (!isAuthor && !IsUnwanted(peer, message.Key))
            {
                var rpc = GetPendingRpc(peer);
                rpc.IDontWant ??= [];
                rpc.IDontWant.Add(message.Id);
            }
        }
    }

    private void RejectFrom(PeerState peer, TopicState topic)
    {
        Rejected++;
        _score.OnInvalidMessage(peer.ScoreRecord, topic.Name);
    }

    private void Accept(PeerId from, SignedMessage message, long now, List<GossipEffect> effects)
    {
        _peers.TryGetValue(from, out var sender);
        _score.OnAccepted(sender?.ScoreRecord, message.Topic, message.Key, now);
        _cache.Put(message);
        if (!_topics.TryGetValue(message.Topic, out var topic) || !topic.Joined)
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
}
