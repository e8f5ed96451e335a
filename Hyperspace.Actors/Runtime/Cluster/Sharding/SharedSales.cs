using System.Collections.Frozen;
using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Cluster;
using Akka.DistributedData;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Engine;
using Slots = Akka.DistributedData.LWWDictionary<long, byte[]>;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>The calls that one caller is running on one backend.</summary>
internal sealed record BackendCalls(string Backend, string Caller, bool IsStranger, int Count) : IInternalMessage;

/// <summary>
/// The state of sales that every process of a cluster writes, as CRDTs in Akka.DistributedData. A write never waits, and a read returns the local
/// replica's last merge. This type is thread-safe.
/// </summary>
/// <remarks>
/// All keys are integers, and each update resets its delta, so that only whole states travel. See Hyperspace.Tests/workarounds/akka-ddata-*.sh.
/// </remarks>
internal sealed class SharedSales
{
    private static readonly ORSetKey<long> FailuresKey = new("sales-failures");
    private static readonly LWWDictionaryKey<long, byte[]> SlotsKey = new("sales-slots");
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(250);

    private volatile FrozenDictionary<int, int> _failures = FrozenDictionary<int, int>.Empty;
    private volatile ILookup<string, BackendCalls> _others = Array.Empty<BackendCalls>().ToLookup(calls => calls.Backend);
    private IActorRef _actor = ActorRefs.Nobody;
    private int _isSampling;

    /// <summary>Raised on the replica's actor after the failures have changed.</summary>
    public event Action? FailuresChanged;

    /// <summary>Raised on the replica's actor after the other processes' calls have changed.</summary>
    public event Action? CallsChanged;

    /// <summary>Returns the calls that this process is running. It must be thread-safe.</summary>
    public Func<IEnumerable<BackendCalls>> ListOwnCalls { get; set; } = () => [];

    /// <summary>Starts the replica's actor.</summary>
    public void Start(Func<Props, IActorRef> start) => _actor = start(ActorProps.Create(() => new ReplicaActor(this)));

    /// <summary>Returns the number of calls, in all processes, that found a tool's backend down since its last success.</summary>
    public int CountFailures(string tool) => _failures.Count == 0 ? 0 : _failures.GetValueOrDefault(Hash(tool));

    /// <summary>Adds a failure, unless the tool already has <paramref name="max"/>.</summary>
    public void AddFailure(string tool, int max) => _actor.Tell(new Failed(Hash(tool), max), ActorRefs.NoSender);

    /// <summary>Removes the failures that this process has seen. One that another process adds concurrently stays.</summary>
    public void ClearFailures(string tool)
    {
        if (CountFailures(tool) > 0)
        {
            _actor.Tell(new Succeeded(Hash(tool)), ActorRefs.NoSender);
        }
    }

    /// <summary>Returns the calls that the other processes are running on a backend.</summary>
    public IEnumerable<BackendCalls> ListOtherCalls(string backend) => _others[backend];

    /// <summary>Publishes <see cref="ListOwnCalls"/> four times a second, until no call is running.</summary>
    public void OnCallStarted()
    {
        if (Interlocked.Exchange(ref _isSampling, 1) == 0)
        {
            _actor.Tell(new StartSampling(), ActorRefs.NoSender);
        }
    }

    private static int Hash(string name) => BitConverter.ToInt32(SHA256.HashData(Encoding.UTF8.GetBytes(name)));

    // A failure is the tool's hash, followed by 32 random bits.
    private static int GetTool(long failure) => (int)(failure >> 32);

    /// <summary>One process's entry in the map of running calls.</summary>
    internal sealed record Sample(BackendCalls[] Calls) : IInternalMessage;

    private sealed record Failed(int Tool, int Max);

    private sealed record Succeeded(int Tool);

    private sealed record StartSampling;

    private sealed record SampleDue;

    private sealed class ReplicaActor : HandlerActor, IWithTimers
    {
        // A process that does not acknowledge in time receives the update through gossip.
        private static readonly WriteAll Consistency = new(TimeSpan.FromSeconds(1));
        private readonly Akka.Cluster.Cluster _cluster = Akka.Cluster.Cluster.Get(Context.System);
        private readonly IActorRef _replicator = DistributedData.Get(Context.System).Replicator;
        private readonly HashSet<long> _members = [];
        private readonly SharedSales _shared;
        private Slots _slots = Slots.Empty;
        private BackendCalls[]? _published;

        public ReplicaActor(SharedSales shared)
        {
            _shared = shared;
            var self = _cluster.SelfUniqueAddress;
            Receive<Failed>(failed =>
                UpdateFailures(all =>
                    all.Count(failure => GetTool(failure) == failed.Tool) < failed.Max
                        ? all.Add(self, ((long)failed.Tool << 32) | (uint)Random.Shared.Next())
                        : all
                )
            );
            Receive<Succeeded>(succeeded =>
                UpdateFailures(all => all.Where(failure => GetTool(failure) == succeeded.Tool).Aggregate(all, (rest, failure) => rest.Remove(self, failure)))
            );
            Receive<StartSampling>(_ => ScheduleSample());
            Receive<SampleDue>(_ => PublishSample());
            Receive<Changed>(OnChanged);
            Receive<ClusterEvent.IMemberEvent>(OnMemberEvent);
            Receive<IUpdateResponse>(_ => { });
        }

        public ITimerScheduler Timers { get; set; } = null!;

        protected override void PreStart()
        {
            _replicator.Tell(Dsl.Subscribe(FailuresKey, Self));
            _replicator.Tell(Dsl.Subscribe(SlotsKey, Self));
            _cluster.Subscribe(Self, ClusterEvent.InitialStateAsEvents, typeof(ClusterEvent.IMemberEvent));
        }

        protected override void PostRestart(Exception reason)
        {
            PreStart();
            ScheduleSample();
        }

        // A merge can restore a removed element, and the next merge drops it.
        // See Hyperspace.Tests/workarounds/akka-ddata-orset-merge-restores-removed-elements.sh.
        private static ORSet<long> WithoutRemoved(ORSet<long> failures) => new ORSet<long>().Merge(failures);

        private void UpdateFailures(Func<ORSet<long>, ORSet<long>> change) =>
            _replicator.Tell(Dsl.Update(FailuresKey, ORSet<long>.Empty, Consistency, all => change(WithoutRemoved(all)).ResetDelta()));

        private void UpdateSlots(Func<Slots, Slots> change) =>
            _replicator.Tell(Dsl.Update(SlotsKey, Slots.Empty, Consistency, all => change(all).ResetDelta()));

        private void ScheduleSample() => Timers.StartSingleTimer(nameof(SampleDue), new SampleDue(), SampleInterval);

        private void PublishSample()
        {
            Volatile.Write(ref _shared._isSampling, 0);
            var calls = _shared.ListOwnCalls().ToArray();
            if (_published is null || !calls.SequenceEqual(_published))
            {
                var self = _cluster.SelfUniqueAddress;
                var entry = KnownTypesHyperionSerializer.Serialize(new Sample(calls));
                UpdateSlots(all => all.SetItem(self, self.Uid, entry));
                _published = calls;
            }

            if (calls.Length > 0)
            {
                _shared.OnCallStarted();
            }
        }

        private void OnChanged(Changed changed)
        {
            if (changed.Key.Id == FailuresKey.Id)
            {
                _shared._failures = WithoutRemoved(changed.Get(FailuresKey)).CountBy(GetTool).ToFrozenDictionary();
                _shared.FailuresChanged?.Invoke();
            }
            else
            {
                _slots = changed.Get(SlotsKey);
                ReadSlots();
            }
        }

        private void OnMemberEvent(ClusterEvent.IMemberEvent change)
        {
            var self = _cluster.SelfUniqueAddress;
            var process = change.Member.UniqueAddress.Uid;
            if (change is not ClusterEvent.MemberRemoved)
            {
                _members.Add(process);
            }
            else if (_members.Remove(process) && _slots.ContainsKey(process))
            {
                UpdateSlots(all => all.Remove(self, process));
            }

            ReadSlots();
        }

        // A removed process's last write can arrive after its entry was deleted.
        private void ReadSlots()
        {
            var others = _slots.Where(entry => entry.Key != _cluster.SelfUniqueAddress.Uid && _members.Contains(entry.Key));
            _shared._others = others
                .SelectMany(entry => ((Sample)KnownTypesHyperionSerializer.Deserialize(entry.Value)).Calls)
                .ToLookup(calls => calls.Backend);
            _shared.CallsChanged?.Invoke();
        }
    }
}
