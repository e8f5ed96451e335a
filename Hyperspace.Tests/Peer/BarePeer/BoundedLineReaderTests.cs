using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Benchmarks.Net;

namespace Hyperspace.Tests.BarePeer;

public class BoundedLineReaderTests
{
    private const int Max = 8;

    [Property]
    public Property Input_is_split_at_newlines_regardless_of_chunk_size(NonEmptyArray<byte> bytes, PositiveInt chunkSize)
    {
        // Use a small alphabet so that newlines are frequent.
        var input = bytes.Get.Select(b => (byte)(b % 4 == 0 ? '\n' : 'a' + (b % 4))).ToArray();
        var expected = System.Text.Encoding.ASCII.GetString(input).Split('\n').Where(l => l.Length > 0).Select(l => l.Length > Max ? null : l);
        using var stream = new ChunkedStream(input, chunkSize.Get);
        var read = BoundedLineReader.Read(stream, Max).Select(l => l is null ? null : System.Text.Encoding.ASCII.GetString(l));
        return expected.SequenceEqual(read).ToProperty();
    }

    private sealed class ChunkedStream(byte[] bytes, int chunkSize) : MemoryStream(bytes)
    {
        public override int Read(byte[] buffer, int offset, int count) => base.Read(buffer, offset, Math.Min(count, chunkSize));

        public override int Read(Span<byte> buffer) => base.Read(buffer[..Math.Min(buffer.Length, chunkSize)]);
    }
}
