using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Tools;

public class TokenPriceTests
{
    [Theory]
    [InlineData(1, 1, 42, 42)]
    [InlineData(3, 1000, 0, 0)]
    [InlineData(3, 1000, 1, 1)]
    [InlineData(3, 1000, 333, 1)]
    [InlineData(3, 1000, 334, 2)]
    [InlineData(3, 1000, 1000, 3)]
    [InlineData(0, 1, 1_000_000, 0)]
    public void Stream_cost_is_rounded_up_once_on_the_total(ulong price, int per, long tokens, ulong cost) =>
        Assert.Equal(Amount.MicroUsdc(cost), Tool(price, per).GetCost(tokens));

    [Property]
    public Property Chunk_costs_sum_to_the_stream_cost_for_any_split() =>
        Prop.ForAll(
            Gen.Choose(0, 5_000).ToArbitrary(),
            Gen.Choose(1, ToolDefinition.MaxPerTokens).ToArbitrary(),
            Gen.Choose(0, 300).NonEmptyListOf().ToArbitrary(),
            (price, per, pieces) =>
            {
                var tool = Tool((ulong)price, per);
                long before = 0;
                ulong paid = 0;
                foreach (var piece in pieces)
                {
                    paid += tool.GetCost(before + piece).MicroUnits - tool.GetCost(before).MicroUnits;
                    before += piece;
                }

                Assert.Equal(tool.GetCost(before).MicroUnits, paid);
                Assert.InRange(paid, (ulong)(before * price / per), (ulong)(before * price / per) + 1);
            }
        );

    [Fact]
    public void Total_above_the_maximum_amount_throws() => Assert.ThrowsAny<Exception>(() => Tool(Amount.MaxMicroUnits, 1).GetCost(long.MaxValue));

    private static ToolDefinition Tool(ulong price, int per) => new("t", "", [], "{}", Amount.MicroUsdc(price), per);
}
