using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.CommandLine;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Host;

public sealed class NetworkStatusTests(PeerProcessFixture other) : IClassFixture<PeerProcessFixture>
{
    [Fact]
    public async Task Public_peer_on_loopback_starts_no_automatic_service_and_lists_only_hyperspace_peers_with_their_path()
    {
        using var bootstrap = new TcpListener(IPAddress.Loopback, 0);
        bootstrap.Start();
        using var keys = KeyPair.Generate();
        await using var outsider = new Libp2pSwitch(new SwitchOptions { KeyPair = keys, ListenAddresses = [Multiaddr.Parse("/ip4/127.0.0.1/tcp/0")] });
        await outsider.StartAsync();
        var node = Multiaddr.FromTcp((IPEndPoint)bootstrap.LocalEndpoint).WithPeer(other.Address.PeerId!);
        var peer = new PeerProcessFixture { Configure = options => options with { Network = NetworkMode.Public, PublicBootstrap = [node] } };
        await peer.InitializeAsync();
        try
        {
            await peer.CallAsync("node.connect", new() { ["multiaddr"] = outsider.ListenAddresses[0].ToString() });
            await peer.CallAsync("node.connect", new() { ["multiaddr"] = other.Address.ToString() });

            // A nearby peer counts as a neighbor until Identify shows that it does not run Hyperspace.
            await Eventually.TrueAsync(() => peer.Services.GetRequiredService<Libp2pSwitch>().Find(outsider.LocalPeer) is { Protocols.Count: > 0 });
            await Eventually.TrueAsync(async () => (await peer.CallAsync("node.neighbours"))["result"]!.AsArray().Count > 0);
            foreach (var method in (string[])["node.peers", "node.neighbours"])
            {
                var listed = Assert.Single((await peer.CallAsync(method))["result"]!.AsArray())!;
                Assert.Equal((other.PeerId, "lan", false), ((string?)listed["peerId"], (string?)listed["path"], (bool)listed["limited"]!));
            }

            var status = (await Cli.RunAsync(null, "status", "--data", peer.DataDirectory)).Output;
            Assert.Matches($"peer 1 +{other.PeerId}: lan, ", status);
            Assert.Matches(@"network +public \(not joined", status);
            Assert.Matches(@"(?s)\nnetwork [^\n]+\nreachable .+\npeer 1 .+\nlisten ", status);
            await peer.CallAsync("circle.create", new() { ["name"] = "team" });
            var invite = await Cli.RunAsync(null, "circle", "invite", "team", "--data", peer.DataDirectory);
            Assert.Contains("the ticket works only on this machine", invite.Errors, StringComparison.Ordinal);
            Assert.StartsWith("hscircle1", invite.Output, StringComparison.Ordinal);

            // Each automatic service records its result or contacts the bootstrap node as soon as it starts.
            Assert.DoesNotContain(peer.Services.GetRequiredService<Libp2pSwitch>().Connectivity.Results, result =>
                result.Step is <= ConnectivityStep.Mdns or ConnectivityStep.PortMapping or ConnectivityStep.Reservation
            );
            Assert.False(bootstrap.Pending());
        }
        finally
        {
            await peer.DisposeAsync();
        }
    }

    [Fact]
    public async Task Test_peer_that_would_use_the_built_in_bootstrap_list_is_rejected_before_it_listens()
    {
        var options = new PeerOptions
        {
            DataDirectory = "unused",
            Network = NetworkMode.Public,
            Listen = [Multiaddr.Parse("/ip4/203.0.113.1/tcp/0")],
        };
        var service = new NetworkLifetime(null!, null!, null!, options);
        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => service.StartAsync(CancellationToken.None));
        Assert.Contains("Listen only on loopback", failure.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("public", 0, "directly")]
    [InlineData("private", 2, "through 2 relays, then directly by hole punching")]
    [InlineData("private", 0, "only from the local network (behind a NAT or firewall, without a relay)")]
    [InlineData("unknown", 0, "not tested yet")]
    public void Reachability_is_described_in_one_line(string reachability, int relays, string expected) =>
        Assert.Equal(
            expected,
            NetworkText.DescribeReachability(new NetworkStatus("public", false, reachability, new string[relays], [new NetworkStep("natType", true, "")]))
        );

    [Theory]
    [InlineData("public", "unknown (the public network is unreachable)", "hyperspace doctor")]
    [InlineData("off", "not tested (the network mode is 'off')", "hyperspace network public")]
    public void Peer_outside_the_network_explains_its_reachability_and_warns_about_its_tickets(string mode, string reachability, string remedy)
    {
        var network = new NetworkStatus(mode, false, "unknown", [], mode == "off" ? [] : [new NetworkStep("bootstrap", false, "")]);
        Assert.Equal(reachability, NetworkText.DescribeReachability(network));
        Assert.Contains(remedy, NetworkText.GetTicketWarning(network, ["/ip4/192.168.1.2/tcp/7421"]), StringComparison.Ordinal);
        Assert.Null(NetworkText.GetTicketWarning(network, ["/ip4/192.168.1.2/tcp/7421", "/ip4/11.1.0.2/tcp/7421"]));
    }

    [Fact]
    public void Relayed_connection_is_described_with_its_limit_relay_and_round_trip_time() =>
        Assert.Equal(
            "relayed (limited) via …CeSvHH, 41.3 ms",
            NetworkText.DescribeConnection(new ConnectedPeer("peer", [], 41.27, [], null, null, "stranger", "relayed", "12D3KooWCeSvHH", Limited: true))
        );
}
