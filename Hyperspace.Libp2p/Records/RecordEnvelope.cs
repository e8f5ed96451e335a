using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using Google.Protobuf;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Records.Wire;

namespace Hyperspace.Libp2p.Records;

/// <summary>
/// Creates and verifies signed envelopes for one kind of record (libp2p/specs RFC 0002). The signature covers the domain, payload type and payload, so a record
/// signed for one purpose is not valid for another.
/// </summary>
/// <param name="domain">The domain separation string.</param>
/// <param name="payloadType">The payload's multicodec.</param>
internal sealed class RecordEnvelope(string domain, ReadOnlyMemory<byte> payloadType)
{
    private readonly byte[] _domain = Encoding.ASCII.GetBytes(domain);

    /// <summary>Signs a payload and returns the encoded envelope.</summary>
    public byte[] Seal(KeyPair keys, byte[] payload) =>
        new Envelope
        {
            PublicKey = ByteString.CopyFrom(keys.PublicKey.ToProtobuf()),
            PayloadType = ByteString.CopyFrom(payloadType.Span),
            Payload = ByteString.CopyFrom(payload),
            Signature = ByteString.CopyFrom(keys.Sign(GetSignedBytes(payload))),
        }.ToByteArray();

    /// <summary>
    /// Reads the payload of an envelope signed by <paramref name="signer"/>. Returns false if the envelope is malformed or has a different signer, payload type
    /// or domain.
    /// </summary>
    public bool TryOpen(ReadOnlySpan<byte> bytes, PeerId signer, [NotNullWhen(true)] out ByteString? payload)
    {
        try
        {
            var envelope = Envelope.Parser.ParseFrom(bytes);
            var isValid =
                signer.MatchesKey(envelope.PublicKey.Span)
                && envelope.PayloadType.Span.SequenceEqual(payloadType.Span)
                && IdentityKey.Verify(envelope.PublicKey.Span, GetSignedBytes(envelope.Payload.Span), envelope.Signature.Span) == signer;
            payload = isValid ? envelope.Payload : null;
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or FormatException)
        {
            payload = null;
        }

        return payload is not null;
    }

    /// <summary>Returns the bytes to sign: the domain, payload type and payload, each length-prefixed.</summary>
    private byte[] GetSignedBytes(ReadOnlySpan<byte> payload)
    {
        var writer = new ArrayBufferWriter<byte>(payload.Length + 64);
        Append(writer, _domain);
        Append(writer, payloadType.Span);
        Append(writer, payload);
        return writer.WrittenSpan.ToArray();
    }

    private static void Append(ArrayBufferWriter<byte> writer, ReadOnlySpan<byte> part)
    {
        Varint.Write(writer, (ulong)part.Length);
        writer.Write(part);
    }
}
