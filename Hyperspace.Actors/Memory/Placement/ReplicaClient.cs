using Google.Protobuf;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>
/// The RPC client for peers that host replicas of the distributed memory. Failures are returned instead of thrown, so that the caller can try another replica.
/// </summary>
/// <param name="rpc">The RPC service.</param>
internal sealed class ReplicaClient(IRpc rpc)
{
    private const int MaxCallBytes = 1024 * 1024;

    // The maximum to download from one replica peer, far above any free quota.
    private const long MaxAuthoredBytes = 1L << 30;

    private const int MaxRefusalLength = 300;

    /// <summary>
    /// Asks a peer to store records that all belong to one partition (vnode). Returns null once the records are on that peer's disk, or a refusal if they were
    /// not stored.
    /// </summary>
    public async Task<Refusal?> PutAsync(PeerId peer, IReadOnlyList<SignedEnvelope> records, CancellationToken cancellationToken)
    {
        foreach (var batch in SplitIntoBatches(records))
        {
            var request = new MemoryPutRequest { Envelopes = { batch.Select(record => UnsafeByteOperations.UnsafeWrap(record.Bytes)) } };
            var (reply, failure) = await CallAsync(peer, RpcMethods.MemoryPut, request, MemoryPutReply.Parser, cancellationToken).ConfigureAwait(false);
            if (reply is null)
            {
                return new Refusal(ErrorCodes.PeerUnreachable, failure!);
            }

            if (reply.Code.Length > 0)
            {
                return new Refusal(reply.Code, UntrustedText.ToLine(reply.Message, MaxRefusalLength));
            }
        }

        return null;
    }

    /// <summary>Asks a peer which of the given records it is missing. Returns their ids, or null if the call fails.</summary>
    public async Task<IReadOnlySet<string>?> FindMissingAsync(PeerId peer, int vnode, IReadOnlyList<string> ids, CancellationToken cancellationToken)
    {
        var missing = new HashSet<string>(StringComparer.Ordinal);
        foreach (var batch in ids.Chunk(MemoryLimits.MaxIdsPerRecord))
        {
            var request = new MemoryMissingRequest { Vnode = (uint)vnode, Ids = { batch.Select(id => ByteString.CopyFrom(Convert.FromHexString(id))) } };
            var (reply, _) = await CallAsync(peer, RpcMethods.MemoryMissing, request, MemoryMissingReply.Parser, cancellationToken).ConfigureAwait(false);
            if (reply is null)
            {
                return null;
            }

            missing.UnionWith(reply.Ids.Select(id => Convert.ToHexStringLower(id.Span)));
        }

        // Otherwise, the peer could obtain any record of this peer by naming its ID.
        missing.IntersectWith(ids);
        return missing;
    }

    /// <summary>Searches the notes in the partitions (vnodes) that a peer hosts. Returns null if the call fails.</summary>
    public async Task<MemoryRecallReply?> RecallAsync(PeerId peer, MemoryRecallRequest request, CancellationToken cancellationToken) =>
        (await CallAsync(peer, RpcMethods.MemoryRecall, request, MemoryRecallReply.Parser, cancellationToken).ConfigureAwait(false)).Reply;

    /// <summary>Fetches one record from a peer. Returns null if the peer does not have the record or the call fails.</summary>
    public async Task<ReadOnlyMemory<byte>?> FindAsync(PeerId peer, int vnode, string id, CancellationToken cancellationToken)
    {
        var request = new MemoryGetRequest { Vnode = (uint)vnode, Id = ByteString.CopyFrom(Convert.FromHexString(id)) };
        var (reply, _) = await CallAsync(peer, RpcMethods.MemoryGet, request, MemoryGetReply.Parser, cancellationToken).ConfigureAwait(false);
        return reply is { Envelope.IsEmpty: false } ? (ReadOnlyMemory<byte>?)reply.Envelope.Memory : null;
    }

    /// <summary>Asks a remote peer for all records that the local peer authored. If a call fails, returns the records received so far.</summary>
    public async Task<IReadOnlyList<MemoryRecord>> GetAuthoredRecordsAsync(PeerId peer, PeerId author, CancellationToken cancellationToken) =>
        (await ReadAuthoredAsync(peer, author, [.. Enumerable.Range(0, MemoryLimits.VnodeCount)], cancellationToken).ConfigureAwait(false)).Records;

    /// <summary>
    /// Fetches this peer's own records in the given sorted vnodes from a remote peer, and verifies them. The result may include records of other vnodes.
    /// Also returns whether a call failed.
    /// </summary>
    public async Task<(IReadOnlyList<MemoryRecord> Records, bool HasFailed)> ReadAuthoredAsync(
        PeerId peer,
        PeerId author,
        List<int> vnodes,
        CancellationToken cancellationToken
    )
    {
        var records = new List<MemoryRecord>();
        var ids = new HashSet<string>(StringComparer.Ordinal);
        var request = new MemoryOwnRequest();
        var bytes = 0L;
        while (bytes < MaxAuthoredBytes)
        {
            var next = vnodes.FindIndex(vnode => vnode >= request.Vnode);
            if (next < 0)
            {
                break;
            }

            if (vnodes[next] != request.Vnode)
            {
                request = new MemoryOwnRequest { Vnode = (uint)vnodes[next] };
            }

            var (reply, _) = await CallAsync(peer, RpcMethods.MemoryOwn, request, MemoryOwnReply.Parser, cancellationToken).ConfigureAwait(false);
            if (reply is null)
            {
                return (records, HasFailed: true);
            }

            var before = records.Count;
            var opened = reply.Envelopes.Select(envelope => MemoryRecord.Open(envelope.Memory, out _)).OfType<MemoryRecord>();
            records.AddRange(opened.Where(record => record.Envelope.Author == author && ids.Add(record.Id)));

            // A stranger could send pages forever, but it cannot forge the author's records.
            if (records.Count == before)
            {
                break;
            }

            bytes += reply.CalculateSize();
            request = new MemoryOwnRequest { Vnode = reply.Vnode, After = reply.Id };
        }

        return (records, HasFailed: false);
    }

    /// <summary>Returns the fingerprints of the records that a peer stores for an author, by vnode. Returns null if the call fails.</summary>
    public async Task<IReadOnlyDictionary<int, VnodeDigest>?> GetDigestsAsync(PeerId peer, PeerId author, CancellationToken cancellationToken)
    {
        var request = new MemoryDigestRequest { Author = author.ToString() };
        var (reply, _) = await CallAsync(peer, RpcMethods.MemoryDigest, request, MemoryDigestReply.Parser, cancellationToken).ConfigureAwait(false);
        return reply?.Vnodes.Take(MemoryLimits.VnodeCount).DistinctBy(digest => digest.Number).ToDictionary(digest => (int)digest.Number);
    }

    /// <summary>Splits records into batches that each fit in one call.</summary>
    private static IEnumerable<List<SignedEnvelope>> SplitIntoBatches(IReadOnlyList<SignedEnvelope> records)
    {
        var batch = new List<SignedEnvelope>();
        var bytes = 0;
        foreach (var record in records)
        {
            if (batch.Count == MemoryLimits.MaxRecordsPerPut || (batch.Count > 0 && bytes + record.Bytes.Length > MaxCallBytes))
            {
                yield return batch;
                batch = [];
                bytes = 0;
            }

            batch.Add(record);
            bytes += record.Bytes.Length;
        }

        if (batch.Count > 0)
        {
            yield return batch;
        }
    }

    private async Task<(TReply? Reply, string? Failure)> CallAsync<TReply>(
        PeerId peer,
        string method,
        IMessage request,
        MessageParser<TReply> parser,
        CancellationToken cancellationToken
    )
        where TReply : class, IMessage<TReply>
    {
        try
        {
            var reply = await rpc.CallUnaryAsync(peer, method, request.ToByteArray(), MemoryServices.Timeout, cancellationToken).ConfigureAwait(false);
            return (parser.ParseFrom(reply.Span), null);
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
        {
            return (null, e.Message);
        }
    }
}
