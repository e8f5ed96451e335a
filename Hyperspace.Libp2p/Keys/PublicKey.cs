using NSec.Cryptography;

namespace Hyperspace.Libp2p.Keys;

/// <summary>
/// An Ed25519 public key with libp2p's deterministic protobuf encoding, <c>{Type=1, Data=2}</c> (libp2p/specs peer-ids). RSA, ECDSA and secp256k1 keys are
/// rejected because no Hyperspace peer uses them. The switch still connects to nodes with RSA identities.
/// </summary>
public sealed class PublicKey : IEquatable<PublicKey>
{
    private static readonly byte[] Ed25519Prefix = [0x08, 0x01, 0x12, 0x20];

    // Records arrive in long runs from one author, and each new key object encodes its peer id again.
    private static PublicKey? _lastParsed;
    private readonly NSec.Cryptography.PublicKey _key;
    private readonly byte[] _raw;
    private PeerId? _peerId;

    private PublicKey(byte[] raw, NSec.Cryptography.PublicKey key)
    {
        _raw = raw;
        _key = key;
    }

    /// <summary>The raw 32-byte Ed25519 key.</summary>
    public ReadOnlyMemory<byte> Raw => _raw;

    /// <summary>The key's peer id, which is the identity multihash of its protobuf encoding.</summary>
    public PeerId PeerId => _peerId ??= PeerId.FromPublicKey(this);

    /// <summary>
    /// Creates a public key from 32 raw Ed25519 bytes. If the bytes are not a point on the curve, the key is still created, but every signature check with it
    /// fails.
    /// </summary>
    /// <exception cref="FormatException">The key is not 32 bytes long.</exception>
    public static PublicKey FromRaw(ReadOnlySpan<byte> raw) =>
        _lastParsed is { } last && raw.SequenceEqual(last._raw) ? last : _lastParsed = new(raw.ToArray(), Import(raw));

    /// <summary>Parses a public key from libp2p's protobuf encoding (36 bytes for Ed25519).</summary>
    /// <exception cref="FormatException">The key type is not supported, or the bytes are malformed.</exception>
    public static PublicKey FromProtobuf(ReadOnlySpan<byte> encoded) => FromRaw(ExtractRawKey(encoded));

    /// <summary>Returns libp2p's deterministic protobuf encoding: <c>08 01 12 20</c> followed by the 32 key bytes.</summary>
    public byte[] ToProtobuf() => [.. Ed25519Prefix, .. _raw];

    /// <summary>Returns whether <paramref name="signature"/> (64 bytes) is this key's Ed25519 signature of <paramref name="data"/>.</summary>
    public bool Verify(ReadOnlySpan<byte> data, ReadOnlySpan<byte> signature) =>
        signature.Length == 64 && SignatureAlgorithm.Ed25519.Verify(_key, data, signature);

    /// <summary>Validates a protobuf-encoded public key without retaining it.</summary>
    /// <exception cref="FormatException">The key is invalid, as described for <see cref="FromProtobuf"/>.</exception>
    internal static void ThrowIfInvalid(ReadOnlySpan<byte> encoded) => Import(ExtractRawKey(encoded));

    /// <inheritdoc/>
    public bool Equals(PublicKey? other) => other is not null && _raw.AsSpan().SequenceEqual(other._raw);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as PublicKey);

    /// <inheritdoc/>
    public override int GetHashCode() => BitConverter.ToInt32(_raw, 0);

    private static ReadOnlySpan<byte> ExtractRawKey(ReadOnlySpan<byte> encoded)
    {
        if (encoded.Length == 36 && encoded.StartsWith(Ed25519Prefix))
        {
            return encoded[4..];
        }

        throw new FormatException("Unsupported public key: expected an Ed25519 key in libp2p's 36-byte protobuf encoding.");
    }

    private static NSec.Cryptography.PublicKey Import(ReadOnlySpan<byte> raw)
    {
        if (!NSec.Cryptography.PublicKey.TryImport(SignatureAlgorithm.Ed25519, raw, KeyBlobFormat.RawPublicKey, out var key))
        {
            throw new FormatException("Invalid Ed25519 public key: expected 32 bytes.");
        }

        return key!;
    }
}
