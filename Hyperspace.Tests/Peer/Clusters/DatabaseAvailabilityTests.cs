using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests, in virtual time, which errors count as an outage of the database.</summary>
public sealed class DatabaseAvailabilityTests
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Failed_write_is_an_outage_only_if_the_next_heartbeat_fails(bool isDown)
    {
        var database = new DatabaseAvailability(_time);
        var isOutage = database.HasCausedAsync(ErrorCodes.JournalFailed);
        database.Report(isDown);
        Assert.Equal(isDown, await isOutage);
    }

    [Fact]
    public async Task Leader_that_was_paused_neither_denies_an_item_nor_acknowledges_a_result()
    {
        var database = new DatabaseAvailability(_time);
        var period = TimeSpan.FromSeconds(10);
        var missing = JsonRpcException.FromRefusal(new(ErrorCodes.NotFound, "The task is not awaiting a result."));
        var sentAt = _time.GetTimestamp();
        database.ReportLeadership(sentAt, period);
        database.RequireLeadership();
        Assert.Same(missing, await database.ExplainAsync(missing));

        // The reply to its last heartbeat has waited in the socket.
        _time.Advance(period);
        database.ReportLeadership(sentAt, period);
        Assert.Contains("unavailable", (await database.ExplainAsync(missing)).Details, StringComparison.Ordinal);
        Assert.Contains("unstarted", Assert.Throws<JsonRpcException>(database.RequireLeadership).Details, StringComparison.Ordinal);

        database.ReportLeadership(_time.GetTimestamp(), period);
        Assert.Same(missing, await database.ExplainAsync(missing));
    }

    [Fact]
    public async Task Outage_explains_failures_until_the_actors_have_restarted()
    {
        var database = new DatabaseAvailability(_time);
        database.Report(isDown: true);
        database.Report(isDown: false);
        Assert.True(await database.HasCausedAsync(ErrorCodes.PeerUnreachable));
        Assert.False(await database.HasCausedAsync(ErrorCodes.BudgetExceeded));

        _time.Advance(DatabaseAvailability.RecoveryPeriod);
        var isOutage = database.HasCausedAsync(ErrorCodes.JournalFailed);
        database.Report(isDown: false);
        Assert.False(await isOutage);
    }
}
