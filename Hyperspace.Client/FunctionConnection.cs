using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Hyperspace.Client;

/// <summary>One HTTP/1.1 request from the peer to an offered function. Unlike <see cref="HttpListener"/>, it reports that the peer has disconnected.</summary>
internal sealed class FunctionConnection(Socket socket) : IDisposable
{
    private const int MaxHeaderBytes = 16 * 1024;
    private const int MaxBodyBytes = 8 * 1024 * 1024;

    private readonly NetworkStream _stream = new(socket, ownsSocket: true);
    private readonly byte[] _buffer = new byte[MaxHeaderBytes];
    private string[] _headers = [];
    private ReadOnlyMemory<byte> _bodyStart;

    /// <exception cref="IOException">The connection closed, or the headers are too long.</exception>
    public async Task ReadHeadersAsync(CancellationToken cancellationToken)
    {
        var length = 0;
        var end = -1;
        while (end < 0)
        {
            if (length >= MaxHeaderBytes)
            {
                throw new IOException($"The request's headers exceed {MaxHeaderBytes} bytes.");
            }

            length += await _stream.ReadAtLeastAsync(_buffer.AsMemory(length), 1, cancellationToken: cancellationToken).ConfigureAwait(false);
            end = _buffer.AsSpan(0, length).IndexOf("\r\n\r\n"u8);
        }

        _headers = Encoding.Latin1.GetString(_buffer, 0, end).Split("\r\n");
        _bodyStart = _buffer.AsMemory((end + 4)..length);
    }

    /// <summary>Returns a header's value, or an empty string.</summary>
    public string GetHeader(string name)
    {
        var prefix = $"{name}:";
        var header = Array.Find(_headers, line => line.StartsWith(prefix, StringComparison.OrdinalIgnoreCase));
        return header is null ? "" : header[prefix.Length..].Trim();
    }

    /// <exception cref="IOException">The connection closed, or the body's length is invalid.</exception>
    public async Task<byte[]> ReadBodyAsync(CancellationToken cancellationToken)
    {
        var hasLength = int.TryParse(GetHeader("Content-Length"), CultureInfo.InvariantCulture, out var length);
        if (!hasLength || length < _bodyStart.Length || length > MaxBodyBytes)
        {
            throw new IOException($"Invalid Content-Length: expected at most {MaxBodyBytes}.");
        }

        var body = new byte[length];
        _bodyStart.CopyTo(body);
        await _stream.ReadExactlyAsync(body.AsMemory(_bodyStart.Length), cancellationToken).ConfigureAwait(false);
        return body;
    }

    /// <summary>Discards further input, and completes when the connection ends or the token is canceled.</summary>
    public async Task WaitForCloseAsync(CancellationToken cancellationToken) =>
        await _stream.CopyToAsync(Stream.Null, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    public ValueTask RespondAsync(HttpStatusCode status, (string MediaType, string Body) content, CancellationToken cancellationToken)
    {
        var headers = $"Content-Type: {content.MediaType}; charset=utf-8\r\nContent-Length: {Encoding.UTF8.GetByteCount(content.Body)}";
        var response = $"HTTP/1.1 {(int)status} {status}\r\nConnection: close\r\nHyperspace-Function: true\r\n{headers}\r\n\r\n{content.Body}";
        return _stream.WriteAsync(Encoding.UTF8.GetBytes(response), cancellationToken);
    }

    public void Dispose() => _stream.Dispose();
}
