using System.Globalization;

namespace Hyperspace.Contracts.Money;

/// <summary>
/// A non-negative amount of money in one currency, stored as an integer count of micro-units (6 decimal places). An operation throws an exception if it would
/// mix currencies, require rounding, overflow or produce a negative result.
/// </summary>
/// <param name="MicroUnits">The amount in millionths of the currency unit.</param>
/// <param name="Currency">The currency of the amount.</param>
public readonly record struct Amount(ulong MicroUnits, Currency Currency) : IComparable<Amount>
{
    /// <summary>The number of micro-units in one currency unit.</summary>
    public const ulong Scale = 1_000_000;

    /// <summary>The maximum amount in micro-units: 2^53 − 1, the largest integer that every JSON parser represents exactly.</summary>
    public const ulong MaxMicroUnits = (1UL << 53) - 1;

    private const int MaxTextLength = 40;

    // A double has about 16 digits. The margin covers a sum of thousands of terms, or a difference of larger amounts.
    private const decimal RelativeFloatError = 1e-12m;
    private const decimal MaxFloatError = 1e-8m;

    /// <summary>Creates a USDC amount from micro-units.</summary>
    public static Amount MicroUsdc(ulong microUnits) => new(microUnits, Currency.Usdc);

    /// <summary>Creates a zero amount in the given currency.</summary>
    public static Amount Zero(Currency currency) => new(0, currency);

    /// <summary>Whether the amount is zero.</summary>
    public bool IsZero => MicroUnits == 0;

    /// <summary>Returns the exact value in currency units.</summary>
    public decimal ToDecimal() => MicroUnits / (decimal)Scale;

    /// <summary>
    /// Parses a plain decimal string, such as <c>5</c> or <c>0.003</c>. Returns false and an error message if the string has a sign, an exponent, leading zeros
    /// or more than 6 decimal places.
    /// </summary>
    public static bool TryParse(string? text, Currency currency, out Amount amount, out string error) =>
        TryParse(text, currency, isJsonNumber: false, out amount, out error);

    /// <summary>
    /// Parses the raw text of a JSON number, which may have an exponent. A number that differs from a positive amount only by floating-point error, such as
    /// <c>0.30000000000000004</c>, is that amount.
    /// </summary>
    public static bool TryParseJsonNumber(string? rawText, Currency currency, out Amount amount, out string error) =>
        TryParse(rawText, currency, isJsonNumber: true, out amount, out error);

    /// <summary>Adds two amounts.</summary>
    /// <exception cref="InvalidOperationException">The currencies differ.</exception>
    /// <exception cref="OverflowException">The sum exceeds <see cref="MaxMicroUnits"/>.</exception>
    public static Amount operator +(Amount a, Amount b)
    {
        var sum = checked(a.MicroUnits + b.EnsureSameCurrency(a).MicroUnits);
        if (sum <= MaxMicroUnits)
        {
            return new Amount(sum, a.Currency);
        }

        throw new OverflowException("The sum exceeds the maximum amount.");
    }

    /// <summary>Subtracts one amount from another.</summary>
    /// <exception cref="InvalidOperationException">The currencies differ.</exception>
    /// <exception cref="OverflowException">The result would be negative.</exception>
    public static Amount operator -(Amount a, Amount b) => new(checked(a.MicroUnits - b.EnsureSameCurrency(a).MicroUnits), a.Currency);

    /// <summary>Compares two amounts in the same currency.</summary>
    public static bool operator <(Amount a, Amount b) => a.CompareTo(b) < 0;

    /// <summary>Compares two amounts in the same currency.</summary>
    public static bool operator >(Amount a, Amount b) => a.CompareTo(b) > 0;

    /// <summary>Compares two amounts in the same currency.</summary>
    public static bool operator <=(Amount a, Amount b) => a.CompareTo(b) <= 0;

    /// <summary>Compares two amounts in the same currency.</summary>
    public static bool operator >=(Amount a, Amount b) => a.CompareTo(b) >= 0;

    /// <inheritdoc/>
    public int CompareTo(Amount other) => MicroUnits.CompareTo(other.EnsureSameCurrency(this).MicroUnits);

    /// <summary>Formats the exact value without trailing zeros, such as <c>0.003</c>.</summary>
    public string ToDecimalString() => ToDecimal().ToString("0.######", CultureInfo.InvariantCulture);

    /// <summary>Formats the value with its currency code, such as <c>0.003 USDC</c>.</summary>
    public override string ToString() => $"{ToDecimalString()} {Currency}";

    private static bool TryParse(string? text, Currency currency, bool isJsonNumber, out Amount amount, out string error)
    {
        amount = Zero(currency);
        error = "";
        if (string.IsNullOrEmpty(text) || text.Length > MaxTextLength)
        {
            error = "Invalid amount: expected a decimal number such as 5 or 0.003.";
            return false;
        }

        if (text[0] == '-')
        {
            error = $"The amount {text} is negative. Specify zero or a positive amount.";
            return false;
        }

        var style = NumberStyles.AllowDecimalPoint | (isJsonNumber ? NumberStyles.AllowExponent : NumberStyles.None);
        var leadingZero = text.Length > 1 && text[0] == '0' && char.IsAsciiDigit(text[1]);
        var danglingPoint = text[0] == '.' || text[^1] == '.';
        if (leadingZero || danglingPoint || !decimal.TryParse(text, style, CultureInfo.InvariantCulture, out var value))
        {
            error = $"Invalid amount '{text}': expected a decimal number such as 5 or 0.003.";
            return false;
        }

        const decimal Maximum = MaxMicroUnits / (decimal)Scale;
        if (value > Maximum)
        {
            error = $"The amount {text} exceeds the maximum of {Maximum}.";
            return false;
        }

        var nearest = decimal.Round(value, 6);
        var isNear = isJsonNumber && nearest > 0 && Math.Abs(value - nearest) <= Math.Min((1 + value) * RelativeFloatError, MaxFloatError);

        // decimal.TryParse rounds after 28 digits, so also check the text. Any value that it rounds has more than 6 decimal places.
        if (!isNear && HasMoreThanSixDecimals(text, isJsonNumber))
        {
            error = $"The amount {text} has more than 6 decimal places. Round it to a multiple of 0.000001.";
            return false;
        }

        amount = new Amount((ulong)(nearest * Scale), currency);
        return true;
    }

    private static bool HasMoreThanSixDecimals(string text, bool isJsonNumber)
    {
        var exponentAt = isJsonNumber ? text.IndexOfAny(['e', 'E']) : -1;
        var mantissa = exponentAt < 0 ? text : text[..exponentAt];
        if (!mantissa.Any(c => c is >= '1' and <= '9'))
        {
            return false;
        }

        var exponent = 0;
        if (exponentAt >= 0 && !int.TryParse(text.AsSpan(exponentAt + 1), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out exponent))
        {
            return true;
        }

        var point = mantissa.IndexOf('.', StringComparison.Ordinal);
        var significant = mantissa.TrimEnd('0');
        var decimals = point < 0 ? significant.Length - mantissa.Length : significant.Length - point - 1;
        return decimals - (long)exponent > 6;
    }

    private Amount EnsureSameCurrency(Amount other)
    {
        if (Currency != other.Currency)
        {
            throw new InvalidOperationException($"Cannot combine amounts in different currencies: {Currency} and {other.Currency}.");
        }

        return this;
    }
}
