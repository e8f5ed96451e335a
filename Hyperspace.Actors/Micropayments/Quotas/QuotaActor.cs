using Akka.Actor;
using Akka.Persistence;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>
/// Leases parts of the daily quotas to the processes of a peer. The actor runs in the leader. A lease is persisted before it is used, so a crash can waste
/// part of a quota but cannot cause it to be exceeded.
/// </summary>
internal sealed class QuotaActor : JournaledActor
{
    /// <summary>The actor's entity ID and persistence ID.</summary>
    public const string EntityId = "daily-quotas";

    private const int SnapshotEvery = 100;

    private QuotaState _state = new(0);

    public QuotaActor(DailyQuotas quotas, TimeProvider time)
        : base(EntityId, Journals.Default)
    {
        Recover<SnapshotOffer>(offer => _state = (QuotaState)offer.Snapshot);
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
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "The daily quota could not be persisted, and nothing was paid. Check that the disk has free space or that the database is running, then retry."
        );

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
            SaveSnapshotEvery(SnapshotEvery, () => _state);
        });
    }
}
