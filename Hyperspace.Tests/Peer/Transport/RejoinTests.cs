using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Api;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Transport;

[Nightly]
public class RejoinTests
{
    [ThoroughFact]
    public async Task Restarted_peer_reconnects_to_saved_peers_without_bootstrap_addresses()
    {
        await using var friend = await TestSwitch.StartAsync();
        var directory = Directory.CreateTempSubdirectory("hyperspace-rejoin-");
        try
        {
            await RunUntilConnectedAsync(friend, new PeerOptions { DataDirectory = directory.FullName, Bootstrap = [friend.Address] });
            var file = Path.Combine(directory.FullName, PeersFile.FileName);
            Assert.Equal([friend.Address.ToString()], await File.ReadAllLinesAsync(file));

            await RunUntilConnectedAsync(friend, new PeerOptions { DataDirectory = directory.FullName });
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [ThoroughFact]
    public async Task Peer_that_loses_its_last_connection_redials_known_peers_without_bootstrap_addresses()
    {
        await using var friend = await TestSwitch.StartAsync();
        var directory = Directory.CreateTempSubdirectory("hyperspace-rejoin-");
        try
        {
            await using var peer = await PeerProcess.StartAsync(new PeerOptions { DataDirectory = directory.FullName }, apiPort: 0, CancellationToken.None);
            using var api = ApiClient.ForDataDirectory(directory.FullName);
            await friend.Switch.DialAsync(Multiaddr.Parse(peer.Listen[0]));
            for (var connectionCount = 1; connectionCount <= 2; connectionCount++)
            {
                await friend.UntilEventsAsync(news => news.Count(n => n == $"identified {peer.PeerId}") == connectionCount);
                await Eventually.TrueAsync(async () =>
                    (await api.CallAsync("node.peers"))!.AsArray() is [{ } known] && known["addresses"]!.AsArray().Count > 0
                );
                await friend.Switch.DisconnectAsync(friend.Switch.ConnectedPeers.Single());
            }
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static async Task RunUntilConnectedAsync(TestSwitch friend, PeerOptions options)
    {
        int CountEvents(string news) => friend.Events.Count(n => n == news);
        await using var peer = await PeerProcess.StartAsync(options, apiPort: 0, CancellationToken.None);
        var (identified, disconnected) = ($"identified {peer.PeerId}", $"disconnected {peer.PeerId}");
        var before = CountEvents(disconnected);
        await friend.UntilEventsAsync(_ => CountEvents(identified) > before);
        using var stop = new CancellationTokenSource();
        await stop.CancelAsync();
        await peer.RunAsync(stop.Token);
        await friend.UntilEventsAsync(_ => CountEvents(disconnected) > before);
    }
}
