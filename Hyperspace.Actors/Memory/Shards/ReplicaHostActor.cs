using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// Stores the records that authors replicate to this peer, with a <see cref="MemoryShardActor"/> for each vnode, and grants storage quotas. The actor also
/// repairs the replicas of absent authors' public notes. When this peer leaves an author's ring, the actor hands that author's public notes off to the
/// ring's members. Notes are not moved if their author has no ring record.
/// </summary>
internal sealed class ReplicaHostActor : HandlerActor, IWithTimers
{
    // The number of check intervals after which an author counts as absent, and after which its notes are repaired again.
    private const int AbsentChecks = 6;

    private readonly MemoryServices _services;
    private readonly StorageQuota _quota;
    private readonly ReplicaRepair _repair;
    private readonly Dictionary<int, IActorRef> _shards = [];
    private readonly HashSet<string> _subscribed = new(StringComparer.Ordinal);
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private Dictionary<string, DateTimeOffset> _lastChecked = new(StringComparer.Ordinal);
    private IDisposable? _observation;

    public ReplicaHostActor(MemoryServices services)
    {
        _services = services;
        _repair = new ReplicaRepair(services);
        _quota = new StorageQuota(services.LocalPeerId.ToString(), services.Options, services.Directory);
        Receive<ShardStopped>(stopped => _shards.Remove(stopped.Vnode));
        Receive<ShardMessages.Put>(OnPut);
        Receive<MemoryCommands.GrantQuota>(command =>
        {
            var grant = new StorageGrant(command.Author, command.Bytes, command.Until);
            _services.Store.GrantAsync(grant, _services.Time.GetUtcNow()).PipeTo(Self, Sender, () => new Granted(grant), e => new Granted(grant, e.Message));
        });
        Receive<Granted>(OnGranted);
        Receive<ShardMessages.AuthorSeen>(seen => _lastChecked[seen.Author] = _services.Time.GetUtcNow());
        Receive<CheckDue>(_ => Check());
        Receive<Checked>(OnChecked);
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        foreach (var grant in _services.Store.GetGrants().ToList())
        {
            _quota.Add(grant);
        }

        foreach (var (vnode, author, usage) in _services.Store.GetUsage())
        {
            _quota.Add(author, usage);
            GetOrCreateShard(vnode);
        }

        // The members of a ring are usually the index peers of its record.
        _observation = _services.Exchange.Subscribe([EnvelopeTypes.MemoryRing], (rings, _) =>
        {
            foreach (var ring in rings.ToList())
            {
                _services.Rings.Add(ring);
            }

            return Task.CompletedTask;
        });
        ScheduleCheck();
    }

    protected override void PostStop()
    {
        _observation?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void OnGranted(Granted granted)
    {
        if (granted.Failure is not null)
        {
            Sender.Tell(new Refusal(ErrorCodes.JournalFailed, "Failed to persist the quota grant: " + granted.Failure));
            return;
        }

        _quota.Add(granted.Grant);
        Sender.Tell(Akka.Done.Instance);
    }

    private void OnPut(ShardMessages.Put put)
    {
        if (!_services.HostsReplicas)
        {
            Sender.Tell(new Refusal(ErrorCodes.NotFound, "This peer does not store other peers' notes. Send the records to another member of the ring."));
            return;
        }

        if (put.Records.FirstOrDefault(record => record.Route == RecordRoute.Ring) is { } published)
        {
            Subscribe(published.Scope.Author);
        }

        GetOrCreateShard(put.Vnode).Forward(put);
    }

    private void Subscribe(string author)
    {
        if (_subscribed.Count >= MemoryLimits.MaxRingTopics || author == _services.LocalPeerId.ToString())
        {
            return;
        }

        if (_subscribed.Add(author))
        {
            _services.Exchange.Follow(RingRecords.Kind, author);
        }
    }

    private void Check()
    {
        var now = _services.Time.GetUtcNow();
        var self = _services.LocalPeerId;
        var authors = _services.LocalReplicas.GetVnodes().SelectMany(vnode => vnode.Records.GetPublishers()).Except([self.ToString()]).ToList();
        _subscribed.Clear();
        authors.ForEach(Subscribe);
        _lastChecked = authors.ToDictionary(author => author, author => _lastChecked.GetValueOrDefault(author), StringComparer.Ordinal);
        var due = _lastChecked
            .OrderBy(author => author.Value)
            .Where(author =>
                now - author.Value >= AbsentChecks * _services.Options.CheckInterval
                || (_services.Rings.Find(PeerId.Parse(author.Key)) is { } ring && !ring.Members.Contains(self))
            )
            .Take(_services.Budget.IsExhausted ? 0 : MemoryLimits.MaxAuthorsPerCheck)
            .Select(author => PeerId.Parse(author.Key))
            .ToList();
        due.ForEach(author => _lastChecked[author.ToString()] = now);
        var token = _stopping.Token;
        Task.Run(() => RepairAsync(due, token), token).PipeTo(Self, failure: e => new Checked([], e));
    }

    private async Task<Checked> RepairAsync(IReadOnlyList<PeerId> authors, CancellationToken cancellationToken)
    {
        await _services.Rings.RefreshAsync(authors.Select(RingRecords.GetKey), cancellationToken).ConfigureAwait(false);
        var self = _services.LocalPeerId;
        var handedOver = new List<KeyValuePair<int, IReadOnlyList<RecordInfo>>>();
        foreach (var author in authors)
        {
            if (_services.Rings.Find(author) is not { } ring)
            {
                continue;
            }

            var records = _services
                .LocalReplicas.GetVnodes()
                .Select(vnode => KeyValuePair.Create(vnode.Vnode, vnode.Records.GetPublished(author.ToString())))
                .Where(vnode => vnode.Value.Count > 0)
                .ToDictionary();
            var isComplete = await _repair.RunAsync(author, records, ring.Members, GetTargets, cancellationToken).ConfigureAwait(false);
            if (isComplete && ring.Members.Count >= ReplicationLimits.ReplicationFactor && !ring.Members.Contains(self))
            {
                handedOver.AddRange(records);
            }

            ReplicaTargets GetTargets(int vnode, RecordRoute route) =>
                new([.. ring.PreferenceList(vnode).Where(peer => peer != self)], ReplicationLimits.ReplicationFactor - (ring.IsReplica(self, vnode) ? 1 : 0));
        }

        return new Checked(handedOver, null);
    }

    private void OnChecked(Checked result)
    {
        if (result.Failure is not null)
        {
            _log.Warning(result.Failure, "Failed to repair the notes of absent authors; retrying later");
        }

        foreach (var (vnode, records) in result.HandedOver)
        {
            GetOrCreateShard(vnode).Tell(new ShardMessages.Drop([.. records.Select(record => record.Id)]));
        }

        ScheduleCheck();
    }

    private void ScheduleCheck() =>
        Timers.StartSingleTimer(nameof(CheckDue), CheckDue.Instance, _services.Options.CheckInterval * (1 + (_services.Random.NextDouble() / 4)));

    private IActorRef GetOrCreateShard(int vnode)
    {
        if (!_shards.TryGetValue(vnode, out var shard))
        {
            shard = Context.ActorOf(ActorProps.Create(() => new MemoryShardActor(vnode, _services, _quota)));
            _shards[vnode] = shard;

            // A shard that fails to write restarts from disk. If it cannot read either, it stops until it is needed again.
            Context.WatchWith(shard, new ShardStopped(vnode));
        }

        return shard;
    }

    private sealed record ShardStopped(int Vnode);

    private sealed record Granted(StorageGrant Grant, string? Failure = null);

    private sealed record Checked(IReadOnlyList<KeyValuePair<int, IReadOnlyList<RecordInfo>>> HandedOver, Exception? Failure);

    private sealed record CheckDue
    {
        public static CheckDue Instance { get; } = new();
    }
}
