using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Purchases;

[ThoroughClass]
[Nightly]
public sealed class FirstSearchTests : VirtualTimeTest
{
    private const string Query = "track a parcel";

    // The mean, including the link's jitter.
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(125);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Newcomer_gets_the_best_rated_of_its_neighbors_tools_after_one_round_trip(bool usesMatrix)
    {
        var site = await Network.StartSiteAsync(app => app.MapPost("/", () => "Delivered."));
        var sellers = (await Network.StartStrangersAsync(3)).OrderBy(seller => seller.Id, StringComparer.Ordinal).ToList();
        var schema = JsonSerializer.SerializeToElement(new { type = "object" });
        foreach (var seller in sellers)
        {
            await seller.CallAsync(new ToolRegister("track", "Tracks a parcel.", schema, new("http", site.Urls.Single()), Price: 0.001m, Audience: "public"));
        }

        // Ties go to the lowest peer ID.
        var good = $"{sellers[^1].Id}/track";
        foreach (var buyer in await Network.StartStrangersAsync(4))
        {
            await Network.PollAsync(() => buyer.CallAsync(new ToolDiscover(Query)), found => found.List!.Count == sellers.Count);
            Assert.True((await buyer.CallAsync(new ToolInvoke(good, (await buyer.CallAsync(new StateBegin(1))).Id))).Ok);
            await buyer.CallAsync(new ReputationRate(1, sellers[^1].Id));
        }

        var newcomer = await Network.StartNeighborAsync("newcomer");
        await Network.PassAsync(TimeSpan.FromSeconds(30));
        foreach (var other in Network.Peers.Except([newcomer]))
        {
            Network.GetLink(newcomer, other).Delay = TimeSpan.FromMilliseconds(50);
        }

        var startedAt = Network.Time.GetTimestamp();
        var first = usesMatrix ? (await newcomer.CallAsync(new MatrixSearch(Query)))[0].Id : (await newcomer.CallAsync(new ToolDiscover(Query))).List![0].Id;
        Assert.Equal(good, first);
        Assert.InRange(Network.Time.GetElapsedTime(startedAt) / RoundTrip, 0, 1.5);
    }
}
