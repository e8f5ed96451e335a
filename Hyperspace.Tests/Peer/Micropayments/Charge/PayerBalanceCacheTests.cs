using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Contracts.Money;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>Tests when a payer's balance is read from the chain.</summary>
public class PayerBalanceCacheTests
{
    [Theory]
    [InlineData(0, 1, 0)]
    [InlineData(0, 2, 5000)]
    [InlineData(1000, 29, 1000)]
    [InlineData(1000, 30, 5000)]
    public async Task Balance_that_is_insufficient_is_read_again_sooner(int first, int seconds, int expected)
    {
        var (chain, time) = (new FakeChain(Payer.Chain) { Balance = first }, new FakeTimeProvider());
        var cache = new PayerBalanceCache(chain, time);
        await cache.GetBalanceAsync(Payer.Chain.ChainId, "0x01", Amount.MicroUsdc(1000));

        chain.Balance = 5000;
        time.Advance(TimeSpan.FromSeconds(seconds));

        Assert.Equal((ulong)expected, (await cache.GetBalanceAsync(Payer.Chain.ChainId, "0x01", Amount.MicroUsdc(1000))).MicroUnits);
    }
}
