namespace Hyperspace.Libp2p.PubSub;

/// <summary>A pubsub message whose StrictSign signature has been verified.</summary>
/// <param name="Topic">The topic.</param>
/// <param name="Author">The peer that signed the message.</param>
/// <param name="ReceivedFrom">The peer that forwarded the message, or this peer for a locally published message.</param>
/// <param name="SequenceNumber">The author's sequence number.</param>
/// <param name="Data">The payload.</param>
/// <param name="Id">The message id.</param>
public sealed record PubSubMessage(string Topic, PeerId Author, PeerId ReceivedFrom, ulong SequenceNumber, ReadOnlyMemory<byte> Data, ReadOnlyMemory<byte> Id)
{
    /// <summary>Data that the topic's validator attached for subscribers, or null if there is none.</summary>
    public object? ValidatorData { get; set; }
}

/// <summary>The result of a topic validator (GossipSub v1.1 extended validators).</summary>
public enum Validation
{
    /// <summary>Deliver and forward the message.</summary>
    Accept,

    /// <summary>Drop the message without a penalty.</summary>
    Ignore,

    /// <summary>Drop the message and lower the score of the peer that forwarded it (invalid message penalty, P4).</summary>
    Reject,
}

/// <summary>Validates a message before it is delivered or forwarded. The validator must return quickly and have no side effects.</summary>
public delegate Validation TopicValidator(PubSubMessage message);

/// <summary>
/// Validates a message asynchronously. Validations run concurrently, so the topic's messages may be delivered out of order. A validation that times out is
/// canceled and treated as <see cref="Validation.Ignore"/>.
/// </summary>
public delegate ValueTask<Validation> AsyncTopicValidator(PubSubMessage message, CancellationToken cancellationToken);

/// <summary>Cumulative pubsub counters since startup.</summary>
/// <param name="Published">The number of messages that this peer published.</param>
/// <param name="Delivered">The number of distinct messages from other peers that were delivered.</param>
/// <param name="Duplicates">The number of duplicate messages received.</param>
/// <param name="Rejected">The number of messages rejected because of their signature or size, or by a validator.</param>
/// <param name="BytesIn">The number of GossipSub RPC bytes received.</param>
/// <param name="BytesOut">The number of GossipSub RPC bytes sent.</param>
/// <param name="Suppressed">The number of message copies not sent because the recipient sent IDONTWANT.</param>
public sealed record PubSubCounters(long Published, long Delivered, long Duplicates, long Rejected, long BytesIn, long BytesOut, long Suppressed);

/// <summary>
/// Thrown when this peer publishes a message that its own validator does not accept. The message is not sent, because other peers run the same validators and
/// would penalize the sender.
/// </summary>
public sealed class PublishRejectedException(string message) : Exception(message);

/// <summary>Publishes messages and subscribes to topics over the gossip mesh.</summary>
public interface IPubSub
{
    /// <summary>The topics that this peer subscribes to.</summary>
    IReadOnlyCollection<string> Topics { get; }

    /// <summary>The cumulative counters since startup.</summary>
    PubSubCounters Counters { get; }

    /// <summary>
    /// Subscribes a handler to a topic. This peer stays subscribed to the topic until every subscription that this method returned for the topic is disposed.
    /// The handler receives messages one at a time. It does not receive messages that this peer publishes.
    /// </summary>
    IDisposable Subscribe(string topic, Action<PubSubMessage> handler);

    /// <summary>
    /// Signs and publishes a message, and returns its id. This peer does not need to subscribe to the topic; if it does not, the message is sent to the topic's
    /// fanout peers.
    /// </summary>
    /// <exception cref="ArgumentException">The data exceeds the size limit, or the topic name is empty or too long.</exception>
    /// <exception cref="PublishRejectedException">The local validator for the topic did not accept the data. Nothing was sent.</exception>
    Task<ReadOnlyMemory<byte>> PublishAsync(string topic, ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default);

    /// <summary>Sets the validator for all topics that start with <paramref name="topicPrefix"/>. The longest matching prefix applies.</summary>
    void RegisterValidator(string topicPrefix, TopicValidator validator);

    /// <summary>Sets an asynchronous validator. See <see cref="RegisterValidator(string, TopicValidator)"/>.</summary>
    void RegisterValidator(string topicPrefix, AsyncTopicValidator validator);

    /// <summary>Returns the peers that are known to subscribe to a topic.</summary>
    IReadOnlyCollection<PeerId> GetSubscribers(string topic);

    /// <summary>Returns the topics with the given prefix that connected peers subscribe to, with the subscriber count of each.</summary>
    IReadOnlyDictionary<string, int> GetRemoteTopics(string prefix);

    /// <summary>Returns the peers in this peer's mesh for a topic.</summary>
    IReadOnlyCollection<PeerId> GetMesh(string topic);
}
