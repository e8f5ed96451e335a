using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests TCP, multistream-select, Noise, Yamux, Identify and Ping against js-libp2p 2 and 3 in both directions.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class JsSwitchTests(JsLibp2pFixture js)
{
    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Inbound_connection_from_js_supports_identify_ping_and_echo(int line)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await TestSwitch.StartAsync();
        Assert.Equal(us.PeerId, await peer.DialAsync(us.Address));
        await ExerciseAsync(peer, us);
        var connection = Assert.Single(us.Switch.GetConnections(peer.PeerId));
        Assert.True(connection.Inbound);
        Assert.True(connection.EarlyMuxer);
    }

    [SkippableTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Outbound_connection_to_js_supports_identify_ping_and_echo(int line)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await TestSwitch.StartAsync();
        Assert.Equal(peer.PeerId, await us.Switch.DialAsync(peer.Addresses[0]));
        await ExerciseAsync(peer, us);
        var connection = Assert.Single(us.Switch.GetConnections(peer.PeerId));
        Assert.False(connection.Inbound);
        Assert.True(connection.EarlyMuxer);
    }

    [ThoroughTheory]
    [InlineData(2, true, false)]
    [InlineData(2, false, true)]
    [InlineData(3, true, false)]
    [InlineData(3, false, true)]
    public async Task Muxer_is_negotiated_when_one_side_disables_early_muxer_selection(int line, bool oursEarly, bool theirsEarly)
    {
        await using var peer = await js.StartAsync(line, new { earlyMuxer = theirsEarly });
        foreach (var weDial in (bool[])[true, false])
        {
            await using var us = await TestSwitch.StartAsync(o => o with { EarlyMuxer = oursEarly });
            Assert.Equal(weDial ? peer.PeerId : us.PeerId, weDial ? await us.Switch.DialAsync(peer.Addresses[0]) : await peer.DialAsync(us.Address));
            var data = Bytes(100_000);
            Assert.Equal(data, await peer.EchoAsync(us.PeerId, data));
            Assert.Equal(data, await us.EchoAsync(peer.PeerId, data));
            Assert.False(Assert.Single(us.Switch.GetConnections(peer.PeerId)).EarlyMuxer);
        }
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Identify_push_announces_new_protocols_in_both_directions(int line)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await TestSwitch.StartAsync();
        await us.Switch.DialAsync(peer.Addresses[0]);
        await us.UntilIdentifiedAsync(peer.PeerId);
        await Eventually.TrueAsync(async () => (await peer.ProtocolsAsync(us.PeerId)).Contains(TestSwitch.Echo));

        await peer.CallAsync("handle", new { protocol = "/hyperspace/late/1.0.0" });
        await Eventually.TrueAsync(() => us.Switch.Find(peer.PeerId)!.Protocols.Contains("/hyperspace/late/1.0.0"));
        Assert.Contains($"updated {peer.PeerId}", us.Events);

        us.Switch.Handle("/hyperspace/ours/1.0.0", TestSwitch.EchoAsync);
        await Eventually.TrueAsync(async () => (await peer.ProtocolsAsync(us.PeerId)).Contains("/hyperspace/ours/1.0.0"));
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Simultaneous_dials_work_in_both_directions_and_report_one_disconnect(int line)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await TestSwitch.StartAsync();
        await Task.WhenAll(us.Switch.DialAsync(peer.Addresses[0]), peer.DialAsync(us.Address));
        var data = Bytes(10_000);
        Assert.Equal(data, await peer.EchoAsync(us.PeerId, data));
        Assert.Equal(data, await us.EchoAsync(peer.PeerId, data));
        await us.UntilIdentifiedAsync(peer.PeerId);
        await us.Switch.DisconnectAsync(peer.PeerId);
        await us.UntilEventsAsync(news => news.Contains($"disconnected {peer.PeerId}"));
        Assert.Single(us.Events, $"disconnected {peer.PeerId}");
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Protocol_unsupported_by_js_is_rejected_and_the_connection_stays_open(int line)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await TestSwitch.StartAsync();
        await us.Switch.DialAsync(peer.Addresses[0]);
        await Assert.ThrowsAnyAsync<IOException>(() => us.Switch.OpenStreamAsync(peer.PeerId, ["/nobody/1.0.0", "/speaks/this/1.0.0"]));
        await using var stream = await us.Switch.OpenStreamAsync(peer.PeerId, ["/nobody/1.0.0", TestSwitch.Echo]);
        Assert.Equal(TestSwitch.Echo, stream.Protocol);
    }

    [ThoroughFact]
    public async Task Killed_js_process_is_reported_as_disconnected()
    {
        var peer = await js.StartAsync(3);
        await using var us = await TestSwitch.StartAsync();
        await us.Switch.DialAsync(peer.Addresses[0]);
        await us.UntilIdentifiedAsync(peer.PeerId);
        await peer.DisposeAsync();
        await us.UntilEventsAsync(news => news.Contains($"disconnected {peer.PeerId}"));
        Assert.Empty(us.Switch.ConnectedPeers);
    }

    private static byte[] Bytes(int length)
    {
        var data = new byte[length];
        new Random(length).NextBytes(data);
        return data;
    }

    private static async Task ExerciseAsync(JsPeer peer, TestSwitch us)
    {
        await us.UntilIdentifiedAsync(peer.PeerId);
        var record = us.Switch.Find(peer.PeerId)!;
        Assert.Contains("/hyperspace/kad/1.0.0", record.Protocols);
        Assert.Contains("/meshsub/1.1.0", record.Protocols);
        Assert.Contains(peer.Addresses[0].WithoutPeer(), record.Addresses);
        Assert.Contains("js-libp2p", record.AgentVersion, StringComparison.Ordinal);

        await Eventually.TrueAsync(async () => (await peer.ProtocolsAsync(us.PeerId)).Contains(TestSwitch.Echo));
        var known = await peer.CallAsync("protocols", new { peer = us.PeerId.ToString() });
        Assert.Equal("hyperspace/0.1.0", known.GetProperty("agent").GetString());
        Assert.Contains(us.Switch.ListenAddresses[0].ToString(), string.Join(' ', JsPeer.Strings(known, "addrs")), StringComparison.Ordinal);
        Assert.True(known.GetProperty("signed").GetBoolean());

        Assert.InRange(await us.Ping.PingAsync(peer.PeerId), TimeSpan.Zero, HangGuard.Timeout);
        Assert.InRange(await peer.PingAsync(us.PeerId), TimeSpan.Zero, HangGuard.Timeout);

        foreach (var length in (int[])[0, 1, 64 * 1024, 3_000_000])
        {
            var data = Bytes(length);
            Assert.Equal(data, await us.EchoAsync(peer.PeerId, data));
            Assert.Equal(data, await peer.EchoAsync(us.PeerId, data));
        }
    }
}
