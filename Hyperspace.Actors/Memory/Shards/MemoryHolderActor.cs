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

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// Tracks replica placement and hosts a <see cref="MemoryShardActor"/> for each vnode assigned to this peer. The actor directs shards to fetch missing records
/// from other replicas, and drops vnodes that have been handed off. The actor also serves put and sync requests from other peers.
/// </summary>
internal sealed partial class MemoryHolderActor : HandlerActor, IWithTimers
{
    // Every peer announces itself to all other peers, so the interval grows with the number of peers.
    private static readonly TimeSpan IntervalPerHolder = TimeSpan.FromMilliseconds(600);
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
    private readonly HolderCalls _calls;
    private readonly Dictionary<int, IActorRef> _shards = [];
    private readonly Dictionary<PeerId, int> _unanswered = [];
    private readonly Dictionary<PeerId, ulong[]> _weights = [];
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private HolderTable _table = HolderTable.Empty;
    private Uptimes _uptimes = Uptimes.Empty;
    private Membership _membership = Membership.Empty;
    private PlacementRing _ring = PlacementRing.Empty;
    private (ImmutableDictionary<int, VnodeContent>? Contents, DateTimeOffset At) _announced;
    private IDisposable? _observation;
    private DateTimeOffset _saved;

    public MemoryHolderActor(MemoryServices services)
    {
        _services = services;
        _calls = new HolderCalls(services.Rpc);
        (_maintenance, _quota) = (new VnodeMaintenance(services.Self, services.Random), new StorageQuota(services.Self.ToString(), services.Options));
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult()));
        Receive<ShardStopped>(stopped => _shards.Remove(stopped.Vnode));
        ReceivesOfPeers();
        ReceivesOfShards();
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        _services.Store.Grants().ToList().ForEach(grant => _quota.Add(grant, _services.Time.GetUtcNow()));
        LoadUptimes();
        foreach (var (vnode, author, bytes) in _services.Store.Held())
        {
            _quota.Add(author, bytes);
            ShardOf(vnode);
        }

        _services.Gossip.Tell(new GossipCommands.Subscribe(Topics.Memory));
        _observation = _services.Network.Observe(new Neighbours(Self));
        Place();
        Timers.StartSingleTimer(nameof(Refresh), Refresh.Instance, Interval());
    }

    protected override void PostStop()
    {
        _observation?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
        SaveUptimes();
    }

    private void ReceivesOfPeers()
    {
        Receive<GossipReceived>(message =>
        {
            if (Announcements.Topic.RecordOf(message, _services.Time.GetUtcNow()) is { } announcement)
            {
                OnAnnounced(announcement);
            }
        });
        Receive<GossipSubscribed>(_ => { });
        Receive<GossipPublished>(_ => { });
        Receive<Refusal>(_ => { });
        Receive<NeighbourConnected>(connected => AskWhatItHolds(connected.Peer, MaxTries));
        Receive<Asked>(asked =>
        {
            if (asked.Announcement is not { } bytes)
            {
                // The peer may be busy, or may not be a Hyperspace peer.
                _unanswered[asked.Peer] = asked.TriesLeft;
            }
            else if (Announcements.OpenOf(asked.Peer, bytes, _services.Time.GetUtcNow()) is { } announcement)
            {
                OnAnnounced(announcement);
            }
        });
        Receive<ShardMessages.GetAnnouncement>(_ => Sender.Tell(Announcement(leaves: !_services.IsHolder)));
        Receive<Refresh>(_ => OnRefresh());
        Receive<PublishDue>(_ => Publish());
        Receive<FetchDue>(_ =>
        {
            foreach (var holder in _table.Holders.Values)
            {
                PullFrom(holder);
            }
        });
    }

    private void AskWhatItHolds(PeerId peer, int tries) =>
        _calls.AnnouncementAsync(peer, _stopping.Token).PipeTo(Self, success: bytes => new Asked(peer, bytes, tries - 1));

    private void OnAnnounced(HolderAnnouncement announcement)
    {
        var holder = announcement.Holder;
        if (holder.Peer == _services.Self)
        {
            return;
        }

        var before = _table;
        _table = announcement.Leaves ? _table.Without(holder.Peer) : _table.With(holder);
        if (ReferenceEquals(before, _table))
        {
            return;
        }

        _services.Network.AddAddresses(holder.Peer, announcement.Addresses);
        if (before.Holders.ContainsKey(holder.Peer) != _table.Holders.ContainsKey(holder.Peer))
        {
            Place();
        }
        else
        {
            Publish();
        }

        // Also pull from a peer that is leaving, because it may have records that other replicas lack.
        PullFrom(holder);
    }

    /// <summary>Recomputes replica placement and schedules a fetch of the vnodes newly assigned to this peer.</summary>
    private void Place()
    {
        var holders = _table.Holders.Values.Select(holder => new RingMember(holder.Peer, holder.VerifiedRange ?? holder.Range)).ToList();
        if (_services.IsHolder)
        {
            holders.Add(new RingMember(_services.Self, Announcements.RangeOf(_services.Network.ListenAddresses)));
        }

        _membership = _membership.Next([.. holders.Select(holder => holder.Peer)], _uptimes, _services.Trust.ReputationOf);
        var members = _membership.Of(holders);
        if (members.SequenceEqual(_ring.Members))
        {
            Publish();
            return;
        }

        foreach (var gone in _weights.Keys.Except(members.Select(member => member.Peer)).ToList())
        {
            _weights.Remove(gone);
        }

        _ring = PlacementRing.Of(members, _weights);
        Publish();
        Timers.StartSingleTimer(nameof(FetchDue), FetchDue.Instance, _services.Options.AnnounceInterval);
    }

    /// <summary>
    /// Fetches the records that another replica has and this peer should store. Does nothing while the ring is changing, because a joining peer initially sees
    /// only one other peer and would claim every vnode.
    /// </summary>
    private void PullFrom(Holder holder)
    {
        if (Timers.IsTimerActive(nameof(FetchDue)))
        {
            return;
        }

        foreach (var vnode in _maintenance.ToFetch(holder, _ring, _services.Time.GetUtcNow()))
        {
            ShardOf(vnode).Tell(new ShardMessages.Pull(holder.Peer));
        }
    }

    private void OnRefresh()
    {
        var now = _services.Time.GetUtcNow();
        _table = _table.Refreshed(_services.Network.ConnectedPeers, now, _services.Options.MaxAbsence, _services.Network.GetRemoteIps);
        _uptimes = _uptimes.Watched(_services.Self, [.. _table.Holders.Keys], now, _services.Options.MaxAbsence);
        if (now - _saved > SaveInterval)
        {
            SaveUptimes();
        }

        Place();
        foreach (var (vnode, content) in _maintenance.HandedOver(_ring, _table))
        {
            ShardOf(vnode).Tell(new ShardMessages.Drop(content));
        }

        foreach (var (peer, tries) in _unanswered.Where(peer => peer.Value > 0 && _services.Network.ConnectedPeers.Contains(peer.Key)).ToList())
        {
            AskWhatItHolds(peer, tries);
        }

        _unanswered.Clear();
        if (_services.IsHolder && (!ReferenceEquals(_announced.Contents, _maintenance.Contents) || now - _announced.At > MaxInterval))
        {
            _announced = (_maintenance.Contents, now);
            _services.Gossip.Tell(new GossipCommands.Publish(Topics.Memory, Announcement(leaves: false)));
        }

        Timers.StartSingleTimer(nameof(Refresh), Refresh.Instance, Interval());
    }

    private void LoadUptimes()
    {
        try
        {
            _uptimes = _services.Uptimes.Load();
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            _log.Warning("Failed to load the uptimes of replica peers; observation restarts from scratch: {0}", e.Message);
        }

        _saved = _services.Time.GetUtcNow();
        _uptimes = _uptimes.Resumed(_services.Self, _saved, _services.Options.MaxAbsence);
    }

    private void SaveUptimes()
    {
        _saved = _services.Time.GetUtcNow();
        try
        {
            _services.Uptimes.Save(_uptimes);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _log.Warning("Failed to save the uptimes of replica peers; retrying in {0}: {1}", SaveInterval, e.Message);
        }
    }

    private TimeSpan Interval()
    {
        var ofSize = IntervalPerHolder * _table.Holders.Count;
        var interval = ofSize > MaxInterval ? MaxInterval : ofSize;
        return (interval > _services.Options.AnnounceInterval ? interval : _services.Options.AnnounceInterval) * (0.5 + _services.Random.NextDouble());
    }

    private byte[] Announcement(bool leaves) =>
        Announcements.Seal(_services.Identity, _maintenance.Contents, _services.Network.ListenAddresses, _services.Clock.Next(), leaves).Bytes.ToArray();

    private void Publish() =>
        _services.Current.Value = new Placement.Placement(
            _services.Self,
            _ring,
            _services.IsHolder
                ? new HolderTable(_table.Holders.SetItem(_services.Self, new Holder(_services.Self, null, default, default, _maintenance.Contents)))
                : _table
        );

    private sealed record NeighbourConnected(PeerId Peer);

    private sealed record Asked(PeerId Peer, ReadOnlyMemory<byte>? Announcement, int TriesLeft);

    private sealed record FetchDue
    {
        public static FetchDue Instance { get; } = new();
    }

    private sealed record Refresh
    {
        public static Refresh Instance { get; } = new();
    }

    private sealed class Neighbours(IActorRef actor) : Libp2p.ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => actor.Tell(new NeighbourConnected(peer.Peer));

        public void PeerDisconnected(PeerId peer) { }
    }
}
