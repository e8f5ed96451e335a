using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Network.Records;

/// <summary>The rules for reading a subject's records from the index.</summary>
/// <param name="GetKeys">Returns a subject's keys.</param>
/// <param name="MaxBytes">The maximum size of the records that one read returns for a subject, in bytes.</param>
/// <param name="BytesPerDay">The daily budget for background reads, in bytes.</param>
internal sealed record ReadRules(Func<string, IReadOnlyList<IndexKey>> GetKeys, int MaxBytes, int BytesPerDay = 0)
{
    /// <summary>The minimum interval between background reads of a subject, or null for the peer's refresh interval.</summary>
    public TimeSpan? Interval { get; init; }

    /// <summary>The number of a subject's records that later reads skip, so that they continue with the next best records.</summary>
    public int MaxKnownIds { get; init; }

    /// <summary>Whether requests are so frequent that their reads also use the budget, and that only a background read repeats a failed read.</summary>
    public bool LimitsRequests { get; init; }
}

/// <summary>The rules for following the gossip topics of subjects.</summary>
/// <param name="GetTopic">Returns a subject's topic.</param>
/// <param name="MaxTopics">The maximum number of topics. The least recently used topic is left first.</param>
/// <param name="Duration">The time for which a topic is followed after its last use.</param>
/// <param name="BytesPerTopic">The daily budget for the messages on one topic, in bytes.</param>
/// <param name="BytesPerDay">The daily budget for the messages on all topics, in bytes.</param>
internal sealed record FollowRules(Func<string, string> GetTopic, int MaxTopics, TimeSpan Duration, int BytesPerTopic, int BytesPerDay);

/// <summary>
/// Describes a feature's public records to the <see cref="PublicExchange"/>. A record whose type is in no kind never reaches the index or gossip.
/// </summary>
/// <param name="types">The envelope types, each with its parser, key, slot, topic and lifetime.</param>
internal sealed class RecordKind(params IReadOnlyList<IndexKind> types)
{
    /// <summary>The envelope types. They share their subjects and budgets.</summary>
    public IReadOnlyList<IndexKind> Types => types;

    /// <summary>The prefix of the records' gossip topics, or null if there are none.</summary>
    public string? TopicPrefix { get; init; }

    /// <summary>The rules for reads, or null if the records are found only by a search.</summary>
    public ReadRules? Reads { get; init; }

    /// <summary>The rules for following topics, or null if peers follow none.</summary>
    public FollowRules? Follows { get; init; }

    /// <summary>Returns the ID of the peer that a subject names, or null. Reads and subscriptions never name a peer of the user's circles.</summary>
    public Func<string, string?> GetPeer { get; init; } = _ => null;

    /// <summary>The time for which a new record waits for later versions before it is written to the index.</summary>
    public TimeSpan PublishDelay { get; init; }

    /// <summary>Whether subscribers receive all records that this peer stores as an index peer, and not only those of the wanted subjects.</summary>
    public bool DeliversAllSubjects { get; init; }

    /// <summary>Returns a verified record with its placement, or null if it is invalid, expired, not public or of another kind.</summary>
    public IndexEntry? Place(SignedEnvelope record, DateTimeOffset now) => FindType(record) is { } type ? IndexEntry.Create(record, type, now) : null;

    /// <summary>Validates a gossip message, and attaches its verified envelope. A record that does not belong on the topic is ignored.</summary>
    public Validation Validate(PubSubMessage message, DateTimeOffset now)
    {
        var verdict = GossipEnvelopes.Open(message.Data, now, out var record);
        if (record is not null && Place(record, now)?.Placement.Topic != message.Topic)
        {
            return Validation.Ignore;
        }

        message.ValidatorData = record;
        return verdict;
    }

    private IndexKind? FindType(SignedEnvelope record) => types.FirstOrDefault(type => type.EnvelopeType == record.Type);
}
