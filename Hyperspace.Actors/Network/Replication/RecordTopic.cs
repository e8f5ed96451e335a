using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>A function that verifies and parses a message received on a gossip topic. The function must have no side effects.</summary>
/// <param name="topic">The topic on which the message arrived.</param>
/// <param name="data">The message's bytes.</param>
/// <param name="now">The current time.</param>
/// <param name="record">The parsed record, if the message is accepted.</param>
public delegate Validation RecordReader<T>(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out T? record)
    where T : class;

/// <summary>
/// A group of gossip topics that carry signed records of one kind. The topic validator verifies and parses each record. It attaches the result to the message,
/// so that subscribers do not repeat the work. go-libp2p-pubsub calls such an attachment validator data.
/// </summary>
/// <typeparam name="T">The type of the record in a message.</typeparam>
/// <param name="read">The function that verifies and parses a message.</param>
public sealed class RecordTopic<T>(RecordReader<T> read)
    where T : class
{
    /// <summary>Creates the validator for the topics. <see cref="GossipEnvelopes"/> decides whether a dropped message earns a penalty.</summary>
    public TopicValidator CreateValidator(TimeProvider time) =>
        message =>
        {
            var now = time.GetUtcNow();
            if (read(message.Topic, message.Data, now, out var record) == Validation.Accept)
            {
                message.ValidatorData = record;
                return Validation.Accept;
            }

            return GossipEnvelopes.Open(message.Data, now, out _) == Validation.Reject ? Validation.Reject : Validation.Ignore;
        };

    /// <summary>Returns the record in a received message, or null if the message does not contain a valid record.</summary>
    public T? GetRecord(GossipReceived message, DateTimeOffset now) =>
        message.Record as T ?? (read(message.Topic, message.Data, now, out var record) == Validation.Accept ? record : null);
}
