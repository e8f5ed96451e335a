using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Clusters;

public class SalesLeasesTests
{
    private static readonly TermsVersion Old = new(1, 1);
    private readonly FakeTimeProvider _time = new();
    private readonly SalesLeases _leases;
    private TermsVersion _current = Old;

    public SalesLeasesTests() => _leases = new(() => _current, _time);

    [Theory]
    [InlineData(2, 1)]
    [InlineData(1, 2)]
    public async Task Change_is_acknowledged_when_the_follower_has_applied_it(long tools, long circles)
    {
        Renew(Old);
        _current = new(tools, circles);
        var applied = _leases.WaitUntilAppliedAsync();
        Assert.False(Renew(Old).Permits(Old, _time));
        Assert.False(applied.IsCompleted);

        Assert.True(Renew(_current).Permits(_current, _time));
        await applied.WaitAsync(HangGuard.Timeout);
    }

    [Fact]
    public async Task Follower_that_is_cut_off_stops_selling_before_a_change_is_acknowledged()
    {
        var lease = Renew(Old);
        _current = new(2, 1);
        var applied = _leases.WaitUntilAppliedAsync();
        Assert.True(lease.Permits(Old, _time));

        _time.Advance(ClusterLimits.SalesLeaseDuration);
        Assert.False(lease.Permits(Old, _time));
        Assert.False(applied.IsCompleted);

        _time.Advance(SalesLeases.Expiry - ClusterLimits.SalesLeaseDuration);
        await applied.WaitAsync(HangGuard.Timeout);
        Assert.Empty(_leases.GetAddresses(ActorRefs.Nobody.Path.Address));
    }

    [Fact]
    public void Delayed_request_gets_an_expired_lease()
    {
        var request = new RenewSalesLease(_time.GetTimestamp(), Old, []);
        _time.Advance(ClusterLimits.SalesLeaseDuration);
        Assert.False(_leases.Renew(ActorRefs.Nobody, request).Permits(Old, _time));
    }

    private SalesLease Renew(TermsVersion applied) => _leases.Renew(ActorRefs.Nobody, new(_time.GetTimestamp(), applied, ["address"]));
}
