using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning.Trajectories;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the working set of runs against a real store.</summary>
public class TrustedRunsTests
{
    [Fact]
    public async Task Runs_evicted_by_strangers_are_reloaded_when_their_author_becomes_trusted()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        using var files = new RunFiles();
        var directory = files.Peers;
        var store = files.Open(new() { MaxStrangerBytes = long.MaxValue });
        // Use large runs, because their pool is the smallest.
        var text = new string('x', TrajectoryRules.MaxSharedEnvelopeBytes);
        var proven = Runs.SealedBy(Runs.Author(2), 0.8, "proven", text);
        await store.KeepAsync(proven);
        await Task.WhenAll(
            Enumerable.Range(0, TrajectoryLimits.Default.MaxLargeRuns).Select(_ => store.KeepAsync(Runs.SealedBy(KeyPair.Generate(), 1.0, "best", text)))
        );

        var kit = new Akka.TestKit.Xunit2.TestKit(peer.Engine.System);
        var parent = kit.CreateTestProbe();
        var services = new TrajectoryServices(
            peer.Identity,
            new HybridClock(peer.Time),
            peer.Time,
            null!,
            store,
            null!,
            peer.Access with
            {
                Directory = directory,
            }
        );
        var registry = peer.Engine.Services.GetRequiredService<ActorRegistry>();
        var contexts = peer.Engine.Services.GetRequiredService<ContextLog>();
        var runs = parent.ChildActorOf(
            Props.Create(() => new TrajectoryActor(Runs.TaskType, services, contexts, ActorRefs.Nobody, ActorRefs.Nobody, registry))
        );
        Assert.DoesNotContain(proven.Id, await GetWorkingSetAsync());

        directory.Set(Runs.Author(2).PeerId.ToString(), PeerRelation.Trusted);
        runs.Tell(TrajectoryMessages.CheckTrust.Instance);
        await Eventually.PollAsync(GetWorkingSetAsync, ids => ids.Contains(proven.Id));
        parent.Watch(runs);
        runs.Tell(StopEntity.Instance);
        parent.ExpectTerminated(runs, EngineFixture.Timeout);

        async Task<IEnumerable<string>> GetWorkingSetAsync()
        {
            var loaded = await runs.Ask<TrajectoryMessages.WorkingSet>(new TrajectoryMessages.GetWorkingSet(Runs.TaskType), EngineFixture.Timeout);
            return loaded.BestFirst.Select(run => run.Id);
        }
    }
}
