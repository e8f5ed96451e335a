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

/// <summary>Tests calls from other peers that are served by cluster members.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class MemberToolCallTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Member_serves_and_refunds_paid_calls_and_the_gateway_ledger_agrees()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (gateway, member) = (cluster.Gateway, await cluster.JoinAsync());
        var buyer = await cluster.DirectBuyerAtAsync(member);
        var (earned, reported) = (await gateway.SumAsync("payee", "spent"), new ConcurrentQueue<CallServed>());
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
        Assert.Contains("thirty", (await buyer.BuyAsync(gateway, 0, tool: "docs"))["content"]!.GetValue<string>(), StringComparison.Ordinal);

        await cluster.WaitForReplicationAsync(member);
        cluster.Tool.Padding = 3_000_000;
        var (number, large, gate) = await HoldCallAsync(cluster, buyer, member);
        gate.Open();
        Assert.InRange((await large)["content"]!.GetValue<string>().Length, 3_000_000, 3_000_020);
        Assert.Equal(LocalCluster.Price, (await buyer.BuyAsync(gateway, number + 1, fail: "broken"))["refunded"]!.GetValue<decimal>());

        Assert.Equal(earned + ((number + 1) * LocalCluster.Price), await gateway.SumAsync("payee", "spent"));
        await Eventually.TrueAsync(() => reported.Any(call => call.Tool == "docs") && reported.Any(call => !call.Ok));
        Assert.True((await gateway.CallAsync("ledger.audit"))["ok"]!.GetValue<bool>());
    }

    [ThoroughFact]
    public async Task Unanswered_request_is_resent_repeatedly_after_a_member_is_removed()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (member, received) = (await cluster.JoinAsync(), new ConcurrentQueue<PayeeChannelCommands.Get>());
        var unresponsive = cluster.Gateway.System.ActorOf(ActorProps.Create(() => new Collector<PayeeChannelCommands.Get>(received)));
        using var stop = new CancellationTokenSource();
        var request = unresponsive.AskEntityAsync<object>(new PayeeChannelCommands.Get(new("0x01"), null), TimeSpan.FromMinutes(5), null, stop.Token);

        await member.LeaveAsync();

        // The leave, the removal and the disconnection account for only three resends.
        await Eventually.TrueAsync(() => received.Count > 5);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => request);
    }

    [ThoroughFact]
    public async Task Failures_and_refunds_on_a_member_reach_the_gateway()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (gateway, member) = (cluster.Gateway, await cluster.JoinAsync());
        var buyer = await cluster.DirectBuyerAtAsync(member);
        var allowance = RefundAllowances.GetKey(new(buyer.Process.PeerId.ToString()), "count");
        var refunds = gateway.Process.Services.GetRequiredService<DailyQuotas>().Refunds;
        Assert.True(await refunds.CoversAsync(allowance, ulong.MaxValue, ChannelLimits.RefundsPerWindow));

        await cluster.Tool.DisposeAsync();
        var served = member.Status.ServedCallCount;
        for (var i = 1; i <= 3; i++)
        {
            Assert.False((await buyer.BuyAsync(gateway, i))["ok"]!.GetValue<bool>());
        }

        Assert.Equal(served + 3, member.Status.ServedCallCount);
        await Eventually.TrueAsync(async () => (await gateway.CallAsync("tool.list"))[0]!["unavailable"] is not null);
        await Eventually.TrueAsync(async () => !await refunds.CoversAsync(allowance, ulong.MaxValue, ChannelLimits.RefundsPerWindow));
    }

    // Akka's digests depend on the order of a map's entries, and the order of string keys differs between processes.
    [ThoroughFact]
    public async Task Replicated_entries_have_an_order_that_does_not_depend_on_the_process()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        await cluster.WaitForReplicationAsync(member);
        var replica = DistributedData.Get(cluster.Gateway.System);

        var ids = (await replica.GetKeysAsync()).Where(id => !id.StartsWith("sales-", StringComparison.Ordinal));
        var buckets = await Task.WhenAll(ids.Select(id => replica.GetAsync(new LWWDictionaryKey<int, byte[]>(id))));

        Assert.Contains(buckets, bucket => bucket.Count > 1);
        Assert.All(buckets, bucket => Assert.Equal(bucket.Keys.Order(), bucket.Keys));
    }

    [ThoroughFact]
    public async Task Price_change_and_tool_removal_apply_on_a_member_as_soon_as_they_are_acknowledged()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var buyer = await cluster.DirectBuyerAtAsync(await cluster.JoinAsync());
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
        var buyer = await cluster.DirectBuyerAtAsync(member);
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
        await Eventually.PollAsync(TryBuyAsync, code => code is null && member.Status.ServedCallCount > served);

        await gateway.CallAsync("circle.remove", new JsonObject { ["name"] = "guild", ["peerId"] = buyer.Process.PeerId });
        Assert.Equal(ErrorCodes.ToolNotFound, await TryBuyAsync());

        async Task<string?> TryBuyAsync() =>
            await Record.ExceptionAsync(() => buyer.BuyAsync(gateway, ++number, tool: "inner")) is { } error
                ? Assert.IsType<CommandException>(error).Code
                : null;
    }

    [ThoroughFact]
    public async Task Member_sells_only_paid_calls_for_its_own_peer_and_only_to_buyers_that_are_not_blocked()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(member);
        await cluster.Gateway.OfferAsync("free", new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() }, price: 0);
        var seller = cluster.Gateway.Process.PeerId;
        var address = PeerCluster.For(cluster.Gateway.System)!.Leases.GetAddresses(Akka.Cluster.Cluster.Get(member.System).SelfAddress)[0];
        var listener = Multiaddr.Parse(address).PeerId!;
        await Eventually.TrueAsync(() => !buyer.Process.Services.GetRequiredService<ISwitch>().ConnectedPeers.Contains(listener));
        await Eventually.TrueAsync(() => IsAnsweredAsync("count", seller));
        Assert.False(await IsAnsweredAsync("free", seller));
        Assert.False(await IsAnsweredAsync("count", buyer.Process.PeerId));

        await cluster.Gateway.CallAsync("trust.set", new JsonObject { ["peerId"] = buyer.Process.PeerId, ["relation"] = "blocked" });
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
    public async Task Member_that_cannot_renew_its_lease_sells_nothing_after_an_acknowledged_change()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(member);
        var served = member.Status.ServedCallCount;
        PeerCluster.For(member.System)!.Gateway = member.System.ActorOf(ActorProps.Create(() => new Collector<object>(new())));

        await cluster.Gateway.OfferAsync("count", new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() }, 2 * LocalCluster.Price);

        Assert.Equal(2 * LocalCluster.Price, (await buyer.BuyAsync(cluster.Gateway, 1))["cost"]!.GetValue<decimal>());
        Assert.Equal(served, member.Status.ServedCallCount);
    }

    [ThoroughFact]
    public async Task Member_counts_a_claim_in_the_leaders_refund_allowance()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        var allowances = member.Services.GetRequiredService<DailyQuotas>().Refunds;

        await Eventually.TrueAsync(async () => await allowances.AdmitClaimAsync("payer", "claim", micro: 1) is null);
    }

    [ThoroughFact]
    public async Task Call_resumes_through_the_leader_when_the_connection_to_its_member_breaks()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(member);
        var (_, call, closed) = await HoldCallAsync(cluster, buyer, member);
        using var gate = closed;
        var earned = await cluster.Gateway.SumAsync("payee", "spent") - LocalCluster.Price;

        var served = member.Status.ServedCallCount;
        var network = buyer.Process.Services.GetRequiredService<Libp2pSwitch>();
        await Task.WhenAll(network.ConnectedPeers.Where(peer => peer.ToString() != cluster.Gateway.Process.PeerId).Select(network.DisconnectAsync));
        await Eventually.TrueAsync(() => member.Status.ServedCallCount > served);
        gate.Open();

        Assert.True((await call)["ok"]!.GetValue<bool>());
        Assert.Equal((0, earned + LocalCluster.Price), (cluster.Tool.DuplicatesServed, await cluster.Gateway.SumAsync("payee", "spent")));
    }

    [ThoroughFact]
    public async Task Paid_call_runs_once_when_its_retry_reaches_another_process()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(member);
        var (runs, earned) = (cluster.Tool.Served, await cluster.Gateway.SumAsync("payee", "spent"));
        using (var gate = cluster.Tool.Close())
        {
            var call = buyer.BuyAsync(cluster.Gateway, 1);
            await gate.Reached;
            buyer.Process.Services.GetRequiredService<ActorRegistry>().Get<ActorKeys.Tools>().Tell(new ToolCommands.Abort(new(buyer.Session), "1"), null);
            await PaidPair.WaitForFailureAsync(call!);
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
        var buyer = await cluster.DirectBuyerAtAsync(member);
        var (number, call, closed) = await HoldCallAsync(cluster, buyer, member);
        using var gate = closed;
        var earned = await cluster.Gateway.SumAsync("payee", "spent") - LocalCluster.Price;
        await member.LeaveAsync();
        await PaidPair.WaitForFailureAsync(call!);
        await Eventually.TrueAsync(async () => await cluster.Gateway.SumAsync("payee", "spent") == earned);
        Assert.Equal(LocalCluster.Price, (await buyer.BuyAsync(cluster.Gateway, number))["refunded"]!.GetValue<decimal>());

        gate.Open();
        Assert.True((await buyer.BuyAsync(cluster.Gateway, number + 1))["ok"]!.GetValue<bool>());
        Assert.Equal(0, cluster.Tool.DuplicatesServed);
    }

    [ThoroughFact]
    public async Task Stop_request_to_the_leader_stops_and_refunds_a_run_on_a_member()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(member);
        var (_, call, closed) = await HoldCallAsync(cluster, buyer, member);
        using var gate = closed;
        var (channel, paid) = ReadLastPayment(cluster);
        var voucher = new Voucher { ChannelId = ByteString.CopyFrom(ChannelIds.ToBytes(channel)) };
        var stop = new ToolInvocation { RequestId = paid.RequestId, Voucher = voucher };
        var served = member.Status.ServedCallCount;

        var rpc = buyer.Process.Services.GetRequiredService<IRpc>();
        await rpc.CallUnaryAsync(PeerId.Parse(cluster.Gateway.Process.PeerId), RpcMethods.ToolStop, stop.ToByteArray(), HangGuard.Timeout);

        // A cancellation at the buyer's deadline would count as another served call.
        Assert.Equal(LocalCluster.Price, (await call)["refunded"]!.GetValue<decimal>());
        Assert.Equal(served, member.Status.ServedCallCount);
    }

    [ThoroughFact]
    public async Task Member_withholds_the_result_of_a_call_that_was_refunded_as_lost()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var member = await cluster.JoinAsync();
        var buyer = await cluster.DirectBuyerAtAsync(member);
        var (_, call, closed) = await HoldCallAsync(cluster, buyer, member);
        using var gate = closed;

        await RefundLastCallAsync(cluster, PeerId.Parse(buyer.Process.PeerId));
        gate.Open();

        var result = await call;
        Assert.False(result["ok"]!.GetValue<bool>());
        Assert.Equal(LocalCluster.Price, result["refunded"]!.GetValue<decimal>());
    }

    [ThoroughFact]
    public async Task Paid_calls_are_rejected_while_the_journal_is_unavailable_and_served_after_it_recovers()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var buyer = await cluster.DirectBuyerAtAsync(await cluster.JoinAsync());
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
    public async Task Channel_moves_off_the_leader_while_its_calls_run_and_each_call_is_charged_or_refunded_once()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (gateway, buyer) = (cluster.Gateway, await cluster.StartOtherAsync());
        using var gate = cluster.Tool.Close();
        var (succeeding, failing) = (buyer.BuyAsync(gateway, 1, timeoutMs: 300_000), buyer.BuyAsync(gateway, 2, fail: "broken", timeoutMs: 300_000));
        await Eventually.TrueAsync(async () => await gateway.SumAsync("payee", "spent") == 2 * LocalCluster.Price);

        LocalCluster.Member[] members = [await cluster.JoinAsync(), await cluster.JoinAsync()];
        await Eventually.TrueAsync(async () =>
            await gateway.SumAsync("payee", "spent") == 2 * LocalCluster.Price && members.Any(member => member.ChannelsOf("payee-channels") > 0)
        );

        gate.Open();
        Assert.True((await succeeding)["ok"]!.GetValue<bool>());
        Assert.Equal(LocalCluster.Price, (await failing)["refunded"]!.GetValue<decimal>());
        Assert.True((await buyer.BuyAsync(gateway, 3))["ok"]!.GetValue<bool>());
        Assert.Equal((2 * LocalCluster.Price, 0), (await gateway.SumAsync("payee", "spent"), cluster.Tool.DuplicatesServed));
        await cluster.ReferAsync(buyer, members.Single(member => member.ChannelsOf("payee-channels") > 0));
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

    /// <summary>Refunds a running call, as the leader does after it has removed the call's member.</summary>
    private static async Task RefundLastCallAsync(LocalCluster cluster, PeerId buyer)
    {
        var (channel, paid) = ReadLastPayment(cluster);
        var identity = cluster.Gateway.Process.Services.GetRequiredService<PeerIdentity>();
        var now = cluster.Gateway.Process.Services.GetRequiredService<HybridClock>().Next();
        var price = Amount.MicroUsdc(paid.PriceMicro);
        var record = RefundRecords.Seal(identity, buyer, ByteString.CopyFrom(ChannelIds.ToBytes(channel)), paid.RequestId, price, receipt: null, now);
        var refund = new PayeeChannelCommands.Refund(channel, new(buyer.ToString()), paid.RequestId, price, record.Bytes.ToArray());
        Assert.Null((await PaidStreams.For(cluster.Gateway.System).AskChannelAsync<CallRefunded>(refund, HangGuard.Timeout)).Refusal);
    }

    /// <summary>Starts a call that waits in the tool on a member. Calls that the leader serves, for example between two leases, are completed first.</summary>
    private static async Task<HeldCall> HoldCallAsync(LocalCluster cluster, LocalCluster.Peer buyer, LocalCluster.Member member)
    {
        HeldCall? held = null;
        await Eventually.TrueAsync(async () =>
        {
            held?.Gate.Open();
            await (held?.Result ?? Task.CompletedTask);
            var served = member.Status.ServedCallCount;
            var number = (held?.Number ?? 0) + 1;
            var gate = cluster.Tool.Close();
            held = new(number, buyer.BuyAsync(cluster.Gateway, number), gate);
            await gate.Reached;
            return member.Status.ServedCallCount > served;
        });
        return held!;
    }

    private sealed record HeldCall(int Number, Task<JsonNode> Result, CountingTool.Gate Gate);
}
