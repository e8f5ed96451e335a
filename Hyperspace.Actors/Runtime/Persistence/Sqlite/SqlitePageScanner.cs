using System.Buffers.Binary;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// Reads rows directly from the leaf pages of a damaged file (sqlite.org/fileformat2.html). SQL cannot salvage them: without the schema or a table's root
/// page, it reaches no row of the table. The rows come from all tables with a rowid and may be garbage, so the caller must verify them.
/// </summary>
internal static class SqlitePageScanner
{
    // SQLite's default. The header that states the size may be damaged.
    private const int PageBytes = 4096;
    private const byte TableLeaf = 13;
    private const int MaxLocalBytes = PageBytes - 35;
    private const int MinLocalBytes = ((PageBytes - 12) * 32 / 255) - 23;
    private const int MaxRowBytes = 1024 * 1024;

    private const int LogHeaderBytes = 32;
    private const int LogSaltOffset = 16;
    private const int FrameHeaderBytes = 24;
    private const int FrameBytes = FrameHeaderBytes + PageBytes;
    private const int FramePageCountOffset = 4;
    private const int FrameSaltOffset = 8;
    private const int SaltBytes = 8;

    private static ReadOnlySpan<byte> FixedTypeLengths => [0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0];

    /// <summary>Returns each readable row's rowid, numbers, strings, bytes and nulls. The write-ahead log is first copied into the closed file.</summary>
    public static IEnumerable<(long Id, object?[] Values)> ReadRows(string path)
    {
        using var file = File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite);
        ApplyLog(file, File.Exists(path + "-wal") ? File.ReadAllBytes(path + "-wal") : []);
        for (var number = 2L; (number - 1) * PageBytes < RandomAccess.GetLength(file); number++)
        {
            var page = ReadPage(file, number);
            var cells = page[0] == TableLeaf ? Math.Min((int)BinaryPrimitives.ReadUInt16BigEndian(page.AsSpan(3)), PageBytes / 4) : 0;
            for (var cell = 0; cell < cells; cell++)
            {
                var offset = BinaryPrimitives.ReadUInt16BigEndian(page.AsSpan(8 + (2 * cell)));
                if (ReadPayload(file, page, offset, out var id) is { } payload && Decode(payload) is { } row)
                {
                    yield return (id, row);
                }
            }
        }
    }

    // A frame holds a page's number, the page count if it ends a commit, the log's salt, a checksum and the page. Frames with another salt are stale.
    private static void ApplyLog(SafeFileHandle file, byte[] log)
    {
        var frames = log.Skip(LogHeaderBytes)
            .Chunk(FrameBytes)
            .TakeWhile(frame => frame.Length == FrameBytes && frame.AsSpan(FrameSaltOffset, SaltBytes).SequenceEqual(log.AsSpan(LogSaltOffset, SaltBytes)))
            .ToList();
        var lastCommit = frames.FindLastIndex(frame => BinaryPrimitives.ReadUInt32BigEndian(frame.AsSpan(FramePageCountOffset)) != 0);
        var maxOffset = RandomAccess.GetLength(file) + int.MaxValue;
        foreach (var frame in frames.Take(lastCommit + 1))
        {
            var pageNumber = BinaryPrimitives.ReadUInt32BigEndian(frame);
            RandomAccess.Write(file, frame.AsSpan(FrameHeaderBytes), Math.Clamp((pageNumber - 1L) * PageBytes, 0, maxOffset));
        }
    }

    private static byte[] ReadPage(SafeFileHandle file, long number)
    {
        var page = new byte[PageBytes];
        RandomAccess.Read(file, page, Math.Max(0, number - 1) * PageBytes);
        return page;
    }

    // A cell holds the payload's size, the rowid, the start of the payload, and the number of the first overflow page.
    private static byte[]? ReadPayload(SafeFileHandle file, byte[] page, int at, out long id)
    {
        var size = ReadVarint(page, ref at);
        id = ReadVarint(page, ref at);
        var fitted = size <= MaxLocalBytes ? size : MinLocalBytes + ((size - MinLocalBytes) % (PageBytes - 4));
        var local = fitted <= MaxLocalBytes ? (int)fitted : MinLocalBytes;
        if (size > MaxRowBytes || at + local + (local < size ? 4 : 0) > PageBytes)
        {
            return null;
        }

        var payload = new byte[size];
        Array.Copy(page, at, payload, 0, local);
        var link = at + local;
        for (var filled = local; filled < size; filled += PageBytes - 4)
        {
            page = ReadPage(file, BinaryPrimitives.ReadUInt32BigEndian(page.AsSpan(link)));
            Array.Copy(page, 4, payload, filled, Math.Min(PageBytes - 4, size - filled));
            link = 0;
        }

        return payload;
    }

    // A payload holds the size of its header, the serial type of each column, and then the values.
    private static object?[]? Decode(byte[] payload)
    {
        var at = 0;
        var values = new List<object?>();
        var headerEnd = ReadVarint(payload, ref at);
        var start = headerEnd;
        while (at < headerEnd)
        {
            var type = ReadVarint(payload, ref at);
            var length = type >= 12 ? (type - 12) / 2 : FixedTypeLengths[(int)type];
            if (start + length > payload.Length)
            {
                return null;
            }

            var bytes = payload[(int)start..(int)(start + length)];
            start += length;
            values.Add(
                type switch
                {
                    >= 1 and <= 6 => bytes.Skip(1).Aggregate((long)(sbyte)bytes[0], (number, next) => (number << 8) | next),
                    7 => BinaryPrimitives.ReadDoubleBigEndian(bytes),
                    8 or 9 => type - 8,
                    >= 12 => type % 2 == 0 ? bytes : Encoding.UTF8.GetString(bytes),
                    _ => null,
                }
            );
        }

        return [.. values];
    }

    private static long ReadVarint(byte[] bytes, ref int at)
    {
        var value = 0L;
        var end = Math.Min(bytes.Length, at + 8);
        for (var hasMore = true; hasMore && at < end; at++)
        {
            value = (value << 7) + (bytes[at] & 0x7f);
            hasMore = bytes[at] >= 0x80;
        }

        return value;
    }
}
