using Akka.Actor;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests peers whose memory budget allows only one active task type at a time.</summary>
public class PassivatedTaskTypeTests
{
    private static readonly LearningOptions MinimalBudget = new() { MemoryBudgetBytes = 1 };

    [Fact]
    public async Task Passivated_task_type_responds_to_queries_like_an_active_one()
    {
        await using var peer = await LearningPeer.StartAsync(1, options: MinimalBudget);
        await FollowAsync(peer, "a", "b", "c");
        foreach (var taskType in (string[])["a", "b", "c"])
        {
            await peer.Ask<TrajectoryRecorded>(Record(taskType, 1.0, "yamux", """{"mode":"any"}"""));
            await peer.Ask<TrajectoryRecorded>(Record(taskType, 0.0, "noise", """{"mode":"all"}"""));
            await peer.Ask<BulletsReflected>(new TrajectoryCommands.Reflect(taskType, null, [$"Few words do in {taskType}."]));
        }

        for (var round = 0; round < 3; round++)
        {
            // Send the queries concurrently. A task type that is being passivated must first complete its in-flight queries.
            foreach (var taskType in (string[])["a", "b", "c"])
            {
                var questions = (
                    Runs: peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(taskType, "yamux", 10)),
                    Playbook: peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(taskType, null, null)),
                    Context: peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(taskType, "yamux", 8))
                );
                Assert.Equal(["yamux", "noise"], (await questions.Runs).Trajectories.Select(run => run.Input));
                Assert.Contains((await questions.Playbook).Bullets, bullet => bullet.Text == $"Few words do in {taskType}.");
                var context = await questions.Context;
                Assert.Single(context.Exemplars);
                Assert.Contains(context.Bullets, bullet => bullet.Section == "insights");
            }
        }
    }

    [Fact]
    public async Task Context_is_credited_after_its_task_type_was_passivated()
    {
        await using var peer = await LearningPeer.StartAsync(1, options: MinimalBudget);
        await FollowAsync(peer, "a", "b");
        await peer.Ask<TrajectoryRecorded>(Record("a", 1.0, "yamux", "{}"));
        var context = await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext("a", "yamux", 8));
        await PassivateAsync(peer, "a", by: "b");
        await peer.Ask<TrajectoryRecorded>(Record("a", 1.0, "yamux", "{}") with { ContextId = context.ContextId });
        await PassivateAsync(peer, "a", by: "b");
        var again = await peer.Ask<Refusal>(Record("a", 1.0, "yamux", "{}") with { ContextId = context.ContextId });
        Assert.Contains("already used for another run", again.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Gossip_does_not_activate_a_passivated_task_type_and_is_visible_after_activation()
    {
        await using var peer = await LearningPeer.StartAsync(1, options: MinimalBudget);
        await FollowAsync(peer, "a", "b");
        await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query("a", null, 1));
        await PassivateAsync(peer, "a", by: "b");

        var theirs = Runs.Sealed(2, 1.0, "yamux", 0, "a");
        peer.Deliver(Topics.Trajectories("a"), Runs.Lesson(3, "Use few words.", 0, "a").Bytes);
        peer.Deliver(Topics.Trajectories("a"), theirs.Bytes);
        await Eventually.TrueAsync(() => peer.CountRuns() == 1);

        Assert.False(IsActive(peer, "a"));
        Assert.Equal(
            [theirs.Id],
            (await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query("a", null, 10))).Trajectories.Select(run => run.TrajectoryId)
        );
        await Eventually.PollAsync(
            () => peer.Ask<LearningContext>(new TrajectoryCommands.GetContext("a", null, null)),
            playbook => playbook.Bullets is [{ Text: "Use few words." }]
        );
    }

    [Fact]
    public async Task Lessons_of_strangers_remain_after_passivation()
    {
        await using var peer = await LearningPeer.StartAsync(1, options: MinimalBudget);
        peer.Directory.Set(Runs.Author(3).PeerId.ToString(), Contracts.Circles.PeerRelation.Stranger);
        peer.Index.Publish(Runs.Lesson(3, "Use few words.", 0, "a"));
        for (var round = 0; round < 2; round++)
        {
            await Eventually.PollAsync(() => peer.Ask<LearningContext>(new TrajectoryCommands.GetContext("a", null, 8)), context => context.PublicCount == 1);
            await PassivateAsync(peer, "a", by: "b");
        }
    }

    [Fact]
    public async Task Restarted_author_publishes_its_runs_and_lessons_again_without_a_request()
    {
        await using var old = await LearningPeer.StartAsync(1, options: MinimalBudget);
        await old.Ask<TrajectoryRecorded>(Record("a", 1.0, "yamux", "{}"));
        await old.Ask<BulletsReflected>(new TrajectoryCommands.Reflect("a", null, ["Few words do."]));
        await FollowAsync(old, "a");
        await Eventually.TrueAsync(() => old.Index.Published.DistinctBy(record => record.Id).Count() == 2);
        old.Index.Published.Clear();

        await old.Engine.RestartAsync();

        await Eventually.TrueAsync(() => old.Index.Published.DistinctBy(record => record.Id).Count() == 2);
    }

    [Fact]
    public async Task Burst_across_many_task_types_leaves_only_a_few_active()
    {
        const int TaskTypes = 60;
        await using var peer = await LearningPeer.StartAsync(1, options: new LearningOptions { MemoryBudgetBytes = 8 * 80 * 1024 });
        await Task.WhenAll(Enumerable.Range(0, TaskTypes).Select(i => peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query($"burst-{i}", "x", 1))));
        var awake = await Eventually.PollAsync(
            () => Task.FromResult(Enumerable.Range(0, TaskTypes).Count(i => IsActive(peer, $"burst-{i}"))),
            left => left <= 10
        );
        Assert.InRange(awake, 1, 10);
        Assert.Equal(
            TaskTypes,
            (
                await Task.WhenAll(Enumerable.Range(0, TaskTypes).Select(i => peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query($"burst-{i}", "x", 1))))
            ).Length
        );
    }

    private static async Task FollowAsync(LearningPeer peer, params string[] taskTypes)
    {
        foreach (var taskType in taskTypes)
        {
            await peer.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow(taskType));
            await peer.Sent<GossipCommands.Subscribe>();
        }
    }

    // A task type can report its use after its reply, and then counts as the most recent.
    private static Task PassivateAsync(LearningPeer peer, string taskType, string by) =>
        Eventually.TrueAsync(async () =>
        {
            await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(by, null, 1));
            return !IsActive(peer, taskType);
        });

    // Reads the actor tree, because ResolveOne reports an unanswered lookup as "not found", and only after using up the whole time of a poll.
    private static bool IsActive(LearningPeer peer, string taskType) =>
        ((ActorRefWithCell)peer.Engine.Get<LearningKeys.Examples>()).GetChild([taskType]) is ActorRefWithCell;

    private static TrajectoryCommands.Record Record(string taskType, double reward, string input, string parameters) =>
        new(
            taskType,
            input,
            [new("tool", "12D3KooWProvider/docs-search", null, parameters, "…", Amount.MicroUsdc(3_000), TimeSpan.FromMilliseconds(20), true, null)],
            "done",
            reward,
            null
        );
}
