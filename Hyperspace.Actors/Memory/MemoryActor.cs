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
/// This peer's own notes: keeps every one of them on its own disk, has others hold copies, and finds them again, or those that all peers share. Commands
/// wait until the notes are read from the disk.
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

    /// <param name="services">What it needs.</param>
    /// <param name="holder">The vnodes that this peer holds.</param>
    public MemoryActor(MemoryServices services, IActorRef holder)
    {
        (_services, _holder, _self, _calls) = (services, holder, Self, new HolderCalls(services.Rpc));
        (_replicator, _network) = (new RecordReplicator(services, _calls), new NetworkRecall(services, _calls));
        _progress = new CopyProgress(RetryIntervals * services.Options.AnnounceInterval);
        _reader = services.Embedder is { } model
            ? new NoteReader(model, services.Time, reason => _log.Info("Notes were ordered by their words alone, since the model gave no vector: {0}", reason))
            : null;
        Receive<OwnNotes>(notes =>
        {
            _notes = notes;
            Become(Ready);
            Stash.UnstashAll();
            ScheduleCompletion();
        });
        Receive<WriteFailed>(failed => Restart(failed, "The memory's file could not be read."));
        ReceiveAny(_ => Stash.Stash());
    }

    /// <summary>The refusal while the file cannot be written.</summary>
    public static Refusal Unwritten { get; } =
        new(ErrorCodes.JournalFailed, "The memory's file can't be used, and nothing was done. See that the disk has room; the log says why.");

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
        Receive<CheckPart>(_ => Sender.Tell(new PartChecked()));
        Receive<MemoryCommands.GetKey>(_ => Sender.Tell(new MemoryKey(_services.Private.Exported)));
        Receive<MemoryCommands.Restore>(OnRestore);
        Receive<Fetched>(OnFetched);
        ReceivesOfReaders();
        ReceivesOfCopies();
        Receive<WriteFailed>(failed => Restart(failed, "The memory's file could not be written; it is read again."));
    }

    private OwnNotes ReadNotes() => new(_services.Identity, _services.Clock, _services.Private, _services.Words, _services.Store.Load(null));

    private void OnRestore(MemoryCommands.Restore restore)
    {
        var before = _notes.Count;
        if (restore.Key is { } exported && exported != _services.Private.Exported)
        {
            if (PrivateNotes.Parse(exported) is not { } key)
            {
                Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "key is no key of the memory: 64 hex digits, as memory.export gives it."));
                return;
            }

            if (_notes.HasPrivate)
            {
                Sender.Tell(
                    new Refusal(
                        ErrorCodes.Conflict,
                        "This peer has private notes under another key, which could not be read any more. Export and forget them first."
                    )
                );
                return;
            }

            _services.Private.Replace(key);
            _notes = ReadNotes();
        }

        FetchOwnAsync().PipeTo(_self, Sender, success: records => new Fetched(records, before));
    }

    /// <summary>This peer's records from all that hold vnodes.</summary>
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

    /// <summary>Carries a decision out: on this peer's disk first, then on those of the holders.</summary>
    private void PersistAndReply(Decision decision, Func<IReadOnlyList<MemoryRecord>, MemoryChange, RecordReplicator.ReplicationResult?, object> reply)
    {
        if (decision.Refusal is { Code: ErrorCodes.NotFound } gone)
        {
            // An earlier try may have forgotten it here, and not yet in the database.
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

    /// <summary>This peer may be a holder, too: then others ask it. False when it did not take the records, or not yet.</summary>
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
            return new Refusal(ErrorCodes.Internal, "This part of the peer is starting anew. The note may be kept; memory.list tells.");
        }

        if (e is DatabaseException)
        {
            // The file has it, as memory does: reading it again would mend nothing.
            return new Refusal(ErrorCodes.JournalFailed, $"It is done here, and undone if this process ends before its database is back. {e.Message}");
        }

        _self.Tell(new WriteFailed(e, this));
        return Unwritten;
    }

    private sealed record Fetched(IReadOnlyList<MemoryRecord> Records, int Before);

    /// <summary>Writes that share a commit fail together, and one restart does for all of them.</summary>
    private void Restart(WriteFailed failed, string why)
    {
        if (failed.Writer == this)
        {
            throw new IOException(why, failed.Cause);
        }
    }

    private sealed record WriteFailed(Exception Cause, MemoryActor Writer);
}
