using System.Collections.Concurrent;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Transport;

/// <summary>Tests which connected peers count as neighbors, and which peers are served in the <c>circles</c> network mode.</summary>
[ThoroughClass]
public sealed class NeighborTests() : RealTimeTest(usesTcp: true)
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Node_without_hyperspace_protocols_is_connected_but_is_not_a_neighbor()
    {
        var peer = await Network.StartAsync("peer");
        var other = await Network.StartAsync("other");
        using var keys = KeyPair.Generate();
        await using var outsider = new Libp2pSwitch(new SwitchOptions { KeyPair = keys });
        await outsider.StartAsync();
        var seen = new Recorder();
        using var observation = peer.Get<ISwitch>().Observe(seen);

        await outsider.DialAsync(Multiaddr.Parse(peer.Process.Listen[0]));
        await Eventually.TrueAsync(() => peer.Get<Libp2pSwitch>().Find(outsider.LocalPeer) is { Protocols.Count: > 0 });
        await other.ConnectAsync(peer);
        await Eventually.TrueAsync(() => !seen.Identified.IsEmpty);

        Assert.Equal([other.Id], seen.Identified.Select(id => id.ToString()));
        Assert.Equal([other.Id], (await peer.CallAsync("node.peers")).AsArray().Select(p => p!["peerId"]!.GetValue<string>()));
        Assert.Contains(outsider.LocalPeer, peer.Get<Libp2pSwitch>().ConnectedPeers);
    }

    [Fact]
    public async Task Circles_mode_serves_a_peer_only_after_it_joins_a_circle()
    {
        var host = await Network.StartAsync("host", options => options with { Network = NetworkMode.Circles });
        var guest = await Network.StartAsync("guest");
        await host.CallAsync("circle.create", new { name = TestNetwork.CircleName });
        await guest.ConnectAsync(host);
        await Eventually.TrueAsync(() => host.Get<Libp2pSwitch>().Find(PeerId.Parse(guest.Id)) is { Protocols.Count: > 0 });
        Task<ReadOnlyMemory<byte>> GetCapabilitiesAsync() =>
            guest.Get<IRpc>().CallUnaryAsync(PeerId.Parse(host.Id), RpcMethods.CapabilitiesGet, default, Deadline);

        Assert.Equal(RpcStatus.PermissionDenied, (await Assert.ThrowsAsync<RpcException>(GetCapabilitiesAsync)).Status);
        var rpc = guest.Get<IRpc>();
        var failure = await PayerServices.CallAsync(
            (peer, method, payload, deadline) => rpc.CallUnaryAsync(peer, method, payload, deadline),
            host.Id,
            new ChannelTermsQuery(),
            Deadline
        );
        var denial = PayerMachine.Explain(failure.Refusal!, "pay");
        Assert.Equal(ErrorCodes.OperationDenied, denial.Code);
        Assert.DoesNotContain("Try again", denial.Message, StringComparison.Ordinal);
        Assert.Equal(ErrorCodes.OperationDenied, await (await guest.BeginAsync(host)).InvokeAsync().ErrorCodeAsync());
        Assert.Empty(host.Get<ISwitch>().ConnectedPeers);
        Assert.DoesNotContain(guest.Wiretap.Read(), stream => stream.Protocol != RpcService.ProtocolId && stream.Content.Length > 0);

        await guest.JoinAsync(host);

        await GetCapabilitiesAsync();
        Assert.Equal([PeerId.Parse(guest.Id)], host.Get<ISwitch>().ConnectedPeers);
        await AssertGossipAsync(host, guest);
        await AssertGossipAsync(guest, host);
    }

    [Fact]
    public async Task Removed_member_loses_its_open_streams_but_can_still_close_its_channel()
    {
        const string Protocol = "/test/hold/1.0.0";
        var host = await Network.StartAsync("host", options => options with { Network = NetworkMode.Circles });
        var guest = await Network.StartAsync("guest");
        var (hostId, rpc, buffer) = (PeerId.Parse(host.Id), guest.Get<IRpc>(), new byte[1]);
        host.Get<ISwitch>()
            .Handle(Protocol, async (held, token) =>
            {
                await held.WriteAsync(new byte[1], token);
                _ = await held.ReadAsync(new byte[1], token);
            });
        await Network.CreateCircleAsync([host, guest]);
        await using var stream = await guest.Get<ISwitch>().OpenStreamAsync(hostId, [Protocol]);
        Assert.Equal(1, await stream.ReadAsync(buffer));

        await host.CallAsync("circle.remove", new { name = TestNetwork.CircleName, peerId = guest.Id });

        await Assert.ThrowsAnyAsync<IOException>(() => stream.ReadAsync(buffer).AsTask().WaitAsync(Deadline));
        var query = new ChannelQuery { ChannelId = ByteString.CopyFrom(new byte[32]) };
        Assert.False(ChannelStanding.Parser.ParseFrom((await rpc.CallUnaryAsync(hostId, RpcMethods.ChannelStatus, query.ToByteArray(), Deadline)).Span).Known);
        Assert.Equal(RpcStatus.InvalidArgument, await CallWithoutPayloadAsync(RpcMethods.ChannelClose));
        Assert.Equal(RpcStatus.PermissionDenied, await CallWithoutPayloadAsync(RpcMethods.ChannelOpen));

        async Task<RpcStatus> CallWithoutPayloadAsync(string method) =>
            (await Assert.ThrowsAsync<RpcException>(() => rpc.CallUnaryAsync(hostId, method, default, Deadline))).Status;
    }

    [Fact]
    public async Task Circles_mode_advertises_a_public_tool_to_members_but_not_in_gossip_or_the_index()
    {
        var host = await Network.StartAsync("host", options => options with { Network = NetworkMode.Circles });
        var member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([host, member]);
        await AssertGossipAsync(host, member);

        var agent = new { name = "quokka", description = "Feeds." };
        await host.CallAsync("bridge.announceA2AAgent", new { agentCard = agent, audience = "public" });

        await Eventually.PollAsync(
            () => member.CallAsync("tool.discover", new { query = agent.name, timeoutMs = 100 }),
            found => found.ToJsonString().Contains("\"tier\":\"circle\"", StringComparison.Ordinal)
        );
        var query = ProviderIndex.CreateQuery([ProviderIndex.GetKey(PeerId.Parse(host.Id))], []);
        Assert.Empty((await member.Get<IIndex>().GetAsync(query, CancellationToken.None)).Items);
        Assert.DoesNotContain(member.Wiretap.Read(), s => s.Protocol != RpcService.ProtocolId && s.Content.Contains(agent.name, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Member_in_circles_mode_accepts_a_peer_that_was_admitted_while_it_was_offline()
    {
        var admin = await Network.StartAsync("admin");
        var absent = Network.Add("absent", options => options with { Network = NetworkMode.Circles });
        var newcomer = Network.Add("newcomer", options => options with { Network = NetworkMode.Circles });
        await Task.WhenAll(absent.StartAsync(), newcomer.StartAsync());
        await Network.CreateCircleAsync([admin, absent]);
        await absent.StopAsync();
        await newcomer.JoinAsync(admin);
        await admin.StopAsync();
        await absent.StartAsync();

        await newcomer.ConnectAsync(absent);

        await Eventually.TrueAsync(() => absent.Get<ISwitch>().ConnectedPeers.Contains(PeerId.Parse(newcomer.Id)));
        await AssertGossipAsync(newcomer, absent);
    }

    private static async Task AssertGossipAsync(TestPeer from, TestPeer to)
    {
        var (topic, marker) = ($"test/{to.Id}", $"from-{from.Id}");
        using var subscription = to.Get<IPubSub>().Subscribe(topic, _ => { });
        await Eventually.TrueAsync(async () =>
        {
            await from.Get<IPubSub>().PublishAsync(topic, Encoding.ASCII.GetBytes(marker));
            return to.Wiretap.HasReceived(marker);
        });
    }

    private sealed class Recorder : ISwitchObserver
    {
        public ConcurrentQueue<PeerId> Identified { get; } = new();

        public void PeerIdentified(PeerRecord peer) => Identified.Enqueue(peer.Peer);

        public void PeerDisconnected(PeerId peer) { }
    }
}
