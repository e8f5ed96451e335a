using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Retention;

namespace Hyperspace.Tests.Retention;

/// <summary>Simulates hourly sweeps of journals whose position is the number of hours since the start.</summary>
public class RetentionStateTests
{
    private const int Day = 24;
    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private RetentionOptions _options = new() { Ledger = TimeSpan.FromDays(90) };
    private RetentionState _state = new(Start);
    private int _hour;

    private RetentionCutoffs Cutoffs => _state.GetCutoffs(_options);

    [Fact]
    public void Events_expire_within_a_day_after_their_period_and_the_marks_stay_few()
    {
        Run(30 * Day);
        Assert.Equal(default, Cutoffs);
        Run(335 * Day);
        Assert.InRange(_hour - Cutoffs.Traces, 30 * Day, 31 * Day);
        Assert.InRange(_hour - Cutoffs.Ledger, 90 * Day, 91 * Day);
        Assert.InRange(_state.Marks.Count, 90, 145);
    }

    [Theory]
    [InlineData(365, 1)]
    [InlineData(365, 48)]
    [InlineData(-20_000, 1)]
    [InlineData(-20_000, 48)]
    [InlineData(5, 1)]
    [InlineData(-5, 48)]
    public void Wrong_clock_expires_nothing_early(int days, int sweeps)
    {
        Run(10 * Day);
        Run(sweeps, clockError: TimeSpan.FromDays(days));
        Run(40 * Day);
        Assert.InRange(_hour - Cutoffs.Traces, 30 * Day, 31 * Day);
    }

    [Theory]
    [InlineData(3, 3)]
    [InlineData(8, 0)]
    public void Downtime_counts_only_if_it_is_plausible(int days, int counted)
    {
        Run(Day);
        _hour += days * Day;
        Run(Day);
        Assert.Equal(TimeSpan.FromDays(2 + counted), _state.Age);
    }

    [Fact]
    public void Peer_that_sweeps_once_after_each_start_expires_its_events()
    {
        while (_hour < 40 * Day)
        {
            _hour += Day - 1;
            Run(1);
        }

        Assert.InRange(_hour - Cutoffs.Traces, 30 * Day, 32 * Day);
    }

    [Fact]
    public void Disk_limit_shortens_only_the_traces_to_at_least_a_day_and_the_period_then_recovers()
    {
        Run(40 * Day);
        Run(3 * Day, usedBytes: long.MaxValue);
        Assert.Equal((Day, 0), (_hour - Cutoffs.Traces, Cutoffs.Ledger));
        Assert.InRange(_hour - Cutoffs.ConfiguredTraces, 30 * Day, 31 * Day);
        Run(30 * Day);
        Assert.Null(_state.Shortened);
    }

    [Fact]
    public void Flood_of_payments_stays_within_a_few_days_of_growth_and_the_period_then_recovers()
    {
        const long BytesPerHour = 30_000_000;
        Run(100 * Day);
        for (var start = _hour; _hour < start + (30 * Day); )
        {
            var bytes = (_hour - Math.Max(start, Cutoffs.Ledger)) * BytesPerHour;
            Assert.InRange(bytes, 0, 3 * Day * BytesPerHour);
            Run(1, usedBytes: bytes, paymentBytes: bytes);
        }

        Assert.Null(_state.Shortened);
        Run(90 * Day);
        Assert.Null(_state.ShortenedLedger);
    }

    [Fact]
    public void Unlimited_retention_expires_nothing()
    {
        _options = new RetentionOptions
        {
            Traces = TimeSpan.MaxValue,
            Ledger = TimeSpan.MaxValue,
            MaxDiskBytes = long.MaxValue,
        };
        Run(100 * Day, usedBytes: long.MaxValue);
        Assert.Equal(default, Cutoffs);
    }

    [Fact]
    public void State_round_trips_through_the_journal()
    {
        Run(8 * Day, usedBytes: long.MaxValue, paymentBytes: long.MaxValue);
        Run(1, clockError: TimeSpan.FromDays(-1));
        var read = (RetentionState)RetentionExtensions.Format.FromBytes("retention-state:1", RetentionExtensions.Format.ToBytes(_state));
        Assert.Equal(_state.Marks, read.Marks);
        Assert.Equal(_state, read with { Marks = _state.Marks });
    }

    private void Run(int sweeps, TimeSpan clockError = default, long usedBytes = 0, long paymentBytes = 0)
    {
        for (var i = 0; i < sweeps; i++)
        {
            _hour++;
            _state = _state.Advance(TimeSpan.FromHours(1), Start.AddHours(_hour) + clockError, new(_hour, _hour), new(usedBytes, paymentBytes), _options);
        }
    }
}
