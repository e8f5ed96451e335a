using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Creates ledger entries for a payment channel over which this peer pays. An issued voucher is credited to the payee's <c>peer:</c> account and debited to the
/// channel's clearing account. If the payee accepts the voucher, the amount becomes an expense. If the payee rejects it, the entry is reversed. An on-chain
/// deposit moves from the wallet to the escrow, and from there to the payee or back to the wallet.
/// </summary>
internal static class PayerPostings
{
    /// <summary>Returns the ledger changes for a proposed channel. A proposal creates no ledger entry.</summary>
    /// <param name="book">The book of the previous channel, if any.</param>
    /// <param name="proposed">The event that proposed the channel.</param>
    public static Posting? FromEvent(PayerBook? book, PayerChannelEvents.Proposed proposed)
    {
        var terms = proposed.Terms;
        if (!Currency.TryParse(terms.Currency, out var currency) || !ChannelIds.AreWellFormed(terms))
        {
            return null;
        }

        var proposal = new PayerBook(
            ChannelIds.ToId(ChannelIds.Compute(terms)),
            proposed.PayeePeerId,
            currency.Value,
            terms.ChainId,
            Convert.ToHexStringLower(terms.Token.Span),
            Convert.ToHexStringLower(terms.Escrow.Span),
            proposed.Funded
        )
        {
            DepositMicro = terms.DepositMicro,
            Before = book is { IsOpen: true } ? book : book?.Before,
        };
        return new Posting(proposal);
    }

    /// <summary>Returns the ledger changes for an event on a proposed or open channel, or null if the event is unexpected.</summary>
    public static Posting? FromEvent(PayerBook book, object evt, PaidRequest? refunded = null) =>
        evt switch
        {
            PayerChannelEvents.Confirmed e => PostConfirmed(book, e),
            PayerChannelEvents.Withdrawn => new Posting(book.Before),
            PayerChannelEvents.VoucherIssued e => PostIssued(book, e),
            PayerChannelEvents.VoucherRaised e => book.Flying.Find(f => f.RequestId == e.RequestId) is { } inFlight ? PostRaised(book, inFlight, e) : null,
            PayerChannelEvents.Resolved e => book.Flying.Find(f => f.RequestId == e.RequestId) is { } inFlight ? PostResolved(book, inFlight, e) : null,
            PayerChannelEvents.Refunded e => PostRefunded(book, e, refunded),
            PayerChannelEvents.TopUpEnded { Funded: true } e => FromEvent(book with { Funded = true }, new PayerChannelEvents.Confirmed(e.TransactionHash)),
            PayerChannelEvents.TopUpEnded e => PostToppedUp(book, e),
            PayerChannelEvents.Closed e => PostClosed(book, e),
            PayerChannelEvents.EarlierClosed e => PostEarlierClosed(book, e),
            PayerChannelEvents.RefundAwaited
            or ChannelHandle
            or PayerChannelEvents.RefundDenied
            or PayerChannelEvents.Abandoned
            or PayerChannelEvents.TopUpBegun
            or PayerChannelEvents.IdleObserved
            or PayerChannelEvents.WithdrawalMatured
            or PayerChannelEvents.ClosingBegun
            or PayerChannelEvents.ClosingRefused => new Posting(book),
            _ => null,
        };

    private static Posting PostConfirmed(PayerBook book, PayerChannelEvents.Confirmed e)
    {
        var after = book with { IsOpen = true, Before = null };
        var entry = Entry.Create("deposit", Fund(book, book.DepositMicro));
        return new Posting(after, entry, Closed: book.Before).WithTransaction(book.ChainId, e.TransactionHash);
    }

    private static Posting PostToppedUp(PayerBook book, PayerChannelEvents.TopUpEnded e)
    {
        var after = book with { DepositMicro = e.DepositMicro };
        var entry = Entry.Create("top-up", Fund(book, (Int128)e.DepositMicro - book.DepositMicro));
        return new Posting(after, entry).WithTransaction(book.ChainId, e.TransactionHash);
    }

    private static Posting PostEarlierClosed(PayerBook book, PayerChannelEvents.EarlierClosed e)
    {
        var posting = PostClosed(book, new PayerChannelEvents.Closed(e.SettledMicro, e.RefundedMicro, e.TransactionHash));
        return posting with { Book = posting.Closed, Closed = null };
    }

    private static Posting PostIssued(PayerBook book, PayerChannelEvents.VoucherIssued e)
    {
        var hasNoTool = e.Handle is not null || e.RequestId.StartsWith(PayerChannelState.RecoveredPrefix, StringComparison.Ordinal);
        var after = book with
        {
            Flying = book.Flying.Add(new VoucherInFlight(e.RequestId, e.PriceMicro, e.SessionId, e.Memo) { HasNoTool = hasNoTool }),
            SignedMicro = Math.Max(book.SignedMicro, e.CumulativeMicro),
            Vouchers = book.Vouchers + 1,
        };
        return new Posting(after, Entry.Create(e.Memo ?? e.RequestId, Owe(book, e.PriceMicro)));
    }

    private static Posting PostRaised(PayerBook book, VoucherInFlight inFlight, PayerChannelEvents.VoucherRaised e)
    {
        var after = book with
        {
            Flying = book.Flying.Replace(inFlight, inFlight with { PriceMicro = inFlight.PriceMicro + e.ByMicro }),
            SignedMicro = Math.Max(book.SignedMicro, e.CumulativeMicro),
            Vouchers = book.Vouchers + 1,
        };
        return new Posting(after, Entry.Create(inFlight.Memo ?? e.RequestId, Owe(book, e.ByMicro)));
    }

    private static Posting PostResolved(PayerBook book, VoucherInFlight inFlight, PayerChannelEvents.Resolved e)
    {
        // A completed stream can cost less than the amount signed for it.
        var costMicro = e.CostMicro > 0 ? Math.Min(e.CostMicro, inFlight.PriceMicro) : inFlight.PriceMicro;
        var paidMicro = e.Accepted ? costMicro : 0;
        var after = book with
        {
            Flying = book.Flying.Remove(inFlight),
            AcceptedMicro = Math.Max(e.HeldMicro, book.AcceptedMicro + paidMicro),
            SpentMicro = book.SpentMicro + paidMicro,
        };

        // The price was booked as owed. Adjust it to the amount that the payee actually kept, which can be zero or more than the price.
        var owedMicro = (Int128)after.AcceptedMicro - book.AcceptedMicro - inFlight.PriceMicro;
        var lines = Spend(book, paidMicro, GetExpenseAccount(inFlight.SessionId));
        var tool = inFlight.HasNoTool ? null : inFlight.Memo;
        return new Posting(after, Entry.Create(inFlight.Memo ?? e.RequestId, [.. Owe(book, owedMicro), .. lines]))
        {
            Seller = book.Payee,
            Tool = tool,
            Calls = 1,
            Paid = paidMicro > 0 ? new PaidRequest(e.RequestId, tool, inFlight.SessionId, paidMicro) : null,
        };
    }

    /// <summary>
    /// Returns the ledger changes for a refund. A refund reverses both the debt to the payee and the session's expense. If the channel is already closed, the
    /// debt is left unchanged, because the channel's final amount did not include the refunded payment.
    /// </summary>
    private static Posting PostRefunded(PayerBook book, PayerChannelEvents.Refunded e, PaidRequest? request)
    {
        // The previous channel stays current until its replacement is open.
        if (e.EarlierChannelId is null && book is { IsOpen: false, Before: { } before })
        {
            var posting = PostRefunded(before, e, request);
            return posting with { Book = book with { Before = (PayerBook)posting.Book! } };
        }

        // A refund that reconciliation finds has no session of its own.
        var expenseAccount = GetExpenseAccount(request?.SessionId ?? e.SessionId);
        var after = book with { AcceptedMicro = book.AcceptedMicro - e.AmountMicro, SpentMicro = book.SpentMicro - e.AmountMicro };
        var reversal = -(Int128)e.AmountMicro;
        var lines = book.IsClosed
            ? Entry.Transfer(LineKind.Spent, book.Currency, reversal, expenseAccount, Account.Expense)
            : [.. Owe(book, reversal), .. Spend(book, reversal, expenseAccount)];
        return new Posting(after, Entry.Create($"refund: {request?.Tool ?? e.RequestId}", lines))
        {
            Seller = book.Payee,
            Tool = request?.Tool,
            Calls = e.AmountMicro == request?.Micro ? -1 : 0,
        };
    }

    /// <summary>
    /// Returns the ledger changes for closing a channel. Earlier entries are adjusted so that the payee receives exactly the settled amount. The balance of the
    /// channel's clearing account returns to zero.
    /// </summary>
    private static Posting PostClosed(PayerBook book, PayerChannelEvents.Closed e)
    {
        var owed = book.Flying.Aggregate((Int128)book.AcceptedMicro, (sum, f) => sum + f.PriceMicro);
        List<EntryLine> lines = [.. Owe(book, e.SettledMicro - owed), .. Spend(book, (Int128)e.SettledMicro - book.SpentMicro, Account.Expense)];
        if (book.Funded)
        {
            var escrow = Account.Escrow(book.ChainId, Convert.FromHexString(book.Escrow));
            lines.AddRange(Entry.Transfer(LineKind.Settled, book.Currency, e.SettledMicro, Account.Peer(book.Payee), escrow));
            lines.AddRange(Fund(book, -(Int128)e.RefundedMicro));
        }

        var closed = book with { IsOpen = false, IsClosed = true, Flying = [], SettledMicro = e.SettledMicro };
        return new Posting(Book: null, Entry.Create("closed", lines), Closed: closed) { Seller = book.Payee }.WithTransaction(book.ChainId, e.TransactionHash);
    }

    private static Account GetExpenseAccount(SessionId? id) => id is { Value.Length: > 0 } session ? Account.Session(session) : Account.Expense;

    private static IReadOnlyList<EntryLine> Owe(PayerBook book, Int128 micro) =>
        Entry.Transfer(LineKind.Paid, book.Currency, micro, Account.Channel(book.ChannelId), Account.Peer(book.Payee));

    private static IReadOnlyList<EntryLine> Spend(PayerBook book, Int128 micro, Account account) =>
        Entry.Transfer(LineKind.Spent, book.Currency, micro, account, Account.Channel(book.ChannelId));

    private static IReadOnlyList<EntryLine> Fund(PayerBook book, Int128 micro)
    {
        if (!book.Funded)
        {
            return [];
        }

        var escrow = Account.Escrow(book.ChainId, Convert.FromHexString(book.Escrow));
        var wallet = Account.Wallet(book.ChainId, Convert.FromHexString(book.Token));
        return Entry.Transfer(LineKind.Funded, book.Currency, micro, escrow, wallet);
    }
}
