using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.PubSub;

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

    /// <summary>The gossip topics <c>hyperspace/capabilities/{peerId}</c>. Each topic carries only the digests of the peer that it names.</summary>
    public static RecordTopic<ProviderDigest> Topic { get; } = new(ReadGossip);

    /// <summary>Signs a digest of one of this peer's records. The digest has the same audience as the record.</summary>
    public static SignedEnvelope Seal(KeyPair author, SignedEnvelope record, ulong sequence, HybridTime time) =>
        SignedEnvelope.Seal(
            author,
            EnvelopeTypes.CapabilityDigest,
            new CapabilityDigest { Sequence = sequence, RecordId = ByteString.CopyFrom(Convert.FromHexString(record.Id)) }.ToByteArray(),
            time,
            DiscoveryLimits.DigestLifetime,
            record.Audience.IsPublic ? null : record.Audience,
            record.Audience.IsPublic ? "" : CircleSlot
        );

    /// <summary>Verifies and parses an untrusted public digest. Returns null if it is invalid.</summary>
    public static ProviderDigest? Open(ReadOnlyMemory<byte> bytes, DateTimeOffset now) =>
        bytes.Length <= MaxBytes && SignedEnvelope.Open(bytes, now, out _) is { } envelope ? Read(envelope) : null;

    /// <summary>Parses a verified envelope. Returns null if it is not a valid digest.</summary>
    public static ProviderDigest? Read(SignedEnvelope envelope)
    {
        try
        {
            return
                envelope.Type == EnvelopeTypes.CapabilityDigest
                && CapabilityDigest.Parser.ParseFrom(envelope.Payload.Span) is { RecordId.Length: SHA256.HashSizeInBytes } digest
                ? new(envelope.Author, digest.Sequence, Convert.ToHexStringLower(digest.RecordId.Span), CapabilityRecords.GetLiveUntil(envelope))
                : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    /// <summary>Accepts a gossip message only if it is a valid digest on the topic of its author.</summary>
    public static Validation ReadGossip(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out ProviderDigest? received)
    {
        received = Open(data, now) is { } digest && topic == Topics.CapabilitiesFor(digest.Peer.ToString()) ? digest : null;
        return received is null ? Validation.Reject : Validation.Accept;
    }
}
