using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Keys;
using SimpleBase;

namespace Hyperspace.Libp2p;

/// <summary>
/// A libp2p peer id (libp2p/specs peer-ids): the identity multihash (<c>00 24</c>) of an Ed25519 public key, formatted as <c>12D3KooW…</c>, or the SHA-256
/// multihash (<c>12 20</c>) of an RSA public key, formatted as <c>Qm…</c>. The CIDv1 form (<c>bafz…</c>) can also be parsed.
/// </summary>
public sealed class PeerId : IEquatable<PeerId>, IComparable<PeerId>
{
    private const int MultihashHeaderLength = 2;
    private const int EncodedKeyLength = 36;
    private const int MinTextLength = 40;
    private const int MaxTextLength = 128;

    // Codes from the multicodec table.
    private const byte IdentityCode = 0x00;
    private const byte Sha256Code = 0x12;
    private const byte CidVersion1 = 0x01;
    private const byte Libp2pKeyCodec = 0x72;

    // Random per process, so that an attacker cannot choose ids that collide in a hash table.
    private static readonly ulong HashFactor = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8)) | 1;

    // A call parses the same few peer ids repeatedly. The cache has one slot per hash, so untrusted input can only evict an entry.
    private static readonly PeerId?[] ParseCache = new PeerId?[64];

    private readonly byte[] _bytes;
    private PublicKey? _key;
    private StrongBox<DhtKey>? _point;
    private string? _text;

    private PeerId(byte[] bytes, PublicKey? key = null)
    {
        _bytes = bytes;
        _key = key;
    }

    /// <summary>The multihash bytes (38 for Ed25519, 34 for RSA).</summary>
    public ReadOnlyMemory<byte> Bytes => _bytes;

    /// <summary>The public key embedded in the id, or null for a <c>Qm…</c> id, which is only a hash of its key.</summary>
    public PublicKey? PublicKey => IsHashed(_bytes) ? null : _key ??= PublicKey.FromProtobuf(_bytes.AsSpan(MultihashHeaderLength));

    /// <summary>The peer's position in the Kademlia key space: the SHA-256 of its multihash.</summary>
    internal DhtKey DhtPoint => (_point ??= new StrongBox<DhtKey>(DhtKey.From(_bytes))).Value;

    /// <summary>The first 32 bits of the peer's position in the Kademlia key space.</summary>
    public uint DhtPosition => (uint)(DhtPoint.A >> 32);

    /// <summary>Returns the peer id of <paramref name="key"/>.</summary>
    public static PeerId FromPublicKey(PublicKey key) => new([IdentityCode, EncodedKeyLength, .. key.ToProtobuf()], key);

    /// <summary>Creates a peer id from its multihash bytes.</summary>
    /// <exception cref="FormatException">The bytes are neither the identity multihash of an Ed25519 key nor a SHA-256 multihash.</exception>
    public static PeerId FromBytes(ReadOnlySpan<byte> multihash)
    {
        if (IsHashed(multihash))
        {
            return new PeerId(multihash.ToArray());
        }

        if (multihash.Length != EncodedKeyLength + MultihashHeaderLength || multihash[0] != IdentityCode || multihash[1] != EncodedKeyLength)
        {
            throw new FormatException("Unsupported peer id: expected the identity multihash of an Ed25519 key (38 bytes) or a SHA-256 multihash (34 bytes).");
        }

        PublicKey.ThrowIfInvalid(multihash[MultihashHeaderLength..]);
        return new PeerId(multihash.ToArray());
    }

    /// <summary>Parses a peer id in the form <c>12D3KooW…</c> or <c>Qm…</c> (base58btc multihash) or <c>bafz…</c> (CIDv1, libp2p-key, base32).</summary>
    /// <exception cref="FormatException">The string is in none of these forms, or the key type is not supported.</exception>
    public static PeerId Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        ref var recent = ref ParseCache[(uint)text.GetHashCode(StringComparison.Ordinal) % (uint)ParseCache.Length];
        if (Volatile.Read(ref recent) is { } known && known._text == text)
        {
            return known;
        }

        if (text.Length is < MinTextLength or > MaxTextLength)
        {
            var shown = text.Length > MinTextLength ? text[..MinTextLength] + "…" : text;
            throw new FormatException($"Invalid peer id '{shown}': expected the form 12D3KooW….");
        }

        // The lookup tables of both decoders cover only the characters below DEL.
        if (!text.All(char.IsAsciiLetterOrDigit))
        {
            throw new FormatException("Invalid peer id: expected only ASCII letters and digits.");
        }

        try
        {
            if (text.StartsWith("bafz", StringComparison.Ordinal))
            {
                var cid = Base32.Rfc4648.Decode(text.AsSpan(1).ToString().ToUpperInvariant());
                if (cid.Length > 2 && cid[0] == CidVersion1 && cid[1] == Libp2pKeyCodec)
                {
                    return FromBytes(cid.AsSpan(2));
                }

                throw new FormatException("Invalid peer id: expected a version 1 CID with the libp2p-key codec.");
            }

            var id = FromBytes(Base58.Bitcoin.Decode(text));
            id._text = text;
            Volatile.Write(ref recent, id);
            return id;
        }
        catch (ArgumentException e)
        {
            throw new FormatException($"Invalid peer id '{text}': {e.Message}", e);
        }
    }

    /// <summary>Parses a peer id like <see cref="Parse"/>, but returns false instead of throwing.</summary>
    public static bool TryParse(string? text, [NotNullWhen(true)] out PeerId? peerId)
    {
        try
        {
            peerId = text is null ? null : Parse(text);
        }
        catch (FormatException)
        {
            peerId = null;
        }

        return peerId is not null;
    }

    /// <inheritdoc/>
    public bool Equals(PeerId? other) => ReferenceEquals(this, other) || (other is not null && _bytes.AsSpan().SequenceEqual(other._bytes));

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as PeerId);

    /// <inheritdoc/>
    public override int GetHashCode() => (int)((MemoryMarshal.Read<ulong>(_bytes.AsSpan(8)) * HashFactor) >> 32);

    /// <inheritdoc/>
    public int CompareTo(PeerId? other) => other is null ? 1 : _bytes.AsSpan().SequenceCompareTo(other._bytes);

    /// <summary>Returns the base58btc form of the peer id.</summary>
    public override string ToString() => _text ??= Base58.Bitcoin.Encode(_bytes);

    /// <summary>Returns whether two peer ids have the same bytes.</summary>
    public static bool operator ==(PeerId? a, PeerId? b) => Equals(a, b);

    /// <summary>Returns whether two peer ids have different bytes.</summary>
    public static bool operator !=(PeerId? a, PeerId? b) => !Equals(a, b);

    /// <summary>Returns the id of a protobuf-encoded public key that is too long to be embedded.</summary>
    internal static PeerId FromHashedKey(ReadOnlySpan<byte> key) => new([Sha256Code, SHA256.HashSizeInBytes, .. SHA256.HashData(key)]);

    /// <summary>Returns whether this is the id of a protobuf-encoded public key.</summary>
    internal bool MatchesKey(ReadOnlySpan<byte> key) => _bytes.AsSpan(MultihashHeaderLength).SequenceEqual(IsHashed(_bytes) ? SHA256.HashData(key) : key);

    private static bool IsHashed(ReadOnlySpan<byte> multihash) => multihash is [Sha256Code, SHA256.HashSizeInBytes, .. { Length: SHA256.HashSizeInBytes }];
}
