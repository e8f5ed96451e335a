using System.Security.Cryptography;
using System.Threading.Channels;
using Hyperspace.Libp2p.ContentRouting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// Keeps the routing table up to date and republishes the local peer's announcements. A peer looks up its own key when the table gets its first entry, and
/// when it becomes a server. Later refreshes follow a <see cref="RefreshSchedule"/>. A server looks up its own key, pings the peers that it has not seen
/// recently, and explores one bucket, or all buckets the first time. A client explores one random key. An announcement is republished when it is due, or if
/// too few peers accepted it. The routing table is saved after each round, and the saved peers are verified at startup.
/// </summary>
internal sealed class KademliaMaintenance(
    KademliaNode node,
    KademliaOptions options,
    IRoutingTableStore? store,
    TimeProvider time,
    Random random,
    ILogger logger
)
{
    /// <summary>
    /// The index of the last bucket that is refreshed. A bucket's index is the number of leading bits that its keys share with this peer's key. Later buckets
    /// are almost empty, and generating a random key that falls into them is expensive.
    /// </summary>
    private const int MaxRefreshedPrefix = 12;

    /// <summary>The number of buckets, starting with the farthest, from which a client picks the key to explore.</summary>
    private const int ClientRefreshBuckets = 2;

    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly Lock _gate = new();
    private readonly Dictionary<DhtKey, Announcement> _announcements = [];
    private readonly RefreshSchedule _schedule = new(options.RefreshInterval, time.GetUtcNow());
    private IReadOnlyList<PeerId> _closest = [];
    private bool _hasJoined;
    private CancellationToken _stopping;

    /// <summary>The number of completed refresh and republish rounds.</summary>
    public int Rounds { get; private set; }

    /// <summary>A task that completes after the token passed to <see cref="Start"/> is canceled.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    /// <summary>Starts the maintenance loop.</summary>
    public void Start(CancellationToken stopping)
    {
        _stopping = stopping;

        // The first interval starts now, not when the thread pool runs the loop.
        var timer = time.CreateTimer(_ => _wake.Writer.TryWrite(true), null, options.RefreshInterval, options.RefreshInterval);
        var loop = Task.Run(() => LoopAsync(timer), CancellationToken.None);
        var restore = Task.Run(() => RunAsync(RestoreAsync), CancellationToken.None);
        Completion = Task.WhenAll(loop, restore);
    }

    /// <summary>
    /// Immediately refreshes the routing table and republishes the announcements that are due. Called when the routing table gets its first peer, and
    /// when this peer becomes a server.
    /// </summary>
    public void Wake()
    {
        Volatile.Write(ref _hasJoined, true);
        _wake.Writer.TryWrite(true);
    }

    /// <summary>Announces that this peer provides a key, and republishes the announcement periodically. Returns the number of peers that accepted it.</summary>
    public Task<int> AnnounceProviderAsync(ReadOnlyMemory<byte> multihash, CancellationToken cancellationToken) =>
        AnnounceAsync(new Announcement(multihash.ToArray(), IsRecord: false), cancellationToken);

    /// <summary>
    /// Sends a locally stored record to the peers closest to its key, and republishes the record periodically. Returns the number of peers that accepted it.
    /// </summary>
    public Task<int> AnnounceRecordAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken) =>
        AnnounceAsync(new Announcement(key.ToArray(), IsRecord: true), cancellationToken);

    /// <summary>Stops republishing a key.</summary>
    public void StopAnnouncing(ReadOnlyMemory<byte> key)
    {
        lock (_gate)
        {
            _announcements.Remove(DhtKey.From(key.Span));
        }
    }

    /// <summary>Sends a record to the peers that store an outdated version of it (Kademlia's entry correction). Runs in the background.</summary>
    public void UpdateStalePeers(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, IReadOnlyList<PeerId> stale)
    {
        if (stale.Count > 0)
        {
            _ = RunAsync(() => PutAsync(key, value, stale, _stopping));
        }
    }

    private async Task LoopAsync(ITimer refreshTimer)
    {
        using var timer = refreshTimer;
        await RunAsync(RunRoundsAsync).ConfigureAwait(false);
    }

    private async Task RunRoundsAsync()
    {
        await foreach (var _ in _wake.Reader.ReadAllAsync(_stopping).ConfigureAwait(false))
        {
            var hasJoined = Interlocked.Exchange(ref _hasJoined, false);
            await RefreshAsync(periodic: !hasJoined).ConfigureAwait(false);
            await AnnounceDueAsync().ConfigureAwait(false);
            await SaveAsync().ConfigureAwait(false);
            Rounds++;
        }
    }

    private async Task RestoreAsync()
    {
        if (store is null)
        {
            return;
        }

        var saved = await LoadSavedPeersAsync(store).ConfigureAwait(false);

        // A saved address may now belong to another host, so only peers that respond are added.
        var parallelism = new ParallelOptions { MaxDegreeOfParallelism = options.Alpha, CancellationToken = _stopping };
        await Parallel.ForEachAsync(saved, parallelism, VerifySavedPeerAsync).ConfigureAwait(false);
        if (CountPeers() > 1)
        {
            Wake();
        }
    }

    private async Task<IReadOnlyList<PeerAddresses>> LoadSavedPeersAsync(IRoutingTableStore source)
    {
        try
        {
            if (await source.LoadAsync(_stopping).ConfigureAwait(false) is { } bytes)
            {
                return RoutingTableSnapshot.Decode(bytes);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            logger.LogWarning("Failed to load the saved routing table: {Why}. The table will be rebuilt as peers connect.", e.Message);
        }

        return [];
    }

    private async ValueTask VerifySavedPeerAsync(PeerAddresses peer, CancellationToken cancellationToken)
    {
        // A client finds the other servers when it needs them.
        if (!node.IsServer && CountPeers() >= KademliaLimits.RefreshPeers)
        {
            return;
        }

        // Trigger a refresh after the first peer is verified, and again after the last.
        var isVerified = await node.VerifyAsync(peer, cancellationToken).ConfigureAwait(false);
        if (isVerified && CountPeers() == 1)
        {
            Wake();
        }
    }

    /// <summary>
    /// Saves the routing table unless it is empty. An empty table is not saved because a peer that has lost all its contacts needs the previously saved peers
    /// to reconnect.
    /// </summary>
    public async Task SaveAsync()
    {
        if (store is null || node.GetKnownPeers(RoutingTableSnapshot.MaxPeers) is not { Count: > 0 } peers)
        {
            return;
        }

        try
        {
            await store.SaveAsync(RoutingTableSnapshot.Encode(peers), CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            logger.LogWarning("Failed to save the routing table: {Why}. The peer continues to run.", e.Message);
        }
    }

    private async Task RefreshAsync(bool periodic)
    {
        var now = time.GetUtcNow();
        node.WithLock(s => s.Expire(now));
        foreach (var peer in node.GetSeedPeers(node.Self.Bytes.Span).Where(node.IsConnected))
        {
            node.MarkSeen(peer);
        }

        var isSettled = node.IsServer ? GetClosest().SequenceEqual(_closest) : CountPeers() >= KademliaLimits.RefreshPeers;
        if (!periodic)
        {
            _schedule.Restart(now);
            await node.GetClosestPeersAsync(node.Self.Bytes, _stopping).ConfigureAwait(false);
        }
        else if (_schedule.IsDue(node.IsServer ? KademliaMode.Server : KademliaMode.Client, isSettled, now) && !node.IsOverCap)
        {
            var refresh = node.IsServer ? RefreshServerAsync() : node.ExploreAsync(CreateRandomKeyInBucket(random.Next(ClientRefreshBuckets)), _stopping);
            await refresh.ConfigureAwait(false);
            _schedule.OnRefreshed(now);
            _closest = GetClosest();
        }
    }

    private async Task RefreshServerAsync()
    {
        await node.GetClosestPeersAsync(node.Self.Bytes, _stopping).ConfigureAwait(false);
        await node.ProbeStaleAsync().ConfigureAwait(false);

        // With fewer than k servers, the lookup above has reached all of them.
        var buckets = node.WithLock(s => s.Table.Count < options.K ? [] : s.Table.OccupiedBuckets.TakeWhile(b => b <= MaxRefreshedPrefix).ToList());
        if (!_schedule.IsFirst && buckets.Count > 0)
        {
            buckets = [buckets[random.Next(buckets.Count)]];
        }

        foreach (var bucket in buckets)
        {
            await node.ExploreAsync(CreateRandomKeyInBucket(bucket), _stopping).ConfigureAwait(false);
        }
    }

    private int CountPeers() => node.WithLock(s => s.Table.Count);

    private IReadOnlyList<PeerId> GetClosest() => node.WithLock(s => s.Table.GetClosest(DhtKey.From(node.Self), options.K));

    // The key has the form of a peer id, because other implementations may parse the lookup target as one.
    private byte[] CreateRandomKeyInBucket(int prefix)
    {
        var self = DhtKey.From(node.Self);
        var key = node.Self.Bytes.ToArray();
        do
        {
            random.NextBytes(key.AsSpan(^SHA256.HashSizeInBytes));
        } while (self.CommonPrefixLength(DhtKey.From(key)) != prefix);

        return key;
    }

    private async Task AnnounceDueAsync()
    {
        var reachable = Math.Min(options.K, CountPeers());
        List<Announcement> due;
        lock (_gate)
        {
            due = [.. _announcements.Values.Where(a => a.AcceptedCount < reachable || time.GetUtcNow() - a.AnnouncedAt >= options.RepublishInterval)];
        }

        foreach (var announcement in due)
        {
            await SendAsync(announcement, _stopping).ConfigureAwait(false);
        }
    }

    private Task<int> AnnounceAsync(Announcement announcement, CancellationToken cancellationToken)
    {
        announcement.AnnouncedAt = time.GetUtcNow();
        lock (_gate)
        {
            _announcements[DhtKey.From(announcement.Key)] = announcement;
        }

        return SendAsync(announcement, cancellationToken);
    }

    private async Task<int> SendAsync(Announcement announcement, CancellationToken cancellationToken)
    {
        var closest = await node.GetClosestPeersAsync(announcement.Key, cancellationToken).ConfigureAwait(false);
        announcement.AnnouncedAt = time.GetUtcNow();
        announcement.AcceptedCount = announcement.IsRecord
            ? await PutStoredAsync(announcement.Key, closest, cancellationToken).ConfigureAwait(false)
            : await ProvideAsync(announcement.Key, closest, cancellationToken).ConfigureAwait(false);
        return announcement.AcceptedCount;
    }

    private async Task<int> ProvideAsync(byte[] multihash, IReadOnlyList<PeerId> peers, CancellationToken cancellationToken)
    {
        var addresses = node.GetAddresses(node.Self);
        var accepted = await Task.WhenAll(peers.Select(p => node.SendAsync(p, CreateMessage(p), cancellationToken))).ConfigureAwait(false);
        return accepted.Count(t => t);

        Wire.Message CreateMessage(PeerId to) =>
            KademliaMessages.AddProvider(multihash, new PeerAddresses(node.Self, [.. addresses.Where(node.GetFilter(to))]));
    }

    // Use the currently stored value, because the record may have been superseded since it was put.
    private Task<int> PutStoredAsync(byte[] key, IReadOnlyList<PeerId> peers, CancellationToken cancellationToken)
    {
        if (node.WithLock(s => s.GetStoredRecord(key, time.GetUtcNow())) is not { } stored)
        {
            return Task.FromResult(0);
        }

        return PutAsync(key, stored.Value, peers, cancellationToken);
    }

    private async Task<int> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, IReadOnlyList<PeerId> peers, CancellationToken cancellationToken)
    {
        var message = KademliaMessages.PutValue(key.Span, value.Span, time.GetUtcNow());
        var replies = await Task.WhenAll(peers.Select(p => node.RequestAsync(p, message, cancellationToken))).ConfigureAwait(false);
        return replies.Count(reply => reply?.Record is { } record && record.Value.Span.SequenceEqual(value.Span));
    }

    private async Task RunAsync(Func<Task> work)
    {
        try
        {
            await work().ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The service is stopping.
        }
        catch (Exception e)
        {
            logger.LogError(e, "Kademlia maintenance failed. This is a bug.");
        }
    }

    private sealed record Announcement(byte[] Key, bool IsRecord)
    {
        public DateTimeOffset AnnouncedAt { get; set; }

        public int AcceptedCount { get; set; }
    }
}
