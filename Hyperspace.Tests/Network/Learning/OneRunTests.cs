using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;
using Audience = Hyperspace.Contracts.Circles.Audience;
using Wire = Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning;

/// <summary>However Ada records a run, it has one ID, one verdict and one lifetime, at her peer and at her teammate Bob's.</summary>
public sealed class OneRunTests : VirtualTimeTest
{
    private const string Marker = "zebrafinch";
    private const string Question = $"Where does the {Marker} invoice go?";

    private TestPeer _ada = null!;
    private TestPeer _bob = null!;

    public static TheoryData<string> Ways => ["middleware", "private", TestNetwork.CircleName, "public"];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        var peers = await Network.StartCircleAsync(2);
        _ada = peers[0];
        _bob = peers[1];
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task Rejected_run_has_that_verdict_everywhere_and_is_no_example(string way)
    {
        var id = await RecordAsync(way);
        Assert.Equal(way == "middleware" ? [] : [id], await ListExamplesAsync(_ada));

        Assert.Equal("recorded", (await _ada.CallAsync(Rate(id, false))).Status);

        Assert.Empty(await ListExamplesAsync(_ada));
        await Network.PollAsync(() => ListExamplesAsync(_bob), examples => examples.Count == 0);
        await _ada.RestartAsync();
        foreach (var request in (RunsList[])[new(), new(TaskType), new(Id: id), new(Verdict: "failed")])
        {
            var run = Assert.Single(await _ada.CallAsync(request));
            Assert.Equal((id, "failed", 0), (run.RunId, run.Verdict, run.Reward));
        }

        Assert.Empty(await ListExamplesAsync(_ada));
        await _ada.CallAsync(Rate(id, true));
        Assert.Equal(way == "middleware" ? [] : [id], await ListExamplesAsync(_ada));

        // The run could return between the context and the search of ListExamplesAsync, so wait for it first.
        var shared = way is "middleware" or "private" ? 0 : 1;
        await Network.PollAsync(() => _bob.CallAsync(new LearningContext(TaskType, ToJson(Question))), context => context.Exemplars.Count == shared);
        Assert.Equal(shared, (await ListExamplesAsync(_bob)).Count);
    }

    [Fact]
    public async Task Teammate_rejects_a_shared_run_by_the_same_id_and_an_end_user_cannot()
    {
        var id = await RecordAsync(TestNetwork.CircleName);
        await _ada.CallAsync(Rate(id, false) with { By = "user" });
        Assert.Equal([id], await ListExamplesAsync(_ada));

        await _bob.CallAsync(Rate(Assert.Single(await _bob.CallAsync(new RunsList())).RunId!, false));

        await Network.PollAsync(() => _bob.CallAsync(new RunsList()), runs => runs is [{ Verdict: "failed" }]);
        await Network.PollAsync(() => _ada.CallAsync(new RunsList()), runs => runs is [{ Verdict: "failed" }]);
    }

    [Fact]
    public async Task Teammates_rejection_holds_at_his_peer_while_the_author_is_offline()
    {
        var id = await RecordAsync(TestNetwork.CircleName);
        await _ada.StopAsync();

        await _bob.CallAsync(Rate(id, false));

        Assert.Empty(await ListExamplesAsync(_bob));
        Assert.Empty(await _bob.CallAsync(new RunsList(TaskType, Input: ToJson(Question))));
        Assert.Equal("failed", Assert.Single(await _bob.CallAsync(new RunsList(Verdict: "failed"))).Verdict);
    }

    [Fact]
    public async Task Run_that_was_taken_down_is_no_example_at_its_author()
    {
        var id = await RecordAsync(TestNetwork.CircleName);
        Assert.Equal([id], await ListExamplesAsync(_ada));

        await _ada.CallAsPersonAsync(new LessonsReview([id], "takedown"));

        Assert.Empty(await ListExamplesAsync(_ada));
    }

    [Fact]
    public async Task Retraction_that_the_disk_refuses_is_reported_and_follows_a_crash()
    {
        var id = await RecordAsync(TestNetwork.CircleName);
        _ada.Disk.Fail(file: RecordStore.FileName);

        Assert.Contains("still have a copy", (await Assert.ThrowsAsync<CommandException>(() => _ada.CallAsync(new RunsErase(Id: id)))).Message);

        await _ada.KillAsync();
        _ada.Disk.Repair();
        await _ada.StartAsync();
        await Network.PollAsync(() => _bob.CallAsync(new RunsList()), runs => runs.Count == 0);
        Assert.Empty(await _ada.CallAsync(new RunsList()));
    }

    [ThoroughTheory]
    [MemberData(nameof(Ways))]
    public async Task Erasing_the_user_deletes_the_run_and_its_copies(string way)
    {
        await RecordAsync(way);

        Assert.Equal(1, (await _ada.CallAsync(new RunsErase("ann"))).Runs);

        await AssertGoneAsync();
    }

    [ThoroughTheory]
    [MemberData(nameof(Ways))]
    public async Task Run_and_its_copies_expire_together(string way)
    {
        await RecordAsync(way);
        await SkipAsync(RunLogLimits.RunLifetime - TimeSpan.FromDays(1));
        Assert.Single(await _ada.CallAsync(new RunsList()));

        await SkipAsync(TimeSpan.FromDays(1));

        await AssertGoneAsync();
    }

    [Fact]
    public async Task Text_and_id_of_a_middleware_run_reach_no_signed_record_and_no_agent()
    {
        _ada.Set("--share", "public");
        await _ada.RestartAsync();
        AgentCall[] calls = [new("look_up", $$"""{"note":"{{Question}}"}""", $"No {Marker} found", Ok: false), new("look_up", "{}", Marker)];
        var id = (await _ada.CallAsync(new AgentStep(TaskType, Task: Question, Run: new(calls, Marker)))).RunId!;
        await _ada.CallAsync(Rate(id, true) with { Correction = Marker });
        await _bob.CallAsync(Rate(id, true) with { Correction = Marker, Rater = "bob" });
        await _ada.CallAsync(new LessonsAdd("Look up the invoice first.", TaskType: TaskType, TrajectoryId: id));
        await Network.PassAsync(TimeSpan.FromMinutes(2));

        Assert.Equal(2, (await _ada.CallAsync(new RunsList(Id: id)))[0].Feedback!.Count);
        Assert.DoesNotMatch($"{Marker}|{id}", ReadRecords(_ada) + ReadRecords(_bob));
        Assert.False(_bob.Wiretap.HasReceived(Marker));
        var token = await _ada.CallAsPersonAsync(new TokenCreate("app", Audience: TestNetwork.CircleName, TaskTypes: [TaskType]));
        using var agent = new ApiClient(_ada.CreateHttpClient(), _ada.Api.Address.Url, token.Secret);
        foreach (var request in (RunsList[])[new(), new(Id: id), new(Id: RunKeys.GetLocator(id)), new(TaskType, Input: ToJson(Question))])
        {
            Assert.Empty(await Network.RunAsync(agent.CallAsync(request)));
        }

        // The control: the same searches find a run that is meant to be shared.
        await RecordAsync(TestNetwork.CircleName);
        Assert.Contains(Marker, ReadRecords(_bob));
        Assert.Null(Assert.Single(await Network.RunAsync(agent.CallAsync(new RunsList()))).Feedback);
        await RecordAsync("public");
        Assert.True(_bob.Wiretap.HasReceived(Marker));
    }

    [Fact]
    public async Task Error_in_two_tasks_teaches_across_a_restart_and_is_reflected_on_once()
    {
        await FailAsync("Refund the kettle", "ann");
        await _ada.RestartAsync();
        await FailAsync("My lamp is broken", "ben");

        await Network.PollAsync(() => _bob.CallAsync(new AgentStep(TaskType, Tools: ["refund"])), step => step.Instructions.Contains("no open return"));
        await _ada.RestartAsync();
        var begin = new LearningBeginReflection(TaskType: TaskType, Model: "m");
        await _ada.CallAsync(new LearningEndReflection((await _ada.CallAsync(begin)).Id!, """{"lessons":[]}"""));
        await _ada.RestartAsync();
        Assert.Null((await _ada.CallAsync(begin)).Id);

        Task FailAsync(string task, string user) =>
            _ada.CallAsync(
                new AgentStep(TaskType, Model: "m", Task: task, User: user, Run: new([new("refund", "{}", "The order has no open return", Ok: false)], ""))
            );
    }

    [Fact]
    public async Task Attempts_follow_the_verdicts_and_exclude_repairs()
    {
        var first = await RecordAsync("private");
        await _ada.CallAsync(Rate(first, false));
        await _ada.CallAsync(Record("private") with { Repairs = first });
        await Assert.ThrowsAsync<CommandException>(() => _ada.CallAsync(Record("private") with { Repairs = first, Input = ToJson("Another task") }));
        await _ada.RestartAsync();

        var second = (await _ada.CallAsync(new RunsList(Id: await RecordAsync("private"))))[0];

        Assert.Equal((2, 1), (second.Tries, second.Successes));
        Assert.Equal(0.5, Assert.Single(await _ada.CallAsync(new SelfImprovingCurriculum(TaskType))).SuccessRate);
    }

    [Fact]
    public async Task Private_signed_run_of_an_earlier_version_moves_into_the_store()
    {
        var run = new Wire.Trajectory
        {
            TaskType = TaskType,
            Input = Question,
            Reward = 0.95,
            RecordedMs = 1,
        };
        var signed = _ada.Get<RecordExchange>().Sign(EnvelopeTypes.Trajectory, run.ToByteArray(), Audience.Private);
        await _ada.Get<RecordExchange>().PublishAsync(signed);
        await SkipAsync(TimeSpan.FromDays(1));

        Assert.Equal([signed.Id], await ListExamplesAsync(_ada));
        Assert.DoesNotContain(Marker, ReadRecords(_ada));
        await _ada.CallAsync(Rate(signed.Id, false));
        Assert.Empty(await ListExamplesAsync(_ada));
    }

    [Fact]
    public async Task Shared_run_returns_from_its_copy_after_the_store_is_lost()
    {
        var id = await RecordAsync(TestNetwork.CircleName);
        await _ada.StopAsync();
        Array.ForEach(Directory.GetFiles(_ada.DataDirectory, $"{RunFile.FileName}*"), File.Delete);
        await _ada.StartAsync();

        Assert.Equal(1, (await _ada.CallAsync(new RunsErase(Id: id))).Runs);

        await AssertGoneAsync();
    }

    private static SelfImprovingRecordTrajectory Record(string audience) =>
        new(TaskType, [new("look_up")], 0.95, ToJson(Question), ToJson("billing"), Audience: audience, User: "ann");

    private static LearningFeedback Rate(string id, bool isAccepted) => new(id, ToJson(isAccepted), By: "reviewer", Rater: "rita");

    private static string ReadRecords(TestPeer peer)
    {
        var types = typeof(EnvelopeTypes).GetFields().Select(field => field.GetValue(null)).OfType<string>();
        var store = peer.Get<RecordStore>();
        return string.Concat(store.List([.. types]).Select(row => Encoding.Latin1.GetString((store.Find(row.Id)?.Bytes ?? default).Span)));
    }

    /// <summary>Returns the examples of a context, and checks that a search agrees with it.</summary>
    private static async Task<List<string>> ListExamplesAsync(TestPeer peer)
    {
        var examples = (await peer.CallAsync(new LearningContext(TaskType, ToJson(Question)))).Exemplars;
        Assert.True(examples.Count > 0 || !(await peer.CallAsync("learning.recall", new { query = Question })).ToJsonString().Contains(Marker));
        return [.. examples.Select(run => run.RunId!)];
    }

    /// <summary>Records a run, and waits until Bob has it if it is shared.</summary>
    private async Task<string> RecordAsync(string way)
    {
        if (way == "middleware")
        {
            return (await _ada.CallAsync(new AgentStep(TaskType, Task: Question, User: "ann", Run: new([], "billing")))).RunId!;
        }

        await _bob.CallAsync(new LearningFollow(TaskType));
        await Network.PassAsync(TimeSpan.FromSeconds(3));
        var id = (await _ada.CallAsync(Record(way))).TrajectoryId;
        await Network.PollAsync(() => _bob.CallAsync(new LearningContext(TaskType)), found => way == "private" || found.Exemplars.Any(run => run.RunId == id));
        return id;
    }

    private async Task SkipAsync(TimeSpan time)
    {
        foreach (var peer in Network.Peers)
        {
            peer.Clock.Skip(time);
            await peer.RestartAsync();
        }

        await Network.PassAsync(TimeSpan.FromMinutes(2));
    }

    private async Task AssertGoneAsync()
    {
        foreach (var peer in Network.Peers)
        {
            await Network.PollAsync(() => peer.CallAsync(new RunsList()), runs => runs.Count == 0);
            Assert.Empty(await ListExamplesAsync(peer));
            Assert.DoesNotContain(Marker, ReadRecords(peer));
        }
    }
}
