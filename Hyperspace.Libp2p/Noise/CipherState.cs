using System.Buffers.Binary;
using NSec.Cryptography;
using OpenSslChaCha = System.Security.Cryptography.ChaCha20Poly1305;

namespace Hyperspace.Libp2p.Noise;

/// <summary>Thrown when the Noise handshake fails or a frame fails authentication.</summary>
public sealed class NoiseException(string message, Exception? inner = null) : ProtocolViolationException(message, inner)
{
    /// <summary>The remote peer's id if it did not match the expected id, otherwise null.</summary>
    public PeerId? ActualPeer { get; init; }
}

/// <summary>
/// A Noise CipherState (Noise spec 5.1), which applies ChaCha20-Poly1305 with one key. The nonce is 4 zero bytes followed by a little-endian 64-bit counter.
/// Data can be encrypted and decrypted in place. This type is not thread-safe, because the nonce depends on the order of the calls.
/// </summary>
internal sealed class CipherState : IDisposable
{
    /// <summary>The length of the authentication tag that encryption adds, in bytes.</summary>
    public const int TagLength = 16;

    /// <summary>
    /// The minimum frame length, in bytes, for which OpenSSL is used if it is available. Shorter frames use the NSec library. In measurements, OpenSSL was half
    /// as fast as NSec for 32 bytes, and twice as fast for 16 KiB.
    /// </summary>
    private const int PlatformCipherThreshold = 2048;

    private static readonly AeadAlgorithm Algorithm = AeadAlgorithm.ChaCha20Poly1305;
    private readonly Key _key;
    private readonly OpenSslChaCha? _platformCipher;
    private ulong _nonce;

    public CipherState(ReadOnlySpan<byte> key)
    {
        _key = Key.Import(Algorithm, key, KeyBlobFormat.RawSymmetricKey);
        _platformCipher = OpenSslChaCha.IsSupported ? new OpenSslChaCha(key) : null;
    }

    /// <summary>
    /// Encrypts a message. <paramref name="ciphertext"/> must be <see cref="TagLength"/> bytes longer than <paramref name="plaintext"/>. To encrypt in place,
    /// both buffers may start at the same address.
    /// </summary>
    public void Encrypt(ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> plaintext, Span<byte> ciphertext)
    {
        Span<byte> nonce = stackalloc byte[12];
        NextNonce(nonce);
        if (_platformCipher is not null && plaintext.Length >= PlatformCipherThreshold)
        {
            _platformCipher.Encrypt(nonce, plaintext, ciphertext[..plaintext.Length], ciphertext[plaintext.Length..], associatedData);
        }
        else
        {
            Algorithm.Encrypt(_key, nonce, associatedData, plaintext, ciphertext);
        }
    }

    /// <summary>
    /// Decrypts a message. <paramref name="plaintext"/> must be <see cref="TagLength"/> bytes shorter than <paramref name="ciphertext"/>. To decrypt in place,
    /// both buffers may start at the same address.
    /// </summary>
    /// <exception cref="NoiseException">The ciphertext failed authentication with the current nonce.</exception>
    public void Decrypt(ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> ciphertext, Span<byte> plaintext)
    {
        if (ciphertext.Length < TagLength)
        {
            throw new NoiseException("Invalid Noise ciphertext: expected at least 16 bytes.");
        }

        Span<byte> nonce = stackalloc byte[12];
        NextNonce(nonce);
        if (!TryDecrypt(nonce, associatedData, ciphertext, plaintext))
        {
            throw new NoiseException("Noise message authentication failed: the message is corrupt or forged.");
        }
    }

    public void Dispose()
    {
        _key.Dispose();
        _platformCipher?.Dispose();
    }

    private bool TryDecrypt(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> ciphertext, Span<byte> plaintext)
    {
        if (_platformCipher is null || plaintext.Length < PlatformCipherThreshold)
        {
            return Algorithm.Decrypt(_key, nonce, associatedData, ciphertext, plaintext);
        }

        try
        {
            _platformCipher.Decrypt(nonce, ciphertext[..plaintext.Length], ciphertext[plaintext.Length..], plaintext, associatedData);
            return true;
        }
        catch (System.Security.Cryptography.AuthenticationTagMismatchException)
        {
            return false;
        }
    }

    private void NextNonce(Span<byte> nonce)
    {
        if (_nonce == ulong.MaxValue)
        {
            throw new NoiseException("The connection has exhausted its Noise nonces. Dial the peer again.");
        }

        BinaryPrimitives.WriteUInt64LittleEndian(nonce[4..], _nonce++);
    }
}
