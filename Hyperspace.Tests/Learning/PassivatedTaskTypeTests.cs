using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Learning;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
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
                    Playbook: peer.Ask<PlaybookView>(new TrajectoryCommands.GetPlaybook(taskType)),
                    Context: peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(taskType, "yamux", 0))
                );
                Assert.Equal(["yamux", "noise"], (await questions.Runs).Trajectories.Select(run => run.Input));
                Assert.Contains((await questions.Playbook).Bullets, bullet => bullet.Text == $"Few words do in {taskType}.");
                var context = await questions.Context;
                Assert.Single(context.Exemplars);
                Assert.Contains(context.Bullets, bullet => bullet.Section == "parameters");
            }
        }
    }

    [Fact]
    public async Task Context_is_credited_after_its_task_type_was_passivated()
    {
        await using var peer = await LearningPeer.StartAsync(1, options: MinimalBudget);
        await FollowAsync(peer, "a", "b");
        await peer.Ask<TrajectoryRecorded>(Record("a", 1.0, "yamux", "{}"));
        var context = await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext("a", "yamux", 0));
        await PassivateAsync(peer, "a", by: "b");
        await peer.Ask<TrajectoryRecorded>(Record("a", 1.0, "yamux", "{}") with { ContextId = context.ContextId });
        await PassivateAsync(peer, "a", by: "b");
        var again = await peer.Ask<Refusal>(Record("a", 1.0, "yamux", "{}") with { ContextId = context.ContextId });
        Assert.Contains("already been credited with an outcome", again.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Gossip_does_not_activate_a_passivated_task_type_and_is_visible_after_activation()
    {
        await using var peer = await LearningPeer.StartAsync(1, options: MinimalBudget);
        await FollowAsync(peer, "a", "b");
        await peer.Ask<PlaybookView>(new TrajectoryCommands.GetPlaybook("a"));
        await PassivateAsync(peer, "a", by: "b");

        var theirs = Runs.Sealed(2, 1.0, "yamux", 0, "a");
        peer.Deliver(Topics.Trajectories("a"), theirs.Bytes);
        peer.Deliver(Topics.Trajectories("a"), Runs.Delta(3, "Use few words.", 4, 0, 0, "a").Bytes);
        var ids = await Eventually.PollAsync(() => Ids(peer, "a"), seen => seen.Count == 2);

        Assert.False(IsActive(peer, "a"));
        Assert.Contains(theirs.Id, ids);
        Assert.Equal(
            [theirs.Id],
            (await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query("a", null, 10))).Trajectories.Select(run => run.TrajectoryId)
        );
        Assert.Contains((await peer.Ask<PlaybookView>(new TrajectoryCommands.GetPlaybook("a"))).Bullets, bullet =>
            bullet is { Text: "Use few words.", Helpful: 4 }
        );
    }

    [Fact]
    public async Task Neighbor_syncs_all_data_of_a_passivated_task_type()
    {
        var network = new LoopbackNetwork();
        await using var old = await LearningPeer.StartAsync(1, network, MinimalBudget);
        await FollowAsync(old, "a", "b");
        await old.Ask<TrajectoryRecorded>(Record("a", 1.0, "yamux", "{}"));
        await old.Ask<BulletsReflected>(new TrajectoryCommands.Reflect("a", null, ["Few words do."]));
        await PassivateAsync(old, "a", by: "b");

        await using var newcomer = await LearningPeer.StartAsync(2, network);
        newcomer.Network.Connect(old.Network);
        await WaitForFullContextAsync(newcomer);
    }

    [Fact]
    public async Task Neighbor_syncs_all_data_of_a_task_type_not_activated_since_a_restart()
    {
        var network = new LoopbackNetwork();
        await using var old = await LearningPeer.StartAsync(1, network, MinimalBudget);
        await old.Ask<TrajectoryRecorded>(Record("a", 1.0, "yamux", "{}"));
        await old.Ask<BulletsReflected>(new TrajectoryCommands.Reflect("a", null, ["Few words do."]));
        await old.Engine.RestartAsync();
        Assert.Equal(Topics.Trajectories("a"), (await old.Sent<GossipCommands.Subscribe>()).Topic);

        await using var newcomer = await LearningPeer.StartAsync(2, network);
        newcomer.Network.Connect(old.Network);
        await WaitForFullContextAsync(newcomer);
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

    [Fact]
    public async Task Passivation_completes_when_the_contexts_actor_fails_before_it_handles_the_request()
    {
        await using var peer = await LearningPeer.StartAsync(1, options: MinimalBudget);
        await FollowAsync(peer, "a", "b");
        await peer.Ask<CurriculumView>(new TrajectoryCommands.Curriculum("a", 1));
        var contexts = FindChild(peer, "a", "contexts")!;
        contexts.Suspend();
        await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query("b", null, 1));
        await Eventually.TrueAsync(() => contexts.Underlying.HasMessages);

        contexts.Stop();

        await Eventually.TrueAsync(() => !IsActive(peer, "a"));
        Assert.Empty((await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query("a", null, 1))).Trajectories);
    }

    private static async Task FollowAsync(LearningPeer peer, params string[] taskTypes)
    {
        foreach (var taskType in taskTypes)
        {
            await peer.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow(taskType));
            await peer.Sent<GossipCommands.Subscribe>();
        }
    }

    /// <summary>
    /// Polls until the context is complete. The first context request waits for the sync with neighbors, but on a busy machine it can return before the sync
    /// finishes.
    /// </summary>
    private static Task WaitForFullContextAsync(LearningPeer newcomer) =>
        Eventually.PollAsync(
            () => newcomer.Ask<LearningContext>(new TrajectoryCommands.GetContext("a", "yamux", 0)),
            context => context.Exemplars.Count == 1 && context.Bullets.Any(bullet => bullet.Text == "Few words do.")
        );

    private static async Task PassivateAsync(LearningPeer peer, string taskType, string by)
    {
        await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(by, null, 1));
        await Eventually.TrueAsync(() => !IsActive(peer, taskType));
    }

    private static bool IsActive(LearningPeer peer, string taskType) => FindChild(peer, taskType, "runs") is not null;

    // Reads the actor tree, because ResolveOne reports an unanswered lookup as "not found", and only after using up the whole time of a poll.
    private static ActorRefWithCell? FindChild(LearningPeer peer, string taskType, string name) =>
        ((ActorRefWithCell)peer.Engine.Get<LearningExtensions.TaskTypes>()).GetChild([taskType, name]) as ActorRefWithCell;

    private static async Task<IReadOnlyCollection<string>> Ids(LearningPeer peer, string taskType)
    {
        var reply = await peer
            .Engine.Get<LearningExtensions.TaskTypes>()
            .Ask<SetSyncReply>(
                new TaskTypeMessages.HandleSyncRequest(new SetSyncRequest { Set = taskType, Prefixes = { ByteString.Empty } }),
                EngineFixture.Timeout
            );
        return [.. reply.Ranges[0].Ids.Select(id => Convert.ToHexStringLower(id.Span))];
    }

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
