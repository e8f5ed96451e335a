using Hyperspace.Libp2p.Relay;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Relay;

/// <summary>Tests circuit forwarding and limits with in-memory streams and a fake clock.</summary>
public class CircuitPipeTests
{
    [Theory]
    [InlineData(1000, 1000)]
    [InlineData(1000, 999)]
    [InlineData(0, 300_000)]
    public async Task Data_within_the_limit_and_half_closes_are_forwarded(int limit, int sent)
    {
        var (a, left) = InMemoryStream.Pair(PeerOf(1), PeerOf(2), "hop");
        var (b, right) = InMemoryStream.Pair(PeerOf(3), PeerOf(2), "stop");
        var running = CircuitPipe.RunAsync(left, right, new RelayLimit(default, (ulong)limit), 777, TimeProvider.System, null, CancellationToken.None);
        var data = new byte[sent];
        new Random(sent).NextBytes(data);
        var writing = WriteAsync(a, data);
        Assert.Equal(data, await b.ReadToEndAsync());
        await writing;
        Assert.False(running.IsCompleted);
        await WriteAsync(b, data);
        Assert.Equal(data, await a.ReadToEndAsync());
        Assert.Equal(CircuitEndReason.Closed, await running.WaitAsync(TestSwitch.Timeout));
    }

    [Fact]
    public async Task Circuit_ends_at_its_time_limit_even_if_the_receiver_does_not_read()
    {
        var time = new FakeTimeProvider();
        var (a, left) = InMemoryStream.Pair(PeerOf(1), PeerOf(2), "hop");
        var (_, right) = InMemoryStream.Pair(PeerOf(3), PeerOf(2), "stop");
        var running = CircuitPipe.RunAsync(left, right, new RelayLimit(TimeSpan.FromMinutes(2), 0), 1024, time, null, CancellationToken.None);
        var writing = WriteAsync(a, new byte[10_000_000]);
        time.Advance(TimeSpan.FromMinutes(1));
        Assert.False(running.IsCompleted);
        time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(CircuitEndReason.TimeLimit, await running.WaitAsync(TestSwitch.Timeout));
        await Assert.ThrowsAnyAsync<IOException>(() => writing);
    }

    private static async Task WriteAsync(InMemoryStream stream, byte[] data)
    {
        await stream.WriteAsync(data);
        await stream.CloseWriteAsync();
    }

    private static Hyperspace.Libp2p.PeerId PeerOf(int seed)
    {
        var bytes = new byte[32];
        bytes[0] = (byte)seed;
        using var keys = Hyperspace.Libp2p.Keys.KeyPair.FromSeed(bytes);
        return keys.PeerId;
    }
}
