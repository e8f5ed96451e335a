using Hyperspace.Libp2p.Perf;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests the perf protocol against js-libp2p 2 and 3, with each side as client and as server. The client counts the bytes that it receives.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class PerfInteropTests(JsLibp2pFixture js)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(120);

    [ThoroughTheory]
    [InlineData(2, 0, 0)]
    [InlineData(2, 8 << 20, 0)]
    [InlineData(2, 0, 8 << 20)]
    [InlineData(2, 1_000_001, 70_001)]
    [InlineData(3, 0, 0)]
    [InlineData(3, 8 << 20, 0)]
    [InlineData(3, 0, 8 << 20)]
    [InlineData(3, 1_000_001, 70_001)]
    public async Task Upload_and_download_succeed_with_either_peer_as_client(int line, int upload, int download)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await TestSwitch.StartAsync();
        var perf = new PerfService(us.Switch);
        await us.Switch.DialAsync(peer.Addresses[0]);
        using var deadline = new CancellationTokenSource(Timeout);

        var ours = await perf.PerfAsync(peer.PeerId, (ulong)upload, (ulong)download, deadline.Token);
        Assert.True(ours.Upload > TimeSpan.Zero);
        var theirs = await peer.CallAsync(
            "perf",
            new
            {
                peer = us.PeerId.ToString(),
                upload,
                download,
                timeoutMs = (int)Timeout.TotalMilliseconds,
            },
            Timeout
        );
        Assert.Equal(download, theirs.GetProperty("download").GetInt32());
    }
}
