using Hyperspace.Actors.Tools.Shop;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Host.Pay;

/// <summary>Tests the daily limits on the transactions that a seller pays for.</summary>
public class SponsoredTransactionsTests
{
    [Fact]
    public void Transactions_are_limited_per_payer_and_in_total_until_sales_pay_for_them()
    {
        var time = new FakeTimeProvider();
        var sponsored = new SponsoredTransactions(time);
        Assert.Equal(BatchLimits.TransactionsPerPayerAndDay, Acquire(_ => "payer"));
        Assert.Equal(BatchLimits.TransactionsPerDay - BatchLimits.TransactionsPerPayerAndDay, Acquire(n => $"stranger {n}"));

        sponsored.RecordSale("payer", BatchLimits.MinDepositMicro - 1);
        Assert.Equal(0, Acquire(_ => "payer"));
        sponsored.RecordSale("payer", 1);
        Assert.Equal(1, Acquire(_ => "payer"));

        time.Advance(TimeSpan.FromDays(1));
        Assert.Equal(BatchLimits.TransactionsPerPayerAndDay, Acquire(_ => "payer"));

        int Acquire(Func<int, string> payer) => Enumerable.Range(0, 1000).Count(n => sponsored.TryAcquire(payer(n)));
    }
}
