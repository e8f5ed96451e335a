using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;
using ErrorCodes = Hyperspace.Contracts.ErrorCodes;

namespace Hyperspace.Tests.Tokens;

/// <summary>Reviews runs through links. <see cref="TenantIsolationTests"/> attacks every method with one.</summary>
public sealed class ReviewLinkTests : VirtualTimeTest
{
    private readonly TriageDesk _desk = new();
    private TestPeer _peer = null!;
    private TestPeer _mate = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        var peers = await Network.StartCircleAsync(2);
        _peer = peers[0];
        _mate = peers[1];
    }

    [Fact]
    public async Task Queue_shows_the_conversation_but_not_its_group_and_each_rating_is_its_reviewers_own()
    {
        Assert.Equal(
            ErrorCodes.OperationDenied,
            await _peer.CallAsync(new TokenCreate("bot", "review", Audience: "private", TaskTypes: [TaskType])).ErrorCodeAsync()
        );
        using var dana = await ConnectAsync("dana");
        using var eve = await ConnectAsync("eve");
        using var agent = await ConnectAsync("shop", "remote");
        AgentTurn[] turns = [new("user", "Cancel an order."), new("assistant", "Which: one or two?"), new("user", "The second one.")];
        var ended = new EndedRun([new("cancel")], "Done.", Exposure: new([], HeldOut: true, Share: 0.1), Turns: turns);
        var step = new AgentStep(TaskType, Task: turns[0].Text, Run: new([new("list")], turns[1].Text), Conversation: "chat");
        await CallAsync(dana, new LearningFeedback((await CallAsync(agent, step)).RunId!, ToJson(true)));
        var id = (await CallAsync(agent, step with { Task = $"{turns[0].Text}\n{turns[2].Text}", Run = ended })).RunId!;

        var queue = await CallAsync(dana, new ReviewNext());
        var (run, earlier) = (queue.Run, queue.Earlier);
        Assert.True(earlier is [{ Turn: 0, Steps: [{ Name: "list" }] }]);
        Assert.Equal(turns, run!.Turns);
        Assert.True(run is { Exposure: null, Steps: [{ Name: "cancel" }] });
        Assert.Null((await _peer.CallAsPersonAsync(new RunsList()))[0].Exposure);
        Assert.Null((await CallAsync(dana, new ReviewNext(Skipped: [id]))).Run);

        await CallAsync(dana, new LearningFeedback(id, ToJson(true), Rater: "another"));
        await CallAsync(dana, new LearningFeedback(id, ToJson(false), "Ask first."));
        await CallAsync(eve, new LearningFeedback(id, ToJson(true), By: "reviewer", Rater: "dana"));
        await CallAsync(agent, new LearningFeedback(id, ToJson(true), By: "reviewer"));

        var rated = (await _peer.CallAsPersonAsync(new RunsList()))[0];
        Assert.Equal([(null, null), ("eve", null), ("dana", "Ask first.")], rated.Feedback!.Select(item => (item.Link, item.Correction)));
        Assert.True(rated.Exposure!.HeldOut);
        Assert.True(await CallAsync(eve, new ReviewNext()) is { Run: null, Corrections: [] });
    }

    [Fact]
    public async Task Reviewer_sees_each_corrections_result_and_rewords_and_rejects_only_within_the_task_type()
    {
        const string Reworded = "Never run `git push`. Fees go to accounts.";
        using var dana = await ConnectAsync("dana");
        using var rival = await ConnectAsync("rival", taskType: "other");
        await CallAsync(dana, (await _desk.AskAsync(_peer, "pins")).Rate());
        Assert.StartsWith("Not read yet", (await GetLatestAsync()).Explanation, StringComparison.Ordinal);
        _desk.Finding = "personal";
        await _desk.LearnAsync(_peer);
        Assert.Contains("private person", (await GetLatestAsync()).Explanation, StringComparison.Ordinal);

        _desk.Finding = "none";
        await CallAsync(dana, (await _desk.AskAsync(_peer, "fees")).Rate());
        await _desk.LearnAsync(_peer);
        var lesson = Assert.Single((await GetLatestAsync()).Lessons);
        var written = await _peer.CallAsPersonAsync(new LessonsAdd("Be brief.", TaskType));
        Assert.Equal(ErrorCodes.NotFound, await CallAsync(rival, new ReviewDecide(lesson.Id, Reject: true)).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.NotFound, await CallAsync(dana, new ReviewDecide(written.Id, Reject: true)).ErrorCodeAsync());

        var reworded = await CallAsync(dana, new ReviewDecide(lesson.Id, Reworded));
        Assert.Equal([new(reworded.Id, Reworded, "active", null, reworded.Effects)], (await GetLatestAsync()).Lessons);
        await Network.PollAsync(
            () => _mate.CallAsync(new PlaybookShow(TaskType)),
            text => text.Lessons.Contains(reworded.Id) && !text.Lessons.Contains(lesson.Id)
        );
        Assert.Empty(await _mate.CallAsync(new LearningRecall(Reworded, Mode: RecallModes.Prompt)));

        Assert.Equal("retired", (await CallAsync(dana, new ReviewDecide(reworded.Id, Reject: true))).Status);
        await Network.PollAsync(() => _mate.CallAsync(new PlaybookShow(TaskType)), text => !text.Lessons.Intersect([lesson.Id, reworded.Id]).Any());
        Assert.Equal(ErrorCodes.NotFound, await CallAsync(dana, new ReviewDecide(reworded.Id, "Again.")).ErrorCodeAsync());

        async Task<ReviewedCorrection> GetLatestAsync() => (await CallAsync(dana, new ReviewNext())).Corrections[0];
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Rewording_takes_effect_in_a_freeze_and_a_rollback_undoes_it(bool hasCircle)
    {
        _peer = hasCircle ? _peer : await Network.StartAsync("alone");
        using var dana = await ConnectAsync("dana");
        var first = await TeachAsync(dana);
        await ExpectAsync(first);
        var before = Network.Time.GetUtcNow();

        await _peer.CallAsPersonAsync(new PlaybookFreeze(TaskType));
        var second = await CallAsync(dana, new ReviewDecide(first.Id, "Fees go to accounts."));
        await ExpectAsync(await CallAsync(dana, new ReviewDecide(second.Id, "Charges belong to finance.")));

        await _peer.CallAsPersonAsync(new PlaybookFreeze(TaskType, before.AddSeconds(-1)));
        await ExpectAsync(first);
        var last = await CallAsync(dana, new ReviewDecide(first.Id, "The treasury handles any fee."));
        await ExpectAsync(last);

        await _peer.CallAsPersonAsync(new PlaybookResume(TaskType));
        await ExpectAsync(last);

        async Task ExpectAsync(ReviewedLesson lesson)
        {
            await Network.PollAsync(() => (hasCircle ? _mate : _peer).CallAsync(new PlaybookShow(TaskType)), text => text.Lessons.SequenceEqual([lesson.Id]));
            await Network.PassAsync(TimeSpan.FromSeconds(5));
            var shown = Assert.Single((await CallAsync(dana, new ReviewNext())).Corrections[0].Lessons);
            Assert.Equal(new(lesson.Id, lesson.Text, "active", null), shown with { Effects = null });
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Reviewer_is_told_if_a_rejection_does_not_bind_the_circle(bool isAdmin)
    {
        _peer = isAdmin ? _peer : _mate;
        using var dana = await ConnectAsync("dana");

        var rejected = await CallAsync(dana, new ReviewDecide((await TeachAsync(dana)).Id, Reject: true));

        Assert.Equal(!isAdmin, rejected.Explanation!.Contains("until an admin", StringComparison.Ordinal));
        Assert.Equal([rejected], (await CallAsync(dana, new ReviewNext())).Corrections[0].Lessons);
    }

    [Fact]
    public async Task Link_from_before_the_circle_names_its_remedy_and_only_a_person_moves_it()
    {
        _peer = await Network.StartAsync("solo");
        using var dana = await ConnectAsync("dana");
        await _peer.CallAsync(new CircleCreate("team"));
        Assert.Null((await CallAsync(dana, new ReviewNext())).Notice);
        await _desk.AskAsync(_peer, "fees");

        var move = new TokenUpdate("dana", Audience: "team");
        Assert.Equal(ErrorCodes.OperationDenied, await _peer.CallAsync(move).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.InvalidParams, await _peer.CallAsPersonAsync(move with { Audience = "public" }).ErrorCodeAsync());
        var queue = await CallAsync(dana, new ReviewNext());
        Assert.Null(queue.Run);
        Assert.Contains("hyperspace token update dana --circle", queue.Notice, StringComparison.Ordinal);

        await _peer.CallAsPersonAsync(move);
        Assert.NotNull((await CallAsync(dana, new ReviewNext())).Run);
        await _peer.StopAsync();
        await _peer.StartAsync();
        Assert.Equal("team", Assert.Single(await _peer.CallAsync(new TokenList())).Audience);
    }

    [Fact]
    public async Task Reviewer_is_the_author_of_a_rewording_and_revoking_the_link_lists_their_lessons()
    {
        using var dana = await ConnectAsync("dana");
        using var eve = await ConnectAsync("eve");
        var reworded = await CallAsync(dana, new ReviewDecide((await TeachAsync(eve)).Id, "Fees go to accounts."));
        await CallAsync(eve, (await _desk.AskAsync(_peer, "pins")).Rate());
        await _desk.LearnAsync(_peer);

        var listed = Assert.Single((await _mate.CallAsync(new LessonsList(Author: "dana"))).Lessons);
        Assert.StartsWith("dana, reviewer at ", listed.AuthorName, StringComparison.Ordinal);
        Assert.Equal([reworded.Id], (await _peer.CallAsync(new TokenRevoke("dana"))).Lessons);
        var taught = Assert.Single((await _peer.CallAsync(new TokenRevoke("eve"))).Lessons!);
        Assert.Contains("pins", (await _peer.CallAsync(new LessonsGet(taught))).Text, StringComparison.Ordinal);
    }

    private async Task<ReviewedLesson> TeachAsync(ApiClient reviewer)
    {
        await CallAsync(reviewer, (await _desk.AskAsync(_peer, "fees")).Rate());
        await _desk.LearnAsync(_peer);
        return Assert.Single((await CallAsync(reviewer, new ReviewNext())).Corrections[0].Lessons);
    }

    private async Task<ApiClient> ConnectAsync(string name, string scope = "review", string taskType = TaskType) =>
        new(_peer.CreateHttpClient(), _peer.Api.Address.Url, (await _peer.CallAsPersonAsync(new TokenCreate(name, scope, TaskTypes: [taskType]))).Secret);

    private Task<T> CallAsync<T>(ApiClient token, IRequest<T> request) => Network.RunAsync(token.CallAsync(request));
}
