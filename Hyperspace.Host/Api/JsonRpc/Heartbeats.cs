using Hyperspace.Client.Transport;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>Shows a remote client and its proxy that a slow response is still coming. A heartbeat is a space, which is valid before any JSON.</summary>
internal static class Heartbeats
{
    private static readonly byte[] Space = " "u8.ToArray();

    /// <summary>Starts a timer that sends heartbeats. Returns null for a local caller, which has no other process to turn to.</summary>
    public static ITimer? Start(Action<byte[]> send) =>
        RequestScope.Caller.IsRemote
            ? RealTime.Clock.CreateTimer(_ => send(Space), null, SilenceHandler.HeartbeatInterval, SilenceHandler.HeartbeatInterval)
            : null;

    /// <summary>Returns the result of work that does not use the response. The first heartbeat starts a JSON response with status 200.</summary>
    public static async Task<T> SendUntilAsync<T>(HttpResponse response, Task<T> work)
    {
        while (RequestScope.Caller.IsRemote && !await CompletesInIntervalAsync(work))
        {
            if (!response.HasStarted)
            {
                response.ContentType = "application/json";
                response.Headers["X-Accel-Buffering"] = "no";
            }

            // Writing to a disconnected client is a no-op.
            await response.BodyWriter.WriteAsync(Space);
        }

        return await work;
    }

    /// <summary>Writes the whole JSON body of a response, after any heartbeats.</summary>
    public static async Task CompleteAsync(HttpResponse response, ReadOnlyMemory<byte> json)
    {
        if (!response.HasStarted)
        {
            response.ContentType = "application/json";

            // Without a content length, the response is chunked and the final chunk costs an extra packet.
            response.ContentLength = json.Length;
        }

        await response.BodyWriter.WriteAsync(json);
    }

    private static async Task<bool> CompletesInIntervalAsync(Task work)
    {
        await work.WaitAsync(SilenceHandler.HeartbeatInterval, RealTime.Clock).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return work.IsCompleted;
    }
}
