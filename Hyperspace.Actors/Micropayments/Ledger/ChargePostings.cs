using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Creates ledger entries for the payments that this peer receives over HTTP as signed authorizations. An accepted authorization is recorded as income, and
/// as a debt that the payer owes. On-chain settlement moves the amount to the wallet account. If settlement fails, the debt remains. If the tool that was paid
/// for fails, the entry is reversed.
/// </summary>
internal static class ChargePostings
{
    /// <summary>Returns the ID of the payment that an event refers to, or null if the event is not about an incoming HTTP payment.</summary>
    public static string? GetPaymentId(object evt) =>
        evt switch
        {
            ChargeEvents.Accepted e => e.Authorization.PaymentId,
            ChargeEvents.Served e => e.PaymentId,
            ChargeEvents.Refunded e => e.PaymentId,
            ChargeEvents.Submitted e => e.PaymentId,
            ChargeEvents.Broadcast e => e.PaymentId,
            ChargeEvents.Settled e => e.PaymentId,
            ChargeEvents.Failed e => e.PaymentId,
            ChargeEvents.Retried e => e.PaymentId,
            _ => null,
        };

    /// <summary>
    /// Returns the ledger changes for an event, or null if the event is inconsistent with the payment's recorded state. An event that marks the call as served
    /// is always accepted, even if the payment is already settled.
    /// </summary>
    public static Posting? FromEvent(ChargeBook? book, object evt) =>
        (book, evt) switch
        {
            (_, ChargeEvents.Accepted e) => PostAccepted(e),
            (not null, ChargeEvents.Served { UnusedMicro: > 0 } e) => new Posting(
                book with
                {
                    Micro = book.Micro - e.UnusedMicro,
                },
                Entry.Create(
                    "unused part of the maximum",
                    Entry.Transfer(LineKind.Charged, book.Currency, e.UnusedMicro, Account.Income, Account.Peer(book.Payer.Value))
                )
            )
            {
                Tool = book.Tool,
            },
            (_, ChargeEvents.Served) => new Posting(book),
            (not null, ChargeEvents.Submitted or ChargeEvents.Broadcast or ChargeEvents.Failed or ChargeEvents.Retried) => new Posting(book),
            (not null, ChargeEvents.Refunded e) => new Posting(
                null,
                Entry.Create(e.Reason, Entry.Transfer(LineKind.Charged, book.Currency, book.Micro, Account.Income, Account.Peer(book.Payer.Value)))
            )
            {
                Tool = book.Tool,
                Calls = -1,
            },
            (not null, ChargeEvents.Settled e) => new Posting(
                null,
                Entry.Create(
                    e.TransactionHash,
                    Entry.Transfer(
                        LineKind.Settled,
                        book.Currency,
                        book.Micro,
                        book.Receiver is { } receiver
                            ? Account.Address(book.ChainId, Hex.Parse(receiver))
                            : Account.Wallet(book.ChainId, Convert.FromHexString(book.Token)),
                        Account.Peer(book.Payer.Value)
                    )
                )
            ).WithTransaction(book.ChainId, e.TransactionHash),
            _ => null,
        };

    private static Posting PostAccepted(ChargeEvents.Accepted e)
    {
        var authorization = e.Authorization;
        var payer = Account.FormatAccountId(authorization.ChainId, Hex.Parse(authorization.From));
        return new Posting(
            new ChargeBook(
                new PayerId(payer),
                authorization.ChainId,
                authorization.Token[2..],
                authorization.Value.Currency,
                authorization.Value.MicroUnits,
                e.Tool
            )
            {
                Receiver = authorization.IsPayout ? authorization.To : null,
            },
            Entry.Create(
                authorization.Nonce,
                Entry.Transfer(LineKind.Charged, authorization.Value.Currency, authorization.Value.MicroUnits, Account.Peer(payer), Account.Income)
            )
        )
        {
            Tool = e.Tool,
            Calls = 1,
        };
    }
}
