using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Provides the escrow contracts of the configured chains.</summary>
internal interface IEscrows
{
    /// <summary>The configured escrows, preferred first. The list can change at run time, and includes unverified escrows.</summary>
    IReadOnlyList<IEscrow> All { get; }

    /// <summary>
    /// Returns the escrow with the chain, address, domain and token of a channel, or null if it is not configured. Funds go only to a configured escrow,
    /// regardless of the other peer's terms.
    /// </summary>
    IEscrow? Find(ChannelTerms terms);
}

/// <summary>
/// An escrow contract on one chain. Every operation is idempotent: calling it again with the same arguments, even after a crash, has no second effect. An
/// operation returns when it is final or after about a minute. Repeat an operation for as long as its result is pending.
/// </summary>
internal interface IEscrow
{
    /// <summary>The configuration of the escrow's chain.</summary>
    ChainOptions Chain { get; }

    /// <summary>The EIP-712 domain of the escrow's vouchers.</summary>
    ChannelDomain Domain { get; }

    /// <summary>The 20-byte contract address.</summary>
    ReadOnlyMemory<byte> Address { get; }

    /// <summary>
    /// Checks that the contract exists and reports the expected EIP-712 domain. Returns null on success, CHANNEL_REFUSED if the contract is missing or
    /// different, and PEER_UNREACHABLE if the chain cannot be queried. The result is cached.
    /// </summary>
    Task<Refusal?> VerifyAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Reads a channel's confirmed state, which is null if the channel never held funds. Returns PEER_UNREACHABLE if the chain cannot be queried or the
    /// node is behind. The batch escrow differs in three ways: refunds and withdrawals lower the deposit, channels are never finalized, and the state is
    /// null after a full withdrawal.
    /// </summary>
    Task<(EscrowChannel? State, Refusal? Refusal)> ReadAsync(EscrowTarget channel, CancellationToken cancellationToken);

    /// <summary>Raises a channel's deposit with tokens from this peer's wallet, and opens the channel if the current deposit is 0.</summary>
    /// <param name="channel">The channel.</param>
    /// <param name="depositMicro">The current deposit.</param>
    /// <param name="newDepositMicro">The deposit after the operation.</param>
    /// <param name="validBefore">
    /// The expiry of the signed token authorization, in Unix seconds. Persist this value before calling. Once the authorization is sent, the deposit stays
    /// pending until it is executed or the block time passes this value.
    /// </param>
    Task<EscrowResult> DepositAsync(EscrowTarget channel, ulong depositMicro, ulong newDepositMicro, ulong validBefore);

    /// <summary>Claims earnings from one or more channels, and pays them out, in as few transactions as the contract allows.</summary>
    Task<EscrowResult> ClaimAsync(IReadOnlyList<EscrowClaim> claims);

    /// <summary>Claims and pays out a channel's final amount, and refunds the rest of the deposit to the payer. Only the payee can close a channel.</summary>
    /// <param name="claim">The final claim.</param>
    /// <param name="attempt">The attempt number, starting at 1. Increase it to retry after a failure.</param>
    Task<EscrowResult> CloseAsync(EscrowClaim claim, int attempt);

    /// <summary>Starts the withdrawal delay for a channel's unclaimed funds. The payer's wallet sends this transaction, so it needs gas.</summary>
    /// <param name="channel">The channel.</param>
    /// <param name="attempt">The attempt number, starting at 1. Increase it to retry after a failure.</param>
    Task<EscrowResult> StartWithdrawalAsync(EscrowTarget channel, int attempt);

    /// <summary>Returns the unclaimed funds to the payer after the withdrawal delay. The payer's wallet sends this transaction, so it needs gas.</summary>
    /// <param name="channel">The channel.</param>
    /// <param name="attempt">The attempt number, starting at 1. Increase it to retry after a failure.</param>
    Task<EscrowResult> FinishWithdrawalAsync(EscrowTarget channel, int attempt);
}

/// <summary>The channel that an escrow operation applies to.</summary>
/// <param name="Id">The channel ID. It cannot be computed from the terms of an MPP session, whose salt is unknown.</param>
/// <param name="Terms">The channel's terms.</param>
/// <param name="CounterpartyPeerId">The peer on the other side of the channel, which may relay a transaction. Null for an HTTP client.</param>
internal sealed record EscrowTarget(ChannelId Id, ChannelTerms Terms, string? CounterpartyPeerId = null)
{
    /// <summary>Creates the target for a channel whose terms are complete and well-formed.</summary>
    public static EscrowTarget FromTerms(ChannelTerms terms, string? counterpartyPeerId = null) =>
        new(ChannelIds.ToId(ChannelIds.Compute(terms)), terms, counterpartyPeerId);
}

/// <summary>A claim on a channel's deposit.</summary>
/// <param name="Channel">The channel.</param>
/// <param name="Voucher">The payer's voucher. Its signature can be empty if nothing new is claimed.</param>
/// <param name="TotalMicro">The cumulative amount to claim, at most the voucher's amount. Only the batch domain can claim less.</param>
internal sealed record EscrowClaim(EscrowTarget Channel, Voucher Voucher, ulong TotalMicro)
{
    /// <summary>The attempt number for <see cref="IEscrow.ClaimAsync"/>, starting at 1. Increase it to retry after a failure.</summary>
    public int Attempt { get; init; } = 1;

    /// <summary>The unclaimed amount that <see cref="IEscrow.CloseAsync"/> leaves in the channel. Only the batch domain supports a partial refund.</summary>
    public ulong RemainingMicro { get; init; }
}

/// <summary>The result of an escrow operation.</summary>
/// <param name="Refusal">Null if the operation is final. CHANNEL_REFUSED if it failed and can never take effect. PAYMENT_PENDING otherwise.</param>
/// <param name="TransactionHash">The hash (<c>0x…</c>) of the transaction that performed the operation, if known.</param>
internal sealed record EscrowResult(Refusal? Refusal, string? TransactionHash = null)
{
    /// <summary>The result for each channel of a claim, or null if this result applies to all channels.</summary>
    public IReadOnlyDictionary<ChannelId, EscrowResult>? ByChannel { get; init; }

    /// <summary>Whether the operation failed permanently and had no effect.</summary>
    public bool IsFailed => Refusal?.Code == ErrorCodes.ChannelRefused;

    /// <summary>Creates the result of an operation that must be repeated.</summary>
    public static EscrowResult Pending(string message) => new(new Refusal(ErrorCodes.PaymentPending, message));

    /// <summary>Creates the result of an operation that failed permanently.</summary>
    public static EscrowResult Failed(string message) => new(new Refusal(ErrorCodes.ChannelRefused, message));
}
