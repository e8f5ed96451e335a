using Akka.Actor;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// The actor that manages this peer's replica of one vnode (a partition of the distributed memory). It stores the vnode's records and adds their text to the
/// peer's full-text index. Records are acknowledged once they are on disk.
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
    private readonly IActorRef _writeFailures;

    public MemoryShardActor(int vnode, MemoryServices services, StorageQuota quota)
    {
        _vnode = vnode;
        _services = services;
        _quota = quota;
        _writeFailures = Self;

        // Replicas never decrypt private notes, even this peer's own, which are searched in its local notes instead.
        services.LocalReplicas.Index.Clear(vnode);
        _records = new MemorySet(services.LocalReplicas.Index);
        Receive<ShardMessages.Put>(OnPut);
        Receive<ShardMessages.Drop>(drop => Remove(drop.Ids));
        Receive<ExpiryDue>(_ => Expire());
        Receive<WriteFailed>(failed => throw new IOException($"Failed to write storage partition {_vnode}; reloading it.", failed.Cause));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        _records.Load([.. _services.Store.Load(_vnode).Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>()]);
        _records.SavedFingerprint = _records.Fingerprint;
        _services.LocalReplicas.Open(_vnode, _records);
        Timers.StartPeriodicTimer(nameof(ExpiryDue), ExpiryDue.Instance, TimeSpan.Zero, ExpiryInterval);
    }

    private void OnPut(ShardMessages.Put put)
    {
        var added = new List<SignedEnvelope>();
        var removed = new List<string>();
        var now = _services.Time.GetUtcNow();
        var groups = put.Records.Where(record => IsNeeded(record, now)).GroupBy(record => (record.Scope.Author, AreNotes: record is ItemRecord));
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

            var skippedSizes = new List<int>();
            foreach (var record in records)
            {
                if (_records.Add(record))
                {
                    added.Add(record.Envelope);
                }
                else
                {
                    skippedSizes.Add(record.Envelope.Bytes.Length);
                }
            }

            _quota.Add(records.Key.Author, -StorageUsage.Of(skippedSizes));
            removed.AddRange(deleted.Select(note => note.Id));
        }

        // Write even if all records were already present. An earlier write of them may still be in flight, and writes complete in order.
        ReplyAfterWrite(_services.Store.WriteAsync(new MemoryChange(_vnode, added, removed)), Sender, refusal);
    }

    private bool IsNeeded(MemoryRecord record, DateTimeOffset now)
    {
        if (_records.Contains(record.Id))
        {
            return false;
        }

        var isObsolete = record is ItemRecord item && (item.IsExpired(now) || _records.HasForgotten(item));
        return !isObsolete;
    }

    /// <summary>Deletes expired notes.</summary>
    private void Expire()
    {
        var now = (ulong)_services.Time.GetUtcNow().ToUnixTimeMilliseconds();
        Remove([.. _records.Notes.Where(note => note.ExpiresMs != 0 && note.ExpiresMs <= now).Select(note => note.Id)]);
    }

    private void Remove(IReadOnlyList<string> ids)
    {
        var records = ids.Select(_records.FindRecord).OfType<RecordInfo>().ToList();
        if (records.Count == 0)
        {
            return;
        }

        foreach (var record in records)
        {
            _records.Remove(record.Id);
            _quota.Add(record.Author, -StorageUsage.Of(record.Bytes, 1));
        }

        ReplyAfterWrite(_services.Store.WriteAsync(new MemoryChange(_vnode, [], [.. records.Select(record => record.Id)])), ActorRefs.Nobody);
    }

    /// <summary>Replies to the caller once a write has completed. Until then, the change exists in memory but not yet on disk.</summary>
    private void ReplyAfterWrite(Task write, IActorRef caller, Refusal? refusal = null)
    {
        var fingerprint = _records.Fingerprint;
        write.PipeTo(
            caller,
            Self,
            () =>
            {
                _records.SavedFingerprint = fingerprint;
                return refusal ?? (object)Akka.Done.Instance;
            },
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
    }

    private sealed record ExpiryDue
    {
        public static ExpiryDue Instance { get; } = new();
    }

    private sealed record WriteFailed(Exception Cause);
}
