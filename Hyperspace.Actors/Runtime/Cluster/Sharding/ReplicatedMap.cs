using System.Runtime.InteropServices;
using Akka.Actor;
using Akka.DistributedData;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Bucket = Akka.DistributedData.LWWDictionary<int, byte[]>;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>
/// A map that the leader writes and every follower reads locally. The entries are spread over last-writer-wins maps in Akka.DistributedData, and a change sends
/// only the affected buckets. A header lists each bucket's version, so a follower knows when it has received a whole change.
/// </summary>
/// <remarks>Buckets have integer keys: see Hyperspace.Tests/workarounds/akka-ddata-resends-unchanged-maps-with-string-keys.sh.</remarks>
/// <param name="name">The prefix of the map's DistributedData keys.</param>
/// <param name="batchDelay">How long the leader collects changes before it sends them.</param>
internal sealed class ReplicatedMap(string name, TimeSpan batchDelay)
{
    private const int BucketCount = 32;
    private const int Header = BucketCount;
    private const int VersionKey = 0;
    private long _version;

    /// <summary>In the leader, the number of changes so far. In a follower, the number of those changes that have been applied.</summary>
    public long Version => Volatile.Read(ref _version);

    /// <summary>Starts replication in the leader. Returns the action to call after each change, and before the change is acknowledged.</summary>
    /// <param name="system">The leader's actor system.</param>
    /// <param name="getEntries">Returns the current entries. Must be thread-safe. Keys must be unique, and values must be known types.</param>
    public Action Publish(ActorSystem system, Func<IEnumerable<(string Key, object Value)>> getEntries)
    {
        var writer = system.StartChild(Component.Cluster, ActorProps.Create(() => new WriterActor(this, batchDelay, getEntries)), $"replicated-{name}");
        return () => writer.Tell(new Modified(Interlocked.Increment(ref _version)), ActorRefs.NoSender);
    }

    /// <summary>Starts replication in a follower. <paramref name="apply"/> receives all values after each change, and is never called concurrently.</summary>
    public void Subscribe(ActorSystem system, Action<IReadOnlyList<object>> apply) =>
        system.StartChild(Component.Cluster, ActorProps.Create(() => new ReaderActor(this, apply)), $"replicated-{name}");

    private LWWDictionaryKey<int, byte[]>[] CreateKeys() => [.. Enumerable.Range(0, Header + 1).Select(i => new LWWDictionaryKey<int, byte[]>($"{name}-{i}"))];

    /// <summary>The event that a follower publishes after it has applied a change.</summary>
    internal sealed record Applied;

    private sealed record Modified(long Version);

    private sealed record Flush;

    private sealed class WriterActor : HandlerActor, IWithTimers
    {
        private static readonly WriteAll Consistency = new(TimeSpan.FromSeconds(1));
        private readonly LWWDictionaryKey<int, byte[]>[] _keys;
        private readonly long[] _versions = new long[Header + 1];
        private readonly Dictionary<string, (int Id, byte[] Value)> _written = [];
        private int _lastId = VersionKey;

        public WriterActor(ReplicatedMap map, TimeSpan batchDelay, Func<IEnumerable<(string Key, object Value)>> getEntries)
        {
            _keys = map.CreateKeys();
            Receive<Modified>(modified =>
            {
                _versions[Header] = Math.Max(_versions[Header], modified.Version);
                if (!Timers.IsTimerActive(nameof(Flush)))
                {
                    Timers.StartSingleTimer(nameof(Flush), new Flush(), batchDelay);
                }
            });
            Receive<Flush>(_ => Write(getEntries().ToDictionary(entry => entry.Key, entry => KnownTypesHyperionSerializer.Serialize(entry.Value))));

            // A follower that did not acknowledge in time receives the update through gossip.
            Receive<IUpdateResponse>(_ => { });
        }

        public ITimerScheduler Timers { get; set; } = null!;

        private void Write(Dictionary<string, byte[]> entries)
        {
            var changes = new List<(int Key, byte[]? Value)>();
            foreach (var key in _written.Keys.Except(entries.Keys).ToList())
            {
                _written.Remove(key, out var removed);
                changes.Add((removed.Id, null));
            }

            foreach (var (key, value) in entries)
            {
                var exists = _written.TryGetValue(key, out var previous);
                if (!exists || !value.AsSpan().SequenceEqual(previous.Value))
                {
                    changes.Add(_written[key] = (exists ? previous.Id : ++_lastId, value));
                }
            }

            foreach (var bucket in changes.GroupBy(change => change.Key % BucketCount))
            {
                Update(bucket.Key, [(VersionKey, BitConverter.GetBytes(_versions[bucket.Key] = _versions[Header])), .. bucket]);
            }

            Update(Header, [(VersionKey, MemoryMarshal.AsBytes(_versions.AsSpan()).ToArray())]);
        }

        private void Update(int index, (int Key, byte[]? Value)[] changes)
        {
            var self = Akka.Cluster.Cluster.Get(Context.System).SelfUniqueAddress;
            DistributedData
                .Get(Context.System)
                .Replicator.Tell(Dsl.Update(_keys[index], Bucket.Empty, Consistency, bucket => changes.Aggregate(bucket, Apply)));

            Bucket Apply(Bucket bucket, (int Key, byte[]? Value) change) =>
                (change.Value is null ? bucket.Remove(self, change.Key) : bucket.SetItem(self, change.Key, change.Value)).ResetDelta();
        }
    }

    private sealed class ReaderActor : HandlerActor
    {
        private readonly LWWDictionaryKey<int, byte[]>[] _keys;
        private readonly (long Version, object[]? Values)[] _buckets = new (long, object[]?)[BucketCount];
        private long[] _header = new long[Header + 1];

        public ReaderActor(ReplicatedMap map, Action<IReadOnlyList<object>> apply)
        {
            _keys = map.CreateKeys();
            Receive<Changed>(changed =>
            {
                var index = Array.FindIndex(_keys, key => key.Id == changed.Key.Id);
                Read(index, changed.Get(_keys[index]));
                if (_header[Header] > map.Version && _buckets.Index().All(bucket => bucket.Item.Version >= _header[bucket.Index]))
                {
                    apply([.. _buckets.SelectMany(bucket => bucket.Values ?? [])]);
                    Volatile.Write(ref map._version, _header[Header]);
                    Context.System.EventStream.Publish(new Applied());
                }
            });
        }

        protected override void PreStart() => Array.ForEach(_keys, key => DistributedData.Get(Context.System).Replicator.Tell(Dsl.Subscribe(key, Self)));

        private void Read(int index, Bucket bucket)
        {
            if (index == Header)
            {
                _header = MemoryMarshal.Cast<byte, long>(bucket[VersionKey].AsSpan()).ToArray();
                return;
            }

            var values = bucket.Where(entry => entry.Key != VersionKey).Select(entry => KnownTypesHyperionSerializer.Deserialize(entry.Value));
            _buckets[index] = (BitConverter.ToInt64(bucket[VersionKey]), [.. values]);
        }
    }
}
