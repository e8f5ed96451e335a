using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Api.Health;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Hyperspace.Tests.Doctor;

/// <summary>In these tests, steps are written as a list in which a leading minus marks a failure.</summary>
public sealed class ConnectivityFindingsTests
{
    private const string Id = "12D3KooWEGiCKVJDBPRtN8PEPQnQ1Nq6GLbxFcaJxZV8KzCeSvHH";
    private const string Lan = "/ip4/192.168.1.2/tcp/7421";
    private const string Circuit = $"/ip4/11.1.0.2/tcp/4001/p2p/{Id}/p2p-circuit";

    private static readonly PeerOptions Joining = new()
    {
        DataDirectory = "unused",
        Network = NetworkMode.Public,
        Listen = [Multiaddr.Parse(Lan)],
    };

    [Fact]
    public void Remedy_without_a_direct_TCP_address_names_the_listening_port()
    {
        var remedy = new ConnectivityAdvice([], []).GetRemedy(ConnectivityStep.Reservation);
        Assert.Contains("forward this peer's listening port to", remedy, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("-Dns -Bootstrap -ExternalAddress -PortMapping -Reservation", 0, 0, "broken DNS")]
    [InlineData("Dns -Bootstrap -Rendezvous -Reservation", 0, 0, "broken bootstrap")]
    [InlineData("-Bootstrap -Reservation", 1, 0, "warning bootstrap")]
    [InlineData("Bootstrap -Rendezvous -Mdns Reservation", 0, 0, "broken rendezvous, warning mDNS")]
    [InlineData("Bootstrap Rendezvous Reservation", 0, 0, "broken peers")]
    [InlineData("Bootstrap -Rendezvous -PortMapping -Reservation", 1, 0, "warning reservation")]
    [InlineData("Bootstrap Reservation -HolePunch", 1, 1, "warning external address")]
    [InlineData("Bootstrap ExternalAddress -NatType Reservation -HolePunch", 1, 1, "warning NAT type")]
    [InlineData("Bootstrap ExternalAddress NatType Reservation -HolePunch", 1, 1, "warning hole punch")]
    [InlineData("-Dns Bootstrap -Mdns ExternalAddress NatType -PortMapping Reservation HolePunch", 1, 0, "")]
    [InlineData("Bootstrap NatType Reservation -HolePunch", 1, 0, "")]
    public void Only_the_failed_step_that_matters_is_reported(string steps, int peers, int relayed, string expected) =>
        Assert.Equal(expected, Summarize(Snapshot(steps) with { Peers = peers, RelayedPeers = relayed }));

    [Fact]
    public void Reachable_peer_needs_neither_a_reservation_nor_hole_punching()
    {
        var state = Snapshot("Bootstrap -NatType PortMapping -Reservation") with { Peers = 1 };
        Assert.Equal("warning reservation, warning NAT type", Summarize(state));
        Assert.Empty(Summarize(state with { Reachability = Reachability.Unknown }));
        Assert.Empty(Summarize(state with { Reachability = Reachability.Public }));
    }

    [Fact]
    public void Finding_quotes_the_cause_and_names_the_port_to_forward()
    {
        var finding = Assert.Single(ConnectivityFindings.Check(Snapshot("Bootstrap -NatType Reservation") with { Peers = 1 }));
        Assert.EndsWith("(cause of NatType).", finding.Problem, StringComparison.Ordinal);
        Assert.Contains("forward TCP port 7421", finding.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public void Remedy_names_the_setting_that_causes_the_failure()
    {
        var off = Snapshot("ExternalAddress") with { Options = Joining with { Network = NetworkMode.Off } };
        Assert.StartsWith("The network mode 'off' disables port mapping", Assert.Single(ConnectivityFindings.Check(off)).Remedy, StringComparison.Ordinal);
        var custom = Snapshot("-Bootstrap") with { Options = Joining with { PublicBootstrap = [Multiaddr.Parse($"{Lan}/p2p/{Id}")] } };
        Assert.StartsWith(
            "Check the addresses and peer IDs in HYPERSPACE_PUBLIC_BOOTSTRAP",
            Assert.Single(ConnectivityFindings.Check(custom)).Remedy,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Isolated_member_of_a_circle_is_told_which_members_are_unreachable() =>
        Assert.StartsWith(
            "No member of your circles is reachable: a, b, c, d, e and 1 more.",
            Assert.Single(ConnectivityFindings.Check(Snapshot("Reservation") with { Members = ["f", "e", "d", "c", "b", "a"] })).Problem,
            StringComparison.Ordinal
        );

    [Fact]
    public void Zero_peers_is_degraded_unless_the_network_is_off_or_loopback_only()
    {
        var alone = Snapshot("Reservation");
        Assert.Equal(HealthStatus.Degraded, HealthChecks.CheckNeighbors(alone).Status);
        Assert.Equal(HealthStatus.Degraded, HealthChecks.CheckNeighbors(alone with { Uptime = TimeSpan.Zero }).Status);
        Assert.Equal("warning peers", Summarize(alone with { Uptime = TimeSpan.Zero }));
        NetworkSnapshot[] healthy =
        [
            alone with
            {
                Peers = 1,
            },
            alone with
            {
                Options = Joining with { Network = NetworkMode.Off },
            },
            alone with
            {
                Options = Joining with { Listen = [Multiaddr.Parse("/ip6/::1/tcp/0")] },
            },
        ];
        Assert.All(healthy, state => Assert.Equal((HealthStatus.Healthy, ""), (HealthChecks.CheckNeighbors(state).Status, Summarize(state))));
    }

    [Theory]
    [InlineData("-Dns -Bootstrap", Circuit, "DNS")]
    [InlineData("-Bootstrap", Circuit, "bootstrap")]
    [InlineData("Bootstrap", "", "rendezvous")]
    [InlineData("Bootstrap -Rendezvous", Lan, "reservation. That peer is offline, or it is behind a NAT")]
    [InlineData("Bootstrap", $"{Lan} {Circuit}", "reservation. That peer is offline, or its relays")]
    [InlineData("Bootstrap", $"{Lan} /dns4/example.com/tcp/7421", "external address")]
    public void Failed_call_names_the_step_instead_of_the_dialed_addresses(string steps, string known, string expected)
    {
        var addresses = known.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(Multiaddr.Parse).ToList();
        var message = new ConnectivityAdvice(Parse(steps), []).ExplainFailedCall(PeerId.Parse(Id), null, addresses, $"Failed to dial {Lan}.");
        Assert.StartsWith($"Cannot connect to {Id}. Failing step: {expected}", message, StringComparison.Ordinal);
        Assert.DoesNotContain("192.168", message, StringComparison.Ordinal);
        Assert.DoesNotContain("ticket", message, StringComparison.Ordinal);
    }

    [Fact]
    public void Failed_call_to_a_connected_peer_blames_hole_punching_only_on_a_limited_circuit()
    {
        var (advice, peer) = (new ConnectivityAdvice(Parse("-NatType -HolePunch"), []), PeerId.Parse(Id));
        Assert.Equal("Reset.", advice.ExplainFailedCall(peer, new ConnectionPath(PathKind.Relayed, peer), [], "Reset."));
        var limited = advice.ExplainFailedCall(peer, new ConnectionPath(PathKind.Relayed, peer, IsLimited: true), [], "Reset.");
        Assert.StartsWith("Reset. Failing step: NAT type.", limited, StringComparison.Ordinal);
    }

    private static string Summarize(NetworkSnapshot state) => string.Join(", ", ConnectivityFindings.Check(state).Select(f => $"{f.Severity} {f.Part}"));

    private static NetworkSnapshot Snapshot(string steps)
    {
        var addresses = steps.Split(' ').Contains("Reservation") ? (string[])[Lan, Circuit] : [Lan];
        return new(Joining, 0, 0, Reachability.Private, [.. addresses.Select(Multiaddr.Parse)], Parse(steps), ConnectivityFindings.JoinGracePeriod);
    }

    private static List<ConnectivityResult> Parse(string steps) =>
        [
            .. from step in steps.Split(' ')
            let name = step.TrimStart('-')
            select new ConnectivityResult(Enum.Parse<ConnectivityStep>(name), name == step, $"cause of {name}"),
        ];
}
