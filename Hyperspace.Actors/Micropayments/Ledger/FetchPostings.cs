using System.Text;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Creates ledger entries for this peer's payments to HTTP servers. These payments use an EIP-3009 authorization or a Stripe token. As soon as an authorization
/// is ready to send, it is recorded as a debt to the server and as an expense of the session. When the payment completes, the amount is deducted from the
/// wallet account or the card account. If the authorization expires unused, the entry is reversed.
/// </summary>
internal static class FetchPostings
{
    /// <summary>Returns the ledger changes for a new payment authorization, or null if its currency or payee is invalid.</summary>
    public static Posting? FromEvent(FetchEvents.Authorized e)
    {
        if (!Currency.TryParse(e.Currency, out var currency) || e.Payee.Length == 0)
        {
            return null;
        }

        var payee = e.Wire == PaymentOffer.Stripe ? "stripe:" + Encoding.UTF8.GetString(e.Payee) : Account.FormatAccountId(e.ChainId, e.Payee);
        var book = new FetchBook(payee, e.ChainId, Convert.ToHexStringLower(e.Token), currency.Value, e.Micro, e.SessionId, e.Resource);
        var lines = Entry.Transfer(LineKind.Charged, currency.Value, e.Micro, GetExpenseAccount(book), Account.Peer(book.Payee));
        return new Posting(book, Entry.Create(e.Resource, lines))
        {
            Seller = payee,
            Tool = e.Resource,
            Calls = 1,
        };
    }

    /// <summary>Returns the ledger changes for an event about an existing payment authorization, or null if the event is unexpected.</summary>
    public static Posting? FromEvent(FetchBook book, object evt) =>
        evt switch
        {
            FetchEvents.Minted or FetchEvents.Refused => new Posting(book),
            FetchEvents.Paid e => Close(book, LineKind.Settled, GetFundingAccount(book)).WithTransaction(book.ChainId, GetHash(book, e)),
            FetchEvents.Unused => Close(book, LineKind.Charged, GetExpenseAccount(book)) with { Seller = book.Payee, Tool = book.Resource, Calls = -1 },
            _ => null,
        };

    // The server chooses the reference, which need not be a hash.
    private static string? GetHash(FetchBook book, FetchEvents.Paid paid) =>
        book.Token.Length > 0 && Hex.TryParse(paid.Reference ?? "", out var hash) && hash.Length == Keccak256.Size ? Hex.Encode(hash) : null;

    private static Account GetFundingAccount(FetchBook book) =>
        book.Token.Length > 0 ? Account.Wallet(book.ChainId, Convert.FromHexString(book.Token)) : Account.Card;

    private static Account GetExpenseAccount(FetchBook book) => book.SessionId.Value.Length > 0 ? Account.Session(book.SessionId) : Account.Expense;

    private static Posting Close(FetchBook book, LineKind kind, Account credit)
    {
        var lines = Entry.Transfer(kind, book.Currency, book.Micro, Account.Peer(book.Payee), credit);
        return new Posting(null, Entry.Create(book.Resource, lines));
    }
}
