using Akka.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// Counts the in-flight calls in each shard of a region. Moving a shard restarts its entities, and a restarted entity considers its unfinished calls lost. A
/// shard is therefore moved only when it has no in-flight calls. The tracker runs in the leader process, because all calls pass through that process. This type
/// is thread-safe.
/// </summary>
internal sealed class ShardUsageTracker(TimeProvider time)
{
    // Long enough for the region to start buffering messages itself. The shard's next allocation releases the hold earlier.
    private static readonly TimeSpan HandOffTimeout = TimeSpan.FromSeconds(3);

    // Back off after a failed drain, because each attempt delays calls.
    private static readonly TimeSpan FailedDrainBackoff = TimeSpan.FromSeconds(30);
    private static readonly IMessageExtractor Hash = HashCodeMessageExtractor.Create(ClusterLimits.ShardCount, _ => null);
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Shard> _shards = new(StringComparer.Ordinal);

    /// <summary>Returns the id of the shard that contains an entity.</summary>
    public static string GetShardId(string entityId) => Hash.ShardId(entityId);

    /// <summary>
    /// Prevents an entity from moving to another process until the returned object is disposed. If the entity's shard is already about to move, waits for the
    /// move first.
    /// </summary>
    public async ValueTask<IDisposable> PinAsync(string entityId, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task moved;
            lock (_gate)
            {
                var shard = GetOrAddShard(GetShardId(entityId));
                if (shard.Hold is null)
                {
                    return new Pin(this, shard, shard.CallStartTimes.AddLast(time.GetTimestamp()));
                }

                moved = shard.Hold.Released.Task;
            }

            await moved.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Prevents an entity from moving to another process for the given duration. Used when a tool keeps running after its caller has stopped waiting.
    /// </summary>
    public void PinFor(string entityId, TimeSpan duration)
    {
        lock (_gate)
        {
            var (shard, until) = (GetOrAddShard(GetShardId(entityId)), time.GetUtcNow() + duration);
            shard.PinnedUntil = until > shard.PinnedUntil ? until : shard.PinnedUntil;
        }
    }

    /// <summary>
    /// Blocks new calls to a shard and waits for its in-flight calls to complete. Returns true if they completed in time. In that case, new calls stay blocked
    /// until <see cref="Release(string)"/> is called.
    /// </summary>
    public async Task<bool> TryHoldAsync(string shardId)
    {
        var hold = new Hold();
        Shard shard;
        lock (_gate)
        {
            shard = GetOrAddShard(shardId);
            if (
                shard.Hold is not null
                || time.GetUtcNow() < shard.PinnedUntil
                || (shard.CallStartTimes.First is { } oldest && time.GetElapsedTime(oldest.Value) > ClusterLimits.ShardDrainTimeout)
                || (shard is { CallStartTimes.Count: > 0, FailedAt: { } failed } && time.GetElapsedTime(failed) < FailedDrainBackoff)
            )
            {
                return false;
            }

            shard.Hold = hold;
            shard.SignalIfDrained();
        }

        await hold.Drained.Task.WaitAsync(ClusterLimits.ShardDrainTimeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            if (hold.Drained.Task.IsCompleted && time.GetUtcNow() >= shard.PinnedUntil)
            {
                _ = ReleaseLaterAsync(shard, hold);
                return true;
            }

            shard.FailedAt = time.GetTimestamp();
            shard.Release(hold);
            return false;
        }
    }

    /// <summary>Lets new calls reach a shard again after the shard has been moved to another process.</summary>
    public void Release(string shardId)
    {
        lock (_gate)
        {
            var shard = GetOrAddShard(shardId);
            shard.Release(shard.Hold);
        }
    }

    private async Task ReleaseLaterAsync(Shard shard, Hold hold)
    {
        await hold.Released.Task.WaitAsync(HandOffTimeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lock (_gate)
        {
            shard.Release(hold);
        }
    }

    private Shard GetOrAddShard(string shardId) => _shards.TryGetValue(shardId, out var shard) ? shard : _shards[shardId] = new Shard();

    private sealed class Hold
    {
        public TaskCompletionSource Drained { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Released { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class Shard
    {
        /// <summary>The start timestamps of the in-flight calls, oldest first.</summary>
        public LinkedList<long> CallStartTimes { get; } = new();

        public Hold? Hold { get; set; }

        public long? FailedAt { get; set; }

        public DateTimeOffset PinnedUntil { get; set; }

        public void SignalIfDrained()
        {
            if (CallStartTimes.Count == 0)
            {
                Hold?.Drained.TrySetResult();
            }
        }

        public void Release(Hold? hold)
        {
            Hold = Hold == hold ? null : Hold;
            hold?.Released.TrySetResult();
        }
    }

    private sealed class Pin(ShardUsageTracker tracker, Shard shard, LinkedListNode<long> startTime) : IDisposable
    {
        public void Dispose()
        {
            lock (tracker._gate)
            {
                startTime.List?.Remove(startTime);
                shard.SignalIfDrained();
            }
        }
    }
}
