using System.Net;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Switch;

public class InboundConnectionLimiterTests
{
    private static readonly InboundLimits HighLimits = new(1000, 1000);
    private static readonly IPAddress Here = IPAddress.Parse("192.0.2.1");
    private static readonly IPAddress There = IPAddress.Parse("192.0.2.2");

    [Fact]
    public void Burst_of_twice_the_rate_is_allowed_and_then_the_rate_is_enforced()
    {
        var time = new FakeTimeProvider();
        var limiter = new InboundConnectionLimiter(new InboundLimits(5, 100), HighLimits, time);
        Assert.Equal(10, Enumerable.Range(0, 30).Count(_ => limiter.TryEnter(From(null))));
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(5, Enumerable.Range(0, 30).Count(_ => limiter.TryEnter(From(null))));
        time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(10, Enumerable.Range(0, 30).Count(_ => limiter.TryEnter(From(Here))));
    }

    [Fact]
    public void Address_of_a_trusted_peer_is_exempt_from_the_total_rate_and_is_replaced_last()
    {
        var limiter = new InboundConnectionLimiter(new InboundLimits(2, 2), HighLimits, new FakeTimeProvider());
        var aborted = new List<int>();
        bool Enter(IPAddress source, int id) => limiter.TryEnter(new(source, source, () => aborted.Add(id)));
        limiter.Prefer(Here);

        Assert.True(Enter(Here, 0));
        Assert.Equal(4, Enumerable.Range(1, 200).Count(id => Enter(There, id)));
        Assert.True(Enter(Here, 0));
        Assert.Equal([1, 2, 3, 4], aborted);
    }

    [Fact]
    public void IP_that_exhausts_its_quota_does_not_affect_other_IPs()
    {
        var time = new FakeTimeProvider();
        var limiter = new InboundConnectionLimiter(new InboundLimits(100, 10), new InboundLimits(5, 3), time);
        Assert.Equal(3, Enumerable.Range(0, 1000).Count(_ => limiter.TryEnter(From(Here))));
        Assert.Equal(3, Enumerable.Range(0, 1000).Count(_ => limiter.TryEnter(From(There))));
        limiter.Leave(From(Here));
        Assert.True(limiter.TryEnter(From(Here)));

        // The per-IP rate limit also applies when each upgrade finishes before the next starts.
        var taken = 0;
        for (var i = 0; i < 100; i++)
        {
            limiter.Leave(From(Here));
            taken += limiter.TryEnter(From(Here)) ? 1 : 0;
            if (taken == i)
            {
                break;
            }
        }

        Assert.Equal(6, taken);
    }

    [Fact]
    public void Idle_IPs_are_evicted()
    {
        var time = new FakeTimeProvider();
        var limiter = new InboundConnectionLimiter(new InboundLimits(100, 100), new InboundLimits(5, 3), time);
        for (var i = 0; i < 20_000; i++)
        {
            var from = new IPAddress([10, 0, (byte)(i / 256), (byte)i]);
            Assert.True(limiter.TryEnter(From(from)));
            limiter.Leave(From(from));
            time.Advance(TimeSpan.FromMilliseconds(10));
        }

        Assert.InRange(limiter.TrackedGroupCount, 1, 1024);
    }

    [Theory]
    [InlineData("/ip4/192.0.2.7/tcp/1", "192.0.2.7")]
    [InlineData("/ip6/::ffff:192.0.2.7/tcp/1/ws", "192.0.2.7")]
    [InlineData("/ip6/2001:db8:1:2:3:4:5:6/tcp/1", "2001:db8:1:2::")]
    [InlineData("/dns4/example.org/tcp/1", null)]
    [InlineData("/ip4/192.0.2.7/tcp/1/p2p/12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp/p2p-circuit", null)]
    public void Hosts_are_grouped_by_IPv4_address_or_IPv6_network(string address, string? group) =>
        Assert.Equal(group is null ? null : IPAddress.Parse(group), IpGroup.From(Multiaddr.Parse(address)));

    private static InboundUpgrade From(IPAddress? group) => new(group, group, () => { });
}
