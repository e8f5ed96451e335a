using Hyperspace.Libp2p;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>
/// Adds published gossip messages and subscriptions to the <see cref="SharedLog"/>. Subscriptions are included because they reveal the topic to every
/// neighbor.
/// </summary>
internal sealed class RecordingPubSub(IPubSub inner, SharedLog log, Recipient neighbors) : IPubSub
{
    public IReadOnlyCollection<string> Topics => inner.Topics;

    public PubSubCounters Counters => inner.Counters;

    public IDisposable Subscribe(string topic, Action<PubSubMessage> handler)
    {
        var subscription = inner.Subscribe(topic, handler);
        log.Count(new Route(Medium.Subscription, topic, neighbors));
        return subscription;
    }

    public async Task<ReadOnlyMemory<byte>> PublishAsync(string topic, ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default)
    {
        var id = await inner.PublishAsync(topic, data, cancellationToken).ConfigureAwait(false);
        log.Record(new Route(Medium.Gossip, topic, Recipient.Public), data.ToArray());
        return id;
    }

    public void RegisterValidator(string topicPrefix, TopicValidator validator) => inner.RegisterValidator(topicPrefix, validator);

    public void RegisterValidator(string topicPrefix, AsyncTopicValidator validator) => inner.RegisterValidator(topicPrefix, validator);

    public IReadOnlyCollection<PeerId> GetSubscribers(string topic) => inner.GetSubscribers(topic);

    public IReadOnlyDictionary<string, int> GetRemoteTopics(string prefix) => inner.GetRemoteTopics(prefix);

    public IReadOnlyCollection<PeerId> GetMesh(string topic) => inner.GetMesh(topic);
}
