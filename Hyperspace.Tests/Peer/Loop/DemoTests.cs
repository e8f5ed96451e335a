using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Demo;

namespace Hyperspace.Tests.Loop;

public class DemoTests
{
    [Fact]
    public async Task Three_strangers_split_a_job_pay_for_it_and_do_better_the_next_time()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-demo-test-");
        try
        {
            using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(3));
            var report = await new DemoScenario(directory.FullName, _ => { }, deadline.Token).RunAsync(
                async (result, alice) =>
                {
                    Assert.Equal(["stranger", "stranger"], (await alice.CallAsync(new NodePeers())).Select(peer => peer.Relation));
                    Assert.Equal(result.First.Right + result.Second.Right, (await alice.CallAsync(new RunsList(Limit: 100))).Sum(run => run.Reward));
                    Assert.Contains("#code=", (await alice.CallAsync(new DashboardLink())).Url, StringComparison.Ordinal);
                }
            );

            Assert.InRange(report.First.ByCarol, 1, 31);
            Assert.InRange(report.First.Right, 1, 28);

            // The ratings are sent concurrently. If Carol's last one is good, she gets a tenth of the steps as a trial.
            var (first, second) = (report.First, report.Second);
            Assert.InRange(second.ByCarol, 0, 4);
            Assert.InRange(second.Right, second.ByBob, 32);
            Assert.Equal((0.001m * (1 + first.ByBob + second.ByBob), 0.001m * (1 + first.ByCarol + second.ByCarol)), (report.BobEarned, report.CarolEarned));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
