using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Matrix;

/// <summary>
/// The content of a gossip message about how well tools worked. It holds either votes or a delta. A vote reports one success or failure, and a delta reports an
/// author's updated totals.
/// </summary>
/// <param name="Envelope">The signed envelope.</param>
/// <param name="Votes">The author's votes, or null if the message is a delta.</param>
/// <param name="Delta">The author's outcome sums by capability, or null if the message contains votes.</param>
internal sealed record GossipedOutcomes(SignedEnvelope Envelope, MatrixVotes? Votes, IReadOnlyList<(string Capability, OutcomeSums Sums)>? Delta);

/// <summary>
/// Signs, validates and parses the gossip messages that report how well tools worked. A vote message reports individual successes or failures. A delta message
/// reports one author's updated totals.
/// </summary>
public static class MatrixGossip
{
    /// <summary>The maximum size of a signed message with tool outcomes, in bytes.</summary>
    public const int MaxBytes = 64 * 1024;

    /// <summary>The maximum number of votes in one envelope.</summary>
    public const int MaxVotes = 64;

    /// <summary>The maximum length of a vote's query, in characters.</summary>
    public const int MaxQueryLength = 2048;

    // Deltas are filled up to this size, which leaves space for the largest sums and the envelope's own fields.
    private const int TargetDeltaBytes = 40 * 1024;

    /// <summary>
    /// The parser and validator for the two gossip topics that report how well tools worked. <see cref="Topics.MatrixFeedback"/> carries individual successes
    /// and failures (votes). <see cref="Topics.MatrixModel"/> carries each author's totals (deltas). Each message must be signed and within the limits.
    /// </summary>
    internal static RecordTopic<GossipedOutcomes> Topic { get; } = new(Read);

    /// <summary>Validates and parses a gossip message. Rejects any message that does not belong on the topic.</summary>
    internal static Validation Read(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out GossipedOutcomes? outcomes)
    {
        var envelope = data.Length <= MaxBytes ? SignedEnvelope.Open(data, now, out _) : null;
        outcomes = envelope is null
            ? null
            : topic switch
            {
                Topics.MatrixFeedback when ReadVotes(envelope) is { } votes => new GossipedOutcomes(envelope, votes, null),
                Topics.MatrixModel when ReadDelta(envelope) is { } delta => new GossipedOutcomes(envelope, null, delta),
                _ => null,
            };
        return outcomes is null ? Validation.Reject : Validation.Accept;
    }

    /// <summary>Returns whether an id has the form <c>{peerId}/{name}</c> or <c>{peerId}/{type}/{name}</c>.</summary>
    internal static bool IsCapabilityId(string id) =>
        id.Length <= MatrixModel.MaxCapabilityIdLength
        && id.Split('/') is [var peer, .. { Length: 1 or 2 } rest]
        && rest.All(part => part.Length > 0)
        && PeerId.TryParse(peer, out _);

    /// <summary>Wraps one vote in a signed envelope.</summary>
    internal static SignedEnvelope SealVote(PeerIdentity identity, string capability, string query, bool good, ulong ordinal, HybridTime time) =>
        SignedEnvelope.Seal(
            identity.Keys,
            EnvelopeTypes.MatrixVotes,
            new MatrixVotes
            {
                Votes =
                {
                    new MatrixVote
                    {
                        Capability = capability,
                        Query = query,
                        Vote = good ? 1 : -1,
                        Ordinal = ordinal,
                    },
                },
            }.ToByteArray(),
            time
        );

    /// <summary>Wraps success and failure counts in as many signed envelopes as needed.</summary>
    internal static IEnumerable<(SignedEnvelope Envelope, IReadOnlyList<MatrixSums> Sums)> SealDeltas(
        PeerIdentity identity,
        IEnumerable<MatrixSums> sums,
        Func<HybridTime> clock
    )
    {
        var (delta, bytes) = (new MatrixDelta { RespectsAudiences = true }, 0);
        foreach (var entry in sums)
        {
            if (bytes > 0 && bytes + entry.CalculateSize() > TargetDeltaBytes)
            {
                yield return Seal(delta);
                (delta, bytes) = (new MatrixDelta { RespectsAudiences = true }, 0);
            }

            delta.Sums.Add(entry);
            bytes += entry.CalculateSize();
        }

        if (bytes > 0)
        {
            yield return Seal(delta);
        }

        (SignedEnvelope, IReadOnlyList<MatrixSums>) Seal(MatrixDelta full) =>
            (SignedEnvelope.Seal(identity.Keys, EnvelopeTypes.MatrixDelta, full.ToByteArray(), clock()), full.Sums);
    }

    /// <summary>Wraps one capability's sums in a circle record, which replaces the author's earlier record for that capability.</summary>
    internal static SignedEnvelope SealCircleDelta(PeerIdentity identity, MatrixSums sums, Audience circle, HybridTime time) =>
        SignedEnvelope.Seal(
            identity.Keys,
            EnvelopeTypes.MatrixDelta,
            new MatrixDelta { Sums = { sums }, RespectsAudiences = true }.ToByteArray(),
            time,
            audience: circle,
            slot: "matrix/" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(sums.Capability)))
        );

    /// <summary>Returns whether a delta was signed before audiences existed. Such a delta has the words of queries that its author never made public.</summary>
    internal static bool IsLegacyDelta(SignedEnvelope envelope) => Parse(MatrixDelta.Parser, envelope.Payload.Span) is { RespectsAudiences: false };

    /// <summary>
    /// Parses the votes in a verified envelope. A vote reports one success or failure of a capability, such as a tool. Returns null if there are no votes or
    /// any vote is invalid. A vote is invalid if its author is the provider of the capability.
    /// </summary>
    internal static MatrixVotes? ReadVotes(SignedEnvelope envelope)
    {
        var author = envelope.Author.ToString();
        return
            envelope.Type == EnvelopeTypes.MatrixVotes
            && Parse(MatrixVotes.Parser, envelope.Payload.Span) is { Votes.Count: >= 1 and <= MaxVotes } votes
            && votes.Votes.All(v =>
                v.Vote is 1 or -1
                && v.Ordinal is > 0 and <= OutcomeSums.MaxOutcomes
                && v.Query.Length is > 0 and <= MaxQueryLength
                && IsCapabilityId(v.Capability)
                && !MatrixModel.IsOfferedBy(author, v.Capability)
            )
            ? votes
            : null;
    }

    /// <summary>Parses the success and failure counts in a verified envelope. Returns null if the envelope has no counts or any count is invalid.</summary>
    internal static IReadOnlyList<(string Capability, OutcomeSums Sums)>? ReadDelta(SignedEnvelope envelope) =>
        envelope.Type == EnvelopeTypes.MatrixDelta ? ParseSums(envelope.Author.ToString(), envelope.Payload.Span) : null;

    /// <summary>Parses the success and failure counts in a stored envelope. The envelope was already verified before it was stored.</summary>
    internal static IReadOnlyList<(string Capability, OutcomeSums Sums)>? ReadStoredDelta(string author, byte[] envelope) =>
        Parse(Envelope.Parser, envelope) is { } stored ? ParseSums(author, stored.Payload.Span) : null;

    private static List<(string Capability, OutcomeSums Sums)>? ParseSums(string author, ReadOnlySpan<byte> payload)
    {
        if (Parse(MatrixDelta.Parser, payload) is not { Sums.Count: > 0 } delta)
        {
            return null;
        }

        var read = new List<(string, OutcomeSums)>(delta.Sums.Count);
        foreach (var wire in delta.Sums)
        {
            if (!IsCapabilityId(wire.Capability) || MatrixModel.IsOfferedBy(author, wire.Capability) || OutcomeSums.FromWire(wire) is not { } sums)
            {
                return null;
            }

            read.Add((wire.Capability, sums));
        }

        return read;
    }

    private static T? Parse<T>(MessageParser<T> parser, ReadOnlySpan<byte> bytes)
        where T : class, IMessage<T>
    {
        try
        {
            return parser.ParseFrom(bytes);
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
