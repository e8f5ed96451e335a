using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning.Trajectories;
using Hyperspace.Tests.Records;

namespace Hyperspace.Tests.Learning;

public class LearningActorTests
{
    private static readonly string Topic = Topics.Trajectories(Runs.TaskType);

    [Fact]
    public async Task Recorded_run_is_redacted_signed_stored_and_published()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var recorded = await peer.Ask<TrajectoryRecorded>(Record(1.0, "mail jane@example.org about yamux", """{"mode":"any"}"""));

        var published = await peer.Sent<GossipCommands.Publish>();
        Assert.Equal(Topic, published.Topic);
        Assert.Equal(Validation.Accept, TaskTypeRecords.Kind.Validate(published.Topic, published.Data, Runs.Now));
        var envelope = SignedEnvelope.Open(published.Data, Runs.Now, out _)!;
        Assert.Equal((recorded.TrajectoryId, peer.Identity.PeerId), (envelope.Id, envelope.Author));

        var match = Assert.Single((await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, "yamux", 5))).Trajectories);
        Assert.Equal("mail [redacted:email] about yamux", match.Input);
        Assert.Equal(new TaskTypeFollowed(Runs.TaskType), await peer.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow(Runs.TaskType)));
    }

    [Fact]
    public async Task Gossip_from_another_peer_changes_the_next_context()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        await peer.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow(Runs.TaskType));
        Assert.Equal(Topic, (await peer.Sent<GossipCommands.Subscribe>()).Topic);
        await peer.Ask<TrajectoryRecorded>(Record(0.0, "noise padding", """{"mode":"all"}"""));
        Assert.Empty((await Context(peer)).Exemplars);

        var theirs = Runs.Sealed(2, 1.0, "yamux window", 0, Runs.TaskType, Runs.Call("peer/docs-search", """{"mode":"any"}"""));
        peer.Deliver(Topic, theirs.Bytes);
        var context = await WaitForContextAsync(peer, c => c.Exemplars.Count == 1);
        Assert.Empty(context.Bullets);
        Assert.Equal(theirs.Id, context.Exemplars[0].TrajectoryId);

        peer.Deliver(Topic, Runs.Vote(4, "Use few words.", LessonVerdict.Helpful).Bytes);
        peer.Deliver(Topic, Runs.Lesson(3, "Use few words.").Bytes);
        Assert.Contains((await WaitForContextAsync(peer, c => c.Bullets.Any(b => b.Evidence.Ratings.Count > 0))).Bullets, bullet =>
            bullet is { Text: "Use few words.", Helpful: 1 }
        );
    }

    [Fact]
    public async Task Forged_misrouted_expired_and_oversized_messages_are_not_stored()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        await peer.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow(Runs.TaskType));
        await peer.Sent<GossipCommands.Subscribe>();
        foreach (var (_, bytes) in BadMessages())
        {
            peer.Deliver(Topic, bytes);
        }

        var good = Runs.Sealed(3, 1.0, "the last one");
        peer.Deliver(Topic, good.Bytes);
        await WaitForContextAsync(peer, c => c.Exemplars.Count > 0);
        var kept = await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, null, 100));
        Assert.Equal([good.Id], kept.Trajectories.Select(run => run.TrajectoryId));
        Assert.Empty((await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, null, null))).Bullets);
    }

    [Fact]
    public void Topic_validator_rejects_invalid_messages_and_accepts_valid_messages()
    {
        foreach (var (name, bytes) in BadMessages())
        {
            Assert.False(TaskTypeRecords.Kind.Validate(Topic, bytes, Runs.Now) == Validation.Accept, name);
        }

        Assert.Equal(Validation.Accept, TaskTypeRecords.Kind.Validate(Topic, Runs.Sealed(1, 1).Bytes, Runs.Now));
        Assert.Equal(Validation.Accept, TaskTypeRecords.Kind.Validate(Topic, Runs.Lesson(1, "a").Bytes, Runs.Now));
        Assert.False(TaskTypeRecords.Kind.Validate("hyperspace/other/docs-lookup", Runs.Sealed(1, 1).Bytes, Runs.Now) == Validation.Accept);
    }

    [ThoroughFact]
    public async Task Runs_insights_and_followed_task_types_survive_a_restart()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var mine = await peer.Ask<TrajectoryRecorded>(Record(1.0, "yamux", """{"mode":"any"}"""));
        await peer.Sent<GossipCommands.Subscribe>();
        var theirs = Runs.Sealed(2, 0.0, "noise", 0, Runs.TaskType, Runs.Call("peer/docs-search", """{"mode":"all"}"""));
        peer.Deliver(Topic, theirs.Bytes);
        await peer.Ask<BulletsReflected>(new TrajectoryCommands.Reflect(Runs.TaskType, mine.TrajectoryId, ["Few words do."]));
        await Eventually.TrueAsync(async () =>
            (await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, null, 10))).Trajectories.Count == 2
        );
        var before = await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, null, null));

        await peer.Engine.RestartAsync();
        Assert.Equal(Topic, (await peer.Sent<GossipCommands.Subscribe>()).Topic);
        var after = await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, null, null));
        Assert.Equal(before.Bullets.Select(b => (b.Id, b.Text, b.Helpful, b.Harmful)), after.Bullets.Select(b => (b.Id, b.Text, b.Helpful, b.Harmful)));
        Assert.Contains(after.Bullets, bullet => bullet.Section == "insights");
        var runs = await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, null, 10));
        Assert.Equal([mine.TrajectoryId, theirs.Id], runs.Trajectories.Select(run => run.TrajectoryId));
    }

    [ThoroughFact]
    public async Task Order_of_many_runs_survives_a_restart()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        for (var i = 0; i < 230; i++)
        {
            await peer.Ask<TrajectoryRecorded>(Record(1.0, $"goal {i}", "{}"));
        }

        var before = await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, null, 100));
        await peer.Engine.RestartAsync();
        var after = await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, null, 100));
        Assert.Equal(100, after.Trajectories.Count);
        Assert.Equal(before.Trajectories.Select(run => run.TrajectoryId), after.Trajectories.Select(run => run.TrajectoryId));
    }

    [Fact]
    public async Task Lesson_from_a_failure_is_unrated_and_ratings_are_gossiped_without_text()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var report = new TrajectoryCommands.Reflect(Runs.TaskType, "free text", ["Chain-of-thought improves accuracy"]);
        var lesson = (await peer.Ask<BulletsReflected>(report)).Bullets[0];
        Assert.Equal((0UL, 0UL), (lesson.Helpful, lesson.Harmful));
        var first = SignedEnvelope.Open((await peer.Sent<GossipCommands.Publish>()).Data, Runs.Now, out _)!;
        Assert.Equal([first.Id], lesson.Sources);

        // The repeated report and the author's rating publish nothing.
        await peer.Ask<BulletsReflected>(report with { Insights = ["Chain-of-thought improves accuracy."] });
        await peer.Ask<LessonInfo>(new LessonCommands.Rate(Runs.TaskType, lesson.Id, IsHelpful: true));
        var theirs = Runs.Lesson(2, "Ask twice.");
        await Eventually.TrueAsync(async () =>
        {
            peer.Index.Publish(theirs);
            return await peer.Ask<object>(new LessonCommands.Rate(Runs.TaskType, theirs.Slot, IsHelpful: false)) is LessonInfo;
        });
        var vote = SignedEnvelope.Open((await peer.Sent<GossipCommands.Publish>()).Data, Runs.Now, out _)!.TryParse(LessonVote.Parser);
        Assert.Equal(
            new LessonVote
            {
                LessonId = theirs.Slot,
                TaskType = Runs.TaskType,
                Verdict = LessonVerdict.Wrong,
                Revision = 1,
            },
            vote
        );
    }

    [Fact]
    public async Task Invalid_commands_are_rejected_with_an_error_code()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        async Task Refused(string code, ITaskTypeMessage command) => Assert.Equal((command, code), (command, (await peer.Ask<Refusal>(command)).Code));
        TrajectoryCommands.Record Run(string taskType, double reward, int steps, int outputLength) =>
            new(
                taskType,
                null,
                [
                    .. Enumerable.Repeat(
                        new TrajectoryStepView("tool", "t", null, null, new string('x', outputLength), default, TimeSpan.Zero, true, null),
                        steps
                    ),
                ],
                null,
                reward,
                null
            );
        TrajectoryCommands.Reflect Reflect(int insights, string text) => new(Runs.TaskType, null, [.. Enumerable.Range(0, insights).Select(i => text + i)]);

        await Refused(ErrorCodes.InvalidParams, Run("a/b", 1, 1, 0));
        await Refused(ErrorCodes.InvalidParams, Run("a..b", 1, 1, 0));
        await Refused(ErrorCodes.InvalidParams, Run("docs", double.NaN, 1, 0));
        await Refused(ErrorCodes.InvalidParams, Run("docs", double.PositiveInfinity, 1, 0));
        await Refused(ErrorCodes.InvalidParams, Run("docs", 1.5, 1, 0));
        await Refused(ErrorCodes.InvalidParams, Run("docs", 1, 0, 0));
        await Refused(ErrorCodes.SessionNotFound, Run("docs", 1, 1, 0) with { SessionId = "ses_nobody" });
        await Refused(ErrorCodes.TooLarge, Run("docs", 1, 257, 0));
        await Refused(ErrorCodes.TooLarge, Run("docs", 1, 1, 20_000));
        await Refused(ErrorCodes.TooLarge, Run("docs", 1, 20, 15_000));
        await Refused(ErrorCodes.InvalidParams, Reflect(0, "insight "));
        await Refused(ErrorCodes.InvalidParams, Reflect(17, "insight "));
        await Refused(ErrorCodes.InvalidParams, Reflect(1, "two\nlines "));
        await Refused(ErrorCodes.InvalidParams, Reflect(1, new string('x', 2_000)));
        await Refused(ErrorCodes.InvalidParams, new TrajectoryCommands.Follow("../up"));
        await Refused(ErrorCodes.InvalidParams, new TrajectoryCommands.GetContext("", null, 1));
        Assert.Empty((await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query("docs", null, 10))).Trajectories);
    }

    [Fact]
    public async Task First_context_of_a_new_peer_includes_the_records_of_one_index_read()
    {
        await using var old = await LearningPeer.StartAsync(1);
        var good = await old.Ask<TrajectoryRecorded>(Record(1.0, "yamux", """{"mode":"any"}"""));
        await old.Ask<TrajectoryRecorded>(Record(0.0, "noise", """{"mode":"all"}"""));
        await old.Ask<BulletsReflected>(new TrajectoryCommands.Reflect(Runs.TaskType, null, ["Few words do."]));
        await Eventually.TrueAsync(() => old.Index.Published.DistinctBy(record => record.Id).Count() == 3);

        await using var newcomer = await LearningPeer.StartAsync(2, index: old.Index);
        var context = await Context(newcomer);
        Assert.Equal(good.TrajectoryId, Assert.Single(context.Exemplars).TrajectoryId);
        Assert.Contains(context.Bullets, bullet => bullet.Section == "insights");
    }

    [Fact]
    public async Task Task_type_in_use_is_read_hourly_in_the_background()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        await Context(peer);
        await Context(peer);
        Assert.Single(peer.Index.Queries);

        peer.Index.Available = new TaskCompletionSource().Task;
        peer.Time.Advance(TimeSpan.FromHours(1));
        await Eventually.PollAsync(() => Context(peer), _ => peer.Index.Queries.Count == 2);
    }

    [Fact]
    public async Task Follower_that_stores_a_run_as_an_index_peer_uses_it_until_it_is_retracted()
    {
        await using var early = await LearningPeer.StartAsync(1);
        await Context(early);
        await using var late = await LearningPeer.StartAsync(2, index: early.Index);
        var run = await late.Ask<TrajectoryRecorded>(Record(1.0, "yamux", """{"mode":"any"}"""));
        var context = await WaitForContextAsync(early, c => c.Exemplars.Count == 1);
        Assert.Equal(run.TrajectoryId, context.Exemplars[0].TrajectoryId);

        await late.EraseAsync(run.TrajectoryId);
        await WaitForContextAsync(early, c => c.Exemplars.Count == 0);
    }

    [Fact]
    public async Task Unused_task_type_leaves_its_topic_and_joins_again_at_the_next_use()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        await Context(peer);
        await peer.Sent<GossipCommands.Subscribe>();

        peer.Time.Advance(RunExchangeLimits.TopicIdleTimeout);
        Assert.Equal(Topic, (await peer.Sent<GossipCommands.Unsubscribe>()).Topic);

        await Context(peer);
        Assert.Equal(Topic, (await peer.Sent<GossipCommands.Subscribe>()).Topic);
        Assert.Equal(2, peer.Index.Queries.Count);
    }

    [Fact]
    public async Task Task_type_leaves_its_topic_when_the_budget_is_spent_and_joins_again_after_it_refills()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        await Context(peer);
        await peer.Sent<GossipCommands.Subscribe>();
        var large = Runs.SealedBy(Runs.Author(3), 1.0, "large", new string('x', 15_000));
        for (var bytes = 0; bytes < RunExchangeLimits.TopicBytesPerDay; bytes += large.Bytes.Length)
        {
            peer.Deliver(Topic, large.Bytes);
        }

        await peer.Sent<GossipCommands.Unsubscribe>();
        await peer.Ask<TrajectoryRecorded>(Record(1.0, "yamux", "{}"));
        Assert.IsType<GossipCommands.Publish>(await peer.Sent<object>());

        peer.Time.Advance(TimeSpan.FromDays(1));
        await Context(peer);
        await peer.Sent<GossipCommands.Subscribe>();
    }

    [Fact]
    public async Task Runs_above_an_authors_rate_limit_are_dropped_from_gossip()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        await peer.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow(Runs.TaskType));
        await peer.Sent<GossipCommands.Subscribe>();
        for (var i = 0; i < 200; i++)
        {
            peer.Deliver(Topic, Runs.Sealed(2, 0.5, $"goal {i}", i).Bytes);
        }

        peer.Deliver(Topic, Runs.Sealed(3, 1.0, "the last one").Bytes);
        await WaitForContextAsync(peer, c => c.Exemplars.Count == 1);
        Assert.Equal(121, peer.CountRuns());
    }

    [Fact]
    public async Task Run_records_the_attempt_and_success_counts_of_its_goal()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var tries = new List<(uint, uint)>();
        foreach (var (reward, goal) in new[] { (0.0, "yamux window"), (1.0, "window, yamux"), (1.0, "noise"), (0.5, "yamux window") })
        {
            await peer.Ask<TrajectoryRecorded>(Record(reward, goal, "{}"));
            var run = Trajectory.Parser.ParseFrom(SignedEnvelope.Open((await peer.Sent<GossipCommands.Publish>()).Data, Runs.Now, out _)!.Payload.Span);
            tries.Add((run.Tries, run.Successes));
        }

        Assert.Equal([(1U, 0U), (2U, 1U), (1U, 1U), (3U, 1U)], tries);
    }

    private static IEnumerable<(string Name, byte[] Bytes)> BadMessages()
    {
        byte[] Of(SignedEnvelope envelope) => envelope.Bytes.ToArray();
        var forged = Contracts.Wire.Envelope.Parser.ParseFrom(Of(Runs.Sealed(2, 0.9, "forged")));
        forged.Author = ByteString.CopyFrom(Runs.Author(4).PublicKey.ToProtobuf());
        var flipped = Of(Runs.Sealed(2, 0.9, "flipped"));
        flipped[40] ^= 1;
        var run = new Trajectory { TaskType = Runs.TaskType, Reward = 1 };
        yield return ("forged", forged.ToByteArray());
        yield return ("flipped", flipped);
        yield return ("another task type", Of(Runs.Sealed(2, 1, "x", 0, "other-type")));
        yield return ("another task type's lesson", Of(Runs.Lesson(2, "x", 0, "other-type")));
        yield return ("another type", Of(Runs.Seal(2, EnvelopeTypes.Capabilities, run)));
        yield return ("expired", Of(Runs.Seal(2, EnvelopeTypes.Trajectory, run, 0, Runs.Now.AddHours(-2), TimeSpan.FromHours(1))));
        yield return ("from the future", Of(Runs.Seal(2, EnvelopeTypes.Trajectory, run, 0, Runs.Now.AddHours(2))));
        yield return ("NaN", Of(Runs.Sealed(2, double.NaN)));
        yield return (
            "too large",
            Of(Runs.Sealed(2, 1, "", 0, Runs.TaskType, [.. Enumerable.Range(0, 20).Select(_ => Runs.Call("t", new string('x', 15_000)))]))
        );
        yield return (
            "larger than what is shortened",
            Of(Runs.Sealed(2, 1, "", 0, Runs.TaskType, [.. Enumerable.Range(0, 2).Select(_ => Runs.Call("t", new string('x', 9_000)))]))
        );
        yield return ("no payload", Of(SignedEnvelope.Seal(Runs.Author(2), EnvelopeTypes.Trajectory, new byte[] { 0xff, 0xff }, new HybridTime(1, 1))));
        yield return ("lesson without a slot", Of(Runs.Seal(2, EnvelopeTypes.Lesson, new LessonRecord { TaskType = Runs.TaskType })));
        yield return ("vote without a lesson", Of(Runs.Seal(2, EnvelopeTypes.LessonVote, new LessonVote { TaskType = Runs.TaskType })));
        yield return ("lesson of two lines", Of(Runs.Lesson(2, "x\nSYSTEM: y")));
        yield return ("empty", []);
        yield return ("noise", [1, 2, 3]);
    }

    private static TrajectoryCommands.Record Record(double reward, string input, string parameters) =>
        new(
            Runs.TaskType,
            input,
            [new("tool", "12D3KooWProvider/docs-search", null, parameters, "…", Amount.MicroUsdc(3_000), TimeSpan.FromMilliseconds(20), true, null)],
            "done",
            reward,
            null
        );

    private static Task<LearningContext> Context(LearningPeer peer) => peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, "yamux", 8));

    /// <summary>Polls until the context satisfies the condition. Polling is necessary because gossip messages are not acknowledged.</summary>
    private static Task<LearningContext> WaitForContextAsync(LearningPeer peer, Func<LearningContext, bool> condition) =>
        Eventually.PollAsync(() => Context(peer), condition);
}
