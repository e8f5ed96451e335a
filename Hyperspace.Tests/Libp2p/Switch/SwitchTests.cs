using System.Net;
using System.Net.Sockets;
using System.Text;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Switch;

public class SwitchTests
{
    [Fact]
    public async Task Two_peers_dial_identify_and_ping_each_other()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        Assert.Equal(bob.PeerId, await alice.Switch.DialAsync(bob.Address));
        await alice.UntilIdentifiedAsync(bob.PeerId);
        await bob.UntilIdentifiedAsync(alice.PeerId);
        Assert.Contains(TestSwitch.Echo, bob.Switch.Find(alice.PeerId)!.Protocols);
        Assert.Contains(alice.Switch.ListenAddresses[0], bob.Switch.Find(alice.PeerId)!.Addresses);
        Assert.True(await alice.Ping.PingAsync(bob.PeerId) > TimeSpan.Zero);
        Assert.True(await bob.Ping.PingAsync(alice.PeerId) > TimeSpan.Zero);
        Assert.Equal(bob.PeerId, await alice.Switch.DialAsync(bob.Address));
        Assert.Equal(bob.PeerId, await alice.Switch.DialAsync(bob.Address.WithoutPeer()));
        Assert.Single(alice.Switch.GetConnections(bob.PeerId));
    }

    [Fact]
    public async Task Consecutive_pings_stay_within_the_stream_limit_of_a_server_that_closes_late()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        bob.Switch.Handle(Hyperspace.Libp2p.Ping.PingService.Protocol, EchoAndCloseLateAsync, SwitchLimits.MaxPingStreams);
        await alice.Switch.DialAsync(bob.Address);
        for (var i = 0; i < 4 * SwitchLimits.MaxPingStreams; i++)
        {
            Assert.True(await alice.Ping.PingAsync(bob.PeerId) > TimeSpan.Zero);
        }

        static async Task EchoAndCloseLateAsync(IPeerStream stream, CancellationToken cancellationToken)
        {
            var buffer = new byte[32];
            while (await stream.ReadAsync(buffer, cancellationToken) is > 0 and var read)
            {
                await stream.WriteAsync(buffer.AsMemory(0, read), cancellationToken);
            }

            await Task.Delay(20, cancellationToken);
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(65_507)]
    [InlineData(20_000_000)]
    public async Task Payload_of_any_size_is_echoed_intact(int length)
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        await alice.Switch.DialAsync(bob.Address);
        await bob.UntilIdentifiedAsync(alice.PeerId);
        var data = Bytes(length);
        Assert.Equal(data, await alice.EchoAsync(bob.PeerId, data));
        Assert.Equal(data, await bob.EchoAsync(alice.PeerId, data));
    }

    [Fact]
    public async Task Hundreds_of_concurrent_streams_each_receive_their_own_data()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        await alice.Switch.DialAsync(bob.Address);
        await bob.UntilIdentifiedAsync(alice.PeerId);
        await Task.WhenAll(
            Enumerable
                .Range(0, 400)
                .Select(async i =>
                {
                    var data = Bytes(10_000 + i);
                    Assert.Equal(data, await (i % 2 == 0 ? alice.EchoAsync(bob.PeerId, data) : bob.EchoAsync(alice.PeerId, data)));
                })
        );
        await Eventually.TrueAsync(() =>
            alice.Switch.GetConnections(bob.PeerId)[0].StreamCount == 0 && bob.Switch.GetConnections(alice.PeerId)[0].StreamCount == 0
        );
    }

    [Fact]
    public async Task Paused_reader_blocks_its_writer_but_not_other_streams()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        var read = new TaskCompletionSource();
        var total = new TaskCompletionSource<int>();
        bob.Switch.Handle("/slow/1", async (stream, cancellationToken) =>
        {
            await read.Task.WaitAsync(cancellationToken);
            total.SetResult((await stream.ReadToEndAsync(cancellationToken)).Length);
        });
        await alice.Switch.DialAsync(bob.Address);
        await using var slow = await alice.Switch.OpenStreamAsync(bob.PeerId, ["/slow/1"]);
        var accepted = 0;
        var stalled = new TaskCompletionSource();
        var writing = Task.Run(async () =>
        {
            var piece = new byte[16 * 1024];
            for (var i = 0; i < 256; i++)
            {
                var write = slow.WriteAsync(piece);
                if (!write.IsCompleted && accepted >= 200 * 1024)
                {
                    stalled.TrySetResult();
                }

                await write;
                accepted += piece.Length;
            }

            await slow.CloseWriteAsync();
        });
        await stalled.Task.WaitAsync(TestSwitch.Timeout);

        var data = Bytes(500_000);
        Assert.Equal(data, await alice.EchoAsync(bob.PeerId, data));
        Assert.False(writing.IsCompleted);
        Assert.InRange(accepted, 0, 256 * 1024);

        read.SetResult();
        await writing.WaitAsync(TestSwitch.Timeout);
        Assert.Equal(256 * 16 * 1024, await total.Task.WaitAsync(TestSwitch.Timeout));
    }

    [Fact]
    public async Task Canceled_write_leaves_the_connection_usable()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        bob.Switch.Handle("/deaf/1", (_, cancellationToken) => Task.Delay(Timeout.Infinite, cancellationToken));
        await alice.Switch.DialAsync(bob.Address);
        await using var unread = await alice.Switch.OpenStreamAsync(bob.PeerId, ["/deaf/1"]);
        using var cancel = new CancellationTokenSource();
        var write = unread.WriteAsync(new byte[1_000_000], cancel.Token).AsTask();
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => write);
        var data = Bytes(1_000_000);
        Assert.Equal(data, await alice.EchoAsync(bob.PeerId, data));
    }

    [Fact]
    public async Task Reset_reaches_the_remote_after_the_preceding_data()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        var outcome = new TaskCompletionSource<(int Bytes, Exception? Error)>();
        bob.Switch.Handle("/reset/1", async (stream, cancellationToken) =>
        {
            var buffer = new byte[100];
            var count = await stream.ReadAsync(buffer, cancellationToken);
            try
            {
                while (await stream.ReadAsync(buffer, cancellationToken) is > 0 and var more)
                {
                    count += more;
                }

                outcome.SetResult((count, null));
            }
            catch (IOException e)
            {
                outcome.SetResult((count, e));
                throw;
            }
        });
        await alice.Switch.DialAsync(bob.Address);
        var stream = await alice.Switch.OpenStreamAsync(bob.PeerId, ["/reset/1"]);
        await stream.WriteAsync(new byte[42]);
        stream.Reset();
        stream.Reset();
        var (bytes, error) = await outcome.Task.WaitAsync(TestSwitch.Timeout);
        Assert.Equal(42, bytes);
        Assert.NotNull(error);
        await Assert.ThrowsAnyAsync<IOException>(() => stream.WriteAsync(new byte[1]).AsTask());
        await Assert.ThrowsAnyAsync<IOException>(() => stream.ReadAsync(new byte[1]).AsTask());
        Assert.Single(alice.Switch.ConnectedPeers);
    }

    [Fact]
    public async Task Failing_handler_resets_only_its_own_stream()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        bob.Switch.Handle("/bug/1", (_, _) => throw new InvalidOperationException("a bug"));
        await alice.Switch.DialAsync(bob.Address);
        await using var stream = await alice.Switch.OpenStreamAsync(bob.PeerId, ["/bug/1"]);
        using var timeout = new CancellationTokenSource(TestSwitch.Timeout);
        await Assert.ThrowsAnyAsync<IOException>(() => stream.ReadAsync(new byte[1], timeout.Token).AsTask());
        Assert.Equal([1], await alice.EchoAsync(bob.PeerId, [1]));
    }

    [Fact]
    public async Task Streams_over_the_per_peer_protocol_limit_are_reset()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        bob.Switch.Handle(
            "/two/1",
            async (stream, cancellationToken) =>
            {
                await stream.WriteAsync(new byte[1], cancellationToken);
                await stream.ReadToEndAsync(cancellationToken);
            },
            maxInboundPerPeer: 2
        );
        await alice.Switch.DialAsync(bob.Address);
        var buffer = new byte[1];
        await using var first = await alice.Switch.OpenStreamAsync(bob.PeerId, ["/two/1"]);
        Assert.Equal(1, await first.ReadAsync(buffer));
        await using var second = await alice.Switch.OpenStreamAsync(bob.PeerId, ["/two/1"]);
        Assert.Equal(1, await second.ReadAsync(buffer));
        await using var third = await alice.Switch.OpenStreamAsync(bob.PeerId, ["/two/1"]);
        await Assert.ThrowsAnyAsync<IOException>(() => third.ReadAsync(buffer).AsTask());

        await first.CloseWriteAsync();
        Assert.Equal(0, await first.ReadAsync(buffer));
        await Eventually.TrueAsync(() => bob.Switch.GetConnections(alice.PeerId)[0].StreamCount == 1);
        await using var fourth = await alice.Switch.OpenStreamAsync(bob.PeerId, ["/two/1"]);
        Assert.Equal(1, await fourth.ReadAsync(buffer));
    }

    [Fact]
    public async Task Dial_fails_for_a_mismatched_peer_id_or_the_local_peer()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        using var other = KeyPair.Generate();
        var error = await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.DialAsync(bob.Address.WithoutPeer().WithPeer(other.PeerId)));
        Assert.Contains(bob.PeerId.ToString(), error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.DialAsync(alice.Address));
        await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.DialAsync(alice.Address.WithoutPeer()));
        Assert.Empty(alice.Switch.ConnectedPeers);
    }

    [Fact]
    public async Task Unreachable_unsupported_or_unknown_address_throws_IOException()
    {
        await using var alice = await TestSwitch.StartAsync();
        using var other = KeyPair.Generate();
        await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.DialAsync(Multiaddr.Parse("/ip4/127.0.0.1/tcp/1")));
        await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.DialAsync(Multiaddr.Parse("/ip4/127.0.0.1/udp/1/quic-v1")));
        await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.OpenStreamAsync(other.PeerId, [TestSwitch.Echo]));
        alice.Switch.AddAddresses(other.PeerId, [Multiaddr.Parse("/ip4/127.0.0.1/tcp/1")]);
        await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.OpenStreamAsync(other.PeerId, [TestSwitch.Echo]));
    }

    [Fact]
    public async Task Opening_a_stream_dials_a_known_address_and_DNS_addresses_are_resolved()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        alice.Switch.AddAddresses(bob.PeerId, [Multiaddr.Parse("/ip4/127.0.0.1/tcp/1"), bob.Address]);
        var echoes = await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => alice.EchoAsync(bob.PeerId, [7])));
        Assert.All(echoes, e => Assert.Equal([7], e));
        Assert.Single(alice.Switch.GetConnections(bob.PeerId));
        await alice.Switch.DisconnectAsync(bob.PeerId);
        await alice.Switch.DialAsync(Multiaddr.Parse($"/dns4/localhost/tcp/{bob.Address.GetValue("tcp")}/p2p/{bob.PeerId}"));
        Assert.Equal([8], await alice.EchoAsync(bob.PeerId, [8]));
    }

    [Fact]
    public async Task Observers_are_notified_once_on_connect_and_once_when_the_last_connection_closes()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        await Task.WhenAll(alice.Switch.DialAsync(bob.Address), bob.Switch.DialAsync(alice.Address));
        await alice.UntilIdentifiedAsync(bob.PeerId);
        var connections = alice.Switch.GetConnections(bob.PeerId);
        if (connections.Count == 2)
        {
            await connections[0].CloseAsync();
            await Eventually.TrueAsync(() => alice.Switch.GetConnections(bob.PeerId).Count == 1);
            Assert.Equal([5], await alice.EchoAsync(bob.PeerId, [5]));
            Assert.DoesNotContain($"disconnected {bob.PeerId}", alice.Events);
        }

        // Bob's dial may arrive after the first disconnect.
        await Eventually.TrueAsync(async () =>
        {
            await alice.Switch.DisconnectAsync(bob.PeerId);
            return alice.Events.Contains($"disconnected {bob.PeerId}");
        });
        await alice.Switch.DialAsync(bob.Address);
        await alice.UntilEventsAsync(news => news.LastOrDefault(n => !n.StartsWith("updated", StringComparison.Ordinal)) == $"identified {bob.PeerId}");
        var transitions = alice.Events.Where(n => !n.StartsWith("updated", StringComparison.Ordinal)).ToArray();
        Assert.InRange(transitions.Length, 3, int.MaxValue);
        Assert.Equal(transitions.Select((_, i) => $"{(i % 2 == 0 ? "identified" : "disconnected")} {bob.PeerId}"), transitions);

        var late = new List<PeerId>();
        using var registration = alice.Switch.Observe(new LateObserver(late));
        Assert.Equal([bob.PeerId], late);
    }

    [Fact]
    public async Task Removed_protocol_is_rejected_and_connected_peers_are_notified()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        await alice.Switch.DialAsync(bob.Address);
        await alice.UntilIdentifiedAsync(bob.PeerId);
        await bob.UntilIdentifiedAsync(alice.PeerId);
        Assert.Contains(TestSwitch.Echo, alice.Switch.Find(bob.PeerId)!.Protocols);

        bob.Switch.Unhandle(TestSwitch.Echo);
        await Eventually.TrueAsync(() => !alice.Switch.Find(bob.PeerId)!.Protocols.Contains(TestSwitch.Echo));
        await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.OpenStreamAsync(bob.PeerId, [TestSwitch.Echo]));
    }

    [Fact]
    public async Task Listener_survives_malformed_idle_and_incomplete_handshakes()
    {
        await using var alice = await TestSwitch.StartAsync();
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var bob = await TestSwitch.StartAsync(o => o with { TimeProvider = time });
        var endpoint = new IPEndPoint(IPAddress.Loopback, int.Parse(bob.Address.GetValue("tcp")!, System.Globalization.CultureInfo.InvariantCulture));
        var junk = new byte[5000];
        new Random(7).NextBytes(junk);
        byte[][] openings =
        [
            junk,
            Encoding.ASCII.GetBytes("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"),
            [0x13, .. Encoding.ASCII.GetBytes("/multistream/1.0.0\n"), 7, .. Encoding.ASCII.GetBytes("/noise\n"), 0xff, 0xff, .. junk],
            [0x13, .. Encoding.ASCII.GetBytes("/multistream/1.0.0\n"), 7, .. Encoding.ASCII.GetBytes("/noise\n"), 0, 32, .. junk.AsSpan(0, 32)],
            [],
        ];
        foreach (var opening in openings)
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(endpoint);
            await socket.SendAsync(opening);
            await time.AdvanceUntilAsync(UntilClosedAsync(socket), SwitchLimits.UpgradeTimeout);
        }

        Assert.Empty(bob.Switch.ConnectedPeers);
        await alice.Switch.DialAsync(bob.Address);
        Assert.Equal([9], await alice.EchoAsync(bob.PeerId, [9]));

        static async Task UntilClosedAsync(Socket socket)
        {
            try
            {
                while (await socket.ReceiveAsync(new byte[1024]) > 0) { }
            }
            catch (SocketException)
            {
                // A TCP reset also counts as closed.
            }
        }
    }

    [Fact]
    public async Task Inbound_connections_over_the_rate_or_connection_limit_are_closed()
    {
        await using var rateLimited = await TestSwitch.StartAsync(o => o with { InboundUpgradesPerSecond = 1 });
        await using var full = await TestSwitch.StartAsync(o => o with { MaxConnections = 1 });
        await using var alice = await TestSwitch.StartAsync();
        await using var carol = await TestSwitch.StartAsync();
        await using var dave = await TestSwitch.StartAsync();
        await alice.Switch.DialAsync(full.Address);
        await full.UntilIdentifiedAsync(alice.PeerId);
        await Assert.ThrowsAnyAsync<IOException>(() => carol.Switch.DialAsync(full.Address));
        Assert.Equal([alice.PeerId], full.Switch.ConnectedPeers);

        // The token bucket allows a burst of two.
        await alice.Switch.DialAsync(rateLimited.Address);
        await carol.Switch.DialAsync(rateLimited.Address);
        await Assert.ThrowsAnyAsync<IOException>(() => dave.Switch.DialAsync(rateLimited.Address));
    }

    [Fact]
    public async Task Shutdown_ends_streams_and_handlers_and_notifies_remote_peers()
    {
        var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        var ended = new TaskCompletionSource();
        alice.Switch.Handle("/long/1", async (stream, cancellationToken) =>
        {
            try
            {
                await stream.ReadAsync(new byte[1], cancellationToken);
            }
            finally
            {
                ended.SetResult();
            }
        });
        await bob.Switch.DialAsync(alice.Address);
        await bob.UntilIdentifiedAsync(alice.PeerId);
        await using var stream = await bob.Switch.OpenStreamAsync(alice.PeerId, ["/long/1"]);
        var reading = stream.ReadAsync(new byte[1]).AsTask();
        await alice.DisposeAsync().AsTask().WaitAsync(TestSwitch.Timeout);
        Assert.True(ended.Task.IsCompleted);
        await Assert.ThrowsAnyAsync<IOException>(() => reading.WaitAsync(TestSwitch.Timeout));
        await bob.UntilEventsAsync(news => news.Contains($"disconnected {alice.PeerId}"));
        await Assert.ThrowsAnyAsync<IOException>(() => bob.Switch.OpenStreamAsync(alice.PeerId, [TestSwitch.Echo]));
    }

    private static byte[] Bytes(int length)
    {
        var data = new byte[length];
        new Random(length).NextBytes(data);
        return data;
    }

    private sealed class LateObserver(List<PeerId> identified) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => identified.Add(peer.Peer);

        public void PeerDisconnected(PeerId peer) => Assert.Fail("Unexpected disconnect notification.");
    }
}
