using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;
using Audience = Hyperspace.Contracts.Circles.Audience;
using LessonInfo = Hyperspace.Contracts.SelfImproving.LessonInfo;
using ProjectScope = Hyperspace.Contracts.Circles.ProjectScope;

namespace Hyperspace.Tests.Learning;

/// <summary>Controls act on what Ada's agent reads, whichever audience its lessons have.</summary>
public sealed class PlaybookControlTests : VirtualTimeTest
{
    private const string Tool = "look_up";

    private readonly PlaybookModel _model = new();
    private TestPeer _ada = null!;
    private TestPeer _bob = null!;

    public static TheoryData<int> MoreSeeds => [.. Enumerable.Range(3, 10)];

    private string Circle => $"team{_model.Circle}";

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _ada = await Network.StartAsync("ada");
        _bob = await Network.StartAsync("bob");
    }

    [ThoroughTheory]
    [Nightly]
    [MemberData(nameof(MoreSeeds))]
    public Task Routes_follow_the_controls_for_more_seeds(int seed) => Every_route_delivers_what_the_controls_allow_after_any_sequence(seed);

    [ThoroughTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Every_route_delivers_what_the_controls_allow_after_any_sequence(int seed)
    {
        var random = new Random(seed);
        var history = new List<string>();
        for (var step = 0; step < 60; step++)
        {
            var peer = _model.Circle > 0 && random.Next(2) == 0 ? _bob : _ada;
            history.Add($"{peer}: {await ActAsync(peer, random)}");
            await Network.PassAsync(TimeSpan.FromSeconds(8));
            _model.Remember(Network.Time.GetUtcNow());
            await AssertRoutesAsync(string.Join('\n', history));
            await Network.PassAsync(TimeSpan.FromSeconds(1));
        }

        Assert.DoesNotContain(_model.Lessons, lesson => lesson.Circle == 0 && (_bob.Wiretap.HasReceived(lesson.Id) || _bob.Wiretap.HasReceived(lesson.Text)));
    }

    [ThoroughFact]
    public async Task Private_lessons_are_suspended_by_the_circles_runs_and_reach_it_only_when_they_are_published()
    {
        var desk = new TriageDesk();
        await desk.WorkAsync(_ada, 140);
        await desk.LearnAsync(_ada);
        await Network.CreateCircleAsync([_ada, _bob]);
        desk.IsConfusedByLessons = true;
        for (var round = 0; round < 20 && (await GetStatusAsync(_ada)).Verdict == "unknown"; round++)
        {
            await desk.WorkAsync(_ada, 20, topic: "cards");
        }

        Assert.True(await GetStatusAsync(_ada) is { Verdict: "harm", Active: 0 });
        Assert.All(await desk.WorkAsync(_ada, 10), run => Assert.Empty(run.Exposure.Lessons));
        Assert.Equal(3, (await _ada.CallAsPersonAsync(new PlaybookResume(TaskType))).Active);
        Assert.False(_bob.Wiretap.HasReceived("Route to"));

        var lessons = (await _ada.CallAsync(new PlaybookShow(TaskType))).Lessons;
        await _ada.CallAsync(new LessonsPublish(lessons[0], TestNetwork.CircleName));
        await _ada.CallAsPersonAsync(new LessonsPublish(lessons[1], TestNetwork.CircleName));
        await Network.PollAsync(() => GetStatusAsync(_bob), status => status.Active == 2);
        Assert.Equal(3, (await GetStatusAsync(_ada)).Active);
    }

    [Fact]
    public async Task Every_route_delivers_nine_lessons_and_a_takedown_without_a_circle_names_the_copies()
    {
        for (var i = 0; i < 9; i++)
        {
            await LearnAsync(_ada, isApproved: true);
        }

        await AssertRoutesAsync("nine lessons");
        await _ada.CallAsPersonAsync(new PlaybookCopy(TaskType, "production"));
        var copy = (await _ada.CallAsync(new LessonsList("production"))).Lessons.Single(lesson => lesson.Text == _model.Lessons[0].Text);

        var result = await _ada.CallAsync(new LessonsReview([_model.Lessons[0].Id[..8]], "takedown"));

        Assert.Matches($"production.*{copy.Id}", Assert.Single(result.Warnings!));
        Assert.Equal(8, (await GetStatusAsync(_ada)).Active);
    }

    [ThoroughFact]
    public async Task Freeze_admits_no_approved_or_edited_later_lesson_and_none_of_a_circle_that_is_joined_later()
    {
        await _bob.CallAsync(new CircleCreate(TestNetwork.CircleName));
        await _bob.CallAsync(new LessonsAdd("Greet the customer.", TaskType));
        var kept = await _ada.CallAsync(new LessonsAdd("Be brief.", TaskType));
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await _ada.CallAsync(new PlaybookFreeze(TaskType));
        await Network.PassAsync(TimeSpan.FromSeconds(1));

        var corrected = await _ada.CallAsync(new LessonsAdd("Be very brief.", Replaces: kept.Id));
        await _ada.CallAsync(new LessonsAdd("Be very polite.", Replaces: (await _ada.CallAsync(new LessonsAdd("Be polite.", TaskType))).Id));
        await LearnAsync(_ada, isApproved: false);
        var approval = await _ada.CallAsPersonAsync(new LessonsReview([_model.Lessons[0].Id], "approve"));
        await _ada.JoinAsync(_bob);

        Assert.Contains("frozen", Assert.Single(approval.Warnings!));
        Assert.Equal([corrected.Id], (await _ada.CallAsync(new PlaybookShow(TaskType))).Lessons);
        Assert.Equal(4, (await _ada.CallAsPersonAsync(new PlaybookResume(TaskType))).Active);
    }

    [Fact]
    public async Task Rollback_returns_to_a_lesson_that_the_reflector_has_replaced()
    {
        var old = await DeriveAsync(new(Tool, "Pass the ID."));
        var before = Network.Time.GetUtcNow().AddSeconds(1);
        await Network.PassAsync(TimeSpan.FromSeconds(2));
        var replacement = await DeriveAsync(new(Tool, "Pass the name.", old.Id));
        Assert.Equal([replacement.Id], (await _ada.CallAsync(new PlaybookShow(TaskType, [Tool]))).Lessons);

        await _ada.CallAsync(new PlaybookFreeze(TaskType, before));

        Assert.Equal([old.Id], (await _ada.CallAsync(new PlaybookShow(TaskType, [Tool]))).Lessons);

        Task<LessonInfo> DeriveAsync(DerivedLesson lesson) =>
            _ada.AskAsync<ActorKeys.Learning, LessonInfo>(
                new PlaybookMessages.Derive(new(TaskType, Audience.Private, null), "reflections", lesson, new('a', 64), ProjectScope.Unrestricted)
            );
    }

    [ThoroughFact]
    public async Task Freeze_in_one_circle_spares_another_circle_even_after_leaving()
    {
        await _ada.CallAsync(new CircleCreate("production"));
        await _ada.CallAsync(new CircleCreate("staging"));
        await _ada.CallAsync(new CircleSetDefault("staging"));
        await LearnAsync(_ada, isApproved: true);
        await _ada.CallAsync(new PlaybookFreeze(TaskType));
        await _ada.CallAsync(new CircleSetDefault("production"));
        await LearnAsync(_ada, isApproved: true);
        Assert.True(await GetStatusAsync(_ada) is { Active: 1, FrozenAt: null });

        await _ada.CallAsync(new CircleLeave("staging"));
        await _ada.RestartAsync();

        Assert.True(await GetStatusAsync(_ada) is { Active: 1, FrozenAt: null });
    }

    private static async Task<PlaybookStatus> GetStatusAsync(TestPeer peer) => Assert.Single((await peer.CallAsync(new PlaybookList(TaskType))).Playbooks);

    private async Task<string> ActAsync(TestPeer peer, Random random)
    {
        var known = _model.Visible.Where(lesson => peer == _ada || lesson.Circle == _model.Circle).ToList();
        switch (random.Next(16))
        {
            case 0 when Pick(known.FindAll(lesson => lesson is { IsApproved: false, IsDown: false })) is { } candidate:
                candidate.IsApproved = true;
                return await ReviewAsync(peer, candidate, "approve");
            case 1 or 2 when Pick(known.FindAll(lesson => !lesson.IsDown || lesson.IsAdas)) is { } lesson:
                lesson.IsDown = !lesson.IsDown;
                return await ReviewAsync(peer, lesson, lesson.IsDown ? "takedown" : "restore");
            case 3 or 4 when known.Exists(lesson => lesson is { IsAboutTool: false, IsDown: false }):
                var past = random.Next(2) == 0 ? Pick(_model.Past) : null;
                await peer.CallAsPersonAsync(new PlaybookFreeze(TaskType, past?.At));
                _model.Freeze(past, byAda: peer == _ada);
                return $"freeze {past?.At:T}";
            case 5 or 6:
                await peer.CallAsPersonAsync(new PlaybookResume(TaskType));
                _model.Resume(byAda: peer == _ada);
                return "resume";
            case 7 when !_model.IsSuspended:
                return await HarmAsync(peer);
            case 8 or 9:
                return await ChangeCircleAsync(isCreator: random.Next(2) == 0);
            case 10:
                await (random.Next(2) == 0 ? _ada.KillAsync() : _ada.StopAsync());
                await _ada.StartAsync();
                await _ada.ConnectAsync(_bob);
                return "restart";
            case 11 or 12:
                return await WriteAsync(peer, isAboutTool: random.Next(2) == 0);
            default:
                return await LearnAsync(peer, isApproved: random.Next(3) > 0);
        }

        T? Pick<T>(List<T> items) => items.ElementAtOrDefault(random.Next(items.Count));
    }

    private static async Task<string> ReviewAsync(TestPeer peer, PlaybookModel.Lesson lesson, string decision)
    {
        await peer.CallAsPersonAsync(new LessonsReview([lesson.Id], decision));
        return $"{decision} {lesson.Text}";
    }

    private async Task<string> LearnAsync(TestPeer peer, bool isApproved)
    {
        var topic = new ReflectionTopic(TaskType, peer.Get<IPeerDirectory>().DefaultAudience, Project: null);
        var saved = await peer.AskAsync<ActorKeys.Learning, LessonInfo>(new PlaybookMessages.Propose(topic, $"Route to queue {_model.Lessons.Count}.", [], []));
        _model.Lessons.Add(new(saved.Id, saved.Text, _model.Circle, peer == _ada) { IsFromFeedback = true, IsApproved = isApproved });
        return $"learn {(isApproved ? await ReviewAsync(peer, _model.Lessons[^1], "approve") : saved.Text)}";
    }

    private async Task<string> WriteAsync(TestPeer peer, bool isAboutTool)
    {
        var add = new LessonsAdd($"Mind queue {_model.Lessons.Count}.", TaskType);
        var saved = await peer.CallAsync(isAboutTool ? add with { TaskType = "billing", Before = [new(Tool: Tool)] } : add);
        _model.Lessons.Add(new(saved.Id, saved.Text, _model.Circle, peer == _ada) { IsAboutTool = isAboutTool, IsApproved = true });
        return $"write {saved.TaskType} {saved.Text}";
    }

    private async Task<string> HarmAsync(TestPeer peer)
    {
        for (var i = 0; i < 50; i++)
        {
            var id = Guid.NewGuid().ToString();
            await peer.CallAsync(new AgentStep(TaskType, Task: id, Run: new([], "general", id, new([], HeldOut: i % 2 == 0, Share: 0.5))));
            await peer.CallAsync(new LearningFeedback(id, ToJson(i % 2 == 0), By: "reviewer"));
        }

        _model.Suspend();
        return "harm";
    }

    private async Task<string> ChangeCircleAsync(bool isCreator)
    {
        if (_model.Circle > 0)
        {
            await _ada.CallAsync(new CircleLeave(Circle));
            await Network.PassAsync(TimeSpan.FromSeconds(5));
            await _bob.CallAsync(new CircleLeave(Circle));

            // A new teammate, who brings no controls from this circle.
            Assert.DoesNotContain(_model.Lessons, lesson => lesson.Circle != _model.Circle && _bob.Wiretap.HasReceived(lesson.Id));
            await _bob.StopAsync();
            _bob = await Network.StartAsync($"bob{Network.Peers.Count}");
            _model.Circle = 0;
            return "leave";
        }

        _model.Circle = Network.Peers.Count;
        TestPeer[] members = isCreator ? [_ada, _bob] : [_bob, _ada];
        await Network.CreateCircleAsync(members, Circle);
        await members[0].CallAsPersonAsync(new CirclePromote(Circle, members[1].Id));

        // After leaving a circle, the next one is not the default by itself.
        await _ada.CallAsync(new CircleSetDefault(Circle));
        return isCreator ? "create" : "join";
    }

    private async Task AssertRoutesAsync(string history)
    {
        var all = _model.Delivered.ToList();
        var own = all.FindAll(lesson => !lesson.IsAboutTool);
        var shown = await _ada.CallAsync(new PlaybookShow(TaskType, [Tool]));
        var step = await _ada.CallAsync(new AgentStep(TaskType, Tools: [Tool], Task: $"Question {history.Length}"));
        var context = await _ada.CallAsync(new LearningContext(TaskType, ToJson($"Question {history.Length}")));
        var recalled = await _ada.CallAsync(new LearningRecall("Mind the route to a queue", TaskType, Kinds: ["lesson"]));
        var status = await GetStatusAsync(_ada);
        var isHeldOut = step.Exposure!.HeldOut;

        Check("playbook.show", all, shown.Lessons);
        Check("agent.step", all.Where(lesson => !isHeldOut || !lesson.IsFromFeedback), step.Exposure.Lessons);
        Check("learning.context", own.Where(lesson => !isHeldOut || !lesson.IsFromFeedback), context.Bullets.Select(lesson => lesson.Id));
        Check("lessons.list", own, (await _ada.CallAsync(new LessonsList(TaskType, Status: "active", Limit: 100))).Lessons.Select(lesson => lesson.Id));
        Check("learning.recall", all, shown.Lessons.Union(recalled.Select(item => item.Id)));
        Assert.True(isHeldOut || step.Instructions == shown.Instructions, history);
        Assert.True(
            (own.Count, _model.IsFrozen, _model.IsSuspended) == (status.Active, status.FrozenAt is not null, status.Verdict == "harm"),
            $"{status}\n{history}"
        );

        void Check(string route, IEnumerable<PlaybookModel.Lesson> expected, IEnumerable<string> ids)
        {
            var wrong = _model.Lessons.FindAll(lesson => expected.Contains(lesson) != ids.Contains(lesson.Id));
            Assert.True(wrong.Count == 0, $"{route} is wrong about {string.Join(", ", wrong)} after:\n{history}");
        }
    }
}
