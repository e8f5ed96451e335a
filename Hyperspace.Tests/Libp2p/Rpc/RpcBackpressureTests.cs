using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Rpc;

/// <summary>Tests a caller that does not read its response.</summary>
public class RpcBackpressureTests
{
    [Fact]
    public async Task Handler_is_not_resumed_while_its_large_frame_is_unsent()
    {
        await using var caller = await TestSwitch.StartAsync();
        await using var callee = await TestSwitch.StartAsync();
        await using var rpc = new RpcService(callee.Switch);
        var resumed = new TaskCompletionSource();
        rpc.Handle("large", (_, _) => ServeAsync());
        await caller.Switch.DialAsync(callee.Address);

        await using var stream = await caller.Switch.OpenStreamAsync(callee.PeerId, [RpcService.ProtocolId]);
        await stream.WriteAsync(RpcFrames.EncodeRequest("large", new byte[1], HangGuard.Timeout, null));
        Assert.Equal(1, await stream.ReadAsync(new byte[1]));
        Assert.False(resumed.Task.IsCompleted);

        var buffer = new byte[64 * 1024];
        while (await stream.ReadAsync(buffer) > 0) { }

        Assert.True(resumed.Task.IsCompleted);

        async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync()
        {
            await Task.Yield();
            yield return new byte[1_000_000];
            resumed.SetResult();
        }
    }
}
