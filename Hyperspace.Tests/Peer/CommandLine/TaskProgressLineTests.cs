using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests the progress that <c>task run</c> shows.</summary>
public class TaskProgressLineTests
{
    [Fact]
    public void Terminal_line_fits_the_width_and_escapes_a_worker_message()
    {
        using var output = new StringWriter();
        using var line = new TaskProgressLine(output, isTerminal: true);
        line.Show(new StepCounts(1000, 498, 2, 8, "\u001b[2J\n" + new string('x', 200)), 0.5m, TimeSpan.Zero, 80);
        var shown = output.ToString()[ProgressIndicator.EraseLine.Length..];
        Assert.StartsWith("[#####-----] 498/1000 done, 2 failed, 0.5 USDC,", shown, StringComparison.Ordinal);
        Assert.InRange(shown.Length, 1, 79);
        Assert.DoesNotContain(shown, char.IsControl);
    }

    [Fact]
    public void Log_gets_a_line_every_ten_seconds_and_when_the_task_stalls()
    {
        using var output = new StringWriter { NewLine = "|" };
        using var line = new TaskProgressLine(output, isTerminal: false);
        for (var second = 0; second < 60; second++)
        {
            line.Show(second < 12 ? new(20, second, 0, 1, null) : new(20, 12, 0, 0, "no worker"), 0, TimeSpan.FromSeconds(second), 80);
        }

        Assert.Equal("0/20 done, 0 USDC, 1 running|10/20 done, 0 USDC, 1 running|12/20 done, 0 USDC, no worker|", output.ToString());
    }
}
