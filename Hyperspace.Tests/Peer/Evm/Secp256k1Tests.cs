using System.Security.Cryptography;
using System.Text.Json.Nodes;
using FsCheck.Xunit;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.CommandLine;
using Nethereum.Signer;
using Org.BouncyCastle.Math;

namespace Hyperspace.Tests.Evm;

/// <summary>Tests the behavior that both secp256k1 libraries must have. Each test runs on every library that is available on the machine.</summary>
public class Secp256k1Tests
{
    private const string Order = "fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141";
    private const string HalfOrder = "7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a0";
    private static readonly byte[] Key = Convert.FromHexString("4646464646464646464646464646464646464646464646464646464646464646");
    private static readonly byte[] Digest = Keccak256.Hash("a message"u8);

    [Theory]
    [InlineData("", "c5d2460186f7233c927e7db2dcc703c0e500b653ca82273b7bfad8045d85a470")]
    [InlineData("abc", "4e03657aea45a94fc7d47ba826c8d667c0d1e6e33a64a036ec44f58fa12d6c45")]
    public void Keccak_uses_the_original_padding_instead_of_sha3(string text, string hash) =>
        Assert.Equal(hash, Convert.ToHexStringLower(Keccak256.Hash(System.Text.Encoding.ASCII.GetBytes(text))));

    [Fact]
    public void Bundled_libsecp256k1_is_preferred()
    {
        Assert.Equal(["libsecp256k1", "NBitcoin"], Secp256k1.Available.Select(l => l.Name));
        Assert.Equal("libsecp256k1", Secp256k1.Choose(null).Name);
    }

    [Fact]
    public void Environment_variable_can_select_only_an_available_library()
    {
        Assert.Equal("NBitcoin", Secp256k1.Choose("nbitcoin").Name);
        Assert.Contains("'openssl'", Assert.Throws<InvalidDataException>(() => Secp256k1.Choose("openssl")).Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Wallet_command_prints_the_address_and_the_library()
    {
        using var directories = new TemporaryDirectories();
        var data = directories.Next();
        var result = await Cli.RunAsync(new Dictionary<string, string> { [Secp256k1.EnvironmentVariable] = "nbitcoin" }, "wallet", "--json", "--data", data);
        var wallet = JsonNode.Parse(result.Output)!;
        Assert.Matches("^0x[0-9a-f]{40}$", wallet["address"]!.GetValue<string>());
        Assert.Equal("NBitcoin", wallet["secp256k1"]!.GetValue<string>());
        var refused = await Cli.RunAsync(new Dictionary<string, string> { [Secp256k1.EnvironmentVariable] = "openssl" }, "wallet", "--data", data);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains(Secp256k1.EnvironmentVariable, refused.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("4646464646464646464646464646464646464646464646464646464646464646", "9d8a62f656a8d1615c1294fd71e9cfb3e4855a4f")]
    [InlineData("0000000000000000000000000000000000000000000000000000000000000001", "7e5f4552091a69125d5dfcb7b8c2659029395bdf")]
    public void Addresses_match_the_EIP_155_and_well_known_vectors(string key, string address) =>
        OnEach(library => Assert.Equal(address, Convert.ToHexStringLower(library.GetAddress(Convert.FromHexString(key)))));

    [Property(MaxTest = 50)]
    public void Signature_recovers_to_the_signers_address(byte[] seed) =>
        OnEach(library =>
        {
            var (key, digest) = (SHA256.HashData(seed), Keccak256.Hash(seed));
            var signature = library.Sign(key, digest);
            Assert.Equal(library.GetAddress(key), library.RecoverAddress(digest, signature));
            Assert.Equal(signature, library.Sign(key, digest));
            Assert.True(library.IsSignedBy(library.GetAddress(key), digest, signature));
            Assert.False(library.IsSignedBy(library.GetAddress(Key), digest, signature));
        });

    [Property(MaxTest = 200)]
    public void Libraries_produce_identical_signatures_and_agree_on_mutated_ones(byte[] seed, ushort at, byte bits)
    {
        var (key, digest) = (SHA256.HashData(seed), SHA256.HashData([.. seed, 1]));
        var signature = Secp256k1.Available[0].Sign(key, digest);
        var mutated = (byte[])[.. signature];
        mutated[at % mutated.Length] ^= bits;
        var (address, mutatedSigner) = (Secp256k1.Available[0].GetAddress(key), Secp256k1.Available[0].RecoverAddress(digest, mutated));
        Assert.Equal(address, Secp256k1.Available[0].RecoverAddress(digest, signature));
        OnEach(library =>
        {
            Assert.Equal(signature, library.Sign(key, digest));
            Assert.Equal(address, library.GetAddress(key));
            Assert.Equal(mutatedSigner, library.RecoverAddress(digest, mutated));
        });
    }

    [Property(MaxTest = 20)]
    public void Nethereum_produces_identical_signatures_and_recovers_the_signer(byte[] seed)
    {
        var (key, digest) = (SHA256.HashData(seed), Keccak256.Hash(seed));
        var theirs = new EthECKey(key, isPrivate: true);
        OnEach(library =>
        {
            var signature = Hex.Encode(library.Sign(key, digest));
            Assert.Equal(EthECDSASignature.CreateStringSignature(theirs.SignAndCalculateV(digest)), signature);
            var signer = EthECKey.RecoverFromSignature(EthECDSASignatureFactory.ExtractECDSASignature(signature), digest);
            Assert.Equal(library.GetAddress(key), signer.GetPublicAddressAsBytes());
        });
    }

    [Theory]
    [InlineData("0000000000000000000000000000000000000000000000000000000000000000")]
    [InlineData(Order)]
    [InlineData("ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff")]
    public void Libraries_agree_on_digests_that_are_zero_or_at_least_the_curve_order(string hex)
    {
        var digest = Convert.FromHexString(hex);
        var signature = Secp256k1.Available[^1].Sign(Key, digest);
        OnEach(library =>
        {
            Assert.Equal(signature, library.Sign(Key, digest));
            Assert.Equal(library.GetAddress(Key), library.RecoverAddress(digest, signature));
        });
    }

    [Fact]
    public void Library_is_thread_safe() =>
        OnEach(library =>
        {
            var expected = Enumerable.Range(0, 64).Select(i => library.Sign(Key, Keccak256.Hash([(byte)i]))).ToList();
            Parallel.For(0, 256, i =>
            {
                var digest = Keccak256.Hash([(byte)(i % 64)]);
                Assert.Equal(expected[i % 64], library.Sign(Key, digest));
                Assert.Equal(library.GetAddress(Key), library.RecoverAddress(digest, expected[i % 64]));
            });
        });

    [Fact]
    public void Both_parities_occur_and_s_is_never_high() =>
        OnEach(library =>
        {
            var half = new BigInteger(HalfOrder, 16);
            var signatures = Enumerable.Range(0, 64).Select(i => library.Sign(Key, Keccak256.Hash([(byte)i]))).ToList();
            Assert.Equal([27, 28], signatures.Select(s => (int)s[64]).Distinct().Order());
            Assert.All(signatures, s => Assert.True(new BigInteger(1, s, 32, 32).CompareTo(half) <= 0));
        });

    [Fact]
    public void High_s_signature_is_rejected() =>
        OnEach(library =>
        {
            var signature = library.Sign(Key, Digest);
            var twin = With(signature, new BigInteger(Order, 16).Subtract(new BigInteger(1, signature, 32, 32)), (byte)(55 - signature[64]));
            Assert.Null(library.RecoverAddress(Digest, twin));
        });

    [Fact]
    public void Maximum_s_is_exactly_half_the_curve_order() =>
        OnEach(library =>
        {
            var signature = library.Sign(Key, Digest);
            Assert.NotNull(library.RecoverAddress(Digest, With(signature, new BigInteger(HalfOrder, 16), 27)));
            Assert.Null(library.RecoverAddress(Digest, With(signature, new BigInteger(HalfOrder, 16).Add(BigInteger.One), 27)));
            Assert.Null(library.RecoverAddress(Digest, With(signature, BigInteger.Zero, 27)));
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(26)]
    [InlineData(29)]
    [InlineData(30)]
    [InlineData(255)]
    public void Signature_with_an_invalid_v_is_rejected(byte v) =>
        OnEach(library =>
        {
            var signature = library.Sign(Key, Digest);
            signature[64] = v;
            Assert.Null(library.RecoverAddress(Digest, signature));
        });

    [Theory]
    [InlineData(0)]
    [InlineData(64)]
    [InlineData(66)]
    public void Signature_with_an_invalid_length_is_rejected(int length) =>
        OnEach(library => Assert.Null(library.RecoverAddress(Digest, library.Sign(Key, Digest).Concat(new byte[2]).Take(length).ToArray())));

    [Theory]
    [InlineData("0000000000000000000000000000000000000000000000000000000000000000")]
    [InlineData(Order)]
    [InlineData("ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff")]
    public void Out_of_range_scalar_is_rejected_as_r_and_as_a_private_key(string scalar) =>
        OnEach(library =>
        {
            var signature = library.Sign(Key, Digest);
            Convert.FromHexString(scalar).CopyTo(signature, 0);
            Assert.Null(library.RecoverAddress(Digest, signature));
            Assert.False(library.IsPrivateKey(Convert.FromHexString(scalar)));
            Assert.Throws<ArgumentException>(() => library.Sign(Convert.FromHexString(scalar), Digest));
        });

    [Fact]
    public void Signature_whose_r_is_not_on_the_curve_is_rejected() =>
        OnEach(library =>
        {
            // No point on y² = x³ + 7 has x = 5.
            var signature = library.Sign(Key, Digest);
            signature.AsSpan(0, 32).Clear();
            signature[31] = 5;
            Assert.Null(library.RecoverAddress(Digest, signature));
        });

    [Property]
    public void Random_signature_is_rejected_or_recovers_a_different_address(byte[] noise)
    {
        var signature = SHA512.HashData(noise).Append((byte)27).ToArray();
        signature[32] &= 0x3f;
        OnEach(library => Assert.NotEqual(library.GetAddress(Key), library.RecoverAddress(Digest, signature)));
    }

    private static void OnEach(Action<ISecp256k1> test) => Assert.All(Secp256k1.Available, test);

    private static byte[] With(byte[] signature, BigInteger s, byte v)
    {
        var bytes = s.ToByteArrayUnsigned();
        return [.. signature.AsSpan(0, 32), .. new byte[32 - bytes.Length], .. bytes, v];
    }
}
