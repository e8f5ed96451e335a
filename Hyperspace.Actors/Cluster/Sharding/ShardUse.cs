using Akka.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// Counts the in-flight calls in each shard of a region. It runs on the gateway, which all calls pass through. A starting entity treats its open calls as lost,
/// so a shard is moved only when it has no in-flight calls. This type is thread-safe.
/// </summary>
internal sealed class ShardUse(TimeProvider time)
{
    // Long enough for the region to start buffering messages itself. The shard's next allocation releases the hold earlier.
    private static readonly TimeSpan HandOff = TimeSpan.FromSeconds(3);

    // Back off after a failed drain, because each attempt delays calls.
    private static readonly TimeSpan AfterFailure = TimeSpan.FromSeconds(30);
    private static readonly IMessageExtractor Hash = HashCodeMessageExtractor.Create(ClusterLimits.Shards, _ => null);
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Shard> _shards = new(StringComparer.Ordinal);

    /// <summary>Returns the id of the shard that contains an entity.</summary>
    public static string ShardOf(string entityId) => Hash.ShardId(entityId);

    /// <summary>Pins an entity to its process until the returned object is disposed. Waits first if the entity's shard is about to move.</summary>
    public async ValueTask<IDisposable> BeginAsync(string entityId, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task moved;
            lock (_gate)
            {
                var shard = Find(ShardOf(entityId));
                if (shard.Hold is null)
                {
                    return new Use(this, shard, shard.Began.AddLast(time.GetTimestamp()));
                }

                moved = shard.Hold.Released.Task;
            }

            await moved.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Pins an entity to its process for a duration, for a run that continues there while no caller is waiting for it.</summary>
    public void Keep(string entityId, TimeSpan duration)
    {
        lock (_gate)
        {
            var (shard, until) = (Find(ShardOf(entityId)), time.GetUtcNow() + duration);
            shard.KeptUntil = until > shard.KeptUntil ? until : shard.KeptUntil;
        }
    }

    /// <summary>
    /// Blocks new calls to a shard and waits for its in-flight calls to complete. Returns true if the shard was drained, in which case new calls stay blocked
    /// until <see cref="Release(string)"/>.
    /// </summary>
    public async Task<bool> TryHoldAsync(string shardId)
    {
        var hold = new Hold();
        Shard shard;
        lock (_gate)
        {
            shard = Find(shardId);
            if (
                shard.Hold is not null
                || time.GetUtcNow() < shard.KeptUntil
                || (shard.Began.First is { } oldest && time.GetElapsedTime(oldest.Value) > ClusterLimits.ShardHold)
                || (shard is { Began.Count: > 0, FailedAt: { } failed } && time.GetElapsedTime(failed) < AfterFailure)
            )
            {
                return false;
            }

            shard.Hold = hold;
            shard.TellIfUnused();
        }

        await hold.Unused.Task.WaitAsync(ClusterLimits.ShardHold, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            if (hold.Unused.Task.IsCompleted && time.GetUtcNow() >= shard.KeptUntil)
            {
                _ = ReleaseLaterAsync(shard, hold);
                return true;
            }

            shard.FailedAt = time.GetTimestamp();
            shard.Release(hold);
            return false;
        }
    }

    /// <summary>Unblocks the calls to a shard after it has been reallocated.</summary>
    public void Release(string shardId)
    {
        lock (_gate)
        {
            var shard = Find(shardId);
            shard.Release(shard.Hold);
        }
    }

    private async Task ReleaseLaterAsync(Shard shard, Hold hold)
    {
        await hold.Released.Task.WaitAsync(HandOff, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lock (_gate)
        {
            shard.Release(hold);
        }
    }

    private Shard Find(string shardId) => _shards.TryGetValue(shardId, out var shard) ? shard : _shards[shardId] = new Shard();

    private sealed class Hold
    {
        public TaskCompletionSource Unused { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Released { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class Shard
    {
        /// <summary>The start timestamps of the in-flight calls, oldest first.</summary>
        public LinkedList<long> Began { get; } = new();

        public Hold? Hold { get; set; }

        public long? FailedAt { get; set; }

        public DateTimeOffset KeptUntil { get; set; }

        public void TellIfUnused()
        {
            if (Began.Count == 0)
            {
                Hold?.Unused.TrySetResult();
            }
        }

        public void Release(Hold? hold)
        {
            Hold = Hold == hold ? null : Hold;
            hold?.Released.TrySetResult();
        }
    }

    private sealed class Use(ShardUse all, Shard shard, LinkedListNode<long> began) : IDisposable
    {
        public void Dispose()
        {
            lock (all._gate)
            {
                began.List?.Remove(began);
                shard.TellIfUnused();
            }
        }
    }
}
