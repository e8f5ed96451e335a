using System.Net;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.Libp2p.AutoNat;

public class ReachabilityStateTests
{
    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Fact]
    public void Verdict_requires_four_networks_to_agree()
    {
        foreach (var reached in (bool[])[true, false])
        {
            var state = New();
            foreach (var voter in (string[])["a", "b", "c", "c", "c"])
            {
                state = state.Observe(voter, reached, Start);
                Assert.Equal(Reachability.Unknown, state.Verdict);
            }

            state = state.Observe("d", reached, Start);
            Assert.Equal(reached ? Reachability.Public : Reachability.Private, state.Verdict);
            Assert.Equal(4, state.Confidence);
        }
    }

    [Fact]
    public void Verdict_changes_only_when_opposing_votes_are_in_the_majority()
    {
        var state = Enumerable.Range(0, 4).Aggregate(New(), (s, v) => s.Observe($"yes {v}", true, Start));
        state = Enumerable.Range(0, 4).Aggregate(state, (s, v) => s.Observe($"no {v}", false, Start));
        Assert.Equal((Reachability.Public, 0), (state.Verdict, state.Confidence));
        state = state.Observe("no 4", false, Start);
        Assert.Equal((Reachability.Private, 1), (state.Verdict, state.Confidence));
    }

    [Fact]
    public void Expired_votes_are_not_counted()
    {
        var state = Enumerable.Range(0, 10).Aggregate(New(), (s, v) => s.Observe($"yes {v}", true, Start));
        state = Enumerable.Range(0, 4).Aggregate(state, (s, v) => s.Observe($"no {v}", false, Start.AddHours(3)));
        Assert.Equal((Reachability.Private, 4), (state.Verdict, state.Confidence));
    }

    [Property]
    public bool Repeated_votes_from_one_network_never_produce_a_verdict(bool[] answers) =>
        answers.Aggregate(New(), (s, reached) => s.Observe("one", reached, Start)).Verdict == Reachability.Unknown;

    [Property]
    public bool Latest_vote_of_each_network_determines_the_verdict(byte[] voters, bool[] answers)
    {
        var state = New();
        var last = new Dictionary<byte, bool>();
        foreach (var (voter, reached) in voters.Select(v => (byte)(v % 12)).Zip(answers))
        {
            state = state.Observe(voter.ToString(System.Globalization.CultureInfo.InvariantCulture), reached, Start);
            last[voter] = reached;
        }

        var (yes, no) = (last.Values.Count(r => r), last.Values.Count(r => !r));
        return (yes < 4 || yes <= no || state.Verdict == Reachability.Public) && (no < 4 || no <= yes || state.Verdict == Reachability.Private);
    }

    [Fact]
    public void Server_dials_back_only_public_addresses_with_the_observed_IP()
    {
        string[] asked =
        [
            "/ip4/8.8.8.8/tcp/4001",
            "/ip4/8.8.4.4/tcp/4001",
            "/ip4/192.168.0.1/tcp/4001",
            "/dns4/example.org/tcp/4001",
            "/ip4/8.8.8.8/tcp/4002",
            "/ip4/8.8.8.8/tcp/4001/p2p/12D3KooWGRUfzmLXXhu2bdLZPFHGJEwL4CvCnBcZbMDTQ5qLoMMt/p2p-circuit",
            "/ip6/2606:4700::1/tcp/4001",
            "/ip4/8.8.8.8/tcp/4003",
            "/ip4/8.8.8.8/tcp/4004",
            "/ip4/8.8.8.8/tcp/4005",
        ];
        var bytes = asked
            .Where(a => Multiaddr.TryParse(a, out _))
            .Select(a => ByteString.CopyFrom(Multiaddr.Parse(a).Bytes.Span))
            .Append(ByteString.CopyFrom(1, 2, 3))
            .ToArray();
        var options = new AutoNatOptions();
        Assert.Equal(
            ["/ip4/8.8.8.8/tcp/4001", "/ip4/8.8.8.8/tcp/4002", "/ip4/8.8.8.8/tcp/4003", "/ip4/8.8.8.8/tcp/4004"],
            AutoNatMessages.SelectDialBackAddresses(bytes, IPAddress.Parse("8.8.8.8"), options).Select(a => a.ToString())
        );
        Assert.Equal(
            ["/ip6/2606:4700::1/tcp/4001"],
            AutoNatMessages.SelectDialBackAddresses(bytes, IPAddress.Parse("2606:4700::1"), options).Select(a => a.ToString())
        );
        Assert.Empty(AutoNatMessages.SelectDialBackAddresses(bytes, IPAddress.Parse("192.168.0.1"), options));
        Assert.Single(AutoNatMessages.SelectDialBackAddresses(bytes, IPAddress.Parse("192.168.0.1"), options with { PrivateNetwork = true }));
    }

    [Fact]
    public void Candidates_are_listen_addresses_and_observed_IPs_with_the_listen_ports()
    {
        var listening = new[] { "/ip4/192.168.0.5/tcp/7421", "/ip6/2606:4700::5/tcp/7421/ws" }.Select(Multiaddr.Parse).ToArray();
        var observed = new[] { IPAddress.Parse("8.8.8.8") };
        Assert.Equal(
            ["/ip6/2606:4700::5/tcp/7421/ws", "/ip4/8.8.8.8/tcp/7421"],
            AutoNatMessages.GetCandidateAddresses(listening, observed, false).Select(a => a.ToString())
        );
        Assert.Equal(3, AutoNatMessages.GetCandidateAddresses(listening, observed, true).Count);
        Assert.Empty(AutoNatMessages.GetCandidateAddresses([], observed, false));
    }

    private static ReachabilityState New() => new(4, TimeSpan.FromHours(2));
}
