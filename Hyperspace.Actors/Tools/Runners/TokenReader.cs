using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>
/// Splits a streamed HTTP body into tokens. Each token is either a line or the data of a server-sent event (WHATWG HTML, "Server-sent events"). The body is
/// read one token at a time, so a slow consumer also slows down the sending server.
/// </summary>
/// <param name="body">The response body. The caller retains ownership.</param>
/// <param name="isEventStream">Whether the body is an event stream.</param>
internal sealed class TokenReader(Stream body, bool isEventStream)
{
    /// <summary>The maximum size of a line or token, in bytes.</summary>
    public const int MaxTokenBytes = 64 * 1024;

    /// <summary>The maximum size of a body, in bytes.</summary>
    public const long MaxBodyBytes = 64L * 1024 * 1024;

    private const string DoneMarker = "[DONE]";
    private readonly PipeReader _pipe = PipeReader.Create(body, new StreamPipeReaderOptions(leaveOpen: true));
    private readonly StringBuilder _data = new();
    private bool _hasData;
    private bool _ended;
    private long _bytesRead;

    /// <summary>Reads the next token, or returns null at the end of the stream. If a token reports an error, no further tokens follow.</summary>
    public async ValueTask<ToolToken?> ReadAsync(CancellationToken cancellationToken)
    {
        while (!_ended)
        {
            string? line;
            try
            {
                line = await ReadLineAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or HttpRequestException or InvalidDataException)
            {
                _ended = true;
                return new ToolToken("", ErrorText.Format(ErrorCodes.ToolFailed, $"The endpoint's stream failed: {FailureReasons.Describe(e)}"));
            }

            _ended = line is null;
            if (!isEventStream)
            {
                return line is null ? null : new ToolToken(line);
            }

            // An incomplete event at the end of the body is discarded, as the standard requires.
            if (line is { Length: 0 } && _hasData)
            {
                var data = _data.ToString();
                _data.Clear();
                _hasData = false;
                _ended = data == DoneMarker;
                return _ended ? null : new ToolToken(data);
            }

            if (line is not null && !Append(line))
            {
                _ended = true;
                return new ToolToken("", ErrorText.Format(ErrorCodes.TooLarge, $"The endpoint sent an event that exceeds {MaxTokenBytes} characters."));
            }
        }

        return null;
    }

    /// <summary>Appends a line to the current event. Returns false if the event exceeds the size limit.</summary>
    private bool Append(string line)
    {
        if (!line.StartsWith("data", StringComparison.Ordinal) || (line.Length > 4 && line[4] != ':'))
        {
            return true;
        }

        if (_hasData)
        {
            _data.Append('\n');
        }

        _hasData = true;
        _data.Append(line.AsSpan(line.Length > 5 && line[5] == ' ' ? 6 : Math.Min(5, line.Length)));
        return _data.Length <= MaxTokenBytes;
    }

    private async ValueTask<string?> ReadLineAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var read = await _pipe.ReadAsync(cancellationToken).ConfigureAwait(false);
            var buffer = read.Buffer;
            if (buffer.PositionOf((byte)'\n') is { } end)
            {
                var line = buffer.Slice(0, end);
                _bytesRead += line.Length + 1;
                var text = Encoding.UTF8.GetString(line.Length > MaxTokenBytes ? throw TooLong() : line).TrimEnd('\r');
                _pipe.AdvanceTo(buffer.GetPosition(1, end));
                if (_bytesRead <= MaxBodyBytes)
                {
                    return text;
                }

                throw new InvalidDataException($"the body exceeds {MaxBodyBytes} bytes.");
            }

            if (buffer.Length > MaxTokenBytes)
            {
                throw TooLong();
            }

            if (read.IsCompleted)
            {
                var rest = Encoding.UTF8.GetString(buffer);
                _pipe.AdvanceTo(buffer.End);
                return rest.Length > 0 ? rest : null;
            }

            _pipe.AdvanceTo(buffer.Start, buffer.End);
        }
    }

    private static InvalidDataException TooLong() => new($"a line exceeds {MaxTokenBytes} bytes.");
}
