using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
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

    private const int SlotHashBytes = 16;

    /// <summary>The rules for public sums: one record for each author and capability. A subject is a capability's ID.</summary>
    public static RecordKind Kind { get; } =
        new(
            new IndexKind(EnvelopeTypes.MatrixDelta, (record, _) => Place(record))
            {
                MaxAge = ExchangeLimits.MaxRecordAge,
                MaxRecordBytes = MatrixExchangeLimits.MaxRecordBytes,
                MaxRecordsPerKey = MatrixExchangeLimits.MaxRecordsPerCapability,
            }
        )
        {
            Reads = new(capability => [GetKey(capability)], MatrixExchangeLimits.MaxFetchBytes, MatrixExchangeLimits.FetchBytesPerDay)
            {
                MaxKnownIds = MatrixExchangeLimits.MaxRecordsPerCapability,
            },
            PublishDelay = MatrixExchangeLimits.PublishDelay,
            DeliversAllSubjects = true,
        };

    /// <summary>Returns the index key of a capability's public sums.</summary>
    public static IndexKey GetKey(string capability) => IndexKey.For("matrix", capability);

    /// <summary>Returns whether an id has the form <c>{peerId}/{name}</c> or <c>{peerId}/{type}/{name}</c>.</summary>
    public static bool IsCapabilityId(string id)
    {
        if (id.Length > MatrixModel.MaxCapabilityIdLength)
        {
            return false;
        }

        var parts = id.Split('/');
        return parts.Length is 2 or 3 && parts.Skip(1).All(part => part.Length > 0) && PeerId.TryParse(parts[0], out _);
    }

    /// <summary>Signs one capability's sums. The record replaces the author's earlier record for that capability and audience.</summary>
    public static SignedEnvelope Sign(RecordExchange records, MatrixSums sums, Audience audience) =>
        records.Sign(EnvelopeTypes.MatrixDelta, new MatrixDelta { Sums = { sums } }.ToByteArray(), audience, GetSlot(sums.Capability));

    /// <summary>Parses a verified record, which holds the sums of exactly one capability. Returns null if the record is invalid.</summary>
    public static (string Capability, OutcomeSums Sums)? Read(SignedEnvelope record)
    {
        if (record.Type != EnvelopeTypes.MatrixDelta || record.TryParse(MatrixDelta.Parser)?.Sums is not [var wire] || !IsCapabilityId(wire.Capability))
        {
            return null;
        }

        if (!record.Audience.IsPublic && record.Slot != GetSlot(wire.Capability))
        {
            return null;
        }

        // An author cannot rate its own capabilities.
        if (MatrixModel.IsOfferedBy(record.Author.ToString(), wire.Capability))
        {
            return null;
        }

        return OutcomeSums.FromWire(wire) is { } sums ? (wire.Capability, sums) : null;
    }

    private static string GetSlot(string capability)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(capability));
        return "matrix/" + Convert.ToHexStringLower(hash, 0, SlotHashBytes);
    }

    private static IndexPlacement? Place(SignedEnvelope record)
    {
        if (Read(record) is not var (capability, sums))
        {
            return null;
        }

        var priority = Math.Min(sums.Outcomes, MatrixExchangeLimits.MaxPriorityOutcomes);
        return new IndexPlacement(GetKey(capability), capability) { Subject = capability, Priority = priority };
    }
}
