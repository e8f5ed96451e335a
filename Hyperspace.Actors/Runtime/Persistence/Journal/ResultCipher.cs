using System.Security.Cryptography;
using Akka.Actor;
using Akka.Actor.Setup;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p.Keys;
using NSec.Cryptography;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>
/// Encrypts stored results with keys derived from the peer's identity. A retry must return the exact result, so its credentials cannot be redacted. This type
/// is thread-safe.
/// </summary>
internal sealed class ResultCipher(KeyPair identity) : Setup
{
    private static readonly AeadAlgorithm Aead = AeadAlgorithm.XChaCha20Poly1305;
    private static readonly MacAlgorithm Mac = MacAlgorithm.Blake2b_128;
    private static readonly int HeaderBytes = 1 + Aead.NonceSize;

    private readonly Key _key = KeyDerivationAlgorithm.HkdfSha256.DeriveKey(identity.ExportSeed(), [], "hyperspace-results:1"u8, Aead);
    private readonly Key _tagKey = KeyDerivationAlgorithm.HkdfSha256.DeriveKey(identity.ExportSeed(), [], "hyperspace-result-tags:1"u8, Mac);

    public static ResultCipher For(ActorSystem system) => system.Settings.Setup.Get<ResultCipher>().Value;

    public PaidOutcome Encrypt(PaidOutcome outcome) => outcome with { Content = Encrypt(outcome.Content) };

    /// <summary>Returns a zero byte, a nonce, the ciphertext, and a hash of the result's last bytes, by which an erasure finds its tag.</summary>
    public byte[] Encrypt(byte[] result)
    {
        var stored = new byte[HeaderBytes + result.Length + Aead.TagSize + Mac.MacSize];
        var nonce = stored.AsSpan(1..HeaderBytes);
        RandomNumberGenerator.Fill(nonce);
        Aead.Encrypt(_key, nonce, [], result, stored.AsSpan(HeaderBytes..^Mac.MacSize));
        HashTag(result[Math.Max(0, result.Length - PaidOutcomes.TagBytes)..]).CopyTo(stored.AsSpan(^Mac.MacSize));
        return stored;
    }

    /// <summary>Returns a stored result, or null if it is absent, damaged or another identity's.</summary>
    public byte[]? Decrypt(ReadOnlySpan<byte> stored) =>
        stored switch
        {
            // Commit 06e0617d stored plain protobuf, which never starts with a zero byte.
            [not 0, ..] => stored.ToArray(),
            _ when stored.Length < HeaderBytes + Mac.MacSize => null,
            _ => Aead.Decrypt(_key, stored[1..HeaderBytes], [], stored[HeaderBytes..^Mac.MacSize]),
        };

    public byte[] HashTag(byte[] tag) => Mac.Mac(_tagKey, tag);
}
