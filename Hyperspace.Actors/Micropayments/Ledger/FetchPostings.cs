using System.Text;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Creates ledger entries for this peer's payments to HTTP servers, by EIP-3009 authorization or Stripe token. As soon as an authorization can be sent, it is a
/// liability and an expense of its session. A completed payment credits the wallet or card account. If the authorization expires unused, the entry is reversed.
/// </summary>
internal static class FetchPostings
{
    /// <summary>Returns the posting for a new authorization, or null if its currency or payee is invalid.</summary>
    public static Posting? Of(FetchEvents.Authorized e)
    {
        if (!Currency.TryParse(e.Currency, out var currency) || e.Payee.Length == 0)
        {
            return null;
        }

        var book = new FetchBook(
            e.Wire == PaymentOffer.Stripe ? "stripe:" + Encoding.UTF8.GetString(e.Payee) : Account.AddressOf(e.ChainId, e.Payee),
            e.ChainId,
            Convert.ToHexStringLower(e.Token),
            currency.Value,
            e.Micro,
            e.SessionId,
            e.Resource
        );
        return new Posting(book, Entry.Of(e.Resource, Entry.Move(LineKind.Charged, currency.Value, e.Micro, SpentBy(book), Account.Peer(book.Payee))));
    }

    /// <summary>Returns the posting for a later event of an authorization, or null if the event is unexpected.</summary>
    public static Posting? Of(FetchBook book, object happened) =>
        happened switch
        {
            FetchEvents.Minted or FetchEvents.Refused => new Posting(book),
            FetchEvents.Paid => new Posting(null, Entry.Of(book.Resource, Move(book, LineKind.Settled, PaidFrom(book)))),
            FetchEvents.Unused => new Posting(null, Entry.Of(book.Resource, Move(book, LineKind.Charged, SpentBy(book)))),
            _ => null,
        };

    private static Account PaidFrom(FetchBook book) => book.Token.Length > 0 ? Account.Wallet(book.ChainId, Convert.FromHexString(book.Token)) : Account.Card;

    private static Account SpentBy(FetchBook book) => book.SessionId.Value.Length > 0 ? Account.Session(book.SessionId) : Account.Expense;

    private static IReadOnlyList<EntryLine> Move(FetchBook book, LineKind kind, Account credit) =>
        Entry.Move(kind, book.Currency, book.Micro, Account.Peer(book.Payee), credit);
}
