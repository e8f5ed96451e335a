using System.Text.Json;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;
using LessonInfo = Hyperspace.Contracts.SelfImproving.LessonInfo;

namespace Hyperspace.Tests.Learning;

/// <summary>The holdout of a playbook with one lesson, at a peer that holds out half of its conversations.</summary>
public sealed class ProofTests : VirtualTimeTest
{
    private TestPeer _ada = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _ada = await Network.StartAsync("ada", options => options with { Learning = options.Learning with { HoldoutPercent = 50 } });
        await Network.CreateCircleAsync([_ada]);
        var topic = new ReflectionTopic(TaskType, _ada.Get<IPeerDirectory>().DefaultAudience, Project: null);
        var lesson = await _ada.AskAsync<ActorKeys.Learning, LessonInfo>(new PlaybookMessages.Propose(topic, "Route fees to billing.", [], []));
        await _ada.CallAsPersonAsync(new LessonsReview([lesson.Id], "approve"));
    }

    [Fact]
    public async Task First_trials_are_never_held_out_and_a_restart_grants_no_more()
    {
        var trials = await RunAsync(RunLogLimits.TrialConversations, i => new(Task: $"Trial {i}"));
        var later = await RunAsync(1, _ => new(Task: "Later"));
        await _ada.RestartAsync();
        later.AddRange(await RunAsync(1, _ => new(Task: "After the restart")));

        Assert.All(trials, run => Assert.True(run.Exposure is { Lessons.Count: 1, Share: 0 }));
        Assert.All(later, run => Assert.Equal(0.5, run.Exposure!.Share));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Conversation_across_midnight_keeps_its_group_and_counts_once(bool isNamed)
    {
        await RunAsync(RunLogLimits.TrialConversations, i => new(Task: $"Trial {i}"));
        var evening = await RunAsync(24, i => Say(i, ""));
        await _ada.StopAsync();
        await Network.PassAsync(TimeSpan.FromDays(1));
        await _ada.StartAsync();
        var morning = await RunAsync(24, i => Say(i, "\nAre you still there?"));
        await RateAsync([.. evening, .. morning], "user", with: 1, without: 1);

        var status = await GetStatusAsync(_ada);
        Assert.Equal(GetGroups(evening), GetGroups(morning));
        Assert.Equal(24, status.With.Rated + status.Without.Rated);
        Assert.Equal(isNamed, GetGroups(evening).SequenceEqual(GetGroups(await RunAsync(24, i => Say(i, "")))));

        AgentStep Say(int i, string more) => new(Task: $"Hello {i}{more}", Conversation: $"chat-{i}", Opening: isNamed ? null : more.Length == 0);

        static List<bool> GetGroups(List<EndedRun> runs) => runs.ConvertAll(run => run.Exposure!.HeldOut);
    }

    [Theory]
    [InlineData("user")]
    [InlineData("reviewer")]
    public async Task Crashed_run_counts_as_a_failure_until_it_is_rated_or_goes_on(string by)
    {
        var labels = JsonElement.Parse("""{"enum":["payments"]}""");
        var valid = await RecordAsync(new([], "payments", Structured: new(labels, "\"payments\"")));
        await RateAsync([await RecordAsync(new([], "payments"))], by, with: 1, without: 1);
        var renamed = await RecordAsync(new([], "billing", Structured: new(labels, "\"billing\"")));
        var failed = await RecordAsync(new([], Crashed: true));
        await Network.PollAsync(() => GetStatusAsync(_ada), status => status.With is { Rated: 3, Accepted: 1 });

        await RecordAsync(failed with { Answer = "payments", Crashed = false });
        await RateAsync([renamed, valid], by, with: 1, without: 1);

        await Network.PollAsync(() => GetStatusAsync(_ada), status => status.With is { Rated: 3, Accepted: 3 });
        Assert.Equal(["billing", "payments", "payments", "payments"], (await _ada.CallAsync(new RunsList())).Select(run => $"{run.Output}").Order());

        async Task<EndedRun> RecordAsync(EndedRun run)
        {
            run = run with { Id = run.Id ?? Guid.NewGuid().ToString(), Exposure = new([], Share: 0.5) };
            await _ada.CallAsync(new AgentStep(TaskType, Task: "Route the ticket.", Run: run, SystemPrompt: $"Ticket {run.Id}"));
            return run;
        }
    }

    [Fact]
    public async Task Crash_in_a_later_turn_replaces_the_rating_of_its_conversation_until_the_run_goes_on()
    {
        var first = new EndedRun([], "payments", Guid.NewGuid().ToString(), new([], Share: 0.5));
        var second = first with { Id = Guid.NewGuid().ToString() };
        var step = new AgentStep(TaskType, Task: "Route the ticket.", Conversation: "chat");
        await _ada.CallAsync(step with { Run = first });
        await RateAsync([first], "user", with: 1, without: 1);

        await _ada.CallAsync(step with { Run = second with { Answer = null, Crashed = true } });
        await Network.PollAsync(() => GetStatusAsync(_ada), status => status.With is { Rated: 1, Accepted: 0 });

        await _ada.CallAsync(step with { Run = second });
        await RateAsync([second], "user", with: 0, without: 0);
        await Network.PollAsync(() => GetStatusAsync(_ada), status => status.With is { Rated: 1, Accepted: 1 });
    }

    [Theory]
    [InlineData(3, "harm", "100 % of conversations crashed with lessons, 0 % without")]
    [InlineData(2, "unknown", "The ratings support no figure, because crashes count as failures")]
    public async Task Crashes_suspend_without_any_rating_unless_controls_crash_as_often(int finishingEvery, string verdict, string summary)
    {
        foreach (var i in Enumerable.Range(0, 60))
        {
            var run = new EndedRun([], Exposure: new([], HeldOut: i % 3 == 0, Share: 0.33), Crashed: i % finishingEvery != 0);
            await _ada.CallAsync(new AgentStep(TaskType, Task: $"Ticket {i}", Run: run));
        }

        var status = await Network.PollAsync(() => GetStatusAsync(_ada), found => found.Summary.StartsWith(summary, StringComparison.Ordinal));
        Assert.Equal(verdict, status.Verdict);
    }

    [Fact]
    public async Task Lessons_that_look_worse_reach_few_conversations_before_any_verdict()
    {
        foreach (var i in Enumerable.Range(0, 200))
        {
            var run = new EndedRun([], "general", Guid.NewGuid().ToString(), new([], HeldOut: i % 2 == 0, Share: 0.5));
            await _ada.CallAsync(new AgentStep(TaskType, Task: $"Ticket {i}", Run: run));
            await _ada.CallAsync(new LearningFeedback(run.Id!, i / 2 < (run.Exposure!.HeldOut ? 87 : 72), By: "reviewer"));
        }

        await Network.PassAsync(TimeSpan.FromSeconds(10));
        var runs = await RunAsync(100, i => new(Task: $"Question {i}"));

        Assert.InRange(runs.Count(run => run.Exposure!.HeldOut), 75, 100);
        Assert.True(await GetStatusAsync(_ada) is { Verdict: "unknown", Share: 0.9 } status && status.Summary.Contains("look worse"));
    }

    [Fact]
    public async Task Call_that_chooses_its_lessons_is_not_compared()
    {
        var with = await RunAsync(RunLogLimits.TrialConversations + 5, i => new(Task: $"Test {i}", Lessons: true));
        var without = await _ada.CallAsync(new AgentStep(TaskType, Tools: [], Lessons: false));

        Assert.All(with, run => Assert.True(run.Exposure is { Lessons.Count: 1, Share: 0 }));
        Assert.True(without is { Instructions: "", Exposure: null });
    }

    [Fact]
    public async Task Scores_are_compared_by_their_means_for_each_kind_of_rater()
    {
        var runs = await RunAsync(110, i => new(Task: $"Question {i}"));
        await RateAsync(runs, "user", with: 0.7, without: 0.7);
        await RateAsync(runs, "reviewer", with: 0.5, without: 0.4);
        await RateAsync(runs, "user", with: 0.6, without: 0.9);

        Assert.Matches("^50 % with lessons, 40 % without.* 60 % with lessons, 90 % without.*end users", (await GetStatusAsync(_ada)).Summary);
    }

    [Fact]
    public async Task Suspension_outlasts_later_ratings_at_every_member_until_a_person_resumes()
    {
        var runs = await RunAsync(110, i => new(Task: $"Question {i}"));
        var before = Network.Time.GetUtcNow();
        await RateAsync(runs, "user", with: 0, without: 1);
        Assert.Equal("harm", (await GetStatusAsync(_ada)).Verdict);

        await RateAsync(runs, "reviewer", with: 0, without: 0);
        await RateAsync(runs, "user", with: 1, without: 0);
        await Assert.ThrowsAsync<CommandException>(() => _ada.CallAsync(new PlaybookFreeze(TaskType, before)));
        await _ada.RestartAsync();
        Assert.True(await GetStatusAsync(_ada) is { Verdict: "harm", Active: 0 });
        var bob = await Network.StartAsync("bob");
        await bob.JoinAsync(_ada);
        await Network.PollAsync(() => GetStatusAsync(bob), status => status.Verdict == "harm");

        await _ada.CallAsPersonAsync(new PlaybookResume(TaskType));
        await Network.PollAsync(() => GetStatusAsync(bob), status => status.Active == 1);
    }

    private static async Task<PlaybookStatus> GetStatusAsync(TestPeer peer) => Assert.Single((await peer.CallAsync(new PlaybookList(TaskType))).Playbooks);

    private async Task<List<EndedRun>> RunAsync(int count, Func<int, AgentStep> create)
    {
        var runs = new List<EndedRun>();
        foreach (var step in Enumerable.Range(0, count).Select(i => create(i) with { TaskType = TaskType, Tools = [] }))
        {
            runs.Add(new([], "general", Guid.NewGuid().ToString(), (await _ada.CallAsync(step)).Exposure));
            await _ada.CallAsync(step with { Run = runs[^1] });
        }

        return runs;
    }

    private async Task RateAsync(List<EndedRun> runs, string by, double with, double without)
    {
        foreach (var run in runs.Where(run => run.Exposure!.Share > 0))
        {
            await _ada.CallAsync(new LearningFeedback(run.Id!, ToJson(run.Exposure!.HeldOut ? without : with), By: by));
        }
    }
}
