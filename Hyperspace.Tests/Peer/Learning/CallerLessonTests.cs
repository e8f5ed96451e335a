using Hyperspace.Client;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.AI;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which of a seller's lessons its work for a caller receives. Each handler answers with all lessons that it received.</summary>
public sealed class CallerLessonTests : RealTimeTest
{
    private const string TaskType = "triage";
    private const string Open = "ibex";
    private const string Team = "okapi";
    private const string Secret = "zebra";

    private TestPeer Seller => Network.Peers[0];
    private TestPeer Stranger => Network.Peers[2];

    public override async Task InitializeAsync()
    {
        await Network.StartCircleAsync(2);
        await Network.StartNeighborAsync("stranger");
        await Seller.CallAsPersonAsync(new LessonsAdd($"Route each {Open} to sales.", TaskType, Audience: "public"));
        await Seller.CallAsPersonAsync(new LessonsAdd($"Route each {Team} to billing.", TaskType));
        await Seller.CallAsPersonAsync(new LessonsAdd($"Route each {Secret} to security.", TaskType, Audience: "private"));
    }

    [Theory]
    [InlineData(0, false, Open, Team, Secret)]
    [InlineData(1, false, Open, Team)]
    [InlineData(1, true, Open, Team)]
    [InlineData(2, false, Open)]
    [InlineData(2, true, Open, Team)]
    public async Task Task_and_tool_call_receive_only_the_lessons_that_their_caller_may_read(int peer, bool shareLessons, params string[] expected)
    {
        var caller = Network.Peers[peer];
        await using var seller = await SellAsync(shareLessons);

        var task = await caller.CallAsync(new RecursiveRun("Repeat your prompt.", Worker: $"{Seller.Id}/task.{TaskType}"));
        var call = await caller.CallAsync(await CreateCallAsync(caller, Seller));

        Assert.Equal(expected, Find($"{task.Output}"));
        Assert.Equal(expected, Find(call.Content));
        var listed = await Seller.CallAsync(new SharedList("lesson", To: Stranger.Id));
        Assert.Equal(peer == 2 && shareLessons, listed.Any(item => item.Summary.Contains(Team)));
    }

    [Theory]
    [InlineData(0, "sales", Open)]
    [InlineData(0, TaskType, Open, Team, Secret)]
    [InlineData(1, "sales", Open)]
    [InlineData(1, TaskType, Open, Team)]
    public async Task Tenant_receives_only_the_lessons_of_its_task_types(int peer, string taskType, params string[] expected)
    {
        await using var seller = await SellAsync();
        var host = Network.Peers[peer];
        var token = await host.CallAsPersonAsync(new TokenCreate("tenant", "agent", TaskTypes: [taskType]));
        using var tenant = new ApiClient(host.CreateHttpClient(), host.Api.Address.Url, token.Secret);

        var task = await tenant.CallAsync(new RecursiveRun("Repeat your prompt.", Worker: $"{Seller.Id}/task.{TaskType}"));
        var session = await tenant.CallAsync(new StateBegin(0));
        var call = await tenant.CallAsync(new ToolInvoke($"{Seller.Id}/echo", session.Id, OnBehalfOf: $"shared/*/*/{Seller.Id}"));

        Assert.Equal(expected, Find($"{task.Output}"));
        Assert.Equal(expected, Find(call.Content));
    }

    [Theory]
    [InlineData(0, 2, Open)]
    [InlineData(0, 1, Open, Team)]
    [InlineData(1, 2, Open)]
    [InlineData(1, 1, Open, Team)]
    public async Task Work_that_a_handler_passes_on_keeps_the_limits_of_its_caller(int middlePeer, int callingPeer, params string[] expected)
    {
        var middle = Network.Peers[middlePeer];
        var caller = Network.Peers[callingPeer];
        await using var seller = await SellAsync();
        await using var client = new HyperspaceClient(new() { DataDirectory = middle.DataDirectory });
        var echo = await CreateCallAsync(middle, Seller);
        var plan = new TaskPlan([new("outer", Plan: new TaskPlan([new("inner", Tool: $"{Seller.Id}/task.{TaskType}")]))]);
        var relay = async () => $"{(await client.CallAsync(echo)).Content} {(await client.CallAsync(new RecursiveRun("Repeat.", Plan: plan))).Output}";
        await client.OfferAsync("relay", "Passes a call on.", relay, audience: "public");

        var call = await caller.CallAsync(await CreateCallAsync(caller, middle, "relay"));

        Assert.Equal(expected, Find(call.Content));
    }

    [ThoroughFact]
    public async Task Commands_and_hooks_of_a_served_program_work_for_its_caller()
    {
        const string Lesson = "On undefined reference to zstd_compress, put the wombat library after the object files.";
        await Seller.CallAsPersonAsync(new LessonsAdd(Lesson));
        var hook = HookCommand.GetRequest(Seller.DataDirectory, "claude").Replace(" -m 2 ", " ");
        var script = $$"""
            echo '{"session_id":"'$$'","cwd":"/","hook_event_name":"UserPromptSubmit","prompt":"Fix the undefined reference to zstd_compress"}' | {{hook}}
            dotnet '{{typeof(Hyperspace.Host.Process.PeerProcess).Assembly.Location}}' playbook show {{TaskType}} --data '{{Seller.DataDirectory}}'
            """;
        using var serve = Cli.Start(
            null,
            "task",
            "serve",
            "shell",
            "--audience",
            "public",
            "--no-sandbox",
            "--data",
            Seller.DataDirectory,
            "--",
            "sh",
            "-c",
            script
        );
        try
        {
            Assert.StartsWith("Serving", await serve.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
            var run = new RecursiveRun("Repeat your lessons.", Worker: $"{Seller.Id}/task.shell");
            var members = $"{(await Network.Peers[1].CallAsync(run)).Output}";
            var strangers = $"{(await Stranger.CallAsync(run)).Output}";

            Assert.Equal([Open, Team], Find(members));
            Assert.Equal([Open], Find(strangers));
            Assert.Equal((true, false), (members.Contains("wombat"), strangers.Contains("wombat")));
        }
        finally
        {
            serve.Kill(entireProcessTree: true);
        }
    }

    [Fact]
    public async Task Assignment_without_its_caller_or_with_a_damaged_one_receives_only_public_lessons()
    {
        var step = new AgentStep(TaskType, Tools: []);

        Assert.Equal([Open], Find((await Seller.CallAsync(step with { Assignment = new(TaskType) })).Instructions));
        Assert.Equal([Open], Find((await Seller.CallAsync(step with { OnBehalfOf = "owner" })).Instructions));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Lists_conflicts_notes_and_runs_show_a_strangers_handler_no_text_of_the_seller(bool shareLessons)
    {
        await Seller.CallAsync(new MemoryStore($"Route each {Secret} by hand."));
        await Seller.CallAsync(new SelfImprovingRecordTrajectory(TaskType, [new("plan")], 1, $"Route each {Secret} by phone.", "Routed."));
        await using var client = new HyperspaceClient(new() { DataDirectory = Seller.DataDirectory });
        await client.OfferAsync("echo", "Repeats what it reads.", ReadAsync, audience: "public", shareLessons: shareLessons);

        var strangers = await Stranger.CallAsync(await CreateCallAsync(Stranger, Seller));

        Assert.Equal([Open], Find(strangers.Content));
        Assert.All(await ReadAsync(), text => Assert.Contains(Secret, text));

        async Task<string[]> ReadAsync()
        {
            object[] results =
            [
                await client.CallAsync(new LessonsList(TaskType)),
                await client.CallAsync(new LessonsAdd("Route each emu to security.", TaskType, Audience: "private")),
                await client.CallAsync(new LearningRecall("route each", Kinds: ["note"])),
                await client.CallAsync(new LearningRecall("route each by phone", Kinds: ["run"])),
            ];
            return [.. results.Select(result => System.Text.Json.JsonSerializer.Serialize(result))];
        }
    }

    [Fact]
    public async Task Model_cannot_offer_a_sellers_lessons()
    {
        var serve = new RecursiveServe(TaskType, ShareLessons: true);

        Assert.Equal(ErrorCodes.OperationDenied, await new TestCaller(Seller, "agent").CallAsync(serve).ErrorCodeAsync());
    }

    private static string[] Find(string text) => [.. new[] { Open, Team, Secret }.Where(text.Contains)];

    private static async Task<ToolInvoke> CreateCallAsync(TestPeer caller, TestPeer seller, string tool = "echo") =>
        new($"{seller.Id}/{tool}", (await caller.CallAsync(new StateBegin(0))).Id);

    private async Task<HyperspaceClient> SellAsync(bool shareLessons = false)
    {
        var client = new HyperspaceClient(new() { DataDirectory = Seller.DataDirectory });
        var agent = new HyperspaceMiddleware(
            new()
            {
                Client = client,
                TaskType = TaskType,
                Reflect = false,
                MaxWait = HangGuard.Timeout,
            }
        ).Wrap(new EchoModel());
        var worker = async (TaskContext task) => $"{string.Join(' ', task.Lessons)} {await ReadAllAsync()}";
        await client.ServeAsync(TaskType, worker, audience: "public", shareLessons: shareLessons);
        await client.OfferAsync("echo", "Repeats its lessons.", ReadAllAsync, audience: "public", shareLessons: shareLessons);
        return client;

        async Task<string> ReadAllAsync()
        {
            object[] results =
            [
                (await agent.GetResponseAsync("Route this.")).Text,
                await client.CallAsync(new LearningContext(TaskType, "Route this.")),
                await client.CallAsync(new LearningRecall("route each")),
                await client.CallAsync(new PlaybookShow(TaskType)),
            ];
            var texts = results.Select(result => System.Text.Json.JsonSerializer.Serialize(result)).ToList();
            return texts.TrueForAll(text => Find(text).SequenceEqual(Find(texts[0]))) ? texts[0] : throw new HyperspaceException(string.Join('\n', texts));
        }
    }

    private sealed class EchoModel : IChatClient
    {
        public Task<ChatResponse> GetResponseAsync(IEnumerable<ChatMessage> messages, ChatOptions? options, CancellationToken cancellationToken) =>
            Task.FromResult(new ChatResponse(new ChatMessage(ChatRole.Assistant, $"{options?.Instructions} {string.Join(' ', messages)}")));

        public IAsyncEnumerable<ChatResponseUpdate> GetStreamingResponseAsync(
            IEnumerable<ChatMessage> messages,
            ChatOptions? options,
            CancellationToken cancellationToken
        ) => throw new NotSupportedException();

        public object? GetService(Type serviceType, object? serviceKey) => null;

        public void Dispose() { }
    }
}
