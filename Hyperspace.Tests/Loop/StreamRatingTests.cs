using System.Text.Json.Nodes;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests ratings of streams. Uses a dedicated pair so that no other payments are rated concurrently.</summary>
public sealed class StreamRatingTests : IAsyncLifetime
{
    private readonly StreamingPair _streaming = new();

    public Task InitializeAsync() => _streaming.InitializeAsync();

    public Task DisposeAsync() => _streaming.DisposeAsync();

    [ThoroughFact]
    public async Task Stream_is_rated_by_a_receipt_for_its_cost_even_when_it_ends_at_its_limit()
    {
        using var listener = await RatingListener.StartAsync(_streaming.Pair.Payee);
        var session = await _streaming.Pair.BeginAsync(1m);
        var whole = await _streaming.StreamAsync(session, tokens: 501, ahead: 64, perVoucher: 32, maxCost: 0.1m);

        // The payer rates the first stream automatically.
        var (rating, _) = await listener.NextAsync();
        Assert.Equal(
            (RequestOf(whole), 752UL, 1.0, _streaming.Pair.Payee.PeerId),
            (rating.Entry.ReceiptId, rating.Entry.PaidMicroUnits, rating.Entry.Value, rating.Ratee)
        );
        Assert.Equal((0.000752m, 0.000752m), (whole["receipt"]!["spent"]!.GetValue<decimal>(), whole["cost"]!.GetValue<decimal>()));

        var limited = await _streaming.StreamAsync(session, tokens: 1_000, ahead: 20, perVoucher: 10, maxCost: 0.00015m);
        Assert.False(limited["ok"]!.GetValue<bool>());
        foreach (var (stream, micros) in new[] { (limited, 150UL), (whole, 752UL) })
        {
            var rated = await _streaming.Pair.Payer.Api.CallAsync("reputation.rate", new JsonObject { ["requestId"] = RequestOf(stream), ["value"] = 0.5 });
            Assert.Equal((_streaming.Pair.Payee.PeerId, 1), (rated!["peers"]![0]!.GetValue<string>(), rated["gossiped"]!.GetValue<int>()));
            (rating, _) = await listener.NextAsync();
            Assert.Equal((RequestOf(stream), micros, 0.5), (rating.Entry.ReceiptId, rating.Entry.PaidMicroUnits, rating.Entry.Value));
        }

        static string RequestOf(JsonNode stream) => stream["receipt"]!["requestId"]!.GetValue<string>();
    }
}
