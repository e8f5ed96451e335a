using System.Buffers.Binary;
using Hyperspace.Libp2p.Perf;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Perf;

public class PerfServiceTests
{
    [Theory]
    [InlineData(0, 0)]
    [InlineData(5_000_000, 0)]
    [InlineData(0, 5_000_000)]
    [InlineData(1, 70_001)]
    public async Task Server_sends_the_requested_bytes_after_the_upload(ulong upload, ulong download)
    {
        await using var one = await TestSwitch.StartAsync();
        await using var two = await TestSwitch.StartAsync();
        var perf = new PerfService(one.Switch);
        _ = new PerfService(two.Switch);
        await one.Switch.DialAsync(two.Address);
        var result = await perf.PerfAsync(two.PeerId, upload, download);
        Assert.True(result.Upload > TimeSpan.Zero);
        Assert.True(result.Download >= TimeSpan.Zero);
    }

    [Fact]
    public async Task Client_fails_when_the_server_sends_too_few_bytes()
    {
        await using var one = await TestSwitch.StartAsync();
        await using var faultyServer = await TestSwitch.StartAsync();
        var perf = new PerfService(one.Switch);
        faultyServer.Switch.Handle(PerfService.Protocol, async (stream, cancellationToken) =>
        {
            await stream.ReadToEndAsync(cancellationToken);
            await stream.WriteAsync(new byte[10], cancellationToken);
        });
        await one.Switch.DialAsync(faultyServer.Address);
        await Assert.ThrowsAsync<IOException>(() => perf.PerfAsync(faultyServer.PeerId, 100, 11));
    }

    [Theory]
    [InlineData(8, PerfService.MaxDownloadBytes + 1)]
    [InlineData(3, 0UL)]
    public async Task Invalid_request_resets_the_stream(int length, ulong wanted)
    {
        await using var one = await TestSwitch.StartAsync();
        await using var two = await TestSwitch.StartAsync();
        _ = new PerfService(two.Switch);
        await one.Switch.DialAsync(two.Address);
        var request = new byte[8];
        BinaryPrimitives.WriteUInt64BigEndian(request, wanted);
        await using var stream = await one.Switch.OpenStreamAsync(two.PeerId, [PerfService.Protocol]);

        // Write and close in one call, because the reset can arrive before a second call.
        await stream.WriteLastAsync(request.AsMemory(0, length));
        await Assert.ThrowsAnyAsync<IOException>(async () => await stream.ReadAsync(new byte[1]));
    }
}
