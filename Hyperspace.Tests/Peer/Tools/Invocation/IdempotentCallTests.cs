using System.Text.Json.Nodes;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests with two full peers that a call repeated with the same idempotency key runs once, is paid once and always returns its result.</summary>
[ThoroughClass]
public sealed class IdempotentCallTests() : RealTimeTest(usesTcp: true)
{
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;
    private CountingTool _tool = null!;
    private string _session = "";

    public override async Task InitializeAsync()
    {
        (_buyer, _seller, _tool) = await Network.StartTradeAsync(areStrangers: true);
        _session = (await _buyer.BeginAsync(_seller, 5)).Id;
    }

    public static TheoryData<string, decimal, int> Tools =>
        new()
        {
            { "paid", 0.01m, 0 },
            { "paid, with a large answer", 0.01m, 600_000 },
            { "free", 0, 0 },
            { "free, with a large answer", 0, 600_000 },
            { "own", 0, 0 },
            { "own, with a large answer", 0, 600_000 },
        };

    [Theory]
    [MemberData(nameof(Tools))]
    public async Task Repeated_call_returns_the_same_result_and_is_run_paid_and_traced_once(string kind, decimal price, int padding)
    {
        _tool.Padding = padding;
        var tool = await ToolAsync(kind, price);
        var first = Result(await InvokeAsync(tool, "a", 1));
        Assert.Equal((true, price), (first["ok"]!.GetValue<bool>(), first["cost"]!.GetValue<decimal>()));
        foreach (var timeoutMs in new[] { 30_000, 10_000 })
        {
            var again = Result(await InvokeAsync(tool, "a", 1, timeoutMs));
            Assert.Null(again["step"]);
            Assert.Equal(Normalize(first), Normalize(again));
        }

        foreach (var (other, number) in new[] { (tool, 2), (await ToolAsync("other " + kind, price), 1) })
        {
            Assert.Equal("CONFLICT", CodeOf(await InvokeAsync(other, "a", number)));
        }

        Assert.Equal((price, 1, 1), await GetTotalsAsync());
        Assert.Equal("served 2", Result(await InvokeAsync(tool, "b", 2))["content"]!.GetValue<string>().Split('.')[0]);
        Assert.Equal((2 * price, 2, 2), await GetTotalsAsync());
    }

    [Fact]
    public async Task Call_rejected_before_it_ran_can_be_retried_with_the_same_key()
    {
        var tool = await ToolAsync("refused", 0.01m);
        Assert.Equal("PRICE_CHANGED", CodeOf(await InvokeAsync(tool, "a", 1, maxPrice: 0.009m)));
        Assert.Equal("BUDGET_EXCEEDED", CodeOf(await InvokeAsync(await ToolAsync("too dear", 6m), "a", 1, maxPrice: 6m)));
        Assert.Equal(0.01m, Result(await InvokeAsync(tool, "a", 1))["cost"]!.GetValue<decimal>());
    }

    [Fact]
    public async Task Paid_call_returns_its_result_again_after_a_price_increase_or_session_end()
    {
        var tool = await ToolAsync("rising", 0.01m);
        var first = Result(await InvokeAsync(tool, "a", 1))["content"]!.GetValue<string>();
        await _seller.OfferAsync(_tool.Url, "rising", 1m);
        await _buyer.RequestAsync("state.end", new JsonObject { ["sessionId"] = _session });
        Assert.Equal(first, Result(await InvokeAsync(tool, "a", 1))["content"]!.GetValue<string>());
        Assert.Equal("SESSION_ENDED", CodeOf(await InvokeAsync(tool, "b", 1, maxPrice: 1m)));
    }

    [Fact]
    public async Task Invoke_command_is_idempotent_without_a_session()
    {
        var tool = await ToolAsync("by-verb", 0.01m);
        string[] arguments = ["invoke", tool, """{"number":1}""", "--max-price", "0.01", "--idempotency-key", "job 17", "--data", _buyer.DataDirectory];
        for (var again = 0; again < 2; again++)
        {
            var result = await Cli.RunAsync(null, arguments);
            Assert.Equal((0, "served 1"), (result.ExitCode, result.Output.Trim()));
        }

        Assert.Equal(1, _tool.Served);
        arguments[2] = "{}";
        Assert.Equal("CONFLICT", JsonNode.Parse((await Cli.RunAsync(null, [.. arguments, "--json"])).Output)!["error"]!["code"]!.GetValue<string>());
    }

    [Fact]
    public async Task Invoke_command_can_be_retried_with_a_sufficient_budget()
    {
        var tool = await ToolAsync("dear-by-verb", 0.5m);
        string[] arguments = ["invoke", tool, "{}", "--max-price", "0.5", "--idempotency-key", "order 1", "--data", _buyer.DataDirectory];
        Assert.StartsWith("BUDGET_EXCEEDED", (await Cli.RunAsync(null, arguments)).Errors, StringComparison.Ordinal);
        for (var again = 0; again < 2; again++)
        {
            var result = await Cli.RunAsync(null, [.. arguments, "--budget", "1"]);
            Assert.Equal((0, "served 1"), (result.ExitCode, result.Output.Trim()));
        }
    }

    [Fact]
    public async Task Cached_result_is_returned_after_the_tool_is_unregistered()
    {
        await _seller.OfferAsync(_tool.Url, "gone", 0);
        await using var caller = await HostilePeer.StartAsync();
        await caller.DialAsync(_seller.Address);
        var call = new ToolInvocation
        {
            RequestId = "r1",
            Tool = "gone",
            Params = "{}",
            ToEnd = true,
        };
        var first = await caller.InvokeAsync(_seller.PeerId, call);
        await _seller.RequestAsync("tool.unregister", new JsonObject { ["name"] = "gone" });
        Assert.Equal(first[^1].Outcome, (await caller.InvokeAsync(_seller.PeerId, call))[^1].Outcome);
        Assert.Equal("TOOL_NOT_FOUND", (await caller.InvokeAsync(_seller.PeerId, new ToolInvocation(call) { RequestId = "r2" }))[^1].Refused.Code);
    }

    /// <summary>Returns the result as JSON without its duration, step and budget.</summary>
    private static string Normalize(JsonNode result)
    {
        (result["durationMs"], result["step"], result["budget"]) = (null, null, null);
        return result.ToJsonString();
    }

    private static JsonNode Result(JsonNode reply) => reply["result"] ?? throw new InvalidOperationException(reply.ToJsonString());

    private static string? CodeOf(JsonNode reply) => reply["error"]?["data"]?["code"]?.GetValue<string>();

    /// <summary>Registers the counting tool on the seller, or locally on the buyer, and returns the tool id.</summary>
    private async Task<string> ToolAsync(string kind, decimal price)
    {
        var name = string.Concat(kind.Select(c => char.IsAsciiLetter(c) ? c : '-'));
        return await (kind.Contains("own", StringComparison.Ordinal) ? _buyer : _seller).OfferAsync(_tool.Url, name, price);
    }

    private Task<JsonNode> InvokeAsync(string tool, string key, int number, decimal maxPrice = 0.01m) =>
        _buyer.RequestAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = tool,
                ["params"] = new JsonObject { ["number"] = number },
                ["sessionId"] = _session,
                ["idempotencyKey"] = key,
                ["maxPrice"] = maxPrice,
                ["timeoutMs"] = HangGuard.Milliseconds,
            }
        );

    /// <summary>Returns the session's spent amount, its step count and the number of tool runs.</summary>
    private async Task<(decimal Spent, int Steps, int Served)> GetTotalsAsync()
    {
        var session = Result(await _buyer.RequestAsync("state.get", new JsonObject { ["sessionId"] = _session }));
        Assert.Equal(0, session["budget"]!["reserved"]!.GetValue<decimal>());
        return (session["budget"]!["spent"]!.GetValue<decimal>(), session["trace"]!.AsArray().Count, _tool.Served);
    }
}
