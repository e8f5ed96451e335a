using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests which work of Bob's coding agent reaches Ada, and in which of his checkouts her project's lesson applies.</summary>
[ThoroughClass]
public sealed class RepositoryTests : VirtualTimeTest, IDisposable
{
    private const string Shop = "git@example.com:acme/shop.git";

    private readonly GitFolders _git = new();
    private TestPeer _ada = null!;
    private TestPeer _bob = null!;
    private Lesson _rule = null!;
    private int _lessons;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _ada = await Network.StartAsync("ada");
        _bob = await Network.StartAsync("bob");
        await Network.CreateCircleAsync([_ada, _bob]);
        _rule = await _ada.CallAsync(new LessonsAdd("Never run `make wipe`.", Folder: _git.Create("shop", Shop)));
    }

    public void Dispose() => _git.Dispose();

    [Fact]
    public async Task Teammates_clone_shares_while_a_person_has_it_listed()
    {
        var agent = CreateAgent(_git.Clone("shop", "clone", "https://example.com/Acme/shop"));
        Assert.Equal("private", await WriteAsync(agent));
        Assert.Matches("lists no repositories.*acme/shop", await DiagnoseAsync(agent));
        await AssertRefusedAsync(agent, new CircleAddRepository(agent.Folder), "Only a person");
        await AssertRefusedAsync(agent with { User = "program" }, new CircleAddRepository(agent.Folder), "Only a person");
        await AssertRefusedAsync(agent, new CircleSetDefault("team", agent.Folder), "Only a person");

        await ListAsync(_ada, "shop");
        await _bob.RestartAsync();
        Assert.Equal("team", await WriteAsync(agent));
        Assert.Equal("team", await WriteAsync(CreateAgent(_git.AddWorktree("clone", "fix"))));
        Assert.Empty(await DiagnoseAsync(agent));
        Assert.Empty(await _bob.CallAsync(new CircleRemoveRepository("acme/shop")));
        Assert.Equal("private", await WriteAsync(agent));
    }

    [Fact]
    public async Task Agents_text_from_an_unlisted_repository_stays_private_on_every_path()
    {
        await ListAsync(_ada, "shop");
        await _ada.CallAsync(new LessonsAdd("Never run `npm publish`."));
        var agent = CreateAgent(_git.Create("jobs", "git@example.com:bob/job-search.git"));
        Assert.NotEmpty(await agent.HookAsync("PreToolUse", "npm publish"));
        Assert.Matches("Kept private.*circle add-repo", await agent.McpAsync("remember", new { note = "Secret one.", shared = true }));
        Assert.Matches("Nothing was changed.*circle add-repo", await agent.McpAsync("remember", new { note = "Secret two.", replaces = _rule.Id }));
        Assert.Equal("private", (await agent.CallAsync(new LessonsAdd("Secret three.", Replaces: _rule.Id))).Audience);
        Assert.Equal("private", (await agent.CallAsync(new LearningReflect("success", ["Secret four."]))).Audience);
        Assert.Equal("private", (await agent.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("Secret five."), Shared: true))).Audience);
        Assert.True(await agent.CallAsync(new SelfImprovingRecordTrajectory("general", [new("secret")], 1)) is { Audience: "private", Outline: false });
        Assert.Equal("private", await WriteAsync(agent with { Circle = "team" }));
        Assert.Equal("private", await WriteAsync(agent with { Circle = "all" }));
        Assert.Matches("Kept private", await (agent with { Circle = "team" }).McpAsync("remember", new { note = "Secret option.", shared = true }));
        await AssertRefusedAsync(agent, new LessonsAdd("Secret six.", Audience: "team"), "circle add-repo");
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(2, (await _ada.CallAsync(new LessonsList())).Total);

        Assert.Matches("Secret one", await CreateAgent(agent.Folder).HookAsync("UserPromptSubmit"));
        Assert.Equal("team", await WriteAsync(agent with { User = "person" }));
        Assert.Equal("team", await WriteAsync(agent with { User = "program", Client = "sdk" }));
    }

    [Fact]
    public async Task Session_is_judged_by_every_repository_in_which_it_worked()
    {
        await ListAsync(_ada, "shop");
        _git.Create("jobs");
        var agent = CreateAgent(_git[""]);
        Assert.Equal("private", await agent.WithHooksAsync(WriteAsync));
        await agent.HookAsync("PreToolUse", "cd shop && make");
        Assert.True(await agent.WithHooksAsync(shell => shell.CallAsync(new LessonsAdd("Use make."))) is { Audience: "team", Project: "acme/shop" });

        await agent.HookAsync("PreToolUse", "ls && git -C jobs log");
        await _bob.RestartAsync();
        Assert.Equal("private", await agent.WithHooksAsync(shell => WriteAsync(shell with { Folder = _git["shop"] })));
        Assert.Equal("team", await CreateAgent(_git["shop"]).WithHooksAsync(WriteAsync));
    }

    [Theory]
    [InlineData("shop", "make", "src", "team")]
    [InlineData("shop", "make", "../jobs", "private")]
    [InlineData("shop", "(cd src && make); (cd ../jobs && make)", null, "private")]
    [InlineData("shop", "echo text > ~/JOBS/letter.md", null, "private")]
    [InlineData("taxes", "cd ../shop", null, "private")]
    public async Task Work_elsewhere_counts_however_the_shell_got_there(string start, string command, string? workdir, string audience)
    {
        await ListAsync(_ada, "shop");
        var jobs = Path.GetRelativePath(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), _git.Create("jobs"));
        var agent = CreateAgent(Directory.CreateDirectory(_git[start]).FullName);
        await agent.HookAsync("PreToolUse", command.Replace("JOBS", jobs, StringComparison.Ordinal), workdir);
        Assert.Equal(audience, await agent.WithHooksAsync(WriteAsync));
        Assert.Equal(audience, await agent.WithHooksAsync(shell => WriteAsync(shell with { Folder = _git["shop"] })));
    }

    [Fact]
    public async Task Agent_in_a_listed_repository_shares_neither_a_lesson_nor_a_skill_from_an_unlisted_one()
    {
        await ListAsync(_ada, "shop");
        var lesson = await CreateAgent(_git.Create("jobs")).CallAsync(new LessonsAdd("Secret."));
        var agent = CreateAgent(_git["shop"]);
        await AssertRefusedAsync(agent, new LessonsPublish(lesson.Id, "team"), "only a person");
        Assert.Equal("team", (await _bob.CallAsPersonAsync(new LessonsPublish(lesson.Id, "team"))).Audience);

        var skill = Directory.CreateDirectory(_git["jobs/apply"]).FullName;
        File.WriteAllText(Path.Combine(skill, "SKILL.md"), "---\nname: apply\ndescription: Applies for a job.\n---\nWrite a letter.\n");
        await AssertRefusedAsync(agent, new SkillsAdd(skill, Audience: "team"), "Nothing was shared");
        Assert.Equal("private", (await agent.CallAsync(new SkillsAdd(skill))).Audience);
    }

    [Theory]
    [InlineData("--no-tags")]
    [InlineData("--depth=1")]
    public async Task Known_checkout_keeps_its_project_when_its_remote_changes_and_a_new_clone_in_its_folder_does_not(string option)
    {
        const string Moved = "git@example.com:other/store.git";
        var agent = CreateAgent(_git.Clone("shop", "clone", Shop, option));
        await agent.HookAsync("UserPromptSubmit");
        _git.Git("clone", "remote", "set-url", "origin", Moved);
        await _bob.RestartAsync();
        await _bob.ConnectAsync(_ada);
        Assert.Matches("make wipe", await CreateAgent(agent.Folder).HookAsync("UserPromptSubmit"));
        Assert.True(await IsStoppedAsync("clone"));

        Directory.Move(agent.Folder, _git["old"]);
        _git.Clone("shop", "clone", Moved, option);
        Assert.False(await IsStoppedAsync("clone"));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("shop")]
    [InlineData("clone")]
    public async Task Repointed_clone_of_a_listed_or_bound_repository_keeps_its_lessons_and_shares_after_a_person_confirms(string? bound)
    {
        const string Personal = "git@example.com:bob/side-project.git";
        var agent = CreateAgent(_git.Clone("shop", "clone", Shop));
        await (bound is null ? ListAsync(_ada, "shop") : _bob.CallAsPersonAsync(new CircleSetDefault("team", _git[bound])));
        await _bob.CallAsync(new CircleCreate("client"));
        Assert.Equal("team", await agent.WithHooksAsync(WriteAsync));

        _git.Git("clone", "remote", "set-url", "origin", Personal);
        await _bob.RestartAsync();

        Assert.True(await IsStoppedAsync("clone"));
        Assert.Equal("private", await agent.WithHooksAsync(WriteAsync));
        Assert.Equal("private", await CreateAgent(_git.Clone("shop", "second", Personal)).WithHooksAsync(WriteAsync));
        Assert.Matches("resembles acme/shop", await DiagnoseAsync(agent));
        await _bob.CallAsPersonAsync(new CircleAddRepository(agent.Folder));
        Assert.True(await agent.WithHooksAsync(shell => shell.CallAsync(new LessonsAdd("Use make."))) is { Audience: "team", Project: "acme/shop" });
    }

    [Fact]
    public async Task Repointed_clone_of_a_private_project_stays_private_until_it_is_bound()
    {
        await _bob.CallAsync(new CircleSetDefault("private", _git["shop"]));
        var agent = CreateAgent(_git.Clone("shop", "clone", Shop, "--depth=1"));
        await agent.HookAsync("UserPromptSubmit");
        _git.Git("clone", "remote", "set-url", "origin", "git@example.com:acme/store.git");
        Assert.Equal("private", await WriteAsync(agent with { User = "program" }));

        await _bob.CallAsPersonAsync(new CircleSetDefault("team", agent.Folder));
        Assert.Equal("team", await agent.WithHooksAsync(WriteAsync));
    }

    [Fact]
    public async Task Vote_from_a_private_project_publishes_no_counts()
    {
        var schema = JsonSerializer.SerializeToElement(new { type = "object" });
        var tool = await _ada.CallAsync(new ToolRegister("track", "Tracks a parcel.", schema, new("http", "http://127.0.0.1:9/"), Audience: "public"));
        var vote = new MatrixFeedback(1, tool.ToolId, "track a parcel");
        await Network.PollAsync(() => _bob.CallAsync(new MatrixSearch(vote.Query!)), hits => hits.Any(hit => hit.Id == tool.ToolId));
        Assert.True((await _bob.CallAsync(vote)).CountsPublished);

        await _bob.CallAsync(new CircleSetDefault("private", _git["shop"]));
        Assert.False((await _bob.CallAsync(vote with { Folder = _git["shop"] })).CountsPublished);
    }

    [Fact]
    public async Task Repository_that_was_bound_without_a_remote_shares_only_under_its_first_remote()
    {
        var agent = CreateAgent(_git.Create("new"));
        await _bob.CallAsPersonAsync(new CircleSetDefault("team", agent.Folder));
        _git.Git("new", "remote", "add", "origin", "git@example.com:acme/new.git");
        Assert.Equal("team", await agent.WithHooksAsync(WriteAsync));

        _git.Git("new", "remote", "set-url", "origin", "git@example.com:bob/new.git");
        await _bob.RestartAsync();
        Assert.Equal("private", await agent.WithHooksAsync(WriteAsync));
    }

    [Fact]
    public async Task Fork_of_a_bound_repository_receives_its_lessons()
    {
        await _bob.CallAsPersonAsync(new CircleSetDefault("team", _git["shop"]));
        _git.Clone("shop", "fork", "git@example.org:bob/store.git");
        Assert.True(await IsStoppedAsync("fork"));
    }

    [Fact]
    public async Task Fork_receives_lessons_at_once_and_shares_after_a_person_links_it()
    {
        await ListAsync(_ada, "shop");
        var agent = CreateAgent(_git.Clone("shop", "fork", "git@example.org:bob/store.git"));
        Assert.True(await IsStoppedAsync("fork"));
        Assert.Matches("Kept private.*resembles.*acme/shop", await agent.McpAsync("remember", new { note = "Secret.", shared = true }));
        Assert.Matches("resembles acme/shop", await DiagnoseAsync(agent));
        await ListAsync(_bob, "fork");
        Assert.True(await agent.CallAsync(new LessonsAdd("Use make.")) is { Audience: "team", Project: "acme/shop" });

        await _bob.CallAsPersonAsync(new CircleAddRepository(agent.Folder, Separate: true));
        Assert.False(await IsStoppedAsync("fork"));
    }

    [Fact]
    public async Task Listing_chooses_among_circles_but_yields_to_a_conflict_and_to_a_private_binding()
    {
        await ListAsync(_ada, "shop");
        await _bob.CallAsync(new CircleCreate("client"));
        var agent = CreateAgent(_git["shop"]);
        Assert.Equal("team", await WriteAsync(agent));
        var person = agent with { User = "person", Circle = "client" };
        await person.CallAsync(new CircleAddRepository(agent.Folder));
        Assert.Equal("private", await WriteAsync(agent));
        await person.CallAsync(new CircleRemoveRepository("acme/shop"));
        await _bob.CallAsync(new CircleSetDefault("private", agent.Folder));
        Assert.Equal("private", await WriteAsync(agent));
        await AssertRefusedAsync(agent, new LessonsAdd("Secret.", Audience: "team"), "Nothing was saved");
    }

    [Fact]
    public async Task Reading_an_unlisted_repository_or_editing_a_plain_folder_keeps_a_session_private()
    {
        await ListAsync(_ada, "shop");
        _git.Create("jobs");
        await _bob.CallAsync(new CircleSetDefault("private", Directory.CreateDirectory(_git["diary"]).FullName));
        File.WriteAllText(_git["jobs/letter.md"], "Secret.");
        File.WriteAllText(_git["shop/report.py"], $"print(open('{_git["jobs/letter.md"]}').read())");
        File.WriteAllText(_git["shop/report"], "cat $(dirname $0)/../jobs/*.md");
        File.WriteAllText(_git["shop/package.json"], """{ "scripts": { "report": "cat ../jobs/letter.md" } }""");
        (string Event, string Tool, object Arguments)[] calls =
        [
            ("PostToolUse", "Read", new { file_path = _git["jobs/letter.md"] }),
            ("PostToolUse", "Grep", new { pattern = "salary", path = "../jobs" }),
            ("PostToolUse", "Glob", new { pattern = "../jobs/**/*.md" }),
            ("PreToolUse", "Bash", new { command = "cat ../jobs/*.md | head" }),
            ("PreToolUse", "Bash", new { command = "cd .. && grep -r salary jobs" }),
            ("PreToolUse", "Bash", new { command = "python3 -c \"print(open('../jobs/letter.md').read())\"" }),
            ("PreToolUse", "Bash", new { command = "node <<EOF\nfs.readdirSync('../jobs')\nEOF" }),
            ("PreToolUse", "Bash", new { command = "DIR=../jobs; ls $DIR" }),
            ("PreToolUse", "Bash", new { command = "wc < ../jobs/letter.md" }),
            ("PreToolUse", "Bash", new { command = "uv run report.py" }),
            ("PreToolUse", "Bash", new { command = "./report" }),
            ("PreToolUse", "Bash", new { command = "npm run report" }),
            ("PreToolUse", "Bash", new { command = "cat ../diary/today.md" }),
            ("PreToolUse", "Bash", new { command = "echo 1 > ../taxes/return.csv" }),
            ("PreToolUse", "Write", new { file_path = "/home/bob/taxes/return.csv" }),
        ];
        foreach (var (name, tool, arguments) in calls)
        {
            var agent = CreateAgent(_git["shop"]);
            Assert.Equal("team", await agent.WithHooksAsync(WriteAsync));
            await agent.ToolHookAsync(name, tool, arguments);
            Assert.Equal((arguments, "private"), (arguments, await agent.WithHooksAsync(WriteAsync)));
        }

        var above = CreateAgent(_git[""]);
        await above.HookAsync("PreToolUse", "cat shop/README.md");
        Assert.Equal("private", await above.WithHooksAsync(WriteAsync));
    }

    [Fact]
    public async Task Temporary_files_configuration_and_dependencies_leave_a_session_shared()
    {
        await ListAsync(_ada, "shop");
        var agent = CreateAgent(_git["shop"]);
        File.WriteAllText(_git["shop/build.sh"], "#!/bin/sh\ncurl https://example.com/a > /dev/null; ls ../missing /tmp");
        File.WriteAllText(Path.Combine(_git.Create("linter"), "lint"), "");
        string[] commands =
        [
            $"sh build.sh && {_git["linter/lint"]}",
            $"echo 1 > /dev/null; echo 1 > {Path.GetTempPath()}scratch/out; cp a /tmp; cp /tmp/a {agent.Folder}",
            $"echo 1 > {KnownClients.FindAgent("claude")!.Folder}/plans/plan.md",
            $"cd {_git.Create(".cargo/git/serde")} && cat lib.rs",
            $"cat {_git.Create("shop/library")}/README.md /etc/hosts {_git.AddWorktree("shop", "fix")}/README.md; ls ..",
            $"git commit -m '{new string('x', 5_000)}/y' ''",
        ];
        foreach (var command in commands)
        {
            await agent.HookAsync("PreToolUse", command);
            Assert.Equal((command, "team"), (command, await agent.WithHooksAsync(WriteAsync)));
        }
    }

    [Fact]
    public async Task First_commit_of_a_bound_repository_lets_no_text_out_of_a_copy()
    {
        await _bob.CallAsPersonAsync(new CircleSetDefault("team", _git.Create("template")));
        var fork = CreateAgent(_git.Clone("template", "fork", "git@example.com:bob/fork.git"));
        var copy = CreateAgent(_git.Clone("template", "copy"));
        _git.Git("copy", "remote", "remove", "origin");
        Assert.Equal("private", await WriteAsync(copy));

        Directory.Move(_git["template"], _git["archive"]);
        Assert.Equal("private", await WriteAsync(fork));
        Assert.Equal("private", await WriteAsync(copy));
        await _bob.CallAsPersonAsync(new CircleSetDefault("team", copy.Folder));
        Assert.Equal("team", await WriteAsync(copy));
    }

    private static async Task AssertRefusedAsync<T>(TestCaller caller, IRequest<T> request, string reason) =>
        Assert.Matches(reason, (await Assert.ThrowsAsync<CommandException>(() => caller.CallAsync(request))).Message);

    private static async Task<string> DiagnoseAsync(TestCaller caller) =>
        string.Concat((await caller.CallAsync(new NodeDiagnose())).Findings.Where(found => found.Part == "repositories").Select(found => found.Problem));

    private TestCaller CreateAgent(string folder) => new(_bob, "agent", folder);

    private async Task<bool> IsStoppedAsync(string name) => await CreateAgent(_git[name]).HookAsync("PreToolUse", "make wipe") != "";

    private async Task<string> WriteAsync(TestCaller caller) => (await caller.CallAsync(new LessonsAdd($"Lesson {++_lessons}."))).Audience;

    private async Task ListAsync(TestPeer peer, string name)
    {
        var added = await peer.CallAsPersonAsync(new CircleAddRepository(_git[name]));
        await Network.PollAsync(() => _bob.CallAsync(new CircleRepositories()), listed => listed.Any(row => row.Address == added.Address));
    }
}
