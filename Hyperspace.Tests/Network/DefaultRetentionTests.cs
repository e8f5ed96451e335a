using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Endpoints.A2a;
using Hyperspace.Host.Endpoints.AgentProtocol;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Recursive;
using Hyperspace.Tests.Retention;

namespace Hyperspace.Tests.Network;

/// <summary>Only a retention period or the disk limit deletes threads and payments.</summary>
[ThoroughClass]
public sealed class DefaultRetentionTests : VirtualTimeTest
{
    [Fact]
    public async Task Thread_outlasts_a_thousand_newer_ones_and_ends_with_its_retention_period()
    {
        var peer = await Network.StartAsync("peer");
        var (first, used) = (await CreateThreadAsync(peer), await CreateThreadAsync(peer));
        for (var i = 0; i < 1_000; i++)
        {
            await CreateThreadAsync(peer);
        }

        await peer.RestartAsync();
        await AgeAsync(days: 29);
        Assert.Equal(first, await SearchAsync(peer, new { ids = new[] { first } }));

        await SendAsync(peer, HttpMethod.Patch, $"threads/{used}", new { metadata = new { name = "used" } });
        await AgeAsync(days: 2);
        Assert.Equal(used, await SearchAsync(peer, new { }));
        Assert.Single(Directory.GetFiles(Path.Combine(peer.DataDirectory, "threads")));
    }

    [Fact]
    public async Task Disk_limit_deletes_an_idle_thread_early()
    {
        var peer = await Network.StartAsync("peer", options => options with { Retention = new() { MaxDiskBytes = 100_000 } });
        var thread = await CreateThreadAsync(peer);
        await AgeAsync(days: 0);
        Assert.Equal(thread, await SearchAsync(peer, new { }));

        await AgeAsync(days: 2);

        Assert.Equal("", await SearchAsync(peer, new { }));
    }

    [Fact]
    public async Task Thread_finds_its_run_behind_newer_tasks_and_stays_while_that_run_does()
    {
        var peer = await Network.StartAsync("peer");
        await using var worker = await TaskAgent.ServeAsync(peer, "shout", (_, _) => Task.FromResult<JsonNode?>("HELLO"));
        var thread = await CreateThreadAsync(peer);
        await SendAsync(peer, HttpMethod.Post, $"threads/{thread}/runs/wait", new { agent_id = "shout", input = "hello" });
        var run = Assert.Single((await peer.AskAsync<ActorKeys.Tasks, TaskList>(new TaskCommands.List())).Tasks).Id;
        for (var i = 0; i < 2 * TaskLimits.ArchiveBatch; i++)
        {
            await peer.CallAsync(new RecursiveRun($"{i}", "shout"));
        }

        var list = new TaskCommands.List(Limit: 1) { IdPrefix = A2aTaskSubmission.GetTaskIdPrefix(thread) };
        Assert.Equal(run, Assert.Single((await peer.AskAsync<ActorKeys.Tasks, TaskList>(list)).Tasks).Id);

        await AgeAsync(days: 20);
        await peer.CallAsync(new RecursiveRate(run.Value, 1));
        await AgeAsync(days: 20);
        Assert.Contains("HELLO", $"{await SendAsync(peer, HttpMethod.Post, "threads/search", new { })}");
    }

    [Fact]
    public async Task Thread_keeps_its_first_message_after_more_runs_than_its_history_lists()
    {
        var peer = await Network.StartAsync("peer");
        await using var worker = await TaskAgent.ServeAsync(peer, "nod", (_, _) => Task.FromResult<JsonNode?>("Yes."));
        var thread = await CreateThreadAsync(peer);
        for (var i = 0; i < ThreadLimits.MaxRuns; i++)
        {
            await SayAsync($"Turn {i}");
        }

        var messages = (await SayAsync("Last"))["messages"]!.AsArray();
        var stored = (await SendAsync(peer, HttpMethod.Post, "threads/search", new { }))[0]!["messages"]!.AsArray();

        Assert.All([messages, stored], all => Assert.Equal((2 * (ThreadLimits.MaxRuns + 1), "Turn 0"), (all.Count, $"{all[0]!["content"]}")));

        Task<JsonNode> SayAsync(string input) => SendAsync(peer, HttpMethod.Post, $"threads/{thread}/runs/wait", new { agent_id = "nod", input });
    }

    [Fact]
    public async Task Export_after_a_year_lists_every_payment()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync();
        for (var month = 0; month < 12; month++)
        {
            await (await buyer.BeginAsync(seller)).BuyAsync(5);
            await Network.PassAsync(TimeSpan.FromSeconds(10));
            await AgeAsync(days: 31);
        }

        foreach (var peer in Network.Peers)
        {
            await using var csv = new StringWriter();
            var export = await LedgerExportCommand.WriteAsync(after => peer.CallAsync(new LedgerLines(after)), csv, json: false);

            var account = peer == buyer ? "peer:" : "income";
            var payments = $"{csv}".Split("\r\n").Select(row => row.Split(',')).Where(row => row is [_, _, _, var name, ..] && name.StartsWith(account));
            Assert.False(export.IsCompacted);
            Assert.Equal(60 * Trading.Price, Math.Abs(payments.Sum(row => decimal.Parse(row[4], System.Globalization.CultureInfo.InvariantCulture))));
            Assert.Equal(12, payments.DistinctBy(row => row[0][..10]).Count());
        }
    }

    private async Task AgeAsync(int days)
    {
        await Network.RunAsync(Network.AgeAsync(TimeSpan.Zero));
        await Network.RunAsync(Network.AgeAsync(TimeSpan.FromDays(days)));
    }

    private async Task<string> CreateThreadAsync(TestPeer peer) => $"{(await SendAsync(peer, HttpMethod.Post, "threads", new { }))["thread_id"]}";

    private async Task<string> SearchAsync(TestPeer peer, object filter) =>
        string.Join(' ', (await SendAsync(peer, HttpMethod.Post, "threads/search", filter)).AsArray().Select(thread => thread!["thread_id"]));

    private async Task<JsonNode> SendAsync(TestPeer peer, HttpMethod method, string path, object body)
    {
        using var http = peer.CreateHttpClient();
        using var request = new HttpRequestMessage(method, $"agent-protocol/{path}") { Content = JsonContent.Create(body) };
        request.Headers.Authorization = new("Bearer", peer.Api.Address.Token);
        using var response = await Network.RunAsync(http.SendAsync(request));
        return (await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<JsonNode>())!;
    }
}
