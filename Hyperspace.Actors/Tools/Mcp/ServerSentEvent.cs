using System.Buffers;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>Parses one server-sent event (HTML Living Standard, 9.2).</summary>
internal static class ServerSentEvent
{
    /// <summary>Returns the event's <c>data</c> lines joined by newlines, or an empty buffer if there are none.</summary>
    public static ReadOnlyMemory<byte> DataOf(ReadOnlyMemory<byte> text)
    {
        ReadOnlyMemory<byte> only = default;
        ArrayBufferWriter<byte>? several = null;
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
            if (only.IsEmpty)
            {
                only = line;
                continue;
            }

            if (several is null)
            {
                several = new ArrayBufferWriter<byte>();
                several.Write(only.Span);
            }

            several.Write("\n"u8);
            several.Write(line.Span);
        }

        return several?.WrittenMemory ?? only;
    }
}
