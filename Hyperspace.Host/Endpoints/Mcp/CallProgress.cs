using Hyperspace.Client;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Sends progress notifications to MCP clients that supply a progress token.</summary>
internal static class CallProgress
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(3);

    /// <summary>Waits for a call's result and sends a progress notification every three seconds until then.</summary>
    /// <param name="request">The MCP request.</param>
    /// <param name="call">The task that produces the call's result.</param>
    /// <param name="getMessage">A function that returns the current progress message.</param>
    /// <param name="cancellationToken">A token that is canceled when the client cancels the call.</param>
    public static async Task<CallToolResult> ReportUntilCompleteAsync(
        RequestContext<CallToolRequestParams> request,
        Task<CallToolResult> call,
        Func<CancellationToken, Task<string>> getMessage,
        CancellationToken cancellationToken
    )
    {
        if (request.Params?.ProgressToken is not { } token)
        {
            return await call;
        }

        for (var seconds = Interval.TotalSeconds; await Task.WhenAny(call, Task.Delay(Interval, cancellationToken)) != call; seconds += Interval.TotalSeconds)
        {
            if (cancellationToken.IsCancellationRequested)
            {
                break;
            }

            // The duration is unknown, so report the elapsed seconds without a total.
            var value = new ProgressNotificationValue { Progress = (float)seconds, Message = await TryGetMessageAsync(getMessage, cancellationToken) };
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
