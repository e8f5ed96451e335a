using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests that strangers learn from each other's runs. The lab's case <c>open-network</c> does the same with real processes.</summary>
public sealed class OpenNetworkTests : VirtualTimeTest
{
    private const string Name = "order-status";
    private const string Sentence = "where is the delivery of my order";
    private const string ValidId = "00000042";

    [Theory]
    [AmountData(0.001)]
    [AmountData(0)]
    public async Task First_sample_teaches_its_buyer_and_the_first_search_of_a_newcomer(decimal price)
    {
        var good = await StartSellersAsync(price);
        var buyer = await JoinAsync("buyer");
        Assert.Equal((false, true, true), (await BuyAsync(buyer), await BuyAsync(buyer), await BuyAsync(buyer)));
        await Network.PassAsync(TimeSpan.FromSeconds(10));

        Assert.Equal(good, (await (await JoinAsync("by-name")).CallAsync(new ToolDiscover(Name, Limit: 1))).List![0].Id);
        Assert.Equal(good, (await (await JoinAsync("by-sentence")).CallAsync(new ToolDiscover(Sentence))).List![0].Id);
        Assert.Equal(good, (await (await JoinAsync("by-matrix")).CallAsync(new MatrixSearch(Sentence, Limit: 1)))[0].Id);
    }

    [Fact]
    public async Task Rejected_arguments_do_not_lose_a_seller()
    {
        var good = await StartSellersAsync(0.001m);
        var buyer = await JoinAsync("buyer");
        await buyer.CallAsync(new ToolDiscover(Name));
        var session = await buyer.CallAsync(new StateBegin(1));
        foreach (var id in new[] { "42", "#42" })
        {
            Assert.False((await buyer.CallAsync(new ToolInvoke(good, session.Id, JsonSerializer.SerializeToElement(new { id })))).Ok);
        }

        Assert.Equal(0.5, (await buyer.CallAsync(new ReputationGet(good.Split('/')[0]))).Reputation);
    }

    [Theory]
    [AmountData("outlines", false, 0.001)]
    [AmountData("outlines", false, 0)]
    [AmountData("public", true, 0.001)]
    public async Task Feedback_through_middleware_ranks_tools_for_the_circle_and_only_on_request_for_the_public(string share, bool isPublic, decimal price)
    {
        var good = await StartSellersAsync(price);
        var buyer = await JoinAsync("buyer", share);
        var member = await JoinAsync("member");
        await Network.CreateCircleAsync([buyer, member]);
        var wrong = (await buyer.CallAsync(new ToolDiscover(Name))).List![0].Id;
        var session = await buyer.CallAsync(new StateBegin(1));
        await buyer.CallAsync(new ToolInvoke(wrong, session.Id, JsonSerializer.SerializeToElement(new { id = ValidId })));
        var run = new
        {
            id = Guid.NewGuid().ToString(),
            calls = new[] { new { name = wrong } },
            answer = "Lost.",
        };
        await buyer.CallAsync(
            "agent.step",
            new
            {
                taskType = "support",
                task = Sentence,
                model = "m",
                run,
            }
        );

        // The rejection must replace this success, or the tools would tie.
        await buyer.CallAsync(new LearningFeedback(run.id, JsonSerializer.SerializeToElement(true)));
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        await buyer.CallAsync(
            "learning.feedback",
            new
            {
                runId = run.id,
                reward = 0,
                by = "reviewer",
            }
        );
        await Network.PassAsync(TimeSpan.FromSeconds(10));

        Assert.Equal(good, (await member.CallAsync(new ToolDiscover(Name))).List![0].Id);
        Assert.Equal(isPublic ? good : wrong, (await (await JoinAsync("stranger")).CallAsync(new ToolDiscover(Name))).List![0].Id);
    }

    [Fact]
    public async Task Errors_with_the_status_of_a_success_lower_a_seller()
    {
        var tool = await StartSellersAsync(0.001m, () => Task.FromResult(Results.Json(new { error = "The backend is down." })));
        var buyer = await JoinAsync("buyer");
        var call = await PrepareAsync(buyer.Api, tool);

        await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 5).Select(_ => buyer.Api.CallAsync(call))));

        Assert.InRange((await buyer.CallAsync(new ReputationGet(tool.Split('/')[0]))).Reputation, 0, 0.49);
    }

    [Fact]
    public async Task Token_lowers_no_seller_with_a_short_deadline_or_a_run_outside_its_tools()
    {
        var tool = await StartSellersAsync(0.001m, RespondSlowlyAsync);
        var buyer = await JoinAsync("buyer");
        await buyer.CallAsync(await PrepareAsync(buyer.Api, tool));
        using var hasty = await ConnectAsync(new("hasty"));
        using var narrow = await ConnectAsync(new("narrow", TaskTypes: ["narrow"], Tools: [Name]));

        var call = await PrepareAsync(hasty, tool) with { TimeoutMs = 150 };
        await Network.RunAsync(Task.WhenAny(hasty.CallAsync(call)));
        await Network.RunAsync(narrow.CallAsync(new SelfImprovingRecordTrajectory("narrow", [new(tool)], 0, JsonSerializer.SerializeToElement(Sentence))));
        await Network.PassAsync(TimeSpan.FromSeconds(10));

        Assert.InRange((await buyer.CallAsync(new ReputationGet(tool.Split('/')[0]))).Reputation, 0.6, 1);

        async Task<ApiClient> ConnectAsync(TokenCreate token) => new(buyer.CreateHttpClient(), buyer.Api.Address.Url, (await buyer.CallAsync(token)).Secret);

        async Task<IResult> RespondSlowlyAsync()
        {
            await Task.Delay(TimeSpan.FromSeconds(1), Network.Time);
            return Results.Text("delivered");
        }
    }

    private async Task<ToolInvoke> PrepareAsync(ApiClient caller, string tool)
    {
        await Network.RunAsync(caller.CallAsync(new ToolDiscover(Name)));
        return new(tool, (await Network.RunAsync(caller.CallAsync(new StateBegin(1)))).Id, JsonSerializer.SerializeToElement(new { id = ValidId }));
    }

    // Returns the ID of the good tool. The wrong seller has the lower peer ID, so it wins ties.
    private async Task<string> StartSellersAsync(decimal price, Func<Task<IResult>>? respond = null)
    {
        var site = await Network.StartSiteAsync(app =>
            app.MapPost("/{answer}", (string answer, Order order) =>
                respond?.Invoke() ?? Task.FromResult(order.Id == ValidId ? Results.Text(answer) : Results.BadRequest())
            )
        );
        TestPeer[] sellers = [await JoinAsync("seller1"), await JoinAsync("seller2")];
        var toolId = "";
        foreach (var (seller, answer) in sellers.OrderBy(seller => seller.Id, StringComparer.Ordinal).Zip(["lost", "delivered"]))
        {
            var provider = new ToolProvider("http", $"{site.Urls.First()}/{answer}");
            var schema = JsonSerializer.SerializeToElement(new { type = "object" });
            await seller.CallAsync(new ToolRegister(Name, "Returns the delivery status of an order.", schema, provider, Price: price, Audience: "public"));
            toolId = $"{seller.Id}/{Name}";
        }

        await Network.PassAsync(TimeSpan.FromSeconds(5));
        return toolId;
    }

    private async Task<TestPeer> JoinAsync(string name, string share = "outlines")
    {
        var peer = Network.Add(name).Set("--share", share);
        await peer.StartAsync();
        foreach (var other in Network.Peers.Where(other => other != peer).Take(2))
        {
            await peer.ConnectAsync(other);
        }

        await Network.PassAsync(TimeSpan.FromSeconds(1));
        return peer;
    }

    // The announcement's first sample, with an honest reward.
    private async Task<bool> BuyAsync(TestPeer buyer)
    {
        var tools = await buyer.CallAsync(new ToolDiscover(Name, MinReputation: 0.8));
        var session = await buyer.CallAsync(new StateBegin(5));
        var result = await buyer.CallAsync(new ToolInvoke(tools.List![0].Id, session.Id, JsonSerializer.SerializeToElement(new { id = ValidId })));
        var steps = (await buyer.CallAsync("state.get", new { sessionId = session.Id }))["trace"];
        await buyer.CallAsync(
            "selfImproving.recordTrajectory",
            new
            {
                taskType = "support",
                steps,
                reward = result.Content == "delivered" ? 0.95 : 0,
            }
        );
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        return result.Content == "delivered";
    }

    private sealed record Order(string Id);
}
