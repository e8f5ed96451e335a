using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using NSec.Cryptography;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>
/// Seals the notes that only this peer can read: XChaCha20-Poly1305 under a key of its own (<c>memory.key</c>), bound to author and scope. What others
/// can tell of a sealed note is its author, its size in steps of 256 bytes, and when it was written.
/// </summary>
internal sealed class PrivateNotes : IDisposable
{
    /// <summary>The key's name in the data directory.</summary>
    public const string FileName = "memory.key";

    private const int KeyBytes = 32;
    private const int Padding = 256;
    private static readonly AeadAlgorithm Aead = AeadAlgorithm.XChaCha20Poly1305;
    private readonly string? _path;
    private volatile Secret _secret;

    /// <param name="secret">32 bytes.</param>
    /// <param name="path">Where it is kept; null: nowhere.</param>
    public PrivateNotes(ReadOnlySpan<byte> secret, string? path = null) => (_secret, _path) = (new Secret(secret), path);

    /// <summary>The key, 64 hex digits.</summary>
    public string Exported => Convert.ToHexStringLower(_secret.Bytes);

    /// <summary>Reads the key of a data directory, or makes it.</summary>
    /// <exception cref="InvalidDataException">The file is no key.</exception>
    public static PrivateNotes LoadOrCreate(string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!File.Exists(path))
        {
            Directory.CreateDirectory(directory);
            Write(path, RandomNumberGenerator.GetBytes(KeyBytes));
        }

        return Parse(File.ReadAllText(path).Trim()) is { } secret
            ? new PrivateNotes(secret, path)
            : throw new InvalidDataException(
                $"{path} is no key of the memory: that has 64 hex digits. Put back a copy; private notes cannot be read without it."
            );
    }

    /// <summary>The bytes of an exported key; null when it is none.</summary>
    public static byte[]? Parse(string exported) =>
        exported.Length == 2 * KeyBytes && exported.All(char.IsAsciiHexDigit) ? Convert.FromHexString(exported) : null;

    /// <summary>Takes another key from now on.</summary>
    public void Replace(byte[] secret)
    {
        if (_path is not null)
        {
            Write(_path, secret);
        }

        _secret = new Secret(secret);
    }

    /// <summary>The scope of a session's private notes: without the key nobody can tell which session it is.</summary>
    public MemoryScope ScopeOf(string author, SessionId session) =>
        new(author, Convert.ToHexStringLower(HMACSHA256.HashData(_secret.Bytes, Encoding.UTF8.GetBytes("scope\n" + session.Value)), 0, MemoryScope.Bytes));

    /// <summary>Seals a note.</summary>
    public byte[] Seal(MemoryScope scope, MemoryContent content)
    {
        var size = content.CalculateSize();
        var missing = (Padding - ((size + 4) % Padding)) % Padding;
        var padded = content.Clone();
        padded.Padding = ByteString.CopyFrom(new byte[missing]);
        var nonce = RandomNumberGenerator.GetBytes(Aead.NonceSize);
        return [.. nonce, .. Aead.Encrypt(_secret.Key, nonce, AssociatedDataOf(scope), padded.ToByteArray())];
    }

    /// <summary>Opens a note; null when it was sealed under another key or for another place.</summary>
    public MemoryContent? Open(MemoryScope scope, ReadOnlySpan<byte> sealedContent)
    {
        if (sealedContent.Length <= Aead.NonceSize + Aead.TagSize)
        {
            return null;
        }

        var plain = Aead.Decrypt(_secret.Key, sealedContent[..Aead.NonceSize], AssociatedDataOf(scope), sealedContent[Aead.NonceSize..]);
        return plain is null ? null : MemoryContent.Parser.ParseFrom(plain);
    }

    /// <inheritdoc/>
    public void Dispose() => _secret.Key.Dispose();

    private static byte[] AssociatedDataOf(MemoryScope scope) => Encoding.UTF8.GetBytes($"{scope.Author}\n{scope.Key}");

    private static void Write(string path, byte[] secret) => PrivateFiles.Write(path, Encoding.ASCII.GetBytes(Convert.ToHexStringLower(secret)));

    private sealed class Secret(ReadOnlySpan<byte> bytes)
    {
        public byte[] Bytes { get; } = bytes.ToArray();

        public Key Key { get; } =
            Key.Import(
                Aead,
                HKDF.DeriveKey(HashAlgorithmName.SHA256, bytes.ToArray(), Aead.KeySize, info: "hyperspace-memory-key:1"u8.ToArray()),
                KeyBlobFormat.RawSymmetricKey
            );
    }
}
