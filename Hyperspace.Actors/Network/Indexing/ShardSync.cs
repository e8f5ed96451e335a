using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>The source of the records that were copied from an index peer.</summary>
internal sealed record SyncSource(PeerId Peer);

/// <summary>
/// Copies the records in this peer's shard from the nearest index peers, so that records survive when their original replicas leave. Runs one sync at a
/// time. This type does no I/O and is not thread-safe.
/// </summary>
internal sealed class ShardSync(IndexNode node)
{
    // A new peer among this many nearest ones is copied from immediately.
    private const int EagerPeers = 3;

    // A shard grows when a nearby peer leaves. Listing all IDs again finds the records that an earlier listing omitted.
    private static readonly TimeSpan CursorLifetime = TimeSpan.FromHours(6);

    private readonly Dictionary<PeerId, Progress> _progress = [];
    private readonly Queue<ulong> _wanted = new();
    private DateTimeOffset _nextPeriodic;
    private Progress? _current;
    private int _requests;
    private bool _hasMore;

    /// <summary>Starts a sync and returns its peer, or returns null if none is due.</summary>
    public PeerId? Begin(DateTimeOffset now)
    {
        var nearest = node.Routing.IsServer ? node.Routing.GetClosestServers(new IndexKey(node.Routing.Self.DhtPosition), IndexLimits.Replicas) : [];
        foreach (var departed in _progress.Keys.Except(nearest).ToList())
        {
            _progress.Remove(departed);
        }

        var peer = nearest.Take(EagerPeers).FirstOrDefault(other => !_progress.ContainsKey(other));
        if (peer is null && now.HasReached(_nextPeriodic, IndexLimits.SyncInterval))
        {
            _nextPeriodic = now + IndexLimits.SyncInterval;
            node.Store.RemoveExpired(now);
            peer = nearest.MinBy(other => _progress.GetValueOrDefault(other)?.SyncedAt ?? DateTimeOffset.MinValue);
        }

        if (peer is not null)
        {
            Start(peer, now);
        }

        return peer;
    }

    /// <summary>Returns the next request of the running sync, or null if it is complete or this peer has stopped serving.</summary>
    public IndexSyncRequest? Next()
    {
        var isComplete = _wanted.Count == 0 && !_hasMore;
        if (_current is null || !node.Routing.IsServer || isComplete)
        {
            return null;
        }

        _requests++;
        if (_requests > IndexLimits.MaxSyncRequests)
        {
            return null;
        }

        return new IndexSyncRequest
        {
            Epoch = _current.Epoch,
            Cursor = _current.Cursor,
            Want = { _wanted },
        };
    }

    /// <summary>Processes the untrusted response to the last request.</summary>
    public void OnReply(IndexSyncReply reply, DateTimeOffset now)
    {
        var progress = _current ?? throw new InvalidOperationException("No sync is running.");
        if (_wanted.Count == 0)
        {
            progress.Listed = (reply.Epoch, reply.Cursor);
            _hasMore = reply.Ids.Count >= IndexLimits.MaxSyncIds;
            var missing = reply.Ids.Take(IndexLimits.MaxSyncIds).Where(id => node.Store.Find(id) is null);
            foreach (var id in missing)
            {
                _wanted.Enqueue(id);
            }
        }
        else
        {
            var shard = node.GetShard();
            var entries = reply.Envelopes.Take(_wanted.Count).Select(bytes => node.Open(bytes, now));
            foreach (var entry in entries.OfType<IndexEntry>())
            {
                // Authors are free to create, so the records count toward the share of the peer that supplied them.
                node.Accept(entry, progress.Source, shard);
            }

            for (var i = 0; i < Math.Max(1, reply.Processed) && _wanted.Count > 0; i++)
            {
                _wanted.Dequeue();
            }
        }

        // The cursor advances only after its records were fetched, so a failed sync is repeated.
        if (_wanted.Count == 0)
        {
            (progress.Epoch, progress.Cursor) = progress.Listed;
        }
    }

    private void Start(PeerId peer, DateTimeOffset now)
    {
        var progress = _progress.GetValueOrDefault(peer);
        if (progress is null || (now - progress.CreatedAt).Duration() >= CursorLifetime)
        {
            progress = new Progress(peer, now);
            _progress[peer] = progress;
        }

        progress.SyncedAt = now;
        _current = progress;
        _requests = 0;
        _hasMore = true;
        _wanted.Clear();
    }

    private sealed class Progress(PeerId peer, DateTimeOffset createdAt)
    {
        public SyncSource Source { get; } = new(peer);

        public DateTimeOffset CreatedAt => createdAt;

        public DateTimeOffset SyncedAt { get; set; }

        public ulong Epoch { get; set; }

        public ulong Cursor { get; set; }

        public (ulong Epoch, ulong Cursor) Listed { get; set; }
    }
}
