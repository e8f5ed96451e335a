using FsCheck.Xunit;
using Hyperspace.Actors.Tools.Queueing;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests how the queue limits the steps that a stranger holds. Every worker claims to have unlimited slots.</summary>
public class WorkerWindowTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly QueueCandidate Stranger = new(new SlotTarget("stranger", "work")) { Track = new() };

    [Property(MaxTest = 300)]
    public void Stranger_never_holds_more_than_one_step_beyond_its_deliveries((byte Report, byte Pick)[] script)
    {
        var buyer = new Buyer(1, Stranger);
        var delivered = 0;
        foreach (var (action, pick) in script.TakeWhile(_ => buyer.Held.Count > 0))
        {
            // Another "Sent" is a call whose outcome was unknown: its turn ends, and the step stays.
            var report = Enum.GetValues<StepReport>()[action % 6];
            delivered += report == StepReport.Delivered ? 1 : 0;
            buyer.End(pick % buyer.Held.Count, report);
            Assert.InRange(buyer.Held.Count, 0, 1 + delivered);
        }
    }

    [Theory]
    [InlineData(8, "Delivered", 9)]
    [InlineData(8, "Released", 8)]
    [InlineData(8, "Asked", 8)]
    [InlineData(8, "Failed", 7)]
    [InlineData(8, "Lost", 4)]
    [InlineData(1, "Failed", 1)]
    [InlineData(1, "Lost", 0)]
    [InlineData(1, "Asked", 0)]
    public void Window_follows_the_end_of_a_step(int size, string report, int expected)
    {
        var buyer = new Buyer(size, Stranger);
        buyer.End(0, Enum.Parse<StepReport>(report));
        Assert.Equal((expected, Math.Max(expected, size - 1)), (buyer.Record.Window, buyer.Held.Count));

        buyer.Pass(QueueLimits.SlowWorkerCooldown);
        Assert.Equal(Math.Max(1, expected), buyer.Record.Window);
    }

    [Fact]
    public void Late_step_stops_a_worker_that_answers_its_other_steps()
    {
        var buyer = new Buyer(2, Stranger);
        buyer.End(1, StepReport.Delivered);
        buyer.Pass(QueueLimits.MinLateAge + Second);
        Assert.NotNull(buyer.Record.StalledFor);

        buyer.End(1, StepReport.Released);
        Assert.Equal(2, buyer.Held.Count);
    }

    [Theory]
    [InlineData(1, 5)]
    [InlineData(10, 50)]
    [InlineData(100, 120)]
    public void Worker_has_more_time_for_a_new_job_the_more_it_has_delivered(int size, int seconds)
    {
        var buyer = new Buyer(size, Stranger);
        buyer.Pass((seconds - 1) * Second);
        Assert.Null(buyer.Record.StalledFor);
        buyer.Pass(Second);
        Assert.NotNull(buyer.Record.StalledFor);
    }

    [Fact]
    public void Instant_first_answer_waits_for_a_rival_but_not_forever()
    {
        var buyer = new Buyer(1, Stranger, Stranger with { Target = new("rival", "work") });
        buyer.End(0, StepReport.Delivered);
        Assert.Single(buyer.Held);

        buyer.Pass(QueueLimits.FirstRoundTimeout);
        Assert.Equal(3, buyer.Held.Count);
    }

    [Fact]
    public void Subtask_does_not_wait_for_the_step_that_awaits_it()
    {
        var buyer = new Buyer(1, Stranger);
        buyer.Enter(depth: 1);
        Assert.Equal([0, 1], buyer.Held.Select(start => start.Work.Depth));
    }

    private sealed class Buyer
    {
        private readonly CallQueueState _queue;
        private readonly QueueCandidate[] _workers;
        private TimeSpan _now;

        public Buyer(int earned, params QueueCandidate[] workers)
        {
            _queue = new("self", _ => earned);
            _workers = workers;
            Enter(depth: 0);
        }

        public List<QueueEffect.Start> Held { get; } = [];
        public TrackRecord Record => _queue.GetTrackRecords([Stranger.Target], "job", _now)[Stranger.Target];

        public void Enter(int depth)
        {
            for (var i = 0; i < 200; i++)
            {
                _queue.Enter(new("line", "job", _workers) { Depth = depth, Step = new("task", $"{i}", "job", depth) }, _now);
            }

            Pass(default);
        }

        public void End(int index, StepReport report)
        {
            var start = Held[index];
            Held.RemoveAll(held => held == start && report != StepReport.Sent);
            _queue.Leave(start.Work, TurnOutcome.Unused, _now);
            _queue.OnStep(start.Candidate.Target, start.Work.Step!, report, _now);
            Pass(default);
        }

        public void Pass(TimeSpan time)
        {
            _now += time;
            while (_queue.Advance(_now) is { Count: > 0 } effects)
            {
                effects.OfType<QueueEffect.Request>().ToList().ForEach(request => _queue.OnStatus(request, SlotPool.Unlimited, _now));
                foreach (var start in effects.OfType<QueueEffect.Start>())
                {
                    Held.Add(start);
                    _queue.OnStep(start.Candidate.Target, start.Work.Step!, StepReport.Sent, _now);
                }
            }
        }
    }
}
