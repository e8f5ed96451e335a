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
/// Manages this peer's own notes. The actor stores every note on the local disk, replicates it to other peers, and searches either the local notes or the notes
/// shared by all peers. Commands are stashed until the notes have been loaded from disk.
/// </summary>
internal sealed partial class MemoryActor : HandlerActor, IWithTimers, IWithUnboundedStash
{
    private readonly MemoryServices _services;
    private readonly IActorRef _holder;
    private readonly IActorRef _self;
    private readonly HolderCalls _calls;
    private readonly RecordReplicator _replicator;
    private readonly NetworkRecall _network;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly NoteReader? _reader;
    private OwnNotes _notes = null!;

    /// <param name="services">The shared memory services.</param>
    /// <param name="holder">The actor that hosts this peer's vnode replicas.</param>
    public MemoryActor(MemoryServices services, IActorRef holder)
    {
        (_services, _holder, _self, _calls) = (services, holder, Self, new HolderCalls(services.Rpc));
        (_replicator, _network) = (new RecordReplicator(services, _calls), new NetworkRecall(services, _calls));
        _progress = new CopyProgress(RetryIntervals * services.Options.AnnounceInterval);
        _reader = services.Embedder is { } model
            ? new NoteReader(model, services.Time, reason => _log.Info("The embedding model returned no vector, so notes were ranked by keywords only: {0}", reason))
            : null;
        Receive<OwnNotes>(notes =>
        {
            _notes = notes;
            Become(Ready);
            Stash.UnstashAll();
            ScheduleCompletion();
        });
        Receive<WriteFailed>(failed => Restart(failed, "Failed to read the memory database file."));
        ReceiveAny(_ => Stash.Stash());
    }

    /// <summary>The refusal that is returned while the memory database file cannot be written.</summary>
    public static Refusal Unwritten { get; } =
        new(ErrorCodes.JournalFailed, "The memory database file is unavailable, and nothing was done. Check that the disk has free space, and see the log for the cause.");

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
                new MemoryStored(NoteId.Of(records[0].Scope.Vnode, records[0].Id), 1 + result!.Copies, result.Refusal?.Message)
            )
        );
        Receive<MemoryCommands.Forget>(forget => PersistAndReply(_notes.Decide(forget), (_, change, _) => new MemoriesForgotten(change.Removed.Count)));
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult()));
        Receive<MemoryCommands.GetKey>(_ => Sender.Tell(new MemoryKey(_services.Private.Exported)));
        Receive<MemoryCommands.Restore>(OnRestore);
        Receive<Fetched>(OnFetched);
        ReceivesOfReaders();
        ReceivesOfCopies();
        Receive<WriteFailed>(failed => Restart(failed, "Failed to write the memory database file; reloading it."));
    }

    private OwnNotes ReadNotes() => new(_services.Identity, _services.Clock, _services.Private, _services.Words, _services.Store.Load(null));

    private void OnRestore(MemoryCommands.Restore restore)
    {
        var before = _notes.Count;
        if (restore.Key is { } exported && exported != _services.Private.Exported)
        {
            if (PrivateNotes.Parse(exported) is not { } key)
            {
                Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "Invalid key: expected 64 hex digits, as returned by memory.export."));
                return;
            }

            if (_notes.HasPrivate)
            {
                Sender.Tell(
                    new Refusal(
                        ErrorCodes.Conflict,
                        "This peer has private notes encrypted with a different key, and replacing the key would make them unreadable. "
                            + "Export and forget those notes first."
                    )
                );
                return;
            }

            _services.Private.Replace(key);
            _notes = ReadNotes();
        }

        FetchOwnAsync().PipeTo(_self, Sender, success: records => new Fetched(records, before));
    }

    /// <summary>Fetches the records that this peer authored from all ring members.</summary>
    private async Task<IReadOnlyList<MemoryRecord>> FetchOwnAsync()
    {
        var pages = new List<IReadOnlyList<ReadOnlyMemory<byte>>>();
        foreach (
            var some in _services.Current.Value.Ring.Members.Select(member => member.Peer).Where(peer => peer != _services.Self).Chunk(MemoryLimits.MaxAsked)
        )
        {
            pages.AddRange(await Task.WhenAll(some.Select(peer => _calls.OwnAsync(peer, _stopping.Token))).ConfigureAwait(false));
        }

        return
        [
            .. pages
                .SelectMany(page => page)
                .Select(bytes => MemoryRecord.Open(bytes, out _))
                .OfType<MemoryRecord>()
                .Where(record => record.Scope.Author == _services.Self.ToString())
                .DistinctBy(record => record.Id),
        ];
    }

    private void OnFetched(Fetched fetched)
    {
        var change = _notes.Apply(fetched.Records);
        var restored = new MemoriesRestored(_notes.Count - fetched.Before);
        _services.Store.WriteAsync(change).PipeTo(Sender, Self, () => restored, Failed);
    }

    /// <summary>Executes a decision by writing its records to the local disk, then to the replicas, and sends the reply.</summary>
    private void PersistAndReply(Decision decision, Func<IReadOnlyList<MemoryRecord>, MemoryChange, RecordReplicator.ReplicationResult?, object> reply)
    {
        if (decision.Refusal is { Code: ErrorCodes.NotFound } gone)
        {
            // An earlier attempt may have deleted the note locally but not yet in the database, so flush first.
            _services.Store.WriteAsync(new MemoryChange(null, [], [])).PipeTo(Sender, Self, () => gone, Failed);
            return;
        }

        if (decision.Refusal is not null)
        {
            Sender.Tell(decision.Refusal);
            return;
        }

        PersistAsync(decision.Records, _notes.Apply(decision.Records), reply).PipeTo(Sender, Self, failure: Failed);
    }

    private async Task<object> PersistAsync(
        IReadOnlyList<MemoryRecord> records,
        MemoryChange change,
        Func<IReadOnlyList<MemoryRecord>, MemoryChange, RecordReplicator.ReplicationResult?, object> reply
    )
    {
        await _services.Store.WriteAsync(change).ConfigureAwait(false);
        FaultPoints.Hit("memory.written");
        var results = await Task.WhenAll(records.GroupBy(record => record.Scope.Vnode).Select(ofVnode => ReplicateAsync(ofVnode.Key, [.. ofVnode])))
            .ConfigureAwait(false);
        return reply(records, change, results.FirstOrDefault());
    }

    private async Task<RecordReplicator.ReplicationResult> ReplicateAsync(int vnode, IReadOnlyList<MemoryRecord> records)
    {
        var others = _replicator.PutAsync(vnode, [.. records.Select(record => record.Envelope)], _stopping.Token);
        var isHeld = await HoldAsync(vnode, records).ConfigureAwait(false);
        var result = await others.ConfigureAwait(false);
        _self.Tell(new Copied(vnode, result.IsComplete && isHeld));
        return result;
    }

    /// <summary>
    /// Stores records in the local replica if this peer is a replica for the vnode, because other peers then query it. Returns false if the replica rejected
    /// the records or timed out.
    /// </summary>
    private async Task<bool> HoldAsync(int vnode, IReadOnlyList<MemoryRecord> records)
    {
        if (!_services.Current.Value.Ring.IsHolder(_services.Self, vnode))
        {
            return true;
        }

        try
        {
            return await _holder.Ask<object>(new ShardMessages.Put(vnode, records), MemoryServices.Timeout, _stopping.Token).ConfigureAwait(false) is Akka.Done;
        }
        catch (AskTimeoutException)
        {
            return false;
        }
    }

    private Refusal Failed(Exception e)
    {
        if (e.GetBaseException() is OperationCanceledException)
        {
            return new Refusal(ErrorCodes.Internal, "The memory component is restarting, and the note may or may not have been stored. Check with memory.list.");
        }

        if (e is DatabaseException)
        {
            // The local file and the in-memory state both have the change, so reloading would not help.
            return new Refusal(ErrorCodes.JournalFailed, $"The change was applied locally but not saved to the database. "
                + $"The change is lost if this process exits before the database is available again. {e.Message}");
        }

        _self.Tell(new WriteFailed(e, this));
        return Unwritten;
    }

    private sealed record Fetched(IReadOnlyList<MemoryRecord> Records, int Before);

    /// <summary>
    /// Restarts the actor after a write failure. Writes in the same commit fail together, so failures from a previous actor instance are ignored.
    /// </summary>
    private void Restart(WriteFailed failed, string why)
    {
        if (failed.Writer == this)
        {
            throw new IOException(why, failed.Cause);
        }
    }

    private sealed record WriteFailed(Exception Cause, MemoryActor Writer);
}
