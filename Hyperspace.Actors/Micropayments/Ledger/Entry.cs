using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>The type of transaction that a line of a ledger entry records. The numeric values are persisted.</summary>
internal enum LineKind
{
    /// <summary>A ledger line for a payment or refund on an incoming channel.</summary>
    Earned = 1,

    /// <summary>A voucher payment on an outgoing channel, or that payment's reversal.</summary>
    Paid = 2,

    /// <summary>Funds already paid over a channel were used to cover a request.</summary>
    Spent = 3,

    /// <summary>An EIP-3009 authorization that was accepted or issued for one request.</summary>
    Charged = 4,

    /// <summary>The settlement of a debt: on chain, by card, or by an external payment that the peer's owner recorded.</summary>
    Settled = 5,

    /// <summary>A deposit into or refund from an escrow.</summary>
    Funded = 6,

    /// <summary>A transaction fee.</summary>
    Fee = 7,

    /// <summary>A transfer from the wallet that pays no debt.</summary>
    Sent = 8,
}

/// <summary>
/// One line of a ledger entry: a debit (positive) or credit (negative) to an account. The amount is in micro-units, or in wei if the currency is
/// <see cref="Entry.Wei"/>.
/// </summary>
internal readonly record struct EntryLine(LineKind Kind, Account Account, Currency Currency, Int128 Amount);

/// <summary>A balanced ledger entry. Every line is nonzero, and the lines sum to zero in each currency.</summary>
internal sealed class Entry
{
    /// <summary>The maximum number of lines in an entry.</summary>
    public const int MaxLines = 16;

    /// <summary>The maximum length of a memo, in characters. Longer memos are truncated.</summary>
    public const int MaxMemoLength = 256;

    private Entry(string memo, IReadOnlyList<EntryLine> lines)
    {
        Memo = memo;
        Lines = lines;
    }

    /// <summary>The currency of transaction fees. Unlike other currencies, its amounts are counted in wei instead of micro-units.</summary>
    public static Currency Wei { get; } = Currency.Parse("WEI");

    /// <summary>The description of the entry.</summary>
    public string Memo { get; }

    /// <summary>The entry's lines, which are nonzero and sum to zero in each currency.</summary>
    public IReadOnlyList<EntryLine> Lines { get; }

    /// <summary>Creates an entry from the nonzero lines, preserving their order. Returns null if all lines are zero.</summary>
    /// <exception cref="InvalidOperationException">The lines do not balance, or there are too many lines.</exception>
    public static Entry? Create(string memo, params IReadOnlyList<EntryLine> lines)
    {
        var nonZero = lines.Where(line => line.Amount != 0).ToList();
        var sums = new Dictionary<Currency, Int128>(1);
        foreach (var line in nonZero)
        {
            sums[line.Currency] = checked(sums.GetValueOrDefault(line.Currency) + line.Amount);
        }

        if (nonZero.Count > MaxLines || sums.Values.Any(sum => sum != 0))
        {
            throw new InvalidOperationException(
                $"A ledger entry can have at most {MaxLines} lines, and their amounts must sum to zero in each currency. "
                    + $"Lines: {string.Join("; ", nonZero)}."
            );
        }

        if (nonZero.Count == 0)
        {
            return null;
        }

        return new Entry(memo.Length <= MaxMemoLength ? memo : memo[..MaxMemoLength], nonZero);
    }

    /// <summary>Returns two lines that debit one account and credit another. A negative amount reverses the direction.</summary>
    public static IReadOnlyList<EntryLine> Transfer(LineKind kind, Currency currency, Int128 amount, Account debit, Account credit) =>
        [new(kind, debit, currency, amount), new(kind, credit, currency, -amount)];
}
