using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Contracts.Wire;
using NSec.Cryptography;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>
/// Encrypts a circle's messages with XChaCha20-Poly1305. The topic name and the encryption key are derived from the circle key with HKDF-SHA256 (RFC 5869).
/// The circle key changes after each removal, so a member can read a message only if it has seen the same removals as the sender.
/// </summary>
internal sealed class CircleCipher
{
    private const int TopicBytes = 16;
    private static readonly AeadAlgorithm Aead = AeadAlgorithm.XChaCha20Poly1305;
    private static readonly ConditionalWeakTable<byte[], CircleCipher> Cache = [];
    private readonly Key _key;

    private CircleCipher(byte[] circleKey)
    {
        var hkdf = KeyDerivationAlgorithm.HkdfSha256;
        Topic = ByteString.CopyFrom(hkdf.DeriveBytes(circleKey, [], "hyperspace-circle-topic:1"u8, TopicBytes));
        _key = hkdf.DeriveKey(circleKey, [], "hyperspace-circle-key:1"u8, Aead);
    }

    /// <summary>The name that identifies the circle and its key on the wire.</summary>
    public ByteString Topic { get; }

    /// <summary>Returns the cipher for a circle key.</summary>
    public static CircleCipher For(byte[] circleKey) => Cache.GetValue(circleKey, key => new CircleCipher(key));

    /// <summary>Encrypts a message and returns a serialized <see cref="CircleCiphertext"/>.</summary>
    /// <param name="purpose">The associated data, which prevents the message from being used for another method or direction.</param>
    /// <param name="plaintext">The message.</param>
    public byte[] Encrypt(string purpose, ReadOnlySpan<byte> plaintext)
    {
        var nonce = RandomNumberGenerator.GetBytes(Aead.NonceSize);
        return new CircleCiphertext
        {
            Topic = Topic,
            Nonce = UnsafeByteOperations.UnsafeWrap(nonce),
            Ciphertext = UnsafeByteOperations.UnsafeWrap(Aead.Encrypt(_key, nonce, Encoding.ASCII.GetBytes(purpose), plaintext)),
        }.ToByteArray();
    }

    /// <summary>Decrypts a message. Returns null if it was encrypted with another key or for another purpose.</summary>
    public byte[]? Decrypt(string purpose, CircleCiphertext message) =>
        message.Nonce.Length == Aead.NonceSize ? Aead.Decrypt(_key, message.Nonce.Span, Encoding.ASCII.GetBytes(purpose), message.Ciphertext.Span) : null;
}
