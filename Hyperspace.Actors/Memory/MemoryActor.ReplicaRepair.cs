using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>Maintains this peer's ring: repairs the replicas, and publishes the ring record and the term lists. A peer without notes sends nothing.</summary>
internal sealed partial class MemoryActor
{
    // The number of repair intervals for which changes of public notes are batched.
    private const int PublishIntervals = 6;

    private readonly ReplicaRepairScheduler _repairs;
    private readonly ReplicaRepair _repair;
    private readonly RingPublisher _publisher;
    private IDisposable? _observation;
    private ReplicaPlacement? _placement;
    private PlacementRing? _repairedRing;
    private bool _isMaintenanceIdle;
    private bool _hasUnpublishedChanges;
    private DateTimeOffset _nextPublication;
    private DateTimeOffset _nextPurge;

    private void StartMaintenance()
    {
        _observation = _services.Network.Observe(new NeighborObserver(_self));
        _services.Directory.Changed += OnTrustChanged;
        ScheduleMaintenance(isIdle: false);
    }

    private void OnTrustChanged() => _self.Tell(new TrustChanged(), ActorRefs.NoSender);

    private void ResumeMaintenance()
    {
        if (_isMaintenanceIdle)
        {
            ScheduleMaintenance(isIdle: false);
        }
    }

    private void RegisterRepairHandlers()
    {
        Receive<Replicated>(replicated =>
        {
            if (!replicated.IsComplete)
            {
                _repairs.Request();
            }
        });
        Receive<TrustChanged>(_ => ResumeMaintenance());
        Receive<NeighborChanged>(neighbor =>
        {
            ResumeMaintenance();

            // A replica that reconnects may have missed or lost records.
            var placement = _services.Ring.Refresh();
            if (neighbor.IsNewConnection && placement.Ring.Members.Concat(placement.Trusted.Members).Contains(neighbor.Peer))
            {
                _repairs.Request();
                CatchUpAsync([neighbor.Peer]).LogFailure(_log, "fetch missed notes");
            }
        });
        Receive<MaintenanceDue>(_ =>
        {
            ScheduleMaintenance(isIdle: !_notes.HasPlacedRecords && !_hasUnpublishedChanges);
            var now = _services.Time.GetUtcNow();
            if (now.HasReached(_nextPurge, _services.Options.CheckInterval))
            {
                PurgeAsync(now)
                    .PipeTo(
                        Self,
                        success: reply => reply.IsRefused ? new MaintenanceFailed(new IOException(reply.Refusal.Message)) : Akka.Done.Instance,
                        failure: e => new MaintenanceFailed(e)
                    );
            }

            Repair(now);
            Publish(now);
        });
        Receive<RepairCompleted>(completed =>
        {
            _repairs.End(completed.IsComplete, _services.Time.GetUtcNow());
            _placement = completed.Placement;
            _repairedRing = completed.Placement.Ring;
            _hasUnpublishedChanges = true;
        });
        Receive<MaintenanceFailed>(failed => _log.Warning(failed.Cause, "Failed to maintain the replicas of this peer's notes; retrying later"));
        Receive<RepairFailed>(failed =>
        {
            _repairs.End(isComplete: false, _services.Time.GetUtcNow());
            Self.Tell(new MaintenanceFailed(failed.Cause));
        });
        Receive<Akka.Done>(_ => { });
    }

    /// <summary>Erases the notes that have expired, or that were forgotten on a linked device, after a backup or just before a crash.</summary>
    private Task<Reply<Publication>> PurgeAsync(DateTimeOffset now)
    {
        _nextPurge = now + _services.Options.CheckInterval;
        return WriteAsync([], _notes.GetObsolete(now));
    }

    private void Repair(DateTimeOffset now)
    {
        var placement = _services.Ring.Refresh();
        if (placement != _placement)
        {
            _repairs.Request(resetBackoff: placement.Trusted != _placement?.Trusted);
            _placement = placement;
            CatchUpAsync(placement.Trusted.Members).LogFailure(_log, "fetch missed notes");
        }

        if (_notes.HasPlacedRecords && _repairs.TryBegin(now))
        {
            var records = _notes.GetPlacedRecords(now);
            var token = _stopping.Token;
            Task.Run(() => RepairAsync(records, token), token).PipeTo(_self, failure: e => new RepairFailed(e));
        }
    }

    private async Task<RepairCompleted> RepairAsync(IReadOnlyDictionary<int, IReadOnlyList<RecordInfo>> records, CancellationToken cancellationToken)
    {
        // Repeated failures must not repeat the lookup, but each periodic check needs a new one.
        await _services.Ring.LookUpAsync(_services.Options.CheckInterval / 2, cancellationToken).ConfigureAwait(false);
        var placement = _services.Ring.Placement;
        var isComplete = true;

        // Before any note is sent, so that a note that was forgotten after a backup does not reach new replicas.
        await CatchUpAsync(GetPossibleReplicas(placement)).ConfigureAwait(false);
        foreach (var (vnode, all) in records)
        {
            var held = _services.LocalReplicas.Find(vnode);
            var routes = all.Select(record => record.Route).Distinct().Where(route => BelongsInLocalReplica(vnode, route)).ToList();
            List<string> missing = [.. all.Where(record => routes.Contains(record.Route) && held?.Contains(record.Id) != true).Select(record => record.Id)];
            if (missing.Count > 0)
            {
                isComplete &= await StoreInLocalReplicaAsync(vnode, _services.Find(missing)).ConfigureAwait(false);
            }
        }

        isComplete &= await _repair
            .RunAsync(
                _services.LocalPeerId,
                records,
                GetPossibleReplicas(placement),
                (vnode, route) => _replicator.GetTargets(placement, vnode, route),
                cancellationToken
            )
            .ConfigureAwait(false);
        return new RepairCompleted(placement, isComplete);
    }

    /// <summary>
    /// Returns the peers that should store this peer's records. Also includes the neighbors, which may still store records from an earlier ring.
    /// </summary>
    private IEnumerable<PeerId> GetPossibleReplicas(ReplicaPlacement placement) =>
        placement.Ring.Members.Concat(placement.Trusted.Members).Concat(_services.Ring.GetNeighbors());

    // Readers are pointed only to a ring that has received the notes.
    private void Publish(DateTimeOffset now)
    {
        var interval = PublishIntervals * _services.Options.RepairInterval;
        if (!_hasUnpublishedChanges || !now.HasReached(_nextPublication, interval) || _repairedRing is not { } ring)
        {
            return;
        }

        _hasUnpublishedChanges = false;
        _nextPublication = now + interval;
        var ids = _notes
            .GetNewest(NoteFilter.All, now)
            .Where(note => note.Route == RecordRoute.Ring)
            .Take(MemoryLimits.MaxIndexedNotes)
            .Select(note => note.Id)
            .ToList();
        Task.Run(() =>
            {
                var notes = _services.Find(ids).OfType<ItemRecord>();
                _publisher.Publish(ring, [.. notes.Select(note => note.Item.Open.Text)], now);
                return Akka.Done.Instance;
            })
            .PipeTo(_self, failure: e => new MaintenanceFailed(e));
    }

    private void ScheduleMaintenance(bool isIdle)
    {
        _isMaintenanceIdle = isIdle;
        var delay = isIdle ? _services.Options.CheckInterval : _services.Options.RepairInterval * (0.5 + _services.Random.NextDouble());
        Timers.StartSingleTimer(nameof(MaintenanceDue), new MaintenanceDue(), delay);
    }

    private sealed record Replicated(bool IsComplete);

    private sealed record NeighborChanged(PeerId Peer, bool IsNewConnection);

    private sealed record RepairCompleted(ReplicaPlacement Placement, bool IsComplete);

    private sealed record RepairFailed(Exception Cause);

    private sealed record MaintenanceFailed(Exception Cause);

    private sealed record MaintenanceDue;

    private sealed record TrustChanged;

    private sealed class NeighborObserver(IActorRef actor) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => actor.Tell(new NeighborChanged(peer.Peer, IsNewConnection: true));

        public void PeerUpdated(PeerRecord peer) => actor.Tell(new NeighborChanged(peer.Peer, IsNewConnection: false));

        public void PeerDisconnected(PeerId peer) { }
    }
}
