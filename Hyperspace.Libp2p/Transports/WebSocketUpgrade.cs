using System.Buffers.Text;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Libp2p.Transports;

/// <summary>
/// Implements the client and server sides of the WebSocket opening handshake (RFC 6455, section 4). Framing is handled by
/// <see cref="WebSocket.CreateFromStream(Stream, WebSocketCreationOptions)"/>.
/// </summary>
/// <remarks>The server accepts any Origin header, because peers are authenticated by Noise and not by the web page that they run in.</remarks>
internal static class WebSocketUpgrade
{
    private const string Magic = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    private const int KeyLength = 16;

    /// <summary>Runs the client handshake and returns the WebSocket as a byte stream.</summary>
    /// <param name="transport">The connection. The returned stream takes ownership of it.</param>
    /// <param name="host">The value of the Host header: a host name or address, and a port.</param>
    /// <param name="cancellationToken">Cancels the handshake.</param>
    /// <exception cref="IOException">The server rejected the request or does not support WebSocket.</exception>
    public static async Task<Stream> ConnectAsync(Stream transport, string host, CancellationToken cancellationToken)
    {
        var key = Convert.ToBase64String(RandomNumberGenerator.GetBytes(KeyLength));
        var request =
            $"GET / HTTP/1.1\r\nHost: {host}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\n\r\n";
        await transport.WriteAsync(Encoding.ASCII.GetBytes(request), cancellationToken).ConfigureAwait(false);
        var (head, rest) = await HttpHead.ReadAsync(transport, cancellationToken).ConfigureAwait(false);
        if (Refusal(head, key) is { } reason)
        {
            throw new IOException($"WebSocket handshake with {host} failed: {reason}");
        }

        return Open(transport, rest, isServer: false);
    }

    /// <summary>Runs the server handshake and returns the WebSocket as a byte stream.</summary>
    /// <exception cref="IOException">The request was rejected with an HTTP error.</exception>
    public static async Task<Stream> AcceptAsync(Stream transport, CancellationToken cancellationToken)
    {
        var (head, rest) = await HttpHead.ReadAsync(transport, cancellationToken).ConfigureAwait(false);
        var (status, fields) = CreateResponse(head);
        await transport.WriteAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 {status}\r\n{fields}\r\n"), cancellationToken).ConfigureAwait(false);
        if (!status.StartsWith("101", StringComparison.Ordinal))
        {
            throw new IOException($"Rejected a WebSocket upgrade request: {status}.");
        }

        return Open(transport, rest, isServer: true);
    }

    /// <summary>Returns the HTTP status and header fields with which to answer a WebSocket handshake request. Each header field ends with CRLF.</summary>
    internal static (string Status, string Fields) CreateResponse(ReadOnlySpan<byte> head)
    {
        const string Closing = "Connection: close\r\nContent-Length: 0\r\n";
        if (
            HttpHead.Parse(head) is not { } request
            || request.FirstLine.Split(' ') is not [var method, var target, "HTTP/1.1"]
            || request.GetSingleValue("Host") is null
        )
        {
            return ("400 Bad Request", Closing);
        }

        if (method != "GET")
        {
            return ("405 Method Not Allowed", "Allow: GET\r\n" + Closing);
        }

        if (target != "/")
        {
            return ("404 Not Found", Closing);
        }

        if (!IsUpgrade(request) || request.GetSingleValue("Sec-WebSocket-Version") != "13")
        {
            return ("426 Upgrade Required", "Upgrade: websocket\r\nConnection: Upgrade, close\r\nSec-WebSocket-Version: 13\r\nContent-Length: 0\r\n");
        }

        if (request.GetSingleValue("Sec-WebSocket-Key") is not { } key || !Base64.IsValid(key, out var length) || length != KeyLength)
        {
            return ("400 Bad Request", Closing);
        }

        return ("101 Switching Protocols", $"Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: {ComputeAcceptKey(key)}\r\n");
    }

    /// <summary>Validates a handshake response. Returns the reason for the failure, or null if the WebSocket is open.</summary>
    internal static string? Refusal(ReadOnlySpan<byte> head, string key)
    {
        if (HttpHead.Parse(head) is not { } response || !response.FirstLine.StartsWith("HTTP/1.1 ", StringComparison.Ordinal))
        {
            return "the response is not HTTP/1.1.";
        }

        if (!response.FirstLine.StartsWith("HTTP/1.1 101", StringComparison.Ordinal))
        {
            return response.FirstLine;
        }

        // No extensions or subprotocols were requested, so the server must not select any.
        var selectsNothing = response.GetSingleValue("Sec-WebSocket-Extensions") is null or "" && response.GetSingleValue("Sec-WebSocket-Protocol") is null;
        var isAccepted = IsUpgrade(response) && response.GetSingleValue("Sec-WebSocket-Accept") == ComputeAcceptKey(key);
        return isAccepted && selectsNothing ? null : "the response headers do not match the request.";
    }

    /// <summary>Computes the Sec-WebSocket-Accept value for a key.</summary>
#pragma warning disable CA5350 // RFC 6455 prescribes SHA-1; it protects nothing.
    internal static string ComputeAcceptKey(string key) => Convert.ToBase64String(SHA1.HashData(Encoding.ASCII.GetBytes(key + Magic)));
#pragma warning restore CA5350

    private static bool IsUpgrade(HttpHead head) => head.HasToken("Upgrade", "websocket") && head.HasToken("Connection", "Upgrade");

    private static WebSocketStream Open(Stream transport, byte[] rest, bool isServer)
    {
        var bytes = rest.Length == 0 ? transport : new PrefixedStream(rest, transport);

        // Yamux keeps the connection alive.
        return new WebSocketStream(WebSocket.CreateFromStream(bytes, new WebSocketCreationOptions { IsServer = isServer, KeepAliveInterval = TimeSpan.Zero }));
    }
}
