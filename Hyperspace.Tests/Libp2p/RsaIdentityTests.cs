using System.Buffers;
using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Identify.Wire;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Records.Wire;
using SimpleBase;

namespace Hyperspace.Tests.Libp2p;

public class RsaIdentityTests
{
    private static readonly RSA Rsa = RSA.Create(2048);
    private static readonly byte[] Key = Encode(Rsa);
    private static readonly PeerId Id = PeerId.FromBytes([0x12, 0x20, .. SHA256.HashData(Key)]);

    [Fact]
    public void Signature_yields_the_hashed_peer_id()
    {
        Assert.Equal(Id, IdentityKey.Verify(Key, "data"u8, Sign("data"u8)));
        Assert.Null(IdentityKey.Verify(Key, "other"u8, Sign("data"u8)));
        Assert.Null(IdentityKey.Verify(Key, "data"u8, []));
        Assert.StartsWith("Qm", Id.ToString(), StringComparison.Ordinal);
        Assert.Equal(Id, PeerId.Parse("b" + Base32.Rfc4648.Encode([1, 0x72, .. Id.Bytes.Span]).TrimEnd('=').ToLowerInvariant()));
    }

    [Theory]
    [InlineData(2040, 3, false)]
    [InlineData(2048, 3, true)]
    [InlineData(8192, 3, true)]
    [InlineData(8200, 3, false)]
    [InlineData(2048, 5, false)]
    public void Key_size_and_exponent_are_bounded(int bits, int exponentBytes, bool isSupported)
    {
        using var rsa = RSA.Create(
            new RSAParameters { Modulus = [.. Enumerable.Repeat((byte)0xc1, bits / 8)], Exponent = [.. Enumerable.Repeat((byte)1, exponentBytes)] }
        );

        var error = Record.Exception(() => IdentityKey.Verify(Encode(rsa), [], new byte[bits / 8]));

        Assert.Equal(isSupported ? null : typeof(FormatException), error?.GetType());
    }

    [Fact]
    public void Identify_accepts_the_key_and_signed_record_only_from_their_owner()
    {
        var address = Multiaddr.Parse("/ip4/11.1.0.2/tcp/4001");
        var record = new SignedRecord
        {
            PeerId = ByteString.CopyFrom(Id.Bytes.Span),
            Seq = 7,
            Addresses = { new SignedRecord.Types.AddressInfo { Multiaddr = ByteString.CopyFrom(address.Bytes.Span) } },
        }.ToByteArray();
        var envelope = new Envelope
        {
            PublicKey = ByteString.CopyFrom(Key),
            PayloadType = ByteString.CopyFrom(0x03, 0x01),
            Payload = ByteString.CopyFrom(record),
            Signature = ByteString.CopyFrom(Sign([18, .. "libp2p-peer-record"u8, 2, 0x03, 0x01, (byte)record.Length, .. record])),
        };
        var bytes = new global::Hyperspace.Libp2p.Identify.Wire.Identify
        {
            PublicKey = envelope.PublicKey,
            SignedPeerRecord = envelope.ToByteString(),
        }.ToByteArray();
        var other = PeerId.FromBytes([0x12, 0x20, .. new byte[32]]);

        var message = IdentifyMessage.Decode(bytes, Id);

        Assert.Equal(7UL, message.RecordSequence);
        Assert.Equal([address], message.ListenAddresses);
        Assert.Throws<IdentifyException>(() => IdentifyMessage.Decode(bytes, other));
        Assert.Null(IdentifyMessage.ReadRecord(envelope.ToByteArray(), other));
    }

    [Fact]
    public void RSA_peer_is_found_in_the_DHT_but_cannot_sign_application_data()
    {
        Assert.Equal(Id, Assert.Single(KademliaMessages.FromWire([KademliaMessages.ToWire(new(Id, []))], 20, 8)).Peer);
        Assert.Null(Id.PublicKey);
        Assert.Null(new AuthorCache().Find(Id.Bytes.Span, out _));
        Assert.Throws<FormatException>(() => PublicKey.FromProtobuf(Key));
    }

    private static byte[] Sign(ReadOnlySpan<byte> data) => Rsa.SignData(data, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);

    private static byte[] Encode(RSA rsa)
    {
        var der = rsa.ExportSubjectPublicKeyInfo();
        var length = new ArrayBufferWriter<byte>();
        Varint.Write(length, (ulong)der.Length);
        return [0x08, 0x00, 0x12, .. length.WrittenSpan, .. der];
    }
}
