using System.Globalization;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Cluster.Forwarding;

/// <summary>What a process that stands by says itself to who calls the API: that nobody runs the peer.</summary>
internal static class UnavailableAnswer
{
    private const int RetrySeconds = 5;
    private static readonly TimeSpan Linger = TimeSpan.FromSeconds(2);

    /// <summary>Whether a caller asks how the peer does, as load balancers do: it is answered at once.</summary>
    public static bool IsForProbe(Socket caller)
    {
        if (caller.Available == 0)
        {
            return false;
        }

        Span<byte> begin = stackalloc byte[16];
        begin = begin[..caller.Receive(begin, SocketFlags.Peek)];
        var path = begin[(begin.IndexOf((byte)' ') + 1)..];
        return path.StartsWith("/readyz"u8) || path.StartsWith("/healthz"u8);
    }

    /// <summary>Answers 503 and ends the connection.</summary>
    /// <param name="caller">The connection.</param>
    /// <param name="reason">Why the peer can't be reached, as a sentence; null: nobody runs it.</param>
    /// <param name="cancellationToken">Ends it at once.</param>
    public static async Task SendAsync(NetworkStream caller, string? reason, CancellationToken cancellationToken)
    {
        var sentence = reason is null
            ? "No process runs this peer now. "
            : $"The process that runs this peer can't be reached from here: {reason.TrimEnd('.')}. ";
        var body = new JsonObject
        {
            ["status"] = "standing by",
            ["error"] = $"{sentence}Try again in {RetrySeconds} s; 'hyperspace cluster status' lists the processes.",
        }.ToJsonString();
        var head = string.Create(
            CultureInfo.InvariantCulture,
            $"HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nContent-Length: {Encoding.UTF8.GetByteCount(body)}\r\n"
                + $"Retry-After: {RetrySeconds}\r\nConnection: close\r\n\r\n"
        );
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(Linger);
        await caller.WriteAsync(Encoding.UTF8.GetBytes(head + body), limit.Token).ConfigureAwait(false);
        caller.Socket.Shutdown(SocketShutdown.Send);

        // A connection that is closed before all was read is reset, and its answer lost.
        await caller.CopyToAsync(Stream.Null, ForwardingLimits.BufferBytes, limit.Token).ConfigureAwait(false);
    }
}
