using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;
using LessonInfo = Hyperspace.Contracts.SelfImproving.LessonInfo;
using ProjectScope = Hyperspace.Contracts.Circles.ProjectScope;

namespace Hyperspace.Tests.Learning;

/// <summary>Edits, deletes, takes down and restores generated lessons in a circle of an admin and a member.</summary>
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
        var topic = new ReflectionTopic(TaskType, _admin.Get<IPeerDirectory>().DefaultAudience, Project: null);
        var derive = new PlaybookMessages.Derive(topic, "reflections", new("look_up", "Pass the ID."), new('a', 64), ProjectScope.Unrestricted);
        var old = await _admin.AskAsync<ActorKeys.Learning, LessonInfo>(derive);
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
