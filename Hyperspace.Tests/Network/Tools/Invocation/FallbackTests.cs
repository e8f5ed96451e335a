using System.Text.Json;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Actor = Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests when <c>tool.invoke</c> may send a call to a second tool.</summary>
[ThoroughClass]
public sealed class FallbackTests : VirtualTimeTest
{
    private const decimal Price = 0.001m;

    private TestPeer Buyer => Network.Peers[0];

    private TestPeer First => Network.Peers[1];

    private TestPeer Second => Network.Peers[2];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Network.StartStrangersAsync(3);
        await Buyer.TrustAsync(First.Id);
    }

    [Fact]
    public async Task Unreachable_tool_is_replaced_within_trust_and_price_and_a_retry_pays_nobody_again()
    {
        var (first, second) = (await CountingTool.StartAsync(Network), await CountingTool.StartAsync(Network));
        string[] ids = [await OfferAsync(First, first.Url, Price), await OfferAsync(Second, second.Url, 2 * Price)];
        var call = await CreateCallAsync(ids[0]) with { MaxPrice = 2 * Price };
        await First.KillAsync();
        await Network.PassAsync(TimeSpan.FromSeconds(2));
        Assert.Equal("INVALID_PARAMS", await Buyer.CallAsync(call with { IdempotencyKey = null }).ErrorCodeAsync());
        Assert.Equal("PEER_UNREACHABLE", await Buyer.CallAsync(call).ErrorCodeAsync());
        await Buyer.TrustAsync(Second.Id);
        Assert.Equal("PEER_UNREACHABLE", await Buyer.CallAsync(call with { MaxPrice = null }).ErrorCodeAsync());
        Assert.Equal(0, second.Served);

        var result = await Buyer.CallAsync(call);
        Assert.Equal(ids, result.Tried);
        await First.StartAsync();
        await Buyer.RestartAsync();
        await Buyer.ReconnectAsync(First);
        Assert.Equal(result.Content, (await Buyer.CallAsync(call)).Content);
        Assert.Equal((0, 1, 2 * Price), (first.Served, second.Served, (await Buyer.CallAsync(new StateGet(call.SessionId))).Budget.Spent));

        // The failure is an outcome, but the answer has none until this vote.
        foreach (var id in ids)
        {
            Assert.Equal(
                id == ids[0] ? 2 : 1,
                (int)
                    (
                        await Buyer.CallAsync(
                            "matrix.feedback",
                            new
                            {
                                id,
                                query = "count",
                                vote = 1,
                            }
                        )
                    )["outcomes"]!
            );
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Call_with_an_unknown_outcome_never_reaches_a_second_tool(int price)
    {
        await Buyer.TrustAsync(Second.Id);
        var (first, second) = (await CountingTool.StartAsync(Network), await CountingTool.StartAsync(Network));
        var call = await CreateCallAsync(await OfferAsync(First, first.Url, price * Price));
        await OfferAsync(Second, second.Url, 0);
        using var gate = first.Close();
        var interrupted = Buyer.CallAsync(call).ErrorCodeAsync();
        await gate.Reached;
        await First.KillAsync();
        await interrupted;
        await Buyer.CallAsync(call).ErrorCodeAsync();
        Assert.Equal(0, second.Served);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Tool_that_ran_and_failed_is_replaced_only_if_it_is_read_only(bool isReadOnly)
    {
        var broken = await Network.StartSiteAsync(site => site.MapPost("/", () => Results.StatusCode(500)));
        var second = await CountingTool.StartAsync(Network);
        await Buyer.TrustAsync(Second.Id);
        var call = await CreateCallAsync(await OfferAsync(First, new(broken.Urls.First()), Price, isReadOnly));
        await OfferAsync(Second, second.Url, Price, isReadOnly);
        Assert.Equal((isReadOnly, isReadOnly), ((await Buyer.CallAsync(call)).Ok, (await Buyer.CallAsync(call)).Ok));
        Assert.Equal(isReadOnly ? (1, Price) : (0, 0), (second.Served, (await Buyer.CallAsync(new StateGet(call.SessionId))).Budget.Spent));
    }

    [Fact]
    public async Task Writing_tool_is_not_replaced_by_another_action_that_matches_the_query()
    {
        await Buyer.TrustAsync(Second.Id);
        var tool = await CountingTool.StartAsync(Network);
        var call = await CreateCallAsync(await OfferAsync(First, tool.Url, 0, name: "raise-count"));
        await OfferAsync(Second, tool.Url, 0, name: "delete-count");
        await First.KillAsync();
        await Network.PassAsync(TimeSpan.FromSeconds(2));

        Assert.Equal(("PEER_UNREACHABLE", 0), (await Buyer.CallAsync(call).ErrorCodeAsync(), tool.Served));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Burst_goes_to_the_second_stranger_without_waiting_for_one_that_withdrew_or_stopped(bool withdraws)
    {
        await Buyer.CallAsync("trust.set", new { peerId = First.Id, relation = "stranger" });
        var tool = await CountingTool.StartAsync(Network);
        var call = await CreateCallAsync(await OfferAsync(First, tool.Url, Price));
        await OfferAsync(Second, tool.Url, Price);
        await (withdraws ? First.CallAsync(new ToolUnregister("count")) : First.StopAsync());
        await Network.PassAsync(TimeSpan.FromSeconds(2));
        var started = Network.Time.GetTimestamp();

        var results = await Task.WhenAll(
            Enumerable
                .Range(0, 80)
                .Select(i => Buyer.CallAsync(call with { IdempotencyKey = $"k{i}", Params = JsonSerializer.SerializeToElement(new { number = i }) }))
        );

        Assert.Equal((80, 80), (results.Count(result => result.Ok), tool.Served));
        Assert.InRange(Network.Time.GetElapsedTime(started).TotalSeconds, 0, 5);
    }

    private async Task<ToolInvoke> CreateCallAsync(string id) =>
        new(id, (await Buyer.CallAsync(new StateBegin(1))).Id, JsonSerializer.SerializeToElement(new { number = 1 }), IdempotencyKey: "k", Fallback: "count");

    private async Task<string> OfferAsync(TestPeer seller, Uri url, decimal price, bool isReadOnly = false, string name = "count")
    {
        var tool = new Actor.ToolDefinition(name, $"Runs {name}.", [], """{"type":"object"}""", Amount.MicroUsdc((ulong)(price * Amount.Scale)))
        {
            Hints = new(null, isReadOnly, null, null, null),
        };
        var register = new Actor.ToolCommands.Register(tool, new("http", JsonSerializer.Serialize(new { url })))
        {
            Audience = new(Contracts.Circles.Audience.Public),
        };
        var id = (await seller.AskAsync<ActorKeys.Tools, Actor.ToolRegistered>(register)).ToolId;
        await Buyer.DiscoverAsync(id);
        return id;
    }
}
