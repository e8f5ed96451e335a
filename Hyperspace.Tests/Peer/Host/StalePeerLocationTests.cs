using System.Net;
using System.Net.Sockets;
using Hyperspace.Client;
using Hyperspace.Host.Api;

namespace Hyperspace.Tests.Host;

/// <summary>Tests the lookup of a peer whose data directory names a port that something else now uses.</summary>
[Collection(HostileTests.Name)]
[ThoroughClass]
public sealed class StalePeerLocationTests(TargetPeer other) : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-stale-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Another_peer_on_the_port_is_not_mistaken_for_the_directorys_peer()
    {
        var (url, token) = other.Peer.Api.Address;
        await Eventually.TrueAsync(async () => await FindAsync(url, token) is not null);
        Assert.Null(await FindAsync(url, new string('0', token.Length)));
    }

    [Fact]
    public async Task Listener_that_never_responds_is_not_a_ready_peer()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        Assert.Null(await FindAsync(new Uri($"http://{listener.LocalEndpoint}"), "token"));
    }

    private async Task<PeerLocation?> FindAsync(Uri url, string token)
    {
        await File.WriteAllTextAsync(Path.Combine(_directory.FullName, PeerLocation.UrlFileName), url.ToString());
        await File.WriteAllTextAsync(Path.Combine(_directory.FullName, PeerLocation.TokenFileName), token);
        return await ApiClient.FindReadyPeerAsync(_directory.FullName, CancellationToken.None).WaitAsync(HangGuard.Timeout);
    }
}
