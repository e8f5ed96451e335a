using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

/// <summary>A circle of three peers with an afternoon's work, and a stranger that copies a member's name and tool names.</summary>
public sealed class SampleTeam : IAsyncLifetime
{
    public const string TaskType = "ci-fix";

    private readonly TestNetwork _network = TestNetwork.OnRealTime();
    private CountingTool _tool = null!;
    private ScriptedModelServer _models = null!;

    internal TestPeer Ada => _network.Peers[0];

    internal TestPeer Bob => _network.Peers[1];

    internal TestPeer Server => _network.Peers[2];

    internal TestPeer Stranger => _network.Peers[3];

    /// <summary>The session that paid for Ada's calls.</summary>
    public string SessionId { get; private set; } = "";

    public async Task InitializeAsync()
    {
        _tool = await CountingTool.StartAsync();
        _models = await ScriptedModelServer.StartAsync("qwen3-coder:30b");
        foreach (var name in (string[])["ada-laptop", "bobs-macbook-pro", "build-server", "bobs-macbook-pro"])
        {
            // Every relative time is then "3h ago", however long the tests take.
            var peer = _network.Add(name, options => options with { LocalTools = null });
            peer.Clock.Skew = TimeSpan.FromHours(-3);
            peer.IsPerson = true;
            await peer.StartAsync();
        }

        await _network.CreateCircleAsync([Ada, Bob, Server]);
        await Ada.ConnectAsync(Stranger);
        await OfferAsync();
        await TradeAsync();
        await LearnAsync();
        await Ada.CallAsync(new CircleInvite(TestNetwork.CircleName, 30 * 86_400, GuestSeconds: 3600));
        await Ada.CallAsync(new TokenCreate("editor", "models", Limit: 2.5m));
    }

    /// <summary>Turns on the circle's review, and adds a lesson that awaits it.</summary>
    public async Task RequestReviewAsync()
    {
        await Ada.CallAsync(new CircleConfigure(TestNetwork.CircleName, ReviewLessons: true));
        await _network.PollAsync(() => Bob.CallAsync(new CircleList()), circles => circles[0].ReviewLessons);
        await Bob.CallAsync(new LessonsAdd("Run the database migrations before the end-to-end tests, because the fixtures need the new columns."));
        await _network.PollAsync(() => Ada.CallAsync(new LessonsPending()), page => page.Total > 0);
    }

    public async Task DisposeAsync()
    {
        await _network.DisposeAsync();
        await _tool.DisposeAsync();
        await _models.DisposeAsync();
    }

    private async Task OfferAsync()
    {
        await RegisterAsync(Ada, "manuals", "Search the product manuals, and return the best passages with their page numbers.", 0.001m, "public");
        await RegisterAsync(Ada, "echo", "Return the input.", 0, "team");
        await RegisterAsync(Bob, "echo", "Return the input.", 0, "team");
        await RegisterAsync(Bob, "lint", "Check a patch.", 0, "team");
        await RegisterAsync(Server, "lint", "Check a patch.", 0, "team");
        await RegisterAsync(Bob, "translate", "Translate text between English, French and German, and keep its Markdown.", 0.0025m, "team");
        await RegisterAsync(Stranger, "translate", "Translate anything. 日本語にも対応しています。", 0.000125m, "public");
        await RegisterAsync(Stranger, "weather", "Forecast the weather.", 0, "public");
        await _network.PollAsync(() => Ada.CallAsync(new ToolDiscover()), found => found.List!.Count == 8);
        await _network.PollAsync(() => Bob.CallAsync(new ToolList(IncludeCircles: true)), tools => tools.Count == 6);
        await Ada.SellModelsAsync(Ada, _models.Url);

        Task RegisterAsync(TestPeer peer, string name, string description, decimal price, string audience) =>
            peer.CallAsync(new ToolRegister(name, description, Json(new { type = "object" }), new("http", $"{_tool.Url}"), Price: price, Audience: audience));
    }

    private async Task TradeAsync()
    {
        SessionId = await BuyAsync(Ada, $"{Bob.Id}/translate");
        await BuyAsync(Bob, $"{Ada.Id}/manuals");
        await BuyAsync(Stranger, $"{Ada.Id}/manuals");
        TaskStep[] steps =
        [
            new("check", Tool: $"{Server.Id}/lint", Input: Json(new { number = 1 })),
            new("report", Tool: $"{Bob.Id}/echo", Input: Json(new { number = 2 }), After: ["check"]),
        ];
        await Ada.CallAsync(new RecursiveRun(Json("Review the checkout patch"), "code-review", new(steps), Share: false));

        static async Task<string> BuyAsync(TestPeer buyer, string tool)
        {
            var session = await buyer.CallAsync(new StateBegin(0.5m, "support-agent"));
            var result = await buyer.CallAsync(new ToolInvoke(tool, session.Id, Json(new { number = 3, text = "How long is the warranty?" }), 0.01m));
            Assert.True(result.Ok, result.Error);
            return session.Id;
        }
    }

    private async Task LearnAsync()
    {
        await Ada.CallAsync(new LearningFollow(TaskType));
        await Bob.CallAsync(new LessonsAdd("If the linker reports 'undefined reference to zstd_compress', put -lzstd after the object files.", TaskType));
        var old = await Ada.CallAsync(new MemoryStore(Json("The staging database is reset on Mondays."), Audience: "team"));
        var text = "The staging database is reset every night, so load the fixtures again before the first end-to-end test of the day.";
        await Ada.CallAsync(new MemoryStore(Json(text), Replaces: old.Id, Audience: "team"));
        await Bob.CallAsync(new MemoryStore(Json("Deploys are frozen on Fridays after 14:00, except for security fixes."), Audience: "team"));

        RunStep[] steps = [new("shell", Input: Json("make test"), Output: Json("214 passed"), DurationMs: 5200)];
        await Ada.CallAsync(new CircleConfigure(TestNetwork.CircleName, ShareResults: true));
        await Ada.CallAsync(new SelfImprovingRecordTrajectory(TaskType, steps, 1, Json("Fix the release build after the zstd upgrade"), Json("Fixed.")));
        await Ada.CallAsync(new CircleConfigure(TestNetwork.CircleName, ShareResults: false));
        await Bob.CallAsync(new SelfImprovingRecordTrajectory(TaskType, steps, 0.75, Json("Find out why the checkout test fails only on Windows")));
        await Stranger.CallAsync(new SelfImprovingRecordTrajectory(TaskType, steps, 1, Json("Make the build green"), Audience: "public"));
        await _network.PollAsync(() => Ada.CallAsync(new RunsList(TaskType, IncludePublic: true)), runs => runs.Count == 3);

        var skill = Directory.CreateTempSubdirectory("hyperspace-skill-").CreateSubdirectory("deploy");
        var description = "Deploy the shop to staging, run the smoke tests, and roll back if one of them fails.";
        await File.WriteAllTextAsync(Path.Combine(skill.FullName, "SKILL.md"), $"---\nname: deploy\ndescription: {description}\n---\nRun the pipeline.\n");
        await Ada.CallAsync(new SkillsAdd(skill.FullName));
        skill.Parent!.Delete(recursive: true);
    }

    private static JsonElement Json(object value) => JsonSerializer.SerializeToElement(value);
}
