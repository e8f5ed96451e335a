using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rendezvous;

namespace Hyperspace.Tests.Libp2p.Rendezvous;

public sealed class RendezvousPlannerTests
{
    private static readonly RendezvousTopic Everybody = new("everybody"u8.ToArray(), IsAnnounced: true, null);
    private static readonly Multiaddr Home = Multiaddr.Parse("/ip4/11.1.0.2/tcp/7421");
    private static readonly Multiaddr Office = Multiaddr.Parse("/ip4/11.2.0.2/tcp/7421");
    private static readonly RendezvousView Online = new(RendezvousLimits.MinServers, new HashSet<PeerId>(), 0, [Home]);
    private static readonly RendezvousView Satisfied = Online with
    {
        Neighbors = Enumerable.Range(0, RendezvousLimits.EnoughNeighbors).Select(_ => KeyPair.Generate().PeerId).ToHashSet(),
        DialedNeighbors = RendezvousLimits.MinDialedNeighbors,
    };

    private readonly RendezvousPlanner _planner = new(() => 0.5);
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch.AddYears(56);

    public RendezvousPlannerTests() => _planner.SetTopics([Everybody], _now);

    [Fact]
    public void Offline_peer_only_retries_the_bootstrap_with_backoff_until_the_network_changes()
    {
        var offline = Online with { Servers = 0 };
        var jobs = Run(offline, 500, result: 0);
        Assert.All(jobs, entry => Assert.Equal(new RendezvousJob.Bootstrap(UsesList: true), entry.Job));
        Assert.Equal([0, 1, 3, 7, 15, 31, 63, 127, 247, 367, 487], jobs.Select(entry => entry.Second));

        _planner.OnNetworkChanged(_now);
        Assert.Equal([0, 1, 3], Times<RendezvousJob.Bootstrap>(Run(offline, 4, result: 0)));
    }

    [Fact]
    public void Lost_servers_are_replaced_without_the_list_while_one_remains()
    {
        Assert.Empty(Times<RendezvousJob.Bootstrap>(Run(Online, 60)));
        Assert.Contains((0, new RendezvousJob.Bootstrap(UsesList: false)), Run(Online with { Servers = 1 }, 1));
    }

    [Fact]
    public void Connected_servers_that_do_not_respond_do_not_prevent_dialing_the_list() =>
        Assert.Contains(Run(Online, 2, result: 0), entry => entry.Job == new RendezvousJob.Bootstrap(UsesList: true));

    [Fact]
    public void Peer_without_an_address_explores_for_relays_and_announces_as_soon_as_it_has_one()
    {
        var waiting = Run(Online with { Addresses = [] }, 10);
        Assert.Empty(Times<RendezvousJob.Announce>(waiting));
        Assert.Equal([0, 1, 2, 4, 8], Times<RendezvousJob.Explore>(waiting));

        var reachable = Run(Online, 60);
        Assert.Equal([0], Times<RendezvousJob.Announce>(reachable));
        Assert.Empty(Times<RendezvousJob.Explore>(reachable));
    }

    [Fact]
    public void Announcement_is_repeated_before_servers_drop_its_addresses()
    {
        var times = Times<RendezvousJob.Announce>(Run(Satisfied, 3600));
        Assert.InRange(times.Count, 5, 7);
        Assert.All(times.Zip(times.Skip(1)), pair => Assert.InRange(pair.Second - pair.First, 5 * 60, 14 * 60));
    }

    [Fact]
    public void Only_an_unchanged_announcement_is_a_renewal()
    {
        var jobs = Run(Satisfied, 800).Concat(Run(Satisfied with { Addresses = [Office] }, 2));
        Assert.Equal([false, true, false], jobs.Select(entry => entry.Job).OfType<RendezvousJob.Announce>().Select(job => job.IsRenewal));
    }

    [Fact]
    public void Changed_address_is_announced_immediately_and_a_flapping_one_once_a_minute()
    {
        Run(Online, 30);
        var moved = Assert.Single(Run(Online with { Addresses = [Office] }, 1).Select(entry => entry.Job).OfType<RendezvousJob.Announce>());
        Assert.Equal([Office], moved.Addresses);

        var flapping = Enumerable.Range(0, 200).SelectMany(i => Run(Online with { Addresses = [i % 2 == 0 ? Home : Office] }, 1)).ToList();
        Assert.InRange(Times<RendezvousJob.Announce>(flapping).Count, 3, 10);
    }

    [Fact]
    public void Lookups_start_quickly_then_back_off_and_restart_when_the_last_neighbor_is_lost()
    {
        Assert.Equal(
            [0, 1, 2, 3, 4, 5, 7, 11, 19, 35, 67],
            Times<RendezvousJob.Lookup>(Run(Online with { Neighbors = Satisfied.Neighbors.Take(1).ToHashSet() }, 100))
        );
        Assert.Equal([0, 1, 2], Times<RendezvousJob.Lookup>(Run(Online, 3)));
    }

    [Fact]
    public void Lookups_stop_with_enough_neighbors_unless_all_of_them_are_inbound()
    {
        Assert.Empty(Times<RendezvousJob.Lookup>(Run(Satisfied, 60)));
        Assert.NotEmpty(Times<RendezvousJob.Lookup>(Run(Satisfied with { DialedNeighbors = 0 }, 1)));
    }

    [Fact]
    public void Missing_member_is_looked_up_despite_enough_neighbors()
    {
        var member = Satisfied.Neighbors.First();
        _planner.SetTopics([new RendezvousTopic("circle"u8.ToArray(), IsAnnounced: false, new HashSet<PeerId> { member })], _now);
        Assert.Empty(Times<RendezvousJob.Lookup>(Run(Satisfied, 10)));

        var jobs = Run(Satisfied with { Neighbors = Satisfied.Neighbors.Skip(1).Append(KeyPair.Generate().PeerId).ToHashSet() }, 2);
        Assert.Equal([0, 1], Times<RendezvousJob.Lookup>(jobs));
        Assert.Empty(Times<RendezvousJob.Announce>(jobs));
    }

    [Fact]
    public void Peer_with_enough_neighbors_stays_out_of_a_crowded_key()
    {
        Run(Online, 1, result: 100 * RendezvousLimits.MaxSampledProviders);
        Assert.Empty(Times<RendezvousJob.Announce>(Run(Satisfied, 3600)));
        Assert.NotEmpty(Times<RendezvousJob.Announce>(Run(Online, 900)));
    }

    [Fact]
    public void Many_topics_share_a_bounded_number_of_jobs_and_all_get_a_turn()
    {
        _planner.SetTopics(Enumerable.Range(0, 20).Select(i => Everybody with { Secret = new[] { (byte)i } }), _now);
        var announced = new HashSet<string>();
        while (_planner.Plan(Online, _now).Jobs is { Count: > 0 } jobs)
        {
            Assert.InRange(jobs.Count(job => job is not RendezvousJob.Explore), 1, RendezvousLimits.MaxConcurrentJobs);
            announced.UnionWith(jobs.OfType<RendezvousJob.Announce>().Select(job => job.Topic.Id));
            jobs.ToList().ForEach(job => _planner.Complete(job, 1, _now));
        }

        Assert.Equal(20, announced.Count);
    }

    [Fact]
    public void Key_changes_at_midnight_utc_and_is_fixed_by_the_protocol()
    {
        var midnight = new DateTimeOffset(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);
        Assert.Equal("12201371b9c3b458be6995f509ef1a30c91338fc2b5edc2de335521a84e6b4e59812", Convert.ToHexStringLower(Everybody.GetKey(midnight)));
        Assert.Equal(Everybody.GetKey(midnight), Everybody.GetKey(midnight.AddHours(23).ToOffset(TimeSpan.FromHours(9))));
        Assert.NotEqual(Everybody.GetKey(midnight), Everybody.GetKey(midnight.AddTicks(-1)));
    }

    private static List<int> Times<TJob>(IEnumerable<(int Second, RendezvousJob Job)> jobs) => [.. jobs.Where(e => e.Job is TJob).Select(e => e.Second)];

    // Every job completes immediately with the given result.
    private List<(int Second, RendezvousJob Job)> Run(RendezvousView view, int seconds, int result = 1)
    {
        var started = new List<(int, RendezvousJob)>();
        for (var second = 0; second < seconds; second++, _now = _now.AddSeconds(1))
        {
            foreach (var job in _planner.Plan(view, _now).Jobs)
            {
                started.Add((second, job));
                _planner.Complete(job, result, _now);
            }
        }

        return started;
    }
}
