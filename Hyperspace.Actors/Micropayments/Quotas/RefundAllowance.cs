using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Cluster.Transport;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>An allowance of <see cref="ChannelLimits.RefundsPerWindow"/> refunds that refills continuously. Each change is persisted whole.</summary>
/// <param name="Key">The payer.</param>
/// <param name="FullAt">The time at which the allowance is full again.</param>
internal sealed record RefundAllowance(string Key, DateTimeOffset FullAt = default)
{
    /// <summary>The time in which an empty allowance becomes full.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromDays(1);

    /// <summary>Returns whether the allowance has room for a number of refunds, which can be a fraction.</summary>
    public bool Covers(double weight, DateTimeOffset now) => Spend(weight, now).FullAt - now <= Window;

    /// <summary>Counts a number of refunds.</summary>
    public RefundAllowance Spend(double weight, DateTimeOffset now)
    {
        var used = Math.Max(0, (FullAt - now).Ticks) + (Window * weight / ChannelLimits.RefundsPerWindow).Ticks;
        return this with { FullAt = now.AddTicks(Math.Min(used, 2 * Window.Ticks)) };
    }
}

/// <summary>Counts a refund in <see cref="QuotaActor"/>. Replies with <see cref="AllowanceStored"/>, or with a refusal.</summary>
/// <param name="Key">The allowance's key.</param>
/// <param name="Weight">The number of refunds.</param>
/// <param name="ClaimId">Identifies a claim, which counts once and is refused beyond the allowance.</param>
internal sealed record SpendAllowance(string Key, double Weight, string ClaimId) : IInternalMessage;

/// <summary>The time at which a stored allowance is full again. The event cannot be the reply, because only the leader has its serializer.</summary>
internal sealed record AllowanceStored(DateTimeOffset FullAt) : IInternalMessage;

/// <summary>The snapshot of <see cref="QuotaActor"/>.</summary>
internal sealed record QuotaSnapshot(QuotaState Totals, IReadOnlyList<RefundAllowance> Allowances);
