using Akka.Event;
using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Tools;

public class ToolPriceTests
{
    private static readonly Arbitrary<ToolPrice> Prices = (
        from micro in Gen.Frequency((1, Gen.Constant(0UL)), (4, Gen.Choose(1, 40).Select(n => (ulong)n)), (1, Gen.Constant(Amount.MaxMicroUnits)))
        from currency in Gen.Elements("USDC", "USDC", "USDC", "EURC")
        from per in Gen.Elements(0, 0, 1, 2, 7, 1000, ToolDefinition.MaxPerTokens)
        select new ToolPrice(new Amount(micro, Currency.Parse(currency)), per)
    ).ToArbitrary();

    [Property(MaxTest = 2000)]
    public Property Price_within_a_limit_never_costs_more_than_the_limit() => Prop.ForAll(Prices, Prices, (price, limit) =>
        {
            Assert.True(price.IsWithin(price));
            if (price.Amount.IsZero)
            {
                Assert.True(price.IsWithin(limit));
                return;
            }

            var comparable = price.Amount.Currency == limit.Amount.Currency && (price.PerTokens > 0) == (limit.PerTokens > 0);
            var costsMore = comparable && new[] { 1L, 2, 3, 7, 14, 999, 1000 }.Any(tokens => CostOf(price, tokens) > CostOf(limit, tokens));
            Assert.False(price.IsWithin(limit) && (!comparable || costsMore));
            Assert.True(price.IsWithin(limit) || !comparable || limit.IsWithin(price));
        });

    [Property(MaxTest = 500)]
    public Property Max_price_of_the_call_takes_precedence_over_the_quote() => Prop.ForAll(Prices, Prices, Prices, (price, allowed, known) =>
        {
            Assert.Null(PriceLimits.Validate(price, price, null));
            Assert.Null(PriceLimits.Validate(price, null, price));
            Assert.Equal(price.IsWithin(allowed) ? null : ErrorCodes.PriceChanged, PriceLimits.Validate(price, allowed, known)?.Code);
            Assert.Equal(price.IsWithin(known) ? null : ErrorCodes.PriceChanged, PriceLimits.Validate(price, null, known)?.Code);
            Assert.Equal(price.Amount.IsZero ? null : ErrorCodes.PaymentRequired, PriceLimits.Validate(price, null, null)?.Code);
        });

    [Fact]
    public void Quotes_survive_a_restart_and_only_the_most_recent_are_retained()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-prices-");
        const int capacity = 100;
        using (var prices = new PriceQuotes(directory.FullName, NoLogger.Instance, capacity))
        {
            for (var i = 0; i < 5 * capacity; i += 50)
            {
                prices.Put(Enumerable.Range(i, 50).Select(n => (new ToolId($"tool {n}"), Of(n))));
                prices.Put((new("again and again"), Of(i)));
            }

            Assert.Null(prices.Find(new("tool 0")));
        }

        using (var prices = new PriceQuotes(directory.FullName, NoLogger.Instance, capacity))
        {
            Assert.Equal(Of(450), prices.Find(new("again and again")));
            Assert.All(Enumerable.Range(401, capacity - 1), n => Assert.Equal(Of(n), prices.Find(new($"tool {n}"))));
            Assert.All(Enumerable.Range(0, 401), n => Assert.Null(prices.Find(new($"tool {n}"))));
        }

        directory.Delete(recursive: true);
    }

    private static ToolPrice Of(int n) => new(new Amount((ulong)n, Currency.Parse("EURC")), n % 3);

    private static Amount CostOf(ToolPrice price, long tokens) => new ToolDefinition("t", "", [], "{}", price.Amount, price.PerTokens).GetCost(tokens);
}
