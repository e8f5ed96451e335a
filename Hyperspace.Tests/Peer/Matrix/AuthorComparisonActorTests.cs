using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests the content and timing of the reports on matrix authors that are sent to the reputation actor.</summary>
public class AuthorComparisonActorTests : LongTimeoutTestKit
{
    private static readonly IReadOnlyList<Replay> Own = [new("author", 3, 1)];

    [Fact]
    public void Agreement_is_reported_at_startup_and_after_outcomes_change()
    {
        var (matrix, reputation) = (CreateTestProbe(), CreateTestProbe());
        var registry = ActorRegistry.For(Sys);
        registry.Register<ActorKeys.Reputation>(reputation);
        var services = new MatrixServices(null!, null!, TimeProvider.System, null!, new Random(1), null, null) { Directory = null! };
        var actor = Sys.ActorOf(Props.Create(() => new AuthorComparisonActor(matrix, registry, services)));

        Assert.True(matrix.ExpectMsg<AuthorComparisonActor.GetAgreement>().IncludeOpinions);
        var opinions = Enumerable
            .Range(0, 3)
            .Select(i => AuthorOpinions.Create($"author{i}", Enumerable.Range(0, 40).Select(key => KeyValuePair.Create((ulong)key, 1)), 3));
        actor.Tell(new AuthorComparisonActor.Agreement([], Own, [], [.. opinions]), matrix);

        Assert.Equal((ReplaySources.Matrix, Own), Reported());
        Assert.Equal(ReplaySources.Recent, Reported().Source);
        var (source, consensus) = Reported();
        Assert.Equal(ReplaySources.Consensus, source);
        Assert.All(consensus, replay => Assert.True(replay.Agreed > replay.Disagreed, replay.ToString()));

        actor.Tell(AuthorComparisonActor.OutcomesChanged.Instance);
        actor.Tell(AuthorComparisonActor.OutcomesChanged.Instance);
        matrix.ExpectMsg<AuthorComparisonActor.GetAgreement>();
        actor.Tell(new AuthorComparisonActor.Agreement(Own, [], [], null), matrix);
        Assert.Equal(Own, reputation.ExpectMsg<ReputationCommands.Predicted>().Added);

        (string Source, IReadOnlyList<Replay> Replays) Reported()
        {
            var replayed = reputation.ExpectMsg<ReputationCommands.Replayed>();
            return (replayed.Source, replayed.Replays);
        }
    }
}
