using Hyperspace.Actors.Runtime.Common;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Common;

public class InFlightCallsTests
{
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(1);

    [Fact]
    public async Task Stop_drains_in_flight_calls_and_rejects_new_ones()
    {
        var calls = new InFlightCalls();
        var (first, second) = (calls.TryBegin()!, calls.TryBegin()!);
        var stopped = calls.StopAsync(DrainTimeout, new FakeTimeProvider());
        Assert.Null(calls.TryBegin());
        first.Dispose();
        first.Dispose();
        Assert.False(stopped.IsCompleted);
        second.Dispose();
        Assert.True(await stopped);
    }

    [Fact]
    public async Task Stop_times_out_if_a_call_does_not_finish()
    {
        var (calls, time) = (new InFlightCalls(), new FakeTimeProvider());
        using var call = calls.TryBegin();
        var stopped = calls.StopAsync(DrainTimeout, time);
        time.Advance(DrainTimeout);
        Assert.False(await stopped);
    }
}
