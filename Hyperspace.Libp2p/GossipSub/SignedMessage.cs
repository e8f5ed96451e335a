using System.Buffers.Binary;
using System.Text;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The verification status of a message's signature.</summary>
internal enum Authenticity : byte
{
    /// <summary>The signature has not been verified yet.</summary>
    Unchecked,

    /// <summary>The signature is valid.</summary>
    Valid,

    /// <summary>The signature is missing or invalid, or a field required by StrictSign is missing or malformed.</summary>
    Invalid,

    /// <summary>The author's key type is not supported. The forwarding peer is not penalized.</summary>
    Unsupported,
}

/// <summary>
/// A signed pubsub message with the protobuf fields <c>{from=1, data=2, seqno=3, topic=4, signature=5, key=6}</c>. It is stored in wire format so that it can
/// be verified and forwarded without re-encoding. The message is immutable, except that it caches its id and its verification result. These cached values are
/// the same whichever thread computes them, so thousands of routers in a simulation can share one instance.
/// </summary>
internal sealed class SignedMessage
{
    private const int AuthorLength = 38;
    private const int SignatureLength = 64;
    private const int SeqnoLength = sizeof(ulong);

    // A multihash begins with a code byte and a length byte.
    private const int MultihashHeaderLength = 2;

    // A protobuf field of fewer than 128 bytes begins with a tag byte and a length byte.
    private const int FieldHeaderLength = 2;

    private const int FromField = 1;
    private const int DataField = 2;
    private const int SeqnoField = 3;
    private const int TopicField = 4;
    private const int SignatureField = 5;
    private const int KeyField = 6;

    // The signing prefix precedes the message in the buffer, so that the signed bytes are contiguous.
    private readonly byte[] _buffer;
    private readonly int _seqnoOffset;
    private readonly int _dataOffset;
    private readonly int _dataLength;
    private readonly int _signedLength;
    private readonly bool _isIdFromPeerId;
    private Author? _author;
    private byte[]? _id;

    private SignedMessage(byte[] buffer, string topic, in Layout layout, MessageIdForm form, Authenticity authenticity, MessageIdFunction? idFunction = null)
    {
        _buffer = buffer;
        Topic = topic;
        _seqnoOffset = layout.Seqno;
        _dataOffset = layout.Data;
        _dataLength = layout.DataLength;
        _signedLength = layout.SignedLength;
        _isIdFromPeerId = form == MessageIdForm.AuthorAndSequence;
        Authenticity = authenticity;
        if (authenticity is not (Authenticity.Unchecked or Authenticity.Valid))
        {
            return;
        }

        if (idFunction is not null)
        {
            _id = idFunction(From, SequenceNumber, topic, Data.Span);
            if (_id.Length is 0 or > GossipSubLimits.MaxIdLength)
            {
                throw new InvalidOperationException($"Invalid message id length {_id.Length}: expected 1 to {GossipSubLimits.MaxIdLength} bytes.");
            }

            Key = MessageKey.FromId(_id);
        }
        else
        {
            Span<byte> id = stackalloc byte[AuthorLength + SeqnoLength];
            Key = MessageKey.FromId(id[..WriteId(id)]);
        }
    }

    private static ReadOnlySpan<byte> SignPrefix => "libp2p-pubsub:"u8;

    // The header of an identity multihash, followed by the protobuf header of an Ed25519 public key.
    private static ReadOnlySpan<byte> Ed25519PeerIdPrefix => "\x00\x24\x08\x01\x12\x20"u8;

    /// <summary>The topic.</summary>
    public string Topic { get; }

    /// <summary>
    /// The key under which the message is cached. Do not use the key if parsing set the message's <see cref="Authenticity"/> status to Invalid or Unsupported.
    /// </summary>
    public MessageKey Key { get; }

    /// <summary>The verification status of the signature.</summary>
    public Authenticity Authenticity { get; private set; }

    /// <summary>The encoded protobuf message. Empty if the message is malformed or its author is unsupported.</summary>
    public ReadOnlyMemory<byte> Encoded => _buffer.Length == 0 ? default : _buffer.AsMemory(SignPrefix.Length);

    /// <summary>The payload. An absent payload is returned as empty.</summary>
    public ReadOnlyMemory<byte> Data => _buffer.AsMemory(_dataOffset, _dataLength);

    /// <summary>The author's peer id bytes. Available only if the message has a well-formed <c>from</c> field.</summary>
    public ReadOnlySpan<byte> From => _buffer.AsSpan(SignPrefix.Length + FieldHeaderLength, AuthorLength);

    /// <summary>The author's sequence number.</summary>
    public ulong SequenceNumber => BinaryPrimitives.ReadUInt64BigEndian(_buffer.AsSpan(_seqnoOffset));

    /// <summary>The message id, in the format specified when the message was parsed or signed.</summary>
    public ReadOnlyMemory<byte> Id
    {
        get
        {
            if (_id is null)
            {
                Span<byte> id = stackalloc byte[AuthorLength + SeqnoLength];
                _id = id[..WriteId(id)].ToArray();
            }

            return _id;
        }
    }

    /// <summary>
    /// The author's peer id. Available only after the signature has been verified, when the <see cref="Authenticity"/> property is
    /// <see cref="Authenticity.Valid"/>.
    /// </summary>
    public PeerId Author =>
        (_author ?? throw new InvalidOperationException("The message's author cannot be read until the message's signature is verified.")).Peer;

    /// <summary>
    /// Creates and signs a message. <paramref name="author"/> must match <paramref name="keys"/>. The key field is omitted because an Ed25519 peer id embeds
    /// the key.
    /// </summary>
    public static SignedMessage Sign(
        KeyPair keys,
        Author author,
        string topic,
        ReadOnlySpan<byte> data,
        ulong sequenceNumber,
        MessageIdForm form = MessageIdForm.KeyAndSequence,
        MessageIdFunction? idFunction = null
    )
    {
        Span<byte> seqno = stackalloc byte[SeqnoLength];
        Span<byte> unsigned = stackalloc byte[SignatureLength];
        BinaryPrimitives.WriteUInt64BigEndian(seqno, sequenceNumber);
        var topicBytes = Encoding.UTF8.GetBytes(topic);
        var buffer = Encode(author.Peer.Bytes.Span, data, hasData: true, seqno, topicBytes, unsigned, key: default, out var layout);
        keys.Sign(buffer.AsSpan(0, layout.SignedLength)).CopyTo(buffer, layout.SignedLength + FieldHeaderLength);
        return new SignedMessage(buffer, topic, layout, form, Authenticity.Valid, idFunction) { _author = author };
    }

    /// <summary>
    /// Parses a message, or returns null if the bytes are not valid protobuf. If a field required by StrictSign is missing or malformed, the message is still
    /// returned so that the sender can be penalized. Its status is then <see cref="Authenticity.Invalid"/>.
    /// </summary>
    public static SignedMessage? Parse(
        ReadOnlySpan<byte> encoded,
        TopicTable topics,
        int maxTopicLength,
        MessageIdForm form,
        MessageIdFunction? idFunction = null
    )
    {
        ReadOnlySpan<byte> from = default,
            data = default,
            seqno = default,
            topic = default,
            signature = default,
            key = default;
        var hasData = false;
        var canonical = true;
        var last = 0;
        int dataStart = 0,
            seqnoStart = 0,
            signedLength = 0;
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            canonical &= field > last && field <= KeyField && type == WireReader.LengthDelimited;
            last = field;
            if (type != WireReader.LengthDelimited)
            {
                continue;
            }

            switch (field)
            {
                case FromField:
                    from = bytes;
                    break;
                case DataField:
                    data = bytes;
                    hasData = true;
                    dataStart = reader.ValueStart;
                    break;
                case SeqnoField:
                    seqno = bytes;
                    seqnoStart = reader.ValueStart;
                    break;
                case TopicField:
                    topic = bytes;
                    break;
                case SignatureField:
                    signature = bytes;
                    signedLength = reader.FieldStart;
                    break;
                case KeyField:
                    key = bytes;
                    break;
            }
        }

        if (reader.IsMalformed)
        {
            return null;
        }

        var name = topic.Length is 0 || topic.Length > maxTopicLength ? null : topics.Find(topic);
        var authenticity = name is null ? Authenticity.Invalid : CheckFields(from, seqno, signature, key);
        if (authenticity != Authenticity.Unchecked)
        {
            return new SignedMessage([], name ?? "", default, form, authenticity);
        }

        if (canonical && reader.IsMinimal)
        {
            var buffer = new byte[SignPrefix.Length + encoded.Length];
            SignPrefix.CopyTo(buffer);
            encoded.CopyTo(buffer.AsSpan(SignPrefix.Length));
            var offset = SignPrefix.Length;
            return new SignedMessage(
                buffer,
                name!,
                new Layout(seqnoStart + offset, dataStart + offset, data.Length, signedLength + offset),
                form,
                Authenticity.Unchecked,
                idFunction
            );
        }

        // Fields are out of order, repeated or unknown. The signature covers the canonical encoding, so only that encoding is forwarded.
        var rewritten = Encode(from, data, hasData, seqno, topic, signature, key, out var layout);
        return new SignedMessage(rewritten, name!, layout, form, Authenticity.Unchecked, idFunction);
    }

    /// <summary>Returns <see cref="Authenticity.Unchecked"/> if the fields are those of a message with an Ed25519 signature.</summary>
    private static Authenticity CheckFields(ReadOnlySpan<byte> from, ReadOnlySpan<byte> seqno, ReadOnlySpan<byte> signature, ReadOnlySpan<byte> key)
    {
        if (seqno.Length != SeqnoLength || signature.IsEmpty || from.IsEmpty)
        {
            return Authenticity.Invalid;
        }

        if (from.Length != AuthorLength || !from.StartsWith(Ed25519PeerIdPrefix))
        {
            return Authenticity.Unsupported;
        }

        var wellFormed = signature.Length == SignatureLength && (key.IsEmpty || key.SequenceEqual(from[MultihashHeaderLength..]));
        return wellFormed ? Authenticity.Unchecked : Authenticity.Invalid;
    }

    /// <summary>Verifies the signature on the first call and caches the result.</summary>
    public Authenticity Authenticate(AuthorCache authors)
    {
        if (Authenticity != Authenticity.Unchecked)
        {
            return Authenticity;
        }

        var author = authors.Find(From, out var known);
        if (author is null || !author.Key.Verify(_buffer.AsSpan(0, _signedLength), _buffer.AsSpan(_signedLength + FieldHeaderLength, SignatureLength)))
        {
            Authenticity = Authenticity.Invalid;
            return Authenticity;
        }

        if (!known)
        {
            authors.Add(author);
        }

        _author = author;
        Authenticity = Authenticity.Valid;
        return Authenticity;
    }

    private static byte[] Encode(
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> data,
        bool hasData,
        ReadOnlySpan<byte> seqno,
        ReadOnlySpan<byte> topic,
        ReadOnlySpan<byte> signature,
        ReadOnlySpan<byte> key,
        out Layout layout
    )
    {
        var signedLength = SignPrefix.Length + SizeOf(from) + (hasData ? SizeOf(data) : 0) + SizeOf(seqno) + SizeOf(topic);
        var buffer = new byte[signedLength + SizeOf(signature) + (key.IsEmpty ? 0 : SizeOf(key))];
        SignPrefix.CopyTo(buffer);
        var at = SignPrefix.Length;
        WriteField(buffer, ref at, FromField, from);
        if (hasData)
        {
            WriteField(buffer, ref at, DataField, data);
        }

        var dataStart = at - data.Length;
        WriteField(buffer, ref at, SeqnoField, seqno);
        var seqnoStart = at - seqno.Length;
        WriteField(buffer, ref at, TopicField, topic);
        WriteField(buffer, ref at, SignatureField, signature);
        if (!key.IsEmpty)
        {
            WriteField(buffer, ref at, KeyField, key);
        }

        layout = new Layout(seqnoStart, dataStart, data.Length, signedLength);
        return buffer;
    }

    private static int SizeOf(ReadOnlySpan<byte> value) => 1 + Varint.SizeOf((ulong)value.Length) + value.Length;

    private static void WriteField(byte[] buffer, ref int at, int field, ReadOnlySpan<byte> value)
    {
        buffer[at++] = (byte)((field << 3) | WireReader.LengthDelimited);
        at += Varint.Write(buffer.AsSpan(at), (ulong)value.Length);
        value.CopyTo(buffer.AsSpan(at));
        at += value.Length;
    }

    private int WriteId(Span<byte> destination)
    {
        var author = _isIdFromPeerId ? From : From[MultihashHeaderLength..];
        author.CopyTo(destination);
        _buffer.AsSpan(_seqnoOffset, SeqnoLength).CopyTo(destination[author.Length..]);
        return author.Length + SeqnoLength;
    }

    private readonly record struct Layout(int Seqno, int Data, int DataLength, int SignedLength);
}
