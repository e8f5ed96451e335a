using System.Globalization;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Tests.Engine;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Micropayments.Quotas;

/// <summary>Tests leases of a daily quota. Each additional <see cref="DailyQuota"/> stands for another process of the peer.</summary>
public sealed class DailyQuotaTests : IAsyncLifetime
{
    private const ulong Limit = 100_000;
    private readonly FakeTimeProvider _time = new(DateTimeOffset.Parse("2026-03-01T12:00:00Z", CultureInfo.InvariantCulture));
    private EngineFixture _engine = null!;

    private DailyQuota Leader => _engine.Services.GetRequiredService<DailyQuotas>().Spending;

    public async Task InitializeAsync() =>
        _engine = await EngineFixture.StartAsync(
            builder => builder.WithDailyQuotas(),
            services => services.AddSingleton<TimeProvider>(_time),
            options => options with { DailyLimitMicro = Limit }
        );

    public async Task DisposeAsync() => await _engine.DisposeAsync();

    [Fact]
    public async Task Concurrent_processes_use_the_whole_limit_and_no_more()
    {
        using var follower = StartFollower();
        var taken = await Task.WhenAll(Enumerable.Range(0, 16).Select(i => Task.Run(() => DrainAsync(i % 2 == 0 ? Leader : follower, 10))));
        Assert.Equal(Limit, taken.Aggregate((a, b) => a + b));
        Assert.Equal(Limit, await SpentAsync());
    }

    [Fact]
    public async Task Ten_thousand_payments_need_about_a_hundred_writes()
    {
        Assert.Equal(Limit, await DrainAsync(Leader, 10));
        Assert.InRange(_engine.RunSql("journal.db", "SELECT max(sequence_number) FROM journal", command => (long)command.ExecuteScalar()!), 101, 110);
    }

    [Fact]
    public async Task Refusal_names_the_limit_the_amount_spent_the_reset_and_the_option()
    {
        Assert.Null(await Leader.TakeAsync(500));
        Assert.Null(await Leader.TakeAsync(500));
        var refusal = (await Leader.TakeAsync(Limit - 999))!;
        Assert.Equal(ErrorCodes.DailyLimitExceeded, refusal.Code);
        Assert.All(["limit of 0.1 USDC", "0.001 USDC was spent", "2026-03-02 00:00 UTC", "--daily-limit"], part =>
            Assert.Contains(part, refusal.Message, StringComparison.Ordinal)
        );
        Assert.Null(await Leader.TakeAsync(Limit - 1_000));
    }

    [Fact]
    public async Task Restart_keeps_the_exact_amount_and_a_later_refund_is_credited()
    {
        Assert.Null(await Leader.TakeAsync(5_000));
        Assert.Null(await Leader.TakeAsync(1));
        await _engine.RestartAsync();
        Assert.Equal(5_001UL, await SpentAsync());
        Leader.Refund(1_001);
        Assert.Equal(Limit - 4_000, await DrainAsync(Leader, 1_000));
    }

    [Fact]
    public async Task Process_holds_at_most_one_percent_of_the_limit_and_returns_it_when_idle()
    {
        using var follower = StartFollower();
        Assert.Null(await follower.TakeAsync(49_990));
        Assert.Null(await follower.TakeAsync(10_000));
        Assert.Null(await follower.TakeAsync(10));
        follower.Refund(10_000);
        Assert.Equal(50_000 + (Limit / 100), await SpentAsync());
        _time.Advance(2 * DailyQuota.IdleTimeout);
        Assert.Equal(50_000UL, await SpentAsync());
    }

    [Fact]
    public async Task New_day_has_exactly_one_limit_despite_old_leases_and_refunds()
    {
        _time.SetUtcNow(DateTimeOffset.Parse("2026-03-01T23:59:59Z", CultureInfo.InvariantCulture));
        Assert.Null(await Leader.TakeAsync(50_000));
        Assert.Null(await Leader.TakeAsync(1));
        _time.Advance(TimeSpan.FromSeconds(1));
        Leader.Refund(50_000);
        Assert.Equal(Limit, await DrainAsync(Leader, 1_000));
    }

    [Fact]
    public async Task Nothing_is_taken_while_the_journal_cannot_be_written()
    {
        Assert.Equal(0UL, await SpentAsync());
        _engine.SetDiskFull("journal.db", true);
        Assert.Equal(ErrorCodes.JournalFailed, (await Leader.TakeAsync(1))!.Code);
        Assert.False(Leader.TryTake(1));
    }

    private static async Task<ulong> DrainAsync(DailyQuota quota, ulong units)
    {
        var taken = 0UL;
        while (taken <= Limit && await quota.TakeAsync(units) is null)
        {
            taken += units;
        }

        return taken;
    }

    private DailyQuota StartFollower() => new(QuotaKind.Spending, Limit, _engine.Services.GetRequiredService<IReadOnlyActorRegistry>(), _time);

    private async Task<ulong> SpentAsync() =>
        (await _engine.Get<ActorKeys.Quotas>().Ask<QuotaUsage>(new QuotaCommands.Get(), EngineFixture.Timeout)).Spending.Used;
}
