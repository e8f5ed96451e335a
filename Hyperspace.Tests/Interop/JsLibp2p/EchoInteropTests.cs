using Hyperspace.Libp2p.Echo;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests echo with half-close against js-libp2p 2 and 3. The initiator compares the returned bytes and waits for the remote side to close.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class EchoInteropTests(JsLibp2pFixture js)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(120);

    [ThoroughTheory]
    [InlineData(2, 0)]
    [InlineData(2, 1)]
    [InlineData(2, 64 << 10)]
    [InlineData(2, 1 << 20)]
    [InlineData(2, 16 << 20)]
    [InlineData(3, 0)]
    [InlineData(3, 1)]
    [InlineData(3, 64 << 10)]
    [InlineData(3, 1 << 20)]
    [InlineData(3, 16 << 20)]
    public async Task Bytes_are_echoed_in_both_directions_over_a_half_closed_stream(int line, int bytes)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await TestSwitch.StartAsync();
        var echo = new EchoService(us.Switch);
        await us.Switch.DialAsync(peer.Addresses[0]);
        using var deadline = new CancellationTokenSource(Timeout);

        Assert.Single(await echo.EchoAsync(peer.PeerId, bytes, cancellationToken: deadline.Token));
        var reply = await peer.CallAsync(
            "echo",
            new
            {
                peer = us.PeerId.ToString(),
                bytes,
                timeoutMs = (int)Timeout.TotalMilliseconds,
            },
            Timeout
        );
        Assert.Equal(bytes, reply.GetProperty("bytes").GetInt32());
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task One_stream_carries_many_round_trips(int line)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await TestSwitch.StartAsync();
        var echo = new EchoService(us.Switch);
        await peer.DialAsync(us.Address);

        Assert.Equal(200, (await echo.EchoAsync(peer.PeerId, 32, 200)).Count);
        var reply = await peer.CallAsync(
            "echo",
            new
            {
                peer = us.PeerId.ToString(),
                bytes = 32,
                count = 200,
            }
        );
        Assert.Equal(200, reply.GetProperty("count").GetInt32());
    }
}
