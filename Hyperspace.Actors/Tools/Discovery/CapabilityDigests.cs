using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>A provider's verified heartbeat, which shows that the provider is online and identifies its current capability record.</summary>
/// <param name="Peer">The provider.</param>
/// <param name="Sequence">The sequence number of the current record.</param>
/// <param name="RecordId">The envelope ID of the current record.</param>
/// <param name="LiveUntil">The time until which the provider counts as online.</param>
internal sealed record ProviderDigest(PeerId Peer, ulong Sequence, string RecordId, DateTimeOffset LiveUntil)
{
    /// <summary>
    /// Returns the record with its <c>LiveUntil</c> extended to that of this digest. The record is unchanged if the digest refers to another record or
    /// expires no later.
    /// </summary>
    public PeerCapabilities Renew(PeerCapabilities record) =>
        record.Peer == Peer && record.Id == RecordId && LiveUntil > record.LiveUntil ? record with { LiveUntil = LiveUntil } : record;
}

/// <summary>Signs and verifies the digests that renew capability records and announce their changes.</summary>
internal static class CapabilityDigests
{
    /// <summary>The maximum size of a signed digest, in bytes.</summary>
    public const int MaxBytes = 1024;

    private const string CircleSlot = "capabilities-digest";

    /// <summary>Signs a digest of one of this peer's records. The digest has the same audience as the record.</summary>
    public static SignedEnvelope Sign(RecordExchange records, SignedEnvelope record, ulong sequence) =>
        records.Sign(
            EnvelopeTypes.CapabilityDigest,
            new CapabilityDigest { Sequence = sequence, RecordId = ByteString.CopyFrom(Convert.FromHexString(record.Id)) }.ToByteArray(),
            record.Audience,
            record.Audience.IsPublic ? "" : CircleSlot,
            record.Audience.IsPublic ? DiscoveryLimits.DigestLifetime : DiscoveryLimits.RecordLifetime
        );

    /// <summary>Parses a verified envelope. Returns null if it is not a valid digest.</summary>
    public static ProviderDigest? Read(SignedEnvelope envelope)
    {
        if (envelope.Type != EnvelopeTypes.CapabilityDigest)
        {
            return null;
        }

        if (envelope.TryParse(CapabilityDigest.Parser) is not { RecordId.Length: SHA256.HashSizeInBytes } digest)
        {
            return null;
        }

        var recordId = Convert.ToHexStringLower(digest.RecordId.Span);
        return new ProviderDigest(envelope.Author, digest.Sequence, recordId, CapabilityRecords.GetLiveUntil(envelope));
    }
}
