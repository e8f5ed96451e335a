using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

[ThoroughClass]
public sealed class RatingAudienceTests : VirtualTimeTest
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Public_rating_falls_after_failed_calls_and_counts_no_hidden_failure_as_a_success(bool answers)
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync(areStrangers: true);
        var session = await buyer.BeginAsync(seller);
        for (var i = 0; i < 13; i++)
        {
            tool.Break(!answers && i % 2 == 1);
            await session.InvokeAsync();
        }

        foreach (var (wrong, audience) in answers ? new[] { (1, Audience.Public), (12, Audience.Private) } : [])
        {
            buyer.Get<ActorRegistry>().Get<ActorKeys.Reputation>().Tell(new ReputationCommands.Judged(seller.Id, wrong, audience));
        }

        var newcomer = await Network.StartAsync("newcomer");
        await newcomer.ConnectAsync(buyer);
        await newcomer.ConnectAsync(seller);
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        Assert.InRange((await newcomer.CallAsync(new ReputationGet(seller.Id))).Reputation, 0, 0.48);
    }

    [Fact]
    public async Task Circle_keeps_its_verdicts_when_a_public_rating_omits_them()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync(areStrangers: true);
        var teammate = await Network.StartNeighborAsync("teammate");
        await Network.CreateCircleAsync([buyer, teammate]);
        using var listener = await RatingListener.StartAsync(seller);
        await buyer.DiscoverAsync($"{seller.Id}/count");
        var session = await buyer.BeginAsync(seller);
        for (var i = 0; i < 4; i++)
        {
            Assert.True((await session.InvokeAsync()).Ok);
        }

        await listener.NextAsync();
        var reputation = buyer.Get<ActorRegistry>().Get<ActorKeys.Reputation>();
        reputation.Tell(new ReputationCommands.Judged(seller.Id, 3, buyer.Get<IPeerDirectory>().Circles[0].Audience));
        reputation.Tell(new ReputationCommands.Judged(seller.Id, 0, Audience.Public));

        Assert.Equal(1, (await listener.NextAsync()).Rating.Entry.Value, tolerance: 0.01);
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        Assert.InRange((await teammate.CallAsync(new ReputationGet(seller.Id))).Reputation, 0, 0.49);
    }
}
