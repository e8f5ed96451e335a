using Hyperspace.Actors.Common;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Common;

public class CallsUnderwayTests
{
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(1);

    [Fact]
    public async Task A_peer_that_stops_lets_calls_end_and_takes_no_further_ones()
    {
        var calls = new CallsUnderway();
        var (first, second) = (calls.TryBegin()!, calls.TryBegin()!);
        var stopped = calls.StopAsync(Longest, new FakeTimeProvider());
        Assert.Null(calls.TryBegin());
        first.Dispose();
        first.Dispose();
        Assert.False(stopped.IsCompleted);
        second.Dispose();
        Assert.True(await stopped);
    }

    [Fact]
    public async Task It_does_not_wait_for_ever()
    {
        var (calls, time) = (new CallsUnderway(), new FakeTimeProvider());
        using var call = calls.TryBegin();
        var stopped = calls.StopAsync(Longest, time);
        time.Advance(Longest);
        Assert.False(await stopped);
    }
}
