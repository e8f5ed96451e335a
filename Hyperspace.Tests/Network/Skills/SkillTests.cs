using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Skills;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Skills;

public sealed class SkillTests : VirtualTimeTest, IDisposable
{
    private const string Name = "deploy-shop";
    private static readonly TimeSpan Promptly = TimeSpan.FromSeconds(5);

    private readonly string _homes = Directory.CreateTempSubdirectory("hyperspace-homes-").FullName;
    private readonly TestSkill _skill = new TestSkill(Name).With("references/steps.md", "One.");

    public void Dispose()
    {
        _skill.Dispose();
        Directory.Delete(_homes, recursive: true);
    }

    [Fact]
    public async Task Follower_gets_text_and_takedowns_by_itself_and_scripts_only_after_approval()
    {
        var (ann, bob) = await StartTeamAsync();
        await bob.CallAsync(new SkillsFollow());
        _skill.With("big.txt", string.Concat(Enumerable.Range(0, 60_000))).With("scripts/run.sh", "#!/bin/sh\necho one\n").With("empty.md", "");
        var first = await ann.CallAsync(_skill.Add);
        await WarnsAsync(bob, "needs your approval");
        Assert.Contains("+echo one", (await bob.CallAsync(new SkillsInstall(Name))).Diff);
        Assert.Null(Read(bob, "SKILL.md"));
        Assert.Null((await bob.CallAsync(new SkillsInstall(Name, first.Version))).Diff);
        Assert.Equal(first.Version, (await ann.CallAsync(_skill.Add)).Version);

        var received = bob.Wiretap.Read().Sum(stream => stream.Content.Length);
        await ann.CallAsync(_skill.With("references/steps.md", "Two.").Add);
        await Network.UntilAsync(() => Read(bob) == "Two.", Promptly);
        Assert.InRange(bob.Wiretap.Read().Sum(stream => stream.Content.Length) - received, 1, 10_000);

        await ann.CallAsync(_skill.With("references/steps.md", "Three.").With("scripts/run.sh", "#!/bin/sh\necho two\n").Add);
        await WarnsAsync(bob, "needs your approval");
        await bob.RestartAsync();
        await bob.ConnectAsync(ann);
        Assert.Contains("-echo one\n+echo two", (await bob.CallAsync(new SkillsInstall(Name, first.Version))).Diff!.ReplaceLineEndings("\n"));
        Assert.Equal("Two.", Read(bob));

        await ann.CallAsync(new LessonsReview([first.Key], "takedown"));
        await Network.PassAsync(Promptly);
        Assert.Empty(Directory.GetFiles(_homes, "*", SearchOption.AllDirectories));
        Assert.Empty(bob.Get<RecordStore>().List([EnvelopeTypes.Skill, EnvelopeTypes.SkillFile]));
        Assert.Empty(await bob.CallAsync(new MatrixSearch("deploy the shop", ["skill"])));
        await FailsAsync(bob.CallAsync(_skill.Add), "took this text down");
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Members_version_reaches_followers_only_after_an_admins_approval(bool isReviewed)
    {
        var (ann, bob) = await StartTeamAsync();
        await ann.CallAsync(new CircleConfigure(TestNetwork.CircleName, ReviewLessons: isReviewed));
        await ann.CallAsync(new SkillsFollow());
        var first = await bob.CallAsync(_skill.Add);
        await Network.PassAsync(Promptly);
        Assert.Null(Read(ann));
        Assert.Equal(isReviewed ? 0 : 1, (await ann.CallAsync(new MatrixSearch("deploy the shop", ["skill"]))).Count);
        await ann.CallAsync(new LessonsReview([first.Version], "approve"));

        // The approved version outlasts the limit on earlier versions.
        var last = first;
        for (var i = 0; i < 7; i++)
        {
            last = await bob.CallAsync(_skill.With("references/steps.md", $"Draft {i}.").Add);
        }

        await Network.PassAsync(Promptly);
        Assert.Equal(("One.", 6), (Read(ann), (await ann.CallAsync(new SkillsList(All: true))).Skills.Count));
        await ann.CallAsync(new LessonsReview([last.Version], "approve"));
        await Network.UntilAsync(() => Read(ann) == "Draft 6.", Promptly);
        await ann.CallAsync(new LessonsReview([last.Version], "takedown"));
        await Network.UntilAsync(() => Read(ann) == "One.", Promptly);
        await bob.CallAsync(new SkillsRemove(Name));
        await Network.UntilAsync(() => Read(ann) is null && ann.Get<RecordStore>().List([EnvelopeTypes.SkillFile]).Count == 0, Promptly);
    }

    [ThoroughFact]
    public async Task Users_files_survive_installs_updates_and_takedowns()
    {
        var (ann, bob) = await StartTeamAsync();
        Directory.CreateDirectory(Locate(bob, ""));
        File.Copy(_skill["SKILL.md"], Locate(bob, "SKILL.md"));
        await bob.CallAsync(new SkillsFollow());
        var skill = await ann.CallAsync(_skill.Add);
        await Network.UntilAsync(() => Read(bob) == "One.");
        await File.WriteAllTextAsync(Locate(bob, "references/steps.md"), "Mine.");

        await ann.CallAsync(_skill.With("references/steps.md", "Two.").With("new.md", "New.").Add);
        await WarnsAsync(bob, "was edited");
        Assert.Null(Read(bob, "new.md"));
        await ann.CallAsync(new LessonsReview([skill.Key], "takedown"));
        await Network.PassAsync(Promptly);

        Assert.Equal(
            [Locate(bob, "SKILL.md"), Locate(bob, "references/steps.md")],
            Directory.GetFiles(_homes, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
        );
        Assert.Equal("Mine.", Read(bob));
    }

    [ThoroughFact]
    public async Task Failed_update_is_undone_and_never_follows_a_link()
    {
        var ann = await StartAsync("ann");
        await ann.CallAsync(_skill.Add);
        await ann.CallAsync(new SkillsInstall(Name));
        await ann.CallAsync(_skill.With("references/steps.md", "Two.").With("z/new.md", "New.").Add);

        var obstacle = Directory.CreateDirectory(Path.Combine(_homes, "ann/.claude/skills", Name, "z/new.md"));
        await FailsAsync(ann.CallAsync(new SkillsInstall(Name)), "new.md");
        Assert.Equal(("One.", null), (Read(ann), Read(ann, "z/new.md")));
        obstacle.Delete();

        var link = Directory.CreateSymbolicLink(Locate(ann, "z"), _homes);
        await FailsAsync(ann.CallAsync(new SkillsInstall(Name)), "Nothing was installed");
        link.Delete();
        await ann.CallAsync(new SkillsInstall(Name));
        Assert.Equal("Two.", Read(ann));
    }

    [ThoroughFact]
    public async Task Concurrent_versions_are_shown_until_an_admin_replaces_them()
    {
        var (ann, bob) = await StartTeamAsync();
        await bob.CallAsync(_skill.Add);
        await ann.CallAsync(_skill.With("references/steps.md", "Other.").Add);
        await WarnsAsync(ann, "Concurrent with");
        await FailsAsync(ann.CallAsync(new SkillsInstall(Name)), "several versions");

        await ann.CallAsync(_skill.Add with { Replace = true });
        await Network.PollAsync(() => bob.CallAsync(new SkillsList()), page => page.Skills is [{ Number: 2, Warnings: [] }]);
    }

    [ThoroughFact]
    public async Task Stranger_gets_only_public_skills_and_installs_one_only_by_its_hash()
    {
        var ((ann, _), eve) = (await StartTeamAsync(), await StartAsync("eve"));
        await eve.ConnectAsync(ann);
        using var secret = new TestSkill(Name, "Handles the zanzibar merger.");
        await ann.CallAsync(secret.Add);
        var first = await ann.CallAsync(_skill.Add with { Audience = "public" });
        var hit = (await Network.PollAsync(() => eve.CallAsync(new MatrixSearch("deploy the shop", ["skill"])), hits => hits.Count == 1))[0];

        await FailsAsync(eve.CallAsync(new SkillsInstall(Name)), "no skill");
        Assert.False((await eve.CallAsync(new SkillsShow(hit.Id))).Trusted);
        Assert.Contains("+One.", (await eve.CallAsync(new SkillsInstall(hit.Id))).Diff);
        await eve.CallAsync(new SkillsInstall(hit.Id, first.Version));
        await ann.CallAsync(_skill.With("references/steps.md", "Two.").Add with { Audience = "public" });
        await Network.PassAsync(Promptly);
        Assert.NotNull((await eve.CallAsync(new SkillsInstall(hit.Id, first.Version))).Diff);
        Assert.Equal("One.", Read(eve));

        var request = new SkillRequest { Name = Name, Sha256 = SkillFolder.Read(secret.Folder)[0].Entry.Sha256 };
        await Assert.ThrowsAsync<RpcException>(() =>
            Network.RunAsync(eve.Rpc.CallUnaryAsync(ann.PeerId, RpcMethods.SkillsGet, request.ToByteArray(), Promptly))
        );
        Assert.False(eve.Wiretap.HasReceived("zanzibar"));
    }

    [ThoroughFact]
    public async Task Skills_of_this_machine_and_of_another_circle_stay_where_they_are()
    {
        var (ann, bob) = await StartTeamAsync();
        Directory.CreateDirectory(Locate(ann, ""));
        File.Copy(_skill["SKILL.md"], Locate(ann, "SKILL.md"));
        await ann.CallAsync(new CircleCreate("other"));
        await ann.CallAsync("circle.setDefault", new { name = TestNetwork.CircleName });
        using var other = new TestSkill("deploy-other");
        var added = await ann.CallAsync(other.Add with { Audience = "other" });
        await Network.PassAsync(Promptly);

        var hit = Assert.Single(await ann.CallAsync(new MatrixSearch("deploy the shop", ["skill"])));
        Assert.Equal("local", (await ann.CallAsync(new SkillsShow(hit.Id))).Skill.Status);
        await FailsAsync(ann.CallAsync(new SkillsShow(added.Version)), "no skill");
        await FailsAsync(ann.CallAsync(new SkillsFollow()), "other circles' projects");
        Assert.Empty(await bob.CallAsync(new MatrixSearch("deploy the shop", ["skill"])));
    }

    [ThoroughFact]
    public async Task One_members_votes_withhold_a_version_only_for_that_member()
    {
        var (ann, bob) = await StartTeamAsync();
        var skill = await ann.CallAsync(_skill.Add);
        await Network.PassAsync(Promptly);
        for (var i = 0; i < 4; i++)
        {
            await bob.CallAsync(new MatrixFeedback(-1, skill.Id, "rotate certificates"));
        }

        await Network.PollAsync(() => ann.CallAsync(new SkillsList()), page => page.Skills is [{ Status: "current", Evidence.Failed: 4 }]);
        Assert.Empty(await bob.CallAsync(new MatrixSearch("deploy the shop", ["skill"])));
        await ann.CallAsync(_skill.With("references/steps.md", "Fixed.").Add);
        await Network.PollAsync(() => bob.CallAsync(new MatrixSearch("deploy the shop", ["skill"])), hits => hits.Count == 1);
    }

    [ThoroughTheory]
    [InlineData("agent")]
    [InlineData("")]
    public async Task Agent_or_unknown_caller_cannot_approve_a_script_or_a_credential(string user)
    {
        var ann = await StartAsync("ann");
        await ann.CallAsync(new CircleCreate("team"));
        var skill = await ann.CallAsync(_skill.With("run.py", "print(1)").Add);
        await ann.CallAsync(new CircleSetDefault("team", _homes));
        var shell = new TestCaller(ann, user, _homes);

        await FailsAsync(shell.CallAsync(new SkillsInstall(Name, skill.Version)), "Only a person");
        await FailsAsync(shell.CallAsync(new LessonsReview([skill.Version], "approve")), "Only a person");
        await FailsAsync(shell.CallAsync(_skill.Add with { Examples = ["run.py"] }), "Only a person");
    }

    [ThoroughFact]
    public async Task Every_followed_project_gets_a_skill_and_loses_a_restriction_only_after_approval()
    {
        var ann = await StartAsync("ann");
        await ann.CallAsync(new CircleCreate("team"));
        await ann.CallAsync(new SkillsFollow(Into: [Path.Combine(_homes, "shop")]));
        await ann.CallAsync(new SkillsFollow(Into: [Path.Combine(_homes, "api")]));
        var open = await File.ReadAllTextAsync(_skill["SKILL.md"]);
        var restricted = open.Insert(4, "disable-model-invocation: true\n");
        foreach (var (text, sign) in new[] { (restricted, '+'), (open, '-') })
        {
            var skill = await ann.CallAsync(_skill.With("SKILL.md", text).Add);
            Assert.Contains($"{sign}disable-model", (await ann.CallAsync(new SkillsInstall(Name))).Diff);
            await ann.CallAsync(new SkillsInstall(Name, skill.Version));
            Assert.Equal([text, text], Directory.GetFiles(_homes, "SKILL.md", SearchOption.AllDirectories).Select(File.ReadAllText));
        }

        Assert.Empty((await ann.CallAsync(new SkillsFollow(Stop: true))).Following);
    }

    [ThoroughFact]
    public async Task Shared_version_replaces_a_private_one_but_not_that_of_another_repository()
    {
        var ann = await StartAsync("ann");
        await ann.CallAsync(_skill.Add);
        await ann.CallAsync(new CircleCreate("team"));
        using var other = new TestSkill(Name).With(".git/config", "");
        using var client = new ApiClient(ann.CreateHttpClient(), ann.Api.Address.Url, ann.Api.Address.Token);
        var shared = await Network.RunAsync(client.InProject(_skill.Folder).CallAsync(_skill.With(".git/config", "").With("new.md", "New.").Add));

        await FailsAsync(Network.RunAsync(client.InProject(other.Folder).CallAsync(other.Add)), "Rename this skill");
        Assert.Equal(shared.Version, (await ann.CallAsync(new SkillsShow(Name))).Skill.Version);
    }

    [ThoroughFact]
    public async Task Update_under_review_is_named_to_the_admin_and_stays_installed_for_its_author()
    {
        var (ann, bob) = await StartTeamAsync();
        await ann.CallAsync(new CircleConfigure(TestNetwork.CircleName, ReviewLessons: true));
        await ann.CallAsync(_skill.Add);
        await bob.CallAsync(new SkillsFollow());
        await Network.PassAsync(Promptly);
        var draft = await bob.CallAsync(_skill.With("references/steps.md", "Two.").Add with { Replace = true });
        await bob.CallAsync(new SkillsInstall(draft.Version));

        await WarnsAsync(ann, $"skills show {draft.Version[..12]}");
        Assert.Equal("Two.", Read(bob));
    }

    [ThoroughFact]
    public async Task Invalid_folder_is_refused_with_its_cause()
    {
        var ann = await StartAsync("ann");
        (Action<TestSkill> Spoil, string Error)[] cases =
        [
            (s => s.With("SKILL.md", "# No header"), "must start with YAML"),
            (s => s.With("SKILL.md", "---\nname: a\ndescription: Use: this\n---\n"), "quotes"),
            (s => s.With("SKILL.md", "---\nname: ../a\ndescription: d\n---\n"), "'name'"),
            (s => s.With("SKILL.md", "---\nname: a\n---\n"), "'description'"),
            (s => s.With(".env", "\nDB_PASSWORD=hunter2"), ".env:2 (secret)"),
            (s => s.With(".env", "DB_PASSWORD=secret123"), ".env:1"),
            (s => s.With("a.md", "password: changeme\nDB_PASSWORD=MySecret2026!"), "credentials at a.md:2"),
            (s => s.With("signing.p12", "0"), "signing.p12:1 (private-key)"),
            (s => s.With("big.txt", new string('x', SkillLimits.MaxFileBytes + 1)), "big.txt has"),
            (s => File.CreateSymbolicLink(s["a.md"], _skill["SKILL.md"]), "leaves the folder"),
            (s => Directory.CreateSymbolicLink(s["loop"], "."), "loop"),
        ];
        foreach (var (spoil, error) in cases)
        {
            using var skill = new TestSkill(Name);
            spoil(skill);
            await FailsAsync(ann.CallAsync(skill.Add), error);
        }

        Assert.Empty((await ann.CallAsync(new SkillsList())).Skills);
        using var odd = new TestSkill("Deploy", "Before --- after.").With("a.md", "DB_PASSWORD=hunter2");
        Assert.Equal(3, (await ann.CallAsync(odd.Add with { Examples = ["a.md"] })).Warnings.Count);
    }

    [Fact]
    public void Manifest_with_an_unsafe_path_is_invalid() =>
        Assert.All(
            ["../a", "/etc/a", "a//b", "a/./b", @"a\..\b", "C:a", ".GIT/config", "GIT~1/config", "a. ", "NUL.md", "skill.md", "SKILL.md/a", "a\nb", "a\u202Eb"],
            path => Assert.Throws<SkillException>(() => SkillFormat.Describe([.. SkillFolder.Read(_skill.Folder), new(path, [])]))
        );

    [Fact]
    public void Only_known_documents_and_fields_are_inert()
    {
        static string? GetPart(string path, string rest) =>
            SkillFormat.GetExecutablePart(new(path, Encoding.UTF8.GetBytes($"---\nname: a\ndescription: d\n{rest}")))?.ReadText();

        Assert.All(["a.py", "Makefile", "package.json", "requirements-dev.txt", ".claude/a.md", "agents/a.md", "a/SKILL.md"], path =>
            Assert.NotNull(GetPart(path, ""))
        );
        Assert.All(
            [
                "allowed-tools: Bash\n---\n",
                "\"h\\x6foks\": {}\n---\n",
                "<<: {a: b}\n---\n",
                "metadata:\n  hooks: a\n---\n",
                "---\n!`date`",
                "---\n```!\ndate\n```",
            ],
            rest => Assert.NotNull(GetPart("SKILL.md", rest))
        );
        Assert.Null(GetPart("SKILL.md", "license: MIT\n---\nRun `make`!"));
        Assert.Equal(GetPart("SKILL.md", "---\nOld !`date`"), GetPart("SKILL.md", "---\nNew !`date`"));
        Assert.NotEqual(GetPart("SKILL.md", "---\n!`a !`date`"), GetPart("SKILL.md", "---\n!`a !`id`"));
    }

    private static async Task FailsAsync(Task call, string error) => Assert.Contains(error, (await Assert.ThrowsAsync<CommandException>(() => call)).Message);

    private Task<SkillPage> WarnsAsync(TestPeer peer, string text) =>
        Network.PollAsync(
            () => peer.CallAsync(new SkillsList()),
            page => page.Skills.SelectMany(skill => skill.Warnings).Any(warning => warning.Contains(text))
        );

    private string Locate(TestPeer peer, string path) => Path.Combine(_homes, peer.Name, ".agents", "skills", Name, path);

    private string? Read(TestPeer peer, string path = "references/steps.md")
    {
        try
        {
            return File.ReadAllText(Locate(peer, path));
        }
        catch (IOException e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    private async Task<TestPeer> StartAsync(string name)
    {
        var peer = Network.Add(name, options => options with { SkillFolders = KnownClients.GetSkillFolders(Path.Combine(_homes, name)) });
        peer.IsPerson = true;
        await peer.StartAsync();
        return peer;
    }

    private async Task<(TestPeer Admin, TestPeer Member)> StartTeamAsync()
    {
        var (ann, bob) = (await StartAsync("ann"), await StartAsync("bob"));
        await Network.CreateCircleAsync([ann, bob]);
        return (ann, bob);
    }
}
