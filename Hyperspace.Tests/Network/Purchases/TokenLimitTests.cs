using System.Net.Http.Json;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using ErrorCodes = Hyperspace.Contracts.ErrorCodes;

namespace Hyperspace.Tests.Purchases;

/// <summary>Tests the spending limit of an agent token, which is also the limit of an actor system's key.</summary>
[ThoroughClass]
public sealed class TokenLimitTests : VirtualTimeTest
{
    private static readonly JsonElement Empty = JsonSerializer.SerializeToElement(new { });
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;
    private CountingTool _tool = null!;
    private string _secret = "";
    private string _session = "";

    private string ToolId => $"{_seller.Id}/count";

    [Fact]
    public async Task Every_route_pays_up_to_the_limit_and_no_further()
    {
        await StartAsync(0);
        await _seller.SellTokensAsync(_buyer, Trading.Price, perTokens: 1);
        var channel = await _buyer.OpenChannelAsync(_seller, 0.1m);
        await using var worker = await TaskAgent.ServeAsync(_buyer, "buy", (agent, task) =>
            agent.CallAsync("tool.invoke", new() { ["toolId"] = ToolId, ["sessionId"] = $"{task["sessionId"]}" })
        );
        var plan = new TaskPlan([new("count", Tool: ToolId, Input: Empty)]);
        var nested = new TaskPlan([new("inner", Plan: JsonSerializer.SerializeToElement(plan, Client.ApiJson.Options), Input: Empty)]);
        var routes = new Dictionary<string, Func<Task>>
        {
            ["invoke"] = () => CallAsync(new ToolInvoke(ToolId, _session)),
            ["stream"] = () => CallAsync(new ToolStream($"{_seller.Id}/tell", _session, Trading.Price, JsonSerializer.SerializeToElement(new { tokens = 1 }))),
            ["pay"] = () => CallAsync(new MicropaymentsChannelPay(channel, Trading.Price, SessionId: _session)),
            ["task"] = () => CallAsync(new RecursiveRun(Empty, Plan: plan, SessionId: _session)),
            ["subtask"] = () => CallAsync(new RecursiveRun(Empty, Plan: nested, Budget: 1m)),
            ["worker"] = () => CallAsync(new RecursiveRun(Empty, "buy", Budget: 1m, TimeoutMs: 10_000)),
            ["mcp"] = CallThroughMcpAsync,
        };
        foreach (var (name, buy) in routes)
        {
            var before = await GetPaidAsync();
            _secret = (await _buyer.CallAsync(new TokenCreate(name, Limit: Trading.Price))).Secret;
            _session = (await CallAsync(new StateBegin(1m))).Id;
            await buy();
            await buy().ErrorCodeAsync();
            Assert.Equal((name, Trading.Price, Trading.Price), (name, await GetPaidAsync() - before, await GetSpentAsync(name)));
        }
    }

    [Fact]
    public async Task Larger_session_budget_does_not_lift_the_limit()
    {
        await StartAsync(Trading.Price);
        var run = new RecursiveRun(Empty, Plan: new([new("count", Tool: ToolId, Input: Empty)]), SessionId: _session);
        await CallAsync(run);
        var failed = await CallAsync(run);

        await CallAsync(new StateResume(_session, 2m));
        await Network.PollAsync(() => CallAsync(new StateGet(_session)), session => session.RunningTasks == 0);
        await _buyer.CallAsync(new StateResume(_session, 3m));
        var session = await Network.PollAsync(() => CallAsync(new StateGet(_session)), session => session.RunningTasks == 0);

        Assert.Equal(("failed", 1, Trading.Price), (failed.Status, session.Tasks.Failed, await GetPaidAsync()));
        Assert.Equal(4, (await _buyer.CallAsync(new RecursiveList(_session, IncludeReplaced: true))).Count);
    }

    [Fact]
    public async Task Token_cannot_pay_from_or_read_the_handle_of_another_token()
    {
        await StartAsync(1);
        var handle = (await CallAsync(new MicropaymentsChannelOpen(_seller.Id, 0.1m))).ChannelId!;
        await CallAsync(new MicropaymentsChannelPay(handle, Trading.Price, SessionId: _session));

        _secret = (await _buyer.CallAsync(new TokenCreate("other", Limit: 1))).Secret;
        var session = (await CallAsync(new StateBegin(1m))).Id;
        Assert.Equal(ErrorCodes.OperationDenied, await CallAsync(new MicropaymentsChannelPay(handle, Trading.Price, SessionId: session)).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.OperationDenied, await CallAsync(new MicropaymentsChannelGet(handle)).ErrorCodeAsync());
        Assert.Equal(Trading.Price, (await _buyer.CallAsync(new MicropaymentsChannelGet(handle))).Accepted);
    }

    [Fact]
    public async Task Concurrent_calls_and_a_crash_do_not_exceed_the_limit()
    {
        await StartAsync(3 * Trading.Price);
        using (var api = Connect())
        {
            await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 12).Select(_ => api.CallAsync(new ToolInvoke(ToolId, _session)).ErrorCodeAsync())));
        }

        await _buyer.KillAsync();
        await _buyer.StartAsync();
        await _buyer.ReconnectAsync(_seller);
        var session = await CallAsync(new StateBegin(1m));
        Assert.Equal(ErrorCodes.BudgetExceeded, await CallAsync(new ToolInvoke(ToolId, session.Id, MaxPrice: 1)).ErrorCodeAsync());
        Assert.Equal(3, _tool.Served);
    }

    [Fact]
    public async Task Refunds_and_retries_do_not_use_the_limit()
    {
        await StartAsync(Trading.Price);
        _tool.Break(true);
        Assert.False((await CallAsync(new ToolInvoke(ToolId, _session))).Ok);
        Assert.Equal(0, await GetSpentAsync());

        // The seller crashes during the call, so the refund arrives after the call has ended.
        using (var gate = _tool.Close())
        using (var api = Connect())
        {
            var lost = api.CallAsync(new ToolInvoke(ToolId, _session, TimeoutMs: 5_000)).ErrorCodeAsync();
            await Network.UntilAsync(() => gate.IsReached);
            await _seller.KillAsync();
            await Network.RunAsync(lost);
        }

        await _seller.StartAsync();
        await _buyer.ReconnectAsync(_seller);
        await Network.PollAsync(() => _buyer.CallAsync(new TokenList()), tokens => tokens[0] is { Spent: 0, Reserved: 0 }, TimeSpan.FromMinutes(20));

        _tool.Break(false);
        var keyed = new ToolInvoke(ToolId, _session, IdempotencyKey: "order-7");
        Assert.Equal((await CallAsync(keyed)).Content, (await CallAsync(keyed)).Content);
        Assert.Equal(Trading.Price, await GetSpentAsync());
    }

    [Fact]
    public async Task Token_with_a_zero_limit_cannot_spend_through_the_owners_channels_or_tasks()
    {
        await StartAsync(0);
        var channel = await _buyer.OpenChannelAsync(_seller, 0.1m);
        Assert.Equal(ErrorCodes.OperationDenied, await CallAsync(new MicropaymentsChannelPay(channel, Trading.Price)).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.OperationDenied, await CallAsync(new MicropaymentsChannelOpen(_seller.Id, 1m, Chain: 1)).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.BudgetExceeded, await CallAsync(new MicropaymentsChannelOpen(_seller.Id, 0m)).ErrorCodeAsync());

        var plan = new TaskPlan([new("ok", Approval: "Buy?"), new("count", Tool: ToolId, Input: Empty, After: ["ok"])]);
        var task = await _buyer.CallAsync(new RecursiveRun(Empty, Plan: plan, Budget: 1m));
        var yes = JsonSerializer.SerializeToElement(true);
        Assert.Equal(ErrorCodes.NotFound, await CallAsync(new RecursiveAnswer(task.TaskId, Input: yes)).ErrorCodeAsync());

        Assert.Equal(ErrorCodes.NotFound, await CallAsync(new RecursiveCancel(task.TaskId)).ErrorCodeAsync());
        await _buyer.CallAsync(new RecursiveCancel(task.TaskId));
        Assert.Equal(ErrorCodes.NotFound, await CallAsync(new RecursiveResume(task.TaskId)).ErrorCodeAsync());

        var own = await CallAsync(new RecursiveRun(Empty, Plan: plan, Budget: 1m));
        Assert.NotNull(await CallAsync(new RecursiveAnswer(own.TaskId, Input: yes)).ErrorCodeAsync());
        Assert.Equal("failed", (await _buyer.CallAsync(new RecursiveAnswer(own.TaskId, Input: yes))).Status);
        Assert.Equal("failed", (await _buyer.CallAsync(new RecursiveResume(own.TaskId))).Status);
        Assert.Equal(0, await GetPaidAsync());
        Assert.Equal(Trading.Price, (await _buyer.CallAsync(new RecursiveResume(own.TaskId, Budget: 1m))).Spent);
    }

    [Fact]
    public async Task Tenant_leaves_part_of_the_daily_limit_to_others_also_after_a_restart_and_with_a_second_token()
    {
        (_buyer, _seller, _tool) = await Network.StartTradeAsync(payer: options => options with { DailyLimitMicro = (ulong)(4_000_000 * Trading.Price) });
        Assert.Equal(2, await BuyAllAsync("acme", "acme"));
        await _buyer.RestartAsync();
        await _buyer.ReconnectAsync(_seller);
        Assert.Equal(0, await BuyAllAsync("acme-2", "acme"));
        Assert.Equal(1, await BuyAllAsync("globex", "globex"));

        async Task<int> BuyAllAsync(string name, string taskType)
        {
            var created = await _buyer.CallAsync(new TokenCreate(name, Limit: 20, TaskTypes: [taskType]));
            Assert.Contains("daily limit", created.Token.Warnings![0], StringComparison.Ordinal);
            _secret = created.Secret;
            var before = _tool.Served;
            await Network.PollAsync(
                async () => await CallAsync(new ToolInvoke(ToolId, (await CallAsync(new StateBegin(1m))).Id, MaxPrice: 1)).ErrorCodeAsync(),
                code => code == ErrorCodes.BudgetExceeded
            );
            return _tool.Served - before;
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Share_of_a_tenant_allows_for_the_spending_of_the_owner_and_of_revoked_tokens(bool isRevoked)
    {
        (_buyer, _seller, _tool) = await Network.StartTradeAsync(payer: options => options with { DailyLimitMicro = (ulong)(4_000_000 * Trading.Price) });
        var earlier = await _buyer.CallAsync(new TokenCreate("earlier"));
        _secret = isRevoked ? earlier.Secret : _buyer.Api.Address.Token;
        await BuyAsync();
        await BuyAsync();
        await _buyer.CallAsync(new TokenRevoke("earlier"));
        _secret = (await _buyer.CallAsync(new TokenCreate("later"))).Secret;

        await BuyAsync();

        Assert.Equal(ErrorCodes.BudgetExceeded, await BuyAsync().ErrorCodeAsync());

        async Task<ToolResult> BuyAsync() => await CallAsync(new ToolInvoke(ToolId, (await CallAsync(new StateBegin(1m))).Id, MaxPrice: 1));
    }

    private async Task StartAsync(decimal limit)
    {
        (_buyer, _seller, _tool) = await Network.StartTradeAsync();
        _secret = (await _buyer.CallAsync(new TokenCreate("agent", Limit: limit))).Secret;
        _session = (await CallAsync(new StateBegin(1m))).Id;
    }

    private ApiClient Connect() => new(_buyer.CreateHttpClient(), _buyer.Api.Address.Url, _secret);

    private async Task<T> CallAsync<T>(IRequest<T> request)
    {
        using var api = Connect();
        return await Network.RunAsync(api.CallAsync(request));
    }

    private async Task CallThroughMcpAsync()
    {
        using var http = _buyer.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", _secret);
        http.DefaultRequestHeaders.Add("Accept", "application/json, text/event-stream");
        var call = new { name = "call_tool", arguments = new { tool = ToolId } };
        using var response = await Network.RunAsync(
            http.PostAsJsonAsync(
                "mcp",
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method = "tools/call",
                    @params = call,
                }
            )
        );
        response.EnsureSuccessStatusCode();
    }

    private async Task<decimal> GetPaidAsync() => (await Network.PollAsync(_seller.SumChannelsAsync, sums => !sums.InFlight)).Spent;

    private async Task<decimal> GetSpentAsync(string name = "agent") =>
        (await Network.PollAsync(() => _buyer.CallAsync(new TokenList()), all => all.All(token => token.Reserved == 0)))
            .Single(token => token.Name == name)
            .Spent;
}
