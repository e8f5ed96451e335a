using System.Globalization;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Cluster.Forwarding;

/// <summary>The HTTP 503 response that a follower sends to API clients when no leader is available.</summary>
internal static class LeaderUnavailableResponse
{
    private const int RetryAfterSeconds = 5;
    private static readonly TimeSpan LingerTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Returns whether the client sent a health probe (<c>/readyz</c> or <c>/healthz</c>), as load balancers do. Probes get a response without waiting for a
    /// leader.
    /// </summary>
    public static bool IsHealthProbe(Socket caller)
    {
        if (caller.Available == 0)
        {
            return false;
        }

        Span<byte> prefix = stackalloc byte[16];
        prefix = prefix[..caller.Receive(prefix, SocketFlags.Peek)];
        var path = prefix[(prefix.IndexOf((byte)' ') + 1)..];
        return path.StartsWith("/readyz"u8) || path.StartsWith("/healthz"u8);
    }

    /// <summary>Sends an HTTP 503 response and shuts down the connection.</summary>
    /// <param name="caller">The client's connection.</param>
    /// <param name="reason">The reason why the leader is unreachable, or null if there is no leader.</param>
    /// <param name="cancellationToken">Aborts the response.</param>
    public static async Task SendAsync(NetworkStream caller, string? reason, CancellationToken cancellationToken)
    {
        var problem = reason is null ? "This peer currently has no leader process. " : $"This peer's leader process is unreachable: {reason.TrimEnd('.')}. ";
        var body = new JsonObject
        {
            ["status"] = "standing by",
            ["error"] = $"{problem}Retry in {RetryAfterSeconds} s, or run 'hyperspace cluster status' to list the processes.",
        }.ToJsonString();
        var head = string.Create(
            CultureInfo.InvariantCulture,
            $"HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nContent-Length: {Encoding.UTF8.GetByteCount(body)}\r\n"
                + $"Retry-After: {RetryAfterSeconds}\r\nConnection: close\r\n\r\n"
        );
        using var limit = new TimedCancellation(LingerTimeout, RealTime.Clock, cancellationToken);
        await caller.WriteAsync(Encoding.UTF8.GetBytes(head + body), limit.Token).ConfigureAwait(false);
        caller.Socket.Shutdown(SocketShutdown.Send);

        // Drain the request. Closing a connection with unread data resets it, and the client would lose the response.
        await caller.CopyToAsync(Stream.Null, ForwardingLimits.BufferBytes, limit.Token).ConfigureAwait(false);
    }
}
