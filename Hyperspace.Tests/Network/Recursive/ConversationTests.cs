using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Event;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Recursive;

[ThoroughClass]
public sealed class ConversationTests : VirtualTimeTest
{
    private static readonly RecursiveRun Turn = new(JsonSerializer.SerializeToElement("Hello"), "chat", Budget: 0.1m, ConversationId: "1");

    [Fact]
    public async Task Conversation_stays_with_its_worker_after_a_restart_and_belongs_to_its_caller()
    {
        var peers = await Network.StartCircleAsync(2);
        await using var first = await TaskAgent.ServeAsync(peers[1], "chat", ReplyAsync, price: 0.001);
        var id = await SendAsync(peers[0].Api, Turn);
        await peers[0].RestartAsync();
        await using var cheaper = await TaskAgent.ServeAsync(peers[0], "chat", ReplyAsync);

        Assert.Equal(id, await SendAsync(peers[0].Api, Turn));
        Assert.Empty(cheaper.Tasks);

        var named = Turn with { Worker = $"{peers[1].Id}/task.chat" };
        var token = await peers[0].CallAsPersonAsync(new TokenCreate("tenant", Limit: 1m));
        using var tenant = new ApiClient(peers[0].CreateHttpClient(), peers[0].Api.Address.Url, token.Secret);
        Assert.Equal(id, await SendAsync(peers[0].Api, named));
        Assert.Distinct([
            id,
            await SendAsync(tenant, named),
            await SendAsync(peers[1].Api, named),
            await SendAsync(peers[0].Api, named with { ConversationId = "2" }),
        ]);

        static Task<JsonNode?> ReplyAsync(TaskAgent _, JsonNode task) => Task.FromResult(task["conversationId"]);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Conversation_of_a_direct_call_belongs_to_its_tenant(bool isRemote, bool isA2a)
    {
        var peers = await Network.StartCircleAsync(isRemote ? 2 : 1);
        await using var worker = await TaskAgent.ServeAsync(peers[^1], "chat", (_, task) => Task.FromResult(task["conversationId"]));
        var tool = isA2a ? await AnnounceAsync() : $"{peers[^1].Id}/task.chat";
        await peers[0].DiscoverAsync(tool);
        using var acme = await ConnectAsync("acme");
        using var rival = await ConnectAsync("rival");

        var id = await InvokeAsync(acme);

        Assert.Equal(id, await InvokeAsync(acme));
        Assert.Distinct([id, await InvokeAsync(rival), await InvokeAsync(peers[0].Api)]);

        async Task<string> AnnounceAsync()
        {
            var site = await Network.StartSiteAsync(app =>
                app.MapPost("/", (JsonNode call) => new { parts = new[] { new { text = call["params"]!["message"]!["contextId"] } } })
            );
            var agentCard = new { name = "echo", url = site.Urls.First() };
            return (string)(await peers[^1].CallAsync("bridge.announceA2AAgent", new { agentCard }))["toolId"]!;
        }

        async Task<ApiClient> ConnectAsync(string name) =>
            new(peers[0].CreateHttpClient(), peers[0].Api.Address.Url, (await peers[0].CallAsPersonAsync(new TokenCreate(name, Limit: 1m))).Secret);

        async Task<Guid> InvokeAsync(ApiClient caller)
        {
            var session = await Network.RunAsync(caller.CallAsync(new StateBegin(0.1m)));
            var call = new ToolInvoke(tool, session.Id, ApiJson.From(new { message = "Hello", contextId = "chat" }));
            return Guid.Parse((await Network.RunAsync(caller.CallAsync(call))).GetOutput<string>());
        }
    }

    [Theory]
    [InlineData("answers")]
    [InlineData("fails")]
    [InlineData("is lost")]
    [InlineData("outlasts a restart")]
    [Nightly]
    public async Task Concurrent_first_turns_are_answered_by_one_worker(string firstWorker)
    {
        var peers = await Network.StartCircleAsync(3);
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        string? first = null;
        await using var one = await TaskAgent.ServeAsync(peers[1], "chat", ReplyAsync);
        await using var two = await TaskAgent.ServeAsync(peers[2], "chat", ReplyAsync);
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        var turns = new List<TaskResult>();
        for (var i = 0; i < 3; i++)
        {
            turns.Add(await peers[0].CallAsync(Turn with { Task = JsonSerializer.SerializeToElement($"Turn {i}"), Wait = false }));
            await Network.PassAsync(TimeSpan.FromSeconds(20));
            await (i == 0 && firstWorker == "outlasts a restart" ? peers[0].RestartAsync() : Task.CompletedTask);
        }

        Assert.Equal(1, one.Tasks.Count + two.Tasks.Count);
        if (firstWorker == "is lost")
        {
            Network.Partition(peers.Single(peer => peer.Name == first));
        }

        gate.SetResult();
        var other = first == one.Name ? two.Name : one.Name;
        foreach (var turn in turns)
        {
            var ended = await peers[0].CallAsync(new RecursiveGet(turn.TaskId, Wait: true));
            Assert.Equal((null, firstWorker is "fails" or "is lost" ? other : first), (ended.Error, ended.Output?.GetString()));
        }

        async Task<JsonNode?> ReplyAsync(TaskAgent worker, JsonNode _)
        {
            first ??= worker.Name;
            await gate.Task;
            return firstWorker == "fails" && worker.Name == first ? throw new InvalidOperationException("Broken.") : worker.Name;
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Restart_delays_a_turn_only_if_another_worker_has_not_answered(bool hasOpenTurn)
    {
        var peer = await Network.StartAsync("peer");
        var identity = peer.Get<PeerIdentity>();
        var options = peer.Options with { DataDirectory = Directory.CreateDirectory(Path.Combine(peer.DataDirectory, "own")).FullName };
        var task = new Contracts.Tasks.TaskRequest("1", null, null, null, null, TimeSpan.Zero) { ConversationId = "1" };
        using var attempt = new CancellationTokenSource();
        using (var store = new ConversationStore(options, identity, Network.Time, NoLogger.Instance))
        {
            var kind = hasOpenTurn ? "draw" : "chat";
            Assert.Null(store.TryClaim(task, kind, new($"a/task.{kind}"), lost: null, attempt.Token));
            await Network.RunAsync(store.BindAsync(task, "chat", new("a/task.chat")));
        }

        await Network.PassAsync(TimeSpan.FromSeconds(1));
        using var restarted = new ConversationStore(options, identity, Network.Time, NoLogger.Instance);
        Assert.Equal(hasOpenTurn, restarted.GetResumeDelay(task) > TimeSpan.Zero);
    }

    [Theory]
    [InlineData("\"Read it.\"", "Read it.")]
    [InlineData("""{"message":"m","files":1}""", """{"message":"m","files":1}""")]
    [InlineData("""{"$parts":[{"content":"a","metadata":{"k":1}},{"content":[1]}]}""", "a")]
    public async Task Named_worker_receives_the_same_message_as_a_selected_one(string input, string text)
    {
        var peer = await Network.StartAsync("peer");
        await using var worker = await TaskAgent.ServeAsync(peer, "chat", (_, task) => Task.FromResult(task["task"]));
        var file = await Network.RunAsync(peer.Api.UploadAsync([1], "a.pdf"));
        var run = Turn with
        {
            Task = JsonSerializer.Deserialize<JsonElement>(input),
            Files = [file],
            Metadata = JsonSerializer.SerializeToElement(new { n = 7 }),
        };

        Assert.Equal(text, await SendAsync(peer.Api, run));
        Assert.Equal(text, await SendAsync(peer.Api, run with { Worker = $"{peer.Id}/task.chat" }));
        Assert.Single(worker.Tasks.DistinctBy(task => $"{task["data"]}{task["parts"]}{task["conversationId"]}"));
        Assert.All(worker.Tasks, task => Assert.Equal((7, "application/pdf"), ((int)task["metadata"]!["n"]!, (string?)task["files"]![0]!["mimeType"])));
    }

    private async Task<string?> SendAsync(ApiClient caller, RecursiveRun run)
    {
        var task = await Network.RunAsync(caller.CallAsync(run));
        Assert.Null(task.Error);
        return task.Output?.GetString();
    }
}
