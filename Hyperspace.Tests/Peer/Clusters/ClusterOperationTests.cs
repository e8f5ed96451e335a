using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Streams.Dsl;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Recursive;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests a cluster as its operator and its Akka.Remote clients see it.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class ClusterOperationTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Stored_settings_override_local_ones_and_change_only_through_the_command()
    {
        using var directories = new TemporaryDirectories();
        var url = await server.CreateAsync();
        var options = new PeerOptions { DataDirectory = directories.Next(), Database = new DatabaseOptions(PostgresServer.Parse(url), "shop") };
        await (await PeerProcess.StartAsync(options with { MaxCreditMicro = 7 }, 0, default)).DisposeAsync();

        var environment = new Dictionary<string, string>
        {
            ["HYPERSPACE_DATABASE"] = url,
            ["HYPERSPACE_CLUSTER"] = "shop",
            ["HYPERSPACE_MAX_CREDIT"] = "99",
        };
        var result = await Cli.RunAsync(environment, "config", "set", "daily-limit", "2.5", "--data", options.DataDirectory);
        Assert.True(result.ExitCode == 0, result.Output + result.Errors);
        Assert.Equal("0.000007", (await Cli.RunAsync(environment, "config", "get", "max-credit", "--data", options.DataDirectory)).Output.Trim());

        await using var next = await PeerProcess.StartAsync(options with { MaxCreditMicro = 8 }, 0, default);
        var used = next.Services.GetRequiredService<PeerOptions>();
        Assert.Equal((7UL, 2_500_000UL), (used.MaxCreditMicro, used.DailyLimitMicro));
    }

    [ThoroughFact]
    public async Task Stricter_options_of_a_restarted_process_apply_to_the_next_leader()
    {
        using var directories = new TemporaryDirectories();
        var (url, first) = (await server.CreateAsync(), Path.Combine(directories.Next(), "data"));
        var options = new PeerOptions { DataDirectory = directories.Next(), Database = new DatabaseOptions(PostgresServer.Parse(url), "shop") };
        await (await PeerProcess.StartAsync(options, 0, default)).DisposeAsync();
        ClusterKeys.Read(options.DataDirectory).WriteTo(first);
        string[] arguments = ["--database", url, "--cluster", "shop", "--share", "none", "--daily-limit", "0.1", "--max-credit", "99"];
        await (await ChildPeer.StartAsync(new("first", first, Arguments: arguments), default)).DisposeAsync();

        await using var next = await PeerProcess.StartAsync(options, 0, default);
        var used = next.Services.GetRequiredService<PeerOptions>();
        Assert.Equal((ShareMode.None, 100_000UL, options.MaxCreditMicro), (used.Share, used.DailyLimitMicro, used.MaxCreditMicro));
    }

    [ThoroughFact]
    public async Task Status_of_an_unused_database_suggests_starting_a_process()
    {
        using var directories = new TemporaryDirectories();
        var status = await Cli.RunAsync(null, "cluster", "status", "--database", await server.CreateAsync(), "--data", directories.Next());
        Assert.Equal(1, status.ExitCode);
        Assert.Matches(@"^No process is running on the database postgres://ada@\S+\. Start one with 'hyperspace start'\.", status.Output);
    }

    [Fact]
    public async Task Wrong_akka_host_is_rejected_before_the_election()
    {
        using var directories = new TemporaryDirectories();
        var unreachable = new DatabaseOptions(PostgresServer.Parse("postgres://user@127.0.0.1:1/peer"), "shop");
        var options = new PeerOptions { DataDirectory = directories.Next(), Database = unreachable };
        var error = await Assert.ThrowsAsync<CommandException>(() => PeerProcess.StartAsync(options with { Remote = new("192.0.2.1", 7423) }, 0, default));
        Assert.Contains("--akka-listen", error.Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Follower_reports_its_role_and_join_problem_and_serves_remote_clients_after_a_failover()
    {
        using var directories = new TemporaryDirectories();
        var (url, first, second) = (await server.CreateAsync(), Path.Combine(directories.Next(), "data"), directories.Next());
        using var taken = new ClusterEndpoint("127.0.0.1", 0).Bind();
        string[] shared = ["--database", url, "--cluster", "shop", "--log-format", "json"];
        await using var leader = await ChildPeer.StartAsync(new("first", first, Arguments: [.. shared, "--akka-listen", "127.0.0.1:0"]), default);
        var contact = (await WaitForLogAsync(leader, "/user/peer")).Split(' ', '"').First(word => word.StartsWith("akka.ssl", StringComparison.Ordinal));
        var token = await leader.Api.CallAsync(new TokenCreate("orders", Remote: true));
        var key = ClientKey.Format(token.Secret, (await leader.Api.CallAsync(new NodeInfo())).Akka!.Fingerprint);
        var successor = (IPEndPoint)taken.LocalEndPoint!;
        ClusterKeys.Read(first).WriteTo(second);

        // The follower cannot bind its cluster address, which belongs to no machine.
        string[] addresses = ["--api-port", "0", "--listen", "/ip4/127.0.0.1/tcp/0", "--cluster-listen", "192.0.2.1:0", "--akka-listen", $"{successor}"];
        var start = SelfProcess.CreateStartInfo(["start", "--json", "--stop-with-stdin", "--data", second, .. shared, .. addresses]);
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        using var follower = Process.Start(start)!;
        try
        {
            var log = new ConcurrentQueue<string>();
            follower.ErrorDataReceived += (_, line) => log.Enqueue(line.Data ?? "");
            follower.BeginErrorReadLine();
            await AssertReadyAsync("follower");

            await using (var misnamed = await AkkaApplication.StartAsync([contact.Replace("127.0.0.1", "localhost", StringComparison.Ordinal)], key))
            {
                var error = await misnamed.FailAsync(new NodeInfo());
                Assert.Contains(contact, error.Message, StringComparison.Ordinal);
                await WaitForLogAsync(leader, "Dropped a remote message for akka.ssl.tcp://hyperspace@localhost");
            }

            await Eventually.PollAsync(() => LocalPostgres.ListProcessesAsync(url), all => all.Any(p => p.JoinProblem is not null), 180);
            var doctor = await Cli.RunAsync(null, "doctor", "--data", first);
            Assert.Matches($"Process {follower.Id} on .* cannot join the cluster.*192.0.2.1", doctor.Output);
            Assert.Contains(log, line => line.Contains("Running as a follower", StringComparison.Ordinal));
            Assert.Contains(log, line => line.Contains("192.0.2.1", StringComparison.Ordinal));
            Assert.All(log, line => Assert.IsType<JsonObject>(JsonNode.Parse(line)));

            await using var client = await AkkaApplication.StartAsync([$"{successor}", contact], key);
            var begin = new StateBegin(1m, IdempotencyKey: "order-7");
            var session = await client.CallAsync(begin);
            var lesson = client.Peer.WatchLessons(DateTimeOffset.UnixEpoch).RunWith(Sink.First<Lesson>(), client.System);
            await using var worker = await TaskAgent.ServeAsync(leader.Api.Address.Url, leader.Token, "pack", (_, _) => Task.FromResult<JsonNode?>(null));
            var task = await client.CallAsync(new RecursiveRun(JsonSerializer.SerializeToElement("box"), "pack", Wait: false));
            var watching = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            var lastSnapshot = client.Peer.WatchTask(task.TaskId).WireTap(_ => watching.TrySetResult()).RunWith(Sink.Last<TaskResult>(), client.System);
            await watching.Task.WaitAsync(HangGuard.Timeout);
            Assert.False(lastSnapshot.IsCompleted);
            await PostgresServer.RunAsync("kill", "-STOP", $"{leader.ProcessId}");
            var repeatable = client.CallAsync(begin);
            var unrepeatable = client.FailAsync(new LessonsRate("00000000", "helpful"));

            // The client itself rejects this message, after it has sent the requests.
            await Assert.ThrowsAsync<Client.HyperspaceException>(() => client.Peer.Ask<object>("text", HangGuard.Timeout));
            taken.Close();
            await PostgresServer.RunAsync("kill", "-KILL", $"{leader.ProcessId}");
            Assert.Equal(Client.HyperspaceException.ConnectionLost, (await unrepeatable).Code);
            await AssertReadyAsync("leader");
            Assert.Equal(session.Id, (await repeatable).Id);
            Assert.Equal((await client.CallAsync(new LessonsAdd("Set TZ=UTC for jest."))).Id, (await lesson.WaitAsync(HangGuard.Timeout)).Id);

            // The task's worker is gone, so the task may have failed before it is canceled.
            await client.CallAsync(new RecursiveCancel(task.TaskId));
            Assert.Matches("cancel|failed", (await lastSnapshot.WaitAsync(HangGuard.Timeout)).Status);
        }
        finally
        {
            follower.Kill();
            await follower.WaitForExitAsync();
        }

        async Task AssertReadyAsync(string role)
        {
            var ready = JsonNode.Parse((await follower.StandardOutput.ReadLineAsync().WaitAsync(HangGuard.Timeout))!)!;
            Assert.Equal(("ready", role, leader.PeerId), ($"{ready["event"]}", $"{ready["role"]}", $"{ready["peerId"]}"));
            Assert.Equal(leader.Token, await File.ReadAllTextAsync($"{ready["tokenFile"]}"));
        }
    }

    private static Task<string> WaitForLogAsync(ChildPeer peer, string text) =>
        Eventually.PollAsync(() => File.ReadAllTextAsync(peer.LogFile), log => log.Contains(text, StringComparison.Ordinal));
}
