using System.Buffers;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>Parses one server-sent event (HTML Living Standard, 9.2).</summary>
internal static class ServerSentEvent
{
    /// <summary>Returns the event's <c>data</c> lines joined by newlines, or an empty buffer if there are none.</summary>
    public static ReadOnlyMemory<byte> GetData(ReadOnlyMemory<byte> text)
    {
        ReadOnlyMemory<byte> firstLine = default;
        ArrayBufferWriter<byte>? joined = null;
        while (!text.IsEmpty)
        {
            var end = text.Span.IndexOf((byte)'\n');
            var line = end < 0 ? text : text[..end];
            text = end < 0 ? default : text[(end + 1)..];
            if (!line.Span.StartsWith("data:"u8))
            {
                continue;
            }

            line = line["data:".Length..];
            if (firstLine.IsEmpty)
            {
                firstLine = line;
                continue;
            }

            if (joined is null)
            {
                joined = new ArrayBufferWriter<byte>();
                joined.Write(firstLine.Span);
            }

            joined.Write("\n"u8);
            joined.Write(line.Span);
        }

        return joined?.WrittenMemory ?? firstLine;
    }
}
