using Akka.Actor;
using Akka.Persistence;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>
/// Leases parts of the daily quotas to the processes of a peer. The actor runs in the leader. A lease is persisted before it is used, so a crash can waste
/// part of a quota but cannot cause it to be exceeded. The actor also stores the buyers' refund allowances.
/// </summary>
internal sealed class QuotaActor : JournaledActor
{
    /// <summary>The actor's entity ID and persistence ID.</summary>
    public const string EntityId = "daily-quotas";

    private const int SnapshotEvery = 100;
    private const int MaxAdmittedClaims = 4096;

    private readonly TimeProvider _time;
    private readonly Dictionary<string, RefundAllowance> _allowances = [];

    // A refund that could not be written is claimed again, and must count only once.
    private readonly HashSet<SpendAllowance> _admittedClaims = [];
    private QuotaState _state = new(0);

    public QuotaActor(DailyQuotas quotas, TimeProvider time)
        : base(EntityId, Journals.Default)
    {
        _time = time;
        Recover<SnapshotOffer>(offer =>
        {
            var snapshot = offer.Snapshot as QuotaSnapshot ?? new((QuotaState)offer.Snapshot, []);
            _state = snapshot.Totals;
            snapshot.Allowances.ToList().ForEach(Store);
        });
        Recover<RefundAllowance>(Store);
        Recover<QuotaState>(state => _state = state);

        Command<QuotaCommands.Lease>(command =>
        {
            var (state, lease) = _state.At(time.GetUtcNow()).Decide(command, quotas.Get(command.Kind).Limit);
            Commit(state, () => Sender.Tell(lease));
        });
        Command<QuotaCommands.Adjust>(adjust => Commit(_state.At(time.GetUtcNow()).Decide(adjust), () => { }));
        Command<QuotaCommands.Get>(_ =>
        {
            var today = _state.At(time.GetUtcNow());
            Sender.Tell(new QuotaUsage(View(quotas.Spending), View(quotas.StrangerCredit), View(quotas.StrangerCalls), QuotaState.GetEnd(today.Day)));

            QuotaView View(DailyQuota quota) => quota.ToView(today.GetUsed(quota.Kind));
        });
        Command<SpendAllowance>(Spend);
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "The daily quota could not be persisted, and nothing was paid. Check that the disk has free space or that the database is running, then retry."
        );

    private void Spend(SpendAllowance spend)
    {
        var now = _time.GetUtcNow();
        var allowance = _allowances.GetValueOrDefault(spend.Key) ?? new(spend.Key);
        if (_admittedClaims.Contains(spend))
        {
            Sender.Tell(new AllowanceStored(allowance.FullAt));
        }
        else if (!allowance.Covers(spend.Weight, now))
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, "Too many results were claimed as lost."));
        }
        else
        {
            Persist(allowance.Spend(spend.Weight, now), written =>
            {
                Store(written);
                RememberClaim(spend);
                Sender.Tell(new AllowanceStored(written.FullAt));
                SaveSnapshotEvery(SnapshotEvery, CreateSnapshot);
            });
        }
    }

    private void RememberClaim(SpendAllowance spend)
    {
        if (_admittedClaims.Count == MaxAdmittedClaims)
        {
            _admittedClaims.Clear();
        }

        _admittedClaims.Add(spend);
    }

    private void Store(RefundAllowance allowance)
    {
        if (_allowances.Count == ChannelLimits.MaxRefundAllowances && !_allowances.ContainsKey(allowance.Key))
        {
            _allowances.Remove(_allowances.Values.MinBy(other => other.FullAt)!.Key);
        }

        _allowances[allowance.Key] = allowance;
    }

    private QuotaSnapshot CreateSnapshot() => new(_state, [.. _allowances.Values.Where(allowance => allowance.FullAt > _time.GetUtcNow())]);

    private void Commit(QuotaState state, Action then)
    {
        if (state == _state)
        {
            then();
            return;
        }

        Persist(state, written =>
        {
            _state = written;
            then();
            SaveSnapshotEvery(SnapshotEvery, CreateSnapshot);
        });
    }
}
