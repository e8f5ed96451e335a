using Hyperspace.Actors.Transport;

namespace Hyperspace.Tests.Transport;

public class BootstrapBackoffTests
{
    [Fact]
    public void Delay_doubles_up_to_one_minute_and_resets_when_all_peers_are_connected()
    {
        var backoff = BootstrapBackoff.Start;
        var delays = new List<double>();
        for (var i = 0; i < 9; i++)
        {
            backoff = backoff.After(allConnected: false);
            delays.Add(backoff.Pause.TotalSeconds);
        }

        Assert.Equal([1, 2, 4, 8, 16, 32, 60, 60, 60], delays);
        Assert.Equal(0, backoff.After(allConnected: true).Failures);
        Assert.Equal(1, backoff.After(allConnected: true).After(allConnected: false).Pause.TotalSeconds);
    }
}
