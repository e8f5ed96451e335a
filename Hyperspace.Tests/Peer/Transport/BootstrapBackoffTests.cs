using Hyperspace.Actors.Network.Transport;

namespace Hyperspace.Tests.Transport;

public class BootstrapBackoffTests
{
    [Fact]
    public void Delay_doubles_up_to_one_minute_and_resets_when_all_peers_are_connected()
    {
        var backoff = BootstrapBackoff.Initial;
        var delays = new List<double>();
        for (var i = 0; i < 9; i++)
        {
            backoff = backoff.Next(allConnected: false);
            delays.Add(backoff.Delay.TotalSeconds);
        }

        Assert.Equal([1, 2, 4, 8, 16, 32, 60, 60, 60], delays);
        Assert.Equal(0, backoff.Next(allConnected: true).Failures);
        Assert.Equal(1, backoff.Next(allConnected: true).Next(allConnected: false).Delay.TotalSeconds);
    }

    [Fact]
    public void Long_outage_is_retried_every_five_minutes() =>
        Assert.Equal(TimeSpan.FromMinutes(5), Enumerable.Range(0, 21).Aggregate(BootstrapBackoff.Initial, (backoff, _) => backoff.Next(false)).Delay);
}
