using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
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

/// <summary>Validates messages on the gossip topics under <c>hyperspace/capabilities</c>.</summary>
internal static class CapabilityGossip
{
    /// <summary>Validates and parses the messages on gossip topics with the prefix <see cref="Topics.Capabilities"/>.</summary>
    public static RecordTopic<PeerCapabilities> Topic { get; } = new(Read);

    /// <summary>
    /// Validates and parses a gossip message. A public capability record is accepted on <c>hyperspace/capabilities</c> or on the subtopic of the record's
    /// author. All other messages are rejected.
    /// </summary>
    public static Validation Read(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out PeerCapabilities? received)
    {
        received =
            data.Length <= CapabilityRecords.MaxBytes
            && CapabilityRecords.Open(data, now, out _) is { } record
            && (topic == Topics.Capabilities || topic == Topics.CapabilitiesFor(record.Peer.ToString()))
                ? record
                : null;
        return received is null ? Validation.Reject : Validation.Accept;
    }
}
