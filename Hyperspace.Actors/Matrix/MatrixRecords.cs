using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Matrix;

/// <summary>Signs, validates and parses deltas: the records with an author's success and failure counts (sums) for a capability.</summary>
internal static class MatrixRecords
{
    /// <summary>The maximum length of a query, in characters.</summary>
    public const int MaxQueryLength = 2048;

    /// <summary>The rules by which index peers store public sums: one record for each author and capability.</summary>
    public static IndexKind Kind { get; } =
        new(EnvelopeTypes.MatrixDelta, (record, _) => Place(record))
        {
            MaxAge = ExchangeLimits.MaxRecordAge,
            MaxRecordBytes = MatrixExchangeLimits.MaxRecordBytes,
            MaxRecordsPerKey = MatrixExchangeLimits.MaxRecordsPerCapability,
        };

    /// <summary>Returns the index key of a capability's public sums.</summary>
    public static IndexKey GetKey(string capability) => IndexKey.For("matrix", capability);

    /// <summary>Returns whether an id has the form <c>{peerId}/{name}</c> or <c>{peerId}/{type}/{name}</c>.</summary>
    public static bool IsCapabilityId(string id) =>
        id.Length <= MatrixModel.MaxCapabilityIdLength
        && id.Split('/') is [var peer, .. { Length: 1 or 2 } rest]
        && rest.All(part => part.Length > 0)
        && PeerId.TryParse(peer, out _);

    /// <summary>Wraps one capability's sums in a public record.</summary>
    public static SignedEnvelope SealPublicDelta(PeerIdentity identity, MatrixSums sums, HybridTime time) =>
        SignedEnvelope.Seal(identity.Keys, EnvelopeTypes.MatrixDelta, new MatrixDelta { Sums = { sums }, RespectsAudiences = true }.ToByteArray(), time);

    /// <summary>Wraps one capability's sums in a circle record, which replaces the author's earlier record for that capability.</summary>
    public static SignedEnvelope SealCircleDelta(PeerIdentity identity, MatrixSums sums, Audience circle, HybridTime time) =>
        SignedEnvelope.Seal(
            identity.Keys,
            EnvelopeTypes.MatrixDelta,
            new MatrixDelta { Sums = { sums }, RespectsAudiences = true }.ToByteArray(),
            time,
            audience: circle,
            slot: "matrix/" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(sums.Capability)))
        );

    /// <summary>Parses the sums in a verified envelope. Returns null if the envelope has no sums or any sums are invalid.</summary>
    public static IReadOnlyList<(string Capability, OutcomeSums Sums)>? ReadDelta(SignedEnvelope envelope) =>
        Parse(envelope) is { } delta ? ReadSums(envelope.Author.ToString(), delta) : null;

    /// <summary>
    /// Parses a public record, which holds the sums of exactly one capability. Returns null if the record is invalid. Also returns null for a legacy record
    /// that predates audiences, because it contains query words that its author never chose to publish.
    /// </summary>
    public static (string Capability, OutcomeSums Sums)? ReadPublic(SignedEnvelope envelope) =>
        Parse(envelope) is { RespectsAudiences: true, Sums.Count: 1 } delta && ReadSums(envelope.Author.ToString(), delta) is [var sums] ? sums : null;

    private static IndexPlacement? Place(SignedEnvelope record) =>
        ReadPublic(record) is { } read
            ? new IndexPlacement(GetKey(read.Capability), read.Capability) { Priority = Math.Min(read.Sums.Outcomes, MatrixExchangeLimits.MaxPriorityOutcomes) }
            : null;

    private static List<(string Capability, OutcomeSums Sums)>? ReadSums(string author, MatrixDelta delta)
    {
        var read = new List<(string, OutcomeSums)>(delta.Sums.Count);
        foreach (var wire in delta.Sums)
        {
            if (!IsCapabilityId(wire.Capability) || MatrixModel.IsOfferedBy(author, wire.Capability) || OutcomeSums.FromWire(wire) is not { } sums)
            {
                return null;
            }

            read.Add((wire.Capability, sums));
        }

        return read.Count > 0 ? read : null;
    }

    private static MatrixDelta? Parse(SignedEnvelope envelope)
    {
        try
        {
            return envelope.Type == EnvelopeTypes.MatrixDelta ? MatrixDelta.Parser.ParseFrom(envelope.Payload.Span) : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
