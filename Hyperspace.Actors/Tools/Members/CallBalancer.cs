using Akka.Actor;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>Selects the process that runs a tool call. Runs in the leader. This type is thread-safe.</summary>
internal sealed class CallBalancer(OutboundCalls processes)
{
    // The channel's host is selected unless it has at least this many more calls than another process. Running there saves a round trip.
    private const int HostPreference = 2;
    private readonly Lock _gate = new();
    private readonly Dictionary<IActorRef, int> _load = [];
    private Dictionary<CallKey, IActorRef> _recent = [];
    private Dictionary<CallKey, IActorRef> _older = [];

    /// <summary>Selects the least busy process, or the same process as before for a retry. The call counts as load until the result is disposed.</summary>
    /// <param name="call">The caller and request id.</param>
    /// <param name="canRunAnywhere">Whether a member can run the call.</param>
    /// <param name="channelHost">The process that hosts the call's payment channel, if known.</param>
    public Assignment Select(CallKey call, bool canRunAnywhere, Address? channelHost = null)
    {
        lock (_gate)
        {
            var members = processes.Members;
            if (Find(call) is { } earlier && (earlier.Equals(processes.Self) || members.Contains(earlier)))
            {
                return Assign(call, earlier);
            }

            var candidates = members.Count < ClusterLimits.MembersForDedicatedLeader ? members.Add(processes.Self) : members;
            return Assign(call, canRunAnywhere ? candidates.MinBy(Rank)! : processes.Self);
        }

        (int, bool) Rank(IActorRef worker)
        {
            var isHost = worker.Path.Address == channelHost;
            return (_load.GetValueOrDefault(worker) - (isHost ? HostPreference : 0), isHost);
        }
    }

    /// <summary>Returns whether a call was already assigned to the leader.</summary>
    public bool IsOnLeader(CallKey call)
    {
        lock (_gate)
        {
            return processes.Self.Equals(Find(call));
        }
    }

    private IActorRef Leader => processes.Self;

    private IActorRef? Find(CallKey call) => _recent.GetValueOrDefault(call) ?? _older.GetValueOrDefault(call);

    private Assignment Assign(CallKey call, IActorRef worker)
    {
        if (_recent.Count >= ClusterLimits.RememberedCalls)
        {
            _older = _recent;
            _recent = [];
        }

        _recent[call] = worker;
        _load[worker] = _load.GetValueOrDefault(worker) + 1;
        return new Assignment(this, call, worker);
    }

    /// <summary>The process that was selected for a call.</summary>
    internal sealed class Assignment(CallBalancer balancer, CallKey call, IActorRef worker) : IDisposable
    {
        private Assignment? _fallback;

        /// <summary>The worker actor of the selected member, or null if the leader was selected.</summary>
        public IActorRef? Member => worker.Equals(balancer.Leader) ? null : worker;

        /// <summary>Reassigns a declined call to the leader. The call still counts for the member, which would otherwise always look idle.</summary>
        public void MoveToLeader()
        {
            lock (balancer._gate)
            {
                _fallback = balancer.Assign(call, balancer.Leader);
            }
        }

        public void Dispose()
        {
            _fallback?.Dispose();
            lock (balancer._gate)
            {
                if (--balancer._load[worker] == 0)
                {
                    balancer._load.Remove(worker);
                }
            }
        }
    }
}
