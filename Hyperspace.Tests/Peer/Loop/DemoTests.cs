using Hyperspace.Host.Cli.Demo;

namespace Hyperspace.Tests.Loop;

public class DemoTests
{
    [Fact]
    public async Task Demo_discovers_runs_settles_learns_and_gossips_across_three_peers()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-demo-test-");
        try
        {
            var phases = new List<string>();
            using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(3));
            var report = await new DemoScenario(directory.FullName, step => phases.Add(step.Phase), deadline.Token).RunAsync();

            Assert.Equal(
                [
                    "start",
                    "circle",
                    "feedback",
                    "reflect",
                    "improved",
                    "lesson",
                    "stopped",
                    "record",
                    "derived",
                    "offer",
                    "discover",
                    "fail alone",
                    "run",
                    "approve",
                    "gossip",
                    "shared",
                    "learned",
                    "ledger",
                ],
                phases
            );
            Assert.Equal((0, 1), (report.SuccessBefore, report.SuccessAfter));

            // A needs one call fewer if it finds its own first run.
            Assert.InRange(report.Paid, 0.022m, 0.024m);
            Assert.NotEmpty(report.Lessons);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
