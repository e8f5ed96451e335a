using System.Collections.Immutable;
using Akka.Actor;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>The dependencies of the circle actors.</summary>
internal sealed record CircleServices(
    CurrentCircles Circles,
    IPeerDirectory Directory,
    MembershipRpc Membership,
    JoinRpc Joins,
    CircleHealth Health,
    SyncHealth SyncHealth,
    SyncTimes Syncs,
    CircleModeration Moderation,
    CircleRecords Records,
    CirclePusher Pusher,
    CirclePuller Puller,
    RecordStore Store,
    RecordExchange Exchange,
    UsageLog Usage,
    ISwitch Network,
    IRendezvous Rendezvous,
    PeerIdentity Identity,
    HybridClock Clock,
    TimeProvider Time,
    Random Random
);

/// <summary>
/// Keeps this peer connected to the members of its circles and in sync with them. It syncs with a member when the member connects, when the membership changes
/// and when the member has missed a push. It also syncs with a random member periodically, which carries records between members that cannot reach each other.
/// It retries pending joins.
/// </summary>
internal sealed class CircleSyncActor : HandlerActor, IWithTimers
{
    private const string ProtectionTag = "circle";
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PruneInterval = TimeSpan.FromHours(1);
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(1);

    private readonly CircleServices _services;
    private readonly Dictionary<Link, LinkState> _links = [];
    private readonly Dictionary<string, MemberProfile> _publishedProfiles = [];
    private readonly HashSet<Link> _unnotified = [];
    private readonly Dictionary<string, int> _checksSinceSync = [];
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private List<string>? _prunedFor;
    private ImmutableList<LocalCircle> _known = [];
    private Action? _unsubscribe;
    private bool _isJoining;
    private long _prunedHour;

    public CircleSyncActor(CircleServices services)
    {
        _services = services;
        Receive<DirectoryChanged>(_ => OnDirectoryChanged());
        Receive<ConnectionChanged>(changed =>
        {
            foreach (var link in _links.Keys.Where(link => link.Peer == changed.Peer).ToList())
            {
                OnConnectionChanged(link, changed);
            }
        });

        // Only a failed sync is retried.
        Receive<CircuitOpened>(opened =>
        {
            var failed = _links.Keys.Where(link => link.Peer == opened.Peer && Timers.IsTimerActive(link)).ToList();
            foreach (var link in failed)
            {
                Sync(link, SyncScope.Pull);
            }
        });
        Receive<RetryDue>(due => Sync(due.Link, SyncScope.Pull));
        Receive<RecordsMissed>(OnRecordsMissed);
        Receive<SyncCompleted>(OnSyncCompleted);
        Receive<SyncDue>(_ => OnSyncDue());
        Receive<PruneDue>(_ => Prune());
        Receive<JoinsDue>(due => RetryJoins(due.Delay));
        Receive<JoinsRetried>(retried =>
        {
            _isJoining = false;
            ScheduleJoins(ExponentialBackoff.GetNext(retried.Delay, CircleLimits.MaxJoinDelay));
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private CirclesState State => _services.Circles.State;

    private long Hour => _services.Time.GetUtcNow().ToUnixTimeSeconds() / TimeSpan.SecondsPerHour;

    private IEnumerable<PeerId> ReachablePeers => _services.Network.ConnectedPeers.Concat(_services.Network.LimitedPeers);

    protected override void PreStart()
    {
        var self = Self;
        void OnChanged() => self.Tell(new DirectoryChanged());
        void OnSyncNeeded(string circleId, PeerId peer) => self.Tell(new RecordsMissed(new Link(circleId, peer), SyncScope.Both));
        void OnPullRequested(string circleId, PeerId peer) => self.Tell(new RecordsMissed(new Link(circleId, peer), SyncScope.Pull));

        _services.Directory.Changed += OnChanged;
        _services.Pusher.SyncNeeded += OnSyncNeeded;
        _services.Puller.SyncNeeded += OnSyncNeeded;
        _services.Membership.PullRequested += OnPullRequested;
        var connections = _services.Network.Observe(new ConnectionObserver(self, _services.Circles));
        _unsubscribe = () =>
        {
            _services.Directory.Changed -= OnChanged;
            _services.Pusher.SyncNeeded -= OnSyncNeeded;
            _services.Puller.SyncNeeded -= OnSyncNeeded;
            _services.Membership.PullRequested -= OnPullRequested;
            connections.Dispose();
        };
        OnChanged();
    }

    protected override void PostStop()
    {
        _unsubscribe?.Invoke();
        _stopping.Cancel();
        _services.Syncs.Save();
    }

    private void OnDirectoryChanged()
    {
        // An empty directory before recovery would delete every record.
        if (_services.Directory.Version == 0)
        {
            return;
        }

        var state = State;
        DisconnectBlockedPeers();
        UpdateLinks(state);
        ScheduleJoins(InitialBackoff);
        UpdateRendezvous();
        if (state.Circles.Count > 0 && !Timers.IsTimerActive(nameof(SyncDue)))
        {
            Timers.StartPeriodicTimer(nameof(SyncDue), new SyncDue(), CheckInterval);
        }

        // Private records expire too, such as feedback whose run never arrived.
        if (!Timers.IsTimerActive(nameof(PruneDue)))
        {
            Timers.StartPeriodicTimer(nameof(PruneDue), new PruneDue(), PruneInterval);
        }

        if (_prunedFor is null || !_prunedFor.SequenceEqual(state.Active.Select(circle => circle.Id)))
        {
            Prune();
        }

        PublishProfile();
    }

    private void DisconnectBlockedPeers()
    {
        var network = _services.Network;
        foreach (var peer in network.ConnectedPeers.Union(network.LimitedPeers))
        {
            if (_services.Directory.GetRelation(peer.ToString()) == PeerRelation.Blocked)
            {
                network.DisconnectAsync(peer).LogFailure(_log, "disconnect a peer");
            }
        }
    }

    private void UpdateLinks(CirclesState state)
    {
        var network = _services.Network;
        var circles = state.Circles;
        var changed = circles.Where(circle => circle != _known.Find(old => old.Id == circle.Id)).Select(circle => circle.Id).ToHashSet();
        var revised = circles.Where(circle => changed.Contains(circle.Id) && AffectsRecords(circle)).Select(circle => circle.Id).ToHashSet();
        _known = circles;
        IEnumerable<Link> ToLinks(LocalCircle circle, IEnumerable<AdmittedPeer> peers) =>
            from peer in peers
            where _services.Directory.GetRelation(peer.PeerId) is not (PeerRelation.Self or PeerRelation.Blocked)
            select new Link(circle.Id, PeerId.Parse(peer.PeerId));

        _unnotified.RemoveWhere(link => changed.Contains(link.CircleId) || state.Find(link.CircleId) is null);
        _unnotified.UnionWith(circles.Where(c => changed.Contains(c.Id)).SelectMany(c => ToLinks(c, c.GetPeersToNotify(state.Self, state.Now))));
        _unnotified.UnionWith(_links.Keys.Where(link => changed.Contains(link.CircleId)).Where(IsOwedItsRemoval));
        var wanted = circles
            .Where(c => c.HasLeft || state.IsActive(c))
            .SelectMany(c => ToLinks(c, _services.Circles.GetMembers(c)))
            .Concat(_unnotified)
            .ToHashSet();
        foreach (var link in _links.Keys.Where(link => !wanted.Contains(link)).ToList())
        {
            _links.Remove(link);
            network.Protect(link.Peer, ProtectionTag + link.CircleId, false);
        }

        foreach (var link in wanted)
        {
            var isNew = _links.TryAdd(link, new LinkState());
            if (isNew)
            {
                network.Protect(link.Peer, ProtectionTag + link.CircleId, true);
                Sync(link, SyncScope.Both);
            }
            else if (changed.Contains(link.CircleId))
            {
                // The member reacts to the same change, so it pulls without being asked.
                Sync(link, revised.Contains(link.CircleId) ? SyncScope.Pull : SyncScope.Log);
            }
        }
    }

    // A ticket or a setting changes neither who may write nor who can read.
    private bool AffectsRecords(LocalCircle circle) =>
        _known.Find(old => old.Id == circle.Id) is not { } old
        || !old.Log.Key.SequenceEqual(circle.Log.Key)
        || old.Log.Roster.GetAuthors(old.Id).Describe() != circle.Log.Roster.GetAuthors(circle.Id).Describe();

    // A connected peer that misses the announcement of its removal would otherwise consider itself a member until its hourly sync.
    private bool IsOwedItsRemoval(Link link) =>
        State.Find(link.CircleId)?.Log.Roster.FindEnd(link.Peer.ToString())?.Author == State.Self && ReachablePeers.Contains(link.Peer);

    private void ScheduleJoins(TimeSpan delay)
    {
        if (!_isJoining && State.Joins.Exists(join => join.Error.Length == 0))
        {
            _isJoining = true;
            Timers.StartSingleTimer(nameof(JoinsDue), new JoinsDue(delay), delay);
        }
    }

    private void RetryJoins(TimeSpan delay)
    {
        Task attempts = Task.Run(() => Task.WhenAll(State.Joins.Where(join => join.Error.Length == 0).Select(_services.Joins.RetryAsync)));
        attempts.LogFailure(_log, "complete a pending join");
        attempts.PipeTo(Self, success: () => new JoinsRetried(delay), failure: _ => new JoinsRetried(delay));
    }

    private void OnConnectionChanged(Link link, ConnectionChanged changed)
    {
        if (changed.IsConnected)
        {
            PruneOnTheHour();
            Sync(link, SyncScope.Pull);
        }
        else
        {
            DropGuests();
            Timers.StartSingleTimer(link, new RetryDue(link), InitialBackoff);
        }
    }

    private void DropGuests() => _services.Circles.DropGuests(id => ReachablePeers.Contains(PeerId.Parse(id)));

    private void OnSyncDue()
    {
        _services.Syncs.SaveDaily();
        PruneOnTheHour();
        DropGuests();
        var connected = ReachablePeers.ToHashSet();
        RedialLostMembers(connected);
        SyncWithRandomMembers(connected);
        PublishProfile();
        PublishUsageBeforeExpiry();
        UpdateRendezvous();
    }

    // A guest can send nothing once it has expired.
    private void PublishUsageBeforeExpiry()
    {
        var state = State;
        var ownSeats = state.Active.Select(circle => circle.Log.FindMember(state.Self)).OfType<AdmittedPeer>();
        if (ownSeats.Any(seat => seat.IsGuest && Tickets.ToTime(seat.Admission.ExpiresS) - state.Now <= 2 * CheckInterval))
        {
            _services.Usage.PublishAsync().LogFailure(_log, "publish the usage of lessons");
        }
    }

    private void RedialLostMembers(HashSet<PeerId> connected)
    {
        // The end of a limited circuit is not reported, so no retry is scheduled for a member that was lost that way.
        foreach (var link in _links.Where(l => !connected.Contains(l.Key.Peer) && !l.Value.IsRunning && !Timers.IsTimerActive(l.Key)).ToList())
        {
            Sync(link.Key, SyncScope.Pull);
        }
    }

    private void SyncWithRandomMembers(HashSet<PeerId> connected)
    {
        foreach (var circle in _links.Keys.GroupBy(link => link.CircleId))
        {
            var links = circle.Where(link => connected.Contains(link.Peer)).ToList();
            var checks = _checksSinceSync.GetValueOrDefault(circle.Key) + 1;
            _checksSinceSync[circle.Key] = checks;
            var interval = links.Count == circle.Count() ? CircleLimits.SyncInterval : CircleLimits.PartialSyncInterval;
            if (links.Count > 0 && checks * CheckInterval >= interval)
            {
                _checksSinceSync.Remove(circle.Key);
                Sync(links[_services.Random.Next(links.Count)], SyncScope.Pull);
            }
        }
    }

    private void UpdateRendezvous() => _services.Rendezvous.SetCircleTopics(CircleTopics.Create(State));

    // Every failed push reports a miss, so a miss must not cut a backoff short.
    private void OnRecordsMissed(RecordsMissed missed)
    {
        if (!_links.TryGetValue(missed.Link, out var state))
        {
            return;
        }

        state.Needed |= missed.Scope;
        if (!state.IsRunning && !state.RetriesSoon)
        {
            Sync(missed.Link, missed.Scope);
        }
    }

    private void Sync(Link link, SyncScope scope)
    {
        if (!_links.TryGetValue(link, out var state))
        {
            return;
        }

        state.Needed |= scope;
        state.IsQueued = state.IsRunning;
        if (!state.IsRunning)
        {
            scope = state.Needed;
            state.Needed = SyncScope.Log;
            state.IsRunning = true;
            state.RetriesSoon = false;
            Timers.Cancel(link);
            Task.Run(() => SyncAsync(link, scope))
                .PipeTo(Self, success: error => new SyncCompleted(link, scope, error), failure: e => new SyncCompleted(link, scope, e.Message));
        }
    }

    private async Task<string?> SyncAsync(Link link, SyncScope scope)
    {
        var circles = _services.Circles;
        var id = link.Peer.ToString();
        if (State.Find(link.CircleId) is not { } circle)
        {
            return null;
        }

        var member = circle.Log.Roster.Find(id) ?? circle.Log.Entries.FindLast(entry => entry.Subject == id)?.After.Find(id);
        _services.Network.AddAddresses(link.Peer, member is null ? [] : MemberProfiles.ParseAddresses(circles.GetProfile(circle, member).Addresses));
        await _services.Membership.ExchangeLogsAsync(link.CircleId, link.Peer, pullBack: scope == SyncScope.Both).ConfigureAwait(false);

        if (circle.HasLeft)
        {
            return "No member has confirmed that this peer left.";
        }

        // A guest reader is not in the log, and has no records of its own.
        var merged = State.Find(link.CircleId);
        var canPull = merged is { Log.Roster.NeedsUpgrade: false } && State.IsActive(merged) && merged.Log.FindMember(id) is not null;
        if (scope == SyncScope.Log || !canPull)
        {
            return null;
        }

        var error = await _services.Puller.PullAsync(link.CircleId, link.Peer, mayPostpone: true, _stopping.Token).ConfigureAwait(false);
        if (error is not null)
        {
            return error;
        }

        return await PreserveAsync(merged!).ConfigureAwait(false);
    }

    // The list of a removed author's records arrives with a sync. Only then does this peer know which of its copies the admin lacked.
    private async Task<string?> PreserveAsync(LocalCircle circle)
    {
        var canWrite = State.GetRole(circle) >= CircleRole.Member;
        if (!canWrite || circle.Log.Roster.GetCutoffTimes() is not { Count: > 0 } cutoffs)
        {
            return null;
        }

        var refusal = await _services.Moderation.PreserveAsync(circle.Id, cutoffs).ConfigureAwait(false);
        return refusal?.Message;
    }

    private void OnSyncCompleted(SyncCompleted completed)
    {
        _services.Syncs.SaveDaily();
        if (!_links.TryGetValue(completed.Link, out var state))
        {
            return;
        }

        state.IsRunning = false;
        state.Needed |= completed.Error is null ? SyncScope.Log : completed.Scope;
        var hasMissedMeanwhile = completed.Error is null && state.Needed != SyncScope.Log;
        if (state.IsQueued || hasMissedMeanwhile)
        {
            Sync(completed.Link, SyncScope.Log);
        }
        else if (completed.Error is null)
        {
            state.Backoff = TimeSpan.Zero;
            if (_unnotified.Remove(completed.Link))
            {
                OnDirectoryChanged();
            }
        }
        else
        {
            _log.Debug("Failed to sync a circle with {0}: {1}", completed.Link.Peer, completed.Error);
            ScheduleRetry(completed.Link, state);
        }
    }

    private void ScheduleRetry(Link link, LinkState state)
    {
        state.RetriesSoon = ReachablePeers.Contains(link.Peer);
        var max = state.RetriesSoon ? MaxBackoff : CircleLimits.MaxRedialDelay;
        state.Backoff = ExponentialBackoff.GetNext(state.Backoff, max, InitialBackoff);
        Timers.StartSingleTimer(link, new RetryDue(link), state.Backoff);
    }

    private void PublishProfile()
    {
        // A guest's profile would stay at every member for good.
        foreach (var circle in State.Active.Where(circle => circle.Log.FindMember(State.Self) is { IsGuest: false }))
        {
            var profile = _services.Membership.Profile;
            if (!profile.Equals(_publishedProfiles.GetValueOrDefault(circle.Id)))
            {
                _publishedProfiles[circle.Id] = profile;
                var record = _services.Exchange.Sign(EnvelopeTypes.MemberProfile, profile.ToByteArray(), Audience.ForCircle(circle.Id), MemberProfiles.Slot);
                _services.Exchange.PublishAsync(record).LogFailure(_log, "publish the member profile");
            }
        }
    }

    // Members that prune at different times would compare the expired records in every sync, and a sleeping laptop's timer is late.
    private void PruneOnTheHour()
    {
        if (_prunedFor is not null && _prunedHour != Hour)
        {
            Prune();
        }
    }

    private void Prune()
    {
        _prunedHour = Hour;
        var isFirst = _prunedFor is null;
        _prunedFor = [.. State.Active.Select(circle => circle.Id)];
        foreach (var id in _publishedProfiles.Keys.Except(_prunedFor).ToList())
        {
            _publishedProfiles.Remove(id);
        }

        try
        {
            _services.Store.Prune();
            if (isFirst)
            {
                _services.Store.DeletePrivateTombstones();
                _services.Store.DeleteOrphanedVectors();
            }
        }
        catch (Microsoft.Data.Sqlite.SqliteException e)
        {
            _log.Warning("Failed to delete expired circle records: {0} The next cleanup retries.", e.Message);
        }
    }

    /// <summary>The parts of a sync. Each value includes the ones before it.</summary>
    [Flags]
    private enum SyncScope
    {
        /// <summary>The peers exchange their membership logs.</summary>
        Log = 0,

        /// <summary>This peer fetches the member's records.</summary>
        Pull = 1,

        /// <summary>The member is asked to fetch this peer's records.</summary>
        Both = Pull | 2,
    }

    private sealed record Link(string CircleId, PeerId Peer);

    private sealed class LinkState
    {
        public bool IsRunning { get; set; }

        public bool IsQueued { get; set; }

        public bool RetriesSoon { get; set; }

        public SyncScope Needed { get; set; }

        public TimeSpan Backoff { get; set; }
    }

    private sealed record DirectoryChanged;

    private sealed record ConnectionChanged(PeerId Peer, bool IsConnected);

    private sealed record CircuitOpened(PeerId Peer);

    private sealed record RetryDue(Link Link);

    private sealed record RecordsMissed(Link Link, SyncScope Scope);

    private sealed record SyncCompleted(Link Link, SyncScope Scope, string? Error);

    private sealed record SyncDue;

    private sealed record JoinsDue(TimeSpan Delay);

    private sealed record JoinsRetried(TimeSpan Delay);

    private sealed record PruneDue;

    private sealed class ConnectionObserver(IActorRef actor, CurrentCircles circles) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => Notify(peer.Peer, isConnected: true);

        public void LimitedPeerIdentified(PeerRecord peer) => actor.Tell(new CircuitOpened(peer.Peer));

        public void PeerDisconnected(PeerId peer) => Notify(peer, isConnected: false);

        private void Notify(PeerId peer, bool isConnected)
        {
            var id = peer.ToString();
            if (circles.State.Circles.Exists(circle => circle.Log.Roster.Find(id) is not null || circles.GetPass(circle, id) is not null))
            {
                actor.Tell(new ConnectionChanged(peer, isConnected));
            }
        }
    }
}
