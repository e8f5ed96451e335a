using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Hyperspace.Actors.Access;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Validates, converts and forwards the progress reports of running tools.</summary>
internal static class ProgressReports
{
    /// <summary>Creates a report from untrusted values, or returns null if the progress is not a number.</summary>
    public static ToolProgress? Create(double progress, double total, string? message) =>
        double.IsFinite(progress)
            ? new ToolProgress(
                progress,
                double.IsFinite(total) && total > 0 ? total : null,
                string.IsNullOrEmpty(message) ? null : UntrustedText.ToLine(message, ToolLimits.MaxProgressMessageLength)
            )
            : null;

    public static ToolProgress? FromWire(ToolProgressReport wire) => Create(wire.Progress, wire.Total, wire.Message);

    public static ToolProgressReport ToWire(ToolProgress progress) =>
        new()
        {
            Progress = progress.Progress,
            Total = progress.Total ?? 0,
            Message = progress.Message ?? "",
        };

    /// <summary>Yields the parts of a response, and progress reports while it waits for them. Only the newest unsent report is retained.</summary>
    /// <param name="respond">Produces the response. Its first argument receives the progress reports.</param>
    /// <param name="toPart">Converts a report to a part of the response.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="cancellationToken">Cancels the response.</param>
    public static async IAsyncEnumerable<T> InterleaveAsync<T>(
        Func<Action<ToolProgress>, CancellationToken, IAsyncEnumerable<T>> respond,
        Func<ToolProgress, T> toPart,
        TimeProvider time,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var reports = Channel.CreateBounded<ToolProgress>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await using var parts = respond(progress => reports.Writer.TryWrite(progress), stop.Token).GetAsyncEnumerator(stop.Token);
        var (next, report) = (parts.MoveNextAsync().AsTask(), ReadAsync(TimeSpan.Zero));
        try
        {
            while (true)
            {
                await Task.WhenAny(next, report).ConfigureAwait(false);
                if (!next.IsCompleted && report.IsCompletedSuccessfully)
                {
                    yield return toPart(await report.ConfigureAwait(false));
                    report = ReadAsync(ToolLimits.ProgressInterval);
                }
                else if (await next.ConfigureAwait(false))
                {
                    yield return parts.Current;
                    next = parts.MoveNextAsync().AsTask();
                }
                else
                {
                    break;
                }
            }
        }
        finally
        {
            // An enumerator cannot be disposed while it is running.
            stop.Cancel();
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task<ToolProgress> ReadAsync(TimeSpan delay)
        {
            var token = stop.Token;
            await Task.Delay(delay, time, token).ConfigureAwait(false);
            return await reports.Reader.ReadAsync(token).ConfigureAwait(false);
        }
    }
}
