using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Recursive.Workers;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests heartbeats, bid waits and the offer budget under virtual time.</summary>
public class WorkerLivenessTests
{
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(600);
    private static readonly PeerId Worker = ChannelPair.Payee.PeerId;
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(300)]
    [InlineData(600)]
    public void Lost_worker_is_detected_in_time_for_a_connection_a_heartbeat_and_a_call_within_14_round_trips(int milliseconds)
    {
        var roundTrip = TimeSpan.FromMilliseconds(milliseconds);
        var interval = WorkerHeartbeats.GetInterval(roundTrip, TimeSpan.Zero);
        Assert.InRange((interval + WorkerHeartbeats.GetTimeout(roundTrip, interval)) / roundTrip, 6.9, 7.1);
    }

    [Theory]
    [InlineData(1, 0, 10)]
    [InlineData(100, 0, 1.5)]
    [InlineData(100, 40, 10)]
    [InlineData(100, 3600, 60)]
    public void Heartbeat_timeout_has_floors_and_grows_with_the_age_of_the_step(int roundTripMs, int ageSeconds, double seconds) =>
        Assert.Equal(TimeSpan.FromSeconds(seconds), WorkerHeartbeats.GetTimeout(TimeSpan.FromMilliseconds(roundTripMs), TimeSpan.FromSeconds(ageSeconds)));

    [Theory]
    [InlineData(null)]
    [InlineData(RpcStatus.Unimplemented)]
    [InlineData(RpcStatus.ResourceExhausted)]
    public async Task Worker_that_responds_with_any_status_is_never_lost(RpcStatus? status)
    {
        using var stop = new CancellationTokenSource();
        var rpc = new ScriptedRpc((_, _) => status is { } error ? throw new RpcException(error, "No.") : Task.CompletedTask);
        var lost = new WorkerHeartbeats(rpc, _ => RoundTrip, _ => false, _time).WaitUntilLostAsync(Worker, TimeSpan.Zero, stop.Token);
        await AdvanceUntilAsync(() => lost.IsCompleted || rpc.Calls > 5);
        Assert.False(lost.IsCompleted);
        await stop.CancelAsync();
    }

    [Fact]
    public async Task Steps_at_one_worker_share_a_heartbeat_and_all_learn_of_its_loss()
    {
        var rpc = new ScriptedRpc((_, stop) => new TaskCompletionSource().Task.WaitAsync(stop));
        var heartbeats = new WorkerHeartbeats(rpc, _ => RoundTrip, _ => false, _time);

        // Without the test's synchronization context, each timer continues its step before Advance returns.
        var lost = Task.WhenAll(Enumerable.Range(0, 50).Select(_ => heartbeats.WaitUntilLostAsync(Worker, TimeSpan.Zero, CancellationToken.None)));
        await Task.Run(() => _time.Advance(WorkerHeartbeats.GetInterval(RoundTrip, TimeSpan.Zero)));
        Assert.Equal(1, rpc.Calls);
        await AdvanceUntilAsync(() => lost.IsCompleted);
        Assert.DoesNotContain(false, await lost);
    }

    [Fact]
    public async Task Silent_worker_is_lost_but_not_by_one_long_pause_of_the_caller()
    {
        var rpc = new ScriptedRpc((_, stop) => new TaskCompletionSource().Task.WaitAsync(stop));
        var alive = new WorkerHeartbeats(rpc, _ => RoundTrip, _ => false, _time).IsAliveAsync(Worker, TimeSpan.Zero, CancellationToken.None);
        _time.Advance(TimeSpan.FromHours(1));
        Assert.False(alive.IsCompleted);
        await AdvanceUntilAsync(() => alive.IsCompleted);
        Assert.False(await alive);
    }

    [Fact]
    public async Task Worker_whose_data_still_arrives_is_lost_only_after_the_maximum_timeout()
    {
        var time = new SkippingClock();
        var rpc = new ScriptedRpc((_, stop) => new TaskCompletionSource().Task.WaitAsync(stop));
        var heartbeats = new WorkerHeartbeats(rpc, _ => RoundTrip, _ => true, time);
        Assert.True(await heartbeats.WaitUntilLostAsync(Worker, TimeSpan.Zero, CancellationToken.None).WaitAsync(HangGuard.Timeout));
        Assert.InRange(time.GetElapsedTime(0), TaskLimits.MaxHeartbeatTimeout, 2 * TaskLimits.MaxHeartbeatTimeout);
    }

    [Fact]
    public async Task Heartbeat_is_repeated_after_a_broken_connection()
    {
        var rpc = new ScriptedRpc((call, _) => call < 3 ? throw new RpcException(RpcStatus.Unavailable, "No.") { IsUnsent = true } : Task.CompletedTask);
        var alive = new WorkerHeartbeats(rpc, _ => RoundTrip, _ => false, _time).IsAliveAsync(Worker, TimeSpan.Zero, CancellationToken.None);
        await AdvanceUntilAsync(() => alive.IsCompleted);
        Assert.True(await alive);
    }

    [Theory]
    [InlineData(0, 5)]
    [InlineData(1, 1)]
    [InlineData(TaskOffers.TargetBids, 0)]
    public async Task Wait_for_bids_ends_after_a_number_of_round_trips_that_depends_on_the_bids(int count, int roundTrips)
    {
        var bids = Channel.CreateUnbounded<int>();
        Assert.All(Enumerable.Range(0, count), bid => Assert.True(bids.Writer.TryWrite(bid)));
        var collected = TaskOffers.CollectBidsAsync(bids.Reader, RoundTrip, _time);
        Assert.Equal(roundTrips == 0, collected.IsCompleted);
        _time.Advance(RoundTrip * roundTrips);
        Assert.Equal(count, (await collected.WaitAsync(HangGuard.Timeout)).Count);
    }

    [Fact]
    public void Offer_budget_is_exhausted_until_its_window_ends()
    {
        var now = _time.GetUtcNow();
        var almost = Enumerable.Range(1, TaskLimits.MaxOffersReceived - 1).Aggregate(new OfferBudget(), (budget, _) => budget.Add(now));
        Assert.Equal((false, true, false), (almost.IsExhausted, almost.Add(now).IsExhausted, almost.Add(now + TaskLimits.OfferBudgetWindow).IsExhausted));
    }

    private Task AdvanceUntilAsync(Func<bool> condition) =>
        Eventually.TrueAsync(() =>
        {
            _time.Advance(TimeSpan.FromMinutes(1));
            return condition();
        });

    /// <summary>A clock that jumps to the due time of each timer and fires the timer immediately.</summary>
    private sealed class SkippingClock : TimeProvider
    {
        private long _ticks;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Interlocked.Read(ref _ticks);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Interlocked.Add(ref _ticks, dueTime.Ticks);
            return System.CreateTimer(callback, state, TimeSpan.Zero, period);
        }
    }

    private sealed class ScriptedRpc(Func<int, CancellationToken, Task> respond) : IRpc
    {
        private int _calls;

        public int Calls => Volatile.Read(ref _calls);

        public void Handle(string method, RpcHandler handler) => throw new NotSupportedException();

        public async IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
            PeerId peer,
            string method,
            ReadOnlyMemory<byte> payload,
            TimeSpan deadline,
            [EnumeratorCancellation] CancellationToken cancellationToken = default
        )
        {
            await respond(Interlocked.Increment(ref _calls), cancellationToken);
            yield return ReadOnlyMemory<byte>.Empty;
        }
    }
}
