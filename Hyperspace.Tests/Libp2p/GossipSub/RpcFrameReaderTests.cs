using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.Libp2p.GossipSub;

public class RpcFrameReaderTests
{
    [Property(MaxTest = 60)]
    public void Frames_are_read_intact_for_any_chunk_size(NonNegativeInt seed)
    {
        var random = new Random(seed.Get);
        var frames = Enumerable
            .Range(0, random.Next(1, 30))
            .Select(_ =>
            {
                var frame = new byte[random.Next(10) == 0 ? random.Next(300_000) : random.Next(300)];
                random.NextBytes(frame);
                return frame;
            })
            .ToList();
        using var reader = new RpcFrameReader(new ChunkedStream([.. frames.SelectMany(Framed)], random), 1 << 20);
        foreach (var frame in frames)
        {
            Assert.Equal(frame, Read(reader)!.Value.ToArray());
        }

        Assert.Null(Read(reader));
    }

    [Fact]
    public void Frame_over_the_limit_is_rejected_at_its_length_prefix()
    {
        using var reader = new RpcFrameReader(new ChunkedStream(Framed(new byte[1001])[..2], new Random(1)), 1000);
        Assert.Throws<InvalidDataException>(() => Read(reader));
    }

    [Fact]
    public void Large_length_prefix_alone_does_not_allocate_a_large_buffer()
    {
        var prefix = new byte[10];
        var length = Varint.Write(prefix, (4UL << 20) - 1);
        using var reader = new RpcFrameReader(new ChunkedStream([.. prefix[..length], 1, 2, 3], new Random(1)), 4 << 20);
        var before = GC.GetAllocatedBytesForCurrentThread();
        Assert.Throws<InvalidDataException>(() => Read(reader));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);
    }

    private static byte[] Framed(byte[] frame)
    {
        var prefix = new byte[10];
        return [.. prefix[..Varint.Write(prefix, (ulong)frame.Length)], .. frame];
    }

    /// <summary>Reads one frame synchronously. The test stream never blocks, so the read completes immediately.</summary>
    private static ReadOnlyMemory<byte>? Read(RpcFrameReader reader)
    {
        var read = reader.ReadAsync(CancellationToken.None);
        Assert.True(read.IsCompleted);
        return read.GetAwaiter().GetResult();
    }

    /// <summary>A stream that returns its bytes in chunks of random size.</summary>
    private sealed class ChunkedStream(byte[] bytes, Random random) : IPeerStream
    {
        private int _position;

        public PeerId RemotePeer => GossipKeys.Peer(1);

        public string Protocol => "/meshsub/1.1.0";

        public ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            var count = Math.Min(Math.Min(buffer.Length, bytes.Length - _position), 1 + random.Next(random.Next(2) == 0 ? 5 : 100_000));
            bytes.AsMemory(_position, count).CopyTo(buffer);
            _position += count;
            return ValueTask.FromResult(count);
        }

        public ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default) =>
            throw new NotSupportedException("The stream is read-only.");

        public ValueTask CloseWriteAsync(CancellationToken cancellationToken = default) => ValueTask.CompletedTask;

        public void Reset() { }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
