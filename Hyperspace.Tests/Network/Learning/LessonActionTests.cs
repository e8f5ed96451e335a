using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;
using LessonInfo = Hyperspace.Contracts.SelfImproving.LessonInfo;
using ProjectScope = Hyperspace.Contracts.Circles.ProjectScope;

namespace Hyperspace.Tests.Learning;

/// <summary>Edits, deletes, takes down and restores lessons in a circle of an admin and a member.</summary>
public sealed class LessonActionTests : VirtualTimeTest
{
    private const string Reworded = "Charges belong to finance.";

    private readonly TriageDesk _desk = new();
    private TestPeer _admin = null!;
    private TestPeer _member = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        var peers = await Network.StartCircleAsync(2);
        (_admin, _member) = (peers[0], peers[1]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Edit_of_a_convention_keeps_its_kind_and_counts_for_a_person_and_an_agent(bool isPerson)
    {
        var old = await TeachAsync(_admin);
        var edit = new LessonsAdd(Reworded, Replaces: old.Id);

        var edited = await (isPerson ? _admin.CallAsPersonAsync(edit) : _admin.CallAsync(edit));

        await ExpectAsync([edited.Id], [edited.Id]);
        var atMember = await _member.CallAsync(new LessonsGet(edited.Id));
        Assert.Equal((true, old.Audience, old.Check, old.Id), (atMember.Generated, atMember.Audience, atMember.Check, atMember.Rewords));
        Assert.Empty(await _member.CallAsync(new LearningRecall(Reworded, "billing", Kinds: ["lesson"])));
        Assert.Equal(edited.Id, (await _member.CallAsync(new LessonsList(Query: "charges, finance"))).Lessons[0].Id);
    }

    [Fact]
    public async Task Edit_of_a_lesson_from_errors_stays_in_its_task_type_and_takes_effect_in_a_freeze()
    {
        var old = await DeriveAsync();
        await Network.PassAsync(TimeSpan.FromSeconds(2));
        await _admin.CallAsPersonAsync(new PlaybookFreeze(TaskType));
        await Network.PassAsync(TimeSpan.FromSeconds(2));

        var edited = await _admin.CallAsPersonAsync(new LessonsAdd("Pass the customer's ID.", Replaces: old.Id));

        await ExpectAsync([edited.Id], [edited.Id]);
        Assert.Empty((await _member.CallAsync(new PlaybookShow("billing", ["look_up"]))).Lessons);
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public async Task Hidden_lesson_stays_at_the_teammate_and_returns_without_an_admin(bool isAdmin, bool isAuthor)
    {
        var (peer, mate) = isAdmin ? (_admin, _member) : (_member, _admin);
        var lesson = await TeachAsync(isAuthor ? peer : mate);

        await peer.CallAsPersonAsync(new LessonsDelete(lesson.Id, Hide: isAuthor));
        await _desk.WorkAsync(peer, 3, topic: "cards");
        await _desk.LearnAsync(peer);
        await peer.RestartAsync();
        await peer.ConnectAsync(mate);
        await Network.PassAsync(TimeSpan.FromMinutes(1));

        Assert.DoesNotContain(lesson.Id, (await peer.CallAsync(new PlaybookShow(TaskType))).Lessons);
        Assert.Contains(lesson.Id, (await mate.CallAsync(new PlaybookShow(TaskType))).Lessons);
        var hidden = Assert.Single((await peer.CallAsPersonAsync(new LessonsList(Status: "hidden"))).Lessons);
        Assert.Equal("restore", Assert.Single(hidden.Actions!).Name);
        Assert.Empty((await peer.CallAsPersonAsync(new LessonsReview([lesson.Id], "restore"))).Circles);
        Assert.Contains(lesson.Id, (await peer.CallAsync(new PlaybookShow(TaskType))).Lessons);
    }

    [Fact]
    public async Task Takedown_of_a_rewording_brings_no_earlier_wording_back()
    {
        var edited = await _admin.CallAsPersonAsync(new LessonsAdd(Reworded, Replaces: (await TeachAsync(_member)).Id));
        await ExpectAsync([edited.Id], [edited.Id]);

        await _admin.CallAsPersonAsync(new LessonsReview([edited.Id], "takedown"));
        await ExpectAsync([], []);

        await _admin.CallAsPersonAsync(new LessonsReview([edited.Id], "restore"));
        await ExpectAsync([edited.Id], [edited.Id]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Rejection_after_a_restoration_takes_effect(bool isAdmin)
    {
        var lesson = await TeachAsync(_admin);
        await _admin.CallAsPersonAsync(new LessonsReview([lesson.Id], "restore"));
        await ExpectAsync([lesson.Id], [lesson.Id]);

        await (isAdmin ? _admin : _member).CallAsPersonAsync(new ReviewDecide(lesson.Id, Reject: true));

        await ExpectAsync(isAdmin ? [] : [lesson.Id], []);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Deleting_a_rewording_brings_the_original_back_also_after_a_restored_takedown(bool isTakenDown)
    {
        var old = await TeachAsync(_admin);
        var edited = await EditAsync(_member, old.Id, Reworded);
        if (isTakenDown)
        {
            Assert.Contains("earlier wordings are retired", await GetEffectAsync(_admin, edited.Id, "takedown"));
            await DecideAsync(edited.Id, "takedown");
            await ExpectAsync([], []);
            Assert.DoesNotContain("returns", await GetEffectAsync(_member, edited.Id, "delete"));
            await DecideAsync(edited.Id, "restore");
            await ExpectAsync([edited.Id], [edited.Id]);
        }

        Assert.Contains("returns", await GetEffectAsync(_member, edited.Id, "delete"));
        await _member.CallAsPersonAsync(new LessonsDelete(edited.Id));

        await ExpectAsync([old.Id], [old.Id]);
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 1)]
    [InlineData(true, 3)]
    public async Task Takedown_of_an_edit_brings_the_written_lesson_back_also_at_the_editor(bool isByMember, int edits)
    {
        var (author, editor) = isByMember ? (_admin, _member) : (_member, _admin);
        var old = await WriteAsync(author);
        var edited = old;
        for (var i = 0; i < edits; i++)
        {
            edited = await EditAsync(editor, edited.Id, $"Wait {i} s.");
        }

        Assert.Contains("corrects returns", await GetEffectAsync(_admin, edited.Id, "takedown"));
        await DecideAsync(edited.Id, "takedown");
        await ExpectAsync([old.Id], [old.Id]);

        await DecideAsync(edited.Id, "restore");
        await ExpectAsync([edited.Id], [edited.Id]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Edit_of_a_replaced_version_names_the_current_one_and_a_repeat_changes_nothing(bool isGenerated)
    {
        var old = await (isGenerated ? TeachAsync(_admin) : WriteAsync(_admin));
        var edited = await EditAsync(_admin, old.Id, Reworded);

        var repeated = await EditAsync(_admin, old.Id, Reworded);
        Assert.Equal((edited.Id, edited.Audience), (repeated.Id, repeated.Audience));
        Assert.Contains(edited.Id, await RefuseEditAsync(_admin, old.Id));
        Assert.Contains(edited.Id, await RefuseEditAsync(_member, old.Id[..8]));

        var latest = await EditAsync(_admin, edited.Id, "Refunds belong to finance.");
        Assert.Contains(latest.Id, await RefuseEditAsync(_admin, old.Id));
        await ExpectAsync([latest.Id], [latest.Id]);
    }

    [Fact]
    public async Task Edit_of_a_lesson_that_was_taken_down_is_refused()
    {
        var old = await WriteAsync(_member);
        await DecideAsync(old.Id, "takedown");

        Assert.Contains("taken down", await RefuseEditAsync(_member, old.Id));
        await ExpectAsync([], []);
    }

    [Theory]
    [InlineData("approve")]
    [InlineData("restore")]
    public async Task Members_edit_of_a_restored_lesson_waits_for_an_admin_as_its_dialog_says(string decision)
    {
        var old = await WriteAsync(_admin);
        await DecideAsync(old.Id, "takedown");
        await DecideAsync(old.Id, "restore");

        Assert.Contains("only after an admin approves it", await GetEffectAsync(_member, old.Id, "edit"));
        var edited = await EditAsync(_member, old.Id, Reworded);
        await ExpectAsync([old.Id], [edited.Id]);

        await DecideAsync(edited.Id, decision);
        await ExpectAsync([edited.Id], [edited.Id]);
    }

    [Fact]
    public async Task Edit_of_a_published_team_lesson_needs_an_audience_and_its_dialog_names_both()
    {
        var old = await WriteAsync(_admin);
        await _admin.CallAsPersonAsync(new LessonsPublish(old.Id, "public"));

        Assert.Contains("Pass 'public'", await RefuseEditAsync(_admin, old.Id));
        Assert.Contains("at every member of the circle team, and in public", await GetEffectAsync(_admin, old.Id, "edit"));
        var edit = new LessonsAdd(Reworded, Replaces: old.Id, Audience: "public");
        var edited = await _admin.CallAsPersonAsync(edit);

        Assert.Equal(("public", edited.Id), (edited.Audience, (await _admin.CallAsPersonAsync(edit)).Id));
        await ExpectAsync([edited.Id], [edited.Id]);
    }

    [Fact]
    public async Task Restoring_a_lesson_that_its_author_has_deleted_warns_that_it_may_not_return()
    {
        var lesson = await WriteAsync(_member);
        await DecideAsync(lesson.Id, "takedown");
        await _member.CallAsPersonAsync(new LessonsDelete(lesson.Id));

        var result = await DecideAsync(lesson.Id, "restore");

        Assert.Contains("unless the author has deleted it", Assert.Single(result.Warnings!));
    }

    [Theory]
    [InlineData("Don't use tabs.", "don’t")]
    [InlineData("Don’t use tabs.", "“don't”")]
    [InlineData("Nenne die Größe.", "GRÖSSE")]
    [InlineData("NENNE DIE GRÖSSE.", "größe")]
    public async Task Search_ignores_the_style_of_quotes_and_the_case_of_sharp_s(string text, string query)
    {
        var lesson = await _admin.CallAsPersonAsync(new LessonsAdd(text, TaskType, Convention: true));

        Assert.Equal(lesson.Id, Assert.Single((await _admin.CallAsync(new LessonsList(Query: query))).Lessons).Id);
    }

    [Fact]
    public async Task Approval_in_a_frozen_playbook_says_that_agents_wait_for_its_resumption()
    {
        await WriteAsync(_admin);
        await _admin.CallAsPersonAsync(new PlaybookFreeze(TaskType));
        await Network.PassAsync(TimeSpan.FromSeconds(2));
        var held = await DeriveAsync(hold: "it overrides a check");

        Assert.Contains("only after the playbook is resumed", await GetEffectAsync(_admin, held.Id, "approve"));
        var pending = Assert.Single((await _admin.CallAsPersonAsync(new LessonsPending())).Records);
        Assert.Contains("only after the playbook is resumed", Assert.Single(pending.Actions!).Effect);

        await _admin.CallAsPersonAsync(new PlaybookResume(TaskType));
        Assert.DoesNotContain("resumed", await GetEffectAsync(_admin, held.Id, "approve"));
    }

    private static async Task<string> GetEffectAsync(TestPeer peer, string id, string name) =>
        (await peer.CallAsPersonAsync(new LessonsGet(id))).Actions!.Single(action => action.Name == name).Effect;

    private static async Task<string> RefuseEditAsync(TestPeer peer, string id) =>
        (await Assert.ThrowsAsync<CommandException>(() => peer.CallAsPersonAsync(new LessonsAdd("Ask finance first.", Replaces: id)))).Message;

    private Task<Lesson> WriteAsync(TestPeer peer) => SpreadAsync(peer.CallAsPersonAsync(new LessonsAdd("Fees belong to billing.", TaskType)));

    private Task<Lesson> EditAsync(TestPeer peer, string id, string text) => SpreadAsync(peer.CallAsPersonAsync(new LessonsAdd(text, Replaces: id)));

    private Task<ReviewResult> DecideAsync(string id, string decision) => SpreadAsync(_admin.CallAsPersonAsync(new LessonsReview([id], decision)));

    private async Task<T> SpreadAsync<T>(Task<T> change)
    {
        var result = await change;
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        return result;
    }

    private Task<LessonInfo> DeriveAsync(string? hold = null)
    {
        var topic = new ReflectionTopic(TaskType, _admin.Get<IPeerDirectory>().DefaultAudience, Project: null);
        var derive = new PlaybookMessages.Derive(topic, "reflections", new("look_up", "Pass the ID.", Hold: hold), new('a', 64), ProjectScope.Unrestricted);
        return _admin.AskAsync<ActorKeys.Learning, LessonInfo>(derive);
    }

    private async Task<Lesson> TeachAsync(TestPeer peer)
    {
        await _desk.WorkAsync(peer, 1, topic: "fees");
        await _desk.LearnAsync(peer);
        var lesson = Assert.Single((await peer.CallAsync(new LessonsList(TaskType))).Lessons);
        await ExpectAsync([lesson.Id], [lesson.Id]);
        return lesson;
    }

    private async Task ExpectAsync(string[] atAdmin, string[] atMember)
    {
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        Assert.Equal(atAdmin, (await _admin.CallAsync(new PlaybookShow(TaskType))).Lessons);
        Assert.Equal(atMember, (await _member.CallAsync(new PlaybookShow(TaskType))).Lessons);
    }
}
