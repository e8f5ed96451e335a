using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Reputation;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning.Trajectories;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the working set of runs against a real store. A test probe acts as the actor's parent and receives its messages.</summary>
public class TrustedRunsTests
{
    [Fact]
    public async Task Runs_evicted_by_strangers_are_reloaded_when_their_author_becomes_trusted()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var folder = Directory.CreateTempSubdirectory("hyperspace-trusted-").FullName;
        var trust = new SingleAuthorTrust(Runs.Author(2).PeerId.ToString());
        await using (
            var store = new TrajectoryStore(folder, peer.Identity.PeerId.ToString(), new ExperienceLimits(), NullLogger.Instance, author =>
                trust.GetWeight(author) > 0
            )
        )
        {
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
                TimeSpan.FromMinutes(1),
                new Random(1)
            );
            var registry = peer.Engine.Services.GetRequiredService<ActorRegistry>();
            var runs = parent.ChildActorOf(Props.Create(() => new TrajectoryActor(Runs.TaskType, services, trust, registry)));
            Assert.DoesNotContain(proven.Id, Kept());

            trust.GrantTrust();
            runs.Tell(TrajectoryMessages.CheckTrust.Instance);
            Assert.Contains(proven.Id, Kept());
            parent.Watch(runs);
            runs.Tell(StopEntity.Instance);
            parent.ExpectTerminated(runs, EngineFixture.Timeout);

            IEnumerable<string> Kept() =>
                parent.FishForMessage<TrajectoryMessages.WorkingSetChanged>(_ => true, EngineFixture.Timeout).BestFirst.Select(run => run.Id);
        }

        Directory.Delete(folder, recursive: true);
    }

    /// <summary>A trust source that trusts no author at first, and a single author after <see cref="GrantTrust"/> is called.</summary>
    private sealed class SingleAuthorTrust(string author) : ITrust
    {
        private volatile bool _isTrusted;

        public long Version => _isTrusted ? 1 : 0;

        public void GrantTrust() => _isTrusted = true;

        public double GetWeight(string peerId) => _isTrusted && peerId == author ? 1 : 0;

        public double GetEarnedWeight(string peerId) => GetWeight(peerId);

        public double GetWitnessWeight(string peerId) => GetWeight(peerId);

        public double GetReputation(string peerId) => 0.5;
    }
}
