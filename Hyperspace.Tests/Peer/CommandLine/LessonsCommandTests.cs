using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests the lesson commands by running the CLI as a child process.</summary>
public sealed class LessonsCommandTests(PeerProcessFixture peer) : RealTimeTest, IClassFixture<PeerProcessFixture>
{
    [ThoroughFact]
    public async Task Lesson_is_added_found_corrected_and_deleted_by_its_short_id()
    {
        var first = (await RunAsync("lessons", "add", "Put -lzstd first to define zstd_compress.", "--task-type", "link", "--audience", "private"))[..8];
        Assert.StartsWith(first, await RunAsync("lessons", "search", "undefined reference to zstd_compress"), StringComparison.Ordinal);

        var second = (await RunAsync("lessons", "edit", first, "Link C++ with -lzstd after the object files."))[..8];
        Assert.Contains($"replaced by {second}", await RunAsync("lessons", "list", "--reason", "replaced"), StringComparison.Ordinal);

        Assert.StartsWith("Deleted the lesson on this peer.", await RunAsync("lessons", "delete", second), StringComparison.Ordinal);
        Assert.NotNull((await peer.CallAsync("lessons.get", new JsonObject { ["id"] = second }))["error"]);
    }

    [ThoroughFact]
    public async Task Playbook_show_prints_the_agents_text_and_a_new_circle_names_the_command_that_shares_all_private_lessons()
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var ada = await network.StartAsync("ada");
        string[] data = ["--data", ada.DataDirectory];
        var lesson = await ada.CallAsync(new Client.Api.LessonsAdd("Be brief.", "triage"));
        var guidance = await ada.CallAsync(new Client.Api.AgentStep("triage", Tools: []));
        Assert.Equal(guidance.Instructions + Environment.NewLine, (await Cli.RunAsync(null, ["playbook", "show", "triage", .. data])).Output);

        var other = await ada.CallAsync(new Client.Api.LessonsAdd("Set TZ=UTC for jest."));
        await ada.CallAsync(new Client.Api.CircleCreate("staging"));
        var created = await Cli.RunAsync(null, ["circle", "create", "production", .. data]);
        Assert.Matches("default has not changed.*circle use production --folder", created.Output);
        var notice = created.Errors;
        string[] share = [.. notice.Split('\'').Single(text => text.StartsWith("hyperspace ", StringComparison.Ordinal)).Split(' ')[1..], .. data];
        Assert.Contains("Be brief.", (await Cli.RunAsync(null, share)).Errors, StringComparison.Ordinal);
        Assert.Contains("--audience", (await Cli.RunAsync(null, ["lessons", "publish", "--all", "--yes", .. data])).Errors, StringComparison.Ordinal);
        Assert.Equal("private", (await ada.CallInAllCirclesAsync(new Client.Api.LessonsGet(lesson.Id))).Audience);

        await Cli.RunAsync(null, [.. share, "--yes"]);
        Assert.Equal("production", (await ada.CallInAllCirclesAsync(new Client.Api.LessonsGet(other.Id))).Audience);
        Assert.Equal("production", (await ada.CallInAllCirclesAsync(new Client.Api.LessonsGet(lesson.Id))).Audience);
    }

    [Fact]
    public async Task Publishing_a_held_lesson_says_that_it_approves_it()
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var ada = await network.StartAsync("ada");
        var topic = new ReflectionTopic("triage", Contracts.Circles.Audience.Private, Project: null);
        var lesson = new DerivedLesson("look_up", "Pass the ID.", Hold: "it overrides a check");
        var derive = new PlaybookMessages.Derive(topic, "reflections", lesson, new('a', 64), Contracts.Circles.ProjectScope.Unrestricted);
        var held = await ada.AskAsync<ActorKeys.Learning, Contracts.SelfImproving.LessonInfo>(derive);
        var variables = new Dictionary<string, string> { ["HYPERSPACE_APPROVE"] = "1", ["AI_AGENT"] = "" };

        var preview = await Cli.RunInAsync(ada.DataDirectory, variables, "lessons", "publish", held.Id, "--preview", "--data", ada.DataDirectory);

        Assert.Contains("Publishing also approves it.", preview.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "", "Only a person")]
    [InlineData("1", "1", "Only a person")]
    [InlineData("1", "", "has no circle")]
    public async Task Command_without_a_terminal_is_a_persons_only_with_the_grant_and_outside_an_agent(string grant, string agent, string error)
    {
        var variables = new Dictionary<string, string> { ["HYPERSPACE_APPROVE"] = grant, ["AI_AGENT"] = agent };
        using var git = new Circles.GitFolders();
        Assert.Matches(error, (await Cli.RunInAsync(git.Create("shop"), variables, "circle", "add-repo", "--data", peer.DataDirectory)).Errors);
    }

    [Fact]
    public async Task Skill_approval_with_a_short_version_asks_for_the_full_hash()
    {
        using var folders = new Circles.GitFolders();
        var skill = Directory.CreateDirectory(folders["deploy"]).FullName;
        var project = Directory.CreateDirectory(folders["shop"]).FullName;
        await File.WriteAllTextAsync(Path.Combine(skill, "SKILL.md"), "---\nname: deploy\ndescription: Deploy the shop.\n---\nRun the script.\n");
        await File.WriteAllTextAsync(Path.Combine(skill, "run.py"), "print(1)");
        var added = await peer.CallAsync("skills.add", new JsonObject { ["path"] = skill, ["audience"] = "private" });
        var version = (string)added["result"]!["version"]!;
        var variables = new Dictionary<string, string> { ["HYPERSPACE_APPROVE"] = "1", ["AI_AGENT"] = "" };
        string[] install = ["skills", "install", "deploy", "--approve", version[..8], "--into", project, "--data", peer.DataDirectory];

        Assert.Matches($"does not match.*--approve {version}", (await Cli.RunInAsync(project, variables, install)).Errors);
    }

    [ThoroughFact]
    public async Task Nothing_becomes_public_without_confirmation()
    {
        var id = (string)(await peer.CallAsync("lessons.add", new JsonObject { ["text"] = "Pin the SDK version." }))["result"]!["id"]!;
        await AssertUnconfirmedAsync("Pin the SDK version.", "lessons", "publish", id);
        await AssertUnconfirmedAsync("Mail [redacted:email] first.", "lessons", "add", "Mail jane@example.org first.", "--audience", "public");
        Assert.Contains("Pin the SDK version.", await RunAsync("lessons", "publish", id, "--preview", "--yes"), StringComparison.Ordinal);
        Assert.Empty(await ListPublicAsync());

        await RunAsync("lessons", "publish", id, "--yes");
        await AssertUnconfirmedAsync("Pin the runtime too.", "lessons", "edit", id, "Pin the runtime too.");
        Assert.Equal(["Pin the SDK version."], await ListPublicAsync());
        await RunAsync("lessons", "edit", id, "Pin the runtime too.", "--yes");
        Assert.Contains("Pin the runtime too.", await ListPublicAsync());
    }

    [ThoroughFact]
    public async Task Members_rating_is_shown_and_a_lesson_is_waiting_while_nobody_is_online()
    {
        var peers = await Network.StartCircleAsync(2);
        var id = (string)(await peers[0].CallAsync("lessons.add", new { text = "Pin the SDK version." }))["id"]!;
        await Eventually.TrueAsync(async () => (int)(await peers[1].CallAsync("lessons.list"))["total"]! == 1);
        await peers[0].StopAsync();

        await RunInAsync(peers[1].DataDirectory, "lessons", "rate", id[..8], "helpful");
        Assert.Matches(@"Used by:\s+\S+: helped 1x", await RunInAsync(peers[1].DataDirectory, "lessons", "show", id[..8]));
        Assert.Contains("waiting for another member", await RunInAsync(peers[1].DataDirectory, "lessons", "add", "Retry."), StringComparison.Ordinal);
    }

    private static async Task<string> RunInAsync(string data, params string[] arguments)
    {
        var result = await Cli.RunAsync(null, [.. arguments, "--data", data]);
        Assert.True(result.ExitCode == 0, result.Output + result.Errors);
        return result.Output;
    }

    private async Task AssertUnconfirmedAsync(string preview, params string[] arguments)
    {
        var result = await Cli.RunAsync(null, [.. arguments, "--data", peer.DataDirectory]);
        Assert.Equal(2, result.ExitCode);
        Assert.Contains(preview, result.Errors, StringComparison.Ordinal);
        Assert.Contains("Nothing was published. Pass --yes", result.Errors, StringComparison.Ordinal);
    }

    private async Task<IEnumerable<string>> ListPublicAsync() =>
        (await peer.CallAsync("lessons.list"))["result"]!["lessons"]!
            .AsArray()
            .Where(lesson => (string?)lesson!["audience"] == "public")
            .Select(lesson => (string)lesson!["text"]!);

    private Task<string> RunAsync(params string[] arguments) => RunInAsync(peer.DataDirectory, arguments);
}
