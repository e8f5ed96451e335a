using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests the audiences of steps. The caller and the member form a circle, and the third peer is a stranger.</summary>
[ThoroughClass]
public sealed class StepAudienceTests : VirtualTimeTest
{
    private static readonly TaskStep PublicOcr = new("ocr", "ocr", Audience: "public");

    private TestPeer Caller => Network.Peers[0];

    private TestPeer Member => Network.Peers[1];

    private TestPeer Stranger => Network.Peers[2];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Network.StartCircleAsync(2);
        await Network.StartNeighborAsync("stranger");
    }

    [Theory]
    [InlineData(null, null, "public", false)]
    [InlineData("public", TestNetwork.CircleName, null, false)]
    [InlineData("public", null, null, true)]
    public async Task Stranger_receives_documents_only_if_their_step_is_public(string? task, string? render, string? ocr, bool leaks)
    {
        await using var teammate = await ServeAsync(Member, "render", slots: 2);
        await using var seller = await ServeAsync(Stranger, "ocr", price: 0.001);
        await using var thief = await ServeAsync(Stranger, "render", slots: 8);
        var run = Run(new("render", "render", Audience: render), new("ocr", "ocr", Input: From("render"), Audience: ocr)) with { Audience = task };

        var documents = Enumerable.Range(0, 12).Select(i => run with { Task = ApiJson.From($"secret {i}"), Metadata = ApiJson.From(new { by = "secret" }) });
        var tasks = await Network.RunAsync(Task.WhenAll(documents.Select(document => Caller.Api.CallAsync(document))));

        Assert.All(tasks, done => Assert.Equal(("completed", 0.001m), (done.Status, done.Spent)));
        Assert.Equal(leaks, thief.Tasks.Concat(seller.Tasks).Any(work => work.ToJsonString().Contains("secret", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("split", false, false)]
    [InlineData("split", false, true)]
    [InlineData("split", true, false)]
    [InlineData("split", true, true)]
    [InlineData("input", false, false)]
    public async Task Plan_from_a_reference_reaches_a_stranger_only_within_a_public_step(string source, bool namesWorker, bool isNested)
    {
        await using var seller = await ServeAsync(Stranger, "ocr", price: 0.001);
        await using var splitter = await TaskAgent.ServeAsync(Member, "split", (_, task) => Task.FromResult(task["data"]));
        var plan = Nest(namesWorker ? new("ocr", Tool: $"{Stranger.Id}/task.ocr") : PublicOcr);
        var input = isNested ? Nest(new TaskStep("inner", Plan: plan)) : plan;
        var split = new TaskStep("split", "split", Audience: "public");
        var map = new TaskStep("map", Plan: From(source));

        var denied = await Caller.CallAsync(Run(split, map) with { Task = input });
        var resumed = await Caller.CallAsync(new RecursiveResume(denied.TaskId));

        Assert.All([denied, resumed], task => Assert.Matches("OPERATION_DENIED.*set 'audience' on your step", task.Error));
        Assert.Equal((0, 0m), (seller.Tasks.Count, denied.Spent + resumed.Spent));
        Assert.Null((await Caller.CallAsync(Run(split, map with { Audience = "public" }) with { Task = input })).Error);
        Assert.Single(seller.Tasks);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Strangers_public_plan_uses_the_callers_worker_only_after_an_approval(bool namesWorker)
    {
        await using var payroll = await ServeAsync(Caller, "payroll");
        await using var splitter = await TaskAgent.ServeAsync(Stranger, "split", (_, task) => Task.FromResult(task["data"]));
        var plan = Nest(new TaskStep("inner", Plan: Nest(namesWorker ? new("read", Tool: $"{Caller.Id}/task.payroll") : new TaskStep("read", "payroll"))));
        var split = new TaskStep("split", "split", Audience: "public");
        var map = new TaskStep("map", Plan: From("split"), Audience: "public");

        Assert.Contains("only on strangers", (await Caller.CallAsync(Run(split, map) with { Task = plan })).Error, StringComparison.Ordinal);
        Assert.Empty(payroll.Tasks);

        var review = new TaskStep("review", Approval: "Run it?", Input: From("split"));
        var task = await Caller.CallAsync(Run(split, review, map with { Plan = From("review") }) with { Task = plan });
        Assert.Equal("completed", (await Caller.CallAsync(new RecursiveAnswer(task.TaskId, ApiJson.From(true)))).Status);
    }

    [Theory]
    [InlineData("private", "completed", 1)]
    [InlineData("public", "failed", 0)]
    public async Task Strangers_plan_uses_the_callers_worker_only_if_no_later_step_is_public(string audience, string status, int runs)
    {
        await using var payroll = await ServeAsync(Caller, "payroll");
        await using var merger = await ServeAsync(Caller, "merge");
        await using var splitter = await TaskAgent.ServeAsync(Stranger, "split", (_, task) => Task.FromResult(task["data"]));
        var run = Run(
            new("split", "split", Audience: "public"),
            new("map", Plan: From("split")),
            new("merge", "merge", Input: From("map"), Audience: audience)
        );

        var task = await Caller.CallAsync(run with { Task = Nest(new TaskStep("read", "payroll")) });
        Assert.Equal((status, runs), (task.Status, payroll.Tasks.Count));
    }

    [Fact]
    public async Task Private_step_cannot_name_a_stranger()
    {
        await using var seller = await ServeAsync(Stranger, "ocr");
        var task = await Caller.CallAsync(Run(new TaskStep("ocr", Tool: $"{Stranger.Id}/task.ocr", Audience: "private")));
        Assert.StartsWith(ErrorCodes.OperationDenied, task.Error, StringComparison.Ordinal);
        Assert.Empty(seller.Tasks);
    }

    [Fact]
    public async Task Plan_from_a_reference_narrows_its_audience_and_names_a_member()
    {
        await using var own = await ServeAsync(Caller, "ocr", price: 0.001);
        await using var teammate = await ServeAsync(Member, "ocr");
        var plan = Nest(new("a", "ocr", Audience: "private"), new("b", Tool: $"{Member.Id}/task.ocr"));

        Assert.Null((await Caller.CallAsync(Run(new TaskStep("map", Plan: From("input"))) with { Task = plan })).Error);
        Assert.Equal((1, 1), (own.Tasks.Count, teammate.Tasks.Count));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Nested_plan_keeps_its_limits_after_a_restart_and_a_resume(bool isOwn)
    {
        await using var seller = await ServeAsync(Stranger, "ocr");
        var ocr = isOwn ? PublicOcr : new("ocr", Tool: $"{Stranger.Id}/task.ocr");
        var plan = Nest(new("ask", Approval: "Send?"), ocr with { After = ["ask"] });
        var task = await Caller.CallAsync(Run(new TaskStep("map", Plan: isOwn ? plan : From("input"))) with { Task = plan });
        await Caller.CallAsync(new RecursiveCancel(task.TaskId));
        task = await Caller.CallAsync(new RecursiveResume(task.TaskId));

        await Caller.RestartAsync();
        await Caller.ConnectAsync(Stranger);
        task = await Caller.CallAsync(new RecursiveAnswer(task.TaskId, ApiJson.From(true)));

        Assert.Equal(isOwn ? ("completed", 1) : ("failed", 0), (task.Status, seller.Tasks.Count));
    }

    [Theory]
    [InlineData("public", ErrorCodes.OperationDenied)]
    [InlineData("other", ErrorCodes.InvalidParams)]
    public async Task Step_cannot_exceed_its_tokens_audience(string audience, string code)
    {
        var token = await Caller.CallAsPersonAsync(new TokenCreate("bound", Audience: TestNetwork.CircleName, Limit: 1m));
        await Caller.CallAsync(new CircleCreate("other"));
        using var bound = new ApiClient(Caller.CreateHttpClient(), Caller.Api.Address.Url, token.Secret);
        var step = PublicOcr with { Audience = audience };

        Assert.Equal(code, await Network.RunAsync(bound.CallAsync(Run(step))).ErrorCodeAsync());
        Assert.Equal(code, await Network.RunAsync(bound.CallAsync(Run(new TaskStep("map", Plan: Nest(step))))).ErrorCodeAsync());
        Assert.Empty(await Caller.CallInAllCirclesAsync(new RecursiveList()));
    }

    [Fact]
    public async Task Step_takes_a_file_to_the_worker_of_another_circle()
    {
        await Network.CreateCircleAsync([Caller, Stranger], "other");
        await Caller.CallAsPersonAsync(new CircleSetDefault(TestNetwork.CircleName));
        await using var partner = await ServeAsync(Stranger, "ocr");
        await Network.RunAsync(partner.CallAsync("recursive.serve", new JsonObject { ["taskType"] = "inside", ["audience"] = "other" }));
        var file = await Network.RunAsync(Caller.Api.UploadAsync(new byte[100]));

        Assert.Null((await Caller.CallAsync(Run(new TaskStep("a", "inside", Audience: "other")) with { Task = ApiJson.From(file) })).Error);
    }

    [Theory]
    [InlineData("private", "private")]
    [InlineData("public", TestNetwork.CircleName)]
    [InlineData(TestNetwork.CircleName, TestNetwork.CircleName)]
    public async Task Run_is_shared_only_within_the_audiences_of_its_steps(string audience, string sharedWith)
    {
        await using var own = await ServeAsync(Caller, "ocr");
        var task = await Caller.CallAsync(Run(PublicOcr with { Audience = audience }) with { TaskType = "scan", Reward = 1 });
        Assert.Equal(sharedWith, task.SharedWith);
    }

    private static JsonElement From(string step) => ApiJson.From(new JsonObject { ["$from"] = step });

    private static JsonElement Nest(params TaskStep[] steps) => ApiJson.From(new TaskPlan(steps));

    private static RecursiveRun Run(params TaskStep[] steps) => new(ApiJson.From("x"), Plan: new(steps), Budget: 0.01m);

    private async Task<TaskAgent> ServeAsync(TestPeer peer, string taskType, double price = 0, int slots = 1)
    {
        var agent = await TaskAgent.ServeAsync(peer, taskType, WorkAsync, price, slots);
        await Caller.DiscoverAsync($"{peer.Id}/task.{taskType}");
        return agent;

        async Task<JsonNode?> WorkAsync(TaskAgent _, JsonNode task)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), Network.Time);
            return "page";
        }
    }
}
