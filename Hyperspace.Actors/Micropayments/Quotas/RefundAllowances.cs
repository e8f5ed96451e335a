using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>Counts claims of lost results against the allowances that <see cref="QuotaActor"/> stores. This type is thread-safe.</summary>
internal sealed class RefundAllowances(IReadOnlyActorRegistry registry)
{
    private static readonly TimeSpan ClaimTimeout = TimeSpan.FromSeconds(8);
    private static readonly Refusal TimedOut = new(ErrorCodes.Timeout, "The refund allowance could not be checked in time. Try again.");

    /// <summary>Counts a payer's claim that a result was lost in transit. Returns a refusal, or null.</summary>
    public async Task<Refusal?> AdmitClaimAsync(string payer, string claimId, ulong micro)
    {
        var weight = Math.Clamp((double)micro / ChannelLimits.FullClaimMicro, ChannelLimits.MinRefundWeight, 1);
        if (!registry.TryGet<ActorKeys.Quotas>(out var quotas))
        {
            return TimedOut;
        }

        var spend = new SpendAllowance(payer, weight, claimId);
        return (await quotas.AskEntityAsync<AllowanceStored>(spend, ClaimTimeout, static (_, _) => TimedOut).ConfigureAwait(false)).Refusal;
    }
}
