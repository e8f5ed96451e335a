using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests ratings of streams.</summary>
[ThoroughClass]
public sealed class StreamRatingTests : VirtualTimeTest
{
    [Fact]
    public async Task Stream_is_rated_by_a_receipt_for_its_cost_even_when_it_ends_at_its_limit()
    {
        var (payer, payee, _) = await Network.StartTradeAsync();
        await payee.SellTokensAsync(payer);
        using var listener = await RatingListener.StartAsync(payee);
        var session = await payer.BeginAsync(payee);
        var whole = await session.StreamAsync(tokens: 501, ahead: 64, perVoucher: 32, maxCost: 0.1m);

        // The payer rates the first stream automatically.
        var (rating, _) = await listener.NextAsync();
        Assert.Equal((whole.Receipt!.RequestId, 752UL, 1.0, payee.Id), (rating.Entry.ReceiptId, rating.Entry.PaidMicroUnits, rating.Entry.Value, rating.Ratee));
        Assert.Equal((0.000752m, 0.000752m), (whole.Receipt.Spent, whole.Cost));

        var limited = await session.StreamAsync(tokens: 1_000, ahead: 20, perVoucher: 10, maxCost: 0.00015m);
        Assert.False(limited.Ok);
        foreach (var (stream, micros) in new[] { (limited, 150UL), (whole, 752UL) })
        {
            var rated = await payer.CallAsync(new ReputationRate(0.5, RequestId: stream.Receipt!.RequestId));
            Assert.Equal((payee.Id, 1), (rated.Peers[0], rated.Gossiped));
            (rating, _) = await listener.NextAsync();
            Assert.Equal((stream.Receipt!.RequestId, micros, 0.5), (rating.Entry.ReceiptId, rating.Entry.PaidMicroUnits, rating.Entry.Value));
        }
    }
}
