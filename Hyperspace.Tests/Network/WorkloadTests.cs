using Hyperspace.Tests.Network.Workloads;

namespace Hyperspace.Tests.Network;

/// <summary>Runs a few seeds of the randomized workload. <c>bench workload</c> runs 500.</summary>
[ThoroughClass]
public sealed class WorkloadTests
{
    // The high seeds found a lasting report of a full disk, a leaver's lost list, and a result that was also refunded.
    public static TheoryData<int> MoreSeeds => [.. Enumerable.Range(2, 7), 120_026, 120_064, 120_090];

    [ThoroughTheory]
    [Nightly]
    [MemberData(nameof(MoreSeeds))]
    public Task Peers_agree_with_the_models_for_more_seeds(int seed) => Peers_agree_with_the_models_after_random_faults(seed);

    [Theory]
    [InlineData(1)]
    public async Task Peers_agree_with_the_models_after_random_faults(int seed)
    {
        var result = await Workload.RunAsync(seed);

        Assert.True(result.Failure is null, result.Report);
        Assert.True(result.AcknowledgedCalls >= 20, $"Too few operations succeeded to test anything:\n{result.History}");
    }
}
