using NSec.Cryptography;

namespace Hyperspace.Libp2p.Keys;

/// <summary>A peer's Ed25519 key pair. The private key is exposed only through <see cref="ExportSeed"/>.</summary>
public sealed class KeyPair : IDisposable
{
    private readonly Key _key;

    private KeyPair(Key key)
    {
        _key = key;
        PublicKey = PublicKey.FromRaw(key.Export(KeyBlobFormat.RawPublicKey));
    }

    /// <summary>The public key.</summary>
    public PublicKey PublicKey { get; }

    /// <summary>The peer id derived from the public key.</summary>
    public PeerId PeerId => PublicKey.PeerId;

    /// <summary>Generates a key pair using the operating system's random number generator.</summary>
    public static KeyPair Generate() => new(Key.Create(SignatureAlgorithm.Ed25519, Exportable()));

    /// <summary>Creates a key pair from a 32-byte seed (RFC 8032).</summary>
    /// <exception cref="FormatException">The seed is not 32 bytes long.</exception>
    public static KeyPair FromSeed(ReadOnlySpan<byte> seed)
    {
        if (!Key.TryImport(SignatureAlgorithm.Ed25519, seed, KeyBlobFormat.RawPrivateKey, out var key, Exportable()))
        {
            throw new FormatException("Invalid Ed25519 seed: expected 32 bytes.");
        }

        return new KeyPair(key!);
    }

    /// <summary>Returns the 32-byte seed for storage in a key file. Never log this value.</summary>
    public byte[] ExportSeed() => _key.Export(KeyBlobFormat.RawPrivateKey);

    /// <summary>Returns the 64-byte Ed25519 signature of <paramref name="data"/>.</summary>
    public byte[] Sign(ReadOnlySpan<byte> data) => SignatureAlgorithm.Ed25519.Sign(_key, data);

    /// <inheritdoc/>
    public void Dispose() => _key.Dispose();

    private static KeyCreationParameters Exportable() => new() { ExportPolicy = KeyExportPolicies.AllowPlaintextExport };
}
