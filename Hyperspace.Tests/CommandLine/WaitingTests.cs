using Hyperspace.Host.Cli.Common;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.CommandLine;

public class WaitingTests
{
    [Fact]
    public void Nothing_is_said_for_two_seconds_then_how_long_it_takes_and_the_line_goes_in_the_end()
    {
        var (time, terminal) = (new FakeTimeProvider(), new StringWriter());
        using (Waiting.For("The server is starting", terminal, time))
        {
            time.Advance(TimeSpan.FromSeconds(1.9));
            Assert.Empty(terminal.ToString());
            time.Advance(TimeSpan.FromSeconds(1.2));
            Assert.EndsWith("The server is starting: 3 s", terminal.ToString(), StringComparison.Ordinal);
        }

        Assert.EndsWith("\r\u001b[K", terminal.ToString(), StringComparison.Ordinal);
        var said = terminal.ToString();
        time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(said, terminal.ToString());
    }
}
