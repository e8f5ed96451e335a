namespace Hyperspace.Benchmarks.Net;

/// <summary>Reads lines from a stream and enforces a maximum line length. A line that is too long is discarded, and null is returned in its place.</summary>
internal static class BoundedLineReader
{
    private const int ChunkSize = 64 * 1024;

    /// <summary>Reads lines until the stream ends, blocking the calling thread. Includes an unterminated last line and skips empty lines.</summary>
    public static IEnumerable<byte[]?> Read(Stream stream, int maxLength)
    {
        var chunk = new byte[ChunkSize];
        using var line = new MemoryStream();
        var tooLong = false;
        int count;
        while ((count = stream.Read(chunk)) > 0)
        {
            for (var at = 0; at < count; )
            {
                var length = Array.IndexOf(chunk, (byte)'\n', at, count - at) - at;
                var part = length < 0 ? count - at : length;
                tooLong |= line.Length + part > maxLength;
                if (!tooLong)
                {
                    line.Write(chunk, at, part);
                }

                at += part + 1;
                if (length >= 0)
                {
                    if (tooLong || line.Length > 0)
                    {
                        yield return tooLong ? null : line.ToArray();
                    }

                    line.SetLength(0);
                    tooLong = false;
                }
            }
        }

        if (tooLong || line.Length > 0)
        {
            yield return tooLong ? null : line.ToArray();
        }
    }
}
