using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Common;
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
    Whole,

    /// <summary>The body contains no messages, as on an error page. Only its length is limited.</summary>
    None,
}

/// <summary>
/// Sanitizes an MCP server's output so that a bad response cannot affect other calls. The client library closes the connection on some invalid responses and
/// silently drops others, which leaves their calls hanging. This stream replaces an oversized or unparsable response with an error for that call, and replaces
/// lone surrogates with U+FFFD.
/// </summary>
internal sealed class McpMessageStream(Stream inner, McpFraming framing) : ReadOnlyStream(inner)
{
    /// <summary>
    /// The maximum size of a message, in bytes. Allows for servers that send a base64 image twice, in both the content and the structured result.
    /// </summary>
    public const int MaxMessage = 12 * 1024 * 1024;

    /// <summary>The JSON-RPC error code of the errors that replace invalid responses.</summary>
    public const int Unusable = -32099;

    private const int KeptCapacity = 64 * 1024;

    private readonly byte[] _chunk = new byte[16 * 1024];
    private Memory<byte> _unread;
    private ArrayBufferWriter<byte> _message = new();
    private AnswerId? _overlong;
    private ReadOnlyMemory<byte> _ready;
    private bool _handedOver;
    private bool _ended;
    private int _lineLength;
    private long _passed;

    /// <summary>Creates an HTTP handler that wraps each response body in this stream.</summary>
    public static ResponseWrappingHandler Answers(HttpMessageHandler inner) => new(inner, (body, response) => new McpMessageStream(body, FramingOf(response)));

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (framing == McpFraming.None)
        {
            var passed = await Inner.ReadAsync(buffer[..(int)Math.Min(buffer.Length, MaxMessage - _passed)], cancellationToken).ConfigureAwait(false);
            _passed += passed;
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

            if (TakePart() || _ended)
            {
                Complete();
            }
        }

        var count = Math.Min(buffer.Length, _ready.Length);
        _ready[..count].CopyTo(buffer);
        _ready = _ready[count..];
        return count;
    }

    private static McpFraming FramingOf(HttpResponseMessage response) =>
        (response.IsSuccessStatusCode, response.Content.Headers.ContentType?.MediaType) switch
        {
            (true, "text/event-stream") => McpFraming.Events,
            (true, "application/json") => McpFraming.Whole,
            _ => McpFraming.None,
        };

    // Returns true if the consumed bytes complete a message.
    private bool TakePart()
    {
        var end = framing == McpFraming.Whole ? -1 : _unread.Span.IndexOf((byte)'\n');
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
        if (_handedOver)
        {
            _handedOver = false;
            Clear();
        }

        if (_overlong is null && _message.WrittenCount + part.Length > MaxMessage)
        {
            _overlong = new AnswerId();
            _overlong.Read(_message.WrittenSpan);
            Clear();
        }

        if (_overlong is null)
        {
            _message.Write(part);
        }
        else
        {
            _overlong.Read(part);
        }
    }

    private void Clear()
    {
        if (_message.Capacity > KeptCapacity)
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
        _ready = _overlong is null
            ? Readable(MemoryMarshal.AsMemory(_message.WrittenMemory))
            : ErrorOf(_overlong, $"The response exceeds {MaxMessage} bytes.") ?? default;
        _overlong = null;
        _handedOver = true;
    }

    private ReadOnlyMemory<byte> Readable(Memory<byte> message)
    {
        SurrogatePairs.ReplaceUnpaired(message.Span);
        var json = (framing == McpFraming.Events ? ServerSentEvent.DataOf(message) : message).Span.Trim(" \t\r\n"u8);
        if (json.IsEmpty || FaultOf(json) is not { } fault)
        {
            return message;
        }

        var id = new AnswerId();
        id.Read(json);
        return ErrorOf(id, $"The response could not be parsed: {fault}") ?? message;
    }

    // Returns null if the message is not a response to any request.
    private ReadOnlyMemory<byte>? ErrorOf(AnswerId id, string reason)
    {
        if (id.Value is not { } value)
        {
            return null;
        }

        var error = $$$"""{"jsonrpc":"2.0","id":{{{value}}},"error":{"code":{{{Unusable}}},"message":{{{JsonSerializer.Serialize(reason)}}}}}""";
        return Encoding.UTF8.GetBytes(framing == McpFraming.Events ? $"data: {error}\n\n" : error + "\n");
    }

    private static string? FaultOf(ReadOnlySpan<byte> json)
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
