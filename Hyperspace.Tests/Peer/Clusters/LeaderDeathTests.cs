using System.Globalization;
using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Streams.Dsl;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests trade with a cluster of two real processes, through the death of its leader.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public sealed class LeaderDeathTests(PostgresServer server) : IAsyncLifetime
{
    private const decimal Price = 0.001m;

    private readonly TemporaryDirectories _directories = new();
    private readonly Stack<IAsyncDisposable> _started = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        while (_started.TryPop(out var part))
        {
            await part.DisposeAsync();
        }

        _directories.Dispose();
    }

    [ThoroughFact]
    public async Task Two_Akka_applications_sell_buy_give_feedback_and_hear_a_topic_through_the_death_of_the_sellers_leader()
    {
        string[] addresses = [$"127.0.0.1:{PaidPair.FreePort()}", $"127.0.0.1:{PaidPair.FreePort()}"];
        var buyer = await StartAsync("buyer", "--akka-listen", "127.0.0.1:0");
        var (leader, failover) = await StartClusterAsync(buyer, i => ["--akka-listen", addresses[i]]);
        var shop = await ConnectAsync(leader, new("shop", "provider"), addresses);
        var orders = await ConnectAsync(buyer, new("orders", TaskTypes: ["orders"]), [(await buyer.Api.CallAsync(new NodeInfo())).Akka!.Address]);

        var hanging = new TaskCompletionSource<IActorRef>(TaskCreationOptions.RunContinuationsAsynchronously);
        var quotes = shop.Spawn<GetQuote>(
            (get, sender) =>
            {
                if (get.Sku != "hang" || !hanging.TrySetResult(sender))
                {
                    sender.Tell($"{get.Sku} costs 7");
                }
            }
        );
        await shop.Peer.OfferAsync<GetQuote>(quotes, "quote", "Quotes the price of a product.", Price);
        var heard = orders.Peer.WatchTopic("prices").RunWith(Sink.Queue<GossipMessage>(), orders.System);
        var session = (await orders.CallAsync(new StateBegin(1m))).Id;
        await TradeAsync(leader, round: 1);

        var interrupted = GetErrorAsync(orders.CallAsync(CreateCall("hang")));
        var canceled = (await hanging.Task.WaitAsync(HangGuard.Timeout)).WatchAsync();
        leader.Kill();
        var successor = await failover;
        await canceled.WaitAsync(HangGuard.Timeout);
        Assert.NotNull(await interrupted);
        await TradeAsync(successor, round: 2);

        await Eventually.PollAsync(() => orders.CallAsync(new StateGet(session)), state => (state.Budget.Spent, state.Budget.Reserved) == (2 * Price, 0));
        Assert.Equal(("quote", 2 * Price), ToPair(Assert.Single(await shop.CallAsync(new LedgerIncome()))));
        var channel = Assert.Single(await orders.CallAsync(new MicropaymentsChannelList()));
        Assert.Equal("closed", (await orders.CallAsync(new MicropaymentsChannelClose(channel.ChannelId!))).Phase);

        ToolInvoke CreateCall(string sku) => new($"{leader.PeerId}/quote", session, JsonSerializer.SerializeToElement(new { sku }), Price);

        async Task TradeAsync(ChildPeer seller, byte round)
        {
            await Eventually.PollAsync(() => orders.CallAsync(new ToolDiscover("price of a product")), found => found.List!.Any(tool => tool.Name == "quote"));

            // The offer and the peers reconnect in any order. A refused call costs nothing, which the totals prove.
            Task<ToolResult> call = null!;
            var attempt = 0;
            await Eventually.PollAsync(() => GetErrorAsync(call = orders.CallAsync(CreateCall($"tea {round}.{++attempt}"))), e => e is null);
            Assert.Equal(($"tea {round}.{attempt} costs 7", Price), ((await call).Content, (await call).Cost));

            var run = new EndedRun([new AgentCall("quote", "{}", (await call).Content, Ok: true)], "It costs 7.", $"run_{Guid.NewGuid():N}");
            await orders.CallAsync(new AgentStep("orders", Task: $"What does tea {round} cost?", Run: run));
            await orders.CallAsync(new LearningFeedback(run.Id!, JsonSerializer.SerializeToElement(true), By: "reviewer"));
            await Eventually.PollAsync(() => buyer.Api.CallAsync(new RunsList(Id: run.Id)), runs => runs is [{ Verdict: "accepted" }]);

            var message = HearAsync(round);
            await Eventually.PollAsync(() => seller.Api.CallAsync(new GossipPublish("prices", [round])), _ => message.IsCompleted);
            Assert.Equal(leader.PeerId, (await message).From);
        }

        async Task<GossipMessage> HearAsync(byte round) => (await heard.PullAsync()).Value is var next && next.Data[0] == round ? next : await HearAsync(round);
    }

    [ThoroughTheory]
    [InlineData("buyer", null)]
    [InlineData("buyer", "sdk-auto-1")]
    [InlineData("seller", null)]
    public async Task Call_that_is_never_retried_is_refunded_in_the_books_of_both_sides(string dying, string? key)
    {
        var tool = await CountingTool.StartAsync();
        _started.Push(tool);
        var other = await StartAsync("other");
        var (leader, failover) = await StartClusterAsync(other, _ => []);
        var (buyer, seller) = dying == "buyer" ? (leader, other) : (other, leader);
        var schema = JsonSerializer.SerializeToElement(new { type = "object" });
        var id = (await seller.Api.CallAsync(new ToolRegister("count", "Counts.", schema, new("http", tool.Url.ToString()), Price: Price))).ToolId;
        var session = (await buyer.Api.CallAsync(new StateBegin(1m))).Id;
        Assert.True((await InvokeAsync(1, null))!["ok"]!.GetValue<bool>());

        using var gate = tool.Close();
        var lost = InvokeAsync(2, key);
        await gate.Reached;
        leader.Kill();
        await ((Task)lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        gate.Open();
        (buyer, seller) = dying == "buyer" ? (await failover, other) : (other, await failover);

        await Eventually.PollAsync(() => buyer.Api.CallAsync(new StateGet(session)), state => (state.Budget.Spent, state.Budget.Reserved) == (Price, 0), 120);
        Assert.Equal([("count", Price)], (await seller.Api.CallAsync(new LedgerIncome())).Select(ToPair));
        Assert.True((await buyer.Api.CallAsync(new LedgerAudit())).Ok && (await seller.Api.CallAsync(new LedgerAudit())).Ok);

        Task<JsonNode?> InvokeAsync(int number, string? idempotencyKey) =>
            buyer.Api.CallAsync(
                "tool.invoke",
                new JsonObject
                {
                    ["toolId"] = id,
                    ["sessionId"] = session,
                    ["params"] = new JsonObject { ["number"] = number },
                    ["maxPrice"] = Price,
                    ["idempotencyKey"] = idempotencyKey,
                }
            );
    }

    [ThoroughFact]
    public async Task Peer_is_not_ready_while_its_database_is_read_only()
    {
        var url = await server.CreateAsync();
        var options = new PeerOptions { DataDirectory = _directories.Next(), Database = new DatabaseOptions(PostgresServer.Parse(url), "shop") };
        await using var peer = await PeerProcess.StartAsync(options, 0, default);
        using var http = new HttpClient { BaseAddress = peer.Api };
        using var api = ApiClient.ForDataDirectory(options.DataDirectory);
        await api.CallAsync(new StateBegin(1m));

        // The setting applies to new connections only, as if they went to another server.
        var name = options.Database.Url.Name;
        var admin = url.Replace(name, "postgres", StringComparison.Ordinal);
        await PostgresServer.QueryAsync<object>(admin, $"ALTER DATABASE {name} SET default_transaction_read_only = on");
        await PostgresServer.QueryAsync<object>(admin, $"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{name}'");
        await Eventually.PollAsync(() => GetAsync("readyz"), answer => answer.Body.Contains("is read-only", StringComparison.Ordinal));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await GetAsync("readyz")).Status);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await GetAsync("healthz")).Status);
        Assert.Contains("read-only", (await Cli.RunAsync(null, "status", "--data", options.DataDirectory)).Output, StringComparison.Ordinal);
        Assert.NotNull(await api.CallAsync(new StateBegin(1m)).ErrorCodeAsync());

        await PostgresServer.QueryAsync<object>(admin, $"ALTER DATABASE {name} RESET default_transaction_read_only");
        await Eventually.PollAsync(() => GetAsync("readyz"), answer => answer.Status == HttpStatusCode.OK);
        await Eventually.PollAsync(() => api.CallAsync(new StateBegin(1m)).ErrorCodeAsync(), code => code is null);

        async Task<(HttpStatusCode Status, string Body)> GetAsync(string path)
        {
            using var response = await http.GetAsync(path);
            return (response.StatusCode, await response.Content.ReadAsStringAsync());
        }
    }

    private static (string? Tool, decimal Amount) ToPair(Income income) => (income.Name, decimal.Parse(income.Amount.Text, CultureInfo.InvariantCulture));

    private static async Task<string?> GetErrorAsync(Task<ToolResult> call)
    {
        try
        {
            return (await call).Error;
        }
        catch (Client.HyperspaceException e)
        {
            return e.Message;
        }
    }

    private async Task<ChildPeer> StartChildAsync(ChildPeerOptions options)
    {
        var peer = await ChildPeer.StartAsync(options, default);
        _started.Push(peer);
        return peer;
    }

    private Task<ChildPeer> StartAsync(string name, params string[] arguments) => StartChildAsync(new(name, NewData(), Arguments: arguments));

    private string NewData() => Directory.CreateDirectory(Path.Combine(_directories.Next(), "data")).FullName;

    /// <summary>Starts a cluster in a circle with another peer. The task completes when the follower has taken over.</summary>
    private async Task<(ChildPeer Leader, Task<ChildPeer> Failover)> StartClusterAsync(ChildPeer other, Func<int, string[]> getArguments)
    {
        var url = await server.CreateAsync();
        var (first, second) = (NewData(), NewData());
        string[] shared = ["--database", url, "--cluster", "shop"];
        var leader = await StartChildAsync(new("leader", first, other.Listen, Arguments: [.. shared, .. getArguments(0)]));
        ClusterKeys.Read(first).WriteTo(second);
        var failover = StartChildAsync(new("follower", second, other.Listen, Arguments: [.. shared, .. getArguments(1)]));
        await TestCircles.CreateAsync([other.Api, leader.Api]);
        await Eventually.PollAsync(() => LocalPostgres.ListProcessesAsync(url), processes => processes.Any(process => process.IsMember), 300);
        return (leader, failover);
    }

    private async Task<AkkaApplication> ConnectAsync(ChildPeer peer, TokenCreate key, string[] addresses)
    {
        var token = await peer.Api.CallAsync(key with { Remote = true });
        var app = await AkkaApplication.StartAsync(addresses, ClientKey.Format(token.Secret, (await peer.Api.CallAsync(new NodeInfo())).Akka!.Fingerprint));
        _started.Push(app);
        return app;
    }

    private sealed record GetQuote(string Sku);
}
