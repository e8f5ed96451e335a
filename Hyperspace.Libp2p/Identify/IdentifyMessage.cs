using Google.Protobuf;
using Hyperspace.Libp2p.Identify.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Records;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.Identify;

/// <summary>Thrown when an Identify message is malformed or describes a peer other than its sender.</summary>
public sealed class IdentifyException(string message, Exception? inner = null) : ProtocolViolationException(message, inner);

/// <summary>An Identify message, in which a peer describes itself (libp2p/specs identify).</summary>
/// <param name="ListenAddresses">The sender's listen addresses, taken from its signed peer record if that is valid.</param>
/// <param name="Protocols">The protocols that the sender supports.</param>
/// <param name="ObservedAddress">The receiver's address as observed by the sender, or null if it is absent or cannot be parsed.</param>
/// <param name="AgentVersion">The name and version of the sender's software.</param>
/// <param name="RecordSequence">The sequence number of the sender's signed peer record, or null if it sent no valid record.</param>
internal sealed record IdentifyMessage(
    IReadOnlyList<Multiaddr> ListenAddresses,
    IReadOnlyList<string> Protocols,
    Multiaddr? ObservedAddress,
    string? AgentVersion,
    ulong? RecordSequence
)
{
    // Limited because a record is stored for every peer and forwarded through peer exchange.
    private const int MaxRecordLength = 8192;
    private const string ProtocolVersion = "ipfs/0.1.0";
    private const int MaxTextLength = 256;
    private static readonly RecordEnvelope PeerRecordEnvelope = new("libp2p-peer-record", new byte[] { 0x03, 0x01 });

    /// <summary>The signed envelope that contains the sender's peer record, exactly as received. Null if the record is absent, invalid or too large.</summary>
    public byte[]? SealedRecord { get; init; }

    /// <summary>Encodes the message, including a peer record signed with <paramref name="keys"/>.</summary>
    public byte[] Encode(KeyPair keys)
    {
        var message = new Wire.Identify
        {
            PublicKey = ByteString.CopyFrom(keys.PublicKey.ToProtobuf()),
            ProtocolVersion = ProtocolVersion,
            AgentVersion = AgentVersion ?? "",
            SignedPeerRecord = ByteString.CopyFrom(SignPeerRecord(keys)),
        };
        message.ListenAddrs.AddRange(ListenAddresses.Select(a => ByteString.CopyFrom(a.Bytes.Span)));
        message.Protocols.AddRange(Protocols);
        if (ObservedAddress is not null)
        {
            message.ObservedAddr = ByteString.CopyFrom(ObservedAddress.Bytes.Span);
        }

        return message.ToByteArray();
    }

    /// <summary>Decodes a message. Skips addresses that cannot be parsed and entries that exceed the limits.</summary>
    /// <exception cref="IdentifyException">The message is malformed or describes another peer.</exception>
    public static IdentifyMessage Decode(ReadOnlySpan<byte> bytes, PeerId sender)
    {
        Wire.Identify message;
        try
        {
            message = Wire.Identify.Parser.ParseFrom(bytes);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new IdentifyException($"Invalid Identify message: {e.Message}", e);
        }

        if (message.HasPublicKey && !sender.MatchesKey(message.PublicKey.Span))
        {
            throw new IdentifyException("Invalid Identify message: the public key does not match the sender's peer id.");
        }

        var record = message.HasSignedPeerRecord ? OpenPeerRecord(message.SignedPeerRecord.Span, sender) : null;
        var addresses = record is null ? message.ListenAddrs : record.Addresses.Select(a => a.Multiaddr);
        return new IdentifyMessage(
            [.. addresses.Take(SwitchLimits.MaxIdentifyAddresses).Select(ReadAddress).OfType<Multiaddr>()],
            [.. message.Protocols.Where(p => p.Length is > 0 and <= MaxTextLength).Distinct().Take(SwitchLimits.MaxIdentifyProtocols)],
            message.HasObservedAddr ? ReadAddress(message.ObservedAddr) : null,
            message.HasAgentVersion ? message.AgentVersion[..Math.Min(MaxTextLength, message.AgentVersion.Length)] : null,
            record?.Seq
        )
        {
            SealedRecord = record is not null && message.SignedPeerRecord.Length <= MaxRecordLength ? message.SignedPeerRecord.ToByteArray() : null,
        };
    }

    /// <summary>
    /// Returns the addresses in a signed peer record. Returns null if the record was not signed by <paramref name="peer"/> or describes a different peer.
    /// </summary>
    public static IReadOnlyList<Multiaddr>? ReadRecord(ReadOnlySpan<byte> envelope, PeerId peer) =>
        OpenPeerRecord(envelope, peer) is { } record
            ? [.. record.Addresses.Take(SwitchLimits.MaxIdentifyAddresses).Select(a => ReadAddress(a.Multiaddr)).OfType<Multiaddr>()]
            : null;

    private static Multiaddr? ReadAddress(ByteString bytes)
    {
        try
        {
            return Multiaddr.FromBytes(bytes.Span);
        }
        catch (FormatException)
        {
            return null;
        }
    }

    private static SignedRecord? OpenPeerRecord(ReadOnlySpan<byte> bytes, PeerId sender)
    {
        if (!PeerRecordEnvelope.TryOpen(bytes, sender, out var payload))
        {
            return null;
        }

        try
        {
            var record = SignedRecord.Parser.ParseFrom(payload);
            return record.PeerId.Span.SequenceEqual(sender.Bytes.Span) ? record : null;
        }
        catch (InvalidProtocolBufferException)
        {
            // Treat a malformed record as absent and use the unsigned addresses.
            return null;
        }
    }

    private byte[] SignPeerRecord(KeyPair keys)
    {
        var record = new SignedRecord { PeerId = ByteString.CopyFrom(keys.PeerId.Bytes.Span), Seq = RecordSequence ?? 0 };
        record.Addresses.AddRange(ListenAddresses.Select(a => new SignedRecord.Types.AddressInfo { Multiaddr = ByteString.CopyFrom(a.Bytes.Span) }));
        return PeerRecordEnvelope.Seal(keys, record.ToByteArray());
    }
}
