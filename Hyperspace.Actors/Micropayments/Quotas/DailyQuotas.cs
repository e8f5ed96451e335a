using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>The daily quotas of a peer. Each process of the peer has one instance.</summary>
internal sealed class DailyQuotas(PeerOptions options, IPeerDirectory directory, IReadOnlyActorRegistry registry, TimeProvider time) : IDisposable
{
    private volatile int _journalFullDay = -1;

    /// <summary>The limit on everything that this peer pays. All currencies count at face value.</summary>
    public DailyQuota Spending { get; } = new(QuotaKind.Spending, options.DailyLimitMicro, registry, time);

    /// <summary>The credit that all strangers share.</summary>
    public DailyQuota StrangerCredit { get; } = new(QuotaKind.StrangerCredit, options.StrangerCreditMicro, registry, time);

    /// <summary>The free calls that all strangers share.</summary>
    public DailyQuota StrangerCalls { get; } = new(QuotaKind.StrangerCalls, options.StrangerCalls, registry, time);

    /// <summary>
    /// The limit that all strangers share on journal events that pay nothing. It scales with their credit allowance, which counts as at least 1 USDC.
    /// </summary>
    public DailyQuota StrangerJournal { get; } =
        new(QuotaKind.StrangerJournal, Math.Max(options.StrangerCreditMicro / Amount.Scale, 1) * ChannelLimits.StrangerJournalBytes, registry, time);

    /// <summary>The gas for relayed escrow transactions that all strangers share.</summary>
    public DailyQuota RelayGas { get; } = new(QuotaKind.RelayGas, ChannelLimits.RelayGasPerDay, registry, time);

    /// <summary>The buyers' allowances for refunds.</summary>
    public RefundAllowances Refunds { get; } = new(registry);

    private IEnumerable<DailyQuota> All => [Spending, StrangerCredit, StrangerCalls, StrangerJournal, RelayGas];

    /// <summary>Returns the quota of a kind.</summary>
    public DailyQuota Get(QuotaKind kind) => All.First(quota => quota.Kind == kind);

    /// <summary>Returns whether the quotas for strangers currently apply to a peer.</summary>
    public bool IsStranger(string peerId) => !directory.IsTrusted(peerId);

    /// <summary>Counts a free call if the caller is a stranger. Returns a refusal, or null if the tool may run.</summary>
    public ValueTask<Refusal?> AdmitFreeCallAsync(string caller) => IsStranger(caller) ? StrangerCalls.TakeAsync(1) : default;

    /// <summary>
    /// Returns a refunded amount to the strangers' credit, and counts its events as unpaid. Once those exceed their quota, the credit stays used, because
    /// failing calls could otherwise write without limit.
    /// </summary>
    public async Task RefundCreditAsync(ulong micro, ulong journalBytes)
    {
        var today = QuotaState.GetDay(time.GetUtcNow());
        if (_journalFullDay == today)
        {
            return;
        }

        StrangerCredit.Refund(micro);
        if (await StrangerJournal.TakeAsync(journalBytes).ConfigureAwait(false) is { Code: ErrorCodes.StrangerQuotaExceeded })
        {
            _journalFullDay = today;
        }
    }

    /// <summary>Returns the unused parts of all leases to the leader.</summary>
    public void ReturnLeases()
    {
        foreach (var quota in All)
        {
            quota.ReturnLease();
        }
    }

    public void Dispose()
    {
        Spending.Dispose();
        StrangerCredit.Dispose();
        StrangerCalls.Dispose();
        StrangerJournal.Dispose();
        RelayGas.Dispose();
    }
}
