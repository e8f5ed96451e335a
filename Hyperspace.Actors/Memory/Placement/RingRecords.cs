using System.Globalization;
using Google.Protobuf;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>Defines the two public records that are used to locate an author's public notes: the ring record and the term list.</summary>
internal static class RingRecords
{
    /// <summary>
    /// The number of terms in one term list. An author's terms are split across several lists, so that adding a term republishes only one short list.
    /// </summary>
    public const int TermsPerList = 16;

    private const int MaxBytes = 1024;
    private const int TopicBytesPerDay = 64 * MaxBytes;
    private const int MaxTermLists = MemoryLimits.MaxIndexedTerms / TermsPerList;

    /// <summary>The index rules for ring records.</summary>
    public static IndexKind RingKind { get; } =
        new(EnvelopeTypes.MemoryRing, (envelope, _) => PlaceRing(envelope))
        {
            MaxAge = MemoryLimits.RingRecordLifetime,
            MaxRecordBytes = MaxBytes,
            MaxRecordsPerKey = 4,
        };

    /// <summary>The index rules for term lists.</summary>
    public static IndexKind TermsKind { get; } =
        new(EnvelopeTypes.MemoryTerms, (envelope, _) => PlaceTerms(envelope))
        {
            MaxAge = MemoryLimits.RingRecordLifetime,
            MaxRecordBytes = MaxBytes,
            MaxRecordsPerKey = 64,
        };

    /// <summary>
    /// The rules for both records. A subject is an author's ID. Readers find the records by a search, and replicas follow the author's topic. That discloses no
    /// circle, because the public ring record already names the replicas.
    /// </summary>
    public static RecordKind Kind { get; } =
        new(RingKind, TermsKind)
        {
            TopicPrefix = Topics.Memory,
            DeliversAllSubjects = true,
            Follows = new(Topics.MemoryFor, MemoryLimits.MaxRingTopics, TimeSpan.FromDays(1), TopicBytesPerDay, MemoryLimits.MaxRingTopics * TopicBytesPerDay),
        };

    /// <summary>Returns the index key of an author's ring record.</summary>
    public static IndexKey GetKey(PeerId author) => IndexKey.For("memory-ring", author.ToString());

    /// <summary>
    /// Returns the index key of a search term. The key is the term's own hash, not a second hash. A stranger may receive a prefix of both the key and the
    /// term, and prefixes of two independent hashes would together identify the word.
    /// </summary>
    public static IndexKey GetTermKey(uint term) => new(term);

    /// <summary>Signs a ring record.</summary>
    public static SignedEnvelope SealRing(PeerIdentity author, IEnumerable<PeerId> members, HybridTime time) =>
        SignedEnvelope.Seal(
            author.Keys,
            EnvelopeTypes.MemoryRing,
            new MemoryRing { Members = { members.Select(member => ByteString.CopyFrom(member.Bytes.Span)) } }.ToByteArray(),
            time
        );

    /// <summary>Signs a term list.</summary>
    public static SignedEnvelope SealTerms(PeerIdentity author, int slot, IEnumerable<uint> terms, HybridTime time) =>
        SignedEnvelope.Seal(
            author.Keys,
            EnvelopeTypes.MemoryTerms,
            new MemoryTerms { Slot = (uint)slot, Keys = { terms.Select(term => GetTermKey(term).Value) } }.ToByteArray(),
            time
        );

    /// <summary>Returns the members in a ring record, or null if the envelope is not a valid ring record.</summary>
    public static IReadOnlyList<PeerId>? ReadMembers(SignedEnvelope envelope)
    {
        if (envelope.Type != EnvelopeTypes.MemoryRing)
        {
            return null;
        }

        try
        {
            var members = MemoryRing.Parser.ParseFrom(envelope.Payload.Span).Members;
            return members.Count <= MemoryLimits.RingSize ? [.. members.Select(member => PeerId.FromBytes(member.Span))] : null;
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or FormatException or ArgumentException)
        {
            return null;
        }
    }

    private static IndexPlacement? PlaceRing(SignedEnvelope envelope) =>
        ReadMembers(envelope) is null ? null : new(GetKey(envelope.Author)) { Topic = Topics.MemoryFor(envelope.Author.ToString()) };

    private static IndexPlacement? PlaceTerms(SignedEnvelope envelope)
    {
        var list = envelope.TryParse(MemoryTerms.Parser);
        if (list is null || list.Slot >= MaxTermLists || list.Keys.Count > TermsPerList)
        {
            return null;
        }

        var slot = list.Slot.ToString(CultureInfo.InvariantCulture);
        return new IndexPlacement(GetKey(envelope.Author), slot) { Terms = [.. list.Keys.Distinct().Select(GetTermKey)] };
    }
}
