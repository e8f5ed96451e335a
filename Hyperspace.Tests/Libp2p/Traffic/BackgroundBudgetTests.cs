using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Traffic;

public sealed class BackgroundBudgetTests
{
    private const long PerHour = 1_000_000;

    private readonly FakeTimeProvider _time = new();
    private readonly BackgroundBudget _budget;

    public BackgroundBudgetTests()
    {
        _budget = new BackgroundBudget(_time);
        _budget.SetCap(24 * PerHour);
    }

    [Theory]
    [InlineData(TrafficKind.Call, false, false)]
    [InlineData(TrafficKind.Exempt, false, false)]
    [InlineData(TrafficKind.Served, true, false)]
    [InlineData(TrafficKind.Own, true, true)]
    public void Only_own_background_traffic_pauses_own_work(TrafficKind kind, bool servingPauses, bool ownPauses)
    {
        _budget.Charge(kind, 1000 * PerHour);
        Assert.Equal((servingPauses, ownPauses), (_budget.State.IsServingPaused, _budget.State.IsOwnPaused));
    }

    [Fact]
    public void Greedy_strangers_get_the_cap_less_the_own_traffic_plus_one_burst()
    {
        for (var minute = 0; minute < 10 * 24 * 60; minute++)
        {
            _budget.Charge(TrafficKind.Own, PerHour / 120);
            _budget.Charge(TrafficKind.Served, _budget.State.IsServingPaused ? 0 : PerHour / 10);
            _time.Advance(TimeSpan.FromMinutes(1));
        }

        Assert.InRange(_budget.State.Spent, 245 * PerHour, 247 * PerHour);
        Assert.False(_budget.State.IsOwnPaused);
    }

    [Fact]
    public void Serving_resumes_after_a_bounded_time_however_large_the_flood()
    {
        _budget.Charge(TrafficKind.Served, 1000 * PerHour);
        Assert.Equal(6.5, _budget.State.ResumesIn.TotalHours, 3);

        _time.Advance(TimeSpan.FromHours(6.4));
        Assert.True(_budget.State.IsServingPaused);
        _time.Advance(TimeSpan.FromHours(0.2));
        Assert.False(_budget.State.IsServingPaused);
    }

    [Fact]
    public void Meter_has_a_bounded_number_of_labels()
    {
        var meter = new TrafficMeter(_time);
        Assert.Equal("other", Enumerable.Range(0, 2 * TrafficLimits.MaxLabels).Select(i => meter.GetAccount($"label{i}")).ToList()[^1].Label);
        Assert.Equal(TrafficLimits.MaxLabels + 1, meter.Accounts.Count());
    }
}
