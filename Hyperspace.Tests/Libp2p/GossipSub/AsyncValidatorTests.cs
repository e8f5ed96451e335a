using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>
/// Tests asynchronous validators: they do not block other messages, their concurrency and duration are limited, and their exceptions do not penalize the
/// sender.
/// </summary>
public class AsyncValidatorTests
{
    private const string Topic = "slow";
    private const string Quick = "quick";

    [Fact]
    public async Task Slow_validator_does_not_block_other_topics_and_its_verdict_is_applied_later()
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync(new GossipSubOptions { ValidationTimeout = HangGuard.Never });
        var verdicts = new Dictionary<byte, TaskCompletionSource<Validation>>
        {
            [1] = new(),
            [2] = new(),
            [3] = new(),
        };
        b.Gossip.RegisterValidator(Topic, async (message, cancellationToken) => await verdicts[message.Data.Span[0]].Task.WaitAsync(cancellationToken));
        var (messages, quick) = await ConnectAsync(a, b);
        foreach (byte number in (byte[])[1, 2, 3])
        {
            await a.Gossip.PublishAsync(Topic, new[] { number });
        }

        await a.Gossip.PublishAsync(Quick, "overtakes"u8.ToArray());
        Assert.Equal("overtakes"u8.ToArray(), (await GossipPeer.NextAsync(quick)).Data.ToArray());
        verdicts[3].SetResult(Validation.Accept);
        Assert.Equal(3, (await GossipPeer.NextAsync(messages)).Data.Span[0]);
        verdicts[2].SetResult(Validation.Reject);
        await Eventually.TrueAsync(() => b.Gossip.Counters.Rejected == 1, what: "the second message is rejected");
        verdicts[1].SetResult(Validation.Accept);
        Assert.Equal(1, (await GossipPeer.NextAsync(messages)).Data.Span[0]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Validator_data_is_delivered_with_the_message(bool waits)
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync();
        Validation Read(PubSubMessage message)
        {
            message.ValidatorData = $"read {message.Data.Span[0]}";
            return Validation.Accept;
        }

        if (waits)
        {
            b.Gossip.RegisterValidator(Topic, async (message, _) =>
            {
                await Task.Yield();
                return Read(message);
            });
        }
        else
        {
            b.Gossip.RegisterValidator(Topic, Read);
        }

        var (messages, _) = await ConnectAsync(a, b);
        await a.Gossip.PublishAsync(Topic, new byte[] { 7 });
        Assert.Equal("read 7", (await GossipPeer.NextAsync(messages)).ValidatorData);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Validator_timeout_or_exception_drops_the_message_without_a_penalty(bool fails)
    {
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync(
            new GossipSubOptions { ValidationTimeout = TimeSpan.FromMilliseconds(50), MaxConcurrentValidations = 1 }
        );
        b.Gossip.RegisterValidator(Topic, async (message, cancellationToken) =>
        {
            if (message.Data.Span[0] == 1)
            {
                await Task.Delay(fails ? TimeSpan.Zero : Timeout.InfiniteTimeSpan, cancellationToken);
                throw new InvalidOperationException("a validator's bug");
            }

            return Validation.Accept;
        });
        var (messages, _) = await ConnectAsync(a, b);
        await a.Gossip.PublishAsync(Topic, new byte[] { 1 });
        await a.Gossip.PublishAsync(Topic, new byte[] { 2 });
        Assert.Equal(2, (await GossipPeer.NextAsync(messages)).Data.Span[0]);
        Assert.Equal((1, 0, 0), (b.Gossip.Counters.Delivered, b.Gossip.Counters.Rejected, b.Gossip.GetScore(a.PeerId)));
    }

    [Fact]
    public async Task Concurrent_validations_do_not_exceed_the_limit()
    {
        const int Allowed = 3;
        const int Count = 20;
        await using var a = await GossipPeer.StartAsync();
        await using var b = await GossipPeer.StartAsync(new GossipSubOptions { MaxConcurrentValidations = Allowed, ValidationTimeout = HangGuard.Never });
        int running = 0,
            maxRunning = 0;
        using var go = new SemaphoreSlim(0);
        b.Gossip.RegisterValidator(Topic, async (_, cancellationToken) =>
        {
            maxRunning = Math.Max(maxRunning, Interlocked.Increment(ref running));
            await go.WaitAsync(cancellationToken);
            Interlocked.Decrement(ref running);
            return Validation.Accept;
        });
        var (messages, _) = await ConnectAsync(a, b);
        for (byte i = 0; i < Count; i++)
        {
            await a.Gossip.PublishAsync(Topic, new[] { i });
        }

        await Eventually.TrueAsync(() => Volatile.Read(ref running) == Allowed, what: "the maximum number of validators is running");
        go.Release(Count);
        for (var i = 0; i < Count; i++)
        {
            await GossipPeer.NextAsync(messages);
        }

        Assert.Equal(Allowed, maxRunning);
    }

    [Fact]
    public async Task Local_async_validator_runs_before_publishing()
    {
        await using var a = await GossipPeer.StartAsync();
        a.Gossip.RegisterValidator(Topic, async (_, _) =>
        {
            await Task.Yield();
            return Validation.Reject;
        });
        await Assert.ThrowsAsync<PublishRejectedException>(() => a.Gossip.PublishAsync(Topic, default));
    }

    private static async Task<(
        System.Threading.Channels.ChannelReader<PubSubMessage> Slow,
        System.Threading.Channels.ChannelReader<PubSubMessage> Quick
    )> ConnectAsync(GossipPeer a, GossipPeer b)
    {
        var (slow, _) = b.Subscribe(Topic);
        var (quick, _) = b.Subscribe(Quick);
        await a.Network.Switch.DialAsync(b.Network.Address);
        await Eventually.TrueAsync(
            () => a.Gossip.GetSubscribers(Topic).Count + a.Gossip.GetSubscribers(Quick).Count == 2,
            what: "peer a has received both subscriptions from peer b"
        );
        return (slow, quick);
    }
}
