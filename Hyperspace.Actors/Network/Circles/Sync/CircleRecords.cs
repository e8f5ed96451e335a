using System.Collections.Concurrent;
using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>
/// Stores the records that members send (<c>circle.put</c>), and serves this peer's records to their syncs (<c>circle.reconcile</c> and <c>circle.get</c>).
/// This type is thread-safe.
/// </summary>
internal sealed partial class CircleRecords
{
    // These lists fit into one message, and name over 100,000 records.
    private const int MaxOwnLists = 240;

    private readonly ConcurrentDictionary<string, ServedSet> _sets = new();
    private readonly RecordStore _store;
    private readonly SyncTimes _syncs;
    private readonly CircleRpc _rpc;
    private readonly ILogger _logger;

    public CircleRecords(RecordStore store, SyncTimes syncs, CircleRpc rpc, ILogger<CircleRecords> logger)
    {
        _store = store;
        _syncs = syncs;
        _rpc = rpc;
        _logger = logger;
        store.Committed += OnCommitted;
    }

    /// <summary>Raised like <see cref="RecordStore.Committed"/>, but once the served sets have the changes, so a handler can ask members to sync.</summary>
    public event Action<RecordCommit>? Committed;

    /// <summary>Registers the RPC handlers.</summary>
    public void Serve()
    {
        _rpc.Handle(RpcMethods.CirclePut, RecordBatch.Parser, Put);
        _rpc.Handle(RpcMethods.CircleReconcile, SetRanges.Parser, (circleId, _, request) => Reconcile(circleId, request));
        _rpc.Handle(RpcMethods.CircleGet, RecordIds.Parser, Get);
    }

    /// <summary>Returns the records of a circle that its members may receive.</summary>
    public ItemSet GetItems(string circleId) => _sets.GetOrAdd(circleId, id => new ServedSet(_store, id)).Read();

    /// <summary>Returns this peer's latest record lists for a circle that it has left, newest first.</summary>
    public IEnumerable<SignedEnvelope> GetOwnLists(string circleId) =>
        _store
            .List([EnvelopeTypes.RecordList])
            .Where(row => row.CircleId == circleId)
            .OrderByDescending(row => row.Time)
            .Take(MaxOwnLists)
            .Select(row => _store.Find(row.Id))
            .OfType<SignedEnvelope>();

    /// <summary>Verifies records, and stores them in one commit, whatever their timestamps.</summary>
    /// <returns>The indexes of the records that are not acceptable.</returns>
    /// <exception cref="RpcException">The store failed.</exception>
    public List<uint> Ingest(string circleId, IReadOnlyList<ByteString> received)
    {
        var records = received.Select(bytes => SignedEnvelope.OpenAnyAudience(bytes.Memory, null, out _)).ToList();
        var valid = records.OfType<SignedEnvelope>().Where(record => record.Audience.CircleId == circleId).ToList();
        try
        {
            var accepted = valid.Select(record => record.Id).Except(_store.Import(valid).Rejected.Select(row => row.Id)).ToHashSet();
            return [.. records.Index().Where(one => one.Item is null || !accepted.Contains(one.Item.Id)).Select(one => (uint)one.Index)];
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            LogStoreFailed(_logger, valid.Count, e.Message);
            throw new RpcException(RpcStatus.Unavailable, "The records could not be stored. Check the disk or the database of the receiving peer.", e);
        }
    }

    private void OnCommitted(RecordCommit commit)
    {
        foreach (var (_, set) in _sets)
        {
            set.Apply(commit);
        }

        Committed?.Invoke(commit);
    }

    private RecordBatchResult Put(string circleId, PeerId member, RecordBatch batch)
    {
        var rejected = Ingest(circleId, batch.Envelopes);
        if (rejected.Count == 0)
        {
            _syncs.Mark(circleId, member.ToString());
        }

        return new RecordBatchResult { Rejected = { rejected } };
    }

    private SetRanges Reconcile(string circleId, SetRanges request) =>
        SetReconciliation.IsValid(request)
            ? SetReconciliation.Respond(GetItems(circleId), request, SyncLimits.MaxRangesBytes)
            : throw new RpcException(RpcStatus.InvalidArgument, "Invalid ranges: they are malformed, not in ascending order, or too many.");

    private RecordBatch Get(string circleId, PeerId member, RecordIds request)
    {
        if (request.Ids.Count > SyncLimits.MaxIdsPerRequest)
        {
            throw new RpcException(RpcStatus.InvalidArgument, $"The request has {request.Ids.Count} IDs; the maximum is {SyncLimits.MaxIdsPerRequest}.");
        }

        var batch = new RecordBatch();
        var room = _rpc.GetMaxBytes(member);
        foreach (var id in request.Ids.TakeWhile(_ => room > 0))
        {
            batch.Processed++;
            if (_store.FindServed(circleId, id.ToByteArray()) is { } record)
            {
                batch.Envelopes.Add(UnsafeByteOperations.UnsafeWrap(record.Bytes));
                room -= record.Bytes.Length;
            }
        }

        return batch;
    }

    [LoggerMessage(EventId = 3103, Level = LogLevel.Error, Message = "Failed to store {Count} circle records: {Error}")]
    private static partial void LogStoreFailed(ILogger logger, int count, string error);
}
