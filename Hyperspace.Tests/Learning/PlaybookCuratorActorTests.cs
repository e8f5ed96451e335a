using Akka.Actor;
using Akka.TestKit;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the curator against a real journal. A test probe acts as its parent and receives its messages.</summary>
public class PlaybookCuratorActorTests
{
    [Fact]
    public async Task Only_bullets_issued_to_the_run_are_credited_and_published_as_a_delta()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var (curator, parent) = StartCurator(peer);
        curator.Tell(new TaskTypeMessages.Ingest(Runs.Delta(2, "Ask twice.", 4, 1)));
        curator.Tell(new TaskTypeMessages.Ingest(Runs.Delta(3, "Wait for a while.", 2, 0)));
        var run = Runs.Stored(1, 1.0, "yamux");
        curator.Tell(new PlaybookMessages.RunFinished(run, [IdOf("Ask twice."), IdOf("Nobody said this.")]));

        var count = Assert.Single(Published(parent).Bullets);
        Assert.Equal(("Ask twice.", 1UL, 0UL), (count.Text, count.Helpful, count.Harmful));
        Assert.Equal([run.Id], count.Sources);
        var bullets = (await curator.Ask<PlaybookView>(new TrajectoryCommands.GetPlaybook(Runs.TaskType), EngineFixture.Timeout)).Bullets;
        Assert.Equal([("Ask twice.", 5UL), ("Wait for a while.", 2UL)], bullets.Select(bullet => (bullet.Text, bullet.Helpful)).Order());

        // Reporting the same run again publishes nothing.
        curator.Tell(new PlaybookMessages.RunFinished(run, [IdOf("Ask twice.")]));
        curator.Tell(new PlaybookMessages.RunFinished(Runs.Stored(1, 0.0, "noise"), [IdOf("Ask twice.")]));
        var worse = Published(parent).Bullets[0];
        Assert.Equal((1UL, 1UL), (worse.Helpful, worse.Harmful));
    }

    [Fact]
    public async Task Duplicate_run_counts_once_even_after_a_restart_and_beyond_the_source_limit()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var (curator, parent) = StartCurator(peer);
        curator.Tell(new TaskTypeMessages.Ingest(Runs.Delta(2, "Ask twice.", 4, 1)));
        var runs = Enumerable.Range(0, PlaybookRules.MaxSources + 4).Select(i => Runs.Stored(1, 1.0, "yamux", i)).ToList();
        for (var round = 0; round < 2; round++)
        {
            foreach (var run in runs)
            {
                curator.Tell(new PlaybookMessages.RunFinished(run, [IdOf("Ask twice.")]));
                Assert.Equal(run.Id, parent.FishForMessage<TrajectoryMessages.LocalRunReflected>(_ => true, EngineFixture.Timeout).TrajectoryId);
            }

            parent.Watch(curator);
            curator.Tell(StopEntity.Instance);
            parent.ExpectTerminated(curator, EngineFixture.Timeout);
            (curator, parent) = StartCurator(peer);
        }

        curator.Tell(new PlaybookMessages.RunFinished(Runs.Stored(1, 1.0, "noise"), [IdOf("Ask twice.")]));
        Assert.Equal((ulong)runs.Count + 1, Published(parent).Bullets[0].Helpful);
    }

    [ThoroughFact]
    public async Task Harmful_bullet_is_pruned_by_a_tombstone_that_survives_a_restart_and_stale_deltas()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var (curator, parent) = StartCurator(peer);
        var stale = Runs.Delta(2, "Guess.", 2, 0, 1);
        curator.Tell(new TaskTypeMessages.Ingest(Runs.Delta(2, "Guess.", 2, 3, 2)));
        var tombstone = Assert.Single(Published(parent).Tombstones);
        Assert.Equal(IdOf("Guess."), tombstone.BulletId);
        Assert.Equal([(Runs.Author(2).PeerId.ToString(), 2UL, 3UL)], tombstone.Seen.Select(seen => (seen.Author, seen.Helpful, seen.Harmful)));

        parent.Watch(curator);
        curator.Tell(StopEntity.Instance);
        parent.ExpectTerminated(curator, EngineFixture.Timeout);
        (curator, _) = StartCurator(peer);
        curator.Tell(new TaskTypeMessages.Ingest(stale));
        curator.Tell(new TaskTypeMessages.Ingest(Runs.Delta(2, "Guess.", 9, 3, 3)));
        Assert.Empty((await curator.Ask<PlaybookView>(new TrajectoryCommands.GetPlaybook(Runs.TaskType), EngineFixture.Timeout)).Bullets);
    }

    private static string IdOf(string text) => PlaybookRules.ComputeBulletId(Runs.TaskType, "insights", text);

    private static PlaybookDelta Published(TestProbe parent) =>
        PlaybookDelta.Parser.ParseFrom(parent.FishForMessage<TrajectoryMessages.Publish>(_ => true, EngineFixture.Timeout).Envelope.Payload.Span);

    private static (IActorRef Curator, TestProbe Parent) StartCurator(LearningPeer peer)
    {
        var kit = new Akka.TestKit.Xunit2.TestKit(peer.Engine.System);
        var parent = kit.CreateTestProbe();
        parent.IgnoreMessages(message => message is TrajectoryMessages.SharedEnvelopesChanged);
        var services = new LearningServices(
            new TrajectoryServices(peer.Identity, new HybridClock(peer.Time), peer.Time, null!, null!, null!, peer.Access),
            new LearningOptions(),
            new ContrastReflector(),
            new ReflectionQueueActorTests.FakeReflector(finished =>
                new(
                    [.. finished.UsedBullets.Select(bullet => new BulletTag(bullet.Id, finished.Run.IsSuccess ? BulletEffect.Helpful : BulletEffect.Harmful))],
                    []
                )
            ),
            ActorRefs.Nobody,
            null,
            null!
        );
        var reflector = peer.Engine.System.ActorOf(Props.Create(() => new ReflectionQueueActor(services.RunReflector)));
        var curator = parent.ChildActorOf(Props.Create(() => new PlaybookCuratorActor(Runs.TaskType, services, reflector)));
        curator.Tell(new TrajectoryMessages.WorkingSetChanged([], 0));
        return (curator, parent);
    }
}
