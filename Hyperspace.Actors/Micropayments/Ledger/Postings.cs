using System.Globalization;
using System.Numerics;
using Hyperspace.Actors.Micropayments.Bridge;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>The effect of a journal event on the ledger.</summary>
/// <param name="Book">The updated book of the event's entity, or null if no book is kept.</param>
/// <param name="Entry">The ledger entry, or null if the event moves no money.</param>
/// <param name="Closed">The book of a closed or replaced channel, which is stored separately from the entity's current book.</param>
internal sealed record Posting(Book? Book, Entry? Entry = null, PayerBook? Closed = null)
{
    /// <summary>The tool that was sold or bought, or null if there is none.</summary>
    public string? Tool { get; init; }

    /// <summary>The change in the number of calls that this peer has sold or bought. The value is negative for a refund.</summary>
    public int Calls { get; init; }

    /// <summary>The counterparty of the entry's expense, or null if the entry has no expense.</summary>
    public string? Seller { get; init; }

    /// <summary>The request that the entry pays for over a channel, or null if there is none.</summary>
    public PaidRequest? Paid { get; init; }

    /// <summary>The transaction that moved the entry's money, or null if there is none or its hash is unknown.</summary>
    public LedgerTransaction? Transaction { get; init; }

    /// <summary>Returns the posting with the transaction that moved its money. A null or empty hash leaves the posting unchanged.</summary>
    public Posting WithTransaction(ulong chainId, string? hash) =>
        string.IsNullOrEmpty(hash) ? this : this with { Transaction = new LedgerTransaction(chainId, hash) };
}

/// <summary>
/// Converts each event of the payments journal to a posting, which describes the event's effect on the ledger. If an event cannot be converted, the result is
/// null and the event is counted as skipped. This type does no I/O.
/// </summary>
internal static class Postings
{
    private static readonly Posting Empty = new((Book?)null);

    /// <summary>
    /// Returns the key of the ledger's state for the channel, payment or transaction that an event is about. The key is the persistence ID of the entity that
    /// wrote the event. If that entity manages several payments or transactions, a suffix tells them apart.
    /// </summary>
    public static string GetBookId(string persistenceId, object evt)
    {
        if (evt is ChainEvent intent)
        {
            return $"{persistenceId}/{intent.IntentId}";
        }

        if (evt is FetchEvent fetch)
        {
            return string.Create(CultureInfo.InvariantCulture, $"{persistenceId}/{fetch.Key}/{fetch.Number}");
        }

        if (ChargePostings.GetPaymentId(evt) is { } payment)
        {
            return $"{persistenceId}/{payment}";
        }

        if (evt is PayerChannelEvents.Refunded { EarlierChannelId: { } earlier })
        {
            return $"{persistenceId}/{earlier}";
        }

        if (evt is PayerChannelEvents.EarlierClosed closed)
        {
            return $"{persistenceId}/{closed.ChannelId}";
        }

        return persistenceId;
    }

    /// <summary>Returns the ledger changes for an event, or null if the event is inconsistent with the earlier events.</summary>
    /// <param name="persistenceId">The persistence ID of the entity that wrote the event.</param>
    /// <param name="book">The book that is stored under the key from <see cref="GetBookId"/>.</param>
    /// <param name="evt">The event to post.</param>
    /// <param name="refunded">The request that a refund to this peer refers to, or null if it is unknown.</param>
    public static Posting? FromEvent(string persistenceId, Book? book, object evt, PaidRequest? refunded = null) =>
        evt switch
        {
            PayeeChannelEvents.Opened e => PayeePostings.FromEvent(persistenceId, e),
            PayerChannelEvents.Proposed e => PayerPostings.FromEvent(book as PayerBook, e),
            ChainEvents.Submitted e => new Posting(new IntentBook(e.ChainId)),
            FetchEvents.Authorized e => FetchPostings.FromEvent(e),
            ChargeEvents.Accepted or ChargeEvents.Served => ChargePostings.FromEvent(book as ChargeBook, evt),

            // The two channels of a cross-chain transfer post its amounts.
            ITransferEvent => Empty,
            ChannelListEvents.PayerListed
            or ChannelListEvents.DepositReserved
            or ChannelListEvents.PayeeAdmitted
            or ChannelListEvents.PayeeReleased
            or ChannelListEvents.CreditLimitSet => Empty,
            ChannelListEvents.ExternalPaymentRecorded e => FromPayment(e),

            // The wait for a refund can outlast its channel.
            PayerChannelEvents.RefundAwaited or PayerChannelEvents.RefundDenied when book is null => Empty,

            // The channel list posts the payment of a debt.
            TokenTransfer e => e is { Status: TokenTransferStatus.Confirmed, Order.Creditor: null } ? FromTransfer(e) : Empty,
            ChargedPayerEvents.Listed or ChargedPayerEvents.Removed or LedgerEvents.RoundClosed or LedgerEvents.RoundPublished => Empty,
            _ => book switch
            {
                PayeeBook payee => PayeePostings.FromEvent(payee, evt),
                PayerBook payer => PayerPostings.FromEvent(payer, evt, refunded),
                IntentBook intent => FromEvent(intent, evt),
                ChargeBook charge => ChargePostings.FromEvent(charge, evt),
                FetchBook fetch => FetchPostings.FromEvent(fetch, evt),
                _ => null,
            },
        };

    private static Posting FromPayment(ChannelListEvents.ExternalPaymentRecorded e)
    {
        var funds = e.OnChain switch
        {
            null => Account.Cash,
            { Payout: { } payout } => Account.Address(e.OnChain.ChainId, Hex.Parse(payout)),
            _ => Account.Wallet(e.OnChain.ChainId, Hex.Parse(e.OnChain.Token)),
        };
        var micro = e.IsReceived ? e.Amount.MicroUnits : -(Int128)e.Amount.MicroUnits;
        var lines = Entry.Transfer(LineKind.Settled, e.Amount.Currency, micro, funds, Account.Peer(e.Counterparty));
        var posting = new Posting(null, Entry.Create(e.Memo ?? e.Reference ?? (e.IsReceived ? "received" : "paid"), lines));
        return e.OnChain is { } payment ? posting.WithTransaction(payment.ChainId, payment.TransactionHash) : posting;
    }

    private static Posting FromTransfer(TokenTransfer e)
    {
        var recipient = Account.Address(e.Order.ChainId, Hex.Parse(e.Order.To));
        var wallet = Account.Wallet(e.Order.ChainId, Hex.Parse(e.Token));
        var entry = Entry.Create($"transfer {e.Order.Id}", Entry.Transfer(LineKind.Sent, e.Currency, e.Order.AmountMicro, recipient, wallet));
        return new Posting(null, entry).WithTransaction(e.Order.ChainId, e.TransactionHash);
    }

    /// <summary>
    /// Returns the ledger changes for an event about an on-chain transaction. Only the transaction fee is recorded here, and the fee applies even if the
    /// transaction reverted. The transferred amount is recorded separately, based on the events of the actor that submitted the transaction.
    /// </summary>
    private static Posting? FromEvent(IntentBook intent, object evt) =>
        evt switch
        {
            ChainEvents.Signed => new Posting(intent),
            ChainEvents.Executed e when e.FeeWei <= (BigInteger)Int128.MaxValue => new Posting(
                null,
                Entry.Create(e.IntentId, Entry.Transfer(LineKind.Fee, Entry.Wei, (Int128)e.FeeWei, Account.Gas(intent.ChainId), Account.Wallet(intent.ChainId)))
            ).WithTransaction(intent.ChainId, Hex.Encode(e.Hash.Span)),
            ChainEvents.Rejected => Empty,
            _ => null,
        };
}
