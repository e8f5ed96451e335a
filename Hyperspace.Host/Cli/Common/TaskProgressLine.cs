using Hyperspace.Client.Api;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Shows a running task's progress. A terminal gets one line that is redrawn, and a log gets a line for each significant change.</summary>
/// <param name="writer">The error stream.</param>
/// <param name="isTerminal">Whether the line can be redrawn.</param>
internal sealed class TaskProgressLine(TextWriter writer, bool isTerminal) : IDisposable
{
    private const int BarWidth = 10;
    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(10);

    private (string Line, TimeSpan At, bool IsStalled)? _shown;

    /// <summary>Shows the progress within <paramref name="width"/> columns. The cost is in USDC.</summary>
    public void Show(StepCounts steps, decimal spent, TimeSpan elapsed, int width)
    {
        var failed = steps.Failed > 0 ? $", {steps.Failed} failed" : "";
        var activity = steps.Message is { } message ? Print.EscapeLine(message) : $"{steps.Running} running";
        var line = $"{steps.Completed}/{steps.Total} done{failed}, {spent} USDC, {activity}";
        var isStalled = steps is { Running: 0, Message: not null };
        if (isTerminal)
        {
            var bar = new string('#', (steps.Completed + steps.Failed) * BarWidth / steps.Total).PadRight(BarWidth, '-');
            var full = $"[{bar}] {line}";

            // A line that wraps cannot be erased. The reason for waiting matters more than the bar.
            var fitted = TextLayout.Fit(isStalled && TextLayout.Measure(full) >= width ? line : full, width - 1, maxLines: 1)[0];
            writer.Write(ProgressIndicator.EraseLine + fitted);
        }
        else if (_shown is not { } last || (line != last.Line && (elapsed - last.At >= LogInterval || isStalled != last.IsStalled)))
        {
            writer.WriteLine(line);
        }
        else
        {
            return;
        }

        _shown = (line, elapsed, isStalled);
    }

    public void Dispose()
    {
        if (isTerminal && _shown is not null)
        {
            writer.Write(ProgressIndicator.EraseLine);
        }
    }
}
