using System.Globalization;
using System.Text;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Extracts the top-level <c>id</c> from a JSON-RPC response that is too large to buffer or too malformed to parse. The id can appear anywhere in the message.
/// The scanner reads the message in chunks and buffers only a few bytes.
/// </summary>
internal sealed class JsonRpcResponseIdScanner
{
    private const int MaxTokenBytes = 64;
    private readonly byte[] _token = new byte[MaxTokenBytes];
    private int _length;
    private int _depth;
    private bool _inString;
    private bool _escaped;
    private string? _propertyName;
    private string? _id;
    private bool _isResponse = true;

    /// <summary>The id as JSON text, or null if the message has no id or is a request or notification.</summary>
    public string? Value => _isResponse ? _id : null;

    /// <summary>Scans the next chunk of the message.</summary>
    public void Read(ReadOnlySpan<byte> part)
    {
        for (var i = 0; i < part.Length; i++)
        {
            if (!_inString)
            {
                ReadOutsideString(part[i]);
            }
            else if (_escaped)
            {
                _escaped = false;
                AppendToToken(part.Slice(i, 1));
            }
            else
            {
                // Most of a large message is string content, so skip to the next quote or backslash.
                var end = part[i..].IndexOfAny((byte)'"', (byte)'\\');
                if (end < 0)
                {
                    AppendToToken(part[i..]);
                    return;
                }

                AppendToToken(part.Slice(i, end));
                i += end;
                ReadStringDelimiter(part[i]);
            }
        }
    }

    private void ReadStringDelimiter(byte next)
    {
        _escaped = next == '\\';
        if (_escaped)
        {
            AppendToToken([next]);
            return;
        }

        _inString = false;
        if (_depth == 1 && _propertyName == "id" && GetToken() is { } id)
        {
            _id = $"\"{id}\"";
            _length = 0;
        }
    }

    private void ReadOutsideString(byte next)
    {
        switch (next)
        {
            case (byte)'"':
                _inString = true;
                _length = 0;
                break;
            case (byte)'{' or (byte)'[':
                _depth++;
                break;
            case (byte)'}' or (byte)']':
                EndNumber();
                _depth--;
                break;
            case (byte)',' when _depth == 1:
                EndNumber();
                _propertyName = null;
                _length = 0;
                break;
            case (byte)':' when _depth == 1:
                _propertyName = GetToken();
                _isResponse &= _propertyName != "method";
                _length = 0;
                break;
            default:
                AppendToToken([next]);
                break;
        }
    }

    private void EndNumber()
    {
        if (_depth == 1 && _propertyName == "id" && _id is null && long.TryParse(GetToken(), NumberStyles.Integer, CultureInfo.InvariantCulture, out var id))
        {
            _id = id.ToString(CultureInfo.InvariantCulture);
        }
    }

    private string? GetToken() => _length <= MaxTokenBytes ? Encoding.UTF8.GetString(_token, 0, _length) : null;

    private void AppendToToken(ReadOnlySpan<byte> part)
    {
        if (_depth != 1 || _length > MaxTokenBytes)
        {
            return;
        }

        if (_length + part.Length <= MaxTokenBytes)
        {
            part.CopyTo(_token.AsSpan(_length));
        }

        _length = Math.Min(_length + part.Length, MaxTokenBytes + 1);
    }
}
