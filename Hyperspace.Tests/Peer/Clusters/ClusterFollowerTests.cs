using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Transport;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests sessions and payer channels on followers, the state that followers copy from the leader, and the requirements for joining.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class ClusterFollowerTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Leaders_data_notice_is_not_a_join_problem()
    {
        using var directories = new TemporaryDirectories();
        var database = new DatabaseOptions(PostgresServer.Parse(await server.CreateAsync()), "shop") { Listen = new ClusterEndpoint("127.0.0.1", 0) };
        var options = new PeerOptions { DataDirectory = directories.Next(), Database = database };
        await File.WriteAllTextAsync(Path.Combine(options.DataDirectory, DataNotices.FileName), "A file was repaired.", CancellationToken.None);

        await using var leader = await PeerProcess.StartAsync(options, 0, CancellationToken.None);

        Assert.NotNull(database.Status.OwnLeaderEntry);
        Assert.Null(database.Status.JoinProblem);
    }

    [ThoroughFact]
    public async Task Follower_pays_another_peer_through_the_leader_and_shares_the_leaders_trust_data()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var seller = await cluster.SellerAtAsync(follower);
        Assert.Equal(LocalCluster.Price, (await cluster.Leader.BuyAsync(seller, 1, fail: "broken"))["refunded"]!.GetValue<decimal>());
        Assert.Equal(LocalCluster.Price, await seller.SumAsync("payee", "spent"));

        var (original, copy, id) = (
            cluster.Leader.Process.Services.GetRequiredService<ITrust>(),
            follower.Services.GetRequiredService<ITrust>(),
            seller.Process.PeerId
        );
        await Eventually.TrueAsync(() => original.HasNegativeEvidence(id));
        await Eventually.TrueAsync(() => copy.HasNegativeEvidence(id));
        Assert.Equal(original.GetReputation(id), copy.GetReputation(id), 0.001);

        await follower.LeaveAsync();
        Assert.True((await cluster.Leader.BuyAsync(seller, 2))["ok"]!.GetValue<bool>());
        Assert.Equal(2 * LocalCluster.Price, await seller.SumAsync("payee", "spent"));
    }

    [ThoroughFact]
    public async Task Channels_on_a_follower_share_the_leaders_daily_quotas()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (leader, follower) = (cluster.Leader, await cluster.JoinAsync());
        var (buyer, seller) = (await cluster.BuyerAtAsync(follower), await cluster.SellerAtAsync(follower));
        var (atLeader, provider) = (
            leader.Process.Services.GetRequiredService<DailyQuotas>(),
            new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() }
        );
        Assert.Null(await atLeader.StrangerCredit.TakeAsync(600_000));
        Assert.Null(await atLeader.Spending.TakeAsync(4_600_000));
        foreach (var (from, to, code) in new[] { (buyer, leader, ErrorCodes.StrangerQuotaExceeded), (leader, seller, ErrorCodes.DailyLimitExceeded) })
        {
            await to.OfferAsync("dear", provider.DeepClone().AsObject(), 0.3m);
            Assert.True((await from.BuyAsync(to, 1, tool: "dear"))["ok"]!.GetValue<bool>());
            Assert.Equal(code, (await Assert.ThrowsAsync<CommandException>(() => from.BuyAsync(to, 2, tool: "dear"))).Code);
        }
    }

    [ThoroughFact]
    public async Task Follower_reaches_the_network_through_the_leaders_transport_actors()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        var actors = follower.Services.GetRequiredService<IReadOnlyActorRegistry>();
        var other = await cluster.StartOtherAsync();
        var (id, topic) = (other.Process.PeerId, "test/followers");

        var heard = new ConcurrentQueue<GossipReceived>();
        var listener = follower.System.ActorOf(ActorProps.Create(() => new Collector<GossipReceived>(heard)));
        actors.Get<ActorKeys.Gossip>().Tell(new GossipCommands.Subscribe(topic), listener);
        var gossip = other.Process.Services.GetRequiredService<IReadOnlyActorRegistry>().Get<ActorKeys.Gossip>();
        await Eventually.TrueAsync(async () =>
        {
            await gossip.Ask(new GossipCommands.Publish(topic, Guid.NewGuid().ToByteArray()), EngineFixture.Timeout);
            return heard.Any(message => message.From == id);
        });
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Call_is_recorded_in_its_session_after_the_session_moves(bool isPaid)
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (leader, follower) = (cluster.Leader, await cluster.JoinAsync());
        var seller = isPaid ? await cluster.StartOtherAsync() : leader;
        await Eventually.TrueAsync(async () => await follower.HasSessionAsync(leader.Session = await leader.BeginAsync()));
        using var gate = cluster.Tool.Close();
        Task<JsonNode>[] calls = [leader.BuyAsync(seller, 1), leader.BuyAsync(seller, 1)];
        await gate.Reached;
        await follower.LeaveAsync();

        var session = new JsonObject { ["sessionId"] = leader.Session };
        Assert.Empty((await leader.CallAsync("state.get", session.DeepClone().AsObject()))["trace"]!.AsArray());
        gate.Open();
        Assert.All(await Task.WhenAll(calls), answer => Assert.Equal("served 1", answer["content"]!.GetValue<string>()));
        var step = Assert.Single((await leader.CallAsync("state.get", session))["trace"]!.AsArray())!;
        Assert.Equal((true, isPaid ? LocalCluster.Price : 0), (step["ok"]!.GetValue<bool>(), step["cost"]!.GetValue<decimal>()));
    }

    [ThoroughFact]
    public async Task Token_is_charged_and_limited_when_a_follower_hosts_its_session_and_channel()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var leader = cluster.Leader;
        var follower = await cluster.JoinAsync();
        var seller = await cluster.SellerAtAsync(follower);
        await leader.CallAsync("trust.set", new() { ["peerId"] = $"{seller.Process.PeerId}" });
        var token = await leader.CallAsync("token.create", new() { ["name"] = "app", ["limit"] = 2 * LocalCluster.Price });
        using var api = new Hyperspace.Host.Api.ApiClient(new HttpClient(), leader.Process.Api, $"{token["secret"]}");
        var app = new LocalCluster.Peer(leader.Process, api);
        await Eventually.TrueAsync(async () => await follower.HasSessionAsync(app.Session = await app.BeginAsync()));

        cluster.Tool.Break(true);
        Assert.False((await app.BuyAsync(seller, 0))["ok"]!.GetValue<bool>());
        await ExpectSpentAsync(0);
        cluster.Tool.Break(false);
        var errors = await Task.WhenAll(Enumerable.Range(1, 4).Select(number => app.BuyAsync(seller, number).ErrorCodeAsync()));

        Assert.Equal([null, null, ErrorCodes.BudgetExceeded, ErrorCodes.BudgetExceeded], errors.Order());
        await ExpectSpentAsync(2 * LocalCluster.Price);

        Task ExpectSpentAsync(decimal spent) =>
            Eventually.PollAsync(() => leader.CallAsync("token.list"), all => (decimal)all[0]!["spent"]! == spent && (decimal)all[0]!["reserved"]! == 0);
    }

    [ThoroughFact]
    public async Task No_command_is_lost_while_followers_join_and_leave()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var sessions = await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => cluster.Leader.BeginAsync()));
        var region = cluster.Leader.Process.Services.GetRequiredService<IReadOnlyActorRegistry>().Get<ActorKeys.Sessions>();
        LocalCluster.Follower follower = null!;

        // Requests need no retry while shards move to a new follower.
        await QueryDuringAsync(
            get => region.Ask(get, EngineFixture.Timeout),
            async () =>
            {
                follower = await cluster.JoinAsync();
                await Eventually.TrueAsync(async () => (await Task.WhenAll(sessions.Select(follower.HasSessionAsync))).Count(isThere => isThere) >= 5);
            }
        );
        await QueryDuringAsync(async get => (await region.AskEntityAsync<SessionView>(get, EngineFixture.Timeout)).ToMessage(), follower.LeaveAsync);

        async Task QueryDuringAsync(Func<SessionCommands.Get, Task<object>> ask, Func<Task> change)
        {
            var changing = Task.Run(change);
            await Task.WhenAll(
                sessions.Select(id =>
                    Task.Run(async () =>
                    {
                        while (!changing.IsCompleted)
                        {
                            Assert.IsType<SessionView>(await ask(new SessionCommands.Get(new(id))));
                        }
                    })
                )
            );
            await changing;
        }
    }

    [ThoroughFact]
    public async Task Every_root_is_healthy_on_the_leader_and_on_a_follower()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = await cluster.JoinAsync();
        foreach (
            var root in Enum.GetValues<Component>()
                .SelectMany(component => new[] { cluster.Leader.System.GetRoot(component), follower.System.GetRoot(component) })
        )
        {
            await Eventually.PollAsync(() => root.Ask<RootHealth>(new HealthProbe(), HangGuard.Timeout), health => health.Faults.Count == 0);
        }
    }

    [ThoroughFact]
    public async Task Unhandled_message_does_not_cause_further_unhandled_messages()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (system, unhandled) = (cluster.Leader.System, new ConcurrentQueue<UnhandledMessage>());
        system.EventStream.Subscribe<UnhandledMessage>(system.ActorOf(ActorProps.Create(() => new Collector<UnhandledMessage>(unhandled))));
        system.ActorSelection("/user/cluster/leader").Tell("nothing");
        await Eventually.TrueAsync(() => !unhandled.IsEmpty);
        await cluster.SellerAtAsync(await cluster.JoinAsync());
        Assert.DoesNotContain(unhandled, message => message.Message is AllDeadLetters);
    }

    [ThoroughFact]
    public async Task Channel_on_a_follower_supports_top_up_manual_payment_and_close()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var (leader, seller) = (cluster.Leader, await cluster.SellerAtAsync(await cluster.JoinAsync()));
        var channel = (await seller.CallAsync("micropayments.channel.list"))[0]!["channelId"]!.GetValue<string>();
        JsonObject Of(decimal amount) => new() { ["channelId"] = channel, ["amount"] = amount };
        await leader.CallAsync("micropayments.channel.topUp", Of(1));
        var payment = Of(0.5m);
        payment["sessionId"] = leader.Session;
        await leader.CallAsync("micropayments.channel.pay", payment);
        Assert.Equal(0.5m + LocalCluster.Price, await seller.SumAsync("payee", "spent"));
        await leader.CallAsync("micropayments.channel.close", new JsonObject { ["channelId"] = channel });
        Assert.Equal(0.5m + LocalCluster.Price, await seller.SumAsync("payee", "onCredit"));
    }

    [ThoroughFact]
    public async Task Follower_funds_and_closes_on_chain_channels_in_both_directions()
    {
        Skip.If(await LocalChain.GetSkipReasonAsync() is not null, "No local chain is available.");
        await using var chain = await LocalChain.StartAsync(808080);
        await using var cluster = await LocalCluster.StartAsync(server, chain.Options);
        var follower = await cluster.JoinAsync();
        foreach (var region in (string[])["payer-channels", "payee-channels"])
        {
            // Two channels in different shards are placed on different processes.
            for (var before = follower.ChannelsOf(region); follower.ChannelsOf(region) == before; )
            {
                var other = await cluster.StartOtherAsync();
                var (payer, payee) = region == "payer-channels" ? (cluster.Leader, other) : (other, cluster.Leader);
                await chain.FundAsync(payer.Wallet, 1_000_000);
                await chain.FundAsync(payee.Wallet, 1);
                var held = await chain.TokensOfAsync(payee.Wallet);
                var open = new JsonObject
                {
                    ["payee"] = payee.Process.PeerId,
                    ["budget"] = 1,
                    ["chain"] = 808080,
                };
                var channel = (await payer.CallAsync("micropayments.channel.open", open))["channelId"]!.GetValue<string>();
                Assert.True((await payer.BuyAsync(payee, cluster.Tool.Served))["ok"]!.GetValue<bool>());
                await payer.CallAsync("micropayments.channel.close", new JsonObject { ["channelId"] = channel });
                await Eventually.TrueAsync(async () => await chain.TokensOfAsync(payee.Wallet) == held + 1000);
                Assert.InRange(cluster.Tool.Served, 1, 16);
            }
        }
    }

    [ThoroughFact]
    public async Task Follower_that_stalls_during_a_write_does_not_hold_the_term_lock_for_long()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        await using var stalled = await PostgresConnection.OpenAsync(
            PostgresConnection.BuildConnectionString(
                PostgresServer.Parse(cluster.Database),
                isPooled: false,
                applicationName: PostgresConnection.FollowerApplicationName
            )
        );
        await using var write = stalled.Command("BEGIN; SELECT hyperspace.hold_term(1, false)");
        await write.ExecuteNonQueryAsync();
        await Eventually.TrueAsync(async () =>
            await PostgresServer.QueryAsync<bool>(cluster.Database, $"SELECT pg_try_advisory_xact_lock({PostgresSchema.FencingLockId})")
        );
    }

    [ThoroughFact]
    public async Task Follower_uses_the_leaders_settings_instead_of_its_own()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var follower = cluster.StartFollower(options => options with { MaxCreditMicro = 1 });
        await Eventually.TrueAsync(() => follower.Status.IsMember);
        Assert.Equal(10_000_000UL, follower.Services.GetRequiredService<PeerOptions>().MaxCreditMicro);
    }

    [ThoroughFact]
    public async Task Process_with_a_different_build_or_an_unreachable_address_does_not_join_and_reports_why()
    {
        await using var cluster = await LocalCluster.StartAsync(server);
        var older = cluster.StartFollower(shown: entry => entry with { BuildDigest = "0" });
        var far = cluster.StartFollower(shown: entry => entry with { Address = entry.Address.Replace("127.0.0.1", "192.0.2.1", StringComparison.Ordinal) });
        await Eventually.TrueAsync(() => older.JoinProblem is not null && far.JoinProblem is not null);
        Assert.Contains("a different build", older.JoinProblem, StringComparison.Ordinal);
        Assert.Contains("--cluster-listen", far.JoinProblem, StringComparison.Ordinal);
        Assert.Single(Akka.Cluster.Cluster.Get(cluster.Leader.System).State.Members);
    }
}
