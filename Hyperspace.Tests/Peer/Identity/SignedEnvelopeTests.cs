using System.Text;
using FsCheck;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Identity;

public class SignedEnvelopeTests
{
    private const ulong WallMs = 1_750_000_000_000;
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds((long)WallMs);

    private static readonly SignedEnvelope Sealed = SignedEnvelope.Seal(
        GoldenKeys.Keys,
        EnvelopeTypes.Trajectory,
        Encoding.UTF8.GetBytes("what was learned"),
        new HybridTime(WallMs, 7),
        TimeSpan.FromHours(1)
    );

    [Fact]
    public void Envelope_serializes_to_the_golden_bytes() => Assert.Equal(GoldenKeys.Envelope, Convert.ToHexStringLower(Sealed.Bytes.Span));

    [Fact]
    public void Golden_envelope_opens_with_the_expected_fields()
    {
        var opened = SignedEnvelope.Open(Convert.FromHexString(GoldenKeys.Envelope), Now, out var reason);
        Assert.Equal("", reason);
        Assert.Equal(GoldenKeys.EnvelopeId, opened!.Id);
        Assert.Equal(EnvelopeTypes.Trajectory, opened.Type);
        Assert.Equal(GoldenKeys.Keys.PeerId, opened.Author);
        Assert.Equal(new HybridTime(WallMs, 7), opened.Time);
        Assert.Equal("what was learned", Encoding.UTF8.GetString(opened.Payload.Span));
    }

    public static TheoryData<string, Action<Envelope>> Changes() =>
        new()
        {
            { "version", e => e.Version = 2 },
            { "no version", e => e.Version = 0 },
            { "type", e => e.Type = EnvelopeTypes.Capabilities },
            { "no type", e => e.Type = "" },
            {
                "a byte moved from the payload to the type",
                e => (e.Type, e.Payload) = (e.Type + "w", e.Payload.Length > 0 ? ByteString.CopyFrom(e.Payload.Span[1..]) : e.Payload)
            },
            { "payload", e => e.Payload = ByteString.CopyFromUtf8("what was never learned") },
            { "author", e => e.Author = ByteString.CopyFrom(KeyPair.FromSeed(new byte[32]).PublicKey.ToProtobuf()) },
            { "no author", e => e.Author = ByteString.Empty },
            { "wall clock", e => e.WallMs-- },
            { "counter", e => e.Counter++ },
            { "expiry", e => e.ExpiresMs++ },
            { "no expiry", e => e.ExpiresMs = 0 },
            { "no signature", e => e.Signature = ByteString.Empty },
        };

    [Theory]
    [MemberData(nameof(Changes))]
    public void Envelope_with_a_modified_field_is_rejected(string what, Action<Envelope> change)
    {
        var changed = Envelope.Parser.ParseFrom(Sealed.Bytes.Span);
        change(changed);
        Assert.True(SignedEnvelope.Open(changed.ToByteArray(), Now, out var reason) is null, what);
        Assert.NotEqual("", reason);
    }

    [ThoroughFact]
    public void Envelope_with_any_flipped_bit_is_rejected() =>
        Assert.All(GoldenKeys.EachBitFlipped(Sealed.Bytes.ToArray()), flipped => Assert.Null(SignedEnvelope.Open(flipped, Now, out _)));

    [Property(MaxTest = 20)]
    public void Arbitrary_envelope_round_trips_and_is_rejected_with_any_flipped_bit(byte[] payload, NonEmptyString type, ushort counter)
    {
        var name = Convert.ToHexString(Encoding.UTF8.GetBytes(type.Get));
        var envelope = SignedEnvelope.Seal(GoldenKeys.Keys, name[..Math.Min(name.Length, 100)], payload, new HybridTime(WallMs, counter));
        var opened = SignedEnvelope.Open(envelope.Bytes, Now, out _);
        Assert.Equal((envelope.Id, envelope.Type, envelope.Author, envelope.Time), (opened!.Id, opened.Type, opened.Author, opened.Time));
        Assert.Equal(payload, opened.Payload.ToArray());
        Assert.All(GoldenKeys.EachBitFlipped(envelope.Bytes.ToArray()), flipped => Assert.Null(SignedEnvelope.Open(flipped, Now, out _)));
    }

    [Property]
    public void Random_bytes_are_rejected_with_a_reason(byte[] bytes)
    {
        Assert.Null(SignedEnvelope.Open(bytes, Now, out var reason));
        Assert.NotEqual("", reason);
    }

    [Fact]
    public void Expired_and_future_dated_envelopes_are_rejected()
    {
        Assert.NotNull(SignedEnvelope.Open(Sealed.Bytes, Now.AddHours(1), out _));
        Assert.Null(SignedEnvelope.Open(Sealed.Bytes, Now.AddHours(1).AddMilliseconds(1), out var expired));
        Assert.Contains("expired", expired, StringComparison.Ordinal);
        Assert.NotNull(SignedEnvelope.Open(Sealed.Bytes, Now - SignedEnvelope.MaxClockSkew, out _));
        Assert.Null(SignedEnvelope.Open(Sealed.Bytes, Now - SignedEnvelope.MaxClockSkew - TimeSpan.FromMilliseconds(1), out var future));
        Assert.Contains("future", future, StringComparison.Ordinal);
    }

    [Fact]
    public void Oversized_envelope_cannot_be_sealed_or_opened()
    {
        Assert.Throws<ArgumentException>(() =>
            SignedEnvelope.Seal(GoldenKeys.Keys, EnvelopeTypes.Trajectory, new byte[SignedEnvelope.MaxBytes], new HybridTime(WallMs, 0))
        );
        Assert.Null(SignedEnvelope.Open(new byte[SignedEnvelope.MaxBytes + 1], Now, out _));
    }

    [Fact]
    public void Extensions_of_a_later_version_are_relayed_and_cannot_be_stripped()
    {
        using var author = KeyPair.Generate();
        var key = author.PublicKey.ToProtobuf();
        byte[] signed = [21, .. "hyperspace-envelope:1"u8, .. new byte[7], 1, 1, (byte)'t', 0, 36, .. key, .. new byte[24], 0, 0, 2, 8, 7];
        var envelope = new Envelope
        {
            Version = 1,
            Type = "t",
            Author = ByteString.CopyFrom(key),
            Extensions = ByteString.CopyFrom(8, 7),
            Signature = ByteString.CopyFrom(author.Sign(signed)),
        };

        Assert.Equal(envelope.ToByteArray(), SignedEnvelope.Open(envelope.ToByteArray(), Now, out _)!.Bytes.ToArray());
        envelope.Extensions = ByteString.Empty;
        Assert.Null(SignedEnvelope.Open(envelope.ToByteArray(), Now, out _));
    }

    [Fact]
    public void Unsigned_unknown_fields_are_stripped()
    {
        // Append field 99 (length-delimited, 3 bytes). The field is unknown, so the signature does not cover it.
        byte[] added = [.. Sealed.Bytes.Span, 0x9a, 0x06, 0x03, 1, 2, 3];
        var opened = SignedEnvelope.Open(added, Now, out _);
        Assert.Equal(Sealed.Bytes.ToArray(), opened!.Bytes.ToArray());
        Assert.Equal(Sealed.Id, opened.Id);
    }
}
