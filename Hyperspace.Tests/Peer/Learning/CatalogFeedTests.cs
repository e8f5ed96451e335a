using Akka.Actor;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Hyperspace.Tests.Learning.Trajectories;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests that the catalog follows the real playbooks and runs. The fake clock never ends a wait for the catalog early.</summary>
public class CatalogFeedTests : RealTimeTest
{
    [Fact]
    public async Task Local_writes_and_retractions_are_visible_in_the_next_read_and_after_a_restart_that_activates_no_task_type()
    {
        await using var peer = await LearningPeer.StartAsync(1, share: ShareMode.None);
        var lesson = await ReflectAsync(peer, "a", "A secret lesson.");
        await RecordAsync(peer, "b", "a failed run", 0);
        var run = await RecordAsync(peer, "c", "a secret run", 1);
        await RecordAsync(peer, "d", "a repeated run", 0.8);
        await RecordAsync(peer, "d", "A repeated run", 1);
        Assert.Equal(["A repeated run", "A secret lesson.", "a secret run"], await ReadAsync(peer));

        await peer.Ask<Retracted>(new LessonCommands.Delete("a", lesson));
        await peer.EraseAsync(run);
        Assert.Equal(["A repeated run"], await ReadAsync(peer));

        await ReflectAsync(peer, "a", "Kept.");
        await peer.Engine.StopAsync();
        await peer.Engine.StartAgainAsync();
        Assert.Equal(["A repeated run", "Kept."], await ReadAsync(peer));
        Assert.False(await IsActiveAsync(peer, "a"));
    }

    [Fact]
    public async Task Gossip_for_a_passivated_task_type_is_listed_only_while_its_author_is_trusted()
    {
        await using var peer = await LearningPeer.StartAsync(1, options: new LearningOptions { MemoryBudgetBytes = 1 });
        var (colleague, stranger) = (Runs.Author(2).PeerId.ToString(), Runs.Author(3).PeerId.ToString());
        peer.Directory.Set(stranger, PeerRelation.Stranger);
        await peer.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow("a"));
        await peer.Sent<GossipCommands.Subscribe>();
        Assert.Empty(await ReadAsync(peer));
        await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext("a", null, null));
        await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext("b", null, null));
        await Eventually.TrueAsync(async () => !await IsActiveAsync(peer, "a"));

        peer.Deliver(Topics.Trajectories("a"), Runs.Lesson(2, "A colleague's lesson.", 0, "a").Bytes);
        await Eventually.PollAsync(() => ReadAsync(peer), texts => texts is ["A colleague's lesson."]);
        peer.Deliver(Topics.Trajectories("a"), Runs.Sealed(3, 1.0, "a stranger's run", 0, "a").Bytes);
        peer.Deliver(Topics.Trajectories("a"), Runs.Sealed(2, 1.0, "a colleague's run", 0, "a").Bytes);
        await Eventually.PollAsync(() => peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query("a", null, 10)), found => found.Trajectories.Count == 2);
        Assert.Equal(["A colleague's lesson.", "a colleague's run"], await ReadAsync(peer));

        peer.Directory.Set(colleague, PeerRelation.Blocked);
        Assert.Empty(await ReadAsync(peer));
        peer.Directory.Set(stranger, PeerRelation.Trusted);
        Assert.Equal(["a stranger's run"], await ReadAsync(peer));
        await peer.Engine.StopAsync();
        peer.Directory.Set(colleague, PeerRelation.Trusted);
        peer.Directory.Set(stranger, PeerRelation.Stranger);
        await peer.Engine.StartAgainAsync();
        Assert.Equal(["A colleague's lesson.", "a colleague's run"], await ReadAsync(peer));
    }

    [Fact]
    public async Task Circle_lessons_and_runs_are_listed_without_a_subscription_and_tool_changes_are_detected()
    {
        var ada = await Network.StartAsync("ada");
        var bob = await Network.StartAsync("bob");
        await Network.CreateCircleAsync([ada, bob]);
        await ada.CallAsync(
            "learning.reflect",
            new
            {
                taskType = "Acme Billing",
                outcome = "success",
                insights = new[] { "Ask once." },
            }
        );
        await ada.CallAsync(
            "selfImproving.recordTrajectory",
            new
            {
                taskType = "refunds",
                input = "refund an order",
                steps = new[] { new { name = "t" } },
                reward = 1,
            }
        );

        var page = await Eventually.PollAsync(() => bob.CallAsync("lessons.list"), listed => (int)listed["total"]! == 1);
        var lesson = page["lessons"]![0]!;
        Assert.Equal(
            ["Ask once.", "acme-billing", "ada", TestNetwork.CircleName],
            ((string[])["text", "taskType", "authorName", "audience"]).Select(name => (string)lesson[name]!)
        );
        await Eventually.PollAsync(() => ReadAsync(bob.Get<LessonCatalog>()), texts => texts.Contains("refund an order"));

        var first = await RegisterAsync("Reads.", ["a", "b"]);
        await Eventually.TrueAsync(() => bob.Get<IToolHashes>().GetCurrent(first.Id) == first.DefinitionHash);
        Assert.Equal(first, await RegisterAsync("Reads.", ["b", "a"]));
        Assert.False(ada.Get<IToolHashes>().HasChanged(first));
        Assert.False(ada.Get<IToolHashes>().HasChanged(first with { Id = $"{ada.Id}/unknown" }));
        Assert.NotEqual(first, await RegisterAsync("Reads.", ["a"]));
        await RegisterAsync("Writes.", ["a", "b"]);
        Assert.True(ada.Get<IToolHashes>().HasChanged(first));

        async Task<LessonTool> RegisterAsync(string description, string[] required)
        {
            var provider = new { type = "http", url = "http://127.0.0.1:1/" };
            var tool = new
            {
                name = "ledger",
                description,
                inputSchema = new { type = "object", required },
                provider,
                audience = TestNetwork.CircleName,
            };
            var id = (string)(await ada.CallAsync("tool.register", tool))["toolId"]!;
            return new LessonTool(id, ada.Get<IToolHashes>().GetCurrent(id));
        }
    }

    private static async Task<string> ReflectAsync(LearningPeer peer, string taskType, string text) =>
        (await peer.Ask<BulletsReflected>(new TrajectoryCommands.Reflect(taskType, null, [text]))).Bullets[0].Id;

    private static async Task<string> RecordAsync(LearningPeer peer, string taskType, string input, double reward)
    {
        var step = new TrajectoryStepView("action", "think", null, null, null, Amount.MicroUsdc(0), TimeSpan.Zero, true, null);
        return (await peer.Ask<TrajectoryRecorded>(new TrajectoryCommands.Record(taskType, input, [step], null, reward, null))).TrajectoryId;
    }

    private static Task<List<string>> ReadAsync(LearningPeer peer) => ReadAsync(peer.Engine.Services.GetRequiredService<LessonCatalog>());

    private static async Task<List<string>> ReadAsync(LessonCatalog catalog)
    {
        await catalog.WaitUntilCurrentAsync().WaitAsync(HangGuard.Timeout);
        return [.. catalog.GetAll().Select(entry => entry.Text).Order(StringComparer.Ordinal)];
    }

    private static async Task<bool> IsActiveAsync(LearningPeer peer, string taskType)
    {
        var runs = peer.Engine.System.ActorSelection(peer.Engine.Get<LearningKeys.Examples>().Path / taskType);
        return (await runs.Ask<ActorIdentity>(new Identify(taskType), HangGuard.Timeout)).Subject is not null;
    }
}
