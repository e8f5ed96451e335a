using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Replication;

/// <summary>
/// Replicates one set of records. This actor passes gossiped records to the set's consumer and stores the records that the consumer merges. It also syncs the
/// set with each neighbor that connects, and periodically with a random neighbor.
/// </summary>
internal sealed class AntiEntropyActor : HandlerActor, IWithTimers
{
    // The next sync fetches any records beyond this limit.
    private const int MaxWanted = 4096;
    private const int MinRejected = 16_384;
    private const int MaxBatch = 256;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ExpiryInterval = TimeSpan.FromHours(1);

    private readonly ReplicatedSet _set;
    private readonly ReplicationServices _services;
    private readonly RecordStore _store;
    private readonly SyncSchedule _schedule = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly Queue<(SignedEnvelope Envelope, GossipReceived Message)> _gossiped = new();
    private readonly AuthorRateLimiter _trusted;
    private readonly AuthorRateLimiter _strangers;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private RejectedIds _rejected = RejectedIds.None(MinRejected);
    private IDisposable? _observation;
    private bool _merging;

    public AntiEntropyActor(ReplicatedSet set, ReplicationServices services)
    {
        (_set, _services) = (set, services);
        _store = RecordStore.Open(services.DataDirectory, set.Name);
        _trusted = set.Rate.OfTrusted();
        _strangers = set.Rate.OfStrangers();
        Receive<GossipReceived>(OnGossip);
        Receive<GossipMerged>(OnMerged);
        Receive<SetSyncRequest>(request => Sender.Tell(SetReconciliation.Answer(request, _store.Ids(), _store.Find)));
        Receive<NeighbourConnected>(connected => CompareWith(connected.Peer));
        Receive<ComparisonDue>(_ => CompareWithRandomNeighbour());
        Receive<GetIds>(_ => Sender.Tell(_store.Ids().With(_rejected.All)));
        Receive<Merged>(merged =>
        {
            merged.Records.ToList().ForEach(Keep);
            Reject(merged.Others);
            Sender.Tell(Akka.Done.Instance);
        });
        Receive<Compared>(OnCompared);
        Receive<Expire>(_ => _store.Expire(services.Time.GetUtcNow() - set.MaxAge));
        Receive<GossipSubscribed>(_ => { });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        _services.Gossip.Tell(new GossipCommands.Subscribe(_set.Topic, IncludeLocal: true));
        _observation = _services.Network.Observe(new Neighbours(Self));
        foreach (var peer in _services.Network.ConnectedPeers)
        {
            CompareWith(peer);
        }

        Timers.StartPeriodicTimer(nameof(Expire), Expire.Instance, TimeSpan.Zero, ExpiryInterval);
        ScheduleComparison();
    }

    protected override void PostStop()
    {
        _observation?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
        _store.Dispose();
    }

    private void OnGossip(GossipReceived message)
    {
        var now = _services.Time.GetUtcNow();
        var envelope = (message.Record as ISignedRecord)?.Envelope ?? SignedEnvelope.OpenAsSigned(message.Data, out _);
        if (envelope is null || !_set.Fits(envelope, now))
        {
            return;
        }

        if (message.From.Length == 0)
        {
            // The local consumer published this record, so it is already merged.
            Keep(envelope);
            return;
        }

        // A later sync fetches any record that is dropped here.
        var author = envelope.Author.ToString();
        if (_gossiped.Count < MaxWanted && (_services.IsTrusted(author) ? _trusted : _strangers).Allows(author, now))
        {
            _gossiped.Enqueue((envelope, message));
            MergeNext();
        }
    }

    private void MergeNext()
    {
        if (_merging || _gossiped.Count == 0)
        {
            return;
        }

        _merging = true;
        var batch = new List<(SignedEnvelope Envelope, GossipReceived Message)>();
        while (batch.Count < MaxBatch && _gossiped.TryDequeue(out var next))
        {
            batch.Add(next);
        }

        var records = batch.ConvertAll(next => next.Envelope);
        _set.Consumer.Ask<object>(new GossipBatch(batch.ConvertAll(next => next.Message)), Timeout, _stopping.Token)
            .PipeTo(
                Self,
                success: reply => new GossipMerged(records, reply is Akka.Done ? null : (reply as Refusal)?.Message ?? "unexpected reply"),
                failure: e => new GossipMerged(records, e.Message)
            );
    }

    private void OnMerged(GossipMerged merged)
    {
        _merging = false;
        if (merged.Failure is null)
        {
            merged.Records.ForEach(Keep);
        }
        else
        {
            _log.Info("Failed to merge {0} records of {1}; they will be requested again: {2}", merged.Records.Count, _set.Name, merged.Failure);
        }

        MergeNext();
    }

    private void Keep(SignedEnvelope envelope) => Reject(_store.Put(envelope, _services.IsTrusted(envelope.Author.ToString())));

    private void Reject(IReadOnlyList<string> ids)
    {
        if (ids.Count > 0)
        {
            _rejected = _rejected.Add(IdSet.Of(ids.Select(Convert.FromHexString)));
        }
    }

    private void CompareWith(PeerId peer)
    {
        _schedule.Add(peer);
        CompareNext();
    }

    private void CompareWithRandomNeighbour()
    {
        if (_services.Network.ConnectedPeers.ToArray() is { Length: > 0 } peers)
        {
            CompareWith(peers[_services.Random.Next(peers.Length)]);
        }

        ScheduleComparison();
    }

    private void ScheduleComparison() =>
        Timers.StartSingleTimer(nameof(ComparisonDue), ComparisonDue.Instance, _services.SyncInterval * (0.5 + _services.Random.NextDouble()));

    private void CompareNext()
    {
        if (_schedule.Begin() is { } peer)
        {
            CompareAsync(peer, Self, _stopping.Token)
                .PipeTo(Self, success: failure => new Compared(peer, failure), failure: e => new Compared(peer, e.Message));
        }
    }

    // Runs outside the actor's message loop, so that the actor stays responsive during slow signature verification.
    private async Task<string?> CompareAsync(PeerId peer, IActorRef self, CancellationToken cancellationToken)
    {
        var own = await self.Ask<IdSet>(GetIds.Instance, Timeout, cancellationToken).ConfigureAwait(false);
        return await _services
            .Neighbours.PullAsync(
                peer,
                new SetReconciliation(_set.Name, own, MaxWanted),
                async (envelopes, wasWanted) =>
                {
                    var now = _services.Time.GetUtcNow();
                    var wanted = envelopes
                        .Select(bytes => SignedEnvelope.OpenAsSigned(bytes, out _))
                        .OfType<SignedEnvelope>()
                        .Where(e => wasWanted(e.Id))
                        .ToLookup(e => _set.Fits(e, now));
                    var records = wanted[true].OrderBy(e => e.Time.WallMs).ToList();

                    // Store records only after they are merged, because a stored record is never requested again.
                    var missed = new GossipBatch([.. records.Select(e => new GossipReceived(_set.Topic, e.Author.ToString(), e.Bytes.ToArray()))]);
                    return (records.Count == 0 || await _set.Consumer.Ask<object>(missed, Timeout, cancellationToken).ConfigureAwait(false) is Akka.Done)
                        && await self.Ask<object>(new Merged(records, [.. wanted[false].Select(e => e.Id)]), Timeout, cancellationToken).ConfigureAwait(false)
                            is Akka.Done;
                },
                cancellationToken
            )
            .ConfigureAwait(false);
    }

    private void OnCompared(Compared compared)
    {
        _schedule.End();
        if (compared.Failure is not null)
        {
            _log.Info("Sync of {0} with peer {1} did not complete: {2}", _set.Name, compared.Peer, compared.Failure);
        }

        CompareNext();
    }

    private sealed record NeighbourConnected(PeerId Peer);

    private sealed record GossipMerged(List<SignedEnvelope> Records, string? Failure);

    private sealed record Merged(IReadOnlyList<SignedEnvelope> Records, IReadOnlyList<string> Others);

    private sealed record Compared(PeerId Peer, string? Failure);

    private sealed class GetIds
    {
        public static GetIds Instance { get; } = new();
    }

    private sealed class ComparisonDue
    {
        public static ComparisonDue Instance { get; } = new();
    }

    private sealed class Expire
    {
        public static Expire Instance { get; } = new();
    }

    private sealed class Neighbours(IActorRef actor) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => actor.Tell(new NeighbourConnected(peer.Peer));

        public void PeerDisconnected(PeerId peer) { }
    }
}
