using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>
/// Starts a token transfer for 'hyperspace wallet send' or 'hyperspace ledger settle'. The transfer is exempt from the daily limit, so it requires a
/// signature from the wallet key in addition to the API token. Without that signature, the call fails with OPERATION_DENIED.
/// </summary>
/// <param name="Id">The ID of the transfer. A repeated call returns the same transfer.</param>
/// <param name="ChainId">The EIP-155 ID of a configured chain, as a decimal string.</param>
/// <param name="To">The recipient's address.</param>
/// <param name="Amount">The amount, in the chain's currency.</param>
/// <param name="Approval">The wallet key's signature of the other parameters. No API method creates this signature.</param>
/// <param name="Creditor">The ID of the peer to which the transfer pays a debt.</param>
[Method("wallet.send", Allow.Owner, ResultText.Trusted)]
public sealed record WalletSend(
    [MaxLength(128)] string Id,
    [MaxLength(20)] string ChainId,
    [MaxLength(42)] string To,
    decimal Amount,
    [MaxLength(132)] string Approval,
    [MaxLength(240)] string? Creditor = null
) : IRequest<WalletTransfer>;

/// <summary>Lists the last 1,000 transfers and debt payments from the wallet, oldest first.</summary>
/// <param name="Id">Returns only the transfer with this ID.</param>
[Method("wallet.transfers", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record WalletTransfers([MaxLength(128)] string? Id = null) : IRequest<IReadOnlyList<WalletTransfer>>;

/// <summary>
/// Returns this peer's net debts. Queries each creditor for its payment address and for the amount owed according to its own ledger. No payment is made.
/// </summary>
/// <param name="Peer">The creditor's peer ID. If omitted, all creditors are included.</param>
[Method("ledger.debts", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record LedgerDebts([MaxLength(240)] string? Peer = null) : IRequest<IReadOnlyList<Debt>>;

/// <summary>A token transfer from the peer's wallet.</summary>
/// <param name="Id">The ID of the transfer.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="To">The recipient's address.</param>
/// <param name="Amount">The amount.</param>
/// <param name="Currency">The currency of the amount.</param>
/// <param name="Creditor">The peer to which the transfer pays a debt, or null for a plain transfer.</param>
/// <param name="Status">
/// The status: "pending" (can still take effect), "failed" (no tokens moved), "confirmed", or "acknowledged" (the creditor has also recorded the transfer).
/// </param>
/// <param name="TransactionHash">The hash of the transaction, or null until the transfer is confirmed.</param>
/// <param name="Error">The reason that the transfer failed or is delayed.</param>
public sealed record WalletTransfer(
    string Id,
    ulong ChainId,
    string To,
    decimal Amount,
    string Currency,
    string? Creditor,
    string Status,
    string? TransactionHash,
    string? Error
);

/// <summary>This peer's net debt to another peer, in one currency.</summary>
/// <param name="Creditor">The creditor's peer ID.</param>
/// <param name="Currency">The currency of the amounts.</param>
/// <param name="Owed">The net debt according to this peer.</param>
/// <param name="Payable">The lower of the amounts that this peer and the creditor report as owed, or zero if there is a problem.</param>
/// <param name="ChainId">The EIP-155 ID of the chain on which the debt can be paid, or null if there is a problem.</param>
/// <param name="To">The creditor's payout address or wallet, or null if there is a problem.</param>
/// <param name="Problem">The reason that the debt cannot be paid now.</param>
public sealed record Debt(string Creditor, string Currency, decimal Owed, decimal Payable, ulong? ChainId, string? To, string? Problem);
