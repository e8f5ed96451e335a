using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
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
/// Sends circle records to members (<c>circle.push</c>) and fetches missed records from them (<c>circle.sync</c>). Records do not use GossipSub, because a
/// subscription is announced to every neighbor and would reveal which peers share a circle.
/// </summary>
internal sealed partial class CircleRecords(
    CurrentCircles circles,
    RecordStore store,
    SyncTimes syncs,
    IRpc rpc,
    ISwitch network,
    TimeProvider time,
    ILogger<CircleRecords> logger
)
{
    // Further records are left to the sync that a skipped push requests.
    private const int MaxConcurrentPushes = 192;

    private const int MinSkippedIds = 65_536;
    private const int MaxPullRounds = 32;

    // These lists fit into one message, and name over 100,000 records.
    private const int MaxOwnLists = 240;

    // A reply must arrive within the timeout of a sync request, also through a slow public relay.
    private const int MaxRelayedReplyBytes = 64 * 1024;
    private static readonly TimeSpan PushTimeout = TimeSpan.FromSeconds(3);
    private readonly ConcurrentDictionary<string, SyncState> _states = new();
    private int _activePushes;

    /// <summary>Raised when a connected member must be synced in both directions, with the circle's ID and the member.</summary>
    public event Action<string, PeerId>? PushFailed;

    /// <summary>Registers the RPC handlers.</summary>
    public void Serve()
    {
        store.Committed += OnCommitted;
        rpc.Handle(RpcMethods.CirclePush, (call, _) => ServeEncrypted(call, (circle, record) => AcceptPush(circle, record, call.Caller)));
        rpc.Handle(RpcMethods.CircleSync, (call, _) => ServeEncrypted(call, (circle, request) => CreateSyncReply(circle, request, call.Caller)));
    }

    /// <summary>Returns the number of a circle's records on this peer.</summary>
    public int CountRecords(string circleId) => GetIds(circleId).Count;

    /// <summary>Returns this peer's latest record lists for a circle that it has left, newest first.</summary>
    public IEnumerable<SignedEnvelope> GetOwnLists(string circleId) =>
        store
            .List([EnvelopeTypes.RecordList])
            .Where(row => row.CircleId == circleId)
            .OrderByDescending(row => row.Time)
            .Take(MaxOwnLists)
            .Select(row => store.Find(row.Id))
            .OfType<SignedEnvelope>();

    /// <summary>Sends stored records to the connected members, and returns the number of members that confirmed all of them.</summary>
    public async Task<int> SendAsync(string circleId, IReadOnlyList<SignedEnvelope> records)
    {
        var members = GetConnectedMembers(circleId);
        var confirmations = await Task.WhenAll(members.Select(peer => PushAsync(circleId, peer, records))).ConfigureAwait(false);
        return confirmations.Count(isStored => isStored);
    }

    /// <summary>Fetches the records that a member has and this peer lacks. Returns null on success, or the reason for the failure.</summary>
    public async Task<string?> PullAsync(string circleId, PeerId member, CancellationToken cancellationToken)
    {
        // Concurrent pulls would download each missing record from every member.
        var state = GetState(circleId);
        await state.Pulling.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            for (var round = 1; ; round++)
            {
                var (error, mayHaveMore) = await PullRoundAsync(circleId, member, state, cancellationToken).ConfigureAwait(false);
                if (mayHaveMore && round < MaxPullRounds)
                {
                    continue;
                }

                if (error is null)
                {
                    syncs.Mark(circleId, member.ToString());
                }

                return error;
            }
        }
        finally
        {
            state.Pulling.Release();
        }
    }

    private async Task<(string? Error, bool MayHaveMore)> PullRoundAsync(string circleId, PeerId member, SyncState state, CancellationToken cancellationToken)
    {
        var stored = 0;
        var skipped = state.Skipped;
        var client = new SyncClient(new EncryptedRpc(this, circleId), RpcMethods.CircleSync, time);
        var reconciliation = new SetReconciliation("", GetIds(circleId).Union(skipped.GetAll()), SetReconciliation.MaxEnvelopes);
        var error = await client.PullAsync(member, reconciliation, Store, cancellationToken).ConfigureAwait(false);

        // A round ends at a limit of size or time, and a former author's records are accepted only once their list has arrived.
        var largeRound = error is null ? SetReconciliation.MaxEnvelopes / 2 : SetReconciliation.MaxIdsPerRequest;
        return (error, MayHaveMore: skipped != state.Skipped || stored > largeRound);

        bool Store(IReadOnlyList<ReadOnlyMemory<byte>> records)
        {
            var count = Ingest(circleId, records);
            stored += count ?? 0;
            return count is not null;
        }
    }

    private byte[] AcceptPush(LocalCircle circle, byte[] record, PeerId member)
    {
        if (Ingest(circle.Id, [record]) != 1)
        {
            throw Denied();
        }

        syncs.Mark(circle.Id, member.ToString());
        return [];
    }

    private SyncState GetState(string circleId) => _states.GetOrAdd(circleId, _ => new SyncState());

    // A commit replaces the box, so a set that was read before the commit is never used after it.
    private IdSet GetIds(string circleId) => GetState(circleId).Ids.Value ??= IdSet.Create(store.GetServedIds(circleId));

    private List<PeerId> GetConnectedMembers(string circleId) =>
        circles.State.Active.FirstOrDefault(circle => circle.Id == circleId) is { } circle
            ? [.. network.ConnectedPeers.Union(network.LimitedPeers).Where(peer => circles.IsMember(circle, peer.ToString()))]
            : [];

    private void OnCommitted(RecordCommit commit)
    {
        var changed = commit.Added.Concat(commit.Deleted).Concat(commit.Rejected).Select(row => row.CircleId).Union(commit.Revised);
        foreach (var circleId in changed.Where(id => id.Length > 0))
        {
            var state = GetState(circleId);
            state.Ids = new();
            state.Skipped.Add(commit.Deleted.Concat(commit.Rejected).Concat(commit.Outdated).Where(row => row.CircleId == circleId));
            state.HasRejected |= commit.Rejected.Exists(row => row.CircleId == circleId);

            // A new policy can accept what was rejected, and can exclude a version that had replaced an accepted one.
            if (commit.Revised.Contains(circleId) && (state.HasRejected || HasLostRecords(commit)))
            {
                state.Skipped = new SkippedIds();
                state.HasRejected = false;
                GetConnectedMembers(circleId).ForEach(member => PushFailed?.Invoke(circleId, member));
            }
        }
    }

    private static bool HasLostRecords(RecordCommit commit)
    {
        var stillServed = commit.Added.Where(row => row.IsServed).Select(row => row.Id).ToHashSet();
        return commit.Deleted.Exists(row => !row.IsServed || !stillServed.Contains(row.Id));
    }

    private async Task<bool> PushAsync(string circleId, PeerId member, IReadOnlyList<SignedEnvelope> records)
    {
        try
        {
            if (Interlocked.Increment(ref _activePushes) <= MaxConcurrentPushes)
            {
                foreach (var record in records)
                {
                    await CallAsync(circleId, member, RpcMethods.CirclePush, record.Bytes, PushTimeout, CancellationToken.None).ConfigureAwait(false);
                    syncs.Mark(circleId, member.ToString());
                }

                return true;
            }
        }
        catch (Exception e) when (e is RpcException or ObjectDisposedException)
        {
            LogPushFailed(logger, member, e.Message);
        }
        finally
        {
            Interlocked.Decrement(ref _activePushes);
        }

        PushFailed?.Invoke(circleId, member);
        return false;
    }

    private async Task<byte[]> CallAsync(string circleId, PeerId member, string method, ReadOnlyMemory<byte> request, TimeSpan timeout, CancellationToken ct)
    {
        if (circles.State.Find(circleId) is not { Log.Key: { } key } circle || !circles.IsMember(circle, member.ToString()))
        {
            throw Denied();
        }

        var cipher = CircleCipher.For(key);
        var reply = await rpc.CallUnaryAsync(member, method, cipher.Encrypt(method, request.Span), timeout, ct).ConfigureAwait(false);
        return cipher.Decrypt(method + " reply", CircleCiphertext.Parser.ParsePayload(reply.Span)) ?? throw Denied();
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeEncrypted(RpcCall call, Func<LocalCircle, byte[], byte[]> handle)
    {
        var request = CircleCiphertext.Parser.ParsePayload(call.Payload.Span);
        var callersCircles = circles.State.Active.Where(active => circles.IsMember(active, call.Caller.ToString()));
        var circle = callersCircles.FirstOrDefault(shared => shared.Log.Key is { } key && CircleCipher.For(key).Topic == request.Topic) ?? throw Denied();
        var cipher = CircleCipher.For(circle.Log.Key!);

        // Verification and disk access must not block the connection's reader.
        await Task.Yield();
        var plaintext = cipher.Decrypt(call.Method, request) ?? throw Denied();
        yield return cipher.Encrypt(call.Method + " reply", handle(circle, plaintext));
    }

    private byte[] CreateSyncReply(LocalCircle circle, byte[] payload, PeerId caller)
    {
        var request = SetSyncRequest.Parser.ParsePayload(payload);
        if (!SetReconciliation.IsValid(request))
        {
            throw new RpcException(RpcStatus.InvalidArgument, "Invalid sync request: an ID is malformed, or there are too many IDs.");
        }

        var maxBytes = network.LimitedPeers.Contains(caller) ? MaxRelayedReplyBytes : SetReconciliation.MaxReplyBytes;
        return SetReconciliation.CreateReply(request, GetIds(circle.Id), Find, maxBytes).ToByteArray();

        (IReadOnlyList<SignedEnvelope> Found, int LookedFor) Find(IReadOnlyList<byte[]> ids, int maxTotalBytes)
        {
            var found = new List<SignedEnvelope>();
            var total = 0;
            var lookedFor = 0;
            for (; lookedFor < ids.Count && total < maxTotalBytes; lookedFor++)
            {
                if (store.FindServed(circle.Id, ids[lookedFor]) is { } record)
                {
                    found.Add(record);
                    total += record.Bytes.Length;
                }
            }

            return (found, lookedFor);
        }
    }

    /// <summary>Verifies and stores records, whatever their timestamps. Returns the number of acceptable records, or null if the store failed.</summary>
    public int? Ingest(string circleId, IReadOnlyList<ReadOnlyMemory<byte>> received)
    {
        var verified = received.Select(bytes => SignedEnvelope.OpenAnyAudience(bytes, null, out _)).OfType<SignedEnvelope>();
        var records = verified.Where(record => record.Audience.CircleId == circleId).ToList();
        try
        {
            return records.Count - store.Import(records).Rejected.Count;
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            LogStoreFailed(logger, records.Count, e.Message);
            return null;
        }
    }

    // One error for all causes, so that a non-member cannot probe for circles.
    private static RpcException Denied() => new(RpcStatus.PermissionDenied, "The message is not valid for any circle that both peers share.");

    [LoggerMessage(EventId = 3102, Level = LogLevel.Debug, Message = "Failed to send a circle record to {Member}: {Error}")]
    private static partial void LogPushFailed(ILogger logger, PeerId member, string error);

    [LoggerMessage(EventId = 3103, Level = LogLevel.Error, Message = "Failed to store {Count} circle records: {Error}")]
    private static partial void LogStoreFailed(ILogger logger, int count, string error);

    private sealed class SyncState
    {
        public SemaphoreSlim Pulling { get; } = new(1);

        public StrongBox<IdSet> Ids { get; set; } = new();

        public SkippedIds Skipped { get; set; } = new();

        public bool HasRejected { get; set; }
    }

    /// <summary>The IDs of recently replaced, evicted and rejected records, which a sync must not fetch again.</summary>
    private sealed class SkippedIds
    {
        // Merged in bulk, because each merge copies the whole set.
        private readonly List<byte[]> _new = [];
        private RecentIdSet _merged = RecentIdSet.Empty(MinSkippedIds);

        public void Add(IEnumerable<RecordHeader> rows)
        {
            lock (_new)
            {
                _new.AddRange(rows.Take(MinSkippedIds - _new.Count).Select(row => Convert.FromHexString(row.Id)));
            }
        }

        public IdSet GetAll()
        {
            lock (_new)
            {
                _merged = _merged.Add(IdSet.Create(_new));
                _new.Clear();
                return _merged.All;
            }
        }
    }

    /// <summary>Lets <see cref="SyncClient"/> make encrypted calls within one circle.</summary>
    private sealed class EncryptedRpc(CircleRecords records, string circleId) : IRpc
    {
        public void Handle(string method, RpcHandler handler) => throw new NotSupportedException("EncryptedRpc cannot handle incoming calls.");

        public async IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
            PeerId peer,
            string method,
            ReadOnlyMemory<byte> payload,
            TimeSpan deadline,
            [EnumeratorCancellation] CancellationToken cancellationToken = default
        )
        {
            yield return await records.CallAsync(circleId, peer, method, payload, deadline, cancellationToken).ConfigureAwait(false);
        }
    }
}
