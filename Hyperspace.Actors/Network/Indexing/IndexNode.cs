using System.Collections.Frozen;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>Serves index requests from the local store. This type does no I/O and is not thread-safe.</summary>
/// <param name="routing">The known index peers.</param>
/// <param name="open">Verifies an untrusted record, and returns null if it is invalid.</param>
/// <param name="epoch">A random number that identifies this run of the peer.</param>
internal sealed class IndexNode(IIndexRouting routing, Func<ByteString, DateTimeOffset, IndexEntry?> open, ulong epoch)
{
    /// <summary>The size of a routing table bucket.</summary>
    public const int BucketSize = 20;

    private const int MaxSyncBytes = 256 << 10;

    /// <summary>Raised for each new record of another peer.</summary>
    public event Action<IndexEntry>? Stored;

    public IIndexRouting Routing => routing;

    public IndexStore Store { get; } = new();

    /// <summary>Returns the function that verifies records of the given kinds.</summary>
    public static Func<ByteString, DateTimeOffset, IndexEntry?> CreateVerifier(FrozenDictionary<string, IndexKind> kinds) =>
        (bytes, now) =>
            SignedEnvelope.Open(bytes.Memory, now, out _) is { } envelope && kinds.TryGetValue(envelope.Type, out var kind)
                ? IndexEntry.Create(envelope, kind, now)
                : null;

    /// <summary>Returns whether a request is within the limits.</summary>
    public static bool IsValid(IndexRequest request) =>
        request is { Keys.Count: > 0 and <= IndexLimits.MaxKeys, Known.Count: <= IndexLimits.MaxKnownIds, Envelopes.Count: <= IndexLimits.MaxPutRecords };

    /// <summary>Verifies an untrusted record. Returns null if it is invalid.</summary>
    public IndexEntry? Open(ByteString bytes, DateTimeOffset now) => open(bytes, now);

    /// <summary>Returns the known index peers that are closest to a key. If too few DHT servers are known, neighbors are appended after the servers.</summary>
    public List<IndexContact> GetClosest(IndexKey key, int count)
    {
        var servers = routing.GetClosestServers(key, count);
        var contacts = servers.Select(peer => new IndexContact(peer, IsServer: true));
        if (servers.Count < IndexLimits.MinServers)
        {
            var neighbors = routing.Neighbors.Except(servers).Select(peer => new IndexContact(peer, IsServer: false));
            contacts = contacts.Concat(neighbors.OrderBy(contact => contact.DistanceTo(key)));
        }

        return [.. contacts.Take(count)];
    }

    /// <summary>Returns a predicate that tests whether a key is in this peer's shard.</summary>
    public Func<IndexKey, bool> GetShard()
    {
        var servers = routing.GetClosestServers(new IndexKey(routing.Self.DhtPosition), Shard.SampleSize);
        return routing.IsServer ? new Shard(routing.Self, servers).Contains : _ => servers.Count < IndexLimits.MinServers;
    }

    /// <summary>Stores a record of another peer, if one of its positions is in the shard.</summary>
    public void Accept(IndexEntry entry, object source, Func<IndexKey, bool> shard)
    {
        if (entry.Positions.Any(shard) && Store.Add(entry, source, shard))
        {
            Stored?.Invoke(entry);
        }
    }

    /// <summary>
    /// Returns the records under the given keys, up to a size limit. Records are taken from the keys round-robin, so a key with many records cannot crowd
    /// out the others.
    /// </summary>
    public List<IndexEntry> Read(IReadOnlyList<IndexKey> keys, IReadOnlySet<ulong> known, long maxBytes, DateTimeOffset now)
    {
        var entries = new List<IndexEntry>();
        var ranked = keys.SelectMany(key => Store.Get(key, now).Where(entry => !known.Contains(entry.Id)).Index());
        foreach (var (_, entry) in ranked.OrderBy(item => item.Index))
        {
            if (entry.Envelope.Bytes.Length <= maxBytes)
            {
                maxBytes -= entry.Envelope.Bytes.Length;
                entries.Add(entry);
            }
        }

        return entries;
    }

    /// <summary>Responds to a valid request of <c>index.find</c>, <c>index.get</c>, <c>index.search</c> or <c>index.put</c>.</summary>
    /// <param name="method">The RPC method.</param>
    /// <param name="request">The request.</param>
    /// <param name="caller">The authenticated caller.</param>
    /// <param name="source">The caller's public address block, or the caller if it has none.</param>
    /// <param name="now">The current time.</param>
    public IndexReply Serve(string method, IndexRequest request, PeerId caller, object source, DateTimeOffset now)
    {
        List<IndexKey> keys = [.. request.Keys.Distinct().Select(key => new IndexKey(key))];
        var closer = keys.SelectMany(key => GetClosest(key, IndexLimits.Replicas)).Where(contact => contact.Peer != caller).Distinct();
        var reply = new IndexReply { Closer = { closer.Select(contact => routing.Encode(contact, caller)).OfType<IndexPeer>() } };
        switch (method)
        {
            case RpcMethods.IndexGet:
                var entries = Read(keys, request.Known.ToHashSet(), Math.Min(request.MaxBytes, IndexLimits.MaxReplyBytes), now);
                reply.Envelopes.Add(entries.Select(Wrap));
                reply.Found.Add(keys.Where(key => Store.Get(key, now).Any()).Select(key => key.Value));
                break;
            case RpcMethods.IndexSearch:
                var postings = keys.Take(IIndex.MaxSearchTerms).SelectMany(key => Store.Search(key.Prefix, now));
                reply.Postings.Add(postings.Select(posting => ((ulong)posting.Term.Value << 32) | posting.Key.Value));
                break;
            case RpcMethods.IndexPut:
                Put(request, keys, reply, caller, source, now);
                break;
        }

        return reply;
    }

    /// <summary>Responds to <c>index.sync</c> with the IDs of new records in the caller's shard, or with the requested records.</summary>
    public IndexSyncReply ServeSync(IndexSyncRequest request, PeerId caller, DateTimeOffset now)
    {
        var reply = new IndexSyncReply { Epoch = epoch, Cursor = request.Epoch == epoch ? request.Cursor : 0 };
        if (request.Want.Count > 0)
        {
            AddRecords(reply, request.Want);
        }
        else
        {
            AddNewIds(reply, caller, now);
        }

        return reply;
    }

    private void Put(IndexRequest request, List<IndexKey> keys, IndexReply reply, PeerId caller, object source, DateTimeOffset now)
    {
        var shard = GetShard();
        reply.Found.Add(keys.Where(shard).Select(key => key.Value));
        if (reply.Found.Count == 0)
        {
            return;
        }

        foreach (var (position, bytes) in request.Envelopes.Index())
        {
            if (Write(bytes, caller, source, shard, now) is { } reason)
            {
                reply.Rejected.Add(new IndexRejection { Position = (uint)position, Reason = reason });
            }
        }
    }

    // Returns the reason why the record is not in the store afterwards, or null if it is.
    private string? Write(ByteString bytes, PeerId caller, object source, Func<IndexKey, bool> shard, DateTimeOffset now)
    {
        if (open(bytes, now) is not { } entry)
        {
            return SignedEnvelope.Open(bytes.Memory, now, out var reason) is null ? reason : "the record is invalid, too old, or of a type that is not indexed";
        }

        if (entry.Envelope.Author != caller)
        {
            return "the caller is not the record's author";
        }

        if (!entry.Positions.Any(shard))
        {
            return "the record's key is outside the callee's shard";
        }

        Accept(entry, source, shard);
        return Store.Find(entry.Id) is null ? "the callee has a newer version of the record, or no capacity for it" : null;
    }

    private void AddRecords(IndexSyncReply reply, IEnumerable<ulong> ids)
    {
        var bytes = 0;
        foreach (var id in ids.Take(IndexLimits.MaxSyncIds))
        {
            reply.Processed++;
            if (Store.Find(id) is { } entry)
            {
                reply.Envelopes.Add(Wrap(entry));
                bytes += entry.Envelope.Bytes.Length;
            }

            if (bytes >= MaxSyncBytes)
            {
                break;
            }
        }
    }

    private void AddNewIds(IndexSyncReply reply, PeerId caller, DateTimeOffset now)
    {
        var servers = routing.GetClosestServers(new IndexKey(caller.DhtPosition), Shard.SampleSize + 1);
        var shard = new Shard(caller, servers.Append(routing.Self));
        foreach (var (entry, cursor) in Store.GetAfter(reply.Cursor))
        {
            reply.Cursor = cursor;
            if (entry.ExpiresAt > now && entry.Positions.Any(shard.Contains))
            {
                reply.Ids.Add(entry.Id);
            }

            if (reply.Ids.Count >= IndexLimits.MaxSyncIds)
            {
                break;
            }
        }
    }

    private static ByteString Wrap(IndexEntry entry) => UnsafeByteOperations.UnsafeWrap(entry.Envelope.Bytes);
}
