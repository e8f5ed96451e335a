using System.Diagnostics.CodeAnalysis;

namespace Hyperspace.Contracts.Money;

/// <summary>A currency code of 2 to 12 uppercase letters or digits, such as <c>USDC</c>.</summary>
public readonly record struct Currency
{
    private readonly string? _code;

    private Currency(string code) => _code = code;

    /// <summary>USDC, the default currency of a peer.</summary>
    public static Currency Usdc { get; } = new("USDC");

    /// <summary>The currency code as a string.</summary>
    public string Code => _code ?? Usdc._code!;

    /// <summary>Parses a currency code.</summary>
    /// <exception cref="FormatException">The code does not consist of 2 to 12 uppercase letters or digits.</exception>
    public static Currency Parse(string code)
    {
        if (!TryParse(code, out var currency))
        {
            throw new FormatException($"Invalid currency code '{code}': expected 2 to 12 uppercase letters or digits, such as USDC.");
        }

        return currency.Value;
    }

    /// <summary>Parses a currency code like <see cref="Parse"/>, but returns false instead of throwing.</summary>
    public static bool TryParse(string? code, [NotNullWhen(true)] out Currency? currency)
    {
        if (code is not { Length: >= 2 and <= 12 } || !code.All(c => char.IsAsciiLetterUpper(c) || char.IsAsciiDigit(c)))
        {
            currency = null;
            return false;
        }

        currency = new Currency(code);
        return true;
    }

    /// <summary>Compares currencies by code. The default value of this type equals USDC.</summary>
    public bool Equals(Currency other) => Code == other.Code;

    /// <inheritdoc/>
    public override int GetHashCode() => Code.GetHashCode(StringComparison.Ordinal);

    /// <inheritdoc/>
    public override string ToString() => Code;
}
