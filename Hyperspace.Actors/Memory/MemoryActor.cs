using Akka.Actor;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Manages this peer's own notes. The actor stores every note in the record store and sends it to its replicas. It searches the local notes, the notes of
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
    private readonly NoteView _notes;
    private readonly NoteWriter _writer;
    private RecordFeed _feed = null!;

    /// <param name="services">The shared memory services.</param>
    /// <param name="replicaHost">The actor that hosts this peer's vnode replicas.</param>
    public MemoryActor(MemoryServices services, IActorRef replicaHost)
    {
        _services = services;
        _replicaHost = replicaHost;
        _self = Self;
        _replicator = new RecordReplicator(services);
        _network = new NetworkRecall(services);
        _repair = new ReplicaRepair(services);
        _publisher = new RingPublisher(services.Identity, services.Clock, services.Exchange);
        _notes = new NoteView(services.LocalPeerId.ToString(), services.Encryption, services.Directory, services.Vectors);
        _writer = new NoteWriter(services.Identity.Keys, services.Clock, services.Encryption, _notes);
        _repairs = new ReplicaRepairScheduler(services.Options);
        Receive<RecordChanges>(OnChanges);
        Receive<Loaded>(loaded =>
        {
            if (!loaded.IsComplete)
            {
                throw new IOException($"Failed to read the notes from {RecordStore.FileName}.");
            }

            Become(Ready);
            Stash.UnstashAll();
            StartMaintenance();
        });
        ReceiveAny(_ => Stash.Stash());
    }

    /// <summary>The refusal that is returned while the database file that stores the notes cannot be read.</summary>
    public static Refusal WriteFailedRefusal { get; } =
        new(
            ErrorCodes.JournalFailed,
            "The memory database file is unavailable, and nothing was done. Check that the disk has free space, and see the log for the cause."
        );

    public ITimerScheduler Timers { get; set; } = null!;

    public IStash Stash { get; set; } = null!;

    protected override void PreStart()
    {
        _feed = _services.Records.Subscribe(NoteView.Types, (changes, token) => _self.AskAsync<Akka.Done>(changes, MemoryServices.Timeout, token));
        _feed.WaitAsync().PipeTo(Self, success: isComplete => new Loaded(isComplete));
    }

    protected override void PostStop()
    {
        _feed?.Dispose();
        _observation?.Dispose();
        _services.Directory.Changed -= OnTrustChanged;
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
        Receive<RecordChanges>(OnChanges);
        Receive<MemoryCommands.Forget>(forget =>
        {
            var decision = Decide(forget);
            PersistAndReply(decision, _ => new MemoriesForgotten(decision.Forgotten.Count));
        });
        Receive<MemoryCommands.GetKey>(_ => Sender.Tell(new MemoryKey(_services.Encryption.ExportedKey)));
        RegisterRestoreHandlers();
        RegisterQueryHandlers();
        RegisterRepairHandlers();
    }

    private void OnStore(MemoryCommands.Store store)
    {
        if (FindImported(store) is { } imported)
        {
            Sender.Tell(new MemoryStored(imported.Id, 1, 0) { DuplicateAudience = imported.Audience });
            return;
        }

        var decision = Decide(store);
        PersistAndReply(decision, result => new MemoryStored(
            ((ItemRecord)decision.Records[0]).NoteId,
            1 + result.ReplicaCount,
            result.PublicReplicaCount,
            result.Refusal?.Message
        )
        {
            Redacted = decision.Redacted,
        });
    }

    private MemoryNote? FindImported(MemoryCommands.Store store) =>
        store.At?.ToUnixTimeMilliseconds() is { } at
            ? _notes
                .Mine.Where(note => (long)note.WallMs == at && (note.Audience == store.Audience || store.Scope.Includes(note.Audience, note.Project)))
                .Select(note => ReadLocal(note.Id))
                .FirstOrDefault(note => note?.Content == store.Content && note.SessionId.Value == store.SessionId)
            : null;

    private MemoryDecision Decide(MemoryCommands.Store store) =>
        ExpandId(store.Replaces, out var id) is { } refusal ? new([], refusal) : _writer.Decide(store with { Replaces = id }, _services.Time.GetUtcNow());

    private MemoryDecision Decide(MemoryCommands.Forget forget) =>
        ExpandId(forget.Id, out var id) is { } refusal ? new([], refusal) : _writer.Decide(forget with { Id = id });

    private void OnChanges(RecordChanges changes)
    {
        // If this write is refused, a list that continues after one of these notes is refused too, and has to start again.
        if (new Contracts.Wire.MemoryCursors { Cursors = { _notes.GetCursors(changes.Removed) } } is { Cursors.Count: > 0 } removed)
        {
            _services
                .Records.PublishAsync(
                    _services.Records.Sign(EnvelopeTypes.MemoryCursors, removed.ToByteArray(), Audience.Private, "", MemoryLimits.CursorLifetime)
                )
                .LogFailure(_log, "save the replication cursors");
        }

        _notes.Apply(changes);
        ResumeMaintenance();
        foreach (var own in changes.Added.Where(record => record.Author == _services.LocalPeerId))
        {
            _services.Clock.Observe(own.Time);
        }

        // A linked device may have forgotten one of this peer's notes.
        if (changes.Added.Any(record => record.Type == EnvelopeTypes.MemoryForget))
        {
            _nextPurge = default;
        }

        Sender.Tell(Akka.Done.Instance);
    }

    /// <summary>Stores a command's records, sends them to their replicas, and then replies.</summary>
    private void PersistAndReply(MemoryDecision decision, Func<RecordReplicator.ReplicationResult, object> reply)
    {
        _hasUnpublishedChanges |= decision.Records.Any(record => record.Route == RecordRoute.Ring);
        PersistAsync(decision).PipeTo(Sender, Self, result => result.IsRefused ? result.Refusal : reply(result.Value), ToRefusal);
    }

    /// <summary>Stores records, erases the forgotten notes, and waits until the view shows both changes.</summary>
    private async Task<Reply<Publication>> WriteAsync(IEnumerable<MemoryRecord> records, IReadOnlyList<NoteInfo> forgotten)
    {
        var own = forgotten.Where(note => note.Scope.Author == _services.LocalPeerId.ToString()).ToList();
        var inCircles = _services.Find(own.Where(note => note.Route == RecordRoute.Circle).Select(note => note.Id));
        List<SignedEnvelope> added =
        [
            .. records.Select(record => record.ToStored()),
            .. inCircles.Select(note => _services.Records.SignDeletion(note.Envelope)),
        ];
        var published = await _services.Records.PublishAsync(added).ConfigureAwait(false);
        if (!published.IsRefused && own.ConvertAll(note => note.Id) is [_, ..] ids)
        {
            await Task.Run(() => _services.SharedList?.EraseRecords(ids)).ConfigureAwait(false);
            await _services.Records.DiscardAsync(ids).ConfigureAwait(false);
        }

        await _feed.WaitAsync().ConfigureAwait(false);
        return published;
    }

    private async Task<Reply<RecordReplicator.ReplicationResult>> PersistAsync(MemoryDecision decision)
    {
        // A refused command writes nothing, but still waits: an earlier attempt may have deleted the note locally but not yet in PostgreSQL.
        var published = await WriteAsync(decision.Records, decision.Forgotten).ConfigureAwait(false);
        if ((published.Refusal ?? decision.Refusal) is { } refusal)
        {
            return refusal;
        }

        FaultPoints.Hit("memory.written");
        var placed = decision.Records.Where(record => record.Route != RecordRoute.Circle).ToList();
        var leftovers = placed.FindAll(record => record is ForgetRecord) is [_, ..] tombstones
            ? _repair.DeleteLeftoversAsync(tombstones, GetPossibleReplicas(_services.Ring.Placement).Concat(_services.Ring.Closest), _stopping.Token)
            : null;
        var writes = placed.GroupBy(record => (record.Scope.Vnode, record.Route), (key, records) => ReplicateAsync(key.Vnode, key.Route, [.. records]));
        var results = await Task.WhenAll(writes).ConfigureAwait(false);
        if (leftovers is not null)
        {
            // A search returns a note as long as any one replica has it.
            var everywhere = Task.WhenAll(results.Select(result => (Task)result.Completion).Append(leftovers));
            await everywhere.WaitAsync(DeletionTimeout, _services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var members = await published.Value!.Confirmations.ConfigureAwait(false);
        return decision.Records is [{ Route: not RecordRoute.Circle }, ..]
            ? results[0]
            : new RecordReplicator.ReplicationResult(members, 0, Task.FromResult(true), null);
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
    /// this peer, for example from an earlier ring.
    /// </summary>
    private bool BelongsInLocalReplica(int vnode, RecordRoute route)
    {
        var self = _services.LocalPeerId;
        var ring = _services.Ring.Placement.Ring;
        var held = GetLocalFingerprints(vnode);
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

    private static Refusal ToRefusal(Exception e) =>
        new(
            e is OperationCanceledException ? ErrorCodes.Internal : ErrorCodes.JournalFailed,
            $"The change may not have been saved: {e.Message} Check with memory.list, then retry."
        );

    private sealed record Loaded(bool IsComplete);

    private sealed record PurgeDue;
}
