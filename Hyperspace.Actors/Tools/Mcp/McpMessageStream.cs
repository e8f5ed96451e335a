using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>The framing that delimits messages in an MCP server's output.</summary>
internal enum McpFraming
{
    /// <summary>Each line is a message (stdio).</summary>
    Lines,

    /// <summary>Each server-sent event is a message.</summary>
    Events,

    /// <summary>The entire body is one message.</summary>
    SingleMessage,

    /// <summary>
    /// The HTTP response body contains no MCP messages, for example because it is an error page. The body is passed through unchanged, up to a size limit.
    /// </summary>
    None,
}

/// <summary>
/// Sanitizes an MCP server's output so that one bad response cannot affect other calls. The MCP client library handles invalid responses poorly. It either
/// closes the connection or silently drops the response, which leaves the call waiting. This stream therefore replaces an oversized or unparsable response with
/// an error response for the same call. It also replaces unpaired UTF-16 surrogates with U+FFFD.
/// </summary>
internal sealed class McpMessageStream(Stream inner, McpFraming framing) : ReadOnlyStream(inner)
{
    /// <summary>
    /// The maximum size of a message, in bytes. The limit is high because some servers send a base64 image twice: in the content and in the structured result.
    /// </summary>
    public const int MaxMessageBytes = 12 * 1024 * 1024;

    /// <summary>The JSON-RPC error code that a call receives when the MCP server's response to it is invalid.</summary>
    public const int InvalidResponseCode = -32099;

    private const int MaxRetainedCapacity = 64 * 1024;

    private readonly byte[] _chunk = new byte[16 * 1024];
    private Memory<byte> _unread;
    private ArrayBufferWriter<byte> _message = new();
    private JsonRpcResponseIdScanner? _oversizedScanner;
    private ReadOnlyMemory<byte> _ready;
    private bool _isMessageEmitted;
    private bool _ended;
    private int _lineLength;
    private long _passedThroughBytes;

    /// <summary>Creates an HTTP handler that wraps each response body in this stream.</summary>
    public static ResponseWrappingHandler WrapResponses(HttpMessageHandler inner) =>
        new(inner, (body, response) => new McpMessageStream(body, GetFraming(response)));

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (framing == McpFraming.None)
        {
            var allowed = (int)Math.Min(buffer.Length, MaxMessageBytes - _passedThroughBytes);
            var passed = await Inner.ReadAsync(buffer[..allowed], cancellationToken).ConfigureAwait(false);
            _passedThroughBytes += passed;
            return passed;
        }

        while (_ready.IsEmpty && !_ended)
        {
            if (_unread.IsEmpty)
            {
                var read = await Inner.ReadAsync(_chunk, cancellationToken).ConfigureAwait(false);
                _unread = _chunk.AsMemory(0, read);
                _ended = read == 0;
            }

            var isMessageComplete = ConsumeChunk();
            if (isMessageComplete || _ended)
            {
                Complete();
            }
        }

        var count = Math.Min(buffer.Length, _ready.Length);
        _ready[..count].CopyTo(buffer);
        _ready = _ready[count..];
        return count;
    }

    private static McpFraming GetFraming(HttpResponseMessage response) =>
        (response.IsSuccessStatusCode, response.Content.Headers.ContentType?.MediaType) switch
        {
            // An OAuth token response can have an "id", and would be mistaken for an invalid JSON-RPC response.
            _ when response.RequestMessage?.Content is FormUrlEncodedContent => McpFraming.None,
            (true, "text/event-stream") => McpFraming.Events,
            (true, "application/json") => McpFraming.SingleMessage,
            _ => McpFraming.None,
        };

    // Returns true if the consumed bytes complete a message.
    private bool ConsumeChunk()
    {
        var end = framing == McpFraming.SingleMessage ? -1 : _unread.Span.IndexOf((byte)'\n');
        var part = end < 0 ? _unread.Span : _unread.Span[..(end + 1)];
        Add(part);
        _unread = _unread[part.Length..];
        _lineLength += part.TrimEnd("\r\n"u8).Length;
        if (end < 0)
        {
            return false;
        }

        var blank = _lineLength == 0;
        _lineLength = 0;
        return framing == McpFraming.Lines || blank;
    }

    private void Add(ReadOnlySpan<byte> part)
    {
        if (_isMessageEmitted)
        {
            _isMessageEmitted = false;
            Clear();
        }

        if (_oversizedScanner is null && _message.WrittenCount + part.Length > MaxMessageBytes)
        {
            _oversizedScanner = new JsonRpcResponseIdScanner();
            _oversizedScanner.Read(_message.WrittenSpan);
            Clear();
        }

        if (_oversizedScanner is null)
        {
            _message.Write(part);
        }
        else
        {
            _oversizedScanner.Read(part);
        }
    }

    private void Clear()
    {
        if (_message.Capacity > MaxRetainedCapacity)
        {
            _message = new ArrayBufferWriter<byte>();
        }
        else
        {
            _message.ResetWrittenCount();
        }
    }

    private void Complete()
    {
        _ready = _oversizedScanner is null
            ? Sanitize(MemoryMarshal.AsMemory(_message.WrittenMemory))
            : CreateErrorResponse(_oversizedScanner, $"The response exceeds {MaxMessageBytes} bytes.") ?? default;
        _oversizedScanner = null;
        _isMessageEmitted = true;
    }

    private ReadOnlyMemory<byte> Sanitize(Memory<byte> message)
    {
        SurrogatePairs.ReplaceUnpaired(message.Span);
        var payload = framing == McpFraming.Events ? ServerSentEvent.GetData(message) : message;
        var json = payload.Span.Trim(" \t\r\n"u8);
        if (json.IsEmpty || GetParseError(json) is not { } fault)
        {
            return message;
        }

        var id = new JsonRpcResponseIdScanner();
        id.Read(json);
        return CreateErrorResponse(id, $"The response could not be parsed: {fault}") ?? message;
    }

    // Returns null if the message is not a response to any request.
    private ReadOnlyMemory<byte>? CreateErrorResponse(JsonRpcResponseIdScanner id, string reason)
    {
        if (id.Value is not { } value)
        {
            return null;
        }

        var error = $$$"""{"jsonrpc":"2.0","id":{{{value}}},"error":{"code":{{{InvalidResponseCode}}},"message":{{{JsonSerializer.Serialize(reason)}}}}}""";
        return Encoding.UTF8.GetBytes(framing == McpFraming.Events ? $"data: {error}\n\n" : error + "\n");
    }

    private static string? GetParseError(ReadOnlySpan<byte> json)
    {
        try
        {
            JsonSerializer.Deserialize(json, McpJsonUtilities.DefaultOptions.GetTypeInfo(typeof(JsonRpcMessage)));
            return null;
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or FormatException or ArgumentException)
        {
            return Truncation.ToLength(e.Message, 300);
        }
    }
}
