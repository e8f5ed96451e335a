using System.Net;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Cluster;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Cluster;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests the peer's side of heartbeats and outages. <c>Hyperspace.Benchmarks/Jobs/outages.mjs</c> injects the faults into real processes.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public sealed class OutageTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Waiting_request_receives_a_heartbeat_through_a_follower_and_then_its_result()
    {
        await using var cluster = await StartAsync();
        var follower = await cluster.JoinAsync();
        await using var owner = Connect(cluster);
        var release = new TaskCompletionSource<string>();
        await owner.ServeAsync("slow", (string task) => release.Task);
        using var person = new Hyperspace.Host.Api.ApiClient(
            new HttpClient { DefaultRequestHeaders = { { RequestScope.UserHeader, "person" } } },
            cluster.Leader.Process.Api,
            await File.ReadAllTextAsync(cluster.Leader.Process.TokenFile)
        );
        var token = await person.CallAsync(new TokenCreate("shop", "agent", TaskTypes: ["slow"], Remote: true));
        using var http = new HttpClient { BaseAddress = follower.Services.GetRequiredService<RemoteListener>().Url };
        http.DefaultRequestHeaders.Authorization = new("Bearer", token.Secret);
        using var request = new HttpRequestMessage(HttpMethod.Post, "rpc");
        request.Content = new StringContent("""{"jsonrpc":"2.0","id":1,"method":"recursive.run","params":{"task":"Wait.","taskType":"slow"}}""");

        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        release.SetResult("Done.");

        var body = await response.Content.ReadAsStringAsync();
        Assert.StartsWith(" ", body, StringComparison.Ordinal);
        Assert.Equal("Done.", (string?)JsonNode.Parse(body)!["result"]!["output"]);
    }

    [ThoroughFact]
    public async Task Leader_closes_only_the_connections_of_an_unresponsive_follower()
    {
        await using var cluster = await StartAsync();
        var (lost, healthy) = (await cluster.JoinAsync(), await cluster.JoinAsync());
        await using var frozen = await lost.System.ConnectToLeaderAsync(ClusterConnection.AgentProtocol, default);
        await using var alive = await healthy.System.ConnectToLeaderAsync(ClusterConnection.AgentProtocol, default);

        var unreachable = new ClusterEvent.UnreachableMember(Cluster.Get(lost.System).SelfMember);
        cluster.Leader.System.ActorSelection($"/user/cluster/{ClusterMembershipActor.Name}").Tell(unreachable);

        // The server closes an idle connection by itself after two minutes.
        Assert.Equal(0, await frozen.ReadAsync(new byte[1]).AsTask().WaitAsync(TimeSpan.FromSeconds(30)));
        await alive.WriteAsync("GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n"u8.ToArray());
        using var response = new StreamReader(alive);
        Assert.StartsWith("HTTP/1.1 ", await response.ReadLineAsync(), StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Answer_outlasts_an_outage_of_the_database_and_can_be_repeated()
    {
        await using var cluster = await StartAsync();
        await using var client = Connect(cluster);
        var database = cluster.Leader.Process.Services.GetRequiredService<PeerOptions>().Database!.Status.Availability;
        await client.ServeAsync("ask", (TaskContext task) => task.Answers.Count == 0 ? task.Ask("Which city?") : "Done.");
        var asked = await client.RunTaskAsync("ask", "Book it.");
        Task<TaskResult> answering;
        await server.StopAsync();
        try
        {
            await Eventually.TrueAsync(() => database.IsDown);
            answering = client.CallAsync(new RecursiveAnswer(asked.TaskId, "Oslo"));
            var refused = await Assert.ThrowsAsync<CommandException>(cluster.Leader.BeginAsync);
            Assert.Equal((DatabaseOutages.Message, true), (refused.Message, refused.IsUnavailable));

            // Another process may lead by now, and await this result.
            await Eventually.TrueAsync(() => database.MayBeReplaced);
            using var api = Hyperspace.Host.Api.ApiClient.ForDataDirectory(cluster.Leader.Process.Services.GetRequiredService<PeerOptions>().DataDirectory);
            Assert.True((await Assert.ThrowsAsync<CommandException>(() => api.CallAsync(new RecursiveFail("work_1", "Failed.")))).IsUnavailable);
        }
        finally
        {
            await server.StartAsync();
        }

        Assert.Equal("completed", (await answering).Status);
        Assert.Equal("completed", (await client.CallAsync(new RecursiveAnswer(asked.TaskId, "Oslo", Round: 0))).Status);
    }

    [ThoroughFact]
    public async Task File_is_stored_and_granted_after_an_outage_of_the_database()
    {
        await using var cluster = await StartAsync();
        var files = cluster.Leader.Process.Services.GetRequiredService<FileStore>();
        var database = cluster.Leader.Process.Services.GetRequiredService<PeerOptions>().Database!.Status.Availability;
        var seller = FileHolder.Peer("seller");
        var buyer = FileHolder.Peer("buyer");
        var earlier = (await files.AddAsync(new MemoryStream([1]), null, null, seller)).Value!;
        Task<Reply<FileRef>> adding;
        Task<Refusal?> granting;
        await server.StopAsync();
        try
        {
            adding = files.AddAsync(new MemoryStream([2]), null, null, seller);
            granting = files.GrantAsync([earlier], buyer).AsTask();
            await Eventually.TrueAsync(() => database.MayBeReplaced);
        }
        finally
        {
            await server.StartAsync();
        }

        Assert.Equal((null, null), ((await adding).Refusal, await granting));
        Assert.True(files.Holds(seller, (await adding).Value!) && files.Holds(buyer, earlier));
    }

    [ThoroughFact]
    public async Task Repeated_lesson_is_not_acknowledged_before_the_database_has_it()
    {
        await using var cluster = await StartAsync();
        var options = cluster.Leader.Process.Services.GetRequiredService<PeerOptions>();
        using var api = Hyperspace.Host.Api.ApiClient.ForDataDirectory(options.DataDirectory);
        await api.CallAsync(new LessonsAdd("Convert prices to euros before adding them."));
        var lesson = new LessonsAdd("Ask for the order number before issuing a refund.");
        await server.StopAsync();
        try
        {
            await Eventually.TrueAsync(() => options.Database!.Status.Availability.IsDown);
            Assert.True((await Assert.ThrowsAsync<CommandException>(() => api.CallAsync(lesson))).IsUnavailable);
            Assert.True((await Assert.ThrowsAsync<CommandException>(() => api.CallAsync(lesson))).IsUnavailable);
        }
        finally
        {
            await server.StartAsync();
        }

        await using var client = Connect(cluster);
        await client.CallAsync(lesson);
    }

    [ThoroughFact]
    public async Task Snapshot_store_replies_to_every_recovery_during_an_outage()
    {
        await using var cluster = await StartAsync();
        var store = Akka.Persistence.Persistence.Instance.Apply(cluster.Leader.System).SnapshotStoreFor(Journals.DefaultSnapshots);
        List<Task<LoadSnapshotFailed>> loads = [];
        await server.StopAsync();
        try
        {
            // A load fails after four seconds. A circuit breaker would then open, and be half open a second later.
            using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100), TimeProvider.System);
            while (loads.Count < 80 && await pace.WaitForNextTickAsync())
            {
                loads.Add(store.Ask<LoadSnapshotFailed>(new LoadSnapshot("any", SnapshotSelectionCriteria.Latest, long.MaxValue), HangGuard.Timeout));
            }

            await Task.WhenAll(loads);
        }
        finally
        {
            await server.StartAsync();
        }
    }

    [ThoroughFact]
    public async Task Full_disk_of_the_database_is_reported_as_a_failed_write()
    {
        await using var cluster = await StartAsync();
        await using var client = Connect(cluster);
        await PostgresServer.QueryAsync<object>(
            cluster.Database,
            """
            CREATE FUNCTION full_disk() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$;
            CREATE TRIGGER full_disk BEFORE INSERT ON hyperspace.journal EXECUTE FUNCTION full_disk();
            CREATE TRIGGER full_disk BEFORE INSERT ON hyperspace.processes EXECUTE FUNCTION full_disk();
            """
        );

        var refused = await Assert.ThrowsAsync<HyperspaceException>(() => client.CallAsync(new StateBegin(1)));
        Assert.Equal("JOURNAL_FAILED", refused.Code);
        Assert.Contains("disk", refused.Message, StringComparison.Ordinal);
    }

    private static HyperspaceClient Connect(LocalCluster cluster) =>
        new(new() { DataDirectory = cluster.Leader.Process.Services.GetRequiredService<PeerOptions>().DataDirectory });

    private Task<LocalCluster> StartAsync() =>
        LocalCluster.StartAsync(server, [], pay: null, new(new IPEndPoint(IPAddress.Loopback, 0)) { IsBehindProxy = true });
}
