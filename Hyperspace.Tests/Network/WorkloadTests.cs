using Hyperspace.Tests.Network.Workloads;

namespace Hyperspace.Tests.Network;

/// <summary>Runs a few seeds of the randomized workload. <c>bench workload</c> runs 500.</summary>
[ThoroughClass]
public sealed class WorkloadTests
{
    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, Thorough.Of(8, 1))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Peers_agree_with_the_models_after_random_faults(int seed)
    {
        var result = await Workload.RunAsync(seed);

        Assert.True(result.Failure is null, result.Report);
        Assert.True(result.AcknowledgedCalls >= 20, $"Too few operations succeeded to test anything:\n{result.History}");
    }
}
