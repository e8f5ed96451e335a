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

    // A tombstone can be this much larger on disk than the shortest note.
    private const int MaxTombstoneExcess = 64;

    private readonly int _vnode;
    private readonly MemoryServices _services;
    private readonly StorageQuota _quota;
    private readonly MemorySet _records;
    private readonly SyncSchedule _schedule = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly IActorRef _writeFailures;
    private readonly ILoggingAdapter _log = Context.GetLogger();

    public MemoryShardActor(int vnode, MemoryServices services, StorageQuota quota)
    {
        (_vnode, _services, _quota, _writeFailures) = (vnode, services, quota, Self);

        // Replicas never decrypt private notes, even this peer's own, which are searched in its local notes instead.
        services.LocalReplicas.Index.Clear(vnode);
        _records = new MemorySet(services.Tokenizer, item => item.Item.Open, services.LocalReplicas.Index);
        Receive<ShardMessages.Put>(OnPut);
        Receive<ShardMessages.Compare>(compare =>
            Sender.Tell(SetReconciliation.CreateReply(compare.Request, _records.Ids, (ids, maxBytes) => Find(ids, maxBytes, compare.IsTrusted)))
        );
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
            // The records may have changed since the drop was requested.
            if (drop.Content == Content)
            {
                Remove([.. _records.Published]);
            }
        });
        Receive<ExpiryDue>(_ => Expire());
        Receive<WriteFailed>(failed => throw new IOException($"Failed to write storage partition {_vnode}; reloading it.", failed.Cause));
    }

    private VnodeContent Content => new(_records.PublishedCount, _records.Fingerprint);

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        _records.Load([.. _services.Store.Load(_vnode).Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>()]);
        _services.LocalReplicas.Open(_vnode, _records);
        Context.Parent.Tell(new ShardMessages.Changed(_vnode, Content, HasChanged: false));
        Timers.StartPeriodicTimer(nameof(ExpiryDue), ExpiryDue.Instance, TimeSpan.Zero, ExpiryInterval);
    }

    protected override void PostStop()
    {
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void OnPut(ShardMessages.Put put)
    {
        var (added, removed, now, before) = (new List<SignedEnvelope>(), new List<string>(), _services.Time.GetUtcNow(), Content);
        var groups = put
            .Records.Where(record => !_records.Contains(record.Id) && (record is not ItemRecord item || !(item.IsExpired(now) || _records.HasForgotten(item))))
            .GroupBy(record => (record.Scope.Author, AreNotes: record is ItemRecord));
        Refusal? refusal = null;

        // Deletions come first, because they free quota.
        foreach (var records in groups.OrderBy(group => group.Key.AreNotes))
        {
            var deleted = records.OfType<ForgetRecord>().SelectMany(_records.FindDeleted).Distinct().ToList();
            var change = StorageUsage.Of(records.Select(record => record.Envelope.Bytes.Length)) - StorageUsage.Of(deleted.Select(note => note.Bytes));

            // An author can always delete notes, even if a quota is exceeded.
            if (change.DiskBytes <= MaxTombstoneExcess * deleted.Count)
            {
                _quota.Add(records.Key.Author, change);
            }
            else if (_quota.Reserve(records.Key.Author, change, records.Key.AreNotes, now) is { } exceeded)
            {
                refusal ??= exceeded;
                continue;
            }

            var isNew = records.ToLookup(record => _records.Add(record).IsNew, record => record.Envelope);
            _quota.Add(records.Key.Author, -StorageUsage.Of(isNew[false].Select(envelope => envelope.Bytes.Length)));
            added.AddRange(isNew[true]);
            removed.AddRange(deleted.Select(note => note.Id));
        }

        NotifyIfChanged(before);

        // Write even if all records were already present. An earlier write of them may still be in flight, and writes complete in order.
        ReplyAfterWrite(_services.Store.WriteAsync(new MemoryChange(_vnode, added, removed)), Sender, refusal);
    }

    /// <summary>Deletes expired notes.</summary>
    private void Expire()
    {
        var now = (ulong)_services.Time.GetUtcNow().ToUnixTimeMilliseconds();
        Remove([.. _records.Notes.Where(note => note.ExpiresMs != 0 && note.ExpiresMs <= now).Select(note => (note.Id, note.Scope.Author, note.Bytes))]);
    }

    private void Remove(IReadOnlyList<(string Id, string Author, int Bytes)> records)
    {
        if (records.Count == 0)
        {
            return;
        }

        var before = Content;
        foreach (var (id, author, bytes) in records)
        {
            _records.Remove(id);
            _quota.Add(author, -StorageUsage.Of(bytes, 1));
        }

        ReplyAfterWrite(_services.Store.WriteAsync(new MemoryChange(_vnode, [], [.. records.Select(record => record.Id)])), ActorRefs.Nobody);
        NotifyIfChanged(before);
    }

    /// <summary>Replies to the caller once a write has completed. Until then, the change exists in memory but not yet on disk.</summary>
    private void ReplyAfterWrite(Task write, IActorRef caller, Refusal? refusal = null) =>
        write.PipeTo(
            caller,
            Self,
            () => refusal ?? (object)Akka.Done.Instance,
            e =>
            {
                if (e is DatabaseException)
                {
                    // The local file and the in-memory state both have the change, so reloading would not help.
                    return new Refusal(ErrorCodes.JournalFailed, "The peer that hosts the replica could not write to its database.");
                }

                _writeFailures.Tell(new WriteFailed(e));
                return new Refusal(ErrorCodes.JournalFailed, "The peer that hosts the replica could not write to its disk.");
            }
        );

    private (IReadOnlyList<SignedEnvelope> Found, int LookedFor) Find(IReadOnlyList<byte[]> ids, int maxBytes, bool isTrusted)
    {
        var (found, bytes) = (new List<SignedEnvelope>(), 0);
        for (var i = 0; i < ids.Count; i++)
        {
            var id = Convert.ToHexStringLower(ids[i]);
            if (!(isTrusted || _records.IsPublished(id)) || _services.Store.Find(_vnode, [id]) is not [var envelope])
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
                    .Where(record => wasWanted(record.Id) && record.Scope.Vnode == _vnode && record.Route == RecordRoute.Ring)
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

    private void NotifyIfChanged(VnodeContent before)
    {
        if (Content != before)
        {
            Context.Parent.Tell(new ShardMessages.Changed(_vnode, Content, HasChanged: true));
        }
    }

    private sealed record ExpiryDue
    {
        public static ExpiryDue Instance { get; } = new();
    }

    private sealed record Pulled(PeerId Peer, string? Failure);

    private sealed record WriteFailed(Exception Cause);
}
