using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests calls from other peers that are served by cluster members.</summary>
[Collection(PostgresCollection.Name)]
public class GatewayRpcProxyTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Member_serves_and_refunds_paid_calls_and_the_gateway_ledger_agrees()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (gateway, member) = (cluster.Gateway, await cluster.JoinAsync());
        var buyer = await cluster.BuyerAtAsync(member);
        var (served, earned, reported) = (member.Status.ServedCallCount, await gateway.SumAsync("payee", "spent"), new ConcurrentQueue<CallServed>());
        gateway.System.EventStream.Subscribe<CallServed>(gateway.System.ActorOf(ActorProps.Create(() => new Collector<CallServed>(reported))));

        // Only the gateway has this folder.
        using var folders = new TemporaryDirectories();
        var folder = folders.Next();
        await File.WriteAllTextAsync(Path.Combine(folder, "cluster.md"), "A region has thirty shards.");
        await gateway.OfferAsync(
            "docs",
            new JsonObject
            {
                ["type"] = "builtin",
                ["tool"] = "docs-search",
                ["folder"] = folder,
            }
        );
        Assert.Contains("thirty", (await buyer.BuyAsync(gateway, 1, tool: "docs"))["content"]!.GetValue<string>(), StringComparison.Ordinal);

        cluster.Tool.Padding = 3_000_000;
        Assert.InRange((await buyer.BuyAsync(gateway, 2))["content"]!.GetValue<string>().Length, 3_000_000, 3_000_020);
        Assert.Equal(LocalCluster.Price, (await buyer.BuyAsync(gateway, 3, fail: "broken"))["refunded"]!.GetValue<decimal>());

        Assert.Equal(served + 3, member.Status.ServedCallCount);
        Assert.Equal(earned + (2 * LocalCluster.Price), await gateway.SumAsync("payee", "spent"));
        await Eventually.TrueAsync(() => reported.Any(call => call.Tool == "docs") && reported.Any(call => !call.Ok));
        Assert.True((await gateway.CallAsync("ledger.audit"))["ok"]!.GetValue<bool>());
    }

    [ThoroughFact]
    public async Task Price_change_and_tool_removal_apply_on_a_member_as_soon_as_they_are_acknowledged()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var buyer = await cluster.BuyerAtAsync(await cluster.JoinAsync());
        var provider = new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() };
        for (var i = 2; i <= 12; i++)
        {
            await cluster.Gateway.OfferAsync("count", provider.DeepClone().AsObject(), i * LocalCluster.Price);
            Assert.Equal(i * LocalCluster.Price, (await buyer.BuyAsync(cluster.Gateway, i))["cost"]!.GetValue<decimal>());
        }

        var runs = cluster.Tool.Served;
        await cluster.Gateway.CallAsync("tool.unregister", new JsonObject { ["name"] = "count" });
        Assert.Equal(ErrorCodes.ToolNotFound, (await Assert.ThrowsAsync<CommandException>(() => buyer.BuyAsync(cluster.Gateway, 0))).Code);
        Assert.Equal(runs, cluster.Tool.Served);
    }

    [ThoroughFact]
    public async Task Member_serves_a_circle_tool_only_while_the_caller_is_in_the_circle()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (gateway, member) = (cluster.Gateway, await cluster.JoinAsync());
        var buyer = await cluster.BuyerAtAsync(member);
        await gateway.CallAsync("circle.create", new JsonObject { ["name"] = "guild" });
        var tool = JsonNode.Parse("""{"name":"inner","description":"Counts.","inputSchema":{},"price":0.001,"audience":"guild"}""")!.AsObject();
        tool["provider"] = new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() };
        await gateway.CallAsync("tool.register", tool);
        var number = 0;
        Assert.Equal(ErrorCodes.ToolNotFound, await TryBuyAsync());

        // The paid call goes to the member that hosts the channel, whose copy of the directory follows the gateway's.
        var invitation = await gateway.CallAsync("circle.invite", new JsonObject { ["name"] = "guild" });
        await buyer.CallAsync("circle.join", new JsonObject { ["ticket"] = invitation["ticket"]!.GetValue<string>() });
        var served = member.Status.ServedCallCount;
        await Eventually.PollAsync(TryBuyAsync, code => code is null);
        Assert.True(member.Status.ServedCallCount > served);

        await gateway.CallAsync("circle.remove", new JsonObject { ["name"] = "guild", ["peerId"] = buyer.Process.PeerId });
        await Eventually.PollAsync(TryBuyAsync, code => code == ErrorCodes.ToolNotFound);

        async Task<string?> TryBuyAsync() =>
            await Record.ExceptionAsync(() => buyer.BuyAsync(gateway, ++number, tool: "inner")) is { } error
                ? Assert.IsType<CommandException>(error).Code
                : null;
    }

    [ThoroughFact]
    public async Task Free_calls_are_served_by_the_process_that_owns_the_callers_shard()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        await cluster.Gateway.OfferAsync("free", new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() }, price: 0);
        for (var i = 0; i < 8 && member.Status.ServedCallCount == 0; i++)
        {
            Assert.True((await (await cluster.StartOtherAsync()).BuyAsync(cluster.Gateway, i, tool: "free"))["ok"]!.GetValue<bool>());
        }

        Assert.Equal(1, member.Status.ServedCallCount);
    }

    [ThoroughFact]
    public async Task Paid_call_runs_once_when_its_retry_reaches_another_process()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        var buyer = await cluster.BuyerAtAsync(member);
        var (runs, earned) = (cluster.Tool.Served, await cluster.Gateway.SumAsync("payee", "spent"));
        using (var gate = cluster.Tool.Close())
        {
            await PaidPair.WaitForFailureAsync(buyer.BuyAsync(cluster.Gateway, 1, timeoutMs: CountingTool.ShortDeadlineMs)!);
            await gate.Reached;
        }

        await Eventually.TrueAsync(async () => await PostgresServer.QueryAsync<long>(cluster.Database, "SELECT count(*) FROM hyperspace.outcomes") == runs + 1);
        await member.LeaveAsync();
        Assert.Equal($"served {runs + 1}", (await buyer.BuyAsync(cluster.Gateway, 1))["content"]!.GetValue<string>());
        Assert.Equal((runs + 1, earned + LocalCluster.Price), (cluster.Tool.Served, await cluster.Gateway.SumAsync("payee", "spent")));
    }

    [ThoroughFact]
    public async Task Call_aborted_by_a_leaving_member_is_refunded_and_not_run_again()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        var buyer = await cluster.BuyerAtAsync(member);
        var earned = await cluster.Gateway.SumAsync("payee", "spent");
        using var gate = cluster.Tool.Close();
        var call = buyer.BuyAsync(cluster.Gateway, 1);
        await gate.Reached;
        await member.LeaveAsync();
        await PaidPair.WaitForFailureAsync(call!);
        await Eventually.TrueAsync(async () => await cluster.Gateway.SumAsync("payee", "spent") == earned);
        Assert.Equal(LocalCluster.Price, (await buyer.BuyAsync(cluster.Gateway, 1))["refunded"]!.GetValue<decimal>());

        gate.Open();
        Assert.True((await buyer.BuyAsync(cluster.Gateway, 2))["ok"]!.GetValue<bool>());
        Assert.Equal(0, cluster.Tool.DuplicatesServed);
    }

    [ThoroughFact]
    public async Task Paid_calls_are_rejected_while_the_journal_is_unavailable_and_served_after_it_recovers()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var buyer = await cluster.BuyerAtAsync(await cluster.JoinAsync());
        var runs = cluster.Tool.Served;
        await Eventually.TrueAsync(async () => await PostgresServer.QueryAsync<long>(cluster.Database, "SELECT count(*) FROM hyperspace.outcomes") == runs);
        await PostgresServer.QueryAsync<int>(cluster.Database, "ALTER TABLE hyperspace.payments_journal RENAME TO away; SELECT 1");
        for (var number = 1; number <= 3; number++)
        {
            var refused = await Assert.ThrowsAsync<CommandException>(() => buyer.BuyAsync(cluster.Gateway, number).WaitAsync(HangGuard.Timeout));
            Assert.Contains("journal", refused.Message, StringComparison.Ordinal);
        }

        Assert.Equal(runs, cluster.Tool.Served);
        await PostgresServer.QueryAsync<int>(cluster.Database, "ALTER TABLE hyperspace.away RENAME TO payments_journal; SELECT 1");
        await Eventually.TrueAsync(async () => (await buyer.CallAsync("micropayments.channel.list")).AsArray().All(c => !c!["inFlight"]!.GetValue<bool>()));
        Assert.True((await buyer.BuyAsync(cluster.Gateway, 4))["ok"]!.GetValue<bool>());
    }

    [ThoroughFact]
    public async Task Streams_are_paid_in_both_directions_over_channels_on_a_member()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", () => string.Concat(Enumerable.Repeat("token\n", 300))));
        foreach (var (buyer, seller) in new[] { (await cluster.BuyerAtAsync(member), cluster.Gateway), (cluster.Gateway, await cluster.SellerAtAsync(member)) })
        {
            await seller.OfferAsync("words", new JsonObject { ["type"] = "http", ["url"] = site.Urls.First() }, perTokens: 1);
            var earned = await seller.SumAsync("payee", "spent");
            var call = new JsonObject
            {
                ["toolId"] = $"{seller.Process.PeerId}/words",
                ["params"] = new JsonObject(),
                ["sessionId"] = buyer.Session,
                ["maxPrice"] = 1,
                ["maxCost"] = 1,
                ["perTokens"] = 1,
            };
            Assert.Equal(300 * LocalCluster.Price, (await buyer.CallAsync("tool.stream", call))["cost"]!.GetValue<decimal>());
            Assert.Equal(earned + (300 * LocalCluster.Price), await seller.SumAsync("payee", "spent"));
        }
    }

    [ThoroughFact]
    public async Task Channels_move_to_a_new_member_only_after_their_calls_finish_and_no_call_fails()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var buyers = new List<LocalCluster.Peer>();
        for (var i = 0; i < 4; i++)
        {
            buyers.Add(await cluster.StartOtherAsync());
        }

        var gate = cluster.Tool.Close();
        var calls = buyers.Select((buyer, i) => buyer.BuyAsync(cluster.Gateway, i)).ToList();
        await Eventually.TrueAsync(async () => await cluster.Gateway.SumAsync("payee", "spent") == buyers.Count * LocalCluster.Price);

        // Sessions are rebalanced on the same timer, and no in-flight call delays them.
        var sessions = await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => cluster.Gateway.BeginAsync()));
        var member = await cluster.JoinAsync();
        await Eventually.TrueAsync(async () =>
        {
            await Task.WhenAll(sessions.Select(id => cluster.Gateway.CallAsync("state.get", new JsonObject { ["sessionId"] = id })));
            return (await Task.WhenAll(sessions.Select(member.HasSessionAsync))).Contains(true);
        });
        Assert.Equal(0, member.ChannelsOf("payee-channels"));

        gate.Open();
        Assert.All(await Task.WhenAll(calls), answer => Assert.True(answer["ok"]!.GetValue<bool>(), answer.ToJsonString()));
        var number = buyers.Count;
        await Eventually.TrueAsync(async () =>
        {
            var answers = await Task.WhenAll(buyers.Select(buyer => buyer.BuyAsync(cluster.Gateway, number++)));
            Assert.All(answers, answer => Assert.True(answer["ok"]!.GetValue<bool>(), answer.ToJsonString()));
            return member.Status.ServedCallCount > 0;
        });
    }
}
