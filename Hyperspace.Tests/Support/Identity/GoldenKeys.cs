using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Identity;

/// <summary>The protocol's published test vectors. Changing their bytes breaks compatibility with all deployed peers.</summary>
internal static class GoldenKeys
{
    /// <summary>The folder of the wire's schemas and vectors.</summary>
    public static string WireFolder { get; } = Path.Combine(Repository.Root, "Hyperspace.Contracts", "Wire");

    public static JsonNode Vectors { get; } = JsonNode.Parse(File.ReadAllText(Path.Combine(WireFolder, "vectors.json")))!;

    public static KeyPair Keys { get; } = KeyPair.FromSeed(Convert.FromHexString($"{Vectors["identity"]!["seed"]}"));

    public static Secp256k1Wallet Wallet { get; } = Secp256k1Wallet.FromPrivateKey(Convert.FromHexString($"{Vectors["identity"]!["walletKey"]}"));

    /// <summary>The hex-encoded envelope that <see cref="SignedEnvelopeTests"/> expects.</summary>
    public static string Envelope => $"{Vectors["envelopes"]![0]!["encoded"]}";

    /// <summary>The id of the golden envelope.</summary>
    public static string EnvelopeId => $"{Vectors["envelopes"]![0]!["id"]}";

    /// <summary>The hex-encoded binding that <see cref="IdentityBindingsTests"/> expects.</summary>
    public static string Binding => $"{Vectors["binding"]!["encoded"]}";

    /// <summary>Creates an identity whose peer id depends only on the seed.</summary>
    public static PeerIdentity CreateIdentity(byte seed) =>
        new(KeyPair.FromSeed([.. Enumerable.Repeat(seed, 32)]), Wallet, new Contracts.Wire.IdentityBinding());

    /// <summary>Returns every variant of <paramref name="bytes"/> with one bit flipped.</summary>
    public static IEnumerable<byte[]> EachBitFlipped(byte[] bytes)
    {
        for (var bit = 0; bit < bytes.Length * 8; bit++)
        {
            var flipped = (byte[])bytes.Clone();
            flipped[bit / 8] ^= (byte)(1 << (bit % 8));
            yield return flipped;
        }
    }
}
