using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Records;

/// <summary>Subscribes to the gossip topics of one kind while their subjects are in use and their budgets last. This type is thread-safe.</summary>
internal sealed class TopicFollower(RecordKind kind, PublicNetwork network, Action<SignedEnvelope> deliver, CancellationToken stopping)
{
    private readonly Lock _gate = new();
    private readonly FollowRules _rules = kind.Follows!;
    private readonly Dictionary<string, Topic> _topics = [];
    private readonly ExchangeBudget _budget = new(kind.Follows!.BytesPerDay * network.Options.TrafficBudgetFactor);
    private readonly KeyedRateLimiter<string> _authors = new(network.Options.MaxRecordsPerAuthorPerMinute, ExchangeLimits.MaxGossipAuthors);

    /// <summary>Returns whether a subject has been followed.</summary>
    public bool Contains(string subject)
    {
        lock (_gate)
        {
            return _topics.ContainsKey(subject);
        }
    }

    /// <inheritdoc cref="PublicExchange.Follow"/>
    public void Follow(string subject)
    {
        if (!MayDisclose(subject))
        {
            return;
        }

        var isExhausted = network.Traffic.IsExhausted;
        lock (_gate)
        {
            var topic = _topics.GetValueOrDefault(subject) ?? AddTopic(subject);
            topic.UsedAt = network.Now;

            // Half of the topic's budget must have refilled, so that the peer does not join and leave for every message.
            if (!isExhausted && HasBudget(topic, needsHalf: true))
            {
                topic.Subscription ??= network.Gossip.Subscribe(_rules.GetTopic(subject), message => OnMessage(topic, message));
            }
        }
    }

    /// <summary>Leaves the topics that are no longer in use, and those whose peers the user now trusts.</summary>
    public void Prune()
    {
        lock (_gate)
        {
            foreach (var (subject, topic) in _topics)
            {
                var isUnused = (network.Now - topic.UsedAt).Duration() >= _rules.Duration;
                if (isUnused || !MayDisclose(subject))
                {
                    topic.Leave();
                }
            }
        }
    }

    private Topic AddTopic(string subject)
    {
        if (_topics.Count >= _rules.MaxTopics)
        {
            var oldest = _topics.MinBy(pair => pair.Value.UsedAt);
            _topics.Remove(oldest.Key);
            oldest.Value.Leave();
        }

        var topic = new Topic(new ExchangeBudget(_rules.BytesPerTopic * network.Options.TrafficBudgetFactor));
        _topics[subject] = topic;
        return topic;
    }

    // Every neighbor learns a subscription, so it must not name a circle member or a trusted peer.
    private bool MayDisclose(string subject) =>
        kind.GetPeer(subject) is not { } peer || network.Directory.GetRelation(peer) is PeerRelation.Stranger or PeerRelation.Self;

    private bool HasBudget(Topic topic, bool needsHalf) =>
        !stopping.IsCancellationRequested && topic.Budget.Allows(needsHalf, network.Now) && _budget.Allows(isRepeat: false, network.Now);

    private void OnMessage(Topic topic, GossipReceived message)
    {
        var isExhausted = network.Traffic.IsExhausted;
        lock (_gate)
        {
            topic.Budget.Spend(message.Data.Length, network.Now);
            _budget.Spend(message.Data.Length, network.Now);
            if (isExhausted || !HasBudget(topic, needsHalf: false))
            {
                topic.Leave();
            }

            if (message.Record is SignedEnvelope record && _authors.TryTake($"{record.Author} {message.Topic}", network.Now))
            {
                deliver(record);
            }
        }
    }

    private sealed class Topic(ExchangeBudget budget)
    {
        public ExchangeBudget Budget => budget;

        public DateTimeOffset UsedAt { get; set; }

        public IDisposable? Subscription { get; set; }

        public void Leave()
        {
            Subscription?.Dispose();
            Subscription = null;
        }
    }
}
