using System.Numerics;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>The chains that this peer is configured for. By default there are none, and all balances exist only in the local ledger.</summary>
internal interface IChains
{
    /// <summary>All configured chains, with the preferred chain first.</summary>
    IReadOnlyList<ChainOptions> All { get; }

    /// <summary>Returns a reader for a chain, or null if the chain is not configured.</summary>
    IChainReader? Find(ulong chainId);
}

/// <summary>Reads a chain's state, by default at its latest block. Methods throw <see cref="IOException"/> if the chain cannot be queried.</summary>
internal interface IChainReader
{
    /// <summary>The chain's configuration.</summary>
    ChainOptions Options { get; }

    /// <summary>Returns an address's token balance, in token units.</summary>
    Task<BigInteger> GetTokenBalanceAsync(ReadOnlyMemory<byte> owner, CancellationToken cancellationToken);

    /// <summary>Returns whether an EIP-3009 authorization has been used or canceled.</summary>
    Task<bool> IsAuthorizationUsedAsync(ReadOnlyMemory<byte> authorizer, ReadOnlyMemory<byte> nonce, CancellationToken cancellationToken);

    /// <summary>Returns whether a confirmed block shows an EIP-3009 authorization as unused at or after its expiry, which is in Unix seconds.</summary>
    Task<bool> HasExpiredUnusedAsync(ReadOnlyMemory<byte> authorizer, ReadOnlyMemory<byte> nonce, ulong validBefore, CancellationToken cancellationToken);

    /// <summary>Returns a channel's state in this project's escrow contract at the newest confirmed block, or null if the channel was never opened.</summary>
    Task<EscrowChannel?> GetChannelAsync(ReadOnlyMemory<byte> escrow, ReadOnlyMemory<byte> channelId, CancellationToken cancellationToken);

    /// <summary>
    /// Checks that a contract reports an escrow's EIP-712 domain with the specified name. Returns null on success, or a message that describes the
    /// mismatch.
    /// </summary>
    Task<string?> CheckEscrowAsync(ReadOnlyMemory<byte> escrow, string domainName, CancellationToken cancellationToken);
}

/// <summary>A channel's state in the escrow contract. Addresses are 20 bytes, and amounts are in token units.</summary>
/// <param name="Payer">The address that funded the channel and receives the remainder.</param>
/// <param name="Payee">The address that can claim funds.</param>
/// <param name="Token">The address of the deposited token.</param>
/// <param name="AuthorizedSigner">The address that signs vouchers, or the zero address if the payer signs them.</param>
/// <param name="Deposit">The total deposit, including top-ups.</param>
/// <param name="Settled">The part of the deposit that has been paid to the payee.</param>
/// <param name="CloseRequestedAt">The time of the payer's close request, in Unix seconds, or 0 if there is none.</param>
/// <param name="Finalized">Whether the channel is closed and empty. The record is permanent, so the channel ID cannot be reused.</param>
internal sealed record EscrowChannel(
    ReadOnlyMemory<byte> Payer,
    ReadOnlyMemory<byte> Payee,
    ReadOnlyMemory<byte> Token,
    ReadOnlyMemory<byte> AuthorizedSigner,
    UInt128 Deposit,
    UInt128 Settled,
    ulong CloseRequestedAt,
    bool Finalized
)
{
    /// <summary>The time from which the payer can withdraw, in Unix seconds, or 0 if the payer has not requested a close.</summary>
    public ulong WithdrawableAt { get; init; }

    /// <summary>The number of refunds so far. Only the batch domain counts them.</summary>
    public ulong RefundNonce { get; init; }

    /// <summary>The total that was claimed across the receiver's channels but not yet transferred to the receiver. Batch domain only.</summary>
    public UInt128 AwaitingPayout { get; init; }

    /// <summary>The number of the block at which the state was read.</summary>
    public ulong BlockNumber { get; init; }

    /// <summary>The timestamp of the block at which the state was read, in Unix seconds. Compare deadlines with this value, not with the local clock.</summary>
    public ulong BlockTime { get; init; }
}
