using System.Net.Sockets;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Yamux;

namespace Hyperspace.Tests.Host;

/// <summary>Sends raw bytes to the listening socket, and invalid muxer frames after a valid handshake.</summary>
[Collection(HostileTests.Name)]
[ThoroughClass]
[Nightly]
public class HostilePeerTests(TargetPeer target)
{
    // Shorter than the hang guard, because the keep-alive closes any silent connection after 50 s and would make these tests pass.
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(20);

    private static readonly byte[] Multistream = [19, .. "/multistream/1.0.0\n"u8];

    [Theory]
    [InlineData("http")]
    [InlineData("random")]
    [InlineData("endless line")]
    [InlineData("unknown security")]
    [InlineData("noise garbage")]
    [InlineData("half a noise frame")]
    public async Task Garbage_before_the_handshake_closes_the_connection(string what)
    {
        var random = new byte[4096];
        new Random(7).NextBytes(random);
        byte[] noise = [.. Multistream, 7, .. "/noise\n"u8];
        byte[] bytes = what switch
        {
            "http" => [.. "GET / HTTP/1.1\r\nHost: x\r\n\r\n"u8],
            "random" => random,
            "endless line" => [0xff, 0xff, 0x7f, .. random],
            "unknown security" => [.. Multistream, 12, .. "/tls/1.0.0x\n"u8],
            "noise garbage" => [.. noise, 0, 200, .. random.AsSpan(0, 200)],
            _ => [.. noise, 0, 200, 1, 2, 3],
        };
        using var socket = await HostileNeighbor.ConnectTcpAsync(target);
        await socket.SendAsync(bytes);
        socket.Shutdown(SocketShutdown.Send);
        Assert.True(await EndsAsync(socket));
        await target.AssertHealthyAsync();
    }

    [ThoroughFact]
    public async Task Idle_and_slow_handshakes_are_closed_and_new_peers_can_connect_afterward()
    {
        await using var early = await HostileNeighbor.ConnectAsync(target);
        var slow = new List<Socket>();
        for (var i = 0; i < 100; i++)
        {
            slow.Add(await HostileNeighbor.ConnectTcpAsync(target));
        }

        var trickling = slow.Take(20).Select(TrickleAsync).ToList();
        await target.AssertHealthyAsync();
        await using (await early.OpenAsync(HostileNeighbor.MeshSub))
        {
            // Existing connections are still served.
        }

        // Each socket is either rejected immediately or closed by the 10 s upgrade timeout, even if it keeps sending.
        Assert.All(await Task.WhenAll(slow.Select(EndsAsync)), Assert.True);
        await Task.WhenAll(trickling);
        slow.ForEach(s => s.Dispose());
        await using var late = await HostileNeighbor.ConnectAsync(target);
        await target.AssertHealthyAsync();
    }

    [Fact]
    public async Task Peer_stays_healthy_under_300_concurrent_connections()
    {
        var sockets = await Task.WhenAll(Enumerable.Range(0, 300).Select(_ => HostileNeighbor.ConnectTcpAsync(target)));
        await target.AssertHealthyAsync();
        foreach (var socket in sockets)
        {
            socket.Dispose();
        }

        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        await target.AssertHealthyAsync();
    }

    [Theory]
    [InlineData("version", new byte[] { 9, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0 })]
    [InlineData("type", new byte[] { 0, 9, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0 })]
    [InlineData("length over the window", new byte[] { 0, 0, 0, 1, 0, 0, 0, 1, 0x7f, 0xff, 0xff, 0xff })]
    [InlineData("our stream ids", new byte[] { 0, 1, 0, 1, 0, 0, 0, 2, 0, 0, 0, 0 })]
    public async Task Invalid_muxer_frame_closes_the_connection(string what, byte[] frame)
    {
        using var keys = KeyPair.Generate();
        var connection = await HostileNeighbor.UpgradeAsync(target, keys);
        using var timeout = new CancellationTokenSource(CloseTimeout);
        await connection.Channel.WriteAsync(frame, timeout.Token);
        Assert.True(await EndsAsync(connection, timeout.Token), what);
        await target.AssertHealthyAsync();
    }

    [Fact]
    public async Task Connection_that_writes_but_never_reads_is_closed()
    {
        using var keys = KeyPair.Generate();
        var connection = await HostileNeighbor.UpgradeAsync(target, keys);
        var calls = new byte[1000 * 256];
        var request = RpcFrames.EncodeRequest("capabilities.get", default, TimeSpan.FromSeconds(60), null);
        byte[] opening = [.. Multistream, 22, .. "/hyperspace/rpc/1.0.0\n"u8, .. request];
        var at = 0;
        for (uint stream = 1; stream < 500; stream += 2)
        {
            new YamuxHeader(YamuxType.Data, YamuxFlags.Syn, stream, (uint)opening.Length).Write(calls.AsSpan(at));
            opening.CopyTo(calls.AsSpan(at + YamuxHeader.Size));
            at += YamuxHeader.Size + opening.Length;
        }

        var pings = new byte[5000 * YamuxHeader.Size];
        for (var i = 0; i < 5000; i++)
        {
            new YamuxHeader(YamuxType.Ping, YamuxFlags.Syn, 0, (uint)i).Write(pings.AsSpan(i * YamuxHeader.Size));
        }

        // The peer closes the connection once 1.25 MiB of responses are queued beyond the socket buffers. Hanging until the timeout fails the test.
        using var timeout = new CancellationTokenSource(CloseTimeout);
        var sent = 0L;
        await Assert.ThrowsAsync<IOException>(async () =>
        {
            await connection.Channel.WriteAsync(calls.AsMemory(0, at), timeout.Token);
            for (; sent < 120_000_000; sent += pings.Length)
            {
                await connection.Channel.WriteAsync(pings, timeout.Token);
            }
        });

        Assert.InRange(sent, 0, 40_000_000);
        await using var other = await HostileNeighbor.ConnectAsync(target);
        Assert.Equal("Payload", await HostileRpcTests.CallAsync(other, request));
        await target.AssertHealthyAsync();
        await connection.Transport.DisposeAsync();
    }

    private static async Task<bool> EndsAsync(Socket socket)
    {
        using var timeout = new CancellationTokenSource(CloseTimeout);
        var buffer = new byte[4096];
        try
        {
            while (await socket.ReceiveAsync(buffer, timeout.Token) > 0) { }
        }
        catch (SocketException)
        {
            // The connection was reset.
        }

        return true;
    }

    private static async Task<bool> EndsAsync(UpgradedConnection connection, CancellationToken cancellationToken)
    {
        var buffer = new byte[4096];
        try
        {
            while (await connection.Channel.ReadAsync(buffer, cancellationToken) > 0) { }
        }
        catch (IOException)
        {
            // The connection was reset.
        }

        await connection.Transport.DisposeAsync();
        return true;
    }

    private static async Task TrickleAsync(Socket socket)
    {
        using var pause = new PeriodicTimer(TimeSpan.FromMilliseconds(400));
        try
        {
            foreach (var one in Multistream.Concat(Multistream).Concat(Multistream))
            {
                await socket.SendAsync(new[] { one });
                await pause.WaitForNextTickAsync();
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The peer closed the connection, as expected.
        }
    }
}
