namespace Hyperspace.Contracts.Transport;

/// <summary>Commands for the gossip actor.</summary>
public static class GossipCommands
{
    /// <summary>Publishes a message to a topic. Replies with <see cref="GossipPublished"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Publish(string Topic, byte[] Data);

    /// <summary>
    /// Subscribes the sender to a topic. Each message on the topic is delivered as a <see cref="GossipReceived"/> until the subscribing actor stops or
    /// unsubscribes. Replies with <see cref="GossipSubscribed"/>.
    /// </summary>
    public sealed record Subscribe(string Topic);

    /// <summary>Unsubscribes the sender from a topic.</summary>
    public sealed record Unsubscribe(string Topic);
}

/// <summary>Confirms that a message is being published.</summary>
public sealed record GossipPublished(string Topic, byte[] MessageId);

/// <summary>Confirms a subscription to a topic.</summary>
public sealed record GossipSubscribed(string Topic);

/// <summary>A message received on a gossip topic.</summary>
/// <param name="Topic">The topic name.</param>
/// <param name="From">The author's peer ID.</param>
/// <param name="Data">The message payload.</param>
public sealed record GossipReceived(string Topic, string From, byte[] Data)
{
    /// <summary>
    /// The parsed form of the message, produced when the message was validated. Null if validation did not parse the message, or if the message was forwarded
    /// from another process of this peer.
    /// </summary>
    [System.Runtime.Serialization.IgnoreDataMember]
    public object? Record { get; init; }
}
