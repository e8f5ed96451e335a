using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Creates ledger entries for an incoming payment channel. An amount that the payer spends is debited to the payer's <c>peer:</c> account and credited to
/// income. The payer does not owe the unspent part of a voucher. If an escrow holds the deposit, the spent amount moves to the payer's <c>claimable:</c>
/// account until the escrow pays it out.
/// </summary>
internal static class PayeePostings
{
    /// <summary>
    /// Returns the ledger changes for a newly opened channel. Opening a channel creates no ledger entry, even if the deposit is in an escrow.
    /// </summary>
    /// <param name="persistenceId">The entity's persistence ID, which ends with the channel ID.</param>
    /// <param name="opened">The event that opened the channel.</param>
    public static Posting? FromEvent(string persistenceId, PayeeChannelEvents.Opened opened)
    {
        var at = persistenceId.IndexOf("0x", StringComparison.Ordinal);
        var terms = opened.Terms;
        if (at < 0 || !Currency.TryParse(terms.Currency, out var currency))
        {
            return null;
        }

        var isPaidToPayee = terms.Receiver.IsEmpty || terms.Receiver == terms.Payee;
        var token = Convert.ToHexStringLower(terms.Token.Span);
        var book = new PayeeBook(new ChannelId(persistenceId[at..]), opened.PayerPeerId, currency.Value, terms.ChainId, token)
        {
            OnChain = opened.OnChain,
            SettledMicro = opened.SettledMicro,
            AcceptedMicro = opened.InitialSpentMicro,
            SpentMicro = opened.InitialSpentMicro,
            Receiver = isPaidToPayee ? null : Convert.ToHexStringLower(terms.Receiver.Span),
        };
        return new Posting(book);
    }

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
            PayeeChannelEvents.Refunded e => PostChange(book, book with { SpentMicro = book.SpentMicro - e.AmountMicro }, DescribeRefund(e)) with
            {
                Tool = e.Tool,
                Calls = e.IsPartial ? 0 : -1,
            },
            PayeeChannelEvents.Recovered e => PostChange(
                book,
                book with
                {
                    AcceptedMicro = Math.Max(book.AcceptedMicro, e.CumulativeMicro),
                    SpentMicro = e.SpentMicro,
                },
                "recovered from the payer: missing from this peer's journal"
            ),
            PayeeChannelEvents.EscrowObserved e => PostChange(
                    book,
                    book with
                    {
                        OnChain = true,
                        SettledMicro = e.SettledMicro,
                        LostMicro = e.LostMicro,
                    },
                    e.LostMicro.CompareTo(book.LostMicro) switch
                    {
                        > 0 => "lost: the deposit left the escrow before it was claimed",
                        < 0 => "recovered: the deposit is in the escrow again",
                        0 => "settled in the escrow",
                    }
                )
                .WithTransaction(book.ChainId, e.TransactionHash),
            PayeeChannelEvents.Closed e => PostClosed(book, book with { SettledMicro = e.SettledMicro }),
            PayeeChannelEvents.MeteringEnded
            or PayeeChannelEvents.Delivered
            or PayeeChannelEvents.Voided
            or PayeeChannelEvents.UnpaidStarted
            or PayeeChannelEvents.ToppedUp
            or PayeeChannelEvents.ClaimBegun
            or PayeeChannelEvents.ClaimEnded
            or PayeeChannelEvents.Reopened
            or PayeeChannelEvents.PayoutBegun
            or PayeeChannelEvents.PayoutEnded
            or PayeeChannelEvents.ClosingBegun
            or PayeeChannelEvents.ClosingFailed => new Posting(book),
            _ => null,
        };

    // A sale's memo is its request, so the refund names both.
    private static string DescribeRefund(PayeeChannelEvents.Refunded e) =>
        e.Tool is null ? $"refund: {e.RequestId}" : $"refund: {IncomeTable.WithoutToken(e.Tool)} {e.RequestId}";

    private static Posting PostChange(PayeeBook before, PayeeBook after, string memo)
    {
        var earned = GetEarned(after) - GetEarned(before);
        var claimable = after.OnChain ? Int128.Max(0, GetEarned(after) - after.SettledMicro) : 0;
        return Post(before, after, memo, earned, claimable);
    }

    /// <summary>
    /// Returns the ledger changes for closing a channel. If the settled amount exceeds the amount that the payer spent, the surplus is income. If the settled
    /// amount is lower, the shortfall is written off.
    /// </summary>
    private static Posting PostClosed(PayeeBook before, PayeeBook after) => Post(before, after, "closed", after.SettledMicro - GetEarned(after), 0);

    private static Int128 GetEarned(PayeeBook book) => (Int128)book.SpentMicro - book.LostMicro;

    private static Posting Post(PayeeBook before, PayeeBook after, string memo, Int128 earnedMicro, Int128 claimableMicro) =>
        new(
            after with
            {
                ClaimableMicro = (ulong)claimableMicro,
            },
            Entry.Create(memo, [.. Earn(after, earnedMicro), .. Secure(after, claimableMicro - before.ClaimableMicro), .. Settle(before, after)])
        );

    // A funded channel skips the clearing account, so that a call writes four lines on either type of channel.
    private static IReadOnlyList<EntryLine> Earn(PayeeBook book, Int128 micro)
    {
        var payer = Account.Peer(book.Payer.Value);
        var channel = Account.Channel(book.ChannelId);
        if (book.OnChain)
        {
            return [new(LineKind.Earned, payer, book.Currency, micro), new(LineKind.Spent, Account.Income, book.Currency, -micro)];
        }

        return
        [
            .. Entry.Transfer(LineKind.Earned, book.Currency, micro, payer, channel),
            .. Entry.Transfer(LineKind.Spent, book.Currency, micro, channel, Account.Income),
        ];
    }

    private static IReadOnlyList<EntryLine> Secure(PayeeBook book, Int128 micro) =>
        micro == 0 ? [] : Entry.Transfer(LineKind.Funded, book.Currency, micro, Account.Claimable(book.Payer.Value), Account.Peer(book.Payer.Value));

    private static IReadOnlyList<EntryLine> Settle(PayeeBook before, PayeeBook after)
    {
        if (!after.OnChain)
        {
            return [];
        }

        return Entry.Transfer(
            LineKind.Settled,
            after.Currency,
            (Int128)after.SettledMicro - before.SettledMicro,
            after.Receiver is { } receiver
                ? Account.Address(after.ChainId, Convert.FromHexString(receiver))
                : Account.Wallet(after.ChainId, Convert.FromHexString(after.Token)),
            Account.Peer(after.Payer.Value)
        );
    }
}
