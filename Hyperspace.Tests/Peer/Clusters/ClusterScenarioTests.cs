using Hyperspace.Benchmarks.Clusters;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Clusters;

/// <summary>Runs <c>bench cluster</c> with the shortest duration.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class ClusterScenarioTests(PostgresServer server, ITestOutputHelper output)
{
    [ThoroughFact]
    public async Task Three_processes_under_load_lose_nothing_after_a_kill_a_stop_and_a_database_restart()
    {
        // Skips the test if PostgreSQL is not installed.
        await server.CreateAsync();
        using var limit = new CancellationTokenSource(2 * HangGuard.Program);
        var report = await new ClusterScenario(server, output.WriteLine) { FaultInterval = TimeSpan.FromSeconds(5) }.RunAsync(TimeSpan.Zero, limit.Token);
        output.WriteLine(report.ToMarkdown());

        // Check only the counts. Downtime is left to the benchmark because other tests run concurrently.
        var counts = report.Figures.Where(figure => figure.AtMost == 0).ToList();
        Assert.NotEmpty(counts);
        Assert.All(counts, figure => Assert.True(figure.Met == true && figure.Unit != "of 0", $"{figure.Name}: {figure.Value} {figure.Unit}"));
    }
}
