using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which of Ada's accepted runs become examples, for her own agents and for those of her teammate Bob, at default settings.</summary>
public sealed class SharedExampleTests : VirtualTimeTest
{
    private const string Question = "Which singer has the most albums?";
    private const string Schema = "CREATE TABLE singer (name, albums, zebrafinch)";
    private const string Query = "SELECT name FROM singer ORDER BY albums DESC LIMIT 1";
    private const string Answer = "Joe has the most albums.";

    private static readonly SelfImprovingRecordTrajectory Sql = new(
        TaskType,
        [new("read_schema", Output: ToJson(Schema)), new("run_sql", Thought: "Sort by albums.", Input: ToJson(Query), Output: ToJson("Joe"))],
        1,
        ToJson(Question),
        ToJson(Answer)
    );

    private TestPeer _ada = null!;
    private TestPeer _bob = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        var peers = await Network.StartCircleAsync(2);
        _ada = peers[0];
        _bob = peers[1];
    }

    [Fact]
    public async Task Teammate_receives_the_calls_and_the_answer_and_only_the_author_the_results()
    {
        Assert.Null((await RecordAsync(Sql)).Exclusion);

        var shared = Assert.Single(await ListExamplesAsync(_bob));
        Assert.Equal(("Sort by albums.", Query, Answer), (shared.Steps[1].Thought, $"{shared.Steps[1].Input}", $"{shared.Output}"));
        Assert.All(shared.Steps, step => Assert.Null(step.Output));
        Assert.Equal(Schema, $"{Assert.Single(await ListExamplesAsync(_ada)).Steps[0].Output}");
    }

    [Fact]
    public async Task Run_with_a_user_is_an_example_only_at_its_author_and_says_so()
    {
        var recorded = await RecordAsync(Sql with { User = "ann" });

        Assert.Contains("only on this peer", recorded.Exclusion, StringComparison.Ordinal);
        Assert.Equal(recorded.Exclusion, Assert.Single(await _ada.CallAsync(new RunsList())).Exclusion);
        Assert.Equal(Answer, $"{Assert.Single(await ListExamplesAsync(_ada)).Output}");
        Assert.Empty(await ListExamplesAsync(_bob));
        var copy = Assert.Single(await _bob.CallAsync(new RunsList()));
        Assert.Equal((null, null), (copy.Output, copy.Steps[1].Input));
        Assert.Contains("withheld", copy.Exclusion, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Copy_of_a_result_in_the_middle_of_a_shortened_run_is_withheld()
    {
        var steps = Enumerable.Range(0, 300).Select(index => new RunStep("read", Output: index == 150 ? ToJson(Schema) : null));

        await RecordAsync(Sql with { Steps = [.. steps], Output = ToJson(Schema) });

        Assert.Null(Assert.Single(await _bob.CallAsync(new RunsList())).Output);
    }

    [Theory]
    [InlineData(TestNetwork.CircleName)]
    [InlineData("public")]
    public async Task Refund_is_an_example_at_both_members_while_a_reviewer_accepts_it(string audience)
    {
        await _bob.CallAsync(new LearningFollow(TaskType));
        await Network.PassAsync(TimeSpan.FromSeconds(3));
        var recorded = await RecordAsync(Sql with { Steps = [new("refund")], By = "user", Audience = audience });
        Assert.Contains("no reviewer", recorded.Exclusion, StringComparison.Ordinal);
        Assert.Empty((await ListExamplesAsync(_ada)).Concat(await ListExamplesAsync(_bob)));

        foreach (var isAccepted in (bool[])[true, false, true])
        {
            Assert.Null((await _ada.CallAsync(new LearningFeedback(recorded.TrajectoryId, ToJson(isAccepted), By: "reviewer"))).Hint);

            Assert.Equal(isAccepted ? 1 : 0, (await ListExamplesAsync(_ada)).Count);
            await Network.PollAsync(() => ListExamplesAsync(_bob), examples => examples.Count == (isAccepted ? 1 : 0));
        }
    }

    [Fact]
    public async Task Teammate_whose_review_is_outvoted_shows_the_authors_verdict()
    {
        var id = (await RecordAsync(Sql)).TrajectoryId;
        await _ada.CallAsync(new LearningFeedback(id, ToJson(false), By: "reviewer", Rater: "ann"));
        await _ada.CallAsync(new LearningFeedback(id, ToJson(false), By: "reviewer", Rater: "cy"));
        await Network.PollAsync(() => ListExamplesAsync(_bob), examples => examples.Count == 0);

        await _bob.CallAsync(new LearningFeedback(id, ToJson(true), By: "reviewer", Rater: "bob"));

        await Network.PollAsync(() => _bob.CallAsync(new RunsList()), runs => runs is [{ Reward: > 0 and < 0.5, Verdict: "disputed" }]);
    }

    [Fact]
    public async Task Teammates_copy_does_not_displace_a_whole_run_of_the_same_task()
    {
        var own = await RecordAsync(Sql);
        await _bob.CallAsync(Sql);

        Assert.Equal(own.TrajectoryId, (await Network.PollAsync(() => ListExamplesAsync(_ada), examples => examples.Count == 2))[0].RunId);
    }

    [Fact]
    public async Task Rejection_reaches_a_later_member_and_survives_the_loss_of_the_authors_store()
    {
        var id = (await RecordAsync(Sql)).TrajectoryId;
        await _bob.StopAsync();
        await _ada.CallAsync(new LearningFeedback(id, ToJson(false), By: "reviewer"));
        await _ada.StopAsync();
        Array.ForEach(Directory.GetFiles(_ada.DataDirectory, "runs.db*"), File.Delete);
        await _ada.StartAsync();
        await _bob.StartAsync();

        foreach (var peer in Network.Peers)
        {
            await Network.PollAsync(() => peer.CallAsync(new RunsList()), runs => runs is [{ Verdict: "failed" }]);
            Assert.Empty(await ListExamplesAsync(peer));
        }
    }

    private static async Task<IReadOnlyList<Client.Api.Run>> ListExamplesAsync(TestPeer peer) =>
        (await peer.CallAsync(new LearningContext(TaskType, ToJson(Question)))).Exemplars;

    private async Task<RecordedRun> RecordAsync(SelfImprovingRecordTrajectory run)
    {
        var recorded = await _ada.CallAsync(run);
        await Network.PollAsync(() => _bob.CallAsync(new RunsList(Id: recorded.TrajectoryId)), runs => runs.Count == 1);
        return recorded;
    }
}
