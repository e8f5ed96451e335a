using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Switch;

public class PeerResponsivenessTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly PeerId _peer = NewPeer();

    [Theory]
    [InlineData(600, false, false, 2400)]
    [InlineData(600, false, true, 4800)]
    [InlineData(20, false, false, 1000)]
    [InlineData(1, true, false, 5000)]
    [InlineData(null, false, false, 3000)]
    public void Pending_dial_is_late_after_four_round_trips_or_the_minimum(int? roundTripMs, bool isLoopback, bool isRelayed, int expectedMs)
    {
        var peers = new PeerResponsiveness(8, _time);
        if (roundTripMs is { } measured)
        {
            peers.OnMeasured(_peer, TimeSpan.FromMilliseconds(measured));
        }

        peers.OnDialStarted(_peer, isLoopback, isRelayed);
        _time.Advance(TimeSpan.FromMilliseconds(expectedMs - 1));
        Assert.False(peers.IsUnresponsive(_peer));
        _time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.True(peers.IsUnresponsive(_peer));
        peers.OnDialEnded(_peer);
        Assert.False(peers.IsUnresponsive(_peer));
    }

    [Fact]
    public void Probes_back_off_until_a_network_change()
    {
        var peers = new PeerResponsiveness(8, _time);
        peers.OnTimedOut(_peer);
        List<int> probes = [];
        for (var second = 1; second <= 80; second++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            if (peers.TryStartProbe(_peer))
            {
                probes.Add(second);
                peers.OnTimedOut(_peer);
            }
        }

        Assert.Equal([5, 15, 35, 75], probes);
        Assert.True(peers.IsUnresponsive(_peer));
        peers.ForgetTimeouts();
        Assert.False(peers.IsUnresponsive(_peer));
    }

    [Fact]
    public void Least_recently_updated_peer_is_evicted()
    {
        var (peers, second, third) = (new PeerResponsiveness(2, _time), NewPeer(), NewPeer());
        foreach (var peer in (PeerId[])[_peer, second, _peer, third])
        {
            peers.OnTimedOut(peer);
        }

        Assert.Equal((true, false, true), (peers.IsUnresponsive(_peer), peers.IsUnresponsive(second), peers.IsUnresponsive(third)));
    }

    private static PeerId NewPeer()
    {
        using var keys = KeyPair.Generate();
        return keys.PeerId;
    }
}
