using Akka.Actor;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>
/// Limits the journal space that strangers can use. Above the quota, their evidence is applied in memory and is persisted only with the next snapshot. A
/// crash can lose that evidence.
/// </summary>
internal sealed partial class ReputationActor
{
    private static readonly TimeSpan DeferredSnapshotDelay = TimeSpan.FromHours(1);
    private readonly List<IActorRef> _snapshotWaiters = [];
    private int _pendingSnapshots;
    private int _strangerEntries;
    private int _strangerWrites;
    private bool _hasDeferredEvidence;

    protected override void OnSnapshotFinished()
    {
        if (--_pendingSnapshots == 0)
        {
            _snapshotWaiters.ForEach(waiter => waiter.Tell(Akka.Done.Instance));
            _snapshotWaiters.Clear();
        }
    }

    private void PersistWithinQuota(IReadOnlyList<ReputationEvent> events, Action onApplied)
    {
        var entries = events.Sum(CountStrangerEntries);
        if (entries > 0 && _strangerWrites < ReputationLimits.MaxStrangerWrites && _strangerEntries + entries <= ReputationLimits.MaxStoredStrangerEntries)
        {
            _strangerEntries += entries;
            _strangerWrites++;
        }
        else if (entries > 0)
        {
            var isDeferred = events.ToLookup(e => CountStrangerEntries(e) > 0);
            _state = isDeferred[true].Aggregate(_state, (state, e) => state.Apply(e));
            events = [.. isDeferred[false]];
            if (!_hasDeferredEvidence)
            {
                _hasDeferredEvidence = true;
                Timers.StartSingleTimer(nameof(SnapshotDue), new SnapshotDue(), DeferredSnapshotDelay);
            }
        }

        if (events.Count == 0)
        {
            onApplied();
        }
        else
        {
            PersistAllFor(Sender, events, Apply, onApplied);
        }
    }

    private int CountStrangerEntries(ReputationEvent e) =>
        e switch
        {
            ReplaysUpdated update => update.Replays.Count(replay => _state.IsStranger(replay.PeerId)),
            RatingAccepted rating when _state.IsStranger(rating.Rater) => 1,
            _ => 0,
        };

    private void SaveDeferredEvidence(IActorRef replyTo)
    {
        if (!_hasDeferredEvidence)
        {
            ReplyAfterSnapshots(replyTo);
            return;
        }

        // The empty event gives the snapshot a sequence number of its own.
        PersistFor(replyTo, new ReplaysUpdated("", [], _time.GetUtcNow()), _ =>
        {
            SaveSnapshot(BeginSnapshot());
            ReplyAfterSnapshots(replyTo);
        });
    }

    // The peer stops after the reply, which would abandon a snapshot that is still being written.
    private void ReplyAfterSnapshots(IActorRef replyTo)
    {
        if (_pendingSnapshots > 0)
        {
            _snapshotWaiters.Add(replyTo);
        }
        else
        {
            replyTo.Tell(Akka.Done.Instance);
        }
    }

    /// <summary>Resets the quota and counts a snapshot as pending. The caller must save the returned snapshot.</summary>
    private ReputationSnapshot BeginSnapshot()
    {
        _strangerEntries = 0;
        _strangerWrites = 0;
        _hasDeferredEvidence = false;
        _pendingSnapshots++;
        return ReputationSnapshot.FromState(_state.WithoutRecords(_ => true), _time.GetUtcNow());
    }

    private sealed record SnapshotDue;
}
