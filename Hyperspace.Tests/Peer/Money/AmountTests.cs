using System.Text.Json;
using FsCheck.Xunit;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Money;

public class AmountTests
{
    [Theory]
    [InlineData("5", 5_000_000)]
    [InlineData("5.0", 5_000_000)]
    [InlineData("0", 0)]
    [InlineData("0.003", 3_000)]
    [InlineData("0.000001", 1)]
    [InlineData("0.0000010", 1)]
    public void Decimal_string_is_parsed_exactly(string text, ulong microUnits)
    {
        Assert.True(Amount.TryParse(text, Currency.Usdc, out var amount, out var error), error);
        Assert.Equal(microUnits, amount.MicroUnits);
    }

    [Theory]
    [InlineData("1e-05", 10)]
    [InlineData("1E3", 1_000_000_000)]
    [InlineData("5.0", 5_000_000)]
    [InlineData("0e99", 0)]
    public void Json_number_with_an_exponent_is_accepted(string raw, ulong microUnits)
    {
        Assert.True(Amount.TryParseJsonNumber(raw, Currency.Usdc, out var amount, out var error), error);
        Assert.Equal(microUnits, amount.MicroUnits);
    }

    [Theory]
    [InlineData("")]
    [InlineData(" 1")]
    [InlineData("-1")]
    [InlineData("+1")]
    [InlineData("01000")]
    [InlineData("1e3")]
    [InlineData("1.")]
    [InlineData(".5")]
    [InlineData("1,5")]
    [InlineData("NaN")]
    [InlineData("Infinity")]
    [InlineData("0.0000001")]
    [InlineData("1.00000000000000000000000000000000001")]
    [InlineData("340282366920938463463374607431768211456")]
    [InlineData("0.30000000000000004")]
    [InlineData("9007199255")]
    [InlineData("10000000000000000000000000")]
    [InlineData("٥")]
    public void Invalid_decimal_string_is_rejected_with_an_error_message(string text)
    {
        Assert.False(Amount.TryParse(text, Currency.Usdc, out _, out var error));
        Assert.NotEmpty(error);
    }

    [Theory]
    [InlineData("1e-7")]
    [InlineData("1e99999999999")]
    [InlineData("1e-99999999999")]
    [InlineData("1e400")]
    [InlineData("0.3000001")]
    [InlineData("0.0000015")]
    [InlineData("1e-15")]
    [InlineData("9000000000.0000004")]
    public void Json_number_that_does_not_fit_in_micro_units_is_rejected(string raw) =>
        Assert.False(Amount.TryParseJsonNumber(raw, Currency.Usdc, out _, out _));

    [Property]
    public void Floating_point_product_sum_and_difference_are_read_as_the_exact_amount(byte tokens, ushort priceMicro)
    {
        var (count, micro) = (tokens + 1, priceMicro + 1);
        var price = micro / 1e6;
        foreach (var number in (double[])[count * price, Enumerable.Repeat(price, count).Sum(), 100 - (100 - (count * price))])
        {
            Assert.True(Amount.TryParseJsonNumber(JsonSerializer.Serialize(number), Currency.Usdc, out var amount, out var error), error);
            Assert.Equal((ulong)(count * micro), amount.MicroUnits);
        }
    }

    [Property]
    public bool Amount_round_trips_through_its_decimal_string(uint high, uint low)
    {
        var amount = Amount.MicroUsdc((((ulong)high << 32) | low) % (Amount.MaxMicroUnits + 1));
        return Amount.TryParse(amount.ToDecimalString(), Currency.Usdc, out var read, out _) && read == amount;
    }

    [Property]
    public bool Subtraction_is_the_inverse_of_addition(uint a, uint b)
    {
        var (x, y) = (Amount.MicroUsdc(a), Amount.MicroUsdc(b));
        return x + y - y == x;
    }

    [Fact]
    public void Overflow_underflow_and_mixed_currencies_throw()
    {
        var one = Amount.MicroUsdc(1);
        Assert.Throws<OverflowException>(() => Amount.MicroUsdc(0) - one);
        Assert.Throws<OverflowException>(() => Amount.MicroUsdc(Amount.MaxMicroUnits) + one);
        Assert.Throws<InvalidOperationException>(() => one + new Amount(1, Currency.Parse("EUR")));
        Assert.Throws<InvalidOperationException>(() => one < new Amount(1, Currency.Parse("EUR")));
    }
}
