using System.Threading.Channels;
using Hyperspace.Client;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Libp2p;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Sends progress notifications to MCP clients that supply a progress token.</summary>
internal static class CallProgress
{
    /// <summary>The minimum progress value that is reported. Smaller values are reserved for progress reports during the peer's startup.</summary>
    public const float MinProgress = 0.0001f;

    // An infinite value cannot be written as JSON.
    private const float MaxProgress = 1e30f;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Runs a call and forwards the progress that a network tool reports. While the tool reports nothing, sends a heartbeat every three seconds, because
    /// clients extend their timeout with each notification.
    /// </summary>
    /// <param name="request">The MCP request.</param>
    /// <param name="execute">A function that starts the call.</param>
    /// <param name="getMessage">A function that returns the message of a heartbeat.</param>
    /// <param name="cancellationToken">A token that is canceled when the client cancels the call.</param>
    public static async Task<CallToolResult> ReportUntilCompleteAsync(
        RequestContext<CallToolRequestParams> request,
        Func<Task<CallToolResult>> execute,
        Func<CancellationToken, Task<string>> getMessage,
        CancellationToken cancellationToken
    )
    {
        if (request.Params?.ProgressToken is not { } token)
        {
            return await execute();
        }

        var reports = Channel.CreateBounded<ToolProgress>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });
        var call = ToolProgressObserver.ObserveAsync(progress => reports.Writer.TryWrite(progress), execute);
        var report = reports.Reader.WaitToReadAsync(CancellationToken.None).AsTask();
        ToolProgress? last = null;
        var sent = MinProgress;
        while (await Task.WhenAny(call, report, Task.Delay(Interval, RealTime.Clock, cancellationToken)) != call && !cancellationToken.IsCancellationRequested)
        {
            if (report.IsCompleted)
            {
                last = await reports.Reader.ReadAsync(CancellationToken.None);
                report = reports.Reader.WaitToReadAsync(CancellationToken.None).AsTask();
            }

            // Progress must increase, so a heartbeat adds the smallest possible step and stays below the tool's next value.
            sent = Math.Max(MathF.BitIncrement(sent), (float)Math.Min(last?.Progress ?? 0, MaxProgress));
            var value = new ProgressNotificationValue
            {
                Progress = sent,
                Total = last?.Total is { } total ? (float)Math.Min(total, MaxProgress) : null,
                Message = last?.Message ?? await TryGetMessageAsync(getMessage, cancellationToken),
            };
            await request.Server.NotifyProgressAsync(token, value, cancellationToken: cancellationToken);
        }

        return await call;
    }

    private static async Task<string?> TryGetMessageAsync(Func<CancellationToken, Task<string>> getMessage, CancellationToken cancellationToken)
    {
        try
        {
            return await getMessage(cancellationToken);
        }
        catch (HyperspaceException)
        {
            // Ignore the error. The call is still running and returns its own result; failing here would make the agent start the call again.
            return null;
        }
    }
}
