using Akka.Actor;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Exchanges a task type's records with other peers through gossip and anti-entropy syncs. Syncs run periodically, when the task type is first subscribed to,
/// and when another peer connects. Only one sync runs at a time. Received runs are written directly to disk, so the exchange continues even while the task type
/// is not loaded in memory.
/// </summary>
internal sealed partial class TrajectoryExchangeActor : HandlerActor, IWithTimers
{
    private const int InitialSyncPeerCount = 3;
    private const int MinRejectedIds = 16_384;

    // The ids are cached only for the few calls of one sync, because a million ids take 32 MB.
    private static readonly TimeSpan IdCacheRetention = TimeSpan.FromSeconds(5);

    private readonly string _taskType;
    private readonly TrajectoryServices _services;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly SyncSchedule _schedule = new();
    private readonly List<(IActorRef ReplyTo, SetSyncRequest Request)> _deferredRequests = [];
    private readonly Predicate<SignedEnvelope> _isValid;
    private readonly CancellationTokenSource _stopped = new();
    private SharedEnvelopes _sharedEnvelopes = SharedEnvelopes.Unknown;

    // The ids of envelopes that a sync fetched but that were not stored, because they were invalid or were immediately evicted from the playbook or the
    // credits.
    private RecentIdSet _rejected = RecentIdSet.Empty(MinRejectedIds);

    // Loaded from disk on demand and invalidated on every change.
    private Task<RunIds>? _cachedIds;

    /// <param name="taskType">The task type.</param>
    /// <param name="services">The actor's dependencies.</param>
    /// <param name="isValid">A predicate that returns whether an envelope other than a run belongs to the task type and is within all limits.</param>
    public TrajectoryExchangeActor(string taskType, TrajectoryServices services, Predicate<SignedEnvelope> isValid)
    {
        _taskType = taskType;
        _services = services;
        _isValid = isValid;
        Receive<TrajectoryCommands.Get>(get =>
            GetAsync(get, _stopped.Token)
                .PipeTo(
                    Sender,
                    success: reply => reply.ToMessage(),
                    failure: e => new Refusal(ErrorCodes.JournalFailed, $"Failed to read the run: {e.Message}")
                )
        );
        Receive<TrajectoryMessages.Ingest>(OnIngest);
        Receive<TrajectoryMessages.Defer>(OnDefer);
        Receive<TrajectoryMessages.RunsStored>(OnRunsStored);
        Receive<RejectedEnvelopes>(rejected =>
        {
            _rejected = _rejected.Add(IdSet.Create(rejected.GetCachedIds.Select(Convert.FromHexString)));
            _cachedIds = null;
        });
        RegisterNeighborHandlers();
        RegisterTaskTypeHandlers();
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PostStop()
    {
        _stopped.Cancel();
        _stopped.Dispose();
    }

    private void RegisterNeighborHandlers()
    {
        Receive<TrajectoryMessages.Followed>(_ =>
        {
            var peers = _services.Sync.ConnectedPeers.ToArray();
            _services.Random.Shuffle(peers);
            foreach (var peer in peers.Take(InitialSyncPeerCount))
            {
                _schedule.Add(peer);
            }

            StartNextSync();
            ScheduleSync();
        });
        Receive<TrajectoryMessages.NeighborConnected>(connected =>
        {
            _schedule.Add(connected.Peer);
            StartNextSync();
        });
        Receive<SyncDue>(_ =>
        {
            if (_schedule.IsEmpty && _services.Sync.ConnectedPeers.ToArray() is { Length: > 0 } peers)
            {
                _schedule.Add(peers[_services.Random.Next(peers.Length)]);
            }

            StartNextSync();
            ScheduleSync();
        });
        Receive<TrajectoryMessages.HandleSyncRequest>(compare => HandleSyncRequest(compare.Request, Sender));
        Receive<SyncCompleted>(OnSyncCompleted);
        Receive<ClearIdCache>(_ => _cachedIds = null);
    }

    private void RegisterTaskTypeHandlers()
    {
        Receive<TrajectoryMessages.SharedEnvelopesChanged>(changed =>
        {
            _sharedEnvelopes = _sharedEnvelopes.WithActive(changed.Envelopes);
            _cachedIds = null;
            var pending = _deferredRequests.ToList();
            _deferredRequests.Clear();
            pending.ForEach(deferred => HandleSyncRequest(deferred.Request, deferred.ReplyTo));
            if (!_schedule.IsEmpty)
            {
                StartNextSync();
            }
        });
        Receive<TrajectoryMessages.DeliverDeferred>(_ =>
        {
            foreach (var group in _sharedEnvelopes.Deferred.GroupBy(envelope => envelope.Type))
            {
                Context.Parent.Tell(new TrajectoryMessages.ReceivedEnvelopes([.. group], null));
            }

            _sharedEnvelopes = _sharedEnvelopes.WithoutDeferred();
            _cachedIds = null;
            Context.Parent.Tell(new TrajectoryMessages.DeferredDelivered());
        });
        Receive<TrajectoryMessages.LocalRunStored>(_ => _cachedIds = null);
        Receive<TrajectoryMessages.Passivated>(_ => _sharedEnvelopes = _sharedEnvelopes.Passivate());
    }

    private void OnIngest(TrajectoryMessages.Ingest message)
    {
        if (StoredTrajectory.ReadRemote(message.Envelope, _taskType, out _) is { } run)
        {
            _services
                .Store.AddAsync(_taskType, message.Envelope, run)
                .PipeTo(Self, success: outcome => new TrajectoryMessages.RunsStored(outcome == RunWriteResult.Stored ? [run] : []));
        }
    }

    private void OnDefer(TrajectoryMessages.Defer message)
    {
        var (envelopes, replyTo) = (message.Received.Envelopes, message.Received.ReplyTo ?? ActorRefs.Nobody);
        _sharedEnvelopes = envelopes.Aggregate(_sharedEnvelopes, (shared, envelope) => shared.Defer(envelope));
        _cachedIds = null;
        if (_sharedEnvelopes.Deferred.Count >= SharedEnvelopes.MaxDeferred)
        {
            Context.Parent.Tell(new TrajectoryMessages.ActivationRequested());
            replyTo.Tell(
                new Refusal(
                    ErrorCodes.RateLimited,
                    "This peer has not loaded the task type yet, and too many records of that type are already queued. Send the remaining records later."
                )
            );
        }
        else
        {
            replyTo.Tell(new TrajectoryMessages.Ingested([]));
        }
    }

    private void OnRunsStored(TrajectoryMessages.RunsStored stored)
    {
        if (stored.Runs.Count > 0)
        {
            _cachedIds = null;
            Context.Parent.Tell(stored);
        }
    }

    private void ScheduleSync() => Timers.StartSingleTimer(nameof(SyncDue), SyncDue.Instance, _services.SyncInterval * (0.5 + _services.Random.NextDouble()));

    private void StartNextSync()
    {
        if (_schedule.IsRunning)
        {
            return;
        }

        if (_schedule.IsEmpty)
        {
            Context.Parent.Tell(new TrajectoryMessages.CaughtUp());
            return;
        }

        if (!_sharedEnvelopes.IsKnown)
        {
            Context.Parent.Tell(new TrajectoryMessages.ActivationRequested());
            return;
        }

        var peer = _schedule.Begin()!;
        SyncAsync(peer, GetCachedIds(), Self, Context.Parent, _stopped.Token)
            .PipeTo(Self, success: failure => new SyncCompleted(peer, failure), failure: e => new SyncCompleted(peer, e.Message));
    }

    private void OnSyncCompleted(SyncCompleted completed)
    {
        _schedule.End();
        if (completed.Failure is not null)
        {
            _log.Info("Sync of task type {0} with peer {1} did not complete: {2}", _taskType, completed.Peer, completed.Failure);
        }

        StartNextSync();
    }

    /// <summary>Replies to a neighbor's sync request, first loading the task type into memory if necessary.</summary>
    private void HandleSyncRequest(SetSyncRequest request, IActorRef replyTo)
    {
        if (_sharedEnvelopes.IsKnown && !request.Want.Any(id => _sharedEnvelopes.IsPassivated(Convert.ToHexStringLower(id.Span))))
        {
            CreateReplyAsync(request, request.Prefixes.Count > 0 ? GetCachedIds() : Task.FromResult(new RunIds(IdSet.Empty, IdSet.Empty)), _sharedEnvelopes)
                .PipeTo(replyTo);
        }
        else
        {
            // This list stays small, because the RPC service limits concurrent requests and each request has a short timeout.
            _deferredRequests.Add((replyTo, request));
            Context.Parent.Tell(new TrajectoryMessages.ActivationRequested());
        }
    }

    private Task<RunIds> GetCachedIds()
    {
        Timers.StartSingleTimer(nameof(ClearIdCache), ClearIdCache.Instance, IdCacheRetention);
        if (_cachedIds is { IsFaulted: true })
        {
            _cachedIds = null;
        }

        return _cachedIds ??= LoadIdsAsync(_sharedEnvelopes, _rejected.All);
    }

    private async Task<RunIds> LoadIdsAsync(SharedEnvelopes shared, IdSet rejected)
    {
        var (runs, sharedIds) = (await _services.Store.GetIdsAsync(_taskType).ConfigureAwait(false), IdSet.Create(shared.Ids.Select(Convert.FromHexString)));
        return new RunIds(runs.Advertised.Union(sharedIds), runs.Known.Union(sharedIds).Union(rejected));
    }

    private async Task<SetSyncReply> CreateReplyAsync(SetSyncRequest request, Task<RunIds> ids, SharedEnvelopes shared)
    {
        var reply = new SetSyncReply();
        if (request.Prefixes.Count > 0)
        {
            // This can hash megabytes of ids, so run it on the thread pool to keep the actor responsive.
            var advertised = (await ids.ConfigureAwait(false)).Advertised;
            await Task.Run(() => SetReconciliation.AddRanges(advertised, request, reply)).ConfigureAwait(false);
        }

        if (request.Want.Count == 0)
        {
            return reply;
        }

        var wanted = request.Want.Select(id => id.ToByteArray()).ToList();
        var (runs, lookedFor) = await _services.Store.FindAsync(_taskType, wanted, SetReconciliation.MaxReplyBytes).ConfigureAwait(false);
        var runsById = runs.Where(envelope => envelope.Audience.IsPublic).ToDictionary(envelope => envelope.Id, StringComparer.Ordinal);
        var bytes = 0;
        foreach (var id in wanted.Take(lookedFor).Select(Convert.ToHexStringLower))
        {
            if ((runsById.GetValueOrDefault(id) ?? shared.Find(id)) is { } envelope)
            {
                bytes += envelope.Bytes.Length;
                if (bytes > SetReconciliation.MaxReplyBytes && reply.Envelopes.Count > 0)
                {
                    break;
                }

                reply.Envelopes.Add(UnsafeByteOperations.UnsafeWrap(envelope.Bytes));
            }

            reply.LookedFor++;
        }

        return reply;
    }

    /// <summary>The ids of envelopes that were fetched during a sync but not stored. These envelopes are not requested again.</summary>
    private sealed record RejectedEnvelopes(IReadOnlyList<string> GetCachedIds);

    private sealed record SyncCompleted(PeerId Peer, string? Failure);

    private sealed class SyncDue
    {
        public static SyncDue Instance { get; } = new();
    }

    private sealed class ClearIdCache
    {
        public static ClearIdCache Instance { get; } = new();
    }
}
