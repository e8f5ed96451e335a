using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Replication;

/// <summary>
/// Keeps one set of signed records in sync with other peers. A record that arrives by gossip is first passed to a consumer actor, and is stored only after the
/// consumer has processed it. The set is also synced with each newly connected neighbor, and periodically with a random neighbor.
/// </summary>
internal sealed class AntiEntropyActor : HandlerActor, IWithTimers
{
    // The next sync fetches any records beyond this limit.
    private const int MaxPendingRecords = 4096;
    private const int MinRejectedIds = 16_384;
    private const int MaxBatchSize = 256;
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ExpiryInterval = TimeSpan.FromHours(1);

    private readonly ReplicatedSet _set;
    private readonly ReplicationServices _services;
    private readonly RecordStore _store;
    private readonly SyncSchedule _schedule = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly Queue<(SignedEnvelope Envelope, GossipReceived Message)> _gossipQueue = new();
    private readonly AuthorRateLimiter _trustedRateLimiter;
    private readonly AuthorRateLimiter _untrustedRateLimiter;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly Action _onDirectoryChanged;
    private RecentIdSet _rejected = RecentIdSet.Empty(MinRejectedIds);
    private IDisposable? _peerSubscription;
    private bool _isMerging;

    public AntiEntropyActor(ReplicatedSet set, ReplicationServices services)
    {
        (_set, _services) = (set, services);
        _store = RecordStore.Open(services.DataDirectory, set.Name, services.Directory, set.MaxStrangerBytes);
        var self = Self;
        _onDirectoryChanged = () => self.Tell(new DirectoryChanged());
        _trustedRateLimiter = set.RateLimit.CreateTrustedLimiter();
        _untrustedRateLimiter = set.RateLimit.CreateUntrustedLimiter();
        Receive<GossipReceived>(OnGossip);
        Receive<GossipMerged>(OnGossipMerged);
        Receive<SetSyncRequest>(request => Sender.Tell(SetReconciliation.CreateReply(request, _store.GetIds(), _store.Find)));
        Receive<NeighborConnected>(connected => SyncWith(connected.Peer));
        Receive<SyncDue>(_ => SyncWithRandomNeighbor());
        Receive<GetIds>(_ => Sender.Tell(_store.GetIds().Union(_rejected.All)));
        Receive<SyncBatchMerged>(merged =>
        {
            merged.Records.ToList().ForEach(StoreRecord);
            Reject(merged.InvalidIds);
            Sender.Tell(Akka.Done.Instance);
        });
        Receive<SyncCompleted>(OnSyncCompleted);
        Receive<Expire>(_ => _store.Expire(services.Time.GetUtcNow() - set.MaxAge));
        Receive<DirectoryChanged>(_ =>
        {
            // Records that were evicted from the strangers' quota may fit now.
            _rejected = RecentIdSet.Empty(MinRejectedIds);
            _store.ApplyDirectory();
        });
        Receive<GossipSubscribed>(_ => { });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        _services.Gossip.Tell(new GossipCommands.Subscribe(_set.Topic, IncludeLocal: true));
        _services.Directory.Changed += _onDirectoryChanged;
        _peerSubscription = _services.Network.Observe(new PeerObserver(Self));
        foreach (var peer in _services.Network.ConnectedPeers)
        {
            SyncWith(peer);
        }

        Timers.StartPeriodicTimer(nameof(Expire), Expire.Instance, TimeSpan.Zero, ExpiryInterval);
        ScheduleSync();
    }

    protected override void PostStop()
    {
        _services.Directory.Changed -= _onDirectoryChanged;
        _peerSubscription?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
        _store.Dispose();
    }

    private void OnGossip(GossipReceived message)
    {
        var now = _services.Time.GetUtcNow();
        var envelope = (message.Record as ISignedRecord)?.Envelope ?? SignedEnvelope.OpenAsSigned(message.Data, out _);
        if (envelope is null || !_set.IsAcceptable(envelope, now))
        {
            return;
        }

        if (message.From.Length == 0)
        {
            // The local consumer published this record, so it is already merged.
            StoreRecord(envelope);
            return;
        }

        // A later sync fetches any record that is dropped here.
        var author = envelope.Author.ToString();
        if (
            _gossipQueue.Count < MaxPendingRecords
            && (_services.Directory.IsTrusted(author) ? _trustedRateLimiter : _untrustedRateLimiter).TryAcquire(author, now)
        )
        {
            _gossipQueue.Enqueue((envelope, message));
            MergeNext();
        }
    }

    private void MergeNext()
    {
        if (_isMerging || _gossipQueue.Count == 0)
        {
            return;
        }

        _isMerging = true;
        var batch = new List<(SignedEnvelope Envelope, GossipReceived Message)>();
        while (batch.Count < MaxBatchSize && _gossipQueue.TryDequeue(out var next))
        {
            batch.Add(next);
        }

        var records = batch.ConvertAll(next => next.Envelope);
        _set.Consumer.Ask<object>(new GossipBatch(batch.ConvertAll(next => next.Message)), AskTimeout, _stopping.Token)
            .PipeTo(
                Self,
                success: reply => new GossipMerged(records, reply is Akka.Done ? null : (reply as Refusal)?.Message ?? "unexpected reply"),
                failure: e => new GossipMerged(records, e.Message)
            );
    }

    private void OnGossipMerged(GossipMerged merged)
    {
        _isMerging = false;
        if (merged.Failure is null)
        {
            merged.Records.ForEach(StoreRecord);
        }
        else
        {
            _log.Info(
                "Failed to merge {0} received records into the set {1}; they will be requested again: {2}",
                merged.Records.Count,
                _set.Name,
                merged.Failure
            );
        }

        MergeNext();
    }

    private void StoreRecord(SignedEnvelope envelope) => Reject(_store.Put(envelope));

    private void Reject(IReadOnlyList<string> ids)
    {
        if (ids.Count > 0)
        {
            _rejected = _rejected.Add(IdSet.Create(ids.Select(Convert.FromHexString)));
        }
    }

    private void SyncWith(PeerId peer)
    {
        _schedule.Add(peer);
        StartNextSync();
    }

    private void SyncWithRandomNeighbor()
    {
        if (_services.Network.ConnectedPeers.ToArray() is { Length: > 0 } peers)
        {
            SyncWith(peers[_services.Random.Next(peers.Length)]);
        }

        ScheduleSync();
    }

    private void ScheduleSync() => Timers.StartSingleTimer(nameof(SyncDue), SyncDue.Instance, _services.SyncInterval * (0.5 + _services.Random.NextDouble()));

    private void StartNextSync()
    {
        if (_schedule.Begin() is { } peer)
        {
            SyncAsync(peer, Self, _stopping.Token)
                .PipeTo(Self, success: failure => new SyncCompleted(peer, failure), failure: e => new SyncCompleted(peer, e.Message));
        }
    }

    // Runs outside the actor's message loop, so that the actor stays responsive during slow signature verification.
    private async Task<string?> SyncAsync(PeerId peer, IActorRef self, CancellationToken cancellationToken)
    {
        var localIds = await self.Ask<IdSet>(GetIds.Instance, AskTimeout, cancellationToken).ConfigureAwait(false);
        return await _services
            .Sync.PullAsync(
                peer,
                new SetReconciliation(_set.Name, localIds, MaxPendingRecords),
                async (envelopes, wasRequested) =>
                {
                    var now = _services.Time.GetUtcNow();
                    var wanted = envelopes
                        .Select(bytes => SignedEnvelope.OpenAsSigned(bytes, out _))
                        .OfType<SignedEnvelope>()
                        .Where(e => wasRequested(e.Id))
                        .ToLookup(e => _set.IsAcceptable(e, now));
                    var records = wanted[true].OrderBy(e => e.Time.WallMs).ToList();

                    // Store records only after they are merged, because a stored record is never requested again.
                    var missed = new GossipBatch([.. records.Select(e => new GossipReceived(_set.Topic, e.Author.ToString(), e.Bytes.ToArray()))]);
                    return (records.Count == 0 || await _set.Consumer.Ask<object>(missed, AskTimeout, cancellationToken).ConfigureAwait(false) is Akka.Done)
                        && await self.Ask<object>(new SyncBatchMerged(records, [.. wanted[false].Select(e => e.Id)]), AskTimeout, cancellationToken)
                            .ConfigureAwait(false) is Akka.Done;
                },
                cancellationToken
            )
            .ConfigureAwait(false);
    }

    private void OnSyncCompleted(SyncCompleted completed)
    {
        _schedule.End();
        if (completed.Failure is not null)
        {
            _log.Info("Sync of {0} with peer {1} did not complete: {2}", _set.Name, completed.Peer, completed.Failure);
        }

        StartNextSync();
    }

    private sealed record DirectoryChanged;

    private sealed record NeighborConnected(PeerId Peer);

    private sealed record GossipMerged(List<SignedEnvelope> Records, string? Failure);

    private sealed record SyncBatchMerged(IReadOnlyList<SignedEnvelope> Records, IReadOnlyList<string> InvalidIds);

    private sealed record SyncCompleted(PeerId Peer, string? Failure);

    private sealed class GetIds
    {
        public static GetIds Instance { get; } = new();
    }

    private sealed class SyncDue
    {
        public static SyncDue Instance { get; } = new();
    }

    private sealed class Expire
    {
        public static Expire Instance { get; } = new();
    }

    private sealed class PeerObserver(IActorRef actor) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => actor.Tell(new NeighborConnected(peer.Peer));

        public void PeerDisconnected(PeerId peer) { }
    }
}
