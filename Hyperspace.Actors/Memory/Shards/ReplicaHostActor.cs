using System.Collections.Immutable;
using Akka.Actor;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// Tracks which peers host which vnodes (partitions of the distributed memory). The actor runs a <see cref="MemoryShardActor"/> for each vnode assigned to this
/// peer, and instructs these children to fetch missing records from other replicas. It deletes vnodes that have moved to other peers. It also handles write and
/// sync requests from other peers.
/// </summary>
internal sealed partial class ReplicaHostActor : HandlerActor, IWithTimers
{
    // Every peer announces itself to all other peers, so the interval grows with the number of peers.
    private static readonly TimeSpan IntervalPerPeer = TimeSpan.FromMilliseconds(600);
    private static readonly TimeSpan MaxInterval = TimeSpan.FromMinutes(5);

    // A crash loses up to this much of this peer's own recorded uptime.
    private static readonly TimeSpan SaveInterval = TimeSpan.FromHours(1);

    // Vnode contents change with every note, and query routing does not need the very latest state.
    private static readonly TimeSpan PublishDelay = TimeSpan.FromMilliseconds(200);

    // The maximum number of announcement requests to a neighbor that does not respond.
    private const int MaxTries = 4;

    private readonly MemoryServices _services;
    private readonly VnodeMaintenance _maintenance;
    private readonly StorageQuota _quota;
    private readonly ReplicaClient _replicaClient;
    private readonly ulong _incarnation;
    private readonly Dictionary<int, IActorRef> _shards = [];
    private readonly Dictionary<PeerId, int> _announcementRetries = [];
    private readonly Dictionary<PeerId, ulong[]> _weights = [];
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private ReplicaTable _table = ReplicaTable.Empty;
    private Uptimes _uptimes = Uptimes.Empty;
    private RingMembership _membership = RingMembership.Empty;
    private PlacementRing _ring = PlacementRing.Empty;
    private (ImmutableDictionary<int, VnodeContent>? Contents, DateTimeOffset At) _announced;
    private IDisposable? _observation;
    private DateTimeOffset _lastSaved;

    public ReplicaHostActor(MemoryServices services)
    {
        _services = services;
        _replicaClient = new ReplicaClient(services.Rpc);
        (_maintenance, _quota) = (
            new VnodeMaintenance(services.LocalPeerId, services.Random),
            new StorageQuota(services.LocalPeerId.ToString(), services.Options, services.Directory)
        );
        _incarnation = (ulong)services.Random.NextInt64();
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult()));
        Receive<ShardStopped>(stopped => _shards.Remove(stopped.Vnode));
        RegisterPeerHandlers();
        RegisterShardHandlers();
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        _services.Store.GetGrants().ToList().ForEach(_quota.Add);
        LoadUptimes();
        foreach (var (vnode, author, usage) in _services.Store.GetUsage())
        {
            _quota.Add(author, usage);
            GetOrCreateShard(vnode);
        }

        _services.Gossip.Tell(new GossipCommands.Subscribe(Topics.Memory));
        _observation = _services.Network.Observe(new NeighborObserver(Self));
        UpdatePlacement();
        Timers.StartSingleTimer(nameof(Refresh), Refresh.Instance, GetRefreshInterval());
    }

    protected override void PostStop()
    {
        _observation?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
        SaveUptimes();
    }

    private void RegisterPeerHandlers()
    {
        Receive<GossipReceived>(message =>
        {
            if (ReplicaAnnouncements.Topic.GetRecord(message, _services.Time.GetUtcNow()) is { } announcement)
            {
                OnAnnounced(announcement);
            }
        });
        Receive<GossipSubscribed>(_ => { });
        Receive<GossipPublished>(_ => { });
        Receive<Refusal>(_ => { });
        Receive<NeighborConnected>(connected => RequestAnnouncement(connected.Peer, MaxTries));
        Receive<AnnouncementFetched>(fetched =>
        {
            if (fetched.CreateAnnouncement is not { } bytes)
            {
                // The peer may be busy, or may not be a Hyperspace peer.
                _announcementRetries[fetched.Peer] = fetched.TriesLeft;
            }
            else if (ReplicaAnnouncements.OpenDirect(fetched.Peer, bytes, _services.Time.GetUtcNow()) is { } announcement)
            {
                OnAnnounced(announcement);
            }
        });
        Receive<ShardMessages.GetAnnouncement>(_ => Sender.Tell(CreateAnnouncement(isLeaving: !_services.HostsReplicas)));
        Receive<Refresh>(_ => OnRefresh());
        Receive<PublishDue>(_ => PublishPlacement());
        Receive<FetchDue>(_ =>
        {
            foreach (var replica in _table.Replicas.Values)
            {
                PullFrom(replica);
            }
        });
    }

    private void RequestAnnouncement(PeerId peer, int tries) =>
        _replicaClient.GetAnnouncementAsync(peer, _stopping.Token).PipeTo(Self, success: bytes => new AnnouncementFetched(peer, bytes, tries - 1));

    private void OnAnnounced(ReplicaAnnouncement announcement)
    {
        var replica = announcement.Replica;
        if (replica.Peer == _services.LocalPeerId)
        {
            return;
        }

        var before = _table;
        _table = announcement.IsLeaving ? _table.Without(replica.Peer) : _table.With(replica, _services.IsTrusted(replica.Peer));
        if (ReferenceEquals(before, _table))
        {
            return;
        }

        _services.Network.AddAddresses(replica.Peer, announcement.Addresses);
        if (before.Replicas.ContainsKey(replica.Peer) != _table.Replicas.ContainsKey(replica.Peer))
        {
            UpdatePlacement();
        }
        else
        {
            PublishPlacement();
        }

        // Also pull from a peer that is leaving, because it may have records that other replicas lack.
        PullFrom(replica);
    }

    /// <summary>
    /// Recomputes which peers host each vnode (storage partition). Then schedules a fetch of the vnodes that are newly assigned to this peer.
    /// </summary>
    private void UpdatePlacement()
    {
        var candidates = _table.Replicas.Values.Select(replica => new RingMember(replica.Peer, replica.VerifiedRange ?? replica.Range)).ToList();
        if (_services.HostsReplicas)
        {
            candidates.Add(new RingMember(_services.LocalPeerId, ReplicaAnnouncements.GetAddressRange(_services.Network.ListenAddresses)));
        }

        _membership = _membership.Next([.. candidates.Select(replica => replica.Peer)], _uptimes, _services.Trust.GetReputation);
        var members = _membership.SelectMembers(candidates);
        if (members.SequenceEqual(_ring.Members))
        {
            PublishPlacement();
            return;
        }

        foreach (var removed in _weights.Keys.Except(members.Select(member => member.Peer)).ToList())
        {
            _weights.Remove(removed);
        }

        _ring = PlacementRing.Create(members, _weights);
        PublishPlacement();
        Timers.StartSingleTimer(nameof(FetchDue), FetchDue.Instance, _services.Options.AnnounceInterval);
    }

    /// <summary>
    /// Asks another replica for the records that this peer should store but lacks. Does nothing while the set of hosting peers is changing. Otherwise, a peer
    /// that has just joined and knows only one other peer would conclude that it must store everything. Strangers are not asked while their quota is full.
    /// </summary>
    private void PullFrom(ReplicaPeer replica)
    {
        if (Timers.IsTimerActive(nameof(FetchDue)) || !(_services.IsTrusted(replica.Peer) || _quota.HasSpaceForStrangers(_services.Time.GetUtcNow())))
        {
            return;
        }

        foreach (var vnode in _maintenance.GetVnodesToFetch(replica, _ring, _services.Time.GetUtcNow()))
        {
            GetOrCreateShard(vnode).Tell(new ShardMessages.Pull(replica.Peer));
        }
    }

    private void OnRefresh()
    {
        var now = _services.Time.GetUtcNow();
        _table = _table.Refresh(_services.Network.ConnectedPeers, now, _services.Options.MaxAbsence, _services.Network.GetRemoteIps);
        _uptimes = _uptimes.Observe(_services.LocalPeerId, [.. _table.Replicas.Keys], now, _services.Options.MaxAbsence);
        if (now - _lastSaved > SaveInterval)
        {
            SaveUptimes();
        }

        UpdatePlacement();
        foreach (var (vnode, content) in _maintenance.GetVnodesToDrop(_ring, _table))
        {
            GetOrCreateShard(vnode).Tell(new ShardMessages.Drop(content));
        }

        foreach (var (peer, tries) in _announcementRetries.Where(peer => peer.Value > 0 && _services.Network.ConnectedPeers.Contains(peer.Key)).ToList())
        {
            RequestAnnouncement(peer, tries);
        }

        _announcementRetries.Clear();
        if (_services.HostsReplicas && (!ReferenceEquals(_announced.Contents, _maintenance.Contents) || now - _announced.At > MaxInterval))
        {
            _announced = (_maintenance.Contents, now);
            _services.Gossip.Tell(new GossipCommands.Publish(Topics.Memory, CreateAnnouncement(isLeaving: false)));
        }

        Timers.StartSingleTimer(nameof(Refresh), Refresh.Instance, GetRefreshInterval());
    }

    private void LoadUptimes()
    {
        try
        {
            _uptimes = _services.Uptimes.Load();
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            _log.Warning(
                "Failed to load the recorded uptimes of the peers that host replicas, so their uptimes will be measured again from zero: {0}",
                e.Message
            );
        }

        _lastSaved = _services.Time.GetUtcNow();
        _uptimes = _uptimes.Resume(_services.LocalPeerId, _lastSaved, _services.Options.MaxAbsence);
    }

    private void SaveUptimes()
    {
        _lastSaved = _services.Time.GetUtcNow();
        try
        {
            _services.Uptimes.Save(_uptimes);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _log.Warning("Failed to save the uptimes of the peers that host replicas; retrying in {0}: {1}", SaveInterval, e.Message);
        }
    }

    private TimeSpan GetRefreshInterval()
    {
        var scaled = IntervalPerPeer * _table.Replicas.Count;
        var interval = scaled > MaxInterval ? MaxInterval : scaled;
        return (interval > _services.Options.AnnounceInterval ? interval : _services.Options.AnnounceInterval) * (0.5 + _services.Random.NextDouble());
    }

    private byte[] CreateAnnouncement(bool isLeaving) =>
        ReplicaAnnouncements
            .Seal(
                _services.Identity,
                _maintenance.Contents,
                _services.Network.ListenAddresses.VisibleFrom(_services.Network.NetworkScope),
                _services.Clock.Next(),
                isLeaving,
                _incarnation
            )
            .Bytes.ToArray();

    private void PublishPlacement() =>
        _services.Current.Value = new Placement.ReplicaPlacement(
            _services.LocalPeerId,
            _ring,
            _services.HostsReplicas
                ? new ReplicaTable(
                    _table.Replicas.SetItem(_services.LocalPeerId, new ReplicaPeer(_services.LocalPeerId, null, default, default, _maintenance.Contents))
                )
                : _table
        );

    private sealed record NeighborConnected(PeerId Peer);

    private sealed record AnnouncementFetched(PeerId Peer, ReadOnlyMemory<byte>? CreateAnnouncement, int TriesLeft);

    private sealed record FetchDue
    {
        public static FetchDue Instance { get; } = new();
    }

    private sealed record Refresh
    {
        public static Refresh Instance { get; } = new();
    }

    private sealed class NeighborObserver(IActorRef actor) : Libp2p.ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => actor.Tell(new NeighborConnected(peer.Peer));

        public void PeerDisconnected(PeerId peer) { }
    }
}
