using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>The operations on a daily quota that never wait.</summary>
internal interface IQuotaLease
{
    /// <summary>Takes units from this process's lease. If the result is false, call <see cref="DailyQuota.RefillAsync"/> and try again.</summary>
    bool TryTake(ulong units);

    /// <summary>Returns whether this process's lease covers the units, without taking them.</summary>
    bool Covers(ulong units);

    /// <summary>Returns units to the quota because their payment was refunded or never made.</summary>
    void Refund(ulong units);

    /// <summary>Counts units that were already paid and can no longer be refused.</summary>
    void Record(ulong units);
}

/// <summary>
/// One process's access to a daily quota. The process leases blocks from <see cref="QuotaActor"/> and takes units from them in memory, so most calls need
/// neither a write nor a message. The unused part of a lease is at most 1% of the limit, and is returned when the process is idle or stops. This type is
/// thread-safe.
/// </summary>
internal sealed class DailyQuota(QuotaKind kind, ulong limit, IReadOnlyActorRegistry registry, TimeProvider time) : IQuotaLease, IDisposable
{
    /// <summary>The time without use after which the unused part of a lease is returned.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(5);

    private const ulong BlocksPerLimit = 100;
    private static readonly TimeSpan LeaseTimeout = TimeSpan.FromSeconds(8);

    private readonly Lock _gate = new();
    private ulong _spare;
    private ulong _taken;
    private bool _isActive;

    // The day by this process's clock and by the leader's, which can differ around midnight.
    private int _localDay;
    private int _leaseDay;

    private Task<Refusal?>? _leasing;
    private ITimer? _idleTimer;

    /// <summary>The kind of quota.</summary>
    public QuotaKind Kind => kind;

    /// <summary>The limit per day for the whole peer.</summary>
    public ulong Limit => limit;

    public bool TryTake(ulong units)
    {
        lock (_gate)
        {
            if (RefreshSpare() < units)
            {
                return false;
            }

            _spare -= units;
            _taken += units;
            _isActive = true;
            return true;
        }
    }

    public bool Covers(ulong units)
    {
        lock (_gate)
        {
            return RefreshSpare() >= units;
        }
    }

    /// <summary>Takes units, and extends the lease first if necessary. Returns null on success, or a refusal if nothing was taken.</summary>
    public async ValueTask<Refusal?> TakeAsync(ulong units)
    {
        while (!TryTake(units))
        {
            if (await RefillAsync(units).ConfigureAwait(false) is { } refusal)
            {
                return refusal;
            }
        }

        return null;
    }

    /// <summary>
    /// Extends the lease to cover the given units. Returns a refusal if the quota is insufficient. If the result is null, try to take the units again. A
    /// concurrent caller may have taken them first.
    /// </summary>
    public async Task<Refusal?> RefillAsync(ulong units)
    {
        Task<Refusal?> leasing;
        bool isOwn;
        lock (_gate)
        {
            var spare = RefreshSpare();
            if (spare >= units)
            {
                return null;
            }

            isOwn = _leasing is not { IsCompleted: false };
            if (isOwn)
            {
                // Blocks grow with use and hold whole payments, so a crash wastes little, and nothing if payments are large.
                var extra = Math.Min(_taken, limit / BlocksPerLimit) / units * units;
                var lease = new QuotaCommands.Lease(kind, units - spare, units - spare + extra);
                var day = _localDay;
                _leasing = Task.Run(() => LeaseAsync(lease, units, day));
            }

            leasing = _leasing!;
        }

        // Another caller's request may have been too large, but a journal failure or timeout applies to every caller.
        var refusal = await leasing.ConfigureAwait(false);
        return isOwn || refusal is { Code: ErrorCodes.JournalFailed or ErrorCodes.Timeout } ? refusal : null;
    }

    public void Refund(ulong units)
    {
        lock (_gate)
        {
            // A small refund extends the lease, which saves a write. The leader credits any other refund, and never goes below zero.
            var spare = RefreshSpare();
            var local = _idleTimer is not null && units <= _taken && spare + units <= limit / BlocksPerLimit ? units : 0;
            _spare = spare + local;
            _taken -= Math.Min(units, _taken);
            Adjust(-(long)(units - local), day: null);
        }
    }

    public void Record(ulong units) => Adjust((long)units, day: null);

    /// <summary>Returns the unused part of the lease to the leader.</summary>
    public void ReturnLease()
    {
        lock (_gate)
        {
            Adjust(-(long)RefreshSpare(), _leaseDay);
            _spare = 0;
        }
    }

    /// <summary>
    /// Returns the quota's usage, given the total of all leases. Another process's unused lease counts as used until that process returns it.
    /// </summary>
    public QuotaView ToView(ulong leasedUnits)
    {
        lock (_gate)
        {
            return new QuotaView(leasedUnits - Math.Min(RefreshSpare(), leasedUnits), limit);
        }
    }

    public void Dispose() => _idleTimer?.Dispose();

    private async Task<Refusal?> LeaseAsync(QuotaCommands.Lease command, ulong units, int localDay)
    {
        var reply = await registry
            .Get<ActorKeys.Quotas>()
            .AskEntityAsync<QuotaLease>(command, LeaseTimeout, static (_, _) =>
                new Refusal(ErrorCodes.Timeout, "The daily quota could not be checked in time. Nothing was paid. Try again.")
            )
            .ConfigureAwait(false);
        if (reply.Value is not { } lease)
        {
            return reply.Refusal;
        }

        lock (_gate)
        {
            var spare = RefreshSpare();
            if (localDay != _localDay)
            {
                Adjust(-(long)lease.Units, lease.Day);
                return null;
            }

            if (lease.Units == 0)
            {
                // A refund or a returned lease may have changed the missing amount since the request.
                return spare + command.MinUnits == units ? CreateRefusal(units, ToView(lease.UsedUnits).Used, QuotaState.GetEnd(lease.Day)) : null;
            }

            _spare = spare + lease.Units;
            _leaseDay = lease.Day;
            _isActive = true;
            _idleTimer ??= time.CreateTimer(_ => ReturnLeaseIfIdle(), null, IdleTimeout, IdleTimeout);
            return null;
        }
    }

    private void ReturnLeaseIfIdle()
    {
        lock (_gate)
        {
            if (!_isActive)
            {
                ReturnLease();
                _idleTimer?.Dispose();
                _idleTimer = null;
            }

            _isActive = false;
        }
    }

    /// <summary>Discards the lease if its day has ended, and returns the unused units.</summary>
    private ulong RefreshSpare()
    {
        var today = QuotaState.GetDay(time.GetUtcNow());
        if (today != _localDay)
        {
            _localDay = today;
            _spare = 0;
            _taken = 0;
        }

        return _spare;
    }

    private void Adjust(long units, int? day)
    {
        if (units != 0)
        {
            registry.Get<ActorKeys.Quotas>().Tell(new QuotaCommands.Adjust(kind, units, day), ActorRefs.NoSender);
        }
    }

    private Refusal CreateRefusal(ulong units, ulong used, DateTimeOffset resetsAt)
    {
        var resets = FormattableString.Invariant($"resets at {resetsAt:yyyy-MM-dd HH:mm} UTC");
        return kind switch
        {
            QuotaKind.Spending => new Refusal(
                ErrorCodes.DailyLimitExceeded,
                $"A payment of {Amount.MicroUsdc(units)} would exceed this peer's daily spending limit of {Amount.MicroUsdc(limit)}: "
                    + $"{Amount.MicroUsdc(used)} was spent today. The payment was not made. The limit {resets}. "
                    + "Only the peer's owner can raise it, by restarting the peer with --daily-limit."
            ),
            QuotaKind.StrangerCredit => new Refusal(
                ErrorCodes.StrangerQuotaExceeded,
                $"The provider gives all strangers together {Amount.MicroUsdc(limit)} of credit a day (--stranger-credit), and the remainder does not cover "
                    + $"{Amount.MicroUsdc(units)}. This amount was not charged. The allowance {resets}. "
                    + "Run 'hyperspace ledger settle' to pay this peer's debt, or 'hyperspace wallet fund' to pay from a deposit, or use another provider."
            ),
            QuotaKind.StrangerJournal => new Refusal(
                ErrorCodes.StrangerQuotaExceeded,
                $"The provider has reached its daily limit of {limit} bytes for strangers' requests that pay nothing, such as opening a channel. "
                    + "This request was not charged. "
                    + $"The quota {resets}. Run 'hyperspace wallet fund' to pay from a deposit, ask the provider to trust this peer, or use another provider."
            ),
            QuotaKind.RelayGas => new Refusal(
                ErrorCodes.StrangerQuotaExceeded,
                $"This peer pays {limit} gas a day for all strangers together, and too little is left. No transaction was sent. The quota {resets}."
            ),
            _ => new Refusal(
                ErrorCodes.StrangerQuotaExceeded,
                $"The provider serves all strangers together {limit} free calls a day (--stranger-calls), and none are left. The tool did not run. "
                    + $"The quota {resets}. Ask the provider to trust this peer, or use another provider."
            ),
        };
    }
}
