using Hyperspace.Host.Cli.Common;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.CommandLine;

public class ProgressIndicatorTests
{
    [Fact]
    public void Elapsed_time_is_shown_after_two_seconds_and_erased_on_dispose()
    {
        var (time, terminal) = (new FakeTimeProvider(), new StringWriter());
        using (ProgressIndicator.Start("The server is starting", terminal, time))
        {
            time.Advance(TimeSpan.FromSeconds(1.9));
            Assert.Empty(terminal.ToString());
            time.Advance(TimeSpan.FromSeconds(1.2));
            Assert.EndsWith("The server is starting: 3 s", terminal.ToString(), StringComparison.Ordinal);
        }

        Assert.EndsWith("\r\u001b[K", terminal.ToString(), StringComparison.Ordinal);
        var output = terminal.ToString();
        time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(output, terminal.ToString());
    }
}
