using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>Commands for the actor that sends tokens from this peer's wallet.</summary>
public static class TokenTransferCommands
{
    /// <summary>
    /// Starts a transfer, at most once per ID. Replies with <see cref="TokenTransferView"/> once the transfer is persisted. A repeated command returns the same
    /// transfer. Replies with a <see cref="Refusal"/> if the transfer cannot start.
    /// </summary>
    /// <param name="Order">The transfer to make.</param>
    /// <param name="Approval">The wallet key's signature of the order (<c>0x…</c>). It exempts the transfer from the daily limit.</param>
    public sealed record Send(TransferOrder Order, string Approval);

    /// <summary>
    /// Forwards earnings or pays a session's debt, like <see cref="Send"/> but without an approval. An API method must apply the daily limit. The refusal
    /// ALREADY_SERVED means that a transfer with this ID was already executed on chain but is no longer in the journal.
    /// </summary>
    public sealed record Forward(TransferOrder Order);

    /// <summary>Lists the retained transfers, or only the transfer with an ID. Replies with <see cref="TokenTransferList"/>.</summary>
    public sealed record List(string? Id = null);

    /// <summary>
    /// Gets this peer's net debts to one peer, or to all peers, and asks each creditor how it can be paid. Also retries unfinished
    /// transfers immediately. Replies with <see cref="DebtList"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record GetDebts(string? Creditor = null);
}

/// <summary>The owner's instruction to transfer a chain's token.</summary>
/// <param name="Id">The ID of the transfer. To retry a failed transfer, use a new ID.</param>
/// <param name="ChainId">The EIP-155 ID of a configured chain.</param>
/// <param name="To">The recipient's address, with an EIP-55 checksum.</param>
/// <param name="AmountMicro">The amount, in micro-units.</param>
/// <param name="Creditor">The ID of the peer to which the transfer pays a debt, or null for a plain transfer.</param>
public sealed record TransferOrder(string Id, ulong ChainId, string To, ulong AmountMicro, string? Creditor = null);

/// <summary>The status of a token transfer. The numeric values are persisted.</summary>
public enum TokenTransferStatus
{
    /// <summary>The transfer can still take effect. This status never indicates a failure, no matter how long it lasts.</summary>
    Pending = 0,

    /// <summary>The tokens were transferred, and the transaction has the required number of confirmations.</summary>
    Confirmed = 1,

    /// <summary>No tokens were transferred, and the transfer can never take effect.</summary>
    Failed = 2,

    /// <summary>The transfer is confirmed, and the creditor has recorded it.</summary>
    Acknowledged = 3,
}

/// <summary>The state of a token transfer.</summary>
/// <param name="Order">The instruction that started the transfer.</param>
/// <param name="Amount">The amount.</param>
/// <param name="Status">The status of the transfer.</param>
/// <param name="TransactionHash">The hash (<c>0x…</c>) of the transaction that executed the transfer, or null if it is not confirmed.</param>
/// <param name="Error">The reason that the transfer failed or is delayed.</param>
public sealed record TokenTransferView(TransferOrder Order, Amount Amount, TokenTransferStatus Status, string? TransactionHash, string? Error);

/// <summary>Token transfers, oldest first.</summary>
public sealed record TokenTransferList(IReadOnlyList<TokenTransferView> Transfers);

/// <summary>This peer's net debt to another peer, in one currency.</summary>
/// <param name="Creditor">The creditor's peer ID.</param>
/// <param name="Owed">The net debt according to this peer.</param>
/// <param name="Payable">
/// The amount that can be paid: the lower of this peer's and the creditor's figures for the debt. Zero if the debt cannot be paid now.
/// </param>
/// <param name="ChainId">The EIP-155 ID of the chain on which the debt can be paid, or null if there is a problem.</param>
/// <param name="To">The creditor's address with an EIP-55 checksum, or null if there is a problem.</param>
/// <param name="Problem">The reason that the debt cannot be paid now.</param>
public sealed record DebtView(string Creditor, Amount Owed, Amount Payable, ulong? ChainId, string? To, string? Problem);

/// <summary>This peer's net debts.</summary>
public sealed record DebtList(IReadOnlyList<DebtView> Debts);
