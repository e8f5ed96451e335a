using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using NSec.Cryptography;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>
/// Encrypts private notes with XChaCha20-Poly1305, using a dedicated key (<c>memory.key</c>). A ciphertext is valid only for its original author and session.
/// Other peers can see only who wrote an encrypted note, when it was written, and its size in 256-byte steps.
/// </summary>
internal sealed class NoteEncryption : IDisposable
{
    /// <summary>The name of the key file in the data directory.</summary>
    public const string FileName = "memory.key";

    private const int KeyBytes = 32;
    private const int PaddingBlockBytes = 256;
    private static readonly AeadAlgorithm Aead = AeadAlgorithm.XChaCha20Poly1305;
    private readonly string? _path;
    private volatile Secret _secret;

    /// <param name="secret">The 32-byte key.</param>
    /// <param name="path">The path of the key file, or null if the key is not persisted.</param>
    public NoteEncryption(ReadOnlySpan<byte> secret, string? path = null)
    {
        _secret = new Secret(secret);
        _path = path;
    }

    /// <summary>The key, as 64 hex digits.</summary>
    public string ExportedKey => Convert.ToHexStringLower(_secret.Bytes);

    /// <summary>Loads the key from a data directory, or creates a new key if there is neither a key nor a private note.</summary>
    /// <exception cref="InvalidDataException">The key is lost, or the file does not contain a valid key.</exception>
    public static NoteEncryption LoadOrCreate(string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (DescribeLoss(directory) is { } loss)
        {
            throw new InvalidDataException(loss);
        }

        if (!File.Exists(path))
        {
            Directory.CreateDirectory(directory);
            Write(path, RandomNumberGenerator.GetBytes(KeyBytes));
        }

        if (ParseKey(File.ReadAllText(path).Trim()) is not { } secret)
        {
            throw new InvalidDataException(
                $"Invalid memory key in {path}: expected 64 hex digits. "
                    + $"Restore the file from a backup, because private notes cannot be decrypted without it."
            );
        }

        return new NoteEncryption(secret, path);
    }

    /// <summary>Returns an error message if a data directory has private notes but no key, or null otherwise.</summary>
    public static string? DescribeLoss(string directory) =>
        !File.Exists(Path.Combine(directory, FileName)) && HasPrivateNotes(Path.Combine(directory, RecordStore.FileName))
            ? $"{directory} contains private notes, but their key file {FileName} is missing. Restore the file from a backup, or write the output of "
                + "'hyperspace notes export --key' to it. To start without the private notes, write 64 random hex digits to the file."
            : null;

    /// <summary>Parses an exported key. Returns null if the key is invalid.</summary>
    public static byte[]? ParseKey(string exported) =>
        exported.Length == 2 * KeyBytes && exported.All(char.IsAsciiHexDigit) ? Convert.FromHexString(exported) : null;

    /// <summary>Replaces the key and persists the new key.</summary>
    public void ReplaceKey(byte[] secret)
    {
        if (_path is not null)
        {
            Write(_path, secret);
        }

        _secret = new Secret(secret);
    }

    /// <summary>
    /// Returns the scope (a grouping key) under which a session's private notes are stored. Without the encryption key, the scope does not reveal which session
    /// it belongs to.
    /// </summary>
    public MemoryScope GetScope(string author, SessionId session) =>
        new(author, Convert.ToHexStringLower(HMACSHA256.HashData(_secret.Bytes, Encoding.UTF8.GetBytes("scope\n" + session.Value)), 0, MemoryScope.KeyBytes));

    /// <summary>Pads and encrypts a note's content.</summary>
    public byte[] Encrypt(MemoryScope scope, MemoryContent content)
    {
        var size = content.CalculateSize();
        var paddingBytes = (PaddingBlockBytes - ((size + 4) % PaddingBlockBytes)) % PaddingBlockBytes;
        var padded = content.Clone();
        padded.Padding = ByteString.CopyFrom(new byte[paddingBytes]);
        var nonce = RandomNumberGenerator.GetBytes(Aead.NonceSize);
        return [.. nonce, .. Aead.Encrypt(_secret.Key, nonce, GetAssociatedData(scope), padded.ToByteArray())];
    }

    /// <summary>Decrypts a note's content. Returns null if the note was encrypted with another key, or for another author or session.</summary>
    public MemoryContent? Decrypt(MemoryScope scope, ReadOnlySpan<byte> sealedContent)
    {
        if (sealedContent.Length <= Aead.NonceSize + Aead.TagSize)
        {
            return null;
        }

        var plain = Aead.Decrypt(_secret.Key, sealedContent[..Aead.NonceSize], GetAssociatedData(scope), sealedContent[Aead.NonceSize..]);
        return plain is null ? null : MemoryContent.Parser.ParseFrom(plain);
    }

    /// <inheritdoc/>
    public void Dispose() => _secret.Key.Dispose();

    private static bool HasPrivateNotes(string path)
    {
        using var file = File.Exists(path) ? new SqliteStatements(RecordTable.Shared.Open(path)) : null;
        return file?.Headers($"{RecordTable.OfTypes([EnvelopeTypes.Memory])} AND audience = 'private' LIMIT 1").Count > 0;
    }

    private static byte[] GetAssociatedData(MemoryScope scope) => Encoding.UTF8.GetBytes($"{scope.Author}\n{scope.Key}");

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
