using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Manages this peer's own notes. The actor stores every note on the local disk and replicates it to other peers. It can search either the local notes or the
/// notes shared by all peers. Commands are stashed until the notes have been loaded from disk.
/// </summary>
internal sealed partial class MemoryActor : HandlerActor, IWithTimers, IWithUnboundedStash
{
    private readonly MemoryServices _services;
    private readonly IActorRef _replicaHost;
    private readonly IActorRef _self;
    private readonly ReplicaClient _replicaClient;
    private readonly RecordReplicator _replicator;
    private readonly NetworkRecall _network;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly NoteReranker? _reranker;
    private LocalNotes _notes = null!;

    /// <param name="services">The shared memory services.</param>
    /// <param name="replicaHost">The actor that hosts this peer's vnode replicas.</param>
    public MemoryActor(MemoryServices services, IActorRef replicaHost)
    {
        (_services, _replicaHost, _self, _replicaClient) = (services, replicaHost, Self, new ReplicaClient(services.Rpc));
        (_replicator, _network) = (new RecordReplicator(services, _replicaClient), new NetworkRecall(services, _replicaClient));
        _repairs = new ReplicaRepairScheduler(RetryIntervals * services.Options.AnnounceInterval);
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
            ScheduleRepair();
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
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void Ready()
    {
        Receive<MemoryCommands.Store>(store =>
            PersistAndReply(_notes.Decide(store, _services.Time.GetUtcNow()), (records, _, result) =>
                new MemoryStored(NoteId.Format(records[0].Scope.Vnode, records[0].Id), 1 + result!.ReplicaCount, result.Refusal?.Message)
            )
        );
        Receive<MemoryCommands.Forget>(forget => PersistAndReply(_notes.Decide(forget), (_, change, _) => new MemoriesForgotten(change.Removed.Count)));
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult()));
        Receive<MemoryCommands.GetKey>(_ => Sender.Tell(new MemoryKey(_services.Encryption.ExportedKey)));
        Receive<MemoryCommands.Restore>(OnRestore);
        Receive<Fetched>(OnFetched);
        RegisterQueryHandlers();
        RegisterRepairHandlers();
        Receive<WriteFailed>(failed => Restart(failed, "Failed to write the memory database file; reloading it."));
    }

    private LocalNotes ReadNotes() => new(_services.Identity, _services.Clock, _services.Encryption, _services.Tokenizer, _services.Store.Load(null));

    private void OnRestore(MemoryCommands.Restore restore)
    {
        var before = _notes.Count;
        if (restore.Key is { } exported && exported != _services.Encryption.ExportedKey)
        {
            if (NoteEncryption.ParseKey(exported) is not { } key)
            {
                Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "Invalid key: expected 64 hex digits, as returned by memory.export."));
                return;
            }

            if (_notes.HasPrivate)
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
            _notes = ReadNotes();
        }

        FetchAuthoredRecordsAsync().PipeTo(_self, Sender, success: records => new Fetched(records, before));
    }

    /// <summary>Retrieves this peer's own memory records by querying every other peer that hosts replicas.</summary>
    private async Task<IReadOnlyList<MemoryRecord>> FetchAuthoredRecordsAsync()
    {
        var pages = new List<IReadOnlyList<ReadOnlyMemory<byte>>>();
        foreach (
            var batch in _services
                .Current.Value.Ring.Members.Select(member => member.Peer)
                .Where(peer => peer != _services.LocalPeerId)
                .Chunk(MemoryLimits.MaxQueriedPeers)
        )
        {
            pages.AddRange(await Task.WhenAll(batch.Select(peer => _replicaClient.GetAuthoredRecordsAsync(peer, _stopping.Token))).ConfigureAwait(false));
        }

        return
        [
            .. pages
                .SelectMany(page => page)
                .Select(bytes => MemoryRecord.Open(bytes, out _))
                .OfType<MemoryRecord>()
                .Where(record => record.Scope.Author == _services.LocalPeerId.ToString())
                .DistinctBy(record => record.Id),
        ];
    }

    private void OnFetched(Fetched fetched)
    {
        var change = _notes.Apply(fetched.Records);
        var restored = new MemoriesRestored(_notes.Count - fetched.Before);
        _services.Store.WriteAsync(change).PipeTo(Sender, Self, () => restored, HandleWriteFailure);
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

        PersistAsync(decision.Records, _notes.Apply(decision.Records), reply).PipeTo(Sender, Self, failure: HandleWriteFailure);
    }

    private async Task<TReply> PersistAsync<TReply>(
        IReadOnlyList<MemoryRecord> records,
        MemoryChange change,
        Func<IReadOnlyList<MemoryRecord>, MemoryChange, RecordReplicator.ReplicationResult?, TReply> reply
    )
    {
        await _services.Store.WriteAsync(change).ConfigureAwait(false);
        FaultPoints.Hit("memory.written");
        var results = await Task.WhenAll(
                records.GroupBy(record => record.Scope.Vnode).Select(vnodeRecords => ReplicateAsync(vnodeRecords.Key, [.. vnodeRecords]))
            )
            .ConfigureAwait(false);
        return reply(records, change, results.FirstOrDefault());
    }

    private async Task<RecordReplicator.ReplicationResult> ReplicateAsync(int vnode, IReadOnlyList<MemoryRecord> records)
    {
        var remoteWrites = _replicator.PutAsync(vnode, [.. records.Select(record => record.Envelope)], _stopping.Token);
        var isStoredLocally = await StoreInLocalReplicaAsync(vnode, records).ConfigureAwait(false);
        var result = await remoteWrites.ConfigureAwait(false);
        _self.Tell(new Replicated(vnode, result.IsComplete && isStoredLocally));
        return result;
    }

    /// <summary>
    /// Stores records in this peer's own replica of their partition (vnode), so that other peers' searches find them. Does nothing if this peer hosts no
    /// replica of that partition. Returns false if the replica rejected the records or timed out.
    /// </summary>
    private async Task<bool> StoreInLocalReplicaAsync(int vnode, IReadOnlyList<MemoryRecord> records)
    {
        if (!_services.Current.Value.Ring.IsReplica(_services.LocalPeerId, vnode))
        {
            return true;
        }

        try
        {
            return await _replicaHost.Ask<object>(new ShardMessages.Put(vnode, records), MemoryServices.Timeout, _stopping.Token).ConfigureAwait(false)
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

    private sealed record Fetched(IReadOnlyList<MemoryRecord> Records, int Before);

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
