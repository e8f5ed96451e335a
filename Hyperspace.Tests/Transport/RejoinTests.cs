using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Transport;
using Hyperspace.Host.Api;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Transport;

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
            for (var comings = 1; comings <= 2; comings++)
            {
                await friend.UntilNewsAsync(news => news.Count(n => n == $"identified {peer.PeerId}") == comings);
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
        int Heard(string news) => friend.News.Count(n => n == news);
        await using var peer = await PeerProcess.StartAsync(options, apiPort: 0, CancellationToken.None);
        var (came, left) = ($"identified {peer.PeerId}", $"disconnected {peer.PeerId}");
        var before = Heard(left);
        await friend.UntilNewsAsync(_ => Heard(came) > before);
        using var stop = new CancellationTokenSource();
        await stop.CancelAsync();
        await peer.RunAsync(stop.Token);
        await friend.UntilNewsAsync(_ => Heard(left) > before);
    }
}
