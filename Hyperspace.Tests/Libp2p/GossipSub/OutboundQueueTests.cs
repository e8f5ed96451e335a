using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

public class OutboundQueueTests
{
    [Fact]
    public void Control_frames_are_dequeued_before_messages()
    {
        var queue = new OutboundQueue(1000, 1000);
        var message = GossipKeys.Message(1, "t", 1);
        byte[] frame = [1];
        Assert.True(queue.Enqueue(message));
        Assert.True(queue.Enqueue(frame, isGossip: false));
        Assert.True(queue.TryTake(out var first, out _));
        Assert.Same(frame, first);
        Assert.True(queue.TryTake(out var none, out var second));
        Assert.Null(none);
        Assert.Same(message, second);
        Assert.False(queue.TryTake(out _, out _));
    }

    [Fact]
    public void Full_queue_drops_messages_and_gossip_before_control_and_counts_the_drops()
    {
        var queue = new OutboundQueue(200, 100);
        Assert.True(queue.Enqueue(GossipKeys.Message(1, "t", 1)));
        Assert.False(queue.Enqueue(GossipKeys.Message(1, "t", 2)));
        Assert.True(queue.Enqueue(new byte[50], isGossip: true));
        Assert.False(queue.Enqueue(new byte[1], isGossip: true));
        Assert.True(queue.Enqueue(new byte[50], isGossip: false));
        Assert.False(queue.Enqueue(new byte[1], isGossip: false));
        Assert.Equal(3, queue.Dropped);
    }

    [Fact]
    public async Task Withdrawn_message_is_skipped_frees_capacity_and_is_not_counted_as_dropped()
    {
        var messages = Enumerable.Range(0, 3).Select(i => GossipKeys.Message(1, "t", (ulong)i)).ToArray();
        var queue = new OutboundQueue(messages.Sum(m => m.Encoded.Length), 100);
        Assert.All(messages, m => Assert.True(queue.Enqueue(m)));
        var room = queue.WaitForCapacityAsync();
        Assert.False(room.IsCompleted);
        queue.SkipUnwanted([messages[0].Id, messages[1].Id, new byte[] { 1 }]);
        Assert.True(queue.TryTake(out _, out var taken));
        Assert.Same(messages[2], taken);
        await room.WaitAsync(GossipPeer.Timeout);
        Assert.False(queue.TryTake(out _, out _));
        Assert.Equal(0, queue.Dropped);
        Assert.True(queue.Enqueue(messages[0]));
        Assert.True(queue.TryTake(out _, out taken));
        Assert.Same(messages[0], taken);
    }

    [Fact]
    public void Message_larger_than_the_capacity_is_accepted_by_an_empty_queue()
    {
        var queue = new OutboundQueue(10, 10);
        Assert.True(queue.Enqueue(GossipKeys.Message(1, "t", 1, new byte[100])));
        Assert.False(queue.Enqueue(GossipKeys.Message(1, "t", 2)));
    }

    [Fact]
    public void Capacity_is_signaled_when_the_queue_drains_to_half()
    {
        var queue = new OutboundQueue(1000, 10);
        Assert.True(queue.WaitForCapacityAsync().IsCompleted);
        while (queue.Enqueue(GossipKeys.Message(1, "t", 1))) { }

        var room = queue.WaitForCapacityAsync();
        while (queue.IsCongested)
        {
            Assert.False(room.IsCompleted);
            Assert.True(queue.TryTake(out _, out _));
        }

        Assert.True(room.IsCompleted);
    }
}
