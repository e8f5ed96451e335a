using Hyperspace.Actors.Learning.Examples;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the working set of runs against a real store.</summary>
public class TrustedRunsTests
{
    [Fact]
    public async Task Runs_evicted_by_strangers_are_reloaded_when_their_author_becomes_trusted()
    {
        using var files = new RunFiles();
        var directory = files.Peers;
        var store = files.Open(new() { MaxStrangerBytes = long.MaxValue });
        // Use large runs, because their pool is the smallest.
        var text = new string('x', TrajectoryRules.MaxSharedEnvelopeBytes);
        var proven = Runs.SealedBy(Runs.Author(2), 0.8, "proven", text);
        await store.KeepAsync(proven);
        await Task.WhenAll(
            Enumerable.Range(0, new ExampleLimits().MaxLargeRuns).Select(_ => store.KeepAsync(Runs.SealedBy(KeyPair.Generate(), 1.0, "best", text)))
        );

        var own = new SqlRunStore(files.File, files.File.Changes, TimeProvider.System);
        using var index = new ExampleIndex(Runs.TaskType, own, store, new(RunFiles.Self, own, store, files.Store, directory), files.File.Changes, directory);
        await index.UpdateAsync();
        Assert.DoesNotContain(index.BestFirst, run => run.Id == proven.Id);

        files.Trust(2);
        await index.UpdateAsync();
        Assert.Contains(index.BestFirst, run => run.Id == proven.Id);
    }
}
