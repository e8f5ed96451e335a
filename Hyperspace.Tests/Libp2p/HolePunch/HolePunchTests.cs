using System.IO.Pipelines;
using System.Net;
using System.Text;
using System.Threading.Channels;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.HolePunch;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Transports;
using Hyperspace.Tests.Libp2p.Relay;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.HolePunch;

/// <summary>Tests DCUtR on loopback, which stands in for the public internet. The lab tests it with real routers and with kubo.</summary>
public sealed class HolePunchTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new();
    private readonly Stack<IAsyncDisposable> _running = [];
    private TestSwitch _relay = null!;

    public async Task InitializeAsync() => _running.Push(_relay = (await RelayPeer.StartRelayAsync()).Peer);

    public async Task DisposeAsync()
    {
        foreach (var running in _running)
        {
            await running.DisposeAsync();
        }
    }

    [Fact]
    public async Task Relayed_connection_is_upgraded_and_the_peer_that_accepted_it_is_the_server()
    {
        var (alice, bob) = (await StartAsync(), await StartAsync());
        await bob.Switch.DialAsync(RelayPeer.Through(_relay.Address, alice.PeerId));
        foreach (var peer in new[] { alice, bob })
        {
            await Eventually.TrueAsync(() => peer.Switch.Connectivity.Find(ConnectivityStep.HolePunch) is { Succeeded: true });
        }

        Assert.True(alice.Switch.FindDirectConnection(bob.PeerId)!.Inbound);
        Assert.False(bob.Switch.FindDirectConnection(alice.PeerId)!.Inbound);
        Assert.Equal(bob.Address.WithoutPeer(), alice.Switch.FindDirectConnection(bob.PeerId)!.RemoteAddress);
    }

    [Fact]
    public async Task Responder_is_the_client_of_a_connection_that_arrives_at_its_listener()
    {
        var (alice, bob) = (await StartAsync(punches: false), await StartAsync());
        await bob.Switch.DialAsync(RelayPeer.Through(_relay.Address, alice.PeerId));
        await using var stream = await OpenAsync(alice, bob);
        var target = Assert.Single(await ExchangeAsync(stream, alice));

        await alice.Switch.AddPunchedAsync(await alice.Switch.PunchAsync(target, default), bob.PeerId, isServer: true, default).WaitAsync(TestSwitch.Timeout);
        await Eventually.TrueAsync(() => bob.Switch.FindDirectConnection(alice.PeerId) is { Inbound: false });
    }

    [Fact]
    public async Task Request_from_the_peer_that_opened_the_circuit_is_rejected()
    {
        var (alice, bob) = (await StartAsync(), await StartAsync(punches: false));
        await bob.Switch.DialAsync(RelayPeer.Through(_relay.Address, alice.PeerId));
        await Assert.ThrowsAnyAsync<IOException>(async () =>
        {
            await using var stream = await bob.ConnectionTo(alice.PeerId).OpenAsync([HolePunchMessages.Protocol], default);
            await ExchangeAsync(stream, bob);
        });
    }

    [Fact]
    public async Task Responder_limits_the_attempts_of_a_peer()
    {
        var (alice, bob) = (await StartAsync(punches: false), await StartAsync());
        await bob.Switch.DialAsync(RelayPeer.Through(_relay.Address, alice.PeerId));
        for (var attempt = 0; attempt < HolePunchLimits.AttemptsPerMinutePerPeer; attempt++)
        {
            await using var stream = await OpenAsync(alice, bob);
            await ExchangeAsync(stream, alice);
            await stream.CloseWriteAsync();
            await Assert.ThrowsAnyAsync<IOException>(() => stream.ReadToEndAsync());
        }

        await using var rejected = await OpenAsync(alice, bob);
        await Assert.ThrowsAnyAsync<IOException>(() => ExchangeAsync(rejected, alice));
    }

    [Fact]
    public async Task Initiator_starts_when_the_protocol_is_pushed_and_retries_a_failed_round()
    {
        var (alice, bob) = (await StartAsync(), await StartAsync(punches: false));
        await bob.Switch.DialAsync(RelayPeer.Through(_relay.Address, alice.PeerId));
        await Eventually.TrueAsync(() => bob.Switch.Find(alice.PeerId)?.Protocols.Count > 0 && alice.Switch.Find(bob.PeerId)?.Protocols.Count > 0);
        var requests = HoldRequests(bob);
        (await requests.ReadAsync().AsTask().WaitAsync(TestSwitch.Timeout)).Reset();
        await Eventually.TrueAsync(() => alice.Switch.Connectivity.Find(ConnectivityStep.HolePunch) is { Succeeded: false });
        Assert.Equal(0, requests.Count);

        await Eventually.TrueAsync(() =>
        {
            _time.Advance(TimeSpan.FromMilliseconds(500));
            return requests.Count > 0;
        });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Lower_peer_id_stays_the_initiator_when_both_peers_initiate(bool isAliceLower)
    {
        using KeyPair first = KeyPair.Generate(),
            second = KeyPair.Generate();
        var (aliceKeys, bobKeys) = first.PeerId.CompareTo(second.PeerId) < 0 == isAliceLower ? (first, second) : (second, first);
        var (alice, bob) = (await StartAsync(keys: aliceKeys), await StartAsync(punches: false, bobKeys));
        var requests = HoldRequests(bob);
        await bob.Switch.DialAsync(RelayPeer.Through(_relay.Address, alice.PeerId));
        await requests.ReadAsync().AsTask().WaitAsync(TestSwitch.Timeout);

        // An ordinary dial would reuse the first circuit.
        var (circuit, limit) = await RelayClient.ConnectAsync(alice.ConnectionTo(_relay.PeerId), bob.PeerId, default);
        var raw = new RawConnection(new CircuitStream(circuit), Multiaddr.Parse($"{_relay.Address}/p2p-circuit"), limit);
        await alice.Switch.AddPunchedAsync(raw, bob.PeerId, isServer: false, default);

        await using var stream = await OpenAsync(bob, alice);
        Assert.Equal(isAliceLower, await Record.ExceptionAsync(() => ExchangeAsync(stream, bob)) is IOException);
    }

    [Theory]
    [InlineData(false, 5, 25, 125, 600, 600)]
    [InlineData(true, 5, 600, 600)]
    public void Retry_delay_grows_to_its_maximum(bool isSymmetric, params int[] seconds) =>
        Assert.Equal(seconds, seconds.Select((_, index) => (int)HolePunchService.GetRetryDelay(index + 1, isSymmetric).TotalSeconds));

    [Theory]
    [InlineData("", false)]
    [InlineData("\u0013/multistream/1.0.0\n", false)]
    [InlineData("\u0013/multistream/1.0.0\n\u0007/noise\n", true)]
    public async Task Initiator_becomes_the_client_if_no_protocol_is_proposed(string received, bool isServer)
    {
        var pipe = new Pipe();
        await pipe.Writer.WriteAsync(Encoding.ASCII.GetBytes(received));
        var time = new FakeTimeProvider();
        var detecting = PunchRole.DetectAsync(new RawConnection(pipe.Reader.AsStream(), _relay.Address), time, default);
        time.Advance(PunchRole.ProposalTimeout);
        var result = await detecting.WaitAsync(TestSwitch.Timeout);
        Assert.Equal(isServer, result.IsServer);

        await pipe.Writer.CompleteAsync();
        using var replayed = new StreamReader(result.Connection.Stream);
        Assert.Equal(received, await replayed.ReadToEndAsync());
    }

    [Theory]
    [InlineData("11.2.0.2:1 192.168.1.7:1 127.0.0.1:1 [fd00::1]:1 [2d00::1]:1", "11.2.0.2:1 [2d00::1]:1")]
    [InlineData("11.1.0.2:1 192.168.1.7:1 127.0.0.1:1 10.0.0.1:1", "11.1.0.2:1")]
    public void Private_addresses_are_never_dialed(string remote, string expected)
    {
        var targets = HolePunchMessages.SelectTargets([.. remote.Split(' ').Select(IPEndPoint.Parse)], PublicAddress.IsPublic);
        Assert.Equal(expected, string.Join(' ', targets));
    }

    [Fact]
    public async Task Dials_to_one_host_are_limited_across_its_ports()
    {
        await using var service = new HolePunchService(_relay.Switch, _time);
        var allowed = Enumerable.Range(1, 100).Count(port => service.TryStartDial(IPEndPoint.Parse($"11.2.0.2:{port}")));
        Assert.Equal(HolePunchLimits.DialsPerMinutePerHost, allowed);
        Assert.True(service.TryStartDial(IPEndPoint.Parse("11.3.0.2:1")));
    }

    [Fact]
    public void Targets_are_limited_after_filtering()
    {
        IPEndPoint[] remote = [.. Enumerable.Range(1, 100).Select(i => IPEndPoint.Parse(i < 50 ? $"10.0.0.{i}:1" : $"11.0.0.{i}:1"))];
        Assert.Equal(HolePunchLimits.MaxAddresses, HolePunchMessages.SelectTargets(remote, PublicAddress.IsPublic).Count);
    }

    [Fact]
    public void Messages_have_the_wire_format_of_the_specification()
    {
        Assert.Equal(
            "0c08641208040b020002061cfd",
            Convert.ToHexStringLower(HolePunchMessages.Encode(PunchMessageType.Connect, [IPEndPoint.Parse("11.2.0.2:7421")]))
        );
        Assert.Equal("0308ac02", Convert.ToHexStringLower(HolePunchMessages.Encode(PunchMessageType.Sync, [])));
    }

    private static async Task<PeerStream> OpenAsync(TestSwitch from, TestSwitch to)
    {
        await Eventually.TrueAsync(() => from.Switch.GetConnections(to.PeerId).Any(c => c.Inbound));
        return await from.Switch.GetConnections(to.PeerId).Single(c => c.Inbound).OpenAsync([HolePunchMessages.Protocol], default);
    }

    private static async Task<IReadOnlyList<IPEndPoint>> ExchangeAsync(IPeerStream stream, TestSwitch from)
    {
        await stream.WriteAsync(HolePunchMessages.Encode(PunchMessageType.Connect, [TcpSockets.ToEndpoint(from.Address)!]));
        return await HolePunchMessages.ReadAsync(stream, PunchMessageType.Connect, default).WaitAsync(TestSwitch.Timeout);
    }

    /// <summary>Accepts DCUtR streams and leaves them unanswered.</summary>
    private static ChannelReader<IPeerStream> HoldRequests(TestSwitch peer)
    {
        var requests = Channel.CreateUnbounded<IPeerStream>();
        peer.Switch.Handle(
            HolePunchMessages.Protocol,
            async (stream, closed) =>
            {
                await requests.Writer.WriteAsync(stream, closed);
                await Task.Delay(Timeout.InfiniteTimeSpan, closed);
            },
            maxInboundPerPeer: 100,
            runOnLimited: true
        );
        return requests.Reader;
    }

    /// <summary>Starts a peer that has a reservation and knows its external address.</summary>
    private async Task<TestSwitch> StartAsync(bool punches = true, KeyPair? keys = null)
    {
        var peer = await TestSwitch.StartAsync(o => o with { KeyPair = keys ?? o.KeyPair, IsPublic = _ => true });
        _running.Push(peer);
        peer.Switch.UseRelays();
        if (punches)
        {
            _running.Push(new HolePunchService(peer.Switch, _time));
        }

        await peer.ListenAtAsync(_relay.Address);
        await peer.UntilIdentifiedAsync(_relay.PeerId);
        return peer;
    }
}
