using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Benchmarks.Loop;

/// <summary>Puts the peers of a benchmark into a circle, and lifts the daily limits that a benchmark would exceed.</summary>
internal static class BenchmarkCircle
{
    /// <summary>Lifts the daily limits of all child processes through the environment, because an older build would reject an unknown option.</summary>
    public static void LiftDailyLimits()
    {
        foreach (var name in (string[])["HYPERSPACE_DAILY_LIMIT", "HYPERSPACE_STRANGER_CREDIT", "HYPERSPACE_STRANGER_CALLS"])
        {
            Environment.SetEnvironmentVariable(name, "1000000000");
        }
    }

    /// <summary>Creates a circle with the given peers. Does nothing if their build has no circles, because such a build trusts every peer.</summary>
    public static async Task FormAsync(params IReadOnlyList<ApiClient> peers)
    {
        try
        {
            await peers[0].CallAsync("circle.list");
        }
        catch (CommandException e) when (e.JsonRpcCode == JsonRpcException.MethodNotFound)
        {
            return;
        }

        await TestCircles.CreateAsync(peers);
    }
}
