using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>
/// Lists the balances of ledger accounts. Debits are positive and credits are negative. The balances of all accounts in a currency sum to zero.
/// </summary>
/// <param name="Prefix">
/// Returns only accounts whose names start with this prefix, such as "peer:", "channel:", "session:", "escrow:", "wallet:", "gas:", "cash", "income" or
/// "expense".
/// </param>
/// <param name="After">The account after which to continue. Pass the next field of the previous page.</param>
/// <param name="Limit">The maximum number of accounts to return.</param>
[Method("ledger.balances", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record LedgerBalances([MaxLength(240)] string? Prefix = null, [MaxLength(240)] string? After = null, [Range(1, 1000)] int Limit = 100)
    : IRequest<AccountBalances>;

/// <summary>Returns the statement of a ledger account, oldest line first, with a running balance.</summary>
/// <param name="Account">The account name, such as peer:12D3KooW…, channel:0x…, session:ses_… or income.</param>
/// <param name="Currency">Returns only lines in this currency.</param>
/// <param name="After">The cursor after which to continue. Pass the next field of the previous page.</param>
/// <param name="Limit">The maximum number of lines to return.</param>
/// <param name="Latest">Whether to return the last page instead of the first.</param>
[Method("ledger.statement", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record LedgerStatement(
    [MaxLength(240)] string Account,
    [MaxLength(32)] string? Currency = null,
    [MaxLength(32)] string? After = null,
    [Range(1, 1000)] int Limit = 100,
    bool Latest = false
) : IRequest<AccountStatement>;

/// <summary>Lists the lines of all ledger accounts, oldest first. Fails with CONFLICT if the line at the cursor has been compacted in the meantime.</summary>
/// <param name="After">The cursor after which to continue. Pass the next field of the previous page.</param>
/// <param name="Limit">The maximum number of lines to return.</param>
[Method("ledger.lines", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record LedgerLines([MaxLength(32)] string? After = null, [Range(1, 1000)] int Limit = 1000) : IRequest<LedgerLinePage>;

/// <summary>
/// Audits the ledger by recomputing it from the payments journal. Verifies every entry, every balance and every closed settlement round. Also checks that the
/// balances in each currency sum to zero, and that the ledger agrees with the state of each payment channel.
/// </summary>
/// <param name="Account">Audits only the lines and balance of this account.</param>
[Method("ledger.audit", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record LedgerAudit([MaxLength(240)] string? Account = null) : IRequest<Audit>;

/// <summary>
/// Lists the settlements that this peer issued or received. A settlement is a peer's statement of its net debts with other peers for one period (round). The
/// result also shows whether the two sides of each debt report the same amount.
/// </summary>
/// <param name="Round">Returns only this round, such as 20261123T075000Z. If omitted, the most recent rounds are returned.</param>
/// <param name="PeerId">
/// The ID of a peer whose settlements to fetch from the network. The received settlements are then limited to those by or about that peer.
/// </param>
[Method("ledger.settlements", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record LedgerSettlements([MaxLength(32)] string? Round = null, [MaxLength(128)] string? PeerId = null) : IRequest<Settlements>;

/// <summary>
/// Ends the current settlement period (round) immediately, and publishes this peer's statement of its net debts for that period. Rounds also end automatically
/// on a schedule. No money moves.
/// </summary>
[Method("ledger.closeRound", Allow.Owner, ResultText.Trusted)]
public sealed record LedgerCloseRound : IRequest<Settlement>;

/// <summary>
/// Returns how much more another peer may owe this peer on credit, per currency. Debts in the opposite direction are deducted from the amount owed. Both peers
/// see the same figures.
/// </summary>
/// <param name="Peer">The ID of the other peer.</param>
[Method("ledger.credit", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record LedgerCredit([MaxLength(240)] string Peer) : IRequest<IReadOnlyList<Credit>>;

/// <summary>
/// Sets another peer's credit limit, which is how much that peer may owe without backing the debt with funds in escrow. The deposits of existing channels are
/// not affected.
/// </summary>
/// <param name="Peer">The ID of the other peer.</param>
/// <param name="Limit">
/// The maximum net amount that the other peer may owe. If omitted, the default limit (--max-credit) applies. A stranger is also bound by the daily allowance
/// for all strangers (--stranger-credit).
/// </param>
/// <param name="Currency">The currency of the limit.</param>
[Method("ledger.limit", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record LedgerLimit([MaxLength(240)] string Peer, decimal? Limit = null, [CurrencyCode] string Currency = "USDC")
    : IRequest<IReadOnlyList<Credit>>;

/// <summary>Records a payment that this peer received outside a payment channel. The payment reduces the payer's debt to this peer.</summary>
/// <param name="Peer">The ID of the peer that paid.</param>
/// <param name="Amount">The amount received.</param>
/// <param name="Currency">The currency of the amount.</param>
/// <param name="Reference">A unique reference for the payment. Payments with the same reference are counted only once.</param>
/// <param name="Memo">A description of the payment.</param>
[Method("ledger.received", Allow.Owner, ResultText.Trusted)]
public sealed record LedgerReceived(
    [MaxLength(240)] string Peer,
    decimal Amount,
    [CurrencyCode] string Currency = "USDC",
    [MaxLength(128), IdempotencyKey] string? Reference = null,
    [MaxLength(256)] string? Memo = null
) : IRequest<IReadOnlyList<Credit>>;

/// <summary>Records a payment that this peer made outside a payment channel. The payment reduces this peer's debt.</summary>
/// <param name="Peer">The ID of the peer that was paid.</param>
/// <param name="Amount">The amount paid.</param>
/// <param name="Currency">The currency of the amount.</param>
/// <param name="Reference">A unique reference for the payment. Payments with the same reference are counted only once.</param>
/// <param name="Memo">A description of the payment.</param>
[Method("ledger.paid", Allow.Owner, ResultText.Trusted)]
public sealed record LedgerPaid(
    [MaxLength(240)] string Peer,
    decimal Amount,
    [CurrencyCode] string Currency = "USDC",
    [MaxLength(128), IdempotencyKey] string? Reference = null,
    [MaxLength(256)] string? Memo = null
) : IRequest<IReadOnlyList<Credit>>;

/// <summary>
/// Returns this peer's income or spending for a period, net of refunds. A refund counts on the day that it was made. A provider token receives only the
/// income of its own offers, and no spending.
/// </summary>
/// <param name="By">The field to group by. Only income has a buyer, and only spending has a seller and a session. Days are in UTC.</param>
/// <param name="Since">Starts the period with the UTC day of this timestamp. If omitted, the period has no start.</param>
/// <param name="Limit">The maximum number of groups to return. The largest totals come first, or the most recent days when grouping by day.</param>
/// <param name="Until">Ends the period with the UTC day of this timestamp, which is included. If omitted, the period has no end.</param>
/// <param name="Spending">Whether to report spending instead of income.</param>
[Method("ledger.income", Allow.Provider | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record LedgerIncome(
    [AllowedValues("tool", "buyer", "seller", "session", "day")] string By = "tool",
    DateTimeOffset? Since = null,
    [Range(1, 1000)] int Limit = 100,
    DateTimeOffset? Until = null,
    bool Spending = false
) : IRequest<IReadOnlyList<Income>>
{
    // Spending includes the purchases of all tenants.
    Allow? IRequest.Restriction => Spending ? Allow.Dashboard : null;
}

/// <summary>The total income or spending for one tool, buyer, seller, session or day.</summary>
/// <param name="Name">
/// The tool, buyer, seller, session or date (such as 2026-12-31). The tool of a paid fetch is its URL. Null for amounts without a known tool or session. The
/// session "expired" combines those that are older than --ledger-retention.
/// </param>
/// <param name="Currency">The currency of the amount.</param>
/// <param name="Amount">The amount earned or spent, net of refunds.</param>
/// <param name="Calls">The number of paid calls, less those that were fully refunded.</param>
/// <param name="Paid">The part of the income that was received as money: settled on chain, or recorded with ledger.received. Null for spending.</param>
/// <param name="Owed">The part of the income that is neither received nor held in escrow, such as payments on credit. Null for spending.</param>
/// <param name="Claimable">The part of the income that an escrow holds until this peer claims it. Null for spending.</param>
public sealed record Income(string? Name, string Currency, ExactNumber Amount, long Calls, ExactNumber? Paid, ExactNumber? Owed, ExactNumber? Claimable);

/// <summary>
/// Returns today's spending, and how much of the daily quotas strangers have used. The limits are start options, and no method can change them.
/// </summary>
[Method("ledger.today", Allow.Agent | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record LedgerToday : IRequest<DailyUsage>;

/// <summary>The usage of this peer's daily limits on the current UTC day. Amounts are in USDC.</summary>
/// <param name="Spent">The amount that this peer has paid over all interfaces, net of refunds. Includes payments whose outcome is not known yet.</param>
/// <param name="DailyLimit">The maximum amount that this peer pays per day (--daily-limit).</param>
/// <param name="StrangerCreditUsed">The amount that strangers have paid this peer on credit, net of refunds.</param>
/// <param name="StrangerCredit">The credit per day for all strangers together (--stranger-credit).</param>
/// <param name="StrangerCallsUsed">The number of free calls that strangers have made.</param>
/// <param name="StrangerCalls">The number of free calls per day for all strangers together (--stranger-calls).</param>
/// <param name="ResetsAt">The time at which the usage resets, which is the next midnight UTC.</param>
public sealed record DailyUsage(
    decimal Spent,
    decimal DailyLimit,
    decimal StrangerCreditUsed,
    decimal StrangerCredit,
    long StrangerCallsUsed,
    long StrangerCalls,
    DateTimeOffset ResetsAt
);

/// <summary>A page of account balances.</summary>
/// <param name="Balances">The balances, sorted by account and then by currency.</param>
/// <param name="Next">The value of the after parameter for the next page, or null if this is the last page.</param>
public sealed record AccountBalances(IReadOnlyList<AccountBalance> Balances, string? Next);

/// <summary>The balance of an account in one currency.</summary>
/// <param name="Account">The account name.</param>
/// <param name="Currency">The currency of the amounts.</param>
/// <param name="Balance">The total debits minus the total credits.</param>
/// <param name="Debits">The sum of all debits to the account.</param>
/// <param name="Credits">The sum of all credits to the account.</param>
public sealed record AccountBalance(string Account, string Currency, ExactNumber Balance, ExactNumber Debits, ExactNumber Credits);

/// <summary>A page of an account statement.</summary>
/// <param name="Account">The account name.</param>
/// <param name="Lines">The statement lines, oldest first.</param>
/// <param name="Next">The value of the after parameter for the next page, or null if this is the last page.</param>
public sealed record AccountStatement(string Account, IReadOnlyList<StatementLine> Lines, string? Next);

/// <summary>A page of the lines of all ledger accounts.</summary>
/// <param name="Lines">The lines, oldest first. The lines of one entry can span two pages.</param>
/// <param name="Next">The value of the after parameter for the next page, or null if this is the last page.</param>
/// <param name="Compacted">Whether the oldest entries have been replaced with totals (--ledger-retention). Balances still include those entries.</param>
public sealed record LedgerLinePage(IReadOnlyList<StatementLine> Lines, string? Next, bool Compacted);

/// <summary>A line of an account statement.</summary>
/// <param name="Cursor">The position of the line among all ledger lines.</param>
/// <param name="EntryId">The ID of the journal event that produced the line.</param>
/// <param name="Time">The time at which the event was written to the journal.</param>
/// <param name="Kind">The kind of transaction, such as "earned".</param>
/// <param name="Memo">A description of the transaction.</param>
/// <param name="Amount">The amount: positive for a debit, negative for a credit.</param>
/// <param name="Balance">The account balance after this line.</param>
/// <param name="Currency">The currency of the amount and the balance.</param>
/// <param name="Account">The account name.</param>
/// <param name="ChainId">The EIP-155 ID of the transaction's chain, or null if transactionHash is null.</param>
/// <param name="TransactionHash">The hash of the transaction that moved the money, or null if there is none or its hash is unknown.</param>
public sealed record StatementLine(
    string Cursor,
    string EntryId,
    DateTimeOffset Time,
    string Kind,
    string Memo,
    ExactNumber Amount,
    ExactNumber Balance,
    string Currency,
    string Account,
    ulong? ChainId,
    string? TransactionHash
);

/// <summary>The result of a ledger audit.</summary>
/// <param name="Ok">Whether the audit found no differences and skipped no events.</param>
/// <param name="Events">The number of journal events read.</param>
/// <param name="Entries">The number of ledger entries derived from the events.</param>
/// <param name="Channels">The number of channels whose state was compared with the ledger.</param>
/// <param name="Busy">The number of channels that were not compared because they processed a payment during the audit.</param>
/// <param name="Skipped">The journal events that were skipped because this version does not recognize them.</param>
/// <param name="Differences">The differences found, one sentence each.</param>
public sealed record Audit(bool Ok, long Events, long Entries, int Channels, int Busy, IReadOnlyList<SkippedEvents> Skipped, IReadOnlyList<string> Differences);

/// <summary>The number of journal events of one type that were skipped because this software version does not recognize the type.</summary>
/// <param name="Manifest">The event type (the manifest in the journal).</param>
/// <param name="Count">The number of skipped events.</param>
public sealed record SkippedEvents(string Manifest, long Count);

/// <summary>The net debt statements issued by this peer and by other peers.</summary>
/// <param name="Own">This peer's settlements, newest first.</param>
/// <param name="Heard">The settlements received from other peers, newest first. These settlements do not affect any balance.</param>
/// <param name="Pairs">A comparison for each pair of peers that list each other as counterparties.</param>
public sealed record Settlements(IReadOnlyList<Settlement> Own, IReadOnlyList<Settlement> Heard, IReadOnlyList<SettlementPair> Pairs);

/// <summary>A peer's statement of its net debts with other peers for one settlement period (round).</summary>
/// <param name="PeerId">The ID of the peer that issued the settlement.</param>
/// <param name="Round">The round ID, which is the start of the round's period in UTC, such as 20261123T075000Z.</param>
/// <param name="Published">Whether the settlement has been published to the network.</param>
/// <param name="Lines">The settlement lines, one per counterparty and currency.</param>
public sealed record Settlement(string PeerId, string Round, bool Published, IReadOnlyList<SettlementLine> Lines);

/// <summary>One line of a settlement statement. It gives the net debt between the statement's author and one counterparty.</summary>
/// <param name="Counterparty">The peer ID of the counterparty.</param>
/// <param name="Currency">The currency of the amounts.</param>
/// <param name="Net">The net amount for this round: positive if the counterparty owes it, negative if the counterparty is owed it.</param>
/// <param name="Position">The cumulative net amount over all rounds up to and including this round.</param>
public sealed record SettlementLine(string Counterparty, string Currency, ExactNumber Net, ExactNumber Position);

/// <summary>A comparison of two peers' statements of the debt between them, for one settlement period (round).</summary>
/// <param name="Round">The round ID.</param>
/// <param name="PeerId">The ID of the first peer.</param>
/// <param name="Counterparty">The ID of the second peer.</param>
/// <param name="Currency">The currency of the amounts.</param>
/// <param name="Net">The net amount that the counterparty owes for the round, as reported by the first peer.</param>
/// <param name="CounterNet">The corresponding net amount reported by the counterparty, or null if it reported none.</param>
/// <param name="Agree">Whether net and counterNet sum to zero.</param>
/// <param name="PositionsAgree">Whether the two peers' cumulative positions after the round sum to zero.</param>
public sealed record SettlementPair(
    string Round,
    string PeerId,
    string Counterparty,
    string Currency,
    ExactNumber Net,
    ExactNumber? CounterNet,
    bool Agree,
    bool PositionsAgree
);

/// <summary>The credit that this peer extends to a counterparty in one currency.</summary>
/// <param name="Counterparty">The peer ID of the counterparty.</param>
/// <param name="Currency">The currency of the amounts.</param>
/// <param name="Limit">The maximum net amount that the counterparty may owe.</param>
/// <param name="Used">The credit in use: the counterparty's debt to this peer, minus this peer's debt to the counterparty. Never negative.</param>
/// <param name="Left">
/// The counterparty's remaining credit. For a stranger, this is capped by the remainder of today's shared allowance for all strangers.
/// </param>
/// <param name="Promised">The part of the remaining credit that is allocated to deposits of the counterparty's open channels.</param>
/// <param name="Position">The net position: positive if the counterparty owes this peer, negative if this peer owes the counterparty.</param>
public sealed record Credit(
    string Counterparty,
    string Currency,
    ExactNumber Limit,
    ExactNumber Used,
    ExactNumber Left,
    ExactNumber Promised,
    ExactNumber Position
);
