using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Tests.Network;

[ThoroughClass]
[Nightly]
public sealed class SlowPathTests : VirtualTimeTest
{
    // The mean, including the link's jitter.
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(375);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Call_to_a_lost_peer_fails_within_14_round_trips()
    {
        var (alice, bob) = await ConnectAsync();
        Network.Partition(bob);
        var startedAt = Network.Time.GetTimestamp();
        var error = await Assert.ThrowsAsync<RpcException>(() => CallAsync(alice, bob, RpcLimits.MaxDeadline));
        Assert.Equal(RpcStatus.Unavailable, error.Status);
        Assert.InRange(Network.Time.GetElapsedTime(startedAt) / RoundTrip, 8, 14);
    }

    [Theory]
    [InlineData(40_000, 600, null)]
    [InlineData(40_000, 45, "exceeded its deadline")]
    [InlineData(10_000, 600, "made no progress")]
    public async Task Slow_response_needs_the_minimum_rate_and_must_meet_the_deadline(int bytesPerTenSeconds, int deadlineSeconds, string? failure)
    {
        var (alice, bob) = await ConnectAsync();
        bob.Get<Libp2pSwitch>().Handle(RpcService.ProtocolId, RespondSlowlyAsync);
        var call = CallAsync(alice, bob, TimeSpan.FromSeconds(deadlineSeconds));
        if (failure is null)
        {
            Assert.Equal(250_000, Assert.Single(await call).Length);
        }
        else
        {
            Assert.Contains(failure, (await Assert.ThrowsAsync<RpcException>(() => call)).Message, StringComparison.Ordinal);
        }

        async Task RespondSlowlyAsync(IPeerStream stream, CancellationToken cancellationToken)
        {
            foreach (var part in RpcFrames.EncodePayload(new byte[250_000]).Concat(RpcFrames.EncodeEnd()).Chunk(bytesPerTenSeconds))
            {
                await Task.Delay(TimeSpan.FromSeconds(10), Network.Time, cancellationToken);
                await stream.WriteAsync(part, cancellationToken);
            }
        }
    }

    private Task<List<ReadOnlyMemory<byte>>> CallAsync(TestPeer from, TestPeer to, TimeSpan deadline) =>
        Network.RunAsync(from.Get<IRpc>().CallAsync(PeerId.Parse(to.Id), "slow", default, deadline, IdleTimeout, default).ToListAsync().AsTask());

    private async Task<(TestPeer, TestPeer)> ConnectAsync()
    {
        var (alice, bob) = (await Network.StartAsync("alice"), await Network.StartAsync("bob"));
        Network.GetLink(alice, bob).Delay = TimeSpan.FromMilliseconds(150);
        await Network.CreateCircleAsync([alice, bob]);
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        return (alice, bob);
    }
}
