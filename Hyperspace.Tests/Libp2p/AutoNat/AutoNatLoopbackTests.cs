using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.AutoNat.Wire;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.AutoNat;

public class AutoNatLoopbackTests
{
    private static readonly AutoNatOptions Private = new()
    {
        PrivateNetwork = true,
        RequiredVotes = 2,
        RequestsPerMinutePerIp = 100,
        FailureDelay = Timeout.InfiniteTimeSpan,
    };

    [Fact]
    public async Task Reachable_peer_is_classified_as_public()
    {
        await using var requester = await TestSwitch.StartAsync();
        await using var first = await TestSwitch.StartAsync();
        await using var second = await TestSwitch.StartAsync();
        await using var client = new AutoNatClient(requester.Switch, Private);
        var verdicts = new ConcurrentQueue<Reachability>();
        client.Changed += verdicts.Enqueue;
        foreach (var server in (TestSwitch[])[first, second])
        {
            _ = new AutoNatServer(server.Switch, Private);
            await requester.Switch.DialAsync(server.Address);
        }

        client.Start();
        await Eventually.TrueAsync(() => !verdicts.IsEmpty);
        Assert.Equal([Reachability.Public], verdicts);

        // The dial-back used a separate connection, which has been closed.
        await Eventually.TrueAsync(() => requester.Switch.GetConnections(first.PeerId) is [{ Inbound: false }]);
    }

    [Fact]
    public async Task Unreachable_peer_is_classified_as_private()
    {
        await using var requester = await TestSwitch.StartAsync(o =>
            o with
            {
                ListenAddresses = [],
                AnnounceAddresses = [Multiaddr.Parse("/ip4/127.0.0.1/tcp/1")],
            }
        );
        await using var first = await TestSwitch.StartAsync();
        await using var second = await TestSwitch.StartAsync();
        await using var client = new AutoNatClient(requester.Switch, Private);
        foreach (var server in (TestSwitch[])[first, second])
        {
            _ = new AutoNatServer(server.Switch, Private);
            await requester.Switch.DialAsync(server.Address);
            Assert.Equal(DialBackStatus.DialError, await client.RequestDialBackAsync(server.PeerId));
        }

        Assert.Equal(Reachability.Private, client.State.Verdict);
    }

    [Fact]
    public async Task Request_that_is_malformed_for_another_peer_or_IP_or_over_the_rate_limit_is_rejected()
    {
        await using var requester = await TestSwitch.StartAsync();
        await using var server = await TestSwitch.StartAsync();
        _ = new AutoNatServer(server.Switch, Private with { RequestsPerMinutePerIp = 2 });
        await requester.Switch.DialAsync(server.Address);
        var here = requester.Switch.ListenAddresses;
        Assert.Equal(DialBackStatus.BadRequest, await AskAsync(requester, server, [5, 1]));
        Assert.Equal(DialBackStatus.BadRequest, await AskAsync(requester, server, [0xff, 0xff, 0xff, 0x7f]));
        Assert.Equal(DialBackStatus.BadRequest, await AskAsync(requester, server, new Message().ToLengthPrefixed()));
        Assert.Equal(DialBackStatus.BadRequest, await AskAsync(requester, server, AutoNatMessages.CreateRequest(server.PeerId, here).ToLengthPrefixed()));
        Assert.Equal(DialBackStatus.DialRefused, await AskAsync(requester, server, AutoNatMessages.CreateRequest(requester.PeerId, []).ToLengthPrefixed()));
        Assert.Equal(
            DialBackStatus.DialRefused,
            await AskAsync(requester, server, AutoNatMessages.CreateRequest(requester.PeerId, [Multiaddr.Parse("/ip4/127.0.0.2/tcp/1")]).ToLengthPrefixed())
        );
        var question = AutoNatMessages.CreateRequest(requester.PeerId, here).ToLengthPrefixed();
        Assert.Equal(DialBackStatus.Ok, await AskAsync(requester, server, question));
        Assert.Equal(DialBackStatus.Ok, await AskAsync(requester, server, question));
        Assert.Equal(DialBackStatus.DialRefused, await AskAsync(requester, server, question));
    }

    [Fact]
    public async Task Loopback_address_is_not_dialed_back_by_default()
    {
        await using var requester = await TestSwitch.StartAsync();
        await using var server = await TestSwitch.StartAsync();
        _ = new AutoNatServer(server.Switch);
        await requester.Switch.DialAsync(server.Address);
        Assert.Equal(
            DialBackStatus.DialRefused,
            await AskAsync(requester, server, AutoNatMessages.CreateRequest(requester.PeerId, requester.Switch.ListenAddresses).ToLengthPrefixed())
        );
    }

    [Fact]
    public async Task Dial_back_fails_when_a_different_peer_is_at_the_address()
    {
        await using var requester = await TestSwitch.StartAsync();
        await using var server = await TestSwitch.StartAsync();
        await using var other = await TestSwitch.StartAsync();
        _ = new AutoNatServer(server.Switch, Private);
        await requester.Switch.DialAsync(server.Address);
        Assert.Equal(
            DialBackStatus.DialError,
            await AskAsync(requester, server, AutoNatMessages.CreateRequest(requester.PeerId, other.Switch.ListenAddresses).ToLengthPrefixed())
        );
    }

    [Fact]
    public async Task Dial_back_does_not_leave_from_the_listen_port()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        await using var requester = await TestSwitch.StartAsync();
        await using var server = await TestSwitch.StartAsync(o => o with { IsPublic = _ => true });
        _ = new AutoNatServer(server.Switch, Private);
        await requester.Switch.DialAsync(server.Address);
        var request = AutoNatMessages.CreateRequest(requester.PeerId, [Multiaddr.FromTcp((IPEndPoint)listener.LocalEndpoint)]);
        var response = AskAsync(requester, server, request.ToLengthPrefixed());

        using (var dialBack = await listener.AcceptSocketAsync().WaitAsync(TestSwitch.Timeout))
        {
            Assert.NotEqual(server.Address.WithoutPeer(), Multiaddr.FromTcp((IPEndPoint)dialBack.RemoteEndPoint!));
        }

        Assert.Equal(DialBackStatus.DialError, await response);
    }

    [Fact]
    public async Task Malformed_response_throws_and_does_not_count_as_a_vote()
    {
        await using var requester = await TestSwitch.StartAsync();
        await using var server = await TestSwitch.StartAsync();
        await using var client = new AutoNatClient(requester.Switch, Private with { RequiredVotes = 1 });
        await requester.Switch.DialAsync(server.Address);
        foreach (
            var answer in (byte[][])
                [
                    [],
                    [1],
                    new Message { Type = Message.Types.MessageType.Dial }.ToLengthPrefixed(),
                    new Message { Type = Message.Types.MessageType.DialResponse, DialResponse = new() }.ToLengthPrefixed(),
                ]
        )
        {
            server.Switch.Handle(AutoNatMessages.Protocol, (stream, ct) => stream.WriteAsync(answer, ct).AsTask());
            await Assert.ThrowsAsync<AutoNatException>(() => client.RequestDialBackAsync(server.PeerId));
        }

        Assert.Equal(Reachability.Unknown, client.State.Verdict);
    }

    private static async Task<DialBackStatus> AskAsync(TestSwitch requester, TestSwitch server, byte[] bytes)
    {
        await using var stream = await requester.Switch.OpenStreamAsync(server.PeerId, [AutoNatMessages.Protocol]);
        await stream.WriteAsync(bytes);
        await stream.CloseWriteAsync();
        using var timeout = new CancellationTokenSource(TestSwitch.Timeout);
        return (DialBackStatus)(await AutoNatMessages.ReadAsync(stream, timeout.Token)).DialResponse.Status;
    }
}
