using Akka.Actor;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// The actor that manages this peer's replica of one vnode (a partition of the distributed memory). It stores the vnode's records and adds their text to the
/// peer's full-text index. Records are acknowledged once they are on disk, and missing records are fetched from other replicas.
/// </summary>
internal sealed class MemoryShardActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan ExpiryInterval = TimeSpan.FromHours(1);

    private readonly int _vnode;
    private readonly MemoryServices _services;
    private MemorySet _records;
    private readonly SyncSchedule _schedule = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly IActorRef _writeFailures;
    private readonly ILoggingAdapter _log = Context.GetLogger();

    public MemoryShardActor(int vnode, MemoryServices services)
    {
        (_vnode, _services, _writeFailures) = (vnode, services, Self);
        _records = ResetRecords();
        Receive<ShardMessages.Put>(OnPut);
        Receive<ShardMessages.Compare>(compare => Sender.Tell(SetReconciliation.CreateReply(compare.Request, _records.Ids, Find)));
        Receive<ShardMessages.FindMissing>(missing =>
            Sender.Tell(new MemoryMissingReply { Ids = { missing.Request.Ids.Where(id => !_records.Contains(Convert.ToHexStringLower(id.Span))) } })
        );
        Receive<ShardMessages.Pull>(pull =>
        {
            _schedule.Add(pull.Peer);
            PullNext();
        });
        Receive<Pulled>(OnPulled);
        Receive<ShardMessages.Drop>(drop =>
        {
            if (drop.Content != Content)
            {
                // The records changed after the drop was requested.
                return;
            }

            var freedBytes = _records.Notes.Select(note => (note.Scope.Author, -(long)note.Bytes)).ToList();
            _records = ResetRecords();
            _services.LocalReplicas.Open(_vnode, _records);
            ReplyAfterWrite(services.Store.DropAsync(_vnode), ActorRefs.Nobody);
            NotifyContentChanged(freedBytes);
        });
        Receive<ExpiryDue>(_ => Expire());
        Receive<WriteFailed>(failed => throw new IOException($"Failed to write storage partition {_vnode}; reloading it.", failed.Cause));
    }

    private VnodeContent Content => new(_records.Count, _records.Fingerprint);

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        _records.Load([.. _services.Store.Load(_vnode).Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>()]);
        _services.LocalReplicas.Open(_vnode, _records);
        NotifyContentChanged([]);
        Timers.StartPeriodicTimer(nameof(ExpiryDue), ExpiryDue.Instance, TimeSpan.Zero, ExpiryInterval);
    }

    protected override void PostStop()
    {
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void OnPut(ShardMessages.Put put)
    {
        var (added, removed, now) = (new List<SignedEnvelope>(), new List<NoteInfo>(), _services.Time.GetUtcNow());
        foreach (var record in put.Records.Where(record => record is not ItemRecord item || !item.IsExpired(now)))
        {
            var addition = _records.Add(record);
            removed.AddRange(addition.Removed);
            if (addition.IsNew)
            {
                added.Add(record.Envelope);
            }
        }

        // Update the quota before replying, so that the author's next note is checked against the new usage.
        if (added.Count + removed.Count > 0)
        {
            NotifyContentChanged(
                added
                    .Select(envelope => (Author: envelope.Author.ToString(), Bytes: (long)envelope.Bytes.Length))
                    .Concat(removed.Select(note => (note.Scope.Author, -(long)note.Bytes)))
            );
        }

        // Write even if all records were already present. An earlier write of them may still be in flight, and writes complete in order.
        ReplyAfterWrite(_services.Store.WriteAsync(new MemoryChange(_vnode, added, [.. removed.Select(note => note.Id)])), Sender);
    }

    /// <summary>Deletes expired notes.</summary>
    private void Expire()
    {
        var now = (ulong)_services.Time.GetUtcNow().ToUnixTimeMilliseconds();
        var expired = _records.Notes.Where(note => note.ExpiresMs != 0 && note.ExpiresMs <= now).ToList();
        if (expired.Count > 0)
        {
            expired.ForEach(note => _records.Remove(note.Id));
            ReplyAfterWrite(_services.Store.WriteAsync(new MemoryChange(_vnode, [], [.. expired.Select(note => note.Id)])), ActorRefs.Nobody);
            NotifyContentChanged(expired.Select(note => (note.Scope.Author, -(long)note.Bytes)));
        }
    }

    /// <summary>Replies to the caller once a write has completed. Until then, the change exists in memory but not yet on disk.</summary>
    private void ReplyAfterWrite(Task write, IActorRef caller) =>
        AwaitWriteAsync(write)
            .PipeTo(caller, Self, failure: e =>
            {
                if (e is DatabaseException)
                {
                    // The local file and the in-memory state both have the change, so reloading would not help.
                    return new Refusal(ErrorCodes.JournalFailed, "The peer that hosts the replica could not write to its database.");
                }

                _writeFailures.Tell(new WriteFailed(e));
                return new Refusal(ErrorCodes.JournalFailed, "The peer that hosts the replica could not write to its disk.");
            });

    // Replicas never decrypt private notes, even this peer's own, which are searched in its local notes instead.
    private MemorySet ResetRecords()
    {
        _services.LocalReplicas.Index.Clear(_vnode);
        return new MemorySet(_services.Tokenizer, item => item.Item.Open, _services.LocalReplicas.Index);
    }

    private (IReadOnlyList<SignedEnvelope> Found, int LookedFor) Find(IReadOnlyList<byte[]> ids, int maxBytes)
    {
        var (found, bytes) = (new List<SignedEnvelope>(), 0);
        for (var i = 0; i < ids.Count; i++)
        {
            if (_services.Store.Find(_vnode, [Convert.ToHexStringLower(ids[i])]) is not [var envelope])
            {
                continue;
            }

            bytes += envelope.Bytes.Length;
            if (bytes > maxBytes && found.Count > 0)
            {
                return (found, i);
            }

            found.Add(envelope);
        }

        return (found, ids.Count);
    }

    private void PullNext()
    {
        if (_schedule.Begin() is { } peer)
        {
            PullAsync(peer, _records.Ids, Context.Parent, _stopping.Token)
                .PipeTo(Self, success: failure => new Pulled(peer, failure), failure: e => new Pulled(peer, e.Message));
        }
    }

    private Task<string?> PullAsync(PeerId peer, IdSet localIds, IActorRef replicaHost, CancellationToken cancellationToken) =>
        _services.SyncClient.PullAsync(
            peer,
            new SetReconciliation(_vnode.ToString(System.Globalization.CultureInfo.InvariantCulture), localIds),
            async (envelopes, wasWanted) =>
            {
                var records = envelopes
                    .Select(bytes => MemoryRecord.Open(bytes, out _))
                    .OfType<MemoryRecord>()
                    .Where(record => wasWanted(record.Id) && record.Scope.Vnode == _vnode)
                    .ToList();
                return records.Count == 0
                    || await replicaHost.Ask<object>(new ShardMessages.Put(_vnode, records), MemoryServices.Timeout, cancellationToken).ConfigureAwait(false)
                        is Akka.Done;
            },
            cancellationToken
        );

    private void OnPulled(Pulled pulled)
    {
        _schedule.End();
        if (pulled.Failure is not null)
        {
            _log.Info("Failed to sync vnode {0} with {1}: {2}", _vnode, pulled.Peer, pulled.Failure);
        }

        PullNext();
    }

    private static async Task<Akka.Done> AwaitWriteAsync(Task write)
    {
        await write.ConfigureAwait(false);
        return Akka.Done.Instance;
    }

    private void NotifyContentChanged(IEnumerable<(string Author, long Bytes)> changes) =>
        Context.Parent.Tell(
            new ShardMessages.Changed(
                _vnode,
                Content,
                changes
                    .GroupBy(change => change.Author)
                    .ToDictionary(authorChanges => authorChanges.Key, authorChanges => authorChanges.Sum(change => change.Bytes))
            )
        );

    private sealed record ExpiryDue
    {
        public static ExpiryDue Instance { get; } = new();
    }

    private sealed record Pulled(PeerId Peer, string? Failure);

    private sealed record WriteFailed(Exception Cause);
}
