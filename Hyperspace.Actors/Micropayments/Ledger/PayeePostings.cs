using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Creates ledger entries for a payment channel that pays this peer. An amount that the payer spends is first debited to the payer's <c>peer:</c> account. It
/// then passes through the channel's clearing account and is credited to income. The payer does not owe the unspent part of a voucher, because only the spent
/// amount is settled when the channel closes. A payout from the escrow settles the payer's debt.
/// </summary>
internal static class PayeePostings
{
    /// <summary>
    /// Returns the ledger changes for a newly opened channel. Opening a channel creates no ledger entry, even if the deposit is in an escrow.
    /// </summary>
    /// <param name="persistenceId">The entity's persistence ID, which ends with the channel ID.</param>
    /// <param name="opened">The event that opened the channel.</param>
    public static Posting? FromEvent(string persistenceId, PayeeChannelEvents.Opened opened) =>
        persistenceId.IndexOf("0x", StringComparison.Ordinal) is var at and >= 0 && Currency.TryParse(opened.Terms.Currency, out var currency)
            ? new Posting(
                new PayeeBook(
                    new ChannelId(persistenceId[at..]),
                    opened.PayerPeerId,
                    currency.Value,
                    opened.Terms.ChainId,
                    Convert.ToHexStringLower(opened.Terms.Token.Span)
                )
                {
                    OnChain = opened.OnChain,
                    SettledMicro = opened.SettledMicro,
                }
            )
            : null;

    /// <summary>Returns the ledger changes for an event on an open channel, or null if the event is unexpected.</summary>
    public static Posting? FromEvent(PayeeBook book, object evt) =>
        evt switch
        {
            PayeeChannelEvents.VoucherTaken e => PostChange(
                book,
                book with
                {
                    AcceptedMicro = Math.Max(book.AcceptedMicro, e.CumulativeMicro),
                    SpentMicro = book.SpentMicro + e.PriceMicro,
                    Vouchers = book.Vouchers + 1,
                },
                e.Memo ?? e.RequestId
            ) with
            {
                Tool = e.Tool,
                Calls = e.PriceMicro > 0 ? 1 : 0,
            },
            PayeeChannelEvents.Spent e => PostChange(book, book with { SpentMicro = book.SpentMicro + e.AmountMicro }, e.Memo ?? e.RequestId) with
            {
                Calls = 1,
            },
            PayeeChannelEvents.Metered e => PostChange(book, book with { SpentMicro = book.SpentMicro + e.AmountMicro }, e.StreamId) with
            {
                Tool = e.Tool,
                Calls = e.TotalMicro == e.AmountMicro ? 1 : 0,
            },
            PayeeChannelEvents.Refunded e => PostChange(book, book with { SpentMicro = book.SpentMicro - e.AmountMicro }, "given back: " + e.RequestId) with
            {
                Tool = e.Tool,
                Calls = -1,
            },
            PayeeChannelEvents.EscrowObserved e => PostChange(book, book with { OnChain = true, SettledMicro = e.SettledMicro }, "settled in the escrow"),
            PayeeChannelEvents.Closed e => PostClosed(book, book with { SettledMicro = e.SettledMicro }),
            PayeeChannelEvents.MeteringEnded
            or PayeeChannelEvents.Delivered
            or PayeeChannelEvents.Voided
            or PayeeChannelEvents.ToppedUp
            or PayeeChannelEvents.ClosingBegun
            or PayeeChannelEvents.ClosingFailed => new Posting(book),
            _ => null,
        };

    private static Posting PostChange(PayeeBook before, PayeeBook after, string memo) =>
        new(after, Entry.Create(memo, [.. Earn(after, (Int128)after.SpentMicro - before.SpentMicro), .. Settle(before, after)]));

    /// <summary>
    /// Returns the ledger changes for closing a channel. If the settled amount exceeds the amount that the payer spent, the surplus is income. If the settled
    /// amount is lower, the shortfall is written off.
    /// </summary>
    private static Posting PostClosed(PayeeBook before, PayeeBook after) =>
        new(after, Entry.Create("closed", [.. Earn(after, (Int128)after.SettledMicro - after.SpentMicro), .. Settle(before, after)]));

    private static IReadOnlyList<EntryLine> Earn(PayeeBook book, Int128 micro)
    {
        var channel = Account.Channel(book.ChannelId);
        return
        [
            .. Entry.Transfer(LineKind.Earned, book.Currency, micro, Account.Peer(book.Payer.Value), channel),
            .. Entry.Transfer(LineKind.Spent, book.Currency, micro, channel, Account.Income),
        ];
    }

    private static IReadOnlyList<EntryLine> Settle(PayeeBook before, PayeeBook after) =>
        after.OnChain
            ? Entry.Transfer(
                LineKind.Settled,
                after.Currency,
                (Int128)after.SettledMicro - before.SettledMicro,
                Account.Wallet(after.ChainId, Convert.FromHexString(after.Token)),
                Account.Peer(after.Payer.Value)
            )
            : [];
}
