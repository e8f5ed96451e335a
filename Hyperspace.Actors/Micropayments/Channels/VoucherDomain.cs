using System.Buffers.Binary;
using System.Collections.Concurrent;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The EIP-712 domain of a channel's vouchers: <c>{name, version "1", chainId, verifyingContract}</c>. The signed struct is <c>Voucher(bytes32
/// channelId,uint128 cumulativeAmount)</c>, as defined by draft-evm-session. In the <see cref="Batch"/> domain, the amount is named
/// <c>maxClaimableAmount</c>.
/// </summary>
/// <param name="name">The domain name: <see cref="Native"/>, <see cref="TempoStream"/> or <see cref="Batch"/>.</param>
/// <param name="chainId">The EIP-155 chain ID.</param>
/// <param name="escrow">The 20-byte address of the escrow contract that holds the deposit.</param>
internal sealed class VoucherDomain(string name, ulong chainId, ReadOnlySpan<byte> escrow)
{
    /// <summary>The EIP-712 domain name that the draft-evm-session specification defines.</summary>
    public const string Native = "EVM Payment Channel";

    /// <summary>The EIP-712 domain name that the mppx library uses in its <c>sessionLegacy</c> payment method.</summary>
    public const string TempoStream = "Tempo Stream Channel";

    /// <summary>The EIP-712 domain name of the x402 <c>batch-settlement</c> escrow.</summary>
    public const string Batch = "x402 Batch Settlement";

    private const int Word = 32;

    // Payers choose the escrow address, so the cache must be bounded.
    private const int MaxCachedDomains = 256;
    private static readonly byte[] TypeHash = Keccak256.Hash("Voucher(bytes32 channelId,uint128 cumulativeAmount)"u8);
    private static readonly byte[] BatchTypeHash = Keccak256.Hash("Voucher(bytes32 channelId,uint128 maxClaimableAmount)"u8);
    private static readonly ConcurrentDictionary<Key, VoucherDomain> Cache = new();

    private readonly byte[] _separator = new TypedDataDomain(name, "1", chainId, escrow.ToArray()).ComputeSeparator();
    private readonly byte[] _typeHash = name == Batch ? BatchTypeHash : TypeHash;

    /// <summary>The 32-byte domain separator.</summary>
    public ReadOnlySpan<byte> Separator => _separator;

    /// <summary>Returns the EIP-712 signing domain for a channel's vouchers.</summary>
    public static VoucherDomain FromTerms(ChannelTerms terms)
    {
        var name = GetName((ChannelDomain)terms.Domain);
        var escrow = terms.Escrow.Span;
        var key = new Key(name, terms.ChainId, BinaryPrimitives.ReadUInt128BigEndian(escrow), BinaryPrimitives.ReadUInt32BigEndian(escrow[16..]));
        if (Cache.TryGetValue(key, out var cached))
        {
            return cached;
        }

        var domain = new VoucherDomain(name, terms.ChainId, escrow);
        if (Cache.Count < MaxCachedDomains)
        {
            Cache.TryAdd(key, domain);
        }

        return domain;
    }

    /// <summary>Computes the 32-byte digest that the payer signs for a voucher. The cumulative amount is in the token's units.</summary>
    public byte[] ComputeDigest(ReadOnlySpan<byte> channelId, UInt128 cumulative)
    {
        var digest = new byte[Keccak256.Size];
        WriteDigest(channelId, cumulative, digest);
        return digest;
    }

    /// <summary>Computes a voucher digest like <see cref="ComputeDigest"/> and writes it to a 32-byte buffer.</summary>
    public void WriteDigest(ReadOnlySpan<byte> channelId, UInt128 cumulative, Span<byte> digest)
    {
        Span<byte> encoded = stackalloc byte[3 * Word];
        encoded.Clear();
        _typeHash.CopyTo(encoded);
        channelId.CopyTo(encoded[Word..(2 * Word)]);
        BinaryPrimitives.WriteUInt128BigEndian(encoded[((3 * Word) - 16)..], cumulative);
        Eip712.WriteDigest(_separator, encoded, digest);
    }

    /// <summary>Returns the EIP-712 name of a domain.</summary>
    public static string GetName(ChannelDomain domain) =>
        domain switch
        {
            ChannelDomain.Native => Native,
            ChannelDomain.Legacy => TempoStream,
            ChannelDomain.Batch => Batch,
            _ => throw new ArgumentOutOfRangeException(
                nameof(domain),
                domain,
                "Invalid EIP-712 domain for a payment channel: expected native, legacy or batch."
            ),
        };

    private readonly record struct Key(string Name, ulong ChainId, UInt128 EscrowHigh, uint EscrowLow);
}
