using Hyperspace.Actors.Tools.Common;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Circles;

[ThoroughClass]
public sealed class SharedBackendTests : RealTimeTest
{
    [Fact]
    public async Task Strangers_use_an_idle_backend_and_a_members_call_overtakes_their_backlog()
    {
        var (arrived, release) = (0, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        await using var backend = await LoopbackSite.StartAsync(app => app.MapPost("/", async (Call call) =>
            {
                var position = Interlocked.Increment(ref arrived);
                await (call.Waits ? release.Task.WaitAsync(HangGuard.Timeout) : Task.CompletedTask);
                return $"{position}";
            }));
        var seller = await Network.StartAsync("seller");
        var member = await Network.StartAsync("member");
        var stranger = await Network.StartAsync("stranger");
        await Network.CreateCircleAsync([seller, member]);
        await stranger.ConnectAsync(seller);
        var tool = new
        {
            name = "slow",
            description = "Waits.",
            audience = "public",
            inputSchema = new { type = "object" },
            provider = new { type = "http", url = backend.Urls.First() },
        };
        var toolId = (await seller.CallAsync("tool.register", tool))["toolId"]!.ToString();
        foreach (var buyer in new[] { member, stranger })
        {
            await Eventually.TrueAsync(async () => (await buyer.CallAsync("tool.discover", new { query = "slow" })).ToJsonString().Contains(toolId));
        }

        var calls = Enumerable.Range(0, ToolLimits.SharedRunsPerServer + 8).Select(_ => InvokeAsync(stranger, waits: true)).ToList();
        var (flood, firstEnded) = (Task.WhenAll(calls), Task.WhenAny(calls).Unwrap());
        await Eventually.TrueAsync(() => Volatile.Read(ref arrived) >= ToolLimits.SharedRunsPerServer || firstEnded.IsCompleted);
        if (firstEnded.IsCompleted)
        {
            Assert.Fail($"A call ended before the backend was released: {await firstEnded}");
        }

        Assert.Equal($"{ToolLimits.SharedRunsPerServer + 1}", await InvokeAsync(member, waits: false));
        release.SetResult();
        Assert.Distinct(await flood);

        async Task<string?> InvokeAsync(TestPeer buyer, bool waits)
        {
            var sessionId = (await buyer.CallAsync("state.begin", new { budget = new { max = 1 } }))["id"];
            return (string?)
                (
                    await buyer.CallAsync(
                        "tool.invoke",
                        new
                        {
                            toolId,
                            sessionId,
                            @params = new { waits },
                        }
                    )
                )["content"];
        }
    }

    [Fact]
    public async Task Calls_wait_for_an_HTTP_server_that_restarts()
    {
        var peers = await Network.StartStrangersAsync(2);
        var (buyer, seller) = (peers[0], peers[1]);
        await using var old = await LoopbackSite.StartAsync(app => app.MapPost("/", () => "old"));
        var url = old.Urls.First();
        var tool = await seller.OfferAsync(new(url), "version", 0.001m);
        await buyer.DiscoverAsync(tool);
        var call = new ToolInvoke(tool, (await buyer.CallAsync(new StateBegin(1))).Id);
        await buyer.CallAsync(call);

        await old.StopAsync();
        var calls = Task.WhenAll(Enumerable.Range(0, 5).Select(_ => buyer.CallAsync(call)));
        var sales = seller.Get<Actors.Tools.Sales.Seller>();
        await Network.UntilAsync(() => sales.Backends.IsDown(sales.Catalog.State.Tools["version"]));
        await using var restarted = await LoopbackSite.StartAsync(app =>
        {
            app.Urls.Add(url);
            app.MapPost("/", () => "new");
        });

        Assert.All(await calls, result => Assert.Equal("new", result.Content));
        Assert.Equal(0.006m, (await buyer.CallAsync(new StateGet(call.SessionId))).Budget.Spent);
    }

    private sealed record Call(bool Waits);
}
