namespace Hyperspace.Contracts.Micropayments;

/// <summary>Commands for the actor that sends tokens from this peer's wallet.</summary>
public static class TokenTransferCommands
{
    /// <summary>
    /// Transfers a chain's token to an address, at most once per ID. The transfer is persisted first and continues after a restart. Replies with
    /// <see cref="TokenTransferView"/> when the transfer is final or <see cref="Wait"/> has passed. A repeated command returns the same transfer. Replies with
    /// a <see cref="Refusal"/> if the transfer cannot start, for example with PAYMENT_INSUFFICIENT if the wallet has too few tokens, or no gas and no
    /// facilitator. Except after TIMEOUT and JOURNAL_FAILED, a refused command has no effect and leaves its ID unused.
    /// </summary>
    /// <param name="Id">The caller's ID for the transfer, with 1 to 128 characters. To retry a failed transfer, use a new ID.</param>
    /// <param name="ChainId">The EIP-155 ID of a configured chain.</param>
    /// <param name="To">The recipient: <c>0x</c> followed by 40 hex digits.</param>
    /// <param name="AmountMicro">The amount, in micro-units.</param>
    /// <param name="Memo">The description of the ledger entry.</param>
    public sealed record Send(string Id, ulong ChainId, string To, ulong AmountMicro, string Memo)
    {
        /// <summary>The maximum time to wait for the result. The transfer continues afterwards.</summary>
        public TimeSpan Wait { get; init; }
    }
}

/// <summary>The status of a token transfer.</summary>
public enum TokenTransferStatus
{
    /// <summary>The transfer can still take effect. This status never indicates a failure, no matter how long it lasts.</summary>
    Pending,

    /// <summary>The tokens were transferred, and the transaction has the required number of confirmations.</summary>
    Confirmed,

    /// <summary>No tokens were transferred, and the transfer can never take effect.</summary>
    Failed,
}

/// <summary>The state of a token transfer.</summary>
/// <param name="Id">The transfer ID.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="To">The recipient's address, with an EIP-55 checksum.</param>
/// <param name="Amount">The amount.</param>
/// <param name="Status">The status of the transfer.</param>
/// <param name="TransactionHash">The hash (<c>0x…</c>) of the transaction that executed the transfer, or null if it is not confirmed.</param>
/// <param name="Error">The reason that the transfer failed. For a pending transfer, the reason for the delay.</param>
public sealed record TokenTransferView(
    string Id,
    ulong ChainId,
    string To,
    Money.Amount Amount,
    TokenTransferStatus Status,
    string? TransactionHash,
    string? Error
);
