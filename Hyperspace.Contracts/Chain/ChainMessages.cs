namespace Hyperspace.Contracts.Chain;

/// <summary>Commands for the actor that submits this peer's transactions to the configured chains.</summary>
public static class ChainCommands
{
    /// <summary>
    /// Sends a blockchain transaction and tracks it until it is final. Before the transaction is sent, the request is persisted under its intent ID. At most
    /// one transaction per intent ID can take effect. Fees are raised as needed, and the transaction is resent after a restart or a chain reorganization.
    /// Replies with <see cref="ChainIntentView"/> once the request is persisted, or with a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="IntentId">The intent ID, such as <c>close-0x…</c>, with 1 to 160 characters.</param>
    /// <param name="ChainId">The EIP-155 ID of a configured chain.</param>
    /// <param name="To">The contract address: <c>0x</c> followed by 40 hex digits.</param>
    /// <param name="Data">The call data: <c>0x</c> followed by hex digits.</param>
    public sealed record Submit(string IntentId, ulong ChainId, string To, string Data);

    /// <summary>
    /// Gets the state of a transaction, given the ID with which it was submitted (the intent ID). Replies with <see cref="ChainIntentView"/>, or with a
    /// NOT_FOUND <see cref="Refusal"/>.
    /// </summary>
    public sealed record Get(string IntentId);

    /// <summary>
    /// Waits until a submitted transaction is final, then sends the same reply as the <see cref="Get"/> command. If the timeout elapses first, replies with the
    /// current state.
    /// </summary>
    public sealed record Await(string IntentId, TimeSpan Timeout);
}

/// <summary>The status of a request to send a transaction.</summary>
public enum ChainIntentStatus
{
    /// <summary>
    /// The request is persisted, and the transaction has been sent or is about to be sent. This status never indicates a failure, no matter how long it lasts.
    /// </summary>
    Pending,

    /// <summary>The transaction succeeded and has the number of confirmations that the chain requires.</summary>
    Confirmed,

    /// <summary>The transaction reverted and has the required number of confirmations. The transaction had no effect and is not retried.</summary>
    Reverted,

    /// <summary>
    /// The transaction had no effect and is not retried. Either it reverted in simulation and was never sent, or another program using the same wallet took its
    /// nonce.
    /// </summary>
    Rejected,
}

/// <summary>The state of a transaction that this peer intends to execute.</summary>
/// <param name="IntentId">The intent ID.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Status">The status of the intent.</param>
/// <param name="TransactionHash">The hash (<c>0x…</c>) of the final or most recently sent transaction, or null if nothing has been sent.</param>
/// <param name="BlockNumber">The block that contains the transaction, or null until the transaction is final.</param>
/// <param name="GasUsed">The gas used, or null until the transaction is final.</param>
/// <param name="FeeWei">The gas fee in wei as a decimal string, or null until the transaction is final.</param>
/// <param name="Error">The reason that the transaction was reverted or rejected. For a pending transaction, the reason for the delay.</param>
public sealed record ChainIntentView(
    string IntentId,
    ulong ChainId,
    ChainIntentStatus Status,
    string? TransactionHash,
    ulong? BlockNumber,
    ulong? GasUsed,
    string? FeeWei,
    string? Error
);
