using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Actors.Circles.Records;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Circles.Sync;

/// <summary>
/// Sends circle records to members (<c>circle.push</c>) and fetches missed records from them (<c>circle.sync</c>). Records do not use GossipSub, because a
/// subscription is announced to every neighbor and would reveal which peers share a circle.
/// </summary>
internal sealed partial class CircleRecords(
    CurrentCircles circles,
    IPeerDirectory directory,
    CircleRecordStore store,
    IRpc rpc,
    ISwitch network,
    TimeProvider time,
    ILogger<CircleRecords> logger
) : ICircleRecords
{
    // Further records are left to the sync that a skipped push requests.
    private const int MaxConcurrentPushes = 192;

    // Further records are published when their feature loads them again.
    private const int MaxUnstoredRecords = 1024;

    // A backlog crosses limited circuits in small portions, one per sync. Larger records wait for a path without limits.
    private const int MaxLimitedSyncRecords = 256;
    private const int MaxLimitedSyncBytes = 32 * 1024;
    private const int MaxLimitedRecordBytes = 16 * 1024;
    private static readonly TimeSpan PushTimeout = TimeSpan.FromSeconds(3);
    private readonly ConcurrentDictionary<string, SignedEnvelope> _unstored = new();
    private ImmutableList<CircleRecordFeed> _feeds = [];
    private int _activePushes;

    /// <summary>Raised when a connected member did not confirm a record, with the circle's ID and the member.</summary>
    public event Action<string, PeerId>? PushFailed;

    /// <summary>
    /// Raised when a pull over a limited relay connection fetched records and more may remain. The arguments are the circle's ID and the member.
    /// </summary>
    public event Action<string, PeerId>? PortionPulled;

    /// <summary>Registers the RPC handlers.</summary>
    public void Serve()
    {
        rpc.Handle(RpcMethods.CirclePush, (call, _) => ServeEncrypted(call, (circle, record) => Ingest(circle, [record]) ? [] : throw Denied()));
        rpc.Handle(RpcMethods.CircleSync, (call, _) => ServeEncrypted(call, (circle, request) => CreateSyncReply(circle, request, call.LimitedPath)));
    }

    /// <inheritdoc/>
    public Task<int> PublishAsync(SignedEnvelope record) => PublishAsync(record, isJustSigned: true);

    /// <inheritdoc/>
    public bool PublishIfMissing(SignedEnvelope record)
    {
        try
        {
            if (!circles.State.Active.Any(circle => circle.Id == record.Audience.CircleId) || IsExpired(record) || !store.IsMissing(record))
            {
                return false;
            }
        }
        catch (Exception e) when (IsStoreFailure(e))
        {
            RetryLater(record);
            return false;
        }

        _ = PublishAsync(record, isJustSigned: false);
        return true;
    }

    /// <summary>Tries again to publish this peer's records that could not be stored.</summary>
    public void RetryUnstored()
    {
        foreach (var (_, record) in _unstored.ToArray().Where(_unstored.TryRemove))
        {
            PublishIfMissing(record);
        }
    }

    private async Task<int> PublishAsync(SignedEnvelope record, bool isJustSigned)
    {
        var state = circles.State;
        if (record.Audience.CircleId is not { } circleId || state.Find(circleId) is not { } circle || !state.IsActive(circle))
        {
            return 0;
        }

        if (!Store(circleId, [record], isJustSigned))
        {
            RetryLater(record);
            return 0;
        }

        var members = network
            .ConnectedPeers.Union(record.Bytes.Length <= MaxLimitedRecordBytes ? network.LimitedPeers : [])
            .Where(peer => circles.IsMember(circle, peer.ToString()));
        return 1 + (await Task.WhenAll(members.Select(peer => PushAsync(circleId, peer, record))).ConfigureAwait(false)).Count(isStored => isStored);
    }

    /// <inheritdoc/>
    public IDisposable Subscribe(string? consumer, IReadOnlyList<string> types, Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> handler)
    {
        bool IsDeliverable(SignedEnvelope record) => directory.GetRelation(record.Author.ToString()) != PeerRelation.Blocked && !IsExpired(record);

        var feed = new CircleRecordFeed(store, consumer, types, (batch, ct) => handler([.. batch.Where(IsDeliverable)], ct), time, logger);
        ImmutableInterlocked.Update(ref _feeds, feeds => feeds.RemoveAll(old => old.IsStopped).Add(feed));

        using (ExecutionContext.SuppressFlow())
        {
            _ = Task.Run(feed.RunAsync);
        }

        // Before the circles are recovered, the directory reports every author as a stranger.
        if (directory.Version > 0)
        {
            feed.Notify();
        }

        return feed;
    }

    /// <summary>Delivers the stored records to all consumers.</summary>
    public void NotifyConsumers() => _feeds.ForEach(feed => feed.Notify());

    /// <summary>Stops the delivery to all consumers.</summary>
    public void StopConsumers() => _feeds.ForEach(feed => feed.Dispose());

    /// <summary>Fetches the records that a member has and this peer lacks. Returns null on success, or the reason for the failure.</summary>
    public async Task<string?> PullAsync(string circleId, PeerId member, CancellationToken cancellationToken)
    {
        var isLimited = network.LimitedPeers.Contains(member);
        var remainingBytes = isLimited ? MaxLimitedSyncBytes : long.MaxValue;
        var error = await new SyncClient(new EncryptedRpc(this, circleId), RpcMethods.CircleSync, time)
            .PullAsync(
                member,
                new SetReconciliation("", store.GetKnownIds(circleId), isLimited ? MaxLimitedSyncRecords : SetReconciliation.MaxEnvelopes),
                records =>
                    circles.State.Find(circleId) is { } circle
                    && Ingest(circle, records, skipsInvalid: true)
                    && (remainingBytes -= records.Sum(record => record.Length)) > 0,
                cancellationToken
            )
            .ConfigureAwait(false);
        if (isLimited && remainingBytes < MaxLimitedSyncBytes)
        {
            PortionPulled?.Invoke(circleId, member);
        }

        return remainingBytes > 0 ? error : null;
    }

    private static bool IsStoreFailure(Exception e) => e is SqliteException or IOException or UnauthorizedAccessException or ObjectDisposedException;

    private bool IsExpired(SignedEnvelope record) => record.ExpiresMs != 0 && record.ExpiresMs <= (ulong)time.GetUtcNow().ToUnixTimeMilliseconds();

    // Only the latest version waits, so that text which is deleted in the meantime is never sent.
    private void RetryLater(SignedEnvelope record)
    {
        var slot = $"{record.Audience.CircleId} {CircleRecordStore.GetSlot(record)}";
        if (_unstored.Count < MaxUnstoredRecords || _unstored.ContainsKey(slot))
        {
            _unstored.AddOrUpdate(slot, record, (_, waiting) => waiting.Time.CompareTo(record.Time) > 0 ? waiting : record);
        }
    }

    private async Task<bool> PushAsync(string circleId, PeerId member, SignedEnvelope record)
    {
        try
        {
            if (Interlocked.Increment(ref _activePushes) <= MaxConcurrentPushes)
            {
                await CallAsync(circleId, member, RpcMethods.CirclePush, record.Bytes, PushTimeout, CancellationToken.None).ConfigureAwait(false);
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
        return cipher.Decrypt(method + " reply", Parse(CircleCiphertext.Parser, reply.Span)) ?? throw Denied();
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeEncrypted(RpcCall call, Func<LocalCircle, byte[], byte[]> handle)
    {
        var request = Parse(CircleCiphertext.Parser, call.Payload.Span);
        var circle = circles.State.Active.FirstOrDefault(c =>
            circles.IsMember(c, call.Caller.ToString()) && c.Log.Key is { } key && CircleCipher.For(key).Topic == request.Topic
        ) ?? throw Denied();
        var cipher = CircleCipher.For(circle.Log.Key!);

        // Verification and disk access must not block the connection's reader.
        await Task.Yield();
        yield return cipher.Encrypt(call.Method + " reply", handle(circle, cipher.Decrypt(call.Method, request) ?? throw Denied()));
    }

    private byte[] CreateSyncReply(LocalCircle circle, byte[] payload, LimitedPath? limited)
    {
        var request = Parse(SetSyncRequest.Parser, payload);
        if (!SetReconciliation.IsValid(request))
        {
            throw new RpcException(RpcStatus.InvalidArgument, "Invalid sync request: an ID is malformed, or there are too many IDs.");
        }

        var maxBytes = limited is null ? SetReconciliation.MaxReplyBytes : MaxLimitedRecordBytes;
        return SetReconciliation.CreateReply(request, store.GetIds(circle.Id), Find, maxBytes).ToByteArray();

        (IReadOnlyList<SignedEnvelope>, int) Find(IReadOnlyList<byte[]> ids, int maxTotalBytes)
        {
            var (found, lookedFor) = store.Find(circle.Id, ids, maxTotalBytes);
            return (limited is null ? found : [.. found.Where(record => record.Bytes.Length <= MaxLimitedRecordBytes)], lookedFor);
        }
    }

    private bool Ingest(LocalCircle circle, IReadOnlyList<ReadOnlyMemory<byte>> received, bool skipsInvalid = false)
    {
        var now = time.GetUtcNow();
        var records = received
            .Select(bytes => SignedEnvelope.OpenAnyAudience(bytes, now, out _))
            .OfType<SignedEnvelope>()
            .Where(record => record.Audience.CircleId == circle.Id && circle.Log.HasAdmitted(record.Author.ToString()))
            .OrderBy(record => record.Time)
            .ToList();
        return (skipsInvalid || records.Count == received.Count) && Store(circle.Id, records);
    }

    private bool Store(string circleId, IReadOnlyList<SignedEnvelope> records, bool isJustSigned = false)
    {
        try
        {
            if (store.Put(circleId, records, isJustSigned))
            {
                NotifyConsumers();
            }

            return true;
        }
        catch (Exception e) when (IsStoreFailure(e))
        {
            LogStoreFailed(logger, records.Count, e.Message);
            return false;
        }
    }

    /// <summary>Parses a message from another peer.</summary>
    /// <exception cref="RpcException">The message is malformed.</exception>
    public static T Parse<T>(MessageParser<T> parser, ReadOnlySpan<byte> bytes)
        where T : IMessage<T>
    {
        try
        {
            return parser.ParseFrom(bytes);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new RpcException(RpcStatus.InvalidArgument, $"The payload is not a valid {typeof(T).Name}.", e);
        }
    }

    // One error for all causes, so that a non-member cannot probe for circles.
    private static RpcException Denied() => new(RpcStatus.PermissionDenied, "The message is not valid for any circle that both peers share.");

    [LoggerMessage(EventId = 3102, Level = LogLevel.Debug, Message = "Failed to send a circle record to {Member}: {Error}")]
    private static partial void LogPushFailed(ILogger logger, PeerId member, string error);

    [LoggerMessage(EventId = 3103, Level = LogLevel.Error, Message = "Failed to store {Count} circle records: {Error}")]
    private static partial void LogStoreFailed(ILogger logger, int count, string error);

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
