using System.Text.Json;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Matrix;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Records;

/// <summary>Tests that members' tools, sums, ratings and settlements follow the record store.</summary>
[ThoroughClass]
public class CircleViewTests : VirtualTimeTest
{
    private const string Query = "count how often it served";

    [Theory]
    [InlineData(10)]
    [InlineData(-120)]
    public async Task Member_with_a_wrong_clock_sells_buys_and_rates(int minutes)
    {
        var peers = await Network.StartCircleAsync(2);
        peers[1].Clock.Skew = TimeSpan.FromMinutes(minutes);
        foreach (var seller in peers)
        {
            await OfferAsync(seller, "count", TestNetwork.CircleName);
            await OfferAsync(seller, "open", "public");
        }

        // By the slow member's dates, its records expire after half an hour.
        await Network.PassAsync(TimeSpan.FromMinutes(minutes < 0 ? 35 : 0));
        foreach (var (buyer, seller) in new[] { (peers[0], peers[1]), (peers[1], peers[0]) })
        {
            await buyer.DiscoverAsync($"{seller.Id}/open");
            await buyer.DiscoverAsync($"{seller.Id}/count");
            await (await buyer.BeginAsync(seller)).BuyAsync();
            Assert.Equal(1, (int)(await buyer.CallAsync("reputation.rate", new { peerId = seller.Id, value = 1 }))["gossiped"]!);
        }
    }

    [Theory]
    [InlineData(10)]
    [InlineData(-120)]
    public async Task Evidence_of_a_member_arrives_despite_its_clock_survives_a_restart_and_goes_with_the_circle(int minutes)
    {
        var (buyer, observer, seller) = await StartWithEvidenceAsync(minutes);
        await observer.RestartAsync();
        await UntilEvidenceAsync(observer, buyer, seller, isKnown: true);

        await observer.CallAsync(new CircleLeave(TestNetwork.CircleName));
        await UntilEvidenceAsync(observer, buyer, seller, isKnown: false);
        await observer.RestartAsync();
        await UntilEvidenceAsync(observer, buyer, seller, isKnown: false);
    }

    [Fact]
    public async Task Evidence_of_a_compromised_member_is_taken_away()
    {
        var (buyer, observer, seller) = await StartWithEvidenceAsync();
        await seller.CallAsync(new CircleRemove(TestNetwork.CircleName, buyer.Id, Compromised: true));
        await UntilEvidenceAsync(observer, buyer, seller, isKnown: false);
    }

    [Fact]
    public async Task Readers_votes_ratings_and_settlements_go_to_nobody()
    {
        var peers = await Network.StartCircleAsync(2, (_, options) => options with { Share = Actors.Runtime.Configuration.ShareMode.None });
        var (seller, reader) = (peers[0], peers[1]);
        await seller.CallAsync(new CirclePromote(TestNetwork.CircleName, reader.Id, "reader"));
        await OfferAsync(seller, "count", "public");
        await reader.DiscoverAsync($"{seller.Id}/count");
        await (await reader.BeginAsync(seller)).BuyAsync();

        Assert.Equal("private", (await reader.CallAsync(new MatrixFeedback(1, $"{seller.Id}/count", Query))).Audience);
        Assert.Equal(0, (int)(await reader.CallAsync("reputation.rate", new { peerId = seller.Id, value = 1 }))["gossiped"]!);
        await reader.CallAsync("ledger.closeRound");
        await Network.PollAsync(() => reader.CallAsync(new LedgerSettlements()), view => view.Own.Single().Published);
        Assert.Empty(reader.Get<RecordStore>().List([EnvelopeTypes.MatrixDelta, EnvelopeTypes.Rating, EnvelopeTypes.Settlement]));
    }

    [Fact]
    public async Task Tool_that_was_registered_on_a_full_disk_reaches_the_circle_afterwards()
    {
        var peers = await Network.StartCircleAsync(2);
        peers[0].Disk.Fail(file: RecordStore.FileName);
        await OfferAsync(peers[0], "count", TestNetwork.CircleName);
        Assert.False(peers[1].Wiretap.HasReceived("Counts how often"));

        peers[0].Disk.Repair();
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        await peers[1].DiscoverAsync($"{peers[0].Id}/count");
    }

    private async Task<(TestPeer Buyer, TestPeer Observer, TestPeer Seller)> StartWithEvidenceAsync(int skewMinutes = 0)
    {
        var peers = await Network.StartCircleAsync(3, (_, options) => options with { Share = Actors.Runtime.Configuration.ShareMode.None });
        var (seller, buyer, observer) = (peers[0], peers[1], peers[2]);
        buyer.Clock.Skew = TimeSpan.FromMinutes(skewMinutes);
        await OfferAsync(seller, "count", "public");
        await OfferAsync(buyer, "inner", TestNetwork.CircleName);
        await buyer.DiscoverAsync($"{seller.Id}/count");
        await (await buyer.BeginAsync(seller)).BuyAsync();
        await buyer.CallAsync(new MatrixFeedback(1, $"{seller.Id}/count", Query));
        await buyer.CallAsync("ledger.closeRound");
        await UntilEvidenceAsync(observer, buyer, seller, isKnown: true);
        return (buyer, observer, seller);
    }

    private async Task UntilEvidenceAsync(TestPeer observer, TestPeer buyer, TestPeer seller, bool isKnown)
    {
        await Network.PollAsync(() => observer.SearchAsync(Query), hits => hits.Any(hit => hit.Capability.PeerId == buyer.Id) == isKnown);
        await Network.PollAsync(
            () => observer.SearchAsync(Query),
            hits => hits.Any(hit => hit.Why.Contains("similar queries", StringComparison.Ordinal)) == isKnown
        );
        await Network.PollAsync(() => observer.CallAsync(new ReputationGet(seller.Id)), view => view.Reputation > 0.5 == isKnown);
        await Network.PollAsync(() => observer.CallAsync(new LedgerSettlements()), view => view.Heard.Any(heard => heard.PeerId == buyer.Id) == isKnown);
    }

    private async Task OfferAsync(TestPeer seller, string name, string audience)
    {
        var (schema, tool) = (JsonSerializer.SerializeToElement(new { type = "object" }), await CountingTool.StartAsync(Network));
        await seller.CallAsync(new ToolRegister(name, "Counts how often it served.", schema, new("http", tool.Url.ToString()), [], 0.01m, Audience: audience));
    }
}
