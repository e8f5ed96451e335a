using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Akka.Actor;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>
/// Sends each kind of content from each entry to each kind of worker, by task type and by name. docs/reference/tasks.md lists the omitted cells.
/// </summary>
[ThoroughClass]
public sealed class RouteTableTests : RealTimeTest
{
    private const string TaskType = "probe";
    private const decimal Price = 0.001m;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("hyperspace-routes-");
    private readonly Stack<Func<ValueTask>> _cleanups = [];
    private TestPeer _caller = null!;
    private TestPeer _seller = null!;
    private HttpClient _http = null!;
    private int _waits;

    public override async Task InitializeAsync()
    {
        var peers = await Network.StartCircleAsync(2, (_, options) => options with { Remote = new("127.0.0.1", 0) });
        (_caller, _seller) = (peers[0], peers[1]);
        _http = new HttpClient { BaseAddress = _caller.Process.Api };
        _http.DefaultRequestHeaders.Authorization = new("Bearer", _caller.Api.Address.Token);
    }

    public override async Task DisposeAsync()
    {
        foreach (var cleanup in _cleanups)
        {
            await cleanup();
        }

        _http.Dispose();
        _folder.Delete(recursive: true);
        await base.DisposeAsync();
    }

    [ThoroughTheory]
    [InlineData("SDK")]
    [InlineData("actor")]
    [InlineData("program")]
    [InlineData("A2A 1.0")]
    [InlineData("A2A 0.3")]
    [Nightly]
    public async Task Worker_and_caller_see_the_same_on_every_route(string kind)
    {
        var id = await ServeAsync(kind);
        await _caller.DiscoverAsync(id);
        using var client = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = _caller.DataDirectory });
        await using var application = await AkkaApplication.StartAsync(_caller, new("caller", "agent", Audience: TestNetwork.CircleName));
        ITaskEntry[] entries =
        [
            new ApiEntry(client),
            new ApiEntry(application.Peer.AsClient()),
            new CommandEntry(_caller.DataDirectory, _folder.FullName),
            new McpEntry(_http, client),
            new A2aEntry(_http),
            new AgentProtocolEntry(_http),
        ];
        foreach (var entry in entries)
        {
            await CheckAsync(entry, TaskType, kind);
            await CheckAsync(entry, id, kind);
        }
    }

    [Fact]
    public async Task File_too_large_to_embed_is_a_link_that_needs_the_token()
    {
        await _caller.DiscoverAsync(await ServeAsync("SDK"));
        var bytes = new byte[3_050_000];
        bytes[0] = 1;
        foreach (var entry in new ITaskEntry[] { new A2aEntry(_http), new AgentProtocolEntry(_http) })
        {
            var url = await ExpectAsync(entry, await entry.StartAsync(new(TaskType, "reverse") { File = bytes }), @"http://[^""]+/files/[^""]+");
            Assert.Equal(bytes.Length - 1, Array.IndexOf(await _http.GetByteArrayAsync(url), (byte)1));
            using var stranger = new HttpClient();
            Assert.Equal(HttpStatusCode.Unauthorized, (await stranger.GetAsync(url)).StatusCode);
        }
    }

    [ThoroughFact]
    public async Task Deadline_of_a_bridged_caller_stops_a_bridged_agent()
    {
        await _caller.DiscoverAsync(await ServeAsync("A2A 1.0"));
        var metadata = new { timeoutMs = 2000, taskType = TaskType };
        var run = _http.PostJsonAsync(
            "agent-protocol/runs/wait",
            new
            {
                agent_id = TaskType,
                input = "wait",
                metadata,
            }
        );
        var task = await _http.PostJsonAsync("a2a/message:send", new { message = new { parts = new[] { new { text = "wait" } } }, metadata });
        Assert.Equal(("TASK_STATE_FAILED", "timeout"), ((string?)task!["task"]!["status"]!["state"], (string?)(await run)!["run"]!["status"]));
    }

    private static async Task CheckAsync(ITaskEntry entry, string worker, string kind)
    {
        var first = new EntryRequest(worker, "hello") { Metadata = entry is McpEntry ? null : new { topic = "travel" } };
        var conversation = await RunAsync(first, $"(?<=text=hello seats= topic={(entry is McpEntry ? "" : "travel")} .*)conversation=[0-9a-f-]+;");
        await RunAsync(first with { Text = "again" }, $"text=again [^;]*{conversation}");
        Assert.NotEqual(conversation, await RunAsync(new(worker, "book") { Data = new { seats = 2 } }, "(?<=seats=2 .*)conversation=[0-9a-f-]+;"));

        // Many A2A clients read only text parts.
        await RunAsync(new(worker, "count"), entry is A2aEntry ? @"""text"":""[{]\S*total\S*: ?1250" : @"total\S*: ?1250");
        await RunAsync(new(worker, "reverse") { File = [0x80, 2, 3, 4, 5, 0] }, Convert.ToBase64String([0, 5, 4, 3, 2, 0x80]));
        await RunAsync(new(worker, "fail"), "The archive is closed");

        var asking = await StartAsync("ask", "Which city");
        await entry.AnswerAsync(asking, "Oslo");
        await ExpectAsync(entry, asking, "text=Oslo [^;]*answer=1");
        asking = await StartAsync("ask", "Which city");
        await entry.AnswerAsync(asking, "reverse", [0x81, 7, 8, 9, 10, 0]);
        await ExpectAsync(entry, asking, Convert.ToBase64String([0, 10, 9, 8, 7, 0x81]));

        await entry.CancelAsync(await StartAsync("ask", "Which city"));
        await UntilOpenAsync(0);

        var waiting = await StartAsync("wait", kind == "program" ? null : "I am reading");
        await UntilOpenAsync(1);
        await entry.CancelAsync(waiting);
        await UntilOpenAsync(0);

        Task UntilOpenAsync(int count) => Eventually.PollAsync(() => RunAsync(new(worker, "status"), @"open=\d+"), open => open == $"open={count}");

        async Task<string> RunAsync(EntryRequest request, string pattern) => await ExpectAsync(entry, await entry.StartAsync(request), pattern);

        async Task<string> StartAsync(string text, string? pattern)
        {
            var id = await entry.StartAsync(new(worker, text));
            await (pattern is null ? Task.CompletedTask : ExpectAsync(entry, id, pattern));
            return id;
        }
    }

    private static async Task<string> ExpectAsync(ITaskEntry entry, string id, string pattern)
    {
        var found = await Eventually.PollAsync(
            async () => (Entry: entry, Pattern: pattern, Seen: await entry.ReadAsync(id)),
            read => Regex.IsMatch(read.Seen, pattern)
        );
        return Regex.Match(found.Seen, pattern).Value;
    }

    private async Task<string> ServeAsync(string kind)
    {
        if (kind is "SDK" or "actor")
        {
            await (kind == "SDK" ? ServeFunctionAsync() : ServeActorAsync());
            return $"{_seller.Id}/task.{TaskType}";
        }

        var missing = await NpmFolder.InstallAsync("a2a");
        Skip.If(missing is not null, missing);
        var script = Path.Combine(NpmFolder.PathOf("a2a"), "probe.mjs");
        if (kind == "program")
        {
            Skip.IfNot(OperatingSystem.IsLinux(), "The program reads /proc.");
            string[] program = ["node", script, Path.Combine(_folder.FullName, "pid")];
            var serve = Cli.Start(null, ["task", "serve", TaskType, "--at-once", "2", "--price", "0.001", "--data", _seller.DataDirectory, "--", .. program]);
            var log = serve.StandardError.ReadToEndAsync();
            _cleanups.Push(async () =>
            {
                serve.Kill(entireProcessTree: true);
                await log;
                serve.Dispose();
            });
            return $"{_seller.Id}/task.{TaskType}";
        }

        var server = await McpServersFixture.HttpServer.StartAsync(new("stdio://node", [script], new Dictionary<string, string>()), PaidPair.FreePort(), "");
        _cleanups.Push(server.DisposeAsync);
        var url = $"http://127.0.0.1:{server.Port}/{(kind == "A2A 1.0" ? "current" : "legacy")}";
        var agentCard = new
        {
            name = TaskType,
            url,
            protocolVersion = kind[^3..],
            capabilities = new { streaming = true },
            skills = new[] { TaskType },
        };
        return (string)(await _seller.CallAsync("bridge.announceA2AAgent", new { agentCard, price = Price }))["toolId"]!;
    }

    private async Task ServeFunctionAsync()
    {
        var api = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = _seller.DataDirectory });
        _cleanups.Push(api.DisposeAsync);
        _cleanups.Push((await TaskAgent.ServeAsync(_seller, TaskType, WorkAsync, (double)Price, maxConcurrency: 2)).DisposeAsync);

        async Task<JsonNode?> WorkAsync(TaskAgent agent, JsonNode task) =>
            JsonSerializer.SerializeToNode(await HandleAsync(api, task.Deserialize<AssignedTask>(ApiJson.Options)!, agent.Cancelled.Count));
    }

    private async Task ServeActorAsync()
    {
        var application = await AkkaApplication.StartAsync(_seller, new("worker", "provider", Audience: TestNetwork.CircleName, TaskTypes: [TaskType]));
        _cleanups.Push(application.DisposeAsync);
        var canceled = 0;
        var actor = application.Spawn<AssignedTask>((task, sender) => WorkAsync(task, sender).PipeTo(sender));
        await application.Peer.ServeAsync(actor, new(TaskType, Price: Price, AtOnce: 2));

        async Task<object> WorkAsync(AssignedTask task, IActorRef sender)
        {
            if (await HandleAsync(application.Peer.AsClient(), task, Volatile.Read(ref canceled)) is { } result)
            {
                return result;
            }

            await sender.WatchAsync();
            return Interlocked.Increment(ref canceled);
        }
    }

    // The same behavior as probe.mjs. Returns null to keep the task running.
    private async Task<object?> HandleAsync(HyperspaceClient api, AssignedTask task, int canceled)
    {
        var json = JsonSerializer.SerializeToNode(task, ApiJson.Options)!;
        Assert.DoesNotContain(AgentProtocolEntry.Setting, json.ToJsonString(), StringComparison.Ordinal);
        if (task is { Task: "ask", Answers: [{ Answer: var answer }] })
        {
            JsonElement[] parts = answer.ValueKind == JsonValueKind.Array ? [.. answer.EnumerateArray()] : [answer];
            task = task with { Task = $"{parts[0]}", Files = parts[1..] };
        }

        switch (task.Task)
        {
            case "fail":
                throw new IOException("The archive is closed.");
            case "ask":
                return new
                {
                    state = "input-required",
                    taskId = task.TaskId,
                    question = "Which city?",
                };
            case "count":
                return new { total = 1250 };
            case "reverse":
                return await api.UploadAsync([.. Enumerable.Reverse(await api.DownloadAsync(Assert.Single(task.Files!)))], mimeType: "image/png");
            case "wait":
                Interlocked.Increment(ref _waits);
                await api.CallAsync(new RecursiveProgress(task.TaskId, "I am reading."));
                return null;
            default:
                return $"text={task.Task} seats={json["data"]?["seats"]} topic={json["metadata"]?["topic"]} answer={task.Answers.Count} "
                    + $"open={Volatile.Read(ref _waits) - canceled} conversation={task.ConversationId};";
        }
    }
}
