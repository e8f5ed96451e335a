using System.Net;
using System.Text.Json.Nodes;
using Hyperspace.Libp2p;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Keeps a <c>subscriptions/listen</c> request open, which is the only way to learn that a server's tools changed since MCP revision 2026-07-28. The client
/// library has no method for it.
/// </summary>
/// <param name="tools">The server's tool list.</param>
/// <param name="time">The time provider.</param>
internal sealed class McpToolSubscription(McpToolCache tools, TimeProvider time)
{
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);

    private volatile bool _wasAcknowledged;

    /// <summary>Handles the server's acknowledgment. The list may have changed while no request was open.</summary>
    public ValueTask OnAcknowledged(JsonRpcNotification notification, CancellationToken cancellationToken)
    {
        _wasAcknowledged = true;
        tools.Expire();
        return ValueTask.CompletedTask;
    }

    /// <summary>Subscribes, and subscribes again whenever the request ends. Returns when canceled, or if the server has no subscriptions.</summary>
    /// <param name="listen">Sends the request with the given parameters, and completes when it ends.</param>
    /// <param name="cancellationToken">Ends the subscription.</param>
    public async Task RunAsync(Func<JsonObject, Task> listen, CancellationToken cancellationToken)
    {
        var backoff = InitialBackoff;
        while (!cancellationToken.IsCancellationRequested)
        {
            var since = time.GetTimestamp();
            var wasInterrupted = await ListenAsync(listen).ConfigureAwait(false);
            if (!wasInterrupted && !_wasAcknowledged)
            {
                return;
            }

            backoff = time.GetElapsedTime(since) > backoff ? InitialBackoff : ExponentialBackoff.GetNext(backoff, MaxBackoff);
            await Task.Delay(backoff, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // Returns true if an outage ended the request, and false if the server answered or rejected it.
    private static async Task<bool> ListenAsync(Func<JsonObject, Task> listen)
    {
        try
        {
            await listen(new JsonObject { ["notifications"] = new JsonObject { ["toolsListChanged"] = true } }).ConfigureAwait(false);
            return false;
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e))
        {
            return e
                is not (
                    McpProtocolException { ErrorCode: not McpErrorCode.InternalError }
                    or HttpRequestException { StatusCode: < HttpStatusCode.InternalServerError and not HttpStatusCode.TooManyRequests }
                );
        }
    }
}
