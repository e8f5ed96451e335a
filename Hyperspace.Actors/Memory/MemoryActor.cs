using Akka.Actor;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Manages this peer's own notes. The actor stores every note in the record store, sends it to its replicas, and schedules their repair. It searches the local
/// notes, the notes of its circles and the public notes of all peers. Commands are stashed until the notes have been loaded from disk.
/// </summary>
internal sealed class MemoryActor : HandlerActor, IWithTimers, IWithUnboundedStash
{
    private const int MaxEmbeddedResults = 1024;
    private const int MinCandidates = 16;

    // The number of repair intervals for which changes of public notes are batched.
    private const int PublishIntervals = 6;

    // A deletion waits this long for the peers beyond the write quorum. Replica repair reaches them later.
    private static readonly TimeSpan DeletionTimeout = TimeSpan.FromSeconds(1);
    private static readonly Dictionary<string, ItemRecord> NoRecords = [];

    private readonly MemoryServices _services;
    private readonly OwnReplica _ownReplica;
    private readonly IActorRef _self;
    private readonly RecordReplicator _replicator;
    private readonly NetworkRecall _network;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly NoteView _notes;
    private readonly NoteWriter _writer;
    private readonly Queue<string> _embeddedResults = [];
    private readonly Dictionary<object, Queue<(MemoryCommands.Store Store, IActorRef ReplyTo)>> _storing = [];
    private readonly ReplicaRepairScheduler _repairs;
    private readonly ReplicaRepair _repair;
    private readonly RingPublisher _publisher;
    private readonly NoteReader _reader;
    private readonly ViewBarrier _barrier = new(Context.Self);
    private RecordFeed _feed = null!;
    private IDisposable? _observation;
    private ReplicaPlacement? _placement;
    private PlacementRing? _repairedRing;
    private bool _isMaintenanceIdle;
    private bool _hasUnpublishedChanges;
    private DateTimeOffset _nextPublication;
    private DateTimeOffset _nextPurge;
    private NoteRecovery _recovery = null!;

    /// <param name="services">The shared memory services.</param>
    /// <param name="replicaHost">The actor that hosts this peer's vnode replicas.</param>
    public MemoryActor(MemoryServices services, IActorRef replicaHost)
    {
        _services = services;
        _ownReplica = new OwnReplica(services, replicaHost, _stopping.Token);
        _self = Self;
        _replicator = new RecordReplicator(services);
        _network = new NetworkRecall(services);
        _repair = new ReplicaRepair(services);
        _publisher = new RingPublisher(services.Identity, services.Clock, services.Exchange);
        _notes = new NoteView(services.LocalPeerId.ToString(), services.Encryption, services.Directory, services.Vectors)
        {
            FindPolicy = services.Records.FindPolicy,
        };
        _reader = new NoteReader(services, _notes);
        _writer = new NoteWriter(services.Identity.Keys, services.Clock, services.Encryption, _notes, _reader.ReadLocal);
        _repairs = new ReplicaRepairScheduler(services.Options);
        Receive<RecordChanges>(OnChanges);
        Receive<Loaded>(loaded =>
        {
            if (!loaded.IsComplete)
            {
                throw new IOException($"Failed to read the notes from {RecordStore.FileName}.");
            }

            services.Vectors?.Sweep(VectorKind.Note);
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
        // A timeout would only repeat the batch on a slow machine. The feed stops with this actor.
        _feed = _services.Records.Subscribe(NoteView.Types, (changes, token) => _self.AskAsync<Akka.Done>(changes, Timeout.InfiniteTimeSpan, token));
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
        Receive<ScopedCommand>(command => _barrier.Enter(command, _feed, Sender));
        Receive<ViewBarrier.Passed>(_barrier.Handle);
        _barrier.Receive<MemoryCommands.Store>(store => OnStore(store, Sender));
        Receive<StoreEnded>(OnStoreEnded);
        Receive<MemoryCommands.Preview>(OnPreview);
        Receive<RecordChanges>(OnChanges);
        _barrier.Receive<MemoryCommands.Forget>(forget =>
        {
            var decision = Decide(forget);
            PersistAndReply(decision, _ => new MemoriesForgotten(decision.DeletedCount) { KeptCount = decision.KeptCount }, Sender);
        });
        Receive<MemoryCommands.GetKey>(_ => Sender.Tell(new MemoryKey(_services.Encryption.ExportedKey)));
        RegisterRestoreHandlers();
        RegisterQueryHandlers();
        RegisterRepairHandlers();
    }

    private void OnPreview(MemoryCommands.Preview preview)
    {
        var decision = Decide(preview.Note);
        if (decision.Refusal is { } refusal)
        {
            Sender.Tell(refusal);
            return;
        }

        var shared = decision.Note?.Item.Open;
        Sender.Tell(new MemoryPreview(shared?.Text ?? preview.Note.Content, shared?.Tags.ToList() ?? preview.Note.Tags ?? []));
    }

    private void OnStore(MemoryCommands.Store store, IActorRef replyTo)
    {
        if (_reader.FindImported(store) is { } imported)
        {
            replyTo.Tell(new MemoryStored(imported.Id, 1, 0) { DuplicateAudience = imported.Audience });
            return;
        }

        var decision = Decide(store);
        if (decision.Note is not { } item)
        {
            PersistAndReply(decision, _ => decision.Refusal!, replyTo);
            return;
        }

        // The view shows a note only after its write, so concurrent writes of one note take turns.
        var note = _notes.Describe(item);
        var key = note.Key ?? (object?)store.Replaces ?? (note.TextHash, note.Scope);
        if (_storing.TryGetValue(key, out var waiting))
        {
            waiting.Enqueue((store, replyTo));
            return;
        }

        var id = decision.Existing?.ApiId ?? item.NoteId;
        _storing[key] = [];
        PrepareVectors(note, decision.Forgotten);
        PersistAndReply(decision, ToReply, replyTo, new StoreEnded(key));

        MemoryStored ToReply(RecordReplicator.ReplicationResult result) =>
            new(id, 1 + result.ReplicaCount, result.PublicReplicaCount, result.Refusal?.Message)
            {
                Redacted = decision.Redacted,
                DuplicateAudience = decision.Records.Count == 0 ? note.Audience : null,
            };
    }

    private void PrepareVectors(NoteInfo note, IReadOnlyList<NoteInfo> replaced)
    {
        if (note.Route == RecordRoute.Circle)
        {
            _services.Vectors?.ExpectSharedNote();
        }

        if (replaced.FirstOrDefault(old => old.TextHash == note.TextHash) is { } same)
        {
            _services.Vectors?.Retain(same.ApiId);
        }
    }

    private void OnStoreEnded(StoreEnded ended)
    {
        _storing.Remove(ended.Key, out var waiting);
        while (waiting?.TryDequeue(out var next) == true)
        {
            OnStore(next.Store, next.ReplyTo);
            if (_storing.ContainsKey(ended.Key))
            {
                _storing[ended.Key] = waiting;
                return;
            }
        }
    }

    private MemoryDecision Decide(MemoryCommands.Store store) =>
        _reader.ExpandId(store.Replaces, out var id) is { } refusal
            ? new([], refusal)
            : _writer.Decide(store with { Replaces = id }, _services.Time.GetUtcNow());

    private MemoryDecision Decide(MemoryCommands.Forget forget) =>
        _reader.ExpandId(forget.Id, out var id) is { } refusal ? new([], refusal) : _writer.Decide(forget with { Id = id }, _services.Time.GetUtcNow());

    private void OnChanges(RecordChanges changes)
    {
        // If this write is refused, a list that continues after one of these notes is refused too, and has to start again.
        var removed = new Contracts.Wire.MemoryCursors { Cursors = { _notes.GetCursors(changes.Removed) } };
        if (removed.Cursors.Count > 0)
        {
            var signed = _services.Records.Sign(EnvelopeTypes.MemoryCursors, removed.ToByteArray(), Audience.Private, "", MemoryLimits.CursorLifetime);
            _services.Records.PublishAsync(signed).LogFailure(_log, "save the replication cursors");
        }

        _notes.Apply(changes);
        ResumeMaintenance();
        foreach (var own in changes.Added.Where(record => record.Author == _services.LocalPeerId))
        {
            _services.Clock.Observe(own.Time);
        }

        // A linked device may have forgotten one of this peer's notes, or a member may have overwritten it.
        if (changes.Added.Any(record => record.Type == EnvelopeTypes.MemoryForget || record.Author != _services.LocalPeerId))
        {
            _nextPurge = default;
        }

        Sender.Tell(Akka.Done.Instance);
    }

    /// <summary>Stores a command's records, sends them to their replicas, and then replies.</summary>
    private void PersistAndReply(MemoryDecision decision, Func<RecordReplicator.ReplicationResult, object> reply, IActorRef replyTo, StoreEnded? ended = null)
    {
        _hasUnpublishedChanges |= decision.Records.Any(record => record.Route == RecordRoute.Ring);

        // A refused command writes nothing, but still waits: an earlier attempt may have deleted the note locally but not yet in PostgreSQL.
        var writing = WriteAsync(decision.Records, decision.Forgotten);
        if (ended is not null)
        {
            writing.PipeTo(Self, success: _ => ended, failure: _ => ended);
        }

        PersistAsync(decision, writing).PipeTo(replyTo, Self, result => result.IsRefused ? result.Refusal : reply(result.Value), ToRefusal);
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
        if (!published.IsRefused && own.Count > 0)
        {
            var ids = own.ConvertAll(note => note.Id);
            await Task.Run(() => _services.SharedList?.EraseRecords(ids)).ConfigureAwait(false);
            await _services.Records.DiscardAsync(ids).ConfigureAwait(false);
        }

        await _feed.WaitAsync().ConfigureAwait(false);
        return published;
    }

    private async Task<Reply<RecordReplicator.ReplicationResult>> PersistAsync(MemoryDecision decision, Task<Reply<Publication>> writing)
    {
        var published = await writing.ConfigureAwait(false);
        if ((published.Refusal ?? decision.Refusal) is { } refusal)
        {
            return refusal;
        }

        FaultPoints.Hit("memory.written");
        var placed = decision.Records.Where(record => record.Route != RecordRoute.Circle).ToList();
        var tombstones = placed.FindAll(record => record is ForgetRecord);
        Task? leftovers = null;
        if (tombstones.Count > 0)
        {
            var replicas = _services.Ring.GetPossibleReplicas(_services.Ring.Placement).Concat(_services.Ring.Closest);
            leftovers = _repair.DeleteLeftoversAsync(tombstones, replicas, _stopping.Token);
        }

        var writes = placed.GroupBy(record => (record.Scope.Vnode, record.Route), (key, records) => ReplicateAsync(key.Vnode, key.Route, [.. records]));
        var results = await Task.WhenAll(writes).ConfigureAwait(false);
        if (leftovers is not null)
        {
            // A search returns a note as long as any one replica has it.
            var everywhere = Task.WhenAll(results.Select(result => (Task)result.Completion).Append(leftovers));
            await everywhere.WaitAsync(DeletionTimeout, _services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        // A deletion promises that no responding member returns the note. A new note promises only its replicas.
        var needed = decision.Note is null ? Publication.AllMembers : ReplicationLimits.ReplicationFactor - 1;
        var members = await published.Value!.WaitAsync(needed).ConfigureAwait(false);
        return decision.Records is [{ Route: not RecordRoute.Circle }, ..]
            ? results[0]
            : new RecordReplicator.ReplicationResult(members, 0, Task.FromResult(true), null);
    }

    private async Task<RecordReplicator.ReplicationResult> ReplicateAsync(int vnode, RecordRoute route, IReadOnlyList<MemoryRecord> records)
    {
        var remoteWrites = _replicator.PutAsync(vnode, route, [.. records.Select(record => record.Envelope)], _stopping.Token);
        var isStoredLocally = !_ownReplica.ShouldStore(vnode, route) || await _ownReplica.StoreAsync(vnode, records).ConfigureAwait(false);
        var result = await remoteWrites.ConfigureAwait(false);
        _ = result.Completion.PipeTo(
            _self,
            success: isComplete => new Replicated(isComplete && isStoredLocally),
            failure: _ => new Replicated(IsComplete: false)
        );
        return result;
    }

    private static Refusal ToRefusal(Exception e) =>
        new(
            e is OperationCanceledException ? ErrorCodes.Internal : ErrorCodes.JournalFailed,
            $"The change may not have been saved: {e.Message} Check with memory.list, then retry."
        );

    private void RegisterQueryHandlers()
    {
        _barrier.Receive<MemoryCommands.Recall>(OnRecall);
        Receive<QueryEmbedded>(OnQueryEmbedded);
        Receive<RecallFailed>(OnRecallFailed);
        _barrier.Receive<MemoryCommands.List>(OnList);
        _barrier.Receive<MemoryCommands.Get>(OnGet);
        Receive<Recalled>(recalled => ReplyToRecall(recalled.RecallQuery, recalled.Result));
        Receive<FetchCompleted>(OnFetchCompleted);
        _barrier.Receive<MemoryCommands.GetStatus>(OnGetStatus);
    }

    private void OnList(MemoryCommands.List list)
    {
        var before = _notes.FindCursor(NoteId.GetEnvelopeId(list.Before));
        if (list.Before is not null && before is null)
        {
            Sender.Tell(Cursors.Unknown("note"));
            return;
        }

        var filter = NoteFilter.Create(list.SessionId, list.Tags) with { Scope = list.Scope };
        var after = _notes.GetNewest(filter, _services.Time.GetUtcNow(), before, list.IsUnapproved);
        var page = after.Where(note => list.IncludesMembers || _notes.IsMine(note)).Take(list.Limit).ToList();
        if (list.IncludesMembers && page is [.., var last])
        {
            _notes.KeepCursor(last);
        }

        Sender.Tell(new MemoriesFound([.. page.Select(note => _reader.ReadLocal(note.Id)).OfType<MemoryNote>()]));
    }

    private void OnGetStatus(MemoryCommands.GetStatus request) => Sender.Tell(_reader.GetStatus(request.Scope));

    private void OnRecallFailed(RecallFailed failed)
    {
        _log.Warning(failed.Cause, "Network memory search failed");
        Sender.Tell(
            new Refusal(
                ErrorCodes.Internal,
                "The network search failed. See the peer's log for the cause, or use the scope \"circles\", which does not need the network."
            )
        );
    }

    private void OnRecall(MemoryCommands.Recall recall)
    {
        if (string.IsNullOrWhiteSpace(recall.Query))
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "query is empty. Describe the notes to find, or call memory.list for the newest notes."));
            return;
        }

        if (recall.Source == MemoryScopes.Session && string.IsNullOrEmpty(recall.SessionId))
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "The scope \"session\" requires a sessionId."));
            return;
        }

        var terms = SearchTokenizer.GetQueryTerms(recall.Query);
        var filter = NoteFilter.Create(recall.SessionId, recall.Tags, recall.Since, recall.Until) with
        {
            Scope = recall.Scope,
            ForTaskType = recall.ForTaskType,
        };
        var includesMembers = recall.Source is MemoryScopes.Circles or MemoryScopes.Network;
        var vectors = recall.Source == MemoryScopes.Network || _services.Vectors is { Model.IsLocal: true } ? _services.Vectors : null;
        var query = new RecallQuery(recall.Query, terms, filter, Math.Clamp(recall.Limit, 1, MemoryLimits.MaxResults), includesMembers, vectors);

        // Request extra candidates, because some may prove invalid when they are read.
        var limit = 2 * query.CandidateCount;
        if (recall.Source != MemoryScopes.Network)
        {
            var (privateResult, sharedResult) = SearchLocal();
            var merged = RecallResult.Merge([privateResult, sharedResult], query.Terms.Count);
            ReplyToRecall(query, new NetworkRecall.Result(merged.Rank(limit), merged.Items, NoRecords));
            return;
        }

        _network
            .In(recall.Scope)
            .QueryAsync(query.Terms, query.Filter, limit, SearchLocal, _stopping.Token)
            .PipeTo(_self, Sender, success: result => new Recalled(query, result), failure: e => new RecallFailed(e));

        (RecallResult Private, RecallResult Shared) SearchLocal() =>
            _notes.Search(query.Terms, query.Filter, _services.Time.GetUtcNow(), limit, query.IncludesMembers);
    }

    private void ReplyToRecall(RecallQuery query, NetworkRecall.Result result)
    {
        var notes = _reader.LoadRankedNotes(result, query.Filter, query.CandidateCount);
        if (query.Vectors is not { } vectors)
        {
            ReplyWithNotes(query, notes);
            return;
        }

        // Notes from the ring are not in the view, so only the latest results keep their embeddings.
        foreach (var note in notes.Where(note => _notes.Find(NoteId.GetEnvelopeId(note.Id)) is null && !_embeddedResults.Contains(note.Id)))
        {
            vectors.Put(VectorKind.Note, note.Id, NoteSimilarity.SplitIntoChunks(note.Content), note.Audience, isFromStranger: true);
            _embeddedResults.Enqueue(note.Id);
            if (_embeddedResults.Count > MaxEmbeddedResults)
            {
                vectors.Remove(VectorKind.Note, _embeddedResults.Dequeue());
            }
        }

        var text = NoteSimilarity.RemoveCommonNames(query.Query, query.Terms, result.Items);
        vectors
            .PrepareAsync(text, query.Filter.Scope, isExplicit: query.Filter.ForTaskType is null, VectorKind.Note)
            .PipeTo(_self, Sender, () => new QueryEmbedded(query with { Query = text }, notes));
    }

    private void OnQueryEmbedded(QueryEmbedded embedded)
    {
        var (query, found) = embedded;
        var cosines = query.Vectors!.Compare(VectorKind.Note, query.Query, found.Select(note => note.Id), NoteSimilarity.MinCosine);
        var nearest = cosines
            .Where(note => note.Value >= NoteSimilarity.MinCosine)
            .OrderByDescending(note => note.Value)
            .Where(note => _notes.Find(NoteId.GetEnvelopeId(note.Key)) is { } known && (query.IncludesMembers || _notes.IsMine(known)))
            .Select(note => _reader.ReadMatching(note.Key, query.Filter));
        List<MemoryNote> notes = [.. NoteReader.WithoutCopies(found.Concat(NoteReader.WithoutCopies(nearest.OfType<MemoryNote>()).Take(query.Limit)))];
        var ordered = NoteSimilarity.Rerank(notes, notes.ConvertAll(note => cosines.TryGetValue(note.Id, out var cosine) ? cosine : (double?)null));
        ReplyWithNotes(query, ordered);
    }

    private void ReplyWithNotes(RecallQuery query, IReadOnlyList<MemoryNote> ranked) => Sender.Tell(new MemoriesFound([.. ranked.Take(query.Limit)]));

    private void OnGet(MemoryCommands.Get get)
    {
        if (_reader.ExpandId(get.Id, out var expanded) is { } ambiguous)
        {
            Sender.Tell(ambiguous);
            return;
        }

        if (_reader.ReadMatching(expanded!, NoteFilter.All with { Scope = get.Scope }) is { } localNote)
        {
            Sender.Tell(localNote);
            return;
        }

        if (NoteId.Parse(expanded!) is not var (vnode, id))
        {
            Sender.Tell(
                NoteId.IsPrefix(get.Id)
                    ? new Refusal(ErrorCodes.NotFound, $"No note of yours or of your circles starts with id '{get.Id}'. A public note needs its full id.")
                    : new Refusal(ErrorCodes.InvalidParams, "Invalid id: expected a note id returned by memory.store, memory.recall or memory.list.")
            );
            return;
        }

        _network.FindAsync(vnode, id, _stopping.Token).PipeTo(_self, Sender, success: record => new FetchCompleted(record));
    }

    private void OnFetchCompleted(FetchCompleted fetch)
    {
        if (fetch.Record is { } record && _reader.ReadShared(record) is { } note)
        {
            Sender.Tell(note);
            return;
        }

        Sender.Tell(
            new Refusal(
                ErrorCodes.NotFound,
                "No reachable peer has a shared note with this id. "
                    + "The note may have been forgotten, may have expired, may be another peer's private note, or may belong to another circle."
            )
        );
    }

    private void RegisterRestoreHandlers()
    {
        _recovery = new NoteRecovery(_services, _self, _notes.HasPlacedRecords, _stopping.Token);
        Receive<MemoryCommands.Restore>(OnRestore);
        Receive<NoteRecovery.Fetched>(fetched => StoreFetchedAsync(fetched).PipeTo(Sender, Self, reply => reply.ToMessage(), ToRefusal));
        Receive<PurgeDue>(_ =>
        {
            _repairs.Request(resetBackoff: true);
            _hasUnpublishedChanges = true;
            var count = _notes.Mine.Count();
            PurgeAsync(_services.Time.GetUtcNow()).PipeTo(Sender, Self, _ => count);
        });
        Receive<NoteRecovery.CompareDigests>(compare =>
        {
            var placed = _notes.GetPlacedRecords(_services.Time.GetUtcNow());
            var differing = compare.Digests.Keys.Where(vnode => NoteRecovery.Differ(placed.GetValueOrDefault(vnode, []), compare.Digests[vnode]));
            Sender.Tell(differing.Order().ToList());
        });
    }

    private void OnRestore(MemoryCommands.Restore restore)
    {
        var before = _notes.Mine.Count();
        if (restore.Key is { } exported && exported != _services.Encryption.ExportedKey)
        {
            if (NoteEncryption.ParseKey(exported) is not { } key)
            {
                Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "Invalid key: expected 64 hex digits, as returned by memory.export."));
                return;
            }

            if (_notes.Mine.Any(note => note.Route == RecordRoute.Encrypted))
            {
                Sender.Tell(
                    new Refusal(
                        ErrorCodes.Conflict,
                        "This peer has private notes encrypted with a different key. Importing the new key would make those notes unreadable. "
                            + "Export and forget them first."
                    )
                );
                return;
            }

            _services.Encryption.ReplaceKey(key);
            var unreadable = _services.Find(_notes.All.Where(note => !note.IsReadable).Select(note => note.Id));
            _notes.Apply(new RecordChanges([], unreadable.ConvertAll(note => note.Envelope)));
        }

        _recovery.FetchAuthoredRecordsAsync().PipeTo(_self, Sender, success: records => new NoteRecovery.Fetched(records, before));
    }

    private async Task<Reply<MemoriesRestored>> StoreFetchedAsync(NoteRecovery.Fetched fetched)
    {
        var wanted = fetched.Records.Where(record => record is not ItemRecord note || !_notes.IsForgotten(NoteInfo.From(note, null))).ToList();
        var written = await WriteAsync(wanted, []).ConfigureAwait(false);
        if (written.Refusal is { } refusal)
        {
            return refusal;
        }

        var count = await _self.AskAsync<int>(new PurgeDue(), MemoryServices.Timeout).ConfigureAwait(false);
        return new MemoriesRestored(count - fetched.Before);
    }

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
        Receive<NeighborChanged>(OnNeighborChanged);
        Receive<MaintenanceDue>(_ => OnMaintenanceDue());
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

    private void OnNeighborChanged(NeighborChanged neighbor)
    {
        ResumeMaintenance();

        // A replica that reconnects may have missed or lost records.
        var placement = _services.Ring.Refresh();
        if (neighbor.IsNewConnection && placement.Ring.Members.Concat(placement.Trusted.Members).Contains(neighbor.Peer))
        {
            _repairs.Request();
            _recovery.CatchUpAsync([neighbor.Peer]).LogFailure(_log, "fetch missed notes");
        }
    }

    private void OnMaintenanceDue()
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
    }

    /// <summary>Erases the notes that have expired, or that were forgotten or overwritten elsewhere, after a backup or just before a crash.</summary>
    private Task<Reply<Publication>> PurgeAsync(DateTimeOffset now)
    {
        _nextPurge = now + _services.Options.CheckInterval;
        var obsolete = _notes.GetObsolete(now).FindAll(note => note.Audience.CircleId is null || _services.Records.CanWrite(note.Audience));
        return WriteAsync(_writer.ForgetOverwritten(obsolete), obsolete);
    }

    private void Repair(DateTimeOffset now)
    {
        var placement = _services.Ring.Refresh();
        if (placement != _placement)
        {
            _repairs.Request(resetBackoff: placement.Trusted != _placement?.Trusted);
            _placement = placement;
            _recovery.CatchUpAsync(placement.Trusted.Members).LogFailure(_log, "fetch missed notes");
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

        // Before any note is sent, so that a note that was forgotten after a backup does not reach new replicas.
        await _recovery.CatchUpAsync(_services.Ring.GetPossibleReplicas(placement)).ConfigureAwait(false);
        var isComplete = await _ownReplica.RepairAsync(records).ConfigureAwait(false);
        isComplete &= await _repair
            .RunAsync(
                _services.LocalPeerId,
                records,
                _services.Ring.GetPossibleReplicas(placement),
                (vnode, route) => _replicator.GetTargets(placement, vnode, route),
                cancellationToken
            )
            .ConfigureAwait(false);
        return new RepairCompleted(placement, isComplete);
    }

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

    private sealed record Loaded(bool IsComplete);

    private sealed record PurgeDue;

    private sealed record StoreEnded(object Key);

    /// <summary>A note search that is in progress.</summary>
    /// <param name="Query">The original query text.</param>
    /// <param name="Terms">The query's terms.</param>
    /// <param name="Filter">The filter that notes must match.</param>
    /// <param name="Limit">The maximum number of notes to return.</param>
    /// <param name="IncludesMembers">Whether the notes of circle members are searched.</param>
    /// <param name="Vectors">The embeddings, or null to rank by keywords only.</param>
    private sealed record RecallQuery(string Query, IReadOnlyList<uint> Terms, NoteFilter Filter, int Limit, bool IncludesMembers, VectorStore? Vectors)
    {
        /// <summary>
        /// The number of notes to retrieve with the keyword search. If the results will be reranked, this can be more than the number of notes that the caller
        /// requested.
        /// </summary>
        public int CandidateCount => Math.Max(Limit, Vectors is null ? MinCandidates : NoteSimilarity.CandidateCount);
    }

    private sealed record Recalled(RecallQuery RecallQuery, NetworkRecall.Result Result);

    private sealed record QueryEmbedded(RecallQuery RecallQuery, List<MemoryNote> Notes);

    private sealed record FetchCompleted(ItemRecord? Record);

    private sealed record RecallFailed(Exception Cause);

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
