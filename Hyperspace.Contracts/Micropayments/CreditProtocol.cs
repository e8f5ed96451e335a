using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>
/// Commands for the credit that this peer extends without an escrow. The channel list handles these commands, so the credit reported to payers matches the
/// credit that is enforced.
/// </summary>
public static class CreditCommands
{
    /// <summary>Gets a counterparty's remaining credit. Replies with <see cref="PeerCredits"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="Counterparty">The peer ID of the counterparty.</param>
    public sealed record Get(string Counterparty);

    /// <summary>Gets the credit figures that may be disclosed to a payer, for one currency. Replies with <see cref="AvailableCredit"/>.</summary>
    public sealed record GetAvailable(string PayerPeerId, Currency Currency);

    /// <summary>Sets and persists a counterparty's credit limit. Existing deposits are not affected. Replies like <see cref="Get"/>.</summary>
    /// <param name="Counterparty">The peer ID of the counterparty.</param>
    /// <param name="Currency">The currency of the limit.</param>
    /// <param name="Limit">The new limit, or null to use this peer's default limit.</param>
    public sealed record SetLimit(string Counterparty, Currency Currency, Amount? Limit);

    /// <summary>Persists a payment made to or from a counterparty outside a channel, which reduces the payer's debt. Replies like <see cref="Get"/>.</summary>
    /// <param name="Counterparty">The peer ID of the counterparty.</param>
    /// <param name="Amount">The amount of the payment.</param>
    /// <param name="IsReceived">Whether this peer received the payment. If false, this peer made the payment.</param>
    /// <param name="Reference">
    /// A unique reference, like that of a bank transfer. Payments with the same reference are counted once. If null, every command is counted.
    /// </param>
    /// <param name="Memo">A description of the payment, with at most 256 characters.</param>
    public sealed record RecordPayment(string Counterparty, Amount Amount, bool IsReceived, string? Reference = null, string? Memo = null);
}

/// <summary>A payer's credit limit and available credit, in micro-units.</summary>
/// <param name="LimitMicro">The maximum net amount that the payer may owe.</param>
/// <param name="AvailableMicro">The credit that is not yet allocated to a channel deposit.</param>
public sealed record AvailableCredit(ulong LimitMicro, ulong AvailableMicro);

/// <summary>The mutual credit with a counterparty in one currency.</summary>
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

/// <summary>The mutual credit with a counterparty, with one entry per currency.</summary>
public sealed record PeerCredits(IReadOnlyList<CreditView> Credits);
