using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Tools;

public class FollowListTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_900_000_000_000);
    private static readonly PeerId Friend = CreatePeer();
    private readonly FollowList _list = new(peer => peer == Friend ? FollowPriority.Trusted : FollowPriority.Neighbor);

    [Fact]
    public void Connection_churn_stays_within_the_budget_and_does_not_block_preferred_peers()
    {
        var (stranger, limited, spent) = (CreatePeer(), CreatePeer(), 0);
        for (var i = 0; i < 1000; i++)
        {
            _list.OnConnected(stranger, isLimited: false, Now);
            spent += Complete(Now, bytes: 5000).Count * (5000 + FollowList.RequestBytes);
            _list.OnDisconnected(stranger);
        }

        Assert.InRange(spent, DiscoveryLimits.NeighborBytesPerDay - 6000, DiscoveryLimits.NeighborBytesPerDay + 6000);
        _list.OnConnected(stranger, isLimited: false, Now);
        _list.OnConnected(limited, isLimited: true, Now);
        _list.OnConnected(Friend, isLimited: false, Now);
        Assert.Equal(new HashSet<PeerId> { limited, Friend }, Complete(Now).ToHashSet());
        Assert.Equal([stranger], Complete(Now.AddHours(1)));
    }

    [Fact]
    public void Only_a_few_strangers_are_followed_and_none_when_the_traffic_budget_is_spent()
    {
        Enumerable.Range(0, 50).ToList().ForEach(_ => _list.OnConnected(CreatePeer(), isLimited: false, Now));
        _list.OnConnected(Friend, isLimited: false, Now);
        Assert.Equal(Friend, Assert.Single(_list.TakeDue(Now, isTrafficExhausted: true)).Peer);
        Assert.Equal(DiscoveryLimits.MaxImmediateNeighbors, Complete(Now).Count);
        Assert.Equal(DiscoveryLimits.MaxFollowedNeighbors - DiscoveryLimits.MaxImmediateNeighbors, Complete(Now.AddMinutes(1)).Count);
        Assert.Empty(Complete(Now.AddHours(1)));
        Assert.Equal(DiscoveryLimits.MaxFollowedNeighbors, Complete(Now.AddMinutes(1) + DiscoveryLimits.FollowInterval).Count);
    }

    [Fact]
    public void Renewed_circuit_causes_no_request_but_a_new_circuit_does()
    {
        _list.OnConnected(Friend, isLimited: true, Now);
        Assert.Single(Complete(Now));
        _list.OnConnected(Friend, isLimited: true, Now);
        Assert.Empty(Complete(Now));
        _list.Expire([], Now.AddMinutes(2));
        _list.OnConnected(Friend, isLimited: true, Now.AddMinutes(3));
        Assert.Single(Complete(Now.AddMinutes(3)));
    }

    [Fact]
    public void Change_during_a_request_causes_another_request()
    {
        _list.OnConnected(Friend, isLimited: false, Now);
        Assert.Single(_list.TakeDue(Now, isTrafficExhausted: false));
        _list.OnChanged(Friend, 2);
        Assert.Empty(Complete(Now));
        _list.OnCompleted(Friend, 0, isFollowed: true, Now);
        Assert.Single(Complete(Now));
    }

    [Fact]
    public void Providers_in_use_are_bounded_and_an_unreachable_provider_is_dialed_three_times()
    {
        var providers = Enumerable.Range(0, 20).Select(_ => CreatePeer()).ToList();
        providers.Index().ToList().ForEach(provider => _list.OnUsed(provider.Item, Now.AddSeconds(provider.Index)));
        Assert.Equal(providers.TakeLast(DiscoveryLimits.MaxProvidersInUse).Reverse(), _list.InUse);

        var requests = new List<(PeerId Peer, FollowMode Mode)>();
        for (var now = Now; now < Now.AddHours(23); now = now.AddMinutes(10))
        {
            foreach (var request in _list.TakeDue(now, isTrafficExhausted: false))
            {
                requests.Add(request);
                _list.OnCompleted(request.Peer, 0, isFollowed: false, now);
            }
        }

        Assert.Equal(3, requests.Count(request => request == (providers[^1], FollowMode.InUse)));
        _list.Expire([], Now.AddDays(2));
        Assert.Empty(_list.InUse);
    }

    [Fact]
    public void Provider_dials_users_and_notifies_other_followers_when_they_reconnect()
    {
        var (table, user, neighbor) = (new FollowerTable(), CreatePeer(), CreatePeer());
        table.Add(user, 1, isUser: true, isTrusted: false, Now);
        table.Add(neighbor, 1, isUser: false, isTrusted: false, Now);
        Assert.Empty(table.TakeOutdated(1, _ => true, Now));
        Assert.Equal([user], table.TakeOutdated(2, _ => false, Now));
        table.OnFailed(user);
        Assert.Empty(table.TakeOutdated(2, _ => false, Now));
        Assert.Equal(2, table.TakeOutdated(2, _ => true, Now).Count);
        table.OnFailed(user);
        Assert.Equal([neighbor], table.TakeOutdated(3, _ => true, Now));
        Assert.Empty(table.TakeOutdated(4, _ => true, Now + DiscoveryLimits.DigestLifetime));
    }

    [Fact]
    public void Flood_of_followers_evicts_no_user_and_keeps_out_no_trusted_peer()
    {
        var (table, user) = (new FollowerTable(), CreatePeer());
        table.Add(user, 1, isUser: true, isTrusted: false, Now);
        Enumerable.Range(0, DiscoveryLimits.MaxFollowers + 5).ToList().ForEach(i => table.Add(CreatePeer(), 1, i > 0, isTrusted: false, Now));
        table.Add(Friend, 1, isUser: false, isTrusted: true, Now);
        var notified = table.TakeOutdated(2, _ => true, Now).ToHashSet();
        Assert.Equal(DiscoveryLimits.MaxFollowers + 1, notified.Count);
        Assert.Subset(notified, new HashSet<PeerId> { user, Friend });
    }

    private static PeerId CreatePeer()
    {
        using var keys = KeyPair.Generate();
        return keys.PeerId;
    }

    private List<PeerId> Complete(DateTimeOffset now, int bytes = 0)
    {
        var due = _list.TakeDue(now, isTrafficExhausted: false).Select(request => request.Peer).ToList();
        due.ForEach(peer => _list.OnCompleted(peer, bytes, isFollowed: true, now));
        return due;
    }
}
