using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Records;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that each way to rate a stranger's answers reaches selection and reputation, and that a later verdict replaces an earlier one.</summary>
public sealed class JudgementTests : VirtualTimeTest
{
    private const string OfTask = "task";
    private const string OfRun = "run";
    private const string OfSession = "session";
    private const string OfPeer = "peer";
    private const string Vote = "vote";
    private const int Answers = 6;

    private static readonly JsonElement Sum = JsonSerializer.SerializeToElement("sum 2+2");

    private readonly Dictionary<string, string> _runsBySession = [];
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;
    private TaskAgent _worker = null!;

    public static TheoryData<string, string, bool> Corrections
    {
        get
        {
            string[] ways = [OfTask, OfRun, OfSession, OfPeer, Vote];
            TheoryData<string, string, bool> rows = [];
            foreach (var (first, second) in ways.SelectMany(first => ways.Select(second => (first, second))))
            {
                rows.Add(first, second, true);
                rows.Add(first, second, false);
            }

            return rows;
        }
    }

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_buyer, _seller, _) = await Network.StartTradeAsync(areStrangers: true);
        _worker = await ServeAsync(_seller);
    }

    public override async Task DisposeAsync()
    {
        await _worker.DisposeAsync();
        await base.DisposeAsync();
    }

    [ThoroughTheory]
    [MemberData(nameof(Corrections))]
    [Nightly]
    public async Task Later_verdict_decides_selection_and_reputation_unless_the_task_itself_was_rated(string first, string second, bool isFirstRight)
    {
        List<(string Session, TaskResult Task)> work = [];
        for (var i = 0; i < Answers; i++)
        {
            var session = await BeginAsync();
            work.Add((session, await RunAsync(session)));
            await RateAsync(first, session, work[i].Task, isFirstRight);
        }

        foreach (var (session, task) in work)
        {
            await RateAsync(second, session, task, !isFirstRight);
        }

        var isOutranked = first == OfTask && second != OfTask;
        var isRight = isOutranked ? isFirstRight : !isFirstRight;
        Assert.Equal(isRight ? (Answers, 0) : (0, Answers), Count());

        var reputation = await GetReputationAsync(_buyer);
        Assert.True(isRight ? reputation > 0.7 : reputation < 0.3, $"The reputation is {reputation}.");

        var rival = await Network.StartAsync("rival");
        await rival.ConnectAsync(_buyer);
        await using var unrated = await ServeAsync(rival);
        var next = await BeginAsync();
        for (var i = 0; i < 10; i++)
        {
            await RunAsync(next);
        }

        Assert.InRange(unrated.Tasks.Count, isRight ? 0 : 7, isRight ? 3 : 10);
    }

    [Fact]
    public async Task Verdict_of_a_run_covers_all_its_tasks_once_and_none_of_another_run()
    {
        const int Tasks = RecordLimits.MaxOccasions + 16;
        var session = await BeginAsync();
        var first = await RecordAsync(Tasks, reward: 1);
        await RecordAsync(2, reward: 1);
        await RunAsync(session);
        Assert.Equal((Tasks + 2, 0), Count());

        await _buyer.RestartAsync();
        await _buyer.CallAsync(Review(first, false));
        await _buyer.CallAsync(Review(first, false));
        Assert.Equal((2, Tasks), Count());

        await _buyer.CallAsync(Review(first, true) with { Rater = "a second opinion" });
        Assert.Equal((2, 0), Count());

        await _buyer.CallAsync(Review(first, true));
        Assert.Equal((Tasks + 2, 0), Count());

        async Task<string> RecordAsync(int tasks, double reward)
        {
            for (var i = 0; i < tasks; i++)
            {
                await RunAsync(session);
            }

            var run = await _buyer.CallAsync(new SelfImprovingRecordTrajectory("math", [new("think")], reward, SessionId: session));
            await Network.PassAsync(TimeSpan.FromSeconds(1));
            return run.TrajectoryId;
        }
    }

    [Fact]
    public async Task Task_and_the_run_that_records_it_correct_each_other()
    {
        var task = await _buyer.CallAsync(new RecursiveRun(Sum, "sum", Budget: new(1), Audience: "public", Reward: 1));
        var run = (await Network.PollAsync(() => _buyer.CallAsync(new RunsList()), runs => runs.Count == 1))[0].RunId!;

        await _buyer.CallAsync(new LearningFeedback(run, JsonSerializer.SerializeToElement(false), By: "user"));
        Assert.Equal((0, 1), Count());
        Assert.Equal(1 / 3.0, await GetReputationAsync(_buyer), tolerance: 0.01);

        await _buyer.CallAsync(new RecursiveRate(task.TaskId, 1));
        Assert.Equal("accepted", (await _buyer.CallAsync(new RunsList()))[0].Verdict);
        Assert.Equal((1, 0), Count());

        // A reviewer overrules end users, whichever ID they rated.
        await _buyer.CallAsync(Review(run, false));
        await _buyer.CallAsync(new RecursiveRate(task.TaskId, 1));
        Assert.Equal((0, 1), Count());
    }

    [Fact]
    public async Task Teammates_review_corrects_a_tool_in_both_directions_at_both_members()
    {
        var teammate = await Network.StartNeighborAsync("teammate");
        await Network.CreateCircleAsync([_buyer, teammate]);
        var tool = $"{_seller.Id}/count";
        await _buyer.DiscoverAsync(tool);
        var session = await _buyer.BeginAsync(_seller);
        for (var i = 0; i < Answers; i++)
        {
            Assert.True((await session.InvokeAsync()).Ok);
        }

        var steps = Enumerable.Repeat(new RunStep(tool), Answers).ToList();
        var run = (await _buyer.CallAsync(new SelfImprovingRecordTrajectory("math", steps, 1, Sum, Sum, session.Id))).TrajectoryId;
        var accepted = await GetReputationAsync(_buyer);

        foreach (var isRight in (bool[])[false, true, false, true])
        {
            await teammate.CallAsync(Review(run, isRight));
            await Network.PassAsync(TimeSpan.FromSeconds(10));

            Assert.Equal(isRight ? accepted : 1 - accepted, await GetReputationAsync(_buyer), tolerance: 0.01);
            Assert.Equal(isRight, await GetReputationAsync(teammate) > 0.5);
        }

        var vote = await _buyer.CallAsync(new MatrixFeedback(1, tool, "sum"));
        Assert.Equal(Answers + 1, (int)vote.Outcomes);
    }

    [Fact]
    public async Task Call_that_its_session_and_its_run_both_judge_counts_once()
    {
        var tool = $"{_seller.Id}/count";
        await _buyer.DiscoverAsync(tool);
        var good = await _buyer.BeginAsync(_seller);
        var bad = await _buyer.BeginAsync(_seller);
        await good.InvokeAsync();
        await good.InvokeAsync();
        await bad.InvokeAsync();
        await _buyer.CallAsync(new ReputationRate(-1, SessionId: bad.Id));
        var rated = await GetReputationAsync(_buyer);

        await _buyer.CallAsync(new SelfImprovingRecordTrajectory("math", [new(tool)], 0, SessionId: bad.Id));

        Assert.Equal(rated, await GetReputationAsync(_buyer), tolerance: 0.01);
    }

    [Fact]
    public async Task Tenants_votes_count_once_and_change_no_other_callers_rating()
    {
        var session = await BeginAsync();
        await RateAsync(OfRun, session, await RunAsync(session), isRight: true);
        var token = await _buyer.CallAsPersonAsync(new TokenCreate("app", TaskTypes: ["other"]));
        using var tenant = new ApiClient(_buyer.CreateHttpClient(), _buyer.Api.Address.Url, token.Secret);

        for (var i = 0; i < 3; i++)
        {
            await Network.RunAsync(tenant.CallAsync(new MatrixFeedback(-1, $"{_seller.Id}/task.sum", "sum")));
        }

        Assert.Equal((1, 1), Count());
    }

    [Fact]
    public async Task Verdict_that_the_disk_refuses_is_reported_and_follows_a_crash()
    {
        var session = await BeginAsync();
        await RateAsync(OfRun, session, await RunAsync(session), isRight: true);
        _buyer.Disk.Fail(file: RecordStore.FileName);

        Assert.Equal("JOURNAL_FAILED", await _buyer.CallAsync(Review(_runsBySession[session], false)).ErrorCodeAsync());

        await _buyer.KillAsync();
        _buyer.Disk.Repair();
        await _buyer.StartAsync();
        await Network.UntilAsync(() => Count() == (0, 1));
    }

    private static LearningFeedback Review(string run, bool isRight) => new(run, JsonSerializer.SerializeToElement(isRight), By: "reviewer");

    private async Task<double> GetReputationAsync(TestPeer asking) => (await asking.CallAsync(new ReputationGet(_seller.Id))).Reputation;

    private (int Right, int Wrong) Count()
    {
        var histories = _buyer.Get<OutcomeLog>().Find(OutcomeKind.Worker, $"{_seller.Id}/task.sum");
        return (histories.Sum(history => history.Count(OutcomeResult.Succeeded)), histories.Sum(history => history.Count(OutcomeResult.Failed)));
    }

    private async Task<string> BeginAsync() => (await _buyer.CallAsync(new StateBegin(1))).Id;

    private async Task<TaskResult> RunAsync(string session)
    {
        var task = await _buyer.CallAsync(new RecursiveRun(Sum, "sum", SessionId: session, Audience: "public"));
        Assert.Null(task.Error);
        return task;
    }

    private async Task RateAsync(string way, string session, TaskResult task, bool isRight)
    {
        var score = isRight ? 1 : 0;
        var rating = isRight ? 1 : -1;
        if (way == OfRun && !_runsBySession.ContainsKey(session))
        {
            var run = await _buyer.CallAsync(new SelfImprovingRecordTrajectory("math", [new("think")], score, SessionId: session));
            _runsBySession[session] = run.TrajectoryId;
            return;
        }

        await (
            way switch
            {
                OfTask => (Task)_buyer.CallAsync(new RecursiveRate(task.TaskId, score)),
                OfRun => _buyer.CallAsync(Review(_runsBySession[session], isRight)),
                OfSession => _buyer.CallAsync(new ReputationRate(rating, SessionId: session)),
                OfPeer => _buyer.CallAsync(new ReputationRate(rating, _seller.Id)),
                _ => _buyer.CallAsync(new MatrixFeedback(rating, task.Steps[0].Worker, "sum")),
            }
        );
    }

    private async Task<TaskAgent> ServeAsync(TestPeer peer)
    {
        var agent = await TaskAgent.ServeAsync(peer, "sum", (_, _) => Task.FromResult<JsonNode?>(4), 0.001);
        await _buyer.DiscoverAsync($"{peer.Id}/task.sum");
        return agent;
    }
}
