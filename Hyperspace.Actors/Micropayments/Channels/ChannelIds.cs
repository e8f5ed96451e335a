using System.Buffers.Binary;
using System.Text;
using Hyperspace.Actors.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Computes and converts channel IDs. An ID is keccak256(abi.encode(payer, payee, token, salt, authorizedSigner, escrow, chainId)), as defined by
/// draft-evm-session.
/// </summary>
internal static class ChannelIds
{
    /// <summary>The length of a channel ID, in bytes.</summary>
    public const int Size = 32;

    // The rest of the salt is a hash, long enough that finding one salt that matches two channel keys is infeasible.
    private const int SaltRandomSize = 12;

    /// <summary>Computes the ID of the channel with the specified terms. Validate the terms with <see cref="AreWellFormed"/> first.</summary>
    public static byte[] Compute(ChannelTerms terms)
    {
        var id = new byte[Size];
        Write(terms, id);
        return id;
    }

    /// <summary>Computes a channel ID like <see cref="Compute"/> and writes it to a 32-byte buffer.</summary>
    public static void Write(ChannelTerms terms, Span<byte> id)
    {
        Span<byte> encoded = stackalloc byte[7 * 32];
        encoded.Clear();
        WriteAddress(terms.Payer.Span, encoded);
        WriteAddress(terms.Payee.Span, encoded[32..]);
        WriteAddress(terms.Token.Span, encoded[64..]);
        terms.Salt.Span.CopyTo(encoded[96..]);
        WriteAddress(terms.AuthorizedSigner.Span, encoded[128..]);
        WriteAddress(terms.Escrow.Span, encoded[160..]);
        BinaryPrimitives.WriteUInt64BigEndian(encoded[216..], terms.ChainId);
        Keccak256.Hash(encoded, id);
    }

    /// <summary>
    /// Creates the salt for a new channel. The salt includes a hash of the payee's peer ID and the currency, so that the payer can recognize a channel that is
    /// missing from its journal. The channel ID is not enough for this, because it identifies the parties only by wallet address, and several peers can share a
    /// wallet.
    /// </summary>
    /// <param name="key">The payee and currency of the channel.</param>
    /// <param name="random">At least 12 random bytes. Only the first 12 are used.</param>
    public static byte[] CreateSalt(ChannelKey key, ReadOnlySpan<byte> random)
    {
        var start = random[..SaltRandomSize];
        return
        [
            .. start,
            .. Keccak256.Hash([.. start, .. Encoding.UTF8.GetBytes(new ChannelKey(key.PayeePeerId, key.Currency).ToString())]).AsSpan(0, Size - SaltRandomSize),
        ];
    }

    /// <summary>
    /// Returns whether <see cref="CreateSalt"/> created a channel's salt for the specified payee and currency. The channel's terms must be well-formed.
    /// </summary>
    public static bool IsSaltForKey(ChannelKey key, ChannelTerms terms) => terms.Salt.Span.SequenceEqual(CreateSalt(key, terms.Salt.Span));

    /// <summary>Returns whether each address in the terms is 20 bytes, the salt is 32 bytes, and the EIP-712 domain is a known one.</summary>
    public static bool AreWellFormed(ChannelTerms terms) =>
        terms.Salt.Length == 32
        && Enum.IsDefined((ChannelDomain)terms.Domain)
        && ((Google.Protobuf.ByteString[])[terms.Payer, terms.Payee, terms.Token, terms.AuthorizedSigner, terms.Escrow]).All(a =>
            a.Length == Secp256k1.AddressSize
        );

    /// <summary>Converts 32 bytes to a channel ID.</summary>
    public static ChannelId ToId(ReadOnlySpan<byte> id) => new(Hex.Encode(id));

    /// <summary>Converts a channel ID to its 32 bytes.</summary>
    public static byte[] ToBytes(ChannelId id) => Convert.FromHexString(id.Value.AsSpan(2));

    /// <summary>Returns whether a string is a valid channel ID: <c>0x</c> followed by 64 lowercase hex digits.</summary>
    public static bool IsValidId(string id) =>
        id.Length == 2 + (2 * Size) && id.StartsWith("0x", StringComparison.Ordinal) && !id.AsSpan(2).ContainsAnyExcept("0123456789abcdef");

    /// <summary>Returns the ID of a payer that is identified only by its on-chain address: <c>eip155:{chainId}:{0x…}</c>, in lowercase.</summary>
    public static PayerId GetPayerId(ulong chainId, ReadOnlySpan<byte> address) => new($"eip155:{chainId}:{Hex.Encode(address)}");

    /// <summary>
    /// Returns the address that must sign a channel's vouchers: the authorized signer, or the payer if the authorized signer is the zero address.
    /// </summary>
    public static ReadOnlySpan<byte> GetSigner(ChannelTerms terms) =>
        terms.AuthorizedSigner.Span.ContainsAnyExcept((byte)0) ? terms.AuthorizedSigner.Span : terms.Payer.Span;

    private static void WriteAddress(ReadOnlySpan<byte> address, Span<byte> word) => address.CopyTo(word[12..]);
}
