using System.Globalization;
using System.Text;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Extracts the top-level <c>id</c> from a JSON-RPC response that is too large to buffer or too malformed to parse. The id can be at any position. The scanner
/// reads the message in chunks and buffers only a few bytes.
/// </summary>
internal sealed class AnswerId
{
    private const int MaxToken = 64;
    private readonly byte[] _token = new byte[MaxToken];
    private int _length;
    private int _depth;
    private bool _inText;
    private bool _escaped;
    private string? _member;
    private string? _id;
    private bool _isAnswer = true;

    /// <summary>The id as JSON text, or null if the message has no id or is a request or notification.</summary>
    public string? Value => _isAnswer ? _id : null;

    /// <summary>Scans the next chunk of the message.</summary>
    public void Read(ReadOnlySpan<byte> part)
    {
        for (var i = 0; i < part.Length; i++)
        {
            if (!_inText)
            {
                ReadOutside(part[i]);
            }
            else if (_escaped)
            {
                _escaped = false;
                Keep(part.Slice(i, 1));
            }
            else
            {
                // Most of a large message is string content, so skip to the next quote or backslash.
                var end = part[i..].IndexOfAny((byte)'"', (byte)'\\');
                if (end < 0)
                {
                    Keep(part[i..]);
                    return;
                }

                Keep(part.Slice(i, end));
                i += end;
                ReadInText(part[i]);
            }
        }
    }

    private void ReadInText(byte next)
    {
        _escaped = next == '\\';
        if (_escaped)
        {
            Keep([next]);
            return;
        }

        _inText = false;
        if (_depth == 1 && _member == "id" && Token() is { } id)
        {
            _id = $"\"{id}\"";
            _length = 0;
        }
    }

    private void ReadOutside(byte next)
    {
        switch (next)
        {
            case (byte)'"':
                _inText = true;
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
                _member = null;
                _length = 0;
                break;
            case (byte)':' when _depth == 1:
                _member = Token();
                _isAnswer &= _member != "method";
                _length = 0;
                break;
            default:
                Keep([next]);
                break;
        }
    }

    private void EndNumber()
    {
        if (_depth == 1 && _member == "id" && _id is null && long.TryParse(Token(), NumberStyles.Integer, CultureInfo.InvariantCulture, out var id))
        {
            _id = id.ToString(CultureInfo.InvariantCulture);
        }
    }

    private string? Token() => _length <= MaxToken ? Encoding.UTF8.GetString(_token, 0, _length) : null;

    private void Keep(ReadOnlySpan<byte> part)
    {
        if (_depth != 1 || _length > MaxToken)
        {
            return;
        }

        if (_length + part.Length <= MaxToken)
        {
            part.CopyTo(_token.AsSpan(_length));
        }

        _length = Math.Min(_length + part.Length, MaxToken + 1);
    }
}
