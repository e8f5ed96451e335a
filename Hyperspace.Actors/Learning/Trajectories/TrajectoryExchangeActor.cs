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
/// Exchanges a task type's records with other peers through gossip and anti-entropy syncs. Syncs run one at a time: when the task type is first followed, when
/// a peer connects, and periodically. Runs are written directly to the store, so this actor can keep running while the working set is passivated.
/// </summary>
internal sealed partial class TrajectoryExchangeActor : HandlerActor, IWithTimers
{
    private const int FirstNeighbours = 3;
    private const int MinRejected = 16_384;

    // The ids are cached only for the few calls of one sync, because a million ids take 32 MB.
    private static readonly TimeSpan IdsLifetime = TimeSpan.FromSeconds(5);

    private readonly string _taskType;
    private readonly TrajectoryServices _services;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly SyncSchedule _schedule = new();
    private readonly List<(IActorRef ReplyTo, SetSyncRequest Request)> _deferredRequests = [];
    private readonly Predicate<SignedEnvelope> _isValid;
    private readonly CancellationTokenSource _stopped = new();
    private SharedEnvelopes _others = SharedEnvelopes.Unknown;

    // The ids of envelopes that a sync fetched but that were not stored, because they were invalid or were immediately evicted from the playbook or the
    // credits.
    private RejectedIds _rejected = RejectedIds.None(MinRejected);

    // Loaded from disk on demand and invalidated on every change.
    private Task<RunIds>? _ids;

    /// <param name="taskType">The task type.</param>
    /// <param name="services">The actor's dependencies.</param>
    /// <param name="isValid">A predicate that returns whether an envelope other than a run belongs to the task type and is within all limits.</param>
    public TrajectoryExchangeActor(string taskType, TrajectoryServices services, Predicate<SignedEnvelope> isValid)
    {
        _taskType = taskType;
        _services = services;
        _isValid = isValid;
        Receive<TrajectoryCommands.Get>(get =>
            GetAsync(get, _stopped.Token).PipeTo(Sender, failure: e => new Refusal(ErrorCodes.JournalFailed, $"Failed to read the run: {e.Message}"))
        );
        Receive<TrajectoryMessages.Ingest>(OnIngest);
        Receive<TrajectoryMessages.Defer>(OnDefer);
        Receive<TrajectoryMessages.RunsStored>(OnRunsStored);
        Receive<RejectedEnvelopes>(rejected =>
        {
            _rejected = _rejected.Add(IdSet.Of(rejected.Ids.Select(Convert.FromHexString)));
            _ids = null;
        });
        ReceivesOfNeighbours();
        ReceivesOfTaskType();
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PostStop()
    {
        _stopped.Cancel();
        _stopped.Dispose();
    }

    private void ReceivesOfNeighbours()
    {
        Receive<TrajectoryMessages.Followed>(_ =>
        {
            var peers = _services.Neighbours.Connected.ToArray();
            _services.Random.Shuffle(peers);
            foreach (var peer in peers.Take(FirstNeighbours))
            {
                _schedule.Add(peer);
            }

            CompareNext();
            ScheduleComparison();
        });
        Receive<TrajectoryMessages.NeighbourConnected>(connected =>
        {
            _schedule.Add(connected.Peer);
            CompareNext();
        });
        Receive<ComparisonDue>(_ =>
        {
            if (_schedule.IsEmpty && _services.Neighbours.Connected.ToArray() is { Length: > 0 } peers)
            {
                _schedule.Add(peers[_services.Random.Next(peers.Length)]);
            }

            CompareNext();
            ScheduleComparison();
        });
        Receive<TrajectoryMessages.Compare>(compare => Answer(compare.Request, Sender));
        Receive<Compared>(OnCompared);
        Receive<ForgetIds>(_ => _ids = null);
    }

    private void ReceivesOfTaskType()
    {
        Receive<TrajectoryMessages.SharedEnvelopesChanged>(also =>
        {
            _others = _others.WithActive(also.Envelopes);
            _ids = null;
            var later = _deferredRequests.ToList();
            _deferredRequests.Clear();
            later.ForEach(deferred => Answer(deferred.Request, deferred.ReplyTo));
            if (!_schedule.IsEmpty)
            {
                CompareNext();
            }
        });
        Receive<TrajectoryMessages.DeliverDeferred>(_ =>
        {
            foreach (var ofOneType in _others.Deferred.GroupBy(envelope => envelope.Type))
            {
                Context.Parent.Tell(new TrajectoryMessages.ReceivedEnvelopes([.. ofOneType], null));
            }

            _others = _others.WithoutDeferred();
            _ids = null;
            Context.Parent.Tell(new TrajectoryMessages.DeferredDelivered());
        });
        Receive<TrajectoryMessages.OwnRunStored>(_ => _ids = null);
        Receive<TrajectoryMessages.Passivated>(_ => _others = _others.Passivated());
    }

    private void OnIngest(TrajectoryMessages.Ingest message)
    {
        if (KeptTrajectory.ReadShared(message.Envelope, _taskType, out _) is { } run)
        {
            _services
                .Store.KeepAsync(_taskType, message.Envelope, run)
                .PipeTo(Self, success: outcome => new TrajectoryMessages.RunsStored(outcome == KeepOutcome.Kept ? [run] : []));
        }
    }

    private void OnDefer(TrajectoryMessages.Defer message)
    {
        var (envelopes, replyTo) = (message.Received.Envelopes, message.Received.ReplyTo ?? ActorRefs.Nobody);
        _others = envelopes.Aggregate(_others, (others, envelope) => others.Defer(envelope));
        _ids = null;
        if (_others.Deferred.Count >= SharedEnvelopes.MaxDeferred)
        {
            Context.Parent.Tell(new TrajectoryMessages.ActivationRequested());
            replyTo.Tell(new Refusal(ErrorCodes.RateLimited, "Too many records are waiting for the task type to become active. Send the remaining records later."));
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
            _ids = null;
            Context.Parent.Tell(stored);
        }
    }

    private void ScheduleComparison() =>
        Timers.StartSingleTimer(nameof(ComparisonDue), ComparisonDue.Instance, _services.SyncInterval * (0.5 + _services.Random.NextDouble()));

    private void CompareNext()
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

        if (!_others.IsKnown)
        {
            Context.Parent.Tell(new TrajectoryMessages.ActivationRequested());
            return;
        }

        var peer = _schedule.Begin()!;
        CompareAsync(peer, Ids(), Self, Context.Parent, _stopped.Token)
            .PipeTo(Self, success: failure => new Compared(peer, failure), failure: e => new Compared(peer, e.Message));
    }

    private void OnCompared(Compared compared)
    {
        _schedule.End();
        if (compared.Failure is not null)
        {
            _log.Info("Sync of task type {0} with peer {1} did not complete: {2}", _taskType, compared.Peer, compared.Failure);
        }

        CompareNext();
    }

    /// <summary>Replies to a neighbor's sync request, activating the task type first if necessary.</summary>
    private void Answer(SetSyncRequest request, IActorRef replyTo)
    {
        if (_others.IsKnown && !request.Want.Any(id => _others.IsPassivated(Convert.ToHexStringLower(id.Span))))
        {
            AnswerAsync(request, request.Prefixes.Count > 0 ? Ids() : Task.FromResult(new RunIds(IdSet.Empty, IdSet.Empty)), _others).PipeTo(replyTo);
        }
        else
        {
            // This list stays small, because the RPC service limits concurrent requests and each request has a short timeout.
            _deferredRequests.Add((replyTo, request));
            Context.Parent.Tell(new TrajectoryMessages.ActivationRequested());
        }
    }

    private Task<RunIds> Ids()
    {
        Timers.StartSingleTimer(nameof(ForgetIds), ForgetIds.Instance, IdsLifetime);
        if (_ids is { IsFaulted: true })
        {
            _ids = null;
        }

        return _ids ??= IdsAsync(_others, _rejected.All);
    }

    private async Task<RunIds> IdsAsync(SharedEnvelopes others, IdSet rejected)
    {
        var (runs, also) = (await _services.Store.IdsAsync(_taskType).ConfigureAwait(false), IdSet.Of(others.Ids.Select(Convert.FromHexString)));
        return new RunIds(runs.Named.With(also), runs.Held.With(also).With(rejected));
    }

    private async Task<SetSyncReply> AnswerAsync(SetSyncRequest request, Task<RunIds> ids, SharedEnvelopes others)
    {
        var reply = new SetSyncReply();
        if (request.Prefixes.Count > 0)
        {
            // This can hash megabytes of ids, so run it on the thread pool to keep the actor responsive.
            var named = (await ids.ConfigureAwait(false)).Named;
            await Task.Run(() => SetReconciliation.Describe(named, request, reply)).ConfigureAwait(false);
        }

        if (request.Want.Count == 0)
        {
            return reply;
        }

        var wanted = request.Want.Select(id => id.ToByteArray()).ToList();
        var (runs, lookedFor) = await _services.Store.FindAsync(_taskType, wanted, SetReconciliation.MaxReplyBytes).ConfigureAwait(false);
        var kept = runs.ToDictionary(envelope => envelope.Id, StringComparer.Ordinal);
        var bytes = 0;
        foreach (var id in wanted.Take(lookedFor).Select(Convert.ToHexStringLower))
        {
            if ((kept.GetValueOrDefault(id) ?? others.Find(id)) is { } envelope)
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

    /// <summary>The ids of envelopes that a sync fetched but that were not stored. These envelopes are not requested again.</summary>
    private sealed record RejectedEnvelopes(IReadOnlyList<string> Ids);

    private sealed record Compared(PeerId Peer, string? Failure);

    private sealed class ComparisonDue
    {
        public static ComparisonDue Instance { get; } = new();
    }

    private sealed class ForgetIds
    {
        public static ForgetIds Instance { get; } = new();
    }
}
