using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>Tests optimistic negotiation: a stream is usable before the remote peer has accepted its protocol.</summary>
public class OptimisticNegotiationTests
{
    [Fact]
    public async Task First_stream_of_a_protocol_opens_without_waiting_for_a_response()
    {
        await using var provider = await TestSwitch.StartAsync();
        await using var consumer = await StartOptimisticAsync();
        await using var path = new SilentProxy(provider.Address);
        await consumer.Switch.DialAsync(path.Address.WithPeer(provider.PeerId));
        await consumer.UntilIdentifiedAsync(provider.PeerId);

        // From here on, the provider does not respond.
        path.Close();
        await using var stream = await consumer.Switch.OpenStreamAsync(provider.PeerId, [TestSwitch.Echo]).WaitAsync(TestSwitch.Timeout);
        Assert.Equal(TestSwitch.Echo, stream.Protocol);
    }

    [Fact]
    public async Task Protocol_removed_by_the_remote_fails_until_it_is_registered_again()
    {
        await using var provider = await TestSwitch.StartAsync();
        await using var consumer = await StartOptimisticAsync();
        await consumer.Switch.DialAsync(provider.Address);
        Assert.Equal([1], await consumer.EchoAsync(provider.PeerId, [1]));

        provider.Switch.Unhandle(TestSwitch.Echo);
        for (var i = 0; i < 2; i++)
        {
            await Assert.ThrowsAnyAsync<IOException>(() => consumer.EchoAsync(provider.PeerId, [2]));
        }

        provider.Switch.Handle(TestSwitch.Echo, TestSwitch.EchoAsync);
        Assert.Equal([3], await consumer.EchoAsync(provider.PeerId, [3]));
    }

    [Fact]
    public async Task Peer_that_does_not_announce_early_data_is_asked_before_the_stream_opens()
    {
        await using var provider = await TestSwitch.StartAsync(options => options with { EarlyMuxer = false });
        await using var consumer = await StartOptimisticAsync();
        provider.Switch.Unhandle(TestSwitch.Echo);
        await consumer.Switch.DialAsync(provider.Address);
        Assert.False(consumer.Switch.AcceptsEarlyData(provider.PeerId));
        await Assert.ThrowsAnyAsync<IOException>(() => consumer.Switch.OpenStreamAsync(provider.PeerId, [TestSwitch.Echo]));
    }

    private static Task<TestSwitch> StartOptimisticAsync() =>
        TestSwitch.StartAsync(options =>
            options with
            {
                OptimisticProtocols = new HashSet<string> { TestSwitch.Echo },
                TimeProvider = new FakeTimeProvider(),
            }
        );
}
