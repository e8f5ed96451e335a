using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>
/// Commands that read and change credit limits. A credit limit is how much another peer may owe this peer without funds in escrow. The actor that handles these
/// commands also enforces the limits, so its replies always show the limits that are in effect.
/// </summary>
public static class CreditCommands
{
    /// <summary>Gets a counterparty's remaining credit. Replies with <see cref="PeerCredits"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="Counterparty">The peer ID of the counterparty.</param>
    public sealed record Get(string Counterparty);

    /// <summary>Lists the peers that this peer may owe. Replies with <see cref="Counterparties"/>.</summary>
    public sealed record ListCreditors;

    /// <summary>
    /// Gets a payer's credit limit and available credit in one currency. These figures may be disclosed to the payer. Replies with
    /// <see cref="AvailableCredit"/>.
    /// </summary>
    public sealed record GetAvailable(string PayerPeerId, Currency Currency);

    /// <summary>
    /// Sets and persists a counterparty's credit limit. Existing deposits are not affected. The reply is the same as for the <see cref="Get"/> command.
    /// </summary>
    /// <param name="Counterparty">The peer ID of the counterparty.</param>
    /// <param name="Currency">The currency of the limit.</param>
    /// <param name="Limit">The new limit, or null to use this peer's default limit.</param>
    public sealed record SetLimit(string Counterparty, Currency Currency, Amount? Limit);

    /// <summary>
    /// Records a payment that this peer made or received outside a channel. The payment is persisted and reduces the payer's debt. The reply is the same as for
    /// the <see cref="Get"/> command.
    /// </summary>
    /// <param name="Counterparty">The peer ID of the counterparty.</param>
    /// <param name="Amount">The amount of the payment.</param>
    /// <param name="IsReceived">Whether this peer received the payment. If false, this peer made the payment.</param>
    /// <param name="Reference">
    /// A unique reference, like that of a bank transfer. Payments with the same reference are counted once. If null, every command is counted.
    /// </param>
    /// <param name="Memo">A description of the payment, with at most 256 characters.</param>
    /// <param name="OnChain">The verified token transfer, or null if the owner recorded the payment manually.</param>
    public sealed record RecordPayment(
        string Counterparty,
        Amount Amount,
        bool IsReceived,
        string? Reference = null,
        string? Memo = null,
        OnChainPayment? OnChain = null
    );
}

/// <summary>The IDs of some counterparties, in ordinal order.</summary>
public sealed record Counterparties(IReadOnlyList<string> PeerIds);

/// <summary>The token transfer that paid a debt. Addresses and hashes are <c>0x</c> followed by hex digits.</summary>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Token">The token's address.</param>
/// <param name="TransactionHash">The hash of the transaction.</param>
/// <param name="Payout">This peer's payout address if it received the tokens, or null if the wallet sent or received them.</param>
public sealed record OnChainPayment(ulong ChainId, string Token, string TransactionHash, string? Payout = null);

/// <summary>A payer's credit limit and available credit, in micro-units.</summary>
/// <param name="LimitMicro">The maximum net amount that the payer may owe.</param>
/// <param name="AvailableMicro">The credit that is not yet allocated to a channel deposit.</param>
public sealed record AvailableCredit(ulong LimitMicro, ulong AvailableMicro);

/// <summary>The credit limit and debts between this peer and one counterparty, in one currency.</summary>
/// <param name="Counterparty">The peer ID of the counterparty.</param>
/// <param name="Limit">The maximum net amount that the counterparty may owe.</param>
/// <param name="Used">The counterparty's net debt to this peer, or zero if this peer is the net debtor.</param>
/// <param name="Remaining">The counterparty's remaining credit. If this peer is the net debtor, the value exceeds the limit by that debt.</param>
/// <param name="Promised">The part of <paramref name="Remaining"/> that is allocated to deposits of the counterparty's open channels.</param>
/// <param name="Position">The net position: positive if the counterparty owes this peer, negative if this peer owes the counterparty.</param>
public sealed record CreditView(
    string Counterparty,
    LedgerAmount Limit,
    LedgerAmount Used,
    LedgerAmount Remaining,
    LedgerAmount Promised,
    LedgerAmount Position
);

/// <summary>The credit limits and debts between this peer and one counterparty, with one entry per currency.</summary>
public sealed record PeerCredits(IReadOnlyList<CreditView> Credits);
