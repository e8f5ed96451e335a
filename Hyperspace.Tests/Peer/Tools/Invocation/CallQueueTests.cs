using FsCheck.Xunit;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests the caller's queue and the provider's slots without a network.</summary>
public class CallQueueTests
{
    private static readonly QueueCandidate First = new(new SlotTarget("first", "work"));
    private static readonly QueueCandidate Second = new(new SlotTarget("second", "work"), Preference.Overflow);
    private static readonly QueueCandidate Third = new(new SlotTarget("third", "work"), Preference.Standby);

    [Fact]
    public void Calls_to_an_idle_provider_need_no_slot_request()
    {
        var queue = new CallQueueState("self");
        for (var i = 0; i < 3; i++)
        {
            queue.Enter(CreateWork(First), default);
            var start = Assert.IsType<QueueEffect.Start>(Assert.Single(queue.Advance(default)));
            queue.Leave(start.Work, TurnOutcome.Served, default);
        }

        Assert.Null(queue.WakeAt);
    }

    [Fact]
    public void Stopping_peer_refuses_waiting_calls_and_starts_no_step()
    {
        var queue = new CallQueueState("self");
        var (running, call) = (CreateWork(First), CreateWork(First));
        queue.Enter(running, default);
        queue.Enter(call, default);
        queue.OnStatus(queue.Advance(default).OfType<QueueEffect.Request>().Single(), new() { State = SlotState.Busy }, default);
        queue.OnStopping();
        queue.Enter(new("steps", "job", [Second]) { IsDurable = true }, default);

        Assert.Equal(
            new QueueEffect.Refuse(call, CallQueue.Stopping),
            Assert.Single(queue.Advance(default), e => e is QueueEffect.Refuse or QueueEffect.Start)
        );
    }

    [Fact]
    public void Error_of_a_paused_provider_is_shown_only_to_work_of_the_same_owner()
    {
        var queue = new CallQueueState("self");
        for (var i = 0; i < QueueLimits.FailuresBeforePause; i++)
        {
            queue.Leave(Assert.IsType<QueueEffect.Start>(Enter("shop")).Work, TurnOutcome.Failed, default, "No customer Ada.");
        }

        Assert.Contains("Ada", Assert.IsType<QueueEffect.Report>(Enter("shop")).Error, StringComparison.Ordinal);
        Assert.DoesNotContain("Ada", Assert.IsType<QueueEffect.Report>(Enter("bank")).Error, StringComparison.Ordinal);

        QueueEffect Enter(string owner)
        {
            queue.Enter(new("line", "job", [First]) { Owner = owner }, default);
            return Assert.Single(queue.Advance(default));
        }
    }

    [Fact]
    public void Retried_task_does_not_wait_again_when_its_worker_is_paused_late()
    {
        var queue = new CallQueueState("self");
        Fail(new("line", "earlier", [Second]) { Item = "item", IsLastAttempt = true }, default);
        Fail(new("line", "task", [First]) { Item = "item", IsWholeTask = true }, default);

        var now = QueueLimits.BadItemTimeout;
        while (!queue.GetHealth(First.Target, now).IsFailing)
        {
            Fail(Repeat(), now);
        }

        queue.Enter(Repeat(), now);
        Assert.IsType<QueueEffect.Refuse>(Assert.Single(queue.Advance(now)));

        QueuedWork Repeat() =>
            new("line", "task", [First])
            {
                Item = "item",
                IsWholeTask = true,
                IsRepeat = true,
                FailedAgo = QueueLimits.BadItemTimeout,
            };

        void Fail(QueuedWork work, TimeSpan at)
        {
            queue.Enter(work, at);
            queue.Leave(Assert.IsType<QueueEffect.Start>(Assert.Single(queue.Advance(at))).Work, TurnOutcome.Failed, at, "429");
        }
    }

    [Fact]
    public void Jobs_take_turns_and_each_keeps_the_order_in_which_its_work_was_submitted()
    {
        var line = new WaitingLine(CreateWork(First), default);
        foreach (var name in "a3 a1 a2 b5 b4".Split(' '))
        {
            line.Add(new QueuedWork("line", name[..1], []) { Order = name[1] - '0' }, default);
        }

        var order = "";
        while (line.Count > 0)
        {
            var next = line.Next();
            line.Remove(next);
            order += $"{next.Job}{next.Order}";
        }

        Assert.Equal("a1b4a2b5a3", order);
    }

    [Property(MaxTest = 300)]
    public void No_slot_idles_while_work_waits_and_no_work_runs_twice_or_on_standby((byte Action, byte Pick)[] script, byte slots)
    {
        var world = new World(capacity: 1 + (slots % 4));
        foreach (var (action, pick) in script)
        {
            world.Act(action % 8, pick);
        }

        world.Settle();
        Assert.True(world.Waiting.Count == 0 || world.Running.Count == 2 * (1 + (slots % 4)));
        while (world.Running.Count > 0)
        {
            world.Act(3, 0);
            world.Settle();
        }

        Assert.Empty(world.Waiting);
    }

    [Fact]
    public void Slot_is_used_again_after_a_call_has_taken_the_grant_of_a_withdrawn_request()
    {
        (byte, byte) enter = (0, 0);
        (byte, byte)[] script =
        [
            enter,
            enter,
            (4, 0),
            enter,
            enter,
            (2, 0),
            (4, 174),
            enter,
            enter,
            enter,
            (4, 0),
            enter,
            enter,
            (4, 33),
            enter,
            enter,
            (4, 96),
        ];
        No_slot_idles_while_work_waits_and_no_work_runs_twice_or_on_standby(script, slots: 2);
    }

    [Fact]
    public void Calls_that_are_refused_together_after_a_withdrawal_count_as_one_broken_offer()
    {
        var state = new TargetState(First.Target);
        Enumerable.Range(0, 4).ToList().ForEach(_ => state.Start(needsSlot: true));
        (state.Requests[1], state.Requests[2]) = (0, 0);
        state.OnStatus(1, new SlotStatus { State = SlotState.Granted, Held = 4 }, default);
        state.Withdraw(default);

        Assert.All(Enumerable.Range(0, 3), _ => Assert.True(state.End(TurnOutcome.Busy, wasGranted: false, default)));
        Assert.True(state.HasSlot(default));
    }

    [Fact]
    public void Provider_that_keeps_a_claimed_grant_open_and_refuses_further_calls_gets_few_vouchers()
    {
        var queue = new CallQueueState("self");
        var canceled = CreateWork(First);
        Array.ForEach([CreateWork(First), CreateWork(First), canceled], work => queue.Enter(work, default));
        var request = queue.Advance(default).OfType<QueueEffect.Request>().First();
        queue.Leave(canceled, TurnOutcome.Unused, default);
        Assert.IsType<QueueEffect.Withdraw>(Assert.Single(queue.Advance(default)));
        queue.OnStatus(request, new() { State = SlotState.Granted, Held = 100 }, default);
        Assert.True(Assert.Single(queue.Advance(default).OfType<QueueEffect.Start>()).IsGranted);

        var sent = 0;
        queue.Enter(CreateWork(First), default);
        while (sent < 100 && queue.Advance(default).OfType<QueueEffect.Start>().SingleOrDefault() is { } start)
        {
            sent++;
            queue.Leave(start.Work, TurnOutcome.Busy, default);
            queue.Enter(CreateWork(First), default);
        }

        Assert.InRange(sent, 1, 3);
    }

    [Fact]
    public void Provider_that_offers_slots_and_refuses_every_call_gets_few_vouchers_until_the_standstill_timeout()
    {
        var queue = new CallQueueState("self");
        var (now, sent, refused) = (TimeSpan.Zero, 0, 0);
        for (var i = 0; i < 50; i++)
        {
            queue.Enter(new QueuedWork("line", "job", [First]) { EndsAtStandstill = true }, now);
        }

        while (refused < 50 && sent < 500)
        {
            var effects = queue.Advance(now);
            now = effects.Count == 0 ? queue.WakeAt!.Value : now;
            refused += effects.OfType<QueueEffect.Refuse>().Count();
            effects.OfType<QueueEffect.Request>().ToList().ForEach(request => queue.OnStatus(request, SlotPool.Unlimited, now));
            foreach (var start in effects.OfType<QueueEffect.Start>())
            {
                sent++;
                queue.Leave(start.Work, TurnOutcome.Busy, now);
                queue.Enter(new QueuedWork("line", "job", [First]) { EndsAtStandstill = true, IsRepeat = true }, now);
            }
        }

        Assert.Equal((50, QueueLimits.StandstillTimeout), (refused, now));
    }

    [Fact]
    public void Long_step_that_is_canceled_does_not_fail_the_steps_behind_it()
    {
        var queue = new CallQueueState("self");
        var running = new QueuedWork("line", "job", [First]) { IsRunning = true };
        queue.Enter(running, default);
        queue.Enter(new QueuedWork("line", "job", [First]) { EndsAtStandstill = true }, default);
        queue.OnStatus(queue.Advance(default).OfType<QueueEffect.Request>().Single(), new() { State = SlotState.Busy }, default);

        var later = 2 * QueueLimits.StandstillTimeout;
        Assert.Empty(queue.Advance(later));
        queue.Leave(running, TurnOutcome.Unused, later);
        Assert.Empty(queue.Advance(later));
        Assert.Single(queue.Advance(later + QueueLimits.StandstillTimeout).OfType<QueueEffect.Refuse>());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Free_identities_cannot_hold_a_slot_with_grants(bool sendsInvalidCall)
    {
        var time = new FakeTimeProvider();
        var pool = new SlotPool(used => used.Own + 1 - used.Total, time);
        var held = 0;
        for (var i = 0; i < 100; i++)
        {
            await using var request = pool.RequestAsync($"stranger{i}", isStranger: true, default).GetAsyncEnumerator();
            await request.MoveNextAsync();
            held += pool.Queue.IsIdle ? 0 : 1;
            time.Advance(QueueLimits.GrantLifetime - TimeSpan.FromSeconds(1));
            using var rejected = sendsInvalidCall ? pool.Take($"stranger{i}", isStranger: true).Value : null;
        }

        Assert.InRange(held, 1, 11);
        Assert.Equal(SlotState.Granted, (await pool.RequestAsync("member", isStranger: false, default).FirstAsync()).State);
    }

    private static QueuedWork CreateWork(params QueueCandidate[] providers) => new("line", "job", providers);

    /// <summary>A queue and its providers, whose messages arrive in any order.</summary>
    private sealed class World(int capacity)
    {
        private readonly CallQueueState _queue = new("self");
        private readonly List<Action> _messages = [];
        private readonly List<QueueEffect.Request> _requests = [];
        private readonly List<QueueEffect.Request> _grants = [];
        private readonly Dictionary<long, Queue<Action>> _streams = [];
        private readonly HashSet<long> _withdrawn = [];
        private TimeSpan _now;

        public List<QueuedWork> Waiting { get; } = [];
        public List<QueueEffect.Start> Running { get; } = [];

        public void Act(int action, int pick)
        {
            switch (action)
            {
                case < 2:
                    Enter();
                    break;
                case 2 when Waiting.Count > 0:
                    _queue.Leave(Take(Waiting, pick), TurnOutcome.Unused, _now);
                    break;
                case 3 when Running.Count > 0:
                    var done = Take(Running, pick);
                    _messages.Add(() => _queue.Leave(done.Work, TurnOutcome.Served, _now));
                    break;
                case > 3 when _messages.Count > 0:
                    Take(_messages, pick)();
                    break;
            }

            while (_requests.Find(request => CountFree(request.Target) > 0) is { } next)
            {
                _requests.Remove(next);
                _grants.Add(next);
                var free = (uint)CountFree(next.Target);
                Send(next, () => _queue.OnStatus(
                        next,
                        new()
                        {
                            State = SlotState.Granted,
                            Held = (uint)capacity - free,
                            Free = free,
                        },
                        _now
                    ));
            }

            _queue.Advance(_now).ForEach(Execute);
        }

        public void Settle()
        {
            for (var i = 0; _messages.Count > 0 || _queue.WakeAt is not null; i++)
            {
                Assert.True(i < 10_000, "The queue does not come to rest.");
                _now = _messages.Count == 0 ? _queue.WakeAt!.Value : _now;
                Act(4, 0);
            }
        }

        private static T Take<T>(List<T> items, int pick)
        {
            var item = items[pick % items.Count];
            items.RemoveAt(pick % items.Count);
            return item;
        }

        private int CountFree(SlotTarget target) =>
            capacity - Running.Count(call => call.Candidate.Target == target) - _grants.Count(grant => grant.Target == target);

        // Only the frames of one stream keep their order.
        private void Send(QueueEffect.Request request, Action frame)
        {
            _streams.TryAdd(request.Id, []);
            _streams[request.Id].Enqueue(frame);
            _messages.Add(() => _streams[request.Id].Dequeue()());
        }

        private void Enter(bool isRepeat = false)
        {
            Waiting.Add(new QueuedWork("line", $"job{Waiting.Count % 3}", [First, Second, Third]) { IsRepeat = isRepeat });
            _queue.Enter(Waiting[^1], _now);
        }

        private void Execute(QueueEffect effect)
        {
            Assert.IsNotType<QueueEffect.Refuse>(effect);
            if (effect is QueueEffect.Start start)
            {
                Assert.True(Waiting.Remove(start.Work));
                Assert.NotEqual(Third, start.Candidate);
            }

            _messages.AddRange(effect is QueueEffect.Report ? [] : [() => Receive(effect)]);
        }

        private void Receive(QueueEffect effect)
        {
            switch (effect)
            {
                case QueueEffect.Request request when !_withdrawn.Contains(request.Id):
                    _requests.Add(request);
                    if (CountFree(request.Target) == 0)
                    {
                        Send(request, () => _queue.OnStatus(request, new() { State = SlotState.Busy }, _now));
                    }

                    break;
                case QueueEffect.Withdraw(var id):
                    _withdrawn.Add(id);
                    _requests.RemoveAll(request => request.Id == id);
                    _grants.RemoveAll(grant => grant.Id == id);
                    break;
                case QueueEffect.Start call when _grants.Find(grant => grant.Target == call.Candidate.Target) is { } grant:
                    _grants.Remove(grant);
                    Running.Add(call);
                    Send(grant, () => _queue.OnEnded(grant, isUnreachable: false, _now));
                    break;
                case QueueEffect.Start call when CountFree(call.Candidate.Target) > 0:
                    Running.Add(call);
                    break;
                case QueueEffect.Start call:
                    _messages.Add(() =>
                    {
                        _queue.Leave(call.Work, TurnOutcome.Busy, _now);
                        Enter(isRepeat: true);
                    });
                    break;
            }
        }
    }
}
