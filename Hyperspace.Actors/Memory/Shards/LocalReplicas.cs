using Google.Protobuf;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// Holds the replicated note records that this peer hosts, and their full-text index. The records are divided into partitions called vnodes, and each
/// <see cref="MemoryShardActor"/> loads one vnode. All vnodes share one index, because a query covers hundreds of them. Searches run outside the actors, on the
/// caller's thread.
/// </summary>
/// <param name="store">The store that holds the records' bytes.</param>
/// <param name="time">The time source.</param>
internal sealed class LocalReplicas(NoteStore store, TimeProvider time)
{
    // The limit for the records in one reply. An RPC message between peers is limited to 4 MiB.
    private const int MaxReplyBytes = 1024 * 1024;

    private readonly MemorySet?[] _records = new MemorySet?[MemoryLimits.VnodeCount];

    /// <summary>The full-text index of all hosted vnodes.</summary>
    public MemoryIndex Index { get; } = new();

    /// <summary>Makes the records of one vnode (a storage partition) available to searches, after its actor has loaded them.</summary>
    public void Open(int vnode, MemorySet records) => Volatile.Write(ref _records[vnode], records);

    /// <summary>Returns the records of a vnode, or null if this peer has none or has not loaded them yet.</summary>
    public MemorySet? Find(int vnode) => Volatile.Read(ref _records[vnode]);

    /// <summary>Returns the records of every loaded vnode.</summary>
    public IEnumerable<(int Vnode, MemorySet Records)> GetVnodes()
    {
        for (var vnode = 0; vnode < MemoryLimits.VnodeCount; vnode++)
        {
            if (Find(vnode) is { } records)
            {
                yield return (vnode, records);
            }
        }
    }

    /// <summary>Returns the fingerprints of an author's records. Fingerprints of unpublished records are returned only to the author.</summary>
    public MemoryDigestReply GetDigests(string author, bool isAuthor)
    {
        var digests = GetVnodes()
            .Select(vnode => (vnode.Vnode, Fingerprints: vnode.Records.GetFingerprints(author)))
            .Where(vnode => vnode.Fingerprints.Published != 0 || (isAuthor && vnode.Fingerprints.Unpublished != 0))
            .Select(vnode => new VnodeDigest
            {
                Number = (uint)vnode.Vnode,
                Published = vnode.Fingerprints.Published,
                Unpublished = isAuthor ? vnode.Fingerprints.Unpublished : 0,
            });
        return new MemoryDigestReply { Vnodes = { digests } };
    }

    /// <summary>Returns the requested ids that this peer does not store.</summary>
    public MemoryMissingReply FindMissing(MemoryMissingRequest request) => new() { Ids = { request.Ids.Where(id => !Contains((int)request.Vnode, id)) } };

    /// <summary>Returns one record. A stranger receives only published records.</summary>
    public MemoryGetReply Get(MemoryGetRequest request, bool isTrusted)
    {
        var vnode = (int)request.Vnode;
        var reply = new MemoryGetReply();
        if (Find(vnode)?.FindRecord(Convert.ToHexStringLower(request.Id.Span)) is not { } record)
        {
            return reply;
        }

        var mayRead = isTrusted || record.Route == RecordRoute.Ring;
        if (mayRead && store.Find(vnode, [record.Id]) is [var envelope])
        {
            reply.Envelope = UnsafeByteOperations.UnsafeWrap(envelope.Bytes);
        }

        return reply;
    }

    /// <summary>Searches the notes that this peer hosts and returns the best matches as a reply message.</summary>
    /// <param name="request">The search request.</param>
    /// <param name="isTrusted">Whether the caller is trusted. A stranger receives no word counts.</param>
    /// <param name="cancellationToken">A token that is canceled when the caller stops waiting.</param>
    public MemoryRecallReply Search(MemoryRecallRequest request, bool isTrusted, CancellationToken cancellationToken)
    {
        var nowMs = (ulong)time.GetUtcNow().ToUnixTimeMilliseconds();
        var filter = new NoteFilter(request.Session, request.Tags, request.SinceMs, request.UntilMs);
        var vnodes = isTrusted ? SelectVnodes(request) : QueriedVnodes.All;
        bool IsVisible(NoteInfo note) => note.Matches(filter, nowMs) && (request.Author.Length == 0 || request.Author == note.Scope.Author);

        if (request.Prefixes.Count > 0)
        {
            return CreatePrefixReply(Index.FindByPrefixes(request.Prefixes, vnodes, IsVisible, (int)request.Limit));
        }

        var result = Index.Search(request.Terms, vnodes, IsVisible, (int)request.Limit, cancellationToken);
        return CreateReply(request, isTrusted ? result : result.WithoutCounts(request.Terms.Count));
    }

    private bool Contains(int vnode, ByteString id) => Find(vnode) is { } records && records.Contains(Convert.ToHexStringLower(id.Span));

    private QueriedVnodes SelectVnodes(MemoryRecallRequest request)
    {
        var searched = request.Uncounted.Zip(request.Searched, (number, fingerprint) => (Number: (int)number, Fingerprint: fingerprint)).ToList();
        if (searched.Count == 0)
        {
            return QueriedVnodes.All;
        }

        var unsearched = Enumerable.Range(0, MemoryLimits.VnodeCount).Except(searched.Select(vnode => vnode.Number));
        var different = searched.Where(vnode => Find(vnode.Number)?.Fingerprint != vnode.Fingerprint);
        return new QueriedVnodes(unsearched, different.Select(vnode => vnode.Number));
    }

    private MemoryRecallReply CreateReply(MemoryRecallRequest request, RecallResult result)
    {
        var reply = new MemoryRecallReply { Items = RecallWire.Write(result.Items), Scopes = RecallWire.Write(result.Scopes) };
        var enclosed = request.Enclosed == 0 ? result.Candidates.Count : (int)Math.Min(request.Enclosed, (uint)result.Candidates.Count);
        var envelopes = store
            .Find(result.Candidates.Take(enclosed).Select(candidate => (candidate.Note!.Scope.Vnode, candidate.Id)), MaxReplyBytes)
            .ToDictionary(record => record.Id);
        foreach (var candidate in result.Candidates.Where((candidate, i) => i >= enclosed || envelopes.ContainsKey(candidate.Id)))
        {
            reply.Candidates.Add(RecallWire.Write(candidate, envelopes.GetValueOrDefault(candidate.Id)));
        }

        return reply;
    }

    private MemoryRecallReply CreatePrefixReply(IReadOnlyList<NoteInfo> notes)
    {
        var envelopes = store.Find(notes.Select(note => (note.Scope.Vnode, note.Id)), PrefixSearch.MaxReplyBytes).ToDictionary(record => record.Id);
        var candidates = notes
            .Where(note => envelopes.ContainsKey(note.Id))
            .Select(note => new MemoryCandidate
            {
                Id = ByteString.CopyFrom(Convert.FromHexString(note.Id)),
                Envelope = UnsafeByteOperations.UnsafeWrap(envelopes[note.Id].Bytes),
            });
        return new MemoryRecallReply { Candidates = { candidates } };
    }
}
