using System.Buffers;
using System.Text;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.Multistream;

/// <summary>Thrown when the remote peer violates multistream-select or supports none of the proposed protocols.</summary>
public sealed class MultistreamException(string message, Exception? inner = null) : ProtocolViolationException(message, inner);

/// <summary>
/// Reads multistream-select tokens. A token is a uvarint length followed by text and a newline (<c>\n</c>), and the length includes the newline. The reader
/// never requests more bytes than the current token needs, so data that follows the negotiation stays in the channel.
/// </summary>
internal sealed class MultistreamToken
{
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);
    private readonly byte[] _prefix = new byte[2];
    private int _prefixLength;
    private byte[]? _body;
    private int _bodyLength;

    /// <summary>The maximum number of bytes to pass to the next <see cref="Push"/> call.</summary>
    public int BytesNeeded => _body is null ? 1 : _body.Length - _bodyLength;

    /// <summary>Writes an encoded token.</summary>
    public static void Write(IBufferWriter<byte> writer, string text)
    {
        var length = Utf8.GetByteCount(text) + 1;
        if (length > SwitchLimits.MaxMultistreamTokenBytes)
        {
            throw new ArgumentException($"The protocol id exceeds the maximum of {SwitchLimits.MaxMultistreamTokenBytes - 1} bytes.", nameof(text));
        }

        Varint.Write(writer, (ulong)length);
        var span = writer.GetSpan(length);
        Utf8.GetBytes(text, span);
        span[length - 1] = (byte)'\n';
        writer.Advance(length);
    }

    /// <summary>Consumes up to <see cref="BytesNeeded"/> bytes. Returns the token, or null if it is incomplete.</summary>
    /// <exception cref="MultistreamException">The token is too long, does not end in a newline, or is not valid UTF-8.</exception>
    public string? Push(ReadOnlySpan<byte> bytes)
    {
        if (_body is null)
        {
            _prefix[_prefixLength++] = bytes[0];
            switch (Varint.TryRead(_prefix.AsSpan(0, _prefixLength), out var length, out _))
            {
                case OperationStatus.Done when length is > 0 and <= SwitchLimits.MaxMultistreamTokenBytes:
                    _body = new byte[length];
                    return null;
                case OperationStatus.NeedMoreData when _prefixLength < _prefix.Length:
                    return null;
                default:
                    throw new MultistreamException($"Invalid multistream-select token length: expected 1 to {SwitchLimits.MaxMultistreamTokenBytes} bytes.");
            }
        }

        bytes.CopyTo(_body.AsSpan(_bodyLength));
        _bodyLength += bytes.Length;
        if (_bodyLength < _body.Length)
        {
            return null;
        }

        var body = _body;
        _body = null;
        _bodyLength = _prefixLength = 0;
        if (body[^1] != '\n')
        {
            throw new MultistreamException("Invalid multistream-select token: expected a trailing newline.");
        }

        try
        {
            return Utf8.GetString(body, 0, body.Length - 1);
        }
        catch (ArgumentException e)
        {
            throw new MultistreamException("Invalid multistream-select token: expected UTF-8.", e);
        }
    }
}
