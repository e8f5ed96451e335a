using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Validates DHT records in the <c>hyperspace</c> namespace. The key <c>/hyperspace/peer/{peerId}</c> must hold a capability record signed by the peer that the
/// key names. If a key has several records, the one with the highest sequence number wins.
/// </summary>
public sealed class CapabilityRecordValidator(TimeProvider time) : IRecordValidator
{
    /// <summary>The DHT key namespace.</summary>
    public const string Namespace = "hyperspace";

    /// <inheritdoc/>
    public bool IsValid(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        CapabilityRecords.ParseDhtKey(key) is { } peer
        && value.Length <= CapabilityRecords.MaxBytes
        && CapabilityRecords.Open(value.ToArray(), time.GetUtcNow(), out _) is { } record
        && record.Peer == peer;

    /// <inheritdoc/>
    public int Select(ReadOnlySpan<byte> key, IReadOnlyList<ReadOnlyMemory<byte>> values)
    {
        var best = 0;
        var highest = 0UL;
        for (var i = 0; i < values.Count; i++)
        {
            var sequence = CapabilityRecords.Open(values[i], time.GetUtcNow(), out _)?.Sequence ?? 0;
            // Break ties by comparing bytes, so that every peer selects the same record.
            if (sequence > highest || (sequence == highest && values[i].Span.SequenceCompareTo(values[best].Span) > 0))
            {
                (best, highest) = (i, sequence);
            }
        }

        return best;
    }
}

/// <summary>
/// A gossip message from a topic under <c>hyperspace/capabilities</c>. The message contains either a peer's capability record or a search query.
/// </summary>
/// <param name="Envelope">The signed envelope.</param>
/// <param name="Record">The author's capability record, or null if the message is a query.</param>
/// <param name="Query">The author's query, or null if the message is a record.</param>
internal sealed record ReceivedCapabilities(SignedEnvelope Envelope, PeerCapabilities? Record, CapabilityQuery? Query);

/// <summary>Validates messages on the gossip topics under <c>hyperspace/capabilities</c>.</summary>
internal static class CapabilityGossip
{
    /// <summary>Validates and parses the messages on gossip topics with the prefix <see cref="Topics.Capabilities"/>.</summary>
    public static RecordTopic<ReceivedCapabilities> Topic { get; } = new(Read);

    /// <summary>
    /// Validates and parses a gossip message. A capability record is accepted on <c>hyperspace/capabilities</c> or on the subtopic of the record's author. A
    /// query is accepted only on <c>hyperspace/capabilities</c>. All other messages are rejected.
    /// </summary>
    public static Validation Read(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out ReceivedCapabilities? received)
    {
        received = SignedEnvelope.Open(data, now, out _) switch
        {
            { Type: EnvelopeTypes.Capabilities } envelope
                when (topic == Topics.Capabilities || topic == Topics.CapabilitiesFor(envelope.Author.ToString()))
                    && data.Length <= CapabilityRecords.MaxBytes
                    && CapabilityRecords.Read(envelope, out _) is { } record => new ReceivedCapabilities(envelope, record, null),
            { Type: EnvelopeTypes.CapabilityQuery } envelope when topic == Topics.Capabilities && CapabilityQueries.Read(envelope) is { } query =>
                new ReceivedCapabilities(envelope, null, query),
            _ => null,
        };
        return received is null ? Validation.Reject : Validation.Accept;
    }
}

/// <summary>Signs and parses capability queries.</summary>
internal static class CapabilityQueries
{
    private const int MaxQueryLength = 1024;
    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(1);

    /// <summary>Creates a signed envelope for a query.</summary>
    public static SignedEnvelope Seal(PeerIdentity identity, string query, IEnumerable<string> capabilities, HybridTime time) =>
        SignedEnvelope.Seal(
            identity.Keys,
            EnvelopeTypes.CapabilityQuery,
            new CapabilityQuery
            {
                Query = query.Length <= MaxQueryLength ? query : query[..MaxQueryLength],
                Capabilities = { capabilities.Take(ToolDefinitionValidation.MaxCapabilities) },
            }.ToByteArray(),
            time,
            Lifetime
        );

    /// <summary>
    /// Parses a tool search query from a signed message that has already been verified. Returns null if the query is malformed or exceeds the size limits.
    /// </summary>
    public static CapabilityQuery? Read(SignedEnvelope envelope)
    {
        try
        {
            var query = CapabilityQuery.Parser.ParseFrom(envelope.Payload.Span);
            return
                query.Query.Length <= MaxQueryLength
                && query.Capabilities.Count <= ToolDefinitionValidation.MaxCapabilities
                && query.Capabilities.All(ToolDefinitionValidation.IsValidCapability)
                ? query
                : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
