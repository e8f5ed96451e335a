using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Validates, converts and forwards the progress reports of running tools.</summary>
/// <remarks>An instance serves one call and one reader. Only the newest unread report is retained.</remarks>
internal sealed class ProgressReports(TimeProvider time)
{
    private TaskCompletionSource _reported = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile ToolProgress? _newest;
    private ToolProgress? _read;

    /// <summary>Creates a report from untrusted values, or returns null if the progress is not a number.</summary>
    public static ToolProgress? Create(double progress, double total, string? message)
    {
        if (!double.IsFinite(progress))
        {
            return null;
        }

        return new ToolProgress(
            progress,
            double.IsFinite(total) && total > 0 ? total : null,
            string.IsNullOrEmpty(message) ? null : UntrustedText.ToLine(message, ToolLimits.MaxProgressMessageLength)
        );
    }

    /// <summary>Returns a callback that reports each message as the next unit of progress, or null if nobody listens.</summary>
    public static Action<string>? ForMessages(Action<ToolProgress>? listener)
    {
        var count = 0;
        return listener is null ? null : message => listener(Create(Interlocked.Increment(ref count), total: 0, message)!);
    }

    public static ToolProgress? FromWire(ToolProgressReport wire) => Create(wire.Progress, wire.Total, wire.Message);

    public static ToolProgressReport ToWire(ToolProgress progress) =>
        new()
        {
            Progress = progress.Progress,
            Total = progress.Total ?? 0,
            Message = progress.Message ?? "",
        };

    /// <summary>Adds a report. This method is thread-safe and does not block.</summary>
    public void Report(ToolProgress progress)
    {
        _newest = progress;
        Volatile.Read(ref _reported).TrySetResult();
    }

    /// <summary>Waits for the next report. Returns null when <paramref name="call"/> has ended.</summary>
    public async ValueTask<ToolProgress?> ReadAsync(Task call)
    {
        if (_read is not null)
        {
            await Task.WhenAny(call, Task.Delay(ToolLimits.ProgressInterval, time)).ConfigureAwait(false);
        }

        if (await Task.WhenAny(call, _reported.Task).ConfigureAwait(false) == call)
        {
            return null;
        }

        Interlocked.Exchange(ref _reported, new(TaskCreationOptions.RunContinuationsAsynchronously));
        _read = _newest;
        return _read;
    }
}
