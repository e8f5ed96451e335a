using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Rpc;

public class ReceivedCallsTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Only_the_copy_that_arrives_first_is_served()
    {
        using KeyPair alice = KeyPair.Generate(),
            bob = KeyPair.Generate();
        var calls = new ReceivedCalls(8, _time);
        Assert.Equal((true, false), (calls.TryAdd(alice.PeerId, 1, TimeSpan.Zero), calls.TryAdd(alice.PeerId, 1, Second)));
        Assert.Equal((true, false), (calls.TryAdd(alice.PeerId, 2, Second), calls.TryAdd(alice.PeerId, 2, TimeSpan.Zero)));
        Assert.True(calls.TryAdd(bob.PeerId, 1, TimeSpan.Zero));
    }

    [Fact]
    public void Repeat_is_rejected_if_a_flood_may_have_evicted_its_first_copy()
    {
        using var alice = KeyPair.Generate();
        var calls = new ReceivedCalls(2, _time);
        Assert.All((ulong[])[1, 2, 3], id => Assert.True(calls.TryAdd(alice.PeerId, id, TimeSpan.Zero)));
        Assert.False(calls.TryAdd(alice.PeerId, 1, Second));

        _time.Advance(10 * Second);
        Assert.True(calls.TryAdd(alice.PeerId, 4, Second));
    }
}
