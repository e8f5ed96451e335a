using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Host;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Transport;

public sealed class NetworkRoleTests
{
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(20);
    private static readonly PeerOptions Joined = new()
    {
        DataDirectory = "",
        Network = NetworkMode.Public,
        Listen = [Multiaddr.Parse("/ip4/0.0.0.0/tcp/0")],
    };

    [Theory]
    [InlineData(NetworkMode.Public, PeerProfile.Full, Reachability.Unknown, false, false, true, 50_000_000L)]
    [InlineData(NetworkMode.Public, PeerProfile.Full, Reachability.Private, false, false, true, 50_000_000L)]
    [InlineData(NetworkMode.Public, PeerProfile.Full, Reachability.Public, false, true, false, 5_000_000_000L)]
    [InlineData(NetworkMode.Public, PeerProfile.Full, Reachability.Unknown, true, true, true, null)]
    [InlineData(NetworkMode.Public, PeerProfile.Light, Reachability.Public, false, false, true, 50_000_000L)]
    [InlineData(NetworkMode.Public, PeerProfile.Light, Reachability.Unknown, true, false, true, null)]
    [InlineData(NetworkMode.Circles, PeerProfile.Full, Reachability.Public, false, false, false, 5_000_000_000L)]
    [InlineData(NetworkMode.Off, PeerProfile.Full, Reachability.Private, false, true, false, null)]
    [InlineData(NetworkMode.Off, PeerProfile.Light, Reachability.Unknown, false, false, true, null)]
    public void Role_follows_the_reachability(NetworkMode mode, PeerProfile profile, Reachability ipv4, bool isCutOff, bool serves, bool isClient, long? cap)
    {
        var options = Joined with { Network = mode, Profile = profile };
        Assert.Equal(new NetworkRole(serves, isClient, cap), NetworkRole.Select(options, ipv4, Reachability.Unknown, isCutOff));
        Assert.Equal(7000, NetworkRole.Select(options with { MaxTraffic = 7000 }, ipv4, Reachability.Unknown, isCutOff).MaxTraffic);
        Assert.Null(NetworkRole.Select(options with { MaxTraffic = long.MaxValue }, ipv4, Reachability.Unknown, isCutOff).MaxTraffic);
    }

    [Theory]
    [InlineData("50MB", 50_000_000L)]
    [InlineData("1.5 gb", 1_500_000_000L)]
    [InlineData("50", null)]
    [InlineData("0MB", null)]
    [InlineData("-1MB", null)]
    [InlineData("NaNMB", null)]
    public void Size_needs_a_positive_number_and_a_unit(string text, long? bytes) => Assert.Equal(bytes, ByteSize.Parse(text));

    [Fact]
    public void Client_closes_lookup_connections_first_and_only_after_their_grace_period()
    {
        var neighbors = Connect(0, SwitchLimits.ClientLowWater, TimeSpan.FromHours(1));
        Assert.Empty(ConnectionTrimmer.SelectForClient([.. neighbors, .. Connect(100, 40, Grace / 2)], Grace));
        Assert.Equal(Enumerable.Range(100, 10), ConnectionTrimmer.SelectForClient([.. neighbors, .. Connect(100, 10, Grace)], Grace));
    }

    [Fact]
    public void Client_keeps_valued_connections_up_to_the_high_water_and_protected_ones_always()
    {
        var valued = Connect(0, 40, TimeSpan.FromHours(1)).Select(c => c with { Value = c.Item + 1, Protected = c.Item == 0 });
        Assert.Equal(Enumerable.Range(1, 8), ConnectionTrimmer.SelectForClient(valued, Grace));
    }

    [Theory]
    [InlineData(KademliaMode.Server, true, new[] { 5, 15, 35, 75, 155, 315, 635, 995, 1355 })]
    [InlineData(KademliaMode.Client, true, new[] { 360, 720, 1080, 1440 })]
    [InlineData(KademliaMode.Server, false, new[] { 5, 15, 35, 75, 135, 195, 255, 315, 375 })]
    public void Dht_refreshes_become_rare(KademliaMode mode, bool isSettled, int[] minutes)
    {
        var (schedule, due) = (new RefreshSchedule(TimeSpan.FromMinutes(5), DateTimeOffset.UnixEpoch), new List<int>());
        for (var minute = 5; minute <= minutes[^1]; minute += 5)
        {
            if (schedule.IsDue(mode, isSettled, DateTimeOffset.UnixEpoch.AddMinutes(minute)))
            {
                schedule.OnRefreshed(DateTimeOffset.UnixEpoch.AddMinutes(minute));
                due.Add(minute);
            }
        }

        Assert.Equal(minutes, due);
    }

    [ThoroughFact]
    public async Task Peer_at_its_cap_leaves_the_dht_and_reports_the_remedy()
    {
        var peer = new PeerProcessFixture { Configure = options => options with { MaxTraffic = 50_000_000 } };
        await peer.InitializeAsync();
        try
        {
            var (dht, meter) = (peer.Services.GetRequiredService<NetworkProtocols>().Routing, peer.Services.GetRequiredService<Libp2pSwitch>().Traffic);
            Assert.Equal(KademliaMode.Server, dht.Mode);

            meter.Count(meter.GetAccount("rpc/index"), TrafficKind.Served, 20_000_000, 1500);

            var status = (await Cli.RunAsync(null, "status", "--data", peer.DataDirectory)).Output;
            Assert.Matches(@"rpc/index +20 MB sent, 1\.5 kB received", status);
            Assert.Contains("capped at 50 MB per day; the cap is reached", status, StringComparison.Ordinal);
            Assert.Contains("a higher --max-traffic", (await Cli.RunAsync(null, "doctor", "--data", peer.DataDirectory)).Output, StringComparison.Ordinal);
            Assert.False(peer.Services.GetRequiredService<ITrafficBudget>().IsExhausted);
            await Eventually.TrueAsync(() => dht.Mode == KademliaMode.Client);
        }
        finally
        {
            await peer.DisposeAsync();
        }
    }

    private static List<TrimCandidate<int>> Connect(int first, int count, TimeSpan age) =>
        [.. Enumerable.Range(first, count).Select(i => new TrimCandidate<int>(i, 0, false, false, 0, age, age))];
}
