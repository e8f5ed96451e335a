using System.Net;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.Libp2p.AutoNat;

public class ReachabilityTrackerTests
{
    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly AutoNatOptions Options = new();
    private static readonly Multiaddr Own = Multiaddr.Parse("/ip4/11.1.0.2/tcp/7421");
    private static readonly Multiaddr Mapped = Multiaddr.Parse("/ip4/11.1.0.2/tcp/40000");
    private static readonly IPAddress Visitor = IPAddress.Parse("11.9.0.2");

    private readonly ReachabilityTracker _tracker = new(Options);

    public ReachabilityTrackerTests() => _tracker.SetCandidates([Own], Start);

    [Fact]
    public void Four_networks_are_asked_concurrently_and_two_successes_confirm_the_address()
    {
        string[] servers = ["a", "a", "b", "c", "d", "e"];
        Assert.Equal(["a", "b", "c", "d"], servers.Where(voter => _tracker.TryBeginRequest(voter, Start)).ToArray());
        Respond(Own, "a");
        Assert.Empty(_tracker.Confirmed);
        Respond(Own, "b");
        Assert.Equal([Own], _tracker.Confirmed);
    }

    [Fact]
    public void Server_that_refuses_is_replaced_and_no_server_is_asked_again_before_the_refresh()
    {
        Assert.All<string>(["a", "b", "c", "d"], voter => Assert.True(_tracker.TryBeginRequest(voter, Start)));
        _tracker.EndRequest(_tracker.Round, "a");
        Assert.False(_tracker.TryBeginRequest("a", Start));
        Assert.True(_tracker.TryBeginRequest("e", Start));
        Respond(null, "b", "c", "d", "e");
        Assert.False(_tracker.TryBeginRequest("f", Start));
        Assert.True(_tracker.TryBeginRequest("b", Start + Options.RefreshInterval));
    }

    [Fact]
    public void Two_lying_servers_are_outvoted()
    {
        Respond(Own, "a", "b");
        Respond(null, "c", "d");
        Assert.True(_tracker.TryBeginRequest("e", Start));
        Respond(null, "e");
        Assert.Equal(Reachability.Private, _tracker.State.Verdict);
        Assert.Empty(_tracker.Confirmed);
    }

    [Fact]
    public void Success_at_an_address_that_was_not_requested_or_in_an_earlier_round_is_ignored()
    {
        Respond(Mapped, "a", "b");
        var round = _tracker.Round;
        _tracker.Restart(Start);
        _tracker.RecordDialBack(round, "c", Own, Start);
        _tracker.RecordDialBack(round, "d", Own, Start);
        Assert.Equal(Reachability.Unknown, _tracker.State.Verdict);
    }

    [Fact]
    public void Delayed_responses_count_as_failures_until_they_arrive_but_do_not_end_the_public_status()
    {
        _tracker.RecordDelay(_tracker.Round, "a", Start);
        _tracker.RecordDelay(_tracker.Round, "b", Start);
        Assert.Equal(Reachability.Private, _tracker.State.Verdict);
        Respond(Own, "a", "b");
        _tracker.RecordDelay(_tracker.Round, "a", Start);
        _tracker.RecordDelay(_tracker.Round, "b", Start);
        Assert.Equal(Reachability.Public, _tracker.State.Verdict);
    }

    [Fact]
    public void New_port_mapping_discards_failures_and_its_loss_ends_the_public_status()
    {
        Respond(null, "a", "b", "c", "d");
        _tracker.SetCandidates([Mapped, Own], Start);
        Assert.True(_tracker.TryBeginRequest("a", Start));
        Respond(Mapped, "a", "b");
        Assert.Equal([Mapped], _tracker.Confirmed);
        _tracker.SetCandidates([Own], Start);
        Assert.Equal(Reachability.Unknown, _tracker.State.Verdict);
    }

    [Fact]
    public void Public_status_survives_a_network_change_until_two_dial_backs_fail()
    {
        Respond(Own, "a", "b", "c", "d");
        _tracker.Restart(Start);
        Assert.Equal([Own], _tracker.Confirmed);
        Respond(null, "a", "b");
        Assert.Equal(Reachability.Private, _tracker.State.Verdict);
    }

    [Fact]
    public void One_inbound_connection_confirms_a_forwarded_port_despite_earlier_failures()
    {
        Respond(null, "a", "b");
        _tracker.RecordInbound(Visitor, Mapped, Start);
        Assert.Equal([Mapped], _tracker.Confirmed);
    }

    [Theory]
    [InlineData("192.168.1.7", "/ip4/11.1.0.2/tcp/7421")]
    [InlineData("11.1.0.3", "/ip4/11.1.0.2/tcp/7421")]
    [InlineData("11.9.0.2", "/ip4/11.1.0.2/tcp/7421/dns/forged")]
    [InlineData("11.9.0.2", "/ip4/11.5.0.2/tcp/7421")]
    [InlineData("2606:4700:1:2::9", "/ip6/2606:4700:1:1::2/tcp/7421")]
    public void Inbound_connection_from_a_nearby_host_or_to_a_foreign_address_proves_nothing(string remote, string dialed)
    {
        _tracker.SetCandidates([Own, Multiaddr.Parse("/ip6/2606:4700:1:1::2/tcp/7421")], Start);
        _tracker.RecordInbound(IPAddress.Parse(remote), Multiaddr.Parse(dialed), Start);
        Assert.Equal(Reachability.Unknown, _tracker.State.Verdict);
    }

    [Fact]
    public void Repeated_network_changes_do_not_cause_a_flood_of_requests()
    {
        var sent = 0;
        for (var change = 0; change < 100; change++)
        {
            _tracker.Restart(Start);
            sent += _tracker.TryBeginRequest("a", Start) ? 1 : 0;
        }

        Assert.Equal(AutoNatLimits.SentRequestsPerMinute, sent);
    }

    private void Respond(Multiaddr? reachedAt, params string[] voters)
    {
        foreach (var voter in voters)
        {
            _tracker.RecordDialBack(_tracker.Round, voter, reachedAt, Start);
            _tracker.EndRequest(_tracker.Round, voter);
        }
    }
}
