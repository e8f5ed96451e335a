using System.Net;
using System.Net.Sockets;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Clusters;

public class ClusterAddressTests
{
    [Theory]
    [InlineData("10.0.0.7", "10.0.0.7")]
    [InlineData("8.8.8.8", "127.0.0.1")]
    public void Default_endpoint_never_uses_a_public_address(string own, string host) =>
        Assert.Equal(new ClusterEndpoint(host, 0), ClusterAddress.FromLocalAddress(IPAddress.Parse(own)));

    [Theory]
    [InlineData("localhost")]
    [InlineData("127.0.0.1")]
    [InlineData("[::1]")]
    public void Default_endpoint_is_loopback_when_the_database_is_local(string host) =>
        Assert.Equal(new ClusterEndpoint("127.0.0.1", 0), ClusterAddress.FromDatabaseRoute(LocalPostgres.Parse($"postgres://{host}/peer")));

    [Fact]
    public async Task Follower_on_the_same_machine_uses_a_free_api_port_and_binds_the_default_port_on_failover()
    {
        using var directories = new TemporaryDirectories();
        var database = new DatabaseOptions(LocalPostgres.Parse("postgres://localhost/peer"), "shop") { Listen = new ClusterEndpoint("127.0.0.1", 0) };
        var options = new PeerOptions { DataDirectory = directories.Next(), Database = database };
        using var first = await new ApiPort(options, 0).AcquireSocketAsync();
        var usual = (IPEndPoint)first.LocalEndPoint!;
        await Assert.ThrowsAsync<CommandException>(new ApiPort(options, usual.Port).AcquireSocketAsync);

        await using var second = new ApiPort(options, usual.Port, defaultPort: usual.Port);
        second.StartForwarding(warning => Assert.Fail(warning));
        Assert.NotEqual(usual.Port, new Uri(await File.ReadAllTextAsync(Path.Combine(options.DataDirectory, PeerLocation.UrlFileName))).Port);

        first.Dispose();
        using var api = await second.AcquireSocketAsync();
        using var agent = new TcpClient();
        await agent.ConnectAsync(usual);
        await agent.Client.SendAsync("x"u8.ToArray());
        using var carried = await api.AcceptAsync().WaitAsync(HangGuard.Timeout);
        Assert.Equal(1, await carried.ReceiveAsync(new byte[2]));
    }
}
