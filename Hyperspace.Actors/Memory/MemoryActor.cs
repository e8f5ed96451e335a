using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Manages this peer's own notes. The actor stores every note on the local disk and replicates it to other peers. It searches the local notes, the notes of
/// its circles and the public notes of all peers. Commands are stashed until the notes have been loaded from disk.
/// </summary>
internal sealed partial class MemoryActor : HandlerActor, IWithTimers, IWithUnboundedStash
{
    // A deletion waits this long for the peers beyond the write quorum. Replica repair reaches them later.
    private static readonly TimeSpan DeletionTimeout = TimeSpan.FromSeconds(1);

    private readonly MemoryServices _services;
    private readonly IActorRef _replicaHost;
    private readonly IActorRef _self;
    private readonly RecordReplicator _replicator;
    private readonly NetworkRecall _network;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly NoteReranker? _reranker;
    private readonly CircleNotes _circleNotes;
    private LocalNotes _notes = null!;
    private IDisposable? _subscription;

    /// <param name="services">The shared memory services.</param>
    /// <param name="replicaHost">The actor that hosts this peer's vnode replicas.</param>
    public MemoryActor(MemoryServices services, IActorRef replicaHost)
    {
        (_services, _replicaHost, _self) = (services, replicaHost, Self);
        (_replicator, _network, _repair) = (new RecordReplicator(services), new NetworkRecall(services), new ReplicaRepair(services));
        _publisher = new RingPublisher(services.Identity, services.Clock, services.Exchange, services.Tokenizer);
        _circleNotes = new CircleNotes(services.Tokenizer, services.Directory);
        _repairs = new ReplicaRepairScheduler(services.Options);
        _reranker = services.Embedder is { } model
            ? new NoteReranker(model, services.Time, reason =>
                _log.Info("The embedding model returned no vector, so notes were ranked by keywords only: {0}", reason)
            )
            : null;
        Receive<LocalNotes>(notes =>
        {
            _notes = notes;
            Become(Ready);
            Stash.UnstashAll();
            StartMaintenance();
            _subscription = services.Circles.Subscribe(null, [EnvelopeTypes.Memory, EnvelopeTypes.MemoryForget, EnvelopeTypes.MemoryReplace], DeliverAsync);
        });
        Receive<WriteFailed>(failed => Restart(failed, "Failed to read the memory database file."));
        ReceiveAny(_ => Stash.Stash());
    }

    /// <summary>The refusal that is returned while the database file that stores the notes cannot be written.</summary>
    public static Refusal WriteFailedRefusal { get; } =
        new(
            ErrorCodes.JournalFailed,
            "The memory database file is unavailable, and nothing was done. Check that the disk has free space, and see the log for the cause."
        );

    public ITimerScheduler Timers { get; set; } = null!;

    public IStash Stash { get; set; } = null!;

    protected override void PreStart() => Task.Run(ReadNotes).PipeTo(Self, failure: e => new WriteFailed(e, this));

    protected override void PostStop()
    {
        _subscription?.Dispose();
        _observation?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void Ready()
    {
        Receive<MemoryCommands.Store>(OnStore);
        Receive<MemoryCommands.Preview>(preview =>
        {
            var decision = Decide(preview.Note);
            var shared = decision.Records is [ItemRecord note, ..] ? note.Item.Open : null;
            Sender.Tell((object?)decision.Refusal ?? new MemoryPreview(shared?.Text ?? preview.Note.Content, shared?.Tags.ToList() ?? preview.Note.Tags ?? []));
        });
        Receive<CircleRecordsReceived>(OnCircleRecords);
        Receive<MemoryCommands.Forget>(forget => PersistAndReply(Decide(forget), (_, change, _) => new MemoriesForgotten(change.Removed.Count)));
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult()));
        Receive<MemoryCommands.GetKey>(_ => Sender.Tell(new MemoryKey(_services.Encryption.ExportedKey)));
        RegisterRestoreHandlers();
        RegisterQueryHandlers();
        RegisterRepairHandlers();
        Receive<WriteFailed>(failed => Restart(failed, "Failed to write the memory database file; reloading it."));
    }

    private void OnStore(MemoryCommands.Store store)
    {
        if (FindImported(store) is { } imported)
        {
            Sender.Tell(new MemoryStored(imported.Id, 1, 0) { DuplicateAudience = imported.Audience });
            return;
        }

        var decision = Decide(store);
        PersistAndReply(decision, (records, _, result) =>
            new MemoryStored(NoteId.Format(records[0].Scope.Vnode, records[0].Id), 1 + result!.ReplicaCount, result.PublicReplicaCount, result.Refusal?.Message)
            {
                Redacted = decision.Redacted,
            }
        );
    }

    private MemoryNote? FindImported(MemoryCommands.Store store) =>
        store.At?.ToUnixTimeMilliseconds() is { } at
            ? _notes
                .Notes.Where(note => (long)note.WallMs == at && (note.Audience == store.Audience || store.Scope.Includes(note.Audience, note.Project)))
                .Select(note => ReadLocal(note.Id))
                .FirstOrDefault(note => note?.Content == store.Content && note.SessionId.Value == store.SessionId)
            : null;

    private MemoryDecision Decide(MemoryCommands.Store store) =>
        ExpandId(store.Replaces, out var id) is { } refusal ? new([], refusal) : _notes.Decide(store with { Replaces = id }, _services.Time.GetUtcNow());

    private MemoryDecision Decide(MemoryCommands.Forget forget) =>
        ExpandId(forget.Id, out var id) is { } refusal ? new([], refusal) : _notes.Decide(forget with { Id = id });

    private LocalNotes ReadNotes()
    {
        var own = _services.Store.Load(null);
        foreach (var record in own)
        {
            _services.Clock.Observe(record.Time);
            _services.Circles.PublishIfMissing(record);
        }

        return new(_services.Identity, _services.Clock, _services.Encryption, _services.Tokenizer, own);
    }

    private Task DeliverAsync(IReadOnlyList<SignedEnvelope> envelopes, CancellationToken cancellationToken)
    {
        var records = envelopes.Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>();
        return _self.AskAsync<Akka.Done>(new CircleRecordsReceived([.. records]), MemoryServices.Timeout, cancellationToken);
    }

    private void OnCircleRecords(CircleRecordsReceived received)
    {
        var records = received.Records.ToLookup(record => record.Envelope.Author == _services.LocalPeerId);
        foreach (var record in records[false])
        {
            _circleNotes.Add(record);
        }

        // This peer's own records are new only after a disk loss. A forgotten note returns if its tombstone never reached the circle.
        var tombstones = records[true]
            .OfType<ItemRecord>()
            .Where(_notes.HasForgotten)
            .Select(item => _notes.CreateTombstone(NoteInfo.From(item, null)))
            .ToList();
        if (_notes.Apply([.. records[true], .. tombstones]) is { Added.Count: > 0 } change)
        {
            PersistAsync(tombstones, change, (_, _, _) => Akka.Done.Instance).PipeTo(ActorRefs.Nobody, failure: HandleWriteFailure);
        }

        Sender.Tell(Akka.Done.Instance);
    }

    /// <summary>Writes a command's records to the local disk, then to the replicas, and then sends the reply.</summary>
    private void PersistAndReply<TReply>(
        MemoryDecision decision,
        Func<IReadOnlyList<MemoryRecord>, MemoryChange, RecordReplicator.ReplicationResult?, TReply> reply
    )
    {
        if (decision.Refusal is { Code: ErrorCodes.NotFound } notFound)
        {
            // An earlier attempt may have deleted the note locally but not yet in the database, so flush first.
            _services.Store.WriteAsync(new MemoryChange(null, [], [])).PipeTo(Sender, Self, () => notFound, HandleWriteFailure);
            return;
        }

        if (decision.Refusal is not null)
        {
            Sender.Tell(decision.Refusal);
            return;
        }

        _hasUnpublishedChanges |= decision.Records.Any(record => record.Route == RecordRoute.Ring);
        PersistAsync(decision.Records, _notes.Apply(decision.Records), reply).PipeTo(Sender, Self, failure: HandleWriteFailure);
    }

    private async Task WriteAsync(MemoryChange change)
    {
        await _services.Store.WriteAsync(change).ConfigureAwait(false);
        if (change.Removed.Count > 0 && _services.SharedList is { } list)
        {
            await Task.Run(() => list.EraseRecords(change.Removed)).ConfigureAwait(false);
        }
    }

    private async Task<TReply> PersistAsync<TReply>(
        IReadOnlyList<MemoryRecord> records,
        MemoryChange change,
        Func<IReadOnlyList<MemoryRecord>, MemoryChange, RecordReplicator.ReplicationResult?, TReply> reply
    )
    {
        await WriteAsync(change).ConfigureAwait(false);
        FaultPoints.Hit("memory.written");
        var groups = records.GroupBy(record => (Vnode: record.Route == RecordRoute.Circle ? 0 : record.Scope.Vnode, record.Route));
        var tombstones = records.Where(record => record is ForgetRecord { Route: not RecordRoute.Circle }).ToList();
        var leftovers =
            tombstones.Count == 0
                ? null
                : _repair.DeleteLeftoversAsync(tombstones, GetPossibleReplicas(_services.Ring.Placement).Concat(_services.Ring.Closest), _stopping.Token);
        var results = await Task.WhenAll(
                groups.Select(group =>
                    group.Key.Route == RecordRoute.Circle
                        ? _replicator.PublishAsync(group.Select(record => record.Envelope))
                        : ReplicateAsync(group.Key.Vnode, group.Key.Route, [.. group])
                )
            )
            .ConfigureAwait(false);
        if (leftovers is not null)
        {
            // A search returns a note as long as any one replica has it.
            var everywhere = Task.WhenAll(results.Select(result => (Task)result.Completion).Append(leftovers));
            await everywhere.WaitAsync(DeletionTimeout, _services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return reply(records, change, results.FirstOrDefault());
    }

    private async Task<RecordReplicator.ReplicationResult> ReplicateAsync(int vnode, RecordRoute route, IReadOnlyList<MemoryRecord> records)
    {
        var remoteWrites = _replicator.PutAsync(vnode, route, [.. records.Select(record => record.Envelope)], _stopping.Token);
        var isStoredLocally = !BelongsInLocalReplica(vnode, route) || await StoreInLocalReplicaAsync(vnode, records).ConfigureAwait(false);
        var result = await remoteWrites.ConfigureAwait(false);
        _ = result.Completion.PipeTo(_self, success: isComplete => new Replicated(isComplete && isStoredLocally), failure: _ => new Replicated(false));
        return result;
    }

    /// <summary>
    /// Returns whether a record must also be stored in this peer's own replica of a vnode. A peer that is not a member of its own ring stores all its
    /// public notes there, so that trusted neighbors can find them without the index. Deletions are also stored if the replica already holds records of
    /// this peer, for example from an earlier version.
    /// </summary>
    private bool BelongsInLocalReplica(int vnode, RecordRoute route)
    {
        var (self, ring, held) = (_services.LocalPeerId, _services.Ring.Placement.Ring, GetLocalFingerprints(vnode));
        return _services.HostsReplicas
            && (
                route == RecordRoute.Ring
                    ? held.Published != 0 || ring.IsReplica(self, vnode) || !ring.Members.Contains(self)
                    : route == RecordRoute.Amendment && held.Unpublished != 0
            );
    }

    private (ulong Published, ulong Unpublished) GetLocalFingerprints(int vnode) =>
        _services.LocalReplicas.Find(vnode)?.GetFingerprints(_services.LocalPeerId.ToString()) ?? default;

    /// <summary>Stores records in this peer's own replica of their partition (vnode). Returns false if the replica rejected them or timed out.</summary>
    private async Task<bool> StoreInLocalReplicaAsync(int vnode, IReadOnlyList<MemoryRecord> records)
    {
        try
        {
            return await _replicaHost.AskAsync<object>(new ShardMessages.Put(vnode, records), MemoryServices.Timeout, _stopping.Token).ConfigureAwait(false)
                is Akka.Done;
        }
        catch (AskTimeoutException)
        {
            return false;
        }
    }

    private Refusal HandleWriteFailure(Exception e)
    {
        if (e.GetBaseException() is OperationCanceledException)
        {
            return new Refusal(
                ErrorCodes.Internal,
                "The memory component is restarting, and the note may or may not have been stored. Check with memory.list."
            );
        }

        if (e is DatabaseException)
        {
            // The local file and the in-memory state both have the change, so reloading would not help.
            return new Refusal(
                ErrorCodes.JournalFailed,
                $"The change was applied locally but not saved to the database. "
                    + $"The change will be lost if this process exits before the database is available again. Reason: {e.Message}"
            );
        }

        _self.Tell(new WriteFailed(e, this));
        return WriteFailedRefusal;
    }

    private sealed record CircleRecordsReceived(IReadOnlyList<MemoryRecord> Records);

    /// <summary>
    /// Restarts the actor after a write failure. One failed commit can produce several failure messages. To avoid restarting repeatedly, failures that occurred
    /// before the last restart are ignored.
    /// </summary>
    private void Restart(WriteFailed failed, string message)
    {
        if (failed.Writer == this)
        {
            throw new IOException(message, failed.Cause);
        }
    }

    private sealed record WriteFailed(Exception Cause, MemoryActor Writer);
}
