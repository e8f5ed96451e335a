using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests the GossipSub service over real loopback connections.</summary>
public class GossipSubServiceTests
{
    private const string Topic = "hyperspace/tasks/demo";

    [Theory]
    [InlineData(0)]
    [InlineData(256)]
    [InlineData(1 << 20)]
    public async Task Message_up_to_the_maximum_size_reaches_a_subscriber(int size)
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync();
        var (messages, _) = b.Subscribe(Topic);
        await a.Network.Switch.DialAsync(b.Network.Address);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Contains(b.PeerId), what: "peer a has received the subscription from peer b");
        var data = new byte[size];
        new Random(size).NextBytes(data);
        var id = await a.Gossip.PublishAsync(Topic, data);
        var message = await GossipPeer.NextAsync(messages);
        Assert.Equal(data, message.Data.ToArray());
        Assert.Equal(id.ToArray(), message.Id.ToArray());
        Assert.Equal((Topic, a.PeerId, a.PeerId), (message.Topic, message.Author, message.ReceivedFrom));
        Assert.Equal((1, 0), (a.Gossip.Counters.Published, a.Gossip.Counters.Delivered));
        Assert.Equal((1, 0), (b.Gossip.Counters.Delivered, b.Gossip.Counters.Rejected));
    }

    [Fact]
    public async Task Chain_of_peers_forms_meshes_and_forwards_in_both_directions()
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync();
        await using var c = await GossipPeer.StartAsync();
        var (atA, _) = a.Subscribe(Topic);
        var (atB, _) = b.Subscribe(Topic);
        var (atC, _) = c.Subscribe(Topic);
        await a.Network.Switch.DialAsync(b.Network.Address);
        await c.Network.Switch.DialAsync(b.Network.Address);
        Assert.True(a.Network.Switch.HasDialed(b.PeerId));
        Assert.False(b.Network.Switch.HasDialed(a.PeerId));
        await Eventually.TrueAsync(
            () => a.Gossip.GetMesh(Topic).Count == 1 && b.Gossip.GetMesh(Topic).Count == 2 && c.Gossip.GetMesh(Topic).Count == 1,
            what: "the mesh has formed"
        );
        await a.Gossip.PublishAsync(Topic, "from a"u8.ToArray());
        var message = await GossipPeer.NextAsync(atC);
        Assert.Equal((a.PeerId, b.PeerId), (message.Author, message.ReceivedFrom));
        Assert.Equal(a.PeerId, (await GossipPeer.NextAsync(atB)).Author);
        await c.Gossip.PublishAsync(Topic, "from c"u8.ToArray());
        Assert.Equal(c.PeerId, (await GossipPeer.NextAsync(atA)).Author);
    }

    [Fact]
    public async Task Burst_of_messages_arrives_complete_and_in_order()
    {
        const int Count = 5000;
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync();
        var (messages, _) = b.Subscribe(Topic);
        await b.Network.Switch.DialAsync(a.Network.Address);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Count == 1, what: "peer a has received the subscription from peer b");
        for (var i = 0; i < Count; i++)
        {
            await a.Gossip.PublishAsync(Topic, BitConverter.GetBytes(i));
        }

        for (var i = 0; i < Count; i++)
        {
            Assert.Equal(i, BitConverter.ToInt32((await GossipPeer.NextAsync(messages)).Data.Span));
        }

        Assert.Equal((0, 0), (a.Gossip.Dropped, b.Gossip.Dropped));
    }

    [Fact]
    public async Task Slow_handler_applies_backpressure_and_no_message_is_dropped()
    {
        const int Count = 200;
        var options = new GossipSubOptions
        {
            MaxQueuedDeliveries = 4,
            MaxQueuedBytes = 1 << 20,
            QueueTimeout = GossipPeer.Timeout,
        };
        await using var a = await GossipPeer.StartAsync(options);
        await using var b = await GossipPeer.StartAsync(options);
        using var go = new SemaphoreSlim(0);
        using var done = new CountdownEvent(Count);
        b.Gossip.Subscribe(Topic, _ =>
        {
            go.Wait();
            done.Signal();
        });
        await a.Network.Switch.DialAsync(b.Network.Address);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Count == 1, what: "peer a has received the subscription from peer b");
        var publishing = Task.Run(async () =>
        {
            for (var i = 0; i < Count; i++)
            {
                await a.Gossip.PublishAsync(Topic, new byte[100_000]);
            }
        });
        await Eventually.TrueAsync(() => b.Gossip.Counters.Delivered > 4, what: "the delivery queue of peer b is full");
        Assert.False(publishing.IsCompleted);
        go.Release(Count);
        await publishing.WaitAsync(GossipPeer.Timeout);
        Assert.True(done.Wait(GossipPeer.Timeout));
        Assert.Equal((0, 0), (a.Gossip.Dropped, b.Gossip.Dropped));
    }

    [Fact]
    public async Task Validator_with_the_longest_topic_prefix_is_used_and_rejections_are_counted()
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync();
        b.Gossip.RegisterValidator("hyperspace/", _ => Validation.Ignore);
        b.Gossip.RegisterValidator(Topic, m => m.Data.Span.SequenceEqual("bad"u8) ? Validation.Reject : Validation.Accept);
        var (messages, _) = b.Subscribe(Topic);
        var (ignored, _) = b.Subscribe("hyperspace/other");
        await a.Network.Switch.DialAsync(b.Network.Address);
        await Eventually.TrueAsync(
            () => a.Gossip.GetSubscribers(Topic).Count + a.Gossip.GetSubscribers("hyperspace/other").Count == 2,
            what: "peer a has received both subscriptions from peer b"
        );
        await a.Gossip.PublishAsync("hyperspace/other", "ignored"u8.ToArray());
        await a.Gossip.PublishAsync(Topic, "bad"u8.ToArray());
        await a.Gossip.PublishAsync(Topic, "good"u8.ToArray());
        Assert.Equal("good"u8.ToArray(), (await GossipPeer.NextAsync(messages)).Data.ToArray());
        Assert.False(ignored.TryRead(out _));
        Assert.Equal((1, 1), (b.Gossip.Counters.Delivered, b.Gossip.Counters.Rejected));
    }

    [Theory]
    [InlineData(Validation.Reject)]
    [InlineData(Validation.Ignore)]
    public async Task Message_not_accepted_by_the_local_validator_is_not_published(Validation verdict)
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync();
        a.Gossip.RegisterValidator(Topic, m =>
            m.Author == a.PeerId && m.ReceivedFrom == a.PeerId && m.Data.Span.SequenceEqual("good"u8) ? Validation.Accept : verdict
        );
        var (messages, _) = b.Subscribe(Topic);
        await a.Network.Switch.DialAsync(b.Network.Address);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Count == 1, what: "peer a has received the subscription from peer b");
        await Assert.ThrowsAsync<PublishRejectedException>(() => a.Gossip.PublishAsync(Topic, "bad"u8.ToArray()));
        await a.Gossip.PublishAsync(Topic, "good"u8.ToArray());
        Assert.Equal("good"u8.ToArray(), (await GossipPeer.NextAsync(messages)).Data.ToArray());
        Assert.Equal((1, 1), (a.Gossip.Counters.Published, b.Gossip.Counters.Delivered));
    }

    [Fact]
    public async Task Disposing_the_last_subscription_leaves_the_topic()
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync();
        var (_, first) = b.Subscribe(Topic);
        var (_, second) = b.Subscribe(Topic);
        await a.Network.Switch.DialAsync(b.Network.Address);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Count == 1, what: "peer a has received the subscription from peer b");
        first.Dispose();
        first.Dispose();
        Assert.Equal([Topic], b.Gossip.Topics);
        second.Dispose();
        Assert.Empty(b.Gossip.Topics);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Count == 0, what: "peer a has received the unsubscribe from peer b");
    }

    [Fact]
    public async Task Disconnected_peer_is_removed_and_receives_messages_after_reconnecting()
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync();
        var (messages, _) = b.Subscribe(Topic);
        await a.Network.Switch.DialAsync(b.Network.Address);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Count == 1, what: "peer a has received the subscription from peer b");
        await a.Network.Switch.DisconnectAsync(b.PeerId);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Count == 0, what: "peer a has removed peer b");

        // Until peer b detects the disconnect, a dial would return the connection that is closing.
        await Eventually.TrueAsync(() => !b.Network.Switch.ConnectedPeers.Contains(a.PeerId), what: "peer b has detected the disconnect");
        await b.Network.Switch.DialAsync(a.Network.Address);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Count == 1, what: "peer a has received the subscription from peer b again");
        await a.Gossip.PublishAsync(Topic, "again"u8.ToArray());
        Assert.Equal("again"u8.ToArray(), (await GossipPeer.NextAsync(messages)).Data.ToArray());
    }

    [Theory]
    [InlineData("ffffffffffffffffff7f")]
    [InlineData("8180808002")]
    [InlineData("050a03010203")]
    [InlineData("0312ff01")]
    public async Task Malformed_RPC_resets_the_stream_and_lowers_the_score_but_keeps_the_connection(string hex)
    {
        await using var a = await GossipPeer.StartAsync();
        await using var attacker = await TestSwitch.StartAsync();
        await attacker.Switch.DialAsync(a.Network.Address);
        await using (var stream = await attacker.Switch.OpenStreamAsync(a.PeerId, ["/meshsub/1.1.0"]))
        {
            await stream.WriteAsync(Convert.FromHexString(hex));
            await Assert.ThrowsAnyAsync<IOException>(async () => await stream.ReadAsync(new byte[1]));
        }

        await Eventually.TrueAsync(() => a.Gossip.Counters.Rejected == 1, what: "the malformed RPC is counted as rejected");
        Assert.Contains(attacker.PeerId, a.Network.Switch.ConnectedPeers);
        Assert.True(a.Gossip.GetScore(attacker.PeerId) < 0);
    }

    [Fact]
    public async Task Stream_reset_by_the_remote_is_reopened_and_subscriptions_are_resent()
    {
        await using var a = await GossipPeer.StartAsync(new GossipSubOptions { ReopenDelay = TimeSpan.FromMilliseconds(20) });
        a.Subscribe(Topic);
        await using var other = await TestSwitch.StartAsync();
        var hellos = System.Threading.Channels.Channel.CreateUnbounded<GossipRpc>();
        other.Switch.Handle("/meshsub/1.1.0", async (stream, cancellationToken) =>
        {
            using var reader = new RpcFrameReader(stream, 1 << 20);
            var frame = await reader.ReadAsync(cancellationToken);
            hellos.Writer.TryWrite(GossipRpcCodec.Decode(frame!.Value.Span, new TopicTable(), new GossipSubParameters())!);
            stream.Reset();
        });
        await a.Network.Switch.DialAsync(other.Address);
        for (var i = 0; i < 3; i++)
        {
            Assert.Equal([new TopicSubscription(Topic, true)], (await GossipPeer.NextAsync(hellos.Reader)).Subscriptions);
        }
    }

    [Fact]
    public async Task Oversized_payload_and_invalid_topic_names_are_rejected()
    {
        await using var a = await GossipPeer.StartAsync();
        await Assert.ThrowsAsync<ArgumentException>(() => a.Gossip.PublishAsync(Topic, new byte[(1 << 20) + 1]));
        await Assert.ThrowsAsync<ArgumentException>(() => a.Gossip.PublishAsync("", default));
        await Assert.ThrowsAsync<ArgumentException>(() => a.Gossip.PublishAsync(new string('x', 257), default));
        Assert.Throws<ArgumentException>(() => a.Gossip.Subscribe(new string('x', 257), _ => { }));
    }

    [Fact]
    public async Task Handler_that_throws_still_receives_the_next_message()
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync();
        using var calls = new CountdownEvent(2);
        b.Gossip.Subscribe(Topic, _ =>
        {
            calls.Signal();
            throw new InvalidOperationException("a subscriber's bug");
        });
        await a.Network.Switch.DialAsync(b.Network.Address);
        await Eventually.TrueAsync(() => a.Gossip.GetSubscribers(Topic).Count == 1, what: "peer a has received the subscription from peer b");
        await a.Gossip.PublishAsync(Topic, default);
        await a.Gossip.PublishAsync(Topic, default);
        Assert.True(calls.Wait(GossipPeer.Timeout));
    }
}
