using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests a run that several reviewers rate.</summary>
public sealed class ReviewDisagreementTests : VirtualTimeTest
{
    private const string TaskType = "support";

    [Fact]
    public async Task Run_that_reviewers_rate_differently_is_disputed_at_every_member_until_they_agree()
    {
        var peers = await Network.StartCircleAsync(2);
        var id = (await peers[0].CallAsync(new SelfImprovingRecordTrajectory(TaskType, [new("lookup")], Reward: 1, Input: "Find it."))).TrajectoryId!;
        await RateAsync(peers[0], id, "dana", isAccepted: false);
        await ExpectAsync("failed");

        await RateAsync(peers[0], id, "eve", isAccepted: true);
        await ExpectAsync("disputed");
        await RateAsync(peers[0], id, "finn", isAccepted: true);
        await ExpectAsync("disputed");

        await RateAsync(peers[0], id, "dana", isAccepted: true);
        await ExpectAsync("accepted");

        async Task ExpectAsync(string verdict)
        {
            foreach (var peer in peers)
            {
                await Network.PollAsync(() => peer.CallAsync(new RunsList(Id: id)), runs => runs is [var run] && run.Verdict == verdict);
                foreach (var filter in (string[])["accepted", "failed", "disputed", "unrated"])
                {
                    Assert.Equal(filter == verdict ? 1 : 0, (await peer.CallAsync(new RunsList(Verdict: filter))).Count);
                }
            }
        }
    }

    [Fact]
    public async Task Queue_returns_only_the_callers_rating_and_the_exact_text_of_the_answer()
    {
        const string Answer = """{"net": 1.10, "id": 12345678901234567890}""";
        var peer = await Network.StartAsync("ada");
        var id = (await peer.CallAsync(new AgentStep(TaskType, Task: "Code it.", Run: new([], Answer)))).RunId!;
        await peer.CallAsPersonAsync(new LearningFeedback(id, false, "Use Travel.", By: "reviewer", Rater: "dana"));

        var own = await peer.CallAsPersonAsync(new ReviewNext(RunId: id, Rater: "dana"));
        var other = await peer.CallAsPersonAsync(new ReviewNext(RunId: id, Rater: "eve"));

        Assert.True(own is { Rating: { Reward: 0, Correction: "Use Travel." }, Run.Verdict: "failed", OutputText: Answer });
        Assert.True(other is { Rating: null, Run: { Verdict: "unrated", Reward: 0.5, Feedback: null, Exposure: null } });
    }

    [Fact]
    public async Task Withdrawn_rating_counts_for_nothing_and_returns_the_run_to_the_queue()
    {
        var peer = await Network.StartAsync("ada");
        var id = (await peer.CallAsync(new AgentStep(TaskType, Task: "Code it.", Run: new([], "Travel")))).RunId!;
        await peer.CallAsync(new LearningFeedback(id, false));
        await RateAsync(peer, id, "dana", isAccepted: true);
        Assert.Null((await peer.CallAsPersonAsync(new ReviewNext(Rater: "dana"))).Run);

        await peer.CallAsPersonAsync(new LearningFeedback(id, true, By: "reviewer", Rater: "dana", Withdraw: true));

        Assert.True(await peer.CallAsPersonAsync(new ReviewNext(Rater: "dana")) is { Waiting: 1, Rating: null });
        Assert.True(await peer.CallAsync(new RunsList(Id: id)) is [{ Verdict: "failed", Feedback: [{ By: "user" }] }]);
        await RateAsync(peer, id, "eve", isAccepted: true);
        Assert.Equal(1, Assert.Single(await peer.CallAsync(new RunsList(Id: id))).Reward);
    }

    [Theory]
    [InlineData("Travel", "It is a ticket.", "Travel\n\nRemark: It is a ticket.", "Travel")]
    [InlineData(null, "Too vague.", "Remark: Too vague.", null)]
    public async Task Remark_is_stored_with_the_correction_and_shown_apart(string? correction, string remark, string stored, string? expected)
    {
        var peer = await Network.StartAsync("ada");
        var id = (await peer.CallAsync(new AgentStep(TaskType, Task: "Code it.", Run: new([], "Supplies")))).RunId!;

        await peer.CallAsPersonAsync(new LearningFeedback(id, false, correction, "reviewer", "dana", Remark: remark));

        Assert.Equal(new ReviewerRating(0, correction, remark), (await peer.CallAsPersonAsync(new ReviewNext(RunId: id, Rater: "dana"))).Rating);
        var exported = Assert.Single((await peer.CallAsync(new RunsExport(Reviewed: true))).Runs);
        Assert.Equal((stored, expected), (exported.Correction, exported.Expected));
    }

    private static Task<FeedbackReceipt> RateAsync(TestPeer peer, string id, string rater, bool isAccepted) =>
        peer.CallAsPersonAsync(new LearningFeedback(id, isAccepted, By: "reviewer", Rater: rater));
}
