using Hyperspace.Benchmarks.Simulation;
using Hyperspace.Benchmarks.Simulation.Gossip;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Simulation;

[Nightly]
public class GossipSoakTests(ITestOutputHelper output)
{
    /// <summary>
    /// Simulates three hours, which is enough because a router's longest-lived state, the penalties of disconnected peers, expires after one hour. Use <c>sim
    /// soak</c> to simulate a full day.
    /// </summary>
    [ThoroughFact]
    public void Router_state_stays_bounded_over_three_hours_of_traffic_and_churn()
    {
        var samples = new GossipSoak
        {
            Peers = 25,
            Hours = 3,
            Dials = 5,
            Interval = TimeSpan.FromSeconds(10),
            Churn = new ChurnModel(0.1),
            SampleHours = [1.5],
        }.Run();
        output.WriteLine(string.Join('\n', samples.Select(static s => s.ToRow()).Prepend(SoakSample.Heading)));
        Assert.All(samples, sample =>
        {
            Assert.True(sample.Delivery >= 0.99, sample.ToRow());
            Assert.InRange(sample.Largest.Peers, 1, 25);
            Assert.InRange(sample.Largest.Topics, 1, 1);

            // A key is retained for at most 180 s, and a message is published every 10 s.
            Assert.InRange(sample.Largest.Seen, 1, 19);
            Assert.InRange(sample.Largest.Cached, 0, 2);
            Assert.InRange(sample.Largest.Promises, 0, 2);
            Assert.InRange(sample.Largest.Backoffs, 0, 25);
            Assert.InRange(sample.Largest.Scores, 1, 25);
        });
    }
}
