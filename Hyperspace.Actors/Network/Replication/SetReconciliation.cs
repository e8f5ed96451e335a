using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>
/// The state machine that finds and requests the records that a neighbor has and this peer lacks. The two peers compare fingerprints of id ranges. A range
/// consists of all record ids with a common prefix. If the fingerprints match, the range is skipped. Otherwise it is split into smaller ranges by extending the
/// prefix by one byte. The sync ends when all missing records have been requested or a limit is reached. This type does no I/O.
/// </summary>
internal sealed class SetReconciliation(string set, IdSet localIds, int maxRequestedIds = SetReconciliation.MaxEnvelopes)
{
    /// <summary>The maximum number of id prefixes that one request can ask about.</summary>
    public const int MaxPrefixes = 256;

    /// <summary>The maximum number of ids in a request.</summary>
    public const int MaxIdsPerRequest = 1_024;

    /// <summary>
    /// The size limit for each of the two parts of a sync reply, in bytes. One part describes ranges of ids, and the other contains records. The first item of
    /// each part is always included, even if it exceeds the limit.
    /// </summary>
    public const int MaxReplyBytes = 512 * 1024;

    /// <summary>
    /// The maximum number of records that one sync fetches. Tracking that many ids takes about 16 MB of memory. The next sync fetches the rest.
    /// </summary>
    public const int MaxEnvelopes = 65_536;

    // Aborts a sync with a neighbor that keeps replying without ever finishing.
    private const int MaxRequests = 4_096;

    private const int MaxQueuedPrefixes = 262_144;

    private readonly Queue<byte[]> _prefixes = new([
        [],
    ]);
    private readonly Queue<byte[]> _wanted = new();
    private readonly HashSet<string> _requested = new(StringComparer.Ordinal);
    private SetSyncRequest? _pending;
    private int _requestCount;

    /// <summary>The reason that the sync was aborted, or null if it was not aborted.</summary>
    public string? Failure { get; private set; }

    /// <summary>Returns the next request to send, or null if the sync is finished or aborted.</summary>
    public SetSyncRequest? NextRequest()
    {
        if (_requested.Count >= maxRequestedIds)
        {
            _prefixes.Clear();
        }

        if (Failure is not null || (_prefixes.Count == 0 && _wanted.Count == 0))
        {
            return null;
        }

        _requestCount++;
        if (_requestCount > MaxRequests)
        {
            Failure = $"the sync did not finish within {MaxRequests} requests";
            return null;
        }

        _pending = new SetSyncRequest { Set = set };
        if (_wanted.Count >= MaxIdsPerRequest || _prefixes.Count == 0)
        {
            _pending.Want.AddRange(_wanted.Take(MaxIdsPerRequest).Select(UnsafeWrap));
        }
        else
        {
            _pending.Prefixes.AddRange(_prefixes.Take(MaxPrefixes).Select(UnsafeWrap));
        }

        return _pending;
    }

    /// <summary>Processes the neighbor's reply to the last request. The caller verifies and stores the records in the reply.</summary>
    public void Process(SetSyncReply reply)
    {
        var pending = _pending ?? throw new InvalidOperationException("Received a reply while no request is pending.");
        _pending = null;
        var exceedsRequest = reply.LookedFor > pending.Want.Count || reply.Ranges.Count > pending.Prefixes.Count || reply.Envelopes.Count > reply.LookedFor;
        var makesProgress = reply.LookedFor > 0 || reply.Ranges.Count > 0;
        if (exceedsRequest || !makesProgress)
        {
            Failure = "the peer's reply does not match the request";
            return;
        }

        for (var i = 0; i < reply.LookedFor; i++)
        {
            _wanted.Dequeue();
        }

        foreach (var range in reply.Ranges)
        {
            Process(_prefixes.Dequeue(), range);
        }

        if (_prefixes.Count > MaxQueuedPrefixes)
        {
            Failure ??= "the peer's ids are split into too many ranges";
        }
    }

    /// <summary>Adds a summary of the stored ids for each requested id prefix to a sync reply. Stops when the reply reaches its size limit.</summary>
    public static void AddRanges(IdSet ids, SetSyncRequest request, SetSyncReply reply, int maxBytes = MaxReplyBytes)
    {
        var bytes = 0;
        foreach (var prefix in request.Prefixes)
        {
            var range = ids.Describe(prefix.Span);
            bytes += range.CalculateSize();
            if (bytes > maxBytes && reply.Ranges.Count > 0)
            {
                break;
            }

            reply.Ranges.Add(range);
        }
    }

    /// <summary>Creates the reply to a neighbor's request.</summary>
    /// <param name="request">The request, which must be valid.</param>
    /// <param name="ids">The ids in the local set.</param>
    /// <param name="find">A function that finds the requested records up to a size limit, and also returns the number of ids that it looked up.</param>
    /// <param name="maxBytes">The size limit for each of the two parts of the reply.</param>
    public static SetSyncReply CreateReply(
        SetSyncRequest request,
        IdSet ids,
        Func<IReadOnlyList<byte[]>, int, (IReadOnlyList<SignedEnvelope> Found, int LookedFor)> find,
        int maxBytes = MaxReplyBytes
    )
    {
        var reply = new SetSyncReply();
        AddRanges(ids, request, reply, maxBytes);
        if (request.Want.Count > 0)
        {
            var (found, lookedFor) = find([.. request.Want.Select(id => id.ToByteArray())], maxBytes);
            reply.Envelopes.AddRange(found.Select(record => UnsafeByteOperations.UnsafeWrap(record.Bytes)));
            reply.LookedFor = (uint)lookedFor;
        }

        return reply;
    }

    /// <summary>Returns true if the request is well-formed and within the limits. The set name is not checked.</summary>
    public static bool IsValid(SetSyncRequest request) =>
        request.Prefixes.Count <= MaxPrefixes
        && request.Want.Count <= MaxIdsPerRequest
        && request.Prefixes.Count + request.Want.Count > 0
        && request.Prefixes.Distinct().Count() == request.Prefixes.Count
        && request.Prefixes.All(prefix => prefix.Length <= IdSet.IdBytes)
        && request.Want.All(id => id.Length == IdSet.IdBytes);

    private static ByteString UnsafeWrap(byte[] bytes) => UnsafeByteOperations.UnsafeWrap(bytes);

    private void RequestMissingIds(byte[] prefix, IdRange range)
    {
        foreach (var id in range.Ids)
        {
            var isInRange = id.Length == IdSet.IdBytes && id.Span.StartsWith(prefix);
            if (!isInRange || localIds.Contains(id.Span) || _requested.Count >= maxRequestedIds)
            {
                continue;
            }

            if (_requested.Add(Convert.ToHexStringLower(id.Span)))
            {
                _wanted.Enqueue(id.ToByteArray());
            }
        }
    }

    private void Process(byte[] prefix, IdRange range)
    {
        if (localIds.HasSameRange(prefix, range.Count, range.Fingerprint))
        {
            return;
        }

        RequestMissingIds(prefix, range);

        if (prefix.Length >= IdSet.IdBytes)
        {
            return;
        }

        var last = -1;
        foreach (var bucket in range.Buckets)
        {
            if (bucket.Byte > byte.MaxValue || bucket.Byte <= last)
            {
                Failure = "the peer's buckets are not in ascending order";
                return;
            }

            last = (int)bucket.Byte;
            byte[] childPrefix = [.. prefix, (byte)bucket.Byte];
            if (bucket.Count > 0 && _requested.Count < maxRequestedIds && !localIds.HasSameRange(childPrefix, bucket.Count, bucket.Fingerprint))
            {
                _prefixes.Enqueue(childPrefix);
            }
        }
    }
}
