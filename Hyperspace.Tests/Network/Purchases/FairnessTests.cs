using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Purchases;

/// <summary>Tests that an honest buyer never pays for nothing when a backend fails, a call is canceled, the buyer is killed or other buyers cheat.</summary>
[ThoroughClass]
public sealed class FairnessTests : VirtualTimeTest
{
    private const string GeneratedKey = Contracts.Tools.ToolCommands.GeneratedKeyPrefix;

    [Theory]
    [InlineData(503, false, false)]
    [InlineData(503, false, true)]
    [InlineData(503, true, false)]
    [InlineData(500, false, false)]
    public async Task Failing_backend_costs_nothing_and_is_unavailable_until_it_recovers(int status, bool dropsConnections, bool isConcurrent)
    {
        var (buyer, seller, _) = await Network.StartTradeAsync();
        var isDown = true;
        await SellAsync(seller, buyer, context =>
        {
            context.Response.StatusCode = isDown ? status : 200;
            if (isDown && dropsConnections)
            {
                context.Abort();
            }
        });
        var session = await buyer.BeginAsync(seller);

        if (status == 500)
        {
            var witness = await StartBuyerAsync("witness", seller);
            await seller.TrustAsync(witness.Id);
            await CallAsync(await witness.BeginAsync(seller), 1, isConcurrent: false);
        }

        var errors = await CallAsync(session, isConcurrent ? 60 : ToolLimits.ServerErrorsBeforeOutage, isConcurrent);

        Assert.DoesNotContain(null, errors);
        Assert.True(isConcurrent || errors.Contains(ErrorCodes.PeerUnreachable));
        await AssertPaidAsync(buyer, seller, 0);
        await Network.PollAsync(() => SearchAsync(buyer), tools => tools.Count == 0);
        Assert.True(Assert.Single(await seller.CallAsync(new ToolList())).Unavailable);
        Assert.Contains("Tool 'count' is unavailable", await DiagnoseAsync(seller), StringComparison.Ordinal);

        isDown = false;
        await Network.PollAsync(() => SearchAsync(buyer), tools => tools.Count == 1);
        await session.BuyAsync();
        Assert.DoesNotContain("'count'", await DiagnoseAsync(seller), StringComparison.Ordinal);
    }

    [Fact]
    public async Task One_buyers_failures_lock_nobody_out_and_an_outage_needs_a_second_witness()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync(areStrangers: true);
        await SellAsync(seller, buyer, context => context.Response.StatusCode = context.Request.Method == "POST" ? 503 : 405);
        await seller.OfferAsync(tool.Url, "other", Trading.Price);
        var session = await buyer.BeginAsync(seller);

        var errors = await CallAsync(session, QueueLimits.RefundsBeforePause + 1, isConcurrent: false);

        Assert.All(errors, code => Assert.Equal(ErrorCodes.ToolFailed, code));
        await AssertPaidAsync(buyer, seller, 0);
        Assert.True((await session.InvokeAsync(tool: "other")).Ok);
        Assert.All(await seller.CallAsync(new ToolList()), offered => Assert.Null(offered.Unavailable));
        Assert.Contains("calls to tool 'count' all failed", await DiagnoseAsync(seller), StringComparison.Ordinal);

        foreach (var (name, second) in new[] { ("first", ErrorCodes.ToolFailed), ("second", ErrorCodes.PeerUnreachable) })
        {
            var member = await StartBuyerAsync(name, seller);
            await seller.TrustAsync(member.Id);
            Assert.Equal([ErrorCodes.ToolFailed, second], await CallAsync(await member.BeginAsync(seller), 2, isConcurrent: false));
        }

        await Network.PassAsync(2 * ToolLimits.UnprobedOutageDuration);
        Assert.All(await seller.CallAsync(new ToolList()), offered => Assert.Null(offered.Unavailable));
    }

    [Theory]
    [InlineData(405, false, 1)]
    [InlineData(500, false, 1)]
    [InlineData(500, true, 0)]
    [InlineData(502, true, 1)]
    [Nightly]
    public async Task Arguments_that_cause_status_500_leave_a_working_tool_available(int probeStatus, bool areStrangers, int successes)
    {
        var (buyer, seller, _) = await Network.StartTradeAsync(areStrangers: areStrangers);
        var status = 200;
        await SellAsync(seller, buyer, context => context.Response.StatusCode = context.Request.Method == "POST" ? status : probeStatus);
        var session = await buyer.BeginAsync(seller);
        await session.BuyAsync(successes);
        status = 500;

        Assert.All(await CallAsync(session, 15, isConcurrent: false), code => Assert.Equal(ErrorCodes.ToolFailed, code));
    }

    [Fact]
    public async Task Allowance_for_claims_survives_a_kill_and_is_shared_by_processes()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync(areStrangers: true);
        var otherProcess = new RefundAllowances(seller.Get<Akka.Hosting.ActorRegistry>());

        // These claims also cause a snapshot.
        for (var n = 0; n < ChannelLimits.RefundsPerWindow / ChannelLimits.MinRefundWeight; n++)
        {
            Assert.Null(await otherProcess.AdmitClaimAsync(buyer.Id, $"{n}", 1));
        }

        await seller.KillAsync();
        await seller.StartAsync();
        await buyer.ReconnectAsync(seller);

        Assert.Equal(ErrorCodes.RateLimited, (await seller.Get<DailyQuotas>().Refunds.AdmitClaimAsync(buyer.Id, "next", 1))?.Code);
    }

    [Fact]
    public async Task Quote_with_refunds_does_not_pay_a_seller_that_has_ended_them()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync();
        var session = await buyer.BeginAsync(seller);
        await session.BuyAsync();
        seller.Options = seller.Options with { RefundsFailedCalls = false };
        await seller.RestartAsync();
        await buyer.ReconnectAsync(seller);

        Assert.Equal([ErrorCodes.PriceChanged, ErrorCodes.PriceChanged], await CallAsync(session, 2, isConcurrent: false));
        await Network.PollAsync(() => SearchAsync(buyer), tools => tools is [{ NoRefunds: true }]);
        await session.BuyAsync();
        Assert.Equal(2, tool.Served);
        await AssertPaidAsync(buyer, seller, 2 * Trading.Price);
    }

    [Fact]
    public async Task Backend_that_hangs_is_marked_unavailable()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync();
        var site = await Network.StartSiteAsync(app =>
            app.Map("/", (CancellationToken aborted) => Task.Delay(Timeout.InfiniteTimeSpan, Network.Time, aborted))
        );
        await seller.OfferAsync(new(site.Urls.First()), "count", Trading.Price);
        await CallAsync(await buyer.BeginAsync(seller), ToolLimits.FailuresBeforeOutage, isConcurrent: true);
        await Network.PollAsync(() => SearchAsync(buyer), tools => tools.Count == 0);
        await AssertPaidAsync(buyer, seller, 0);
    }

    [Fact]
    public async Task Accepted_calls_are_refunded_and_their_buyer_is_served_again()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync(areStrangers: true);
        var session = await buyer.BeginAsync(seller);
        using var gate = tool.Close();
        var calls = CallAsync(session, 30, isConcurrent: true);
        await Network.PollAsync(seller.SumChannelsAsync, sums => sums.Spent == 30 * Trading.Price);
        tool.Break(true);
        gate.Open();
        await calls;

        tool.Break(false);
        await session.BuyAsync();
        await AssertPaidAsync(buyer, seller, Trading.Price);
    }

    [Fact]
    public async Task Seller_without_refunds_shows_that_before_a_purchase()
    {
        var (buyer, _, _) = await Network.StartTradeAsync(payee: options => options with { RefundsFailedCalls = false });
        var tool = Assert.Single(await SearchAsync(buyer));
        Assert.EndsWith(", no refunds", Hyperspace.Host.Cli.Commands.ToolsCommand.FormatPrice(tool), StringComparison.Ordinal);
        Assert.EndsWith(", no refunds", Hyperspace.Host.Endpoints.Mcp.PinnedTool.FormatPrice(tool), StringComparison.Ordinal);
    }

    [Theory]
    [AmountData("own key", 0.01)]
    [AmountData(GeneratedKey, 0.01)]
    [AmountData(GeneratedKey, 0)]
    public async Task Canceled_call_stops_its_tool_and_only_the_next_call_is_paid(string key, decimal price)
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync();
        await buyer.DiscoverAsync(await seller.OfferAsync(tool.Url, "count", price), price);
        var session = await buyer.BeginAsync(seller);
        using var gate = tool.Close();
        var call = session.InvokeAsync(1, key);
        await Network.UntilAsync(() => gate.IsReached);

        Assert.True((await buyer.CallAsync(new ToolCancel(session.Id, key))).Found);
        await Network.PassAsync(TimeSpan.FromSeconds(2));
        Assert.StartsWith("TIMEOUT: The tool was stopped", Assert.Single(await seller.CallAsync(new ToolCalls())).Error, StringComparison.Ordinal);
        Assert.Equal(ErrorCodes.Timeout, await call.ErrorCodeAsync());
        gate.Open();

        Assert.True((await session.InvokeAsync(1)).Ok);
        await AssertPaidAsync(buyer, seller, price);
    }

    [Fact]
    public async Task Canceled_stream_ends_although_its_tool_is_silent()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync();
        using var gate = (await seller.SellTokensAsync(buyer)).Close();
        var session = await buyer.BeginAsync(seller);
        using var cancel = new CancellationTokenSource();
        var parameters = System.Text.Json.JsonSerializer.SerializeToElement(new StreamingTool.StreamRequest(4, 0, HoldAt: 0));
        var stream = buyer.Api.CallAsync(new ToolStream($"{seller.Id}/tell", session.Id, 0.5m, parameters), cancel.Token);
        await Network.UntilAsync(() => gate.IsReached);
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => stream);
        await session.UntilSpentAsync(0);
    }

    [Fact]
    public async Task Cancellation_that_overtakes_its_call_prevents_the_run()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync();
        var session = await buyer.BeginAsync(seller);
        await buyer.CallAsync(new ToolCancel(session.Id, GeneratedKey));
        Assert.Equal((ErrorCodes.NotFound, 0), (await session.InvokeAsync(1, GeneratedKey).ErrorCodeAsync(), tool.Served));
    }

    [Theory]
    [AmountData(null, 0.01, 1, 0)]
    [AmountData(GeneratedKey, 0.01, 2, 0)]
    [AmountData(null, 0.1, 1, 0)]
    [AmountData(null, 0.1, 1, 10)]
    [AmountData(GeneratedKey, 0.1, 1, 10)]
    public async Task Buyer_killed_with_30_calls_in_flight_has_each_result_or_the_money(string? key, decimal price, int kills, int results)
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync();
        await buyer.DiscoverAsync(await seller.OfferAsync(tool.Url, "count", price), price);
        var sessions = await Task.WhenAll(Enumerable.Range(0, 30).Select(_ => buyer.BeginAsync(seller)));
        tool.Padding = results > 0 ? 300_000 : 0;
        using var gate = tool.Close();
        var calls = Task.WhenAll(sessions.Select(session => session.InvokeAsync(key: key).ErrorCodeAsync()));
        await Network.PollAsync(buyer.SumChannelsAsync, sums => sums.Accepted == 30 * price);
        for (var kill = 0; kill < kills; kill++)
        {
            await Network.PassAsync(TimeSpan.FromSeconds(15));
            await buyer.KillAsync();
            await calls;
            gate.Open();
            if (results > 0)
            {
                // A restarted seller no longer knows that it never sent the results.
                await Network.PassAsync(TimeSpan.FromSeconds(1));
                await seller.RestartAsync();
            }

            await buyer.StartAsync();
            await buyer.ReconnectAsync(seller);
        }

        // The sessions are read last, because reading loads them.
        await AssertPaidAsync(buyer, seller, results * price);
        foreach (var session in sessions)
        {
            await Network.PollAsync(session.GetAsync, view => view.Trace is [var step] && step.Cost == ($"{step.Output}".Contains("served") ? price : 0));
            if ((await session.GetAsync()).Trace[0].Cost > 0)
            {
                Assert.EndsWith(new string('.', tool.Padding), (await session.RecoverAsync()).Content, StringComparison.Ordinal);
            }
        }
    }

    [Fact]
    public async Task Recovered_result_of_a_web_tool_exposes_a_reader_that_never_saw_the_trace()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync(payee: options => options with { RefundsFailedCalls = false });
        await buyer.DiscoverAsync(await seller.OfferAsync(tool.Url, "web_fetch", Trading.Price), Trading.Price);
        var session = await buyer.BeginAsync(seller);
        using var gate = tool.Close();
        var call = session.InvokeAsync(tool: "web_fetch").ErrorCodeAsync();
        await Network.UntilAsync(() => gate.IsReached);
        await buyer.KillAsync();
        await call;
        gate.Open();
        await buyer.StartAsync();
        await buyer.ReconnectAsync(seller);
        await Network.PollAsync(session.GetAsync, view => view.Trace is [{ Ok: true }]);

        var client = new TestCaller(buyer, "program") { Client = "app" };
        var reader = LocalReader.ForClient("app");
        var request = await session.CreateRecoveryAsync();
        var unknown = await Assert.ThrowsAnyAsync<Exception>(() => buyer.CallAsync(request with { SessionId = "ses_none" }));
        Assert.Contains("original call", unknown.Message, StringComparison.Ordinal);
        Assert.True(buyer.Get<ExposureLog>().GetOrigin(reader) < TextOrigin.Web);

        await client.CallAsync(request);

        Assert.Equal(TextOrigin.Web, buyer.Get<ExposureLog>().GetOrigin(reader));
    }

    [Fact]
    public async Task False_claims_of_ten_identities_are_bounded_and_leave_an_honest_buyers_refund()
    {
        const decimal Price = 0.05m;
        var (honest, seller, tool) = await Network.StartTradeAsync(areStrangers: true);
        await SellAsync(seller, honest, _ => { }, "prize", Price);
        using var gate = tool.Close();
        var calls = CallAsync(await honest.BeginAsync(seller), 30, isConcurrent: true);
        await Network.PollAsync(honest.SumChannelsAsync, sums => sums.Accepted == 30 * Trading.Price);
        await honest.KillAsync();
        await calls;
        gate.Open();

        for (var n = 0; n < 10; n++)
        {
            var cheat = await StartBuyerAsync($"cheat{n}", seller);
            var session = await cheat.BeginAsync(seller);
            Task<ToolResult>[] bought = [session.InvokeAsync(tool: "prize"), session.InvokeAsync(tool: "prize"), session.InvokeAsync(tool: "prize")];
            await Task.WhenAll(bought.Select(call => call.ErrorCodeAsync()));
            foreach (var result in await Task.WhenAll(bought.Where(call => call.IsCompletedSuccessfully)))
            {
                var channel = ByteString.CopyFrom(ChannelIds.ToBytes(new(result.Receipt!.ChannelId)));
                var claim = new ChannelQuery
                {
                    ChannelId = channel,
                    RequestId = result.Receipt.RequestId,
                    Abandoned = true,
                };
                await Network.RunAsync(cheat.Get<IRpc>().CallUnaryAsync(seller.PeerId, RpcMethods.ChannelStatus, claim.ToByteArray(), HangGuard.Timeout));
            }

            await cheat.KillAsync();
        }

        // The cheats tried for 1.5 USDC, and all strangers share 1 USDC a day.
        Assert.Equal(19 * Price, (await seller.SumChannelsAsync()).Refunds);
        await honest.StartAsync();
        await honest.ReconnectAsync(seller);
        await AssertPaidAsync(honest, seller, 0);
    }

    [Fact]
    public async Task Tool_that_is_silent_for_40_seconds_is_served_by_default()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync();
        using var gate = tool.Close();
        var call = buyer.CallAsync(new ToolInvoke($"{seller.Id}/count", (await buyer.BeginAsync(seller)).Id));
        await Network.PassAsync(TimeSpan.FromSeconds(40));
        gate.Open();
        Assert.True((await call).Ok);
    }

    private static async Task<IReadOnlyList<string?>> CallAsync(BuyerSession session, int count, bool isConcurrent)
    {
        var calls = new List<Task<string?>>();
        while (calls.Count < count)
        {
            calls.Add(session.InvokeAsync().ErrorCodeAsync());
            await (isConcurrent ? Task.CompletedTask : calls[^1]);
        }

        return await Task.WhenAll(calls);
    }

    private static async Task<IReadOnlyList<Tool>> SearchAsync(TestPeer buyer) => (await buyer.CallAsync(new ToolDiscover(Capabilities: ["count"]))).List!;

    private static async Task<string> DiagnoseAsync(TestPeer seller) => string.Join('\n', (await seller.CallAsync(new NodeDiagnose())).Findings);

    private async Task<TestPeer> StartBuyerAsync(string name, TestPeer seller)
    {
        var buyer = await Network.StartAsync(name);
        await buyer.ConnectAsync(seller);
        return buyer;
    }

    private async Task SellAsync(TestPeer seller, TestPeer buyer, Action<HttpContext> respond, string name = "count", decimal price = 0.01m)
    {
        var site = await Network.StartSiteAsync(app => app.Map("/", respond));
        await buyer.DiscoverAsync(await seller.OfferAsync(new(site.Urls.First()), name, price), price);
    }

    private async Task AssertPaidAsync(TestPeer buyer, TestPeer seller, decimal amount)
    {
        await Network.PollAsync(async () => (await seller.GetBalanceAsync("peer:"), await buyer.GetBalanceAsync("peer:")), debt => debt == (amount, -amount));
        await Task.WhenAll(buyer.AuditAsync(), seller.AuditAsync());
    }
}
