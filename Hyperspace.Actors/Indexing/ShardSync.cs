using Hyperspace.Actors.Common;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Indexing;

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
        _progress.Keys.Except(nearest).ToList().ForEach(departed => _progress.Remove(departed));
        var peer = nearest.Take(EagerPeers).FirstOrDefault(other => !_progress.ContainsKey(other));
        if (peer is null && now.HasReached(_nextPeriodic, IndexLimits.SyncInterval))
        {
            _nextPeriodic = now + IndexLimits.SyncInterval;
            node.Store.RemoveExpired(now);
            peer = nearest.MinBy(other => _progress.GetValueOrDefault(other)?.SyncedAt ?? DateTimeOffset.MinValue);
        }

        if (peer is not null)
        {
            _current = _progress[peer] =
                _progress.GetValueOrDefault(peer) is { } known && (now - known.CreatedAt).Duration() < CursorLifetime ? known : new Progress(peer, now);
            _current.SyncedAt = now;
            _requests = 0;
            _hasMore = true;
            _wanted.Clear();
        }

        return peer;
    }

    /// <summary>Returns the next request of the running sync, or null if it is complete or this peer has stopped serving.</summary>
    public IndexSyncRequest? Next() =>
        _current is null || !node.Routing.IsServer || (_wanted.Count == 0 && !_hasMore) || ++_requests > IndexLimits.MaxSyncRequests
            ? null
            : new IndexSyncRequest
            {
                Epoch = _current.Epoch,
                Cursor = _current.Cursor,
                Want = { _wanted },
            };

    /// <summary>Processes the untrusted response to the last request.</summary>
    public void OnReply(IndexSyncReply reply, DateTimeOffset now)
    {
        var progress = _current ?? throw new InvalidOperationException("No sync is running.");
        if (_wanted.Count == 0)
        {
            progress.Listed = (reply.Epoch, reply.Cursor);
            _hasMore = reply.Ids.Count >= IndexLimits.MaxSyncIds;
            reply.Ids.Take(IndexLimits.MaxSyncIds).Where(id => node.Store.Find(id) is null).ToList().ForEach(_wanted.Enqueue);
        }
        else
        {
            var shard = node.GetShard();
            foreach (var entry in reply.Envelopes.Take(_wanted.Count).Select(bytes => node.Open(bytes, now)).OfType<IndexEntry>())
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
