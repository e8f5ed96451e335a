using System.Text;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.Transports;

/// <summary>The start line and header fields of an HTTP/1.1 message (RFC 9112). Supports only the features that a WebSocket upgrade needs.</summary>
internal sealed class HttpHead
{
    private readonly List<(string Name, string Value)> _fields = [];

    private HttpHead(string firstLine) => FirstLine = firstLine;

    /// <summary>The request line or the status line.</summary>
    public string FirstLine { get; }

    /// <summary>Parses an HTTP head, including its terminating empty line. Returns null if it is invalid.</summary>
    public static HttpHead? Parse(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > SwitchLimits.MaxHttpHeadBytes || !bytes.EndsWith("\r\n\r\n"u8) || bytes.ContainsAnyExceptInRange((byte)'\t', (byte)'~'))
        {
            return null;
        }

        var lines = Encoding.ASCII.GetString(bytes[..^4]).Split("\r\n");
        var head = new HttpHead(lines[0]);
        foreach (var line in lines.AsSpan(1))
        {
            var colon = line.IndexOf(':', StringComparison.Ordinal);
            if (colon <= 0 || line.AsSpan(0, colon).ContainsAny(" \t\r\n") || line.AsSpan().ContainsAny("\r\n"))
            {
                return null;
            }

            head._fields.Add((line[..colon], line[(colon + 1)..].Trim(' ', '\t')));
        }

        return head;
    }

    /// <summary>Returns a header field's value, or null unless the field occurs exactly once.</summary>
    public string? GetSingleValue(string name)
    {
        var values = _fields.Where(f => f.Name.Equals(name, StringComparison.OrdinalIgnoreCase)).Select(f => f.Value).Take(2).ToArray();
        return values is [var only] ? only : null;
    }

    /// <summary>Returns whether a header field's comma-separated values include <paramref name="token"/>.</summary>
    public bool HasToken(string name, string token) =>
        _fields
            .Where(f => f.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
            .SelectMany(f => f.Value.Split(',', StringSplitOptions.TrimEntries))
            .Contains(token, StringComparer.OrdinalIgnoreCase);

    /// <summary>Reads an HTTP head up to its empty line. Also returns any bytes that were read after the head.</summary>
    /// <exception cref="IOException">The stream ended early, or the head exceeds <see cref="SwitchLimits.MaxHttpHeadBytes"/>.</exception>
    public static async Task<(byte[] Head, byte[] Behind)> ReadAsync(Stream stream, CancellationToken cancellationToken)
    {
        var buffer = new byte[SwitchLimits.MaxHttpHeadBytes];
        for (var length = 0; ; )
        {
            var read = await stream.ReadAsync(buffer.AsMemory(length), cancellationToken).ConfigureAwait(false);
            if (read == 0)
            {
                throw new IOException(
                    length == buffer.Length
                        ? $"The HTTP headers exceed the maximum of {SwitchLimits.MaxHttpHeadBytes} bytes."
                        : "The remote peer closed the connection before the HTTP headers were complete."
                );
            }

            var seen = Math.Max(0, length - 3);
            length += read;
            var end = buffer.AsSpan(seen, length - seen).IndexOf("\r\n\r\n"u8);
            if (end >= 0)
            {
                return (buffer[..(seen + end + 4)], buffer[(seen + end + 4)..length]);
            }
        }
    }
}
