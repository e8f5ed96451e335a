using FsCheck.Xunit;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using SimpleBase;

namespace Hyperspace.Tests.Libp2p;

public class PeerIdTests
{
    [Property(MaxTest = 50)]
    public bool Peer_id_round_trips_through_bytes_text_CID_and_public_key(int seed)
    {
        using var keys = KeyPair.FromSeed([.. BitConverter.GetBytes(seed), .. new byte[28]]);
        var id = keys.PeerId;
        var read = PeerId.FromBytes(id.Bytes.Span);
        var parsed = PeerId.Parse(id.ToString());
        var cid = PeerId.Parse("b" + Base32.Rfc4648.Encode([1, 0x72, .. id.Bytes.Span]).TrimEnd('=').ToLowerInvariant());
        return read == id
            && parsed == id
            && cid == id
            && read.GetHashCode() == id.GetHashCode()
            && read.ToString() == id.ToString()
            && cid.ToString() == id.ToString()
            && keys.PublicKey.Equals(read.PublicKey)
            && read.PublicKey?.PeerId == id
            && read.CompareTo(id) == 0;
    }

    [Property(MaxTest = 200)]
    public bool Ed25519_peer_id_with_another_prefix_or_length_is_invalid(byte position, byte value)
    {
        using var keys = KeyPair.FromSeed(new byte[32]);
        var bytes = keys.PeerId.Bytes.ToArray();
        bytes[position % 6] = value;
        return bytes.AsSpan().SequenceEqual(keys.PeerId.Bytes.Span) == CanParse(bytes)
            && !CanParse(bytes.AsSpan(0, 37))
            && !CanParse([.. bytes, 0])
            && !CanParse([]);
    }

    [Theory]
    [InlineData("")]
    [InlineData("12D3KooW")]
    [InlineData("QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5")]
    [InlineData("12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ0")]
    [InlineData("bafzaajaiaejcal72gwuz2or47oyxxn6b3rkwdmmkrxgkjxzy3rqt5kczyn7lcm3")]
    public void Invalid_text_fails_to_parse(string text)
    {
        Assert.Throws<FormatException>(() => PeerId.Parse(text));
        Assert.False(PeerId.TryParse(text, out _));
    }

    private static bool CanParse(ReadOnlySpan<byte> bytes)
    {
        try
        {
            return PeerId.FromBytes(bytes).Bytes.Span.SequenceEqual(bytes);
        }
        catch (FormatException)
        {
            return false;
        }
    }
}
