using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.DistributedData;
using Akka.Event;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Loop;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests calls from other peers that are served by followers.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class FollowerToolCallTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Follower_serves_and_refunds_paid_calls_and_the_leader_ledger_agrees()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (leader, follower) = (cluster.Leader, await cluster.JoinAsync());
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        var (earned, reported) = (await leader.SumAsync("payee", "spent"), new ConcurrentQueue<CallServed>());
        leader.System.EventStream.Subscribe<CallServed>(leader.System.ActorOf(ActorProps.Create(() => new Collector<CallServed>(reported))));

        // Only the leader has this folder.
        using var folders = new TemporaryDirectories();
        var folder = folders.Next();
        await File.WriteAllTextAsync(Path.Combine(folder, "cluster.md"), "A region has thirty shards.");
        await leader.OfferAsync(
            "docs",
            new JsonObject
            {
                ["type"] = "builtin",
                ["tool"] = "docs-search",
                ["folder"] = folder,
            }
        );
        Assert.Contains("thirty", (await buyer.BuyAsync(leader, 0, tool: "docs"))["content"]!.GetValue<string>(), StringComparison.Ordinal);

        await cluster.WaitForReplicationAsync(follower);
        cluster.Tool.Padding = 3_000_000;
        var (number, large, gate) = await HoldCallAsync(cluster, buyer, follower);
        gate.Open();
        Assert.InRange((await large)["content"]!.GetValue<string>().Length, 3_000_000, 3_000_020);
        Assert.Equal(LocalCluster.Price, (await buyer.BuyAsync(leader, number + 1, fail: "broken"))["refunded"]!.GetValue<decimal>());

        Assert.Equal(earned + ((number + 1) * LocalCluster.Price), await leader.SumAsync("payee", "spent"));
        await Eventually.TrueAsync(() => reported.Any(call => call.Tool == "docs") && reported.Any(call => !call.Ok));
        Assert.True((await leader.CallAsync("ledger.audit"))["ok"]!.GetValue<bool>());
    }

    [ThoroughFact]
    public async Task Unanswered_request_is_resent_repeatedly_after_a_follower_is_removed()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (follower, received) = (await cluster.JoinAsync(), new ConcurrentQueue<PayeeChannelCommands.Get>());
        var unresponsive = cluster.Leader.System.ActorOf(ActorProps.Create(() => new Collector<PayeeChannelCommands.Get>(received)));
        using var stop = new CancellationTokenSource();
        var request = unresponsive.AskEntityAsync<object>(new PayeeChannelCommands.Get(new("0x01"), null), TimeSpan.FromMinutes(5), null, stop.Token);

        await follower.LeaveAsync();

        // The leave, the removal and the disconnection account for only three resends.
        await Eventually.TrueAsync(() => received.Count > 5);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => request);
    }

    [ThoroughFact]
    public async Task Failures_on_a_follower_reach_the_leader()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (leader, follower) = (cluster.Leader, await cluster.JoinAsync());
        var buyer = await cluster.DirectBuyerAtAsync(follower);

        await cluster.Tool.DisposeAsync();
        var served = follower.Status.ServedCallCount;
        await Assert.ThrowsAnyAsync<Exception>(() => buyer.BuyAsync(leader, 1, timeoutMs: 10_000));

        Assert.True(follower.Status.ServedCallCount > served);
        await Eventually.TrueAsync(async () => (await leader.CallAsync("tool.list"))[0]!["unavailable"] is not null);
    }

    // Akka's digests depend on the order of a map's entries, and the order of string keys differs between processes.
    [ThoroughFact]
    public async Task Replicated_entries_have_an_order_that_does_not_depend_on_the_process()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        await cluster.WaitForReplicationAsync(follower);
        var replica = DistributedData.Get(cluster.Leader.System);

        var ids = (await replica.GetKeysAsync()).Where(id => !id.StartsWith("sales-", StringComparison.Ordinal));
        var buckets = await Task.WhenAll(ids.Select(id => replica.GetAsync(new LWWDictionaryKey<int, byte[]>(id))));

        Assert.Contains(buckets, bucket => bucket.Count > 1);
        Assert.All(buckets, bucket => Assert.Equal(bucket.Keys.Order(), bucket.Keys));
    }

    [ThoroughFact]
    public async Task Price_change_and_tool_removal_apply_on_a_follower_as_soon_as_they_are_acknowledged()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var buyer = await cluster.DirectBuyerAtAsync(await cluster.JoinAsync());
        var provider = new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() };
        for (var i = 2; i <= 12; i++)
        {
            await cluster.Leader.OfferAsync("count", provider.DeepClone().AsObject(), i * LocalCluster.Price);
            Assert.Equal(i * LocalCluster.Price, (await buyer.BuyAsync(cluster.Leader, i))["cost"]!.GetValue<decimal>());
        }

        var runs = cluster.Tool.Served;
        await cluster.Leader.CallAsync("tool.unregister", new JsonObject { ["name"] = "count" });
        Assert.Equal(ErrorCodes.ToolNotFound, (await Assert.ThrowsAsync<CommandException>(() => buyer.BuyAsync(cluster.Leader, 0))).Code);
        Assert.Equal(runs, cluster.Tool.Served);
    }

    [ThoroughFact]
    public async Task Follower_serves_a_circle_tool_only_while_the_caller_is_in_the_circle()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (leader, follower) = (cluster.Leader, await cluster.JoinAsync());
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        await leader.CallAsync("circle.create", new JsonObject { ["name"] = "guild" });
        var tool = JsonNode.Parse("""{"name":"inner","description":"Counts.","inputSchema":{},"price":0.001,"audience":"guild"}""")!.AsObject();
        tool["provider"] = new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() };
        await leader.CallAsync("tool.register", tool);
        var number = 0;
        Assert.Equal(ErrorCodes.ToolNotFound, await TryBuyAsync());

        // The paid call goes to the follower that hosts the channel, whose copy of the directory follows the leader's.
        var invitation = await leader.CallAsync("circle.invite", new JsonObject { ["name"] = "guild" });
        await buyer.CallAsync("circle.join", new JsonObject { ["ticket"] = invitation["ticket"]!.GetValue<string>() });
        var served = follower.Status.ServedCallCount;
        await Eventually.PollAsync(TryBuyAsync, code => code is null && follower.Status.ServedCallCount > served);

        await leader.CallAsync("circle.remove", new JsonObject { ["name"] = "guild", ["peerId"] = buyer.Process.PeerId });
        Assert.Equal(ErrorCodes.ToolNotFound, await TryBuyAsync());

        async Task<string?> TryBuyAsync() =>
            await Record.ExceptionAsync(() => buyer.BuyAsync(leader, ++number, tool: "inner")) is { } error
                ? Assert.IsType<CommandException>(error).Code
                : null;
    }

    [ThoroughFact]
    public async Task Follower_sells_only_paid_calls_for_its_own_peer_and_only_to_buyers_that_are_not_blocked()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        await cluster.Leader.OfferAsync("free", new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() }, price: 0);
        var seller = cluster.Leader.Process.PeerId;
        var address = PeerCluster.For(cluster.Leader.System)!.Leases.GetAddresses(Akka.Cluster.Cluster.Get(follower.System).SelfAddress)[0];
        var listener = Multiaddr.Parse(address).PeerId!;
        await Eventually.TrueAsync(() => !buyer.Process.Services.GetRequiredService<ISwitch>().ConnectedPeers.Contains(listener));
        await Eventually.TrueAsync(() => IsAnsweredAsync("count", seller));
        Assert.False(await IsAnsweredAsync("free", seller));
        Assert.False(await IsAnsweredAsync("count", buyer.Process.PeerId));

        await cluster.Leader.CallAsync("trust.set", new JsonObject { ["peerId"] = buyer.Process.PeerId, ["relation"] = "blocked" });
        Assert.False(await IsAnsweredAsync("count", seller));

        async Task<bool> IsAnsweredAsync(string tool, string from)
        {
            var call = new ToolInvocation
            {
                RequestId = "forged",
                Tool = tool,
                Params = "{}",
                Voucher = new(),
                Seller = from,
            };
            var rpc = buyer.Process.Services.GetRequiredService<IRpc>();
            return await rpc.CallAsync(listener, RpcMethods.ToolPurchase, call.ToByteArray(), HangGuard.Timeout).AnyAsync();
        }
    }

    [ThoroughFact]
    public async Task Follower_that_cannot_renew_its_lease_sells_nothing_after_an_acknowledged_change()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        var served = follower.Status.ServedCallCount;
        PeerCluster.For(follower.System)!.Leader = follower.System.ActorOf(ActorProps.Create(() => new Collector<object>(new())));

        await cluster.Leader.OfferAsync("count", new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() }, 2 * LocalCluster.Price);

        Assert.Equal(2 * LocalCluster.Price, (await buyer.BuyAsync(cluster.Leader, 1))["cost"]!.GetValue<decimal>());
        Assert.Equal(served, follower.Status.ServedCallCount);
    }

    [ThoroughFact]
    public async Task Follower_counts_a_claim_in_the_leaders_refund_allowance()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var allowances = follower.Services.GetRequiredService<DailyQuotas>().Refunds;

        await Eventually.TrueAsync(async () => await allowances.AdmitClaimAsync("payer", "claim", micro: 1) is null);
    }

    [ThoroughFact]
    public async Task Call_resumes_through_the_leader_when_the_connection_to_its_follower_breaks()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        var (_, call, closed) = await HoldCallAsync(cluster, buyer, follower);
        using var gate = closed;
        var earned = await cluster.Leader.SumAsync("payee", "spent") - LocalCluster.Price;

        var served = follower.Status.ServedCallCount;
        var network = buyer.Process.Services.GetRequiredService<Libp2pSwitch>();
        await Task.WhenAll(network.ConnectedPeers.Where(peer => peer.ToString() != cluster.Leader.Process.PeerId).Select(network.DisconnectAsync));
        await Eventually.TrueAsync(() => follower.Status.ServedCallCount > served);
        gate.Open();

        Assert.True((await call)["ok"]!.GetValue<bool>());
        Assert.Equal((0, earned + LocalCluster.Price), (cluster.Tool.DuplicatesServed, await cluster.Leader.SumAsync("payee", "spent")));
    }

    [ThoroughFact]
    public async Task Paid_call_runs_once_when_its_retry_reaches_another_process()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        var (runs, earned) = (cluster.Tool.Served, await cluster.Leader.SumAsync("payee", "spent"));
        using (var gate = cluster.Tool.Close())
        {
            var call = buyer.BuyAsync(cluster.Leader, 1);
            await gate.Reached;
            buyer.Process.Services.GetRequiredService<ActorRegistry>().Get<ActorKeys.Tools>().Tell(new ToolCommands.Abort(new(buyer.Session), "1"), null);
            await PaidPair.WaitForFailureAsync(call!);
        }

        await Eventually.TrueAsync(async () => await PostgresServer.QueryAsync<long>(cluster.Database, "SELECT count(*) FROM hyperspace.outcomes") == runs + 1);
        await follower.LeaveAsync();
        Assert.Equal($"served {runs + 1}", (await buyer.BuyAsync(cluster.Leader, 1))["content"]!.GetValue<string>());
        Assert.Equal((runs + 1, earned + LocalCluster.Price), (cluster.Tool.Served, await cluster.Leader.SumAsync("payee", "spent")));
    }

    [ThoroughFact]
    public async Task Call_aborted_by_a_leaving_follower_is_refunded_and_not_run_again()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        var (number, call, closed) = await HoldCallAsync(cluster, buyer, follower);
        using var gate = closed;
        var earned = await cluster.Leader.SumAsync("payee", "spent") - LocalCluster.Price;
        await follower.LeaveAsync();
        await PaidPair.WaitForFailureAsync(call!);
        await Eventually.TrueAsync(async () => await cluster.Leader.SumAsync("payee", "spent") == earned);
        Assert.Equal(LocalCluster.Price, (await buyer.BuyAsync(cluster.Leader, number))["refunded"]!.GetValue<decimal>());

        gate.Open();
        Assert.True((await buyer.BuyAsync(cluster.Leader, number + 1))["ok"]!.GetValue<bool>());
        Assert.Equal(0, cluster.Tool.DuplicatesServed);
    }

    [ThoroughFact]
    public async Task Stop_request_to_the_leader_stops_and_refunds_a_run_on_a_follower()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        var (_, call, closed) = await HoldCallAsync(cluster, buyer, follower);
        using var gate = closed;
        var (channel, paid) = ReadLastPayment(cluster);
        var voucher = new Voucher { ChannelId = ByteString.CopyFrom(ChannelIds.ToBytes(channel)) };
        var stop = new ToolInvocation { RequestId = paid.RequestId, Voucher = voucher };
        var served = follower.Status.ServedCallCount;

        var rpc = buyer.Process.Services.GetRequiredService<IRpc>();
        await rpc.CallUnaryAsync(PeerId.Parse(cluster.Leader.Process.PeerId), RpcMethods.ToolStop, stop.ToByteArray(), HangGuard.Timeout);

        // A cancellation at the buyer's deadline would count as another served call.
        Assert.Equal(LocalCluster.Price, (await call)["refunded"]!.GetValue<decimal>());
        Assert.Equal(served, follower.Status.ServedCallCount);
    }

    [ThoroughFact]
    public async Task Follower_withholds_the_result_of_a_call_that_was_refunded_as_lost()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        var (_, call, closed) = await HoldCallAsync(cluster, buyer, follower);
        using var gate = closed;

        await RefundLastCallAsync(cluster, PeerId.Parse(buyer.Process.PeerId));
        gate.Open();

        var result = await call;
        Assert.False(result["ok"]!.GetValue<bool>());
        Assert.Equal(LocalCluster.Price, result["refunded"]!.GetValue<decimal>());
    }

    [ThoroughFact]
    public async Task Paid_call_waits_while_the_journal_is_unavailable_and_runs_once_after_it_recovers()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var buyer = await cluster.DirectBuyerAtAsync(await cluster.JoinAsync());
        var runs = cluster.Tool.Served;
        await Eventually.TrueAsync(async () => await PostgresServer.QueryAsync<long>(cluster.Database, "SELECT count(*) FROM hyperspace.outcomes") == runs);
        await PostgresServer.QueryAsync<int>(cluster.Database, "ALTER TABLE hyperspace.payments_journal RENAME TO away; SELECT 1");
        var patient = buyer.BuyAsync(cluster.Leader, 1);
        await Assert.ThrowsAsync<CommandException>(() => buyer.BuyAsync(cluster.Leader, 2, timeoutMs: 3_000).WaitAsync(HangGuard.Timeout));

        Assert.Equal((false, runs), (patient.IsCompleted, cluster.Tool.Served));
        await PostgresServer.QueryAsync<int>(cluster.Database, "ALTER TABLE hyperspace.away RENAME TO payments_journal; SELECT 1");
        Assert.True((await patient)["ok"]!.GetValue<bool>());
        await Eventually.TrueAsync(async () => (await buyer.CallAsync("micropayments.channel.list")).AsArray().All(c => !c!["inFlight"]!.GetValue<bool>()));
        Assert.Equal(runs + 1, cluster.Tool.Served);
    }

    [ThoroughFact]
    public async Task Streams_are_paid_in_both_directions_over_channels_on_a_follower()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", () => string.Concat(Enumerable.Repeat("token\n", 300))));
        foreach (
            var (buyer, seller) in new[] { (await cluster.BuyerAtAsync(follower), cluster.Leader), (cluster.Leader, await cluster.SellerAtAsync(follower)) }
        )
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
    public async Task Channel_moves_off_the_leader_while_its_calls_run_and_each_call_is_charged_or_refunded_once()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (leader, buyer) = (cluster.Leader, await cluster.StartOtherAsync());
        using var gate = cluster.Tool.Close();
        var (succeeding, failing) = (buyer.BuyAsync(leader, 1, timeoutMs: 300_000), buyer.BuyAsync(leader, 2, fail: "broken", timeoutMs: 300_000));
        await Eventually.TrueAsync(async () => await leader.SumAsync("payee", "spent") == 2 * LocalCluster.Price);

        LocalCluster.Follower[] followers = [await cluster.JoinAsync(), await cluster.JoinAsync()];
        await Eventually.TrueAsync(async () =>
            await leader.SumAsync("payee", "spent") == 2 * LocalCluster.Price && followers.Any(follower => follower.ChannelsOf("payee-channels") > 0)
        );

        gate.Open();
        Assert.True((await succeeding)["ok"]!.GetValue<bool>());
        Assert.Equal(LocalCluster.Price, (await failing)["refunded"]!.GetValue<decimal>());
        Assert.True((await buyer.BuyAsync(leader, 3))["ok"]!.GetValue<bool>());
        Assert.Equal((2 * LocalCluster.Price, 0), (await leader.SumAsync("payee", "spent"), cluster.Tool.DuplicatesServed));
        await cluster.ReferAsync(buyer, followers.Single(follower => follower.ChannelsOf("payee-channels") > 0));
    }

    private static (ChannelId Channel, PayeeChannelEvents.VoucherTaken Paid) ReadLastPayment(LocalCluster cluster)
    {
        using var journal = new PostgresJournalReader(PostgresServer.Parse(cluster.Database), Journals.Payments);
        return (
            from row in journal.Read(0, int.MaxValue)
            let evt = LedgerProjection.Read(row)!
            from taken in (evt is ChannelBatch batch ? batch.Events : [evt]).OfType<PayeeChannelEvents.VoucherTaken>()
            select (new ChannelId(row.PersistenceId[PayeeChannelActor.PersistenceIdPrefix.Length..]), taken)
        ).Last();
    }

    /// <summary>Refunds a running call, as the leader does after it has removed the call's follower.</summary>
    private static async Task RefundLastCallAsync(LocalCluster cluster, PeerId buyer)
    {
        var (channel, paid) = ReadLastPayment(cluster);
        var identity = cluster.Leader.Process.Services.GetRequiredService<PeerIdentity>();
        var now = cluster.Leader.Process.Services.GetRequiredService<HybridClock>().Next();
        var price = Amount.MicroUsdc(paid.PriceMicro);
        var record = RefundRecords.Seal(identity, buyer, ByteString.CopyFrom(ChannelIds.ToBytes(channel)), paid.RequestId, price, receipt: null, now);
        var refund = new PayeeChannelCommands.Refund(channel, new(buyer.ToString()), paid.RequestId, price, record.Bytes.ToArray());
        Assert.Null((await PaidStreams.For(cluster.Leader.System).AskChannelAsync<CallRefunded>(refund, HangGuard.Timeout)).Refusal);
    }

    /// <summary>
    /// Starts a call that waits in the tool on a follower. Calls that the leader serves, for example between two leases, are completed first.
    /// </summary>
    private static async Task<HeldCall> HoldCallAsync(LocalCluster cluster, LocalCluster.Peer buyer, LocalCluster.Follower follower)
    {
        HeldCall? held = null;
        await Eventually.TrueAsync(async () =>
        {
            held?.Gate.Open();
            await (held?.Result ?? Task.CompletedTask);
            var served = follower.Status.ServedCallCount;
            var number = (held?.Number ?? 0) + 1;
            var gate = cluster.Tool.Close();
            held = new(number, buyer.BuyAsync(cluster.Leader, number), gate);
            await gate.Reached;
            return follower.Status.ServedCallCount > served;
        });
        return held!;
    }

    private sealed record HeldCall(int Number, Task<JsonNode> Result, CountingTool.Gate Gate);
}
