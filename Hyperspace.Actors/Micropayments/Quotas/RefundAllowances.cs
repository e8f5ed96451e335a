using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>
/// One process's access to the refund allowances that <see cref="QuotaActor"/> stores. The process reads an allowance once, and again after a refund in any
/// process, so successful calls need no write. While the store does not respond, the process's copy keeps counting. This type is thread-safe.
/// </summary>
internal sealed class RefundAllowances(IReadOnlyActorRegistry registry, TimeProvider time)
{
    private static readonly TimeSpan SyncTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ClaimTimeout = TimeSpan.FromSeconds(8);
    private static readonly Refusal TimedOut = new(ErrorCodes.Timeout, "The refund allowance could not be checked in time. Try again.");
    private readonly Lock _gate = new();
    private readonly OrderedDictionary<string, Copy> _copies = [];

    /// <summary>The counts of the cluster's refunds, or null without a cluster.</summary>
    public SharedSales? Cluster { get; set; }

    /// <summary>Returns the key of the allowance for a payer's failed calls to a tool.</summary>
    public static string GetKey(PayerId payer, string tool) => $"{payer.Value} {tool}";

    /// <summary>Returns whether an allowance has room for a failed call.</summary>
    /// <param name="key">The allowance's key.</param>
    /// <param name="micro">The call's price, which earlier purchases can cover.</param>
    /// <param name="weight">The number of <see cref="ChannelLimits.RefundsPerWindow"/> that its refund uses otherwise.</param>
    public async ValueTask<bool> CoversAsync(string key, ulong micro, double weight)
    {
        var copy = GetCopy(key);
        if (copy.RefundsAtLoad != (Cluster?.CountRefunds(key) ?? 0))
        {
            await SyncAsync(copy, weight: 0).ConfigureAwait(false);
        }

        lock (_gate)
        {
            return copy.EarnedMicro >= micro || copy.Allowance.Covers(weight, time.GetUtcNow());
        }
    }

    /// <summary>Counts the refund of a failed call.</summary>
    public Task SpendAsync(string key, ulong micro, double weight)
    {
        var copy = GetCopy(key);
        lock (_gate)
        {
            if (copy.EarnedMicro >= micro)
            {
                copy.EarnedMicro -= micro;
                return Task.CompletedTask;
            }

            copy.Allowance = copy.Allowance.Spend(weight, time.GetUtcNow());
        }

        return SyncAsync(copy, weight);
    }

    /// <summary>Counts the refund of a result that was never sent as a small failure, and takes back what its call earned.</summary>
    public Task SpendUnsentAsync(string key, ulong micro)
    {
        var copy = GetCopy(key);
        lock (_gate)
        {
            copy.EarnedMicro -= Math.Min(copy.EarnedMicro, micro);
        }

        return SpendAsync(key, micro, ChannelLimits.MinRefundWeight);
    }

    /// <summary>Adds the price of a successful call to an allowance, until this process stops.</summary>
    public void Earn(string key, ulong micro)
    {
        lock (_gate)
        {
            GetCopy(key).EarnedMicro += micro;
        }
    }

    /// <summary>Counts a payer's claim that a result was lost in transit. Returns a refusal, or null.</summary>
    public async Task<Refusal?> AdmitClaimAsync(string payer, string claimId, ulong micro)
    {
        var weight = Math.Clamp((double)micro / ChannelLimits.FullClaimMicro, ChannelLimits.MinRefundWeight, 1);
        return (await AskAsync(new(payer, weight, claimId), ClaimTimeout).ConfigureAwait(false)).Refusal;
    }

    private async Task SyncAsync(Copy copy, double weight)
    {
        var refunds = Cluster?.CountRefunds(copy.Allowance.Key) ?? 0;
        var stored = (await AskAsync(new(copy.Allowance.Key, weight), SyncTimeout).ConfigureAwait(false)).Value;
        if (weight > 0)
        {
            Cluster?.AddRefund(copy.Allowance.Key);
        }

        lock (_gate)
        {
            // A stalled store must not delay every call, so a loaded copy waits for the next refund.
            copy.RefundsAtLoad = stored is null && copy.RefundsAtLoad < 0 ? copy.RefundsAtLoad : refunds;
            if (stored?.FullAt > copy.Allowance.FullAt)
            {
                copy.Allowance = copy.Allowance with { FullAt = stored.FullAt };
            }
        }
    }

    private Task<Reply<AllowanceStored>> AskAsync(SpendAllowance spend, TimeSpan timeout) =>
        registry.TryGet<ActorKeys.Quotas>(out var quotas)
            ? quotas.AskEntityAsync<AllowanceStored>(spend, timeout, static (_, _) => TimedOut)
            : Task.FromResult<Reply<AllowanceStored>>(TimedOut);

    private Copy GetCopy(string key)
    {
        lock (_gate)
        {
            if (_copies.TryGetValue(key, out var known))
            {
                return known;
            }

            if (_copies.Count == ChannelLimits.MaxRefundAllowances)
            {
                _copies.RemoveAt(0);
            }

            return _copies[key] = new() { Allowance = new(key) };
        }
    }

    private sealed class Copy
    {
        public required RefundAllowance Allowance { get; set; }

        /// <summary>The cluster's count of refunds when the allowance was last read, or -1 before that.</summary>
        public long RefundsAtLoad { get; set; } = -1;

        public ulong EarnedMicro { get; set; }
    }
}
