using System.Text.Json.Nodes;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests with two full peers that a caller never pays more than the quoted price, the last paid price or the call's maximum price.</summary>
[ThoroughClass]
public sealed class PriceLimitTests : RealTimeTest
{
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;
    private CountingTool _tool = null!;
    private string _session = "";

    public override async Task InitializeAsync()
    {
        (_buyer, _seller, _tool) = await Network.StartTradeAsync(areStrangers: true);
        await _seller.TrustAsync(_buyer.Id);
        _session = (await _buyer.BeginAsync(_seller, 5)).Id;
    }

    [Fact]
    public async Task Increased_price_is_not_paid_until_it_is_quoted()
    {
        var tool = await _seller.OfferAsync(_tool.Url, "risen", 0.01m);
        await _buyer.DiscoverAsync(tool);
        Assert.Equal(0.01m, CostOf(await InvokeAsync(tool)));

        await _seller.OfferAsync(_tool.Url, "risen", 1.5m);
        for (var again = 0; again < 3; again++)
        {
            var error = (await InvokeAsync(tool))["error"]!;
            Assert.Equal("PRICE_CHANGED", error["data"]!["code"]!.GetValue<string>());
            Assert.Equal("""{"amount":1.5,"currency":"USDC","perTokens":0}""", error["data"]!["price"]!.ToJsonString());
            Assert.Equal("""{"amount":0.01,"currency":"USDC","perTokens":0}""", error["data"]!["limit"]!.ToJsonString());
            Assert.Contains("1.5 USDC", error["message"]!.GetValue<string>(), StringComparison.Ordinal);
            Assert.Contains("0.01 USDC", error["message"]!.GetValue<string>(), StringComparison.Ordinal);
            Assert.Equal((0.01m, 0m), await BudgetAsync());
        }

        await _buyer.DiscoverAsync(tool, 1.5m);
        Assert.Equal(1.5m, CostOf(await InvokeAsync(tool)));
    }

    [Fact]
    public async Task Unquoted_tool_requires_a_max_price_and_the_paid_price_becomes_the_limit()
    {
        var tool = await _seller.OfferAsync(_tool.Url, "unseen", 0.02m);
        for (var again = 0; again < 2; again++)
        {
            var error = (await InvokeAsync(tool))["error"]!;
            Assert.Equal("PAYMENT_REQUIRED", error["data"]!["code"]!.GetValue<string>());
            Assert.Equal(0.02m, error["data"]!["price"]!["amount"]!.GetValue<decimal>());
            Assert.Contains("maxPrice", error["message"]!.GetValue<string>(), StringComparison.Ordinal);
        }

        Assert.Equal("PRICE_CHANGED", (await InvokeAsync(tool, maxPrice: 0.019m))["error"]!["data"]!["code"]!.GetValue<string>());
        Assert.Equal((0m, 0m), await BudgetAsync());
        Assert.Equal(0.02m, CostOf(await InvokeAsync(tool, maxPrice: 0.02m)));
        Assert.Equal(0.02m, CostOf(await InvokeAsync(tool)));
    }

    [Fact]
    public async Task Increased_price_within_the_max_price_is_paid_immediately()
    {
        var tool = await _seller.OfferAsync(_tool.Url, "allowed", 0.01m);
        await _buyer.DiscoverAsync(tool);
        await _seller.OfferAsync(_tool.Url, "allowed", 0.03m);
        Assert.Equal(0.03m, CostOf(await InvokeAsync(tool, maxPrice: 0.05m)));
        Assert.Equal((0.03m, 0m), await BudgetAsync());
    }

    [Theory]
    [AmountData(null, 0.01)]
    [AmountData("500", 0)]
    public async Task Only_the_lower_price_is_charged_after_a_price_drop(string? fail, decimal cost)
    {
        var tool = await _seller.OfferAsync(_tool.Url, "fallen", 1.9m);
        await _buyer.DiscoverAsync(tool, 1.9m);
        await _seller.OfferAsync(_tool.Url, "fallen", 0.01m);
        Assert.Equal(cost, CostOf(await InvokeAsync(tool, fail: fail)));
        Assert.Equal((cost, 0m), await BudgetAsync());
    }

    [Fact]
    public async Task Free_tool_needs_no_quote_and_is_not_paid_after_it_gets_a_price()
    {
        var tool = await _seller.OfferAsync(_tool.Url, "free", 0m);
        Assert.Equal(0m, CostOf(await InvokeAsync(tool)));
        await _buyer.DiscoverAsync(tool, 0m);
        await _seller.OfferAsync(_tool.Url, "free", 0.01m);
        Assert.Equal("PRICE_CHANGED", (await InvokeAsync(tool))["error"]!["data"]!["code"]!.GetValue<string>());
        Assert.Equal((0m, 0m), await BudgetAsync());
    }

    [ThoroughFact]
    public async Task Invoke_command_enforces_the_quote_unless_max_price_is_given()
    {
        var tool = await _seller.OfferAsync(_tool.Url, "by-verb", 0.01m);
        Assert.Equal(0, (await Cli.RunAsync(null, "discover", "by-verb", "--data", _buyer.DataDirectory)).ExitCode);
        await _seller.OfferAsync(_tool.Url, "by-verb", 0.02m);
        var refused = await Cli.RunAsync(null, "invoke", tool, "{}", "--data", _buyer.DataDirectory);
        Assert.NotEqual(0, refused.ExitCode);
        Assert.Contains("0.02 USDC", refused.Errors, StringComparison.Ordinal);
        Assert.Contains("0.01 USDC", refused.Errors, StringComparison.Ordinal);
        var paid = await Cli.RunAsync(null, "invoke", tool, "{}", "--max-price", "0.02", "--data", _buyer.DataDirectory);
        Assert.True(paid.ExitCode == 0, paid.Errors);
    }

    private static decimal CostOf(JsonNode reply) =>
        reply["result"] is { } result ? result["cost"]!.GetValue<decimal>() : throw new InvalidOperationException(reply.ToJsonString());

    private async Task<JsonNode> InvokeAsync(string tool, decimal? maxPrice = null, string? fail = null) =>
        await _buyer.RequestAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = tool,
                ["params"] = new JsonObject { ["fail"] = fail },
                ["sessionId"] = _session,
                ["maxPrice"] = maxPrice,
            }
        );

    private async Task<(decimal Spent, decimal Reserved)> BudgetAsync()
    {
        var budget = (await _buyer.RequestAsync("state.get", new JsonObject { ["sessionId"] = _session }))["result"]!["budget"]!;
        return (budget["spent"]!.GetValue<decimal>(), budget["reserved"]!.GetValue<decimal>());
    }
}
