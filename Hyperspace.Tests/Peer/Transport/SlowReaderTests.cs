using System.Runtime.InteropServices;
using Akka.Actor;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Transport;

/// <summary>A collection for tests that measure the whole process and therefore must not run in parallel with other tests.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class WholeProcess
{
    public const string Name = "whole process";
}

/// <summary>
/// Tests backpressure: writes to a reader that stops reading are held back or dropped, so memory stays bounded and other readers are unaffected.
/// </summary>
[Collection(WholeProcess.Name)]
[ThoroughClass]
[Nightly]
public class SlowReaderTests : LongTimeoutTestKit
{
    private const long Gigabyte = 1L << 30;
    private const long MaxMemoryGrowth = 64L << 20;
    private const string NonReadingProtocol = "/test/deaf/1.0.0";
    private static readonly TimeSpan Timeout = HangGuard.Timeout;

    [Theory]
    [InlineData(1)]
    [InlineData(16)]
    public async Task Writing_a_gigabyte_to_a_peer_that_never_reads_blocks_the_writer(int streams)
    {
        await using var local = await TestSwitch.StartAsync();
        await using var remote = await TestSwitch.StartAsync();
        remote.Switch.Handle(NonReadingProtocol, async (_, stop) => await Task.Delay(System.Threading.Timeout.Infinite, stop), 32);
        await local.Switch.DialAsync(remote.Address);
        await local.Ping.PingAsync(remote.PeerId);
        using var stop = new CancellationTokenSource();
        var before = GetHeapBytes();
        long taken = 0;

        var writers = Enumerable
            .Range(0, streams)
            .Select(_ => OfferAsync(local.Switch, remote.PeerId, Gigabyte / streams, count => Interlocked.Add(ref taken, count), stop.Token))
            .ToList();
        await Eventually.TrueAsync(() => Interlocked.Read(ref taken) >= streams * 192L * 1024, (int)Timeout.TotalSeconds);
        for (var round = 0; round < 20; round++)
        {
            using var late = new CancellationTokenSource(Timeout);
            await local.Ping.PingAsync(remote.PeerId, late.Token);
            Assert.Equal([1, 2, 3], await remote.EchoAsync(local.PeerId, [1, 2, 3]));
        }

        var growth = GetHeapBytes() - before;
        Assert.All(writers, writer => Assert.False(writer.IsCompleted));
        Assert.True(taken <= streams * 512L * 1024, $"{taken} bytes were accepted from the writers although the receiver never reads.");
        Assert.True(growth < MaxMemoryGrowth, $"Memory grew by {growth >> 20} MiB.");
        await stop.CancelAsync();
        await Task.WhenAll(writers);
    }

    [ThoroughFact]
    public async Task Gossip_to_a_peer_that_never_reads_is_dropped_and_counted_while_others_receive_all()
    {
        const int Messages = 1024;
        const int Size = 256 * 1024;
        await using var publisher = await TestSwitch.StartAsync();
        await using var honest = await TestSwitch.StartAsync();
        await using var nonReader = await TestSwitch.StartAsync();

        // The message history has a separate limit of 64 MiB per peer. Reduce it so that it does not affect the measurement.
        var parameters = new GossipSubParameters { MaxHistoryBytes = 1 << 20 };
        await using var pubSub = new GossipSubService(
            publisher.Switch,
            publisher.Keys,
            new GossipSubOptions
            {
                Parameters = parameters,
                QueueTimeout = TimeSpan.FromMilliseconds(1),
                MaxQueuedBytes = 8 << 20,
            }
        );
        await using var listening = new GossipSubService(honest.Switch, honest.Keys, new GossipSubOptions { Parameters = parameters });
        var received = 0;
        using var subscription = listening.Subscribe("topic", _ => Interlocked.Increment(ref received));
        nonReader.Switch.Handle("/meshsub/1.1.0", async (_, stop) => await Task.Delay(System.Threading.Timeout.Infinite, stop));
        await publisher.Switch.DialAsync(honest.Address);
        await publisher.Switch.DialAsync(nonReader.Address);
        await nonReader.UntilIdentifiedAsync(publisher.PeerId);
        await using var speaking = await nonReader.Switch.OpenStreamAsync(publisher.PeerId, ["/meshsub/1.1.0"]);
        byte[] subscribe = [0x0a, 0x09, 0x08, 0x01, 0x12, 0x05, .. "topic"u8];
        await speaking.WriteMessageAsync(subscribe);
        await Eventually.TrueAsync(() => pubSub.GetSubscribers("topic").Count == 2);
        var data = new byte[Size];
        var before = GetHeapBytes();

        for (var i = 0; i < Messages; i++)
        {
            // Publish at the pace of the subscriber that reads.
            await Eventually.TrueAsync(() => i - Volatile.Read(ref received) < 16, (int)Timeout.TotalSeconds);
            MemoryMarshal.Write(data, in i);
            await pubSub.PublishAsync("topic", data);
        }

        await Eventually.TrueAsync(() => Volatile.Read(ref received) == Messages, (int)Timeout.TotalSeconds);
        var growth = GetHeapBytes() - before;
        Assert.True(pubSub.Dropped > Messages / 2, $"Only {pubSub.Dropped} messages were dropped.");
        Assert.True(growth < MaxMemoryGrowth, $"Memory grew by {growth >> 20} MiB.");
        await publisher.Ping.PingAsync(nonReader.PeerId);
    }

    [Fact]
    public async Task Blocked_subscriber_actor_loses_gossip_while_other_subscribers_lose_none()
    {
        const int Messages = TransportLimits.MaxQueuedMessages + 2048;
        await using var local = await TestSwitch.StartAsync();
        await using var remote = await TestSwitch.StartAsync();
        await using var pubSub = new GossipSubService(local.Switch, local.Keys, new GossipSubOptions());
        await using var speaking = new GossipSubService(remote.Switch, remote.Keys, new GossipSubOptions());
        var gossip = Sys.ActorOf(GossipActor.CreateProps(pubSub), "gossip");
        using var wake = new ManualResetEventSlim();
        var (blocked, reading) = (new Counter(), new Counter());
        var sleeper = Sys.ActorOf(Props.Create(() => new Subscriber(gossip, blocked, wake)).WithDispatcher("akka.actor.default-blocking-io-dispatcher"));
        Sys.ActorOf(Props.Create(() => new Subscriber(gossip, reading, null)));
        await local.Switch.DialAsync(remote.Address);
        await Eventually.TrueAsync(() => speaking.GetSubscribers("topic").Count == 1);

        for (var i = 0; i < Messages; i++)
        {
            await Eventually.TrueAsync(() => i - reading.Value < 64, (int)Timeout.TotalSeconds);
            await speaking.PublishAsync("topic", BitConverter.GetBytes(i));
        }

        await Eventually.TrueAsync(() => reading.Value == Messages, (int)Timeout.TotalSeconds);
        Assert.InRange(((ActorRefWithCell)sleeper).Underlying.NumberOfMessages, TransportLimits.MaxQueuedMessages / 2, TransportLimits.MaxQueuedMessages);
        wake.Set();
        await Eventually.TrueAsync(() => ((ActorRefWithCell)sleeper).Underlying.NumberOfMessages == 0, (int)Timeout.TotalSeconds);
        Assert.True(blocked.Value < Messages, "No messages were dropped.");
    }

    private static async Task OfferAsync(ISwitch network, PeerId peer, long bytes, Action<int> taken, CancellationToken stop)
    {
        var piece = new byte[64 * 1024];
        try
        {
            await using var stream = await network.OpenStreamAsync(peer, [NonReadingProtocol], stop);
            for (; bytes > 0; bytes -= piece.Length)
            {
                await stream.WriteAsync(piece, stop);
                taken(piece.Length);
            }
        }
        catch (OperationCanceledException)
        {
            // The test cancels the write when it ends.
        }
    }

    /// <summary>Returns the size of the managed heap after a full collection, in bytes.</summary>
    private static long GetHeapBytes()
    {
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);

        // The working set is unsuitable, because after hundreds of other tests the garbage collector retains spare memory.
        return GC.GetTotalMemory(forceFullCollection: false);
    }

    private sealed class Counter
    {
        private int _value;

        public int Value => Volatile.Read(ref _value);

        public void Count() => Interlocked.Increment(ref _value);
    }

    private sealed class Subscriber : ReceiveActor
    {
        public Subscriber(IActorRef gossip, Counter counter, ManualResetEventSlim? wake)
        {
            gossip.Tell(new GossipCommands.Subscribe("topic"));
            Receive<GossipReceived>(_ =>
            {
                wake?.Wait();
                counter.Count();
            });
        }
    }
}
