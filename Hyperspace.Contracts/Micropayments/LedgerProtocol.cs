using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>
/// A ledger amount, which is positive for a debit and negative for a credit. The value is a string because totals and gas fees can exceed the range of
/// <see cref="Amount"/>.
/// </summary>
/// <param name="Units">A signed decimal integer. The unit is wei if the currency is <c>WEI</c>, and micro-units otherwise.</param>
/// <param name="Currency">The currency code.</param>
public sealed record LedgerAmount(string Units, string Currency);

/// <summary>Commands for the double-entry ledger. Each reply reflects all events that were in the payments journal when the command arrived.</summary>
public static class LedgerCommands
{
    /// <summary>
    /// Starts the ledger's background work. This work consists of reading new events from the payments journal, ending settlement periods (rounds), and
    /// receiving other peers' settlement statements. No reply is sent.
    /// </summary>
    public sealed record Start;

    /// <summary>Gets account balances, sorted by account name. Replies with <see cref="LedgerBalances"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="Prefix">The account name prefix to filter by, such as <c>peer:</c>, or null for all accounts.</param>
    /// <param name="After">The account after which to continue, or null to start at the first account.</param>
    /// <param name="Limit">The maximum number of accounts to return, from 1 to 1000.</param>
    public sealed record GetBalances(string? Prefix, string? After, int Limit);

    /// <summary>Gets the statement of an account, oldest line first. Replies with <see cref="LedgerStatement"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="Account">The account name.</param>
    /// <param name="Currency">The currency to filter by, or null for all currencies.</param>
    /// <param name="After">The cursor after which to continue, or 0 to start at the first line.</param>
    /// <param name="Limit">The maximum number of lines to return, from 1 to 1000.</param>
    /// <param name="Latest">Whether to return the last page instead of the first.</param>
    public sealed record GetStatement(string Account, string? Currency, long After, int Limit, bool Latest = false);

    /// <summary>
    /// Gets the lines of all accounts, oldest first. Replies with <see cref="LedgerLines"/>, or with a CONFLICT <see cref="Refusal"/> if the line at the cursor
    /// has been compacted.
    /// </summary>
    /// <param name="After">The cursor after which to continue, or 0 to start at the first line.</param>
    /// <param name="Limit">The maximum number of lines to return, from 1 to 1000.</param>
    public sealed record GetLines(long After, int Limit);

    /// <summary>
    /// Recomputes the whole ledger from the journal and compares it with the stored ledger. Replies with <see cref="LedgerAudit"/> or a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="Account">The account to report on, or null for all accounts.</param>
    public sealed record Audit(string? Account);

    /// <summary>
    /// Ends the current settlement period (round) immediately. Replies with <see cref="SettlementView"/>, or with a CONFLICT <see cref="Refusal"/> if the round
    /// is empty or already closed.
    /// </summary>
    public sealed record CloseRound;

    /// <summary>
    /// Gets the settlement statements that this peer issued or received, most recent period first. Replies with <see cref="LedgerSettlements"/> or a
    /// <see cref="Refusal"/>.
    /// </summary>
    /// <param name="Round">The round to return, or null for the most recent rounds.</param>
    /// <param name="PeerId">
    /// The peer whose settlements to fetch from the index peers that store them. If null, only settlements that counterparties failed to deliver are
    /// fetched.
    /// </param>
    public sealed record GetSettlements(string? Round, string? PeerId = null);

    /// <summary>Gets this peer's income or spending. Replies with <see cref="LedgerIncome"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="By">The field to group by.</param>
    /// <param name="Since">The first UTC day to include, or null to include all days.</param>
    /// <param name="Limit">The maximum number of totals to return, from 1 to 1000.</param>
    /// <param name="TokenId">The provider token whose income to include, or null to include all income.</param>
    /// <param name="Until">The last UTC day to include, or null to include all days.</param>
    /// <param name="IsSpending">Whether to return the whole peer's spending instead of income.</param>
    public sealed record GetIncome(
        IncomeBy By,
        DateTimeOffset? Since,
        int Limit,
        string? TokenId = null,
        DateTimeOffset? Until = null,
        bool IsSpending = false
    );
}

/// <summary>The field by which income or spending is grouped.</summary>
public enum IncomeBy
{
    /// <summary>Groups by the tool that was sold or bought.</summary>
    Tool,

    /// <summary>Groups income by payer.</summary>
    Buyer,

    /// <summary>Groups by UTC day.</summary>
    Day,

    /// <summary>Groups spending by payee.</summary>
    Seller,

    /// <summary>Groups spending by the session that paid.</summary>
    Session,
}

/// <summary>The total income or spending of one group, net of refunds. Spending has no paid, owed or claimable part.</summary>
/// <param name="Name">The tool, buyer, seller, session or date (such as 2026-12-31). Null for amounts without a tool or session.</param>
/// <param name="Amount">The amount earned or spent.</param>
/// <param name="Calls">The number of calls that were not fully refunded.</param>
/// <param name="Paid">The part of the amount that was received as money, on chain or as a recorded external payment.</param>
/// <param name="Owed">The part of the amount that has not been received and is not held in an escrow.</param>
/// <param name="Claimable">The part of the amount that an escrow holds until this peer claims it.</param>
public sealed record IncomeSum(
    string? Name,
    LedgerAmount Amount,
    long Calls,
    LedgerAmount? Paid = null,
    LedgerAmount? Owed = null,
    LedgerAmount? Claimable = null
);

/// <summary>This peer's income or spending, in groups.</summary>
/// <param name="Sums">The totals, largest first. Daily totals are sorted newest first.</param>
public sealed record LedgerIncome(IReadOnlyList<IncomeSum> Sums);

/// <summary>The balance of an account in one currency.</summary>
/// <param name="Account">The account name.</param>
/// <param name="Balance">The total debits minus the total credits.</param>
/// <param name="Debits">The sum of all debits to the account.</param>
/// <param name="Credits">The sum of all credits to the account.</param>
public sealed record LedgerBalance(string Account, LedgerAmount Balance, LedgerAmount Debits, LedgerAmount Credits);

/// <summary>A page of account balances.</summary>
/// <param name="Balances">The balances, sorted by account and then by currency.</param>
/// <param name="Next">The account after which the next page starts, or null if this is the last page.</param>
public sealed record LedgerBalances(IReadOnlyList<LedgerBalance> Balances, string? Next);

/// <summary>A line of an account statement.</summary>
/// <param name="Cursor">The position of the line among all ledger lines.</param>
/// <param name="EntryId">The ID of the journal event, in the form <c>{persistenceId}#{sequenceNr}</c>.</param>
/// <param name="Time">The time at which the event was persisted.</param>
/// <param name="Kind">The kind of transaction, such as <c>earned</c>.</param>
/// <param name="Memo">A description of the transaction.</param>
/// <param name="Amount">The amount: positive for a debit, negative for a credit.</param>
/// <param name="Balance">The account balance after this line.</param>
/// <param name="Account">The account name.</param>
/// <param name="Transaction">The transaction that moved the money, or null if there is none or its hash is unknown.</param>
public sealed record LedgerLine(
    long Cursor,
    string EntryId,
    DateTimeOffset Time,
    string Kind,
    string Memo,
    LedgerAmount Amount,
    LedgerAmount Balance,
    string Account,
    LedgerTransaction? Transaction
);

/// <summary>The blockchain transaction that a ledger entry records.</summary>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Hash">The transaction hash: <c>0x</c> followed by 64 hex digits.</param>
public sealed record LedgerTransaction(ulong ChainId, string Hash);

/// <summary>A page of an account statement.</summary>
/// <param name="Account">The account name.</param>
/// <param name="Lines">The statement lines, oldest first.</param>
/// <param name="Next">The cursor after which the next page starts, or 0 if this is the last page.</param>
public sealed record LedgerStatement(string Account, IReadOnlyList<LedgerLine> Lines, long Next);

/// <summary>A page of the lines of all accounts.</summary>
/// <param name="Lines">The lines, oldest first.</param>
/// <param name="Next">The cursor after which the next page starts, or 0 if this is the last page.</param>
/// <param name="Compacted">Whether the ledger's oldest entries have been replaced with totals.</param>
public sealed record LedgerLines(IReadOnlyList<LedgerLine> Lines, long Next, bool Compacted);

/// <summary>The number of journal events of one type that the ledger skipped, because this software version does not recognize the type.</summary>
/// <param name="Manifest">The event type (the manifest in the journal).</param>
/// <param name="Count">The number of skipped events.</param>
public sealed record SkippedEvents(string Manifest, long Count);

/// <summary>The result of a ledger audit.</summary>
/// <param name="Ok">Whether the audit found no differences and skipped no events.</param>
/// <param name="Events">The number of journal events read.</param>
/// <param name="Entries">The number of ledger entries derived from the events.</param>
/// <param name="Channels">The number of channels whose state was compared with the ledger.</param>
/// <param name="Busy">The number of channels that were not compared because they processed a payment during the audit.</param>
/// <param name="Skipped">The journal events that this version does not recognize.</param>
/// <param name="Differences">Up to 100 differences, one sentence each.</param>
public sealed record LedgerAudit(
    bool Ok,
    long Events,
    long Entries,
    int Channels,
    int Busy,
    IReadOnlyList<SkippedEvents> Skipped,
    IReadOnlyList<string> Differences
);

/// <summary>One line of a settlement statement: the net debt between the peer that issued the statement and one other peer.</summary>
/// <param name="Counterparty">The peer ID of the counterparty.</param>
/// <param name="Net">The net amount for this round: positive if the counterparty owes it, negative if the counterparty is owed it.</param>
/// <param name="Position">The cumulative net amount over all rounds up to and including this round.</param>
public sealed record SettlementLineView(string Counterparty, LedgerAmount Net, LedgerAmount Position);

/// <summary>A peer's statement of its net debts with other peers for one settlement period (round).</summary>
/// <param name="PeerId">The ID of the peer that issued the settlement.</param>
/// <param name="Round">The round ID, which is the start of the round's period in UTC, such as <c>20261123T075000Z</c>.</param>
/// <param name="Lines">The settlement lines, one per counterparty and currency.</param>
/// <param name="Published">Whether the settlement has been published to the network. Always true for settlements from other peers.</param>
public sealed record SettlementView(string PeerId, string Round, IReadOnlyList<SettlementLineView> Lines, bool Published)
{
    /// <summary>Whether the settlement is an excerpt that contains only the lines about this peer.</summary>
    public bool IsExcerpt { get; init; }
}

/// <summary>A comparison of the net debts that two peers report with each other for one settlement period (round).</summary>
/// <param name="Round">The round ID.</param>
/// <param name="Peer">The ID of the first peer.</param>
/// <param name="Counterparty">The ID of the second peer.</param>
/// <param name="Net">The net amount that the counterparty owes for the round, as reported by the first peer.</param>
/// <param name="CounterNet">
/// The corresponding net amount reported by the counterparty, or null if it published no line for the first peer in this round.
/// </param>
/// <param name="Agree">Whether the two net amounts sum to zero.</param>
/// <param name="PositionsAgree">
/// Whether the two cumulative positions after the round sum to zero. Positions agree even if the peers assigned an earlier payment near a round boundary to
/// different rounds.
/// </param>
public sealed record SettlementPair(
    string Round,
    string Peer,
    string Counterparty,
    LedgerAmount Net,
    LedgerAmount? CounterNet,
    bool Agree,
    bool PositionsAgree
);

/// <summary>The net debt statements issued by this peer and by other peers.</summary>
/// <param name="Local">This peer's settlements, newest first.</param>
/// <param name="Received">The verified settlements from other peers, newest first. These settlements do not affect any balance.</param>
/// <param name="Pairs">A comparison for each pair of peers that list each other as counterparties.</param>
public sealed record LedgerSettlements(IReadOnlyList<SettlementView> Local, IReadOnlyList<SettlementView> Received, IReadOnlyList<SettlementPair> Pairs);
