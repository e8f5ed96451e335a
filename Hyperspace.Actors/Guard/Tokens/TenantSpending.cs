using System.Collections.Immutable;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>The state of a spending limit, in micro-USDC.</summary>
/// <param name="Limit">The limit.</param>
/// <param name="Used">The amount that is spent or reserved.</param>
/// <param name="Reserved">The part of <paramref name="Used"/> that belongs to requests in flight.</param>
/// <param name="Held">The further amount that is held for the output of requests in flight.</param>
internal readonly record struct LimitUsage(decimal Limit, decimal Used, decimal Reserved, decimal Held)
{
    /// <summary>The amount that a new request can reserve and hold now.</summary>
    public decimal Free => Limit - Used - Held;

    /// <summary>The amount that is left if the requests in flight cost nothing.</summary>
    public decimal Unspent => Limit - Used + Reserved;

    /// <summary>The amount by which the holds can grow.</summary>
    public decimal FreeWithOverrun => Free + (Limit * TokenLimits.MaxOverrunPercent / 100);

    /// <summary>The amount that can be paid to another peer. Few answers use their whole hold, so holds count only beyond the allowed overrun.</summary>
    public decimal Payable => Math.Min(Limit - Used, FreeWithOverrun);

    public static LimitUsage Of(ScopedToken token) =>
        new(token.CanSpend ? token.Limit.MicroUnits : 0, token.UsedMicro, token.Reserved.MicroUnits, token.Holds.Sum(hold => (decimal)hold.Value));

    public LimitUsage Add(LimitUsage other, decimal weight) =>
        new(Limit, Used + (weight * other.Used), Reserved + (weight * other.Reserved), Held + (weight * other.Held));
}

/// <summary>The running totals of the tenants for one UTC day, so that a reservation need not visit every token. This type is immutable.</summary>
internal sealed record TenantSpending(int Day, LimitUsage Total, ImmutableDictionary<string, LimitUsage> ByTenant)
{
    public static TenantSpending Count(int day, IEnumerable<ScopedToken> tokens) =>
        tokens.Aggregate(new TenantSpending(day, Total: default, ByTenant: []), (usage, token) => usage.Add(token, 1));

    /// <summary>Returns the totals after a change of a token, which is null before its creation.</summary>
    public TenantSpending Replace(ScopedToken? before, ScopedToken after) => Add(before, -1).Add(after, 1);

    /// <summary>Returns a tenant's share of the daily limit: half of what the others have left. Equal shares would waste most of it on idle tokens.</summary>
    public LimitUsage GetShare(ScopedToken token, ulong limitMicro, ulong peerSpentMicro)
    {
        var own = ByTenant.GetValueOrDefault(token.GetTenant());
        var all = Total with { Used = Math.Max(Total.Used, peerSpentMicro) };
        return own.Add(all.Add(own, -1), 0.5m) with { Limit = limitMicro / 2m };
    }

    private TenantSpending Add(ScopedToken? token, int sign)
    {
        if (token is not { UsedMicro: > 0 })
        {
            return this;
        }

        var tenant = token.GetTenant();
        var usage = LimitUsage.Of(token) with { Used = token.GetUsedMicroOn(Day) };
        return new(Day, Total.Add(usage, sign), ByTenant.SetItem(tenant, ByTenant.GetValueOrDefault(tenant).Add(usage, sign)));
    }
}
