using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Benchmarks.Simulation.Network;

/// <summary>Drives the index's state machines and the DHT's refreshes in virtual time, as the product's services do over RPC.</summary>
internal sealed class IndexDriver(SimulatedInternet internet)
{
    private const long PollMs = 5 * 60_000;
    private const int MaxStalePings = 32;
    private const int MaxRefreshedBucket = 12;
    private static readonly QueryLimits Wide = new();
    private static readonly QueryLimits Narrow = Wide with { K = KademliaLimits.RefreshPeers, Alpha = 3, DisjointPaths = 1 };

    /// <summary>Runs a read or write.</summary>
    public void Run(SimulatedPeer from, IndexOperation operation, Purpose purpose, Action done)
    {
        var isFinished = false;
        Advance();

        void Advance()
        {
            foreach (var step in operation.Lookup.Next())
            {
                var (to, request) = (internet.Find(step.Peer), operation.CreateRequest(step));
                internet.Time.Schedule(internet.GetHedgeDelayMs(from, to), () => Apply(() => operation.Lookup.OnSlow(step)));
                internet.Call(
                    from,
                    to,
                    purpose,
                    request.CalculateSize(),
                    () => Serve(to, request),
                    reply => Apply(reply is null ? () => operation.Lookup.OnFailure(step) : () => operation.OnReply(step, reply, internet.Now))
                );
            }

            if (isFinished = operation.Lookup.IsFinished)
            {
                done();
            }
        }

        void Apply(Action change)
        {
            if (!isFinished && from.IsOnline)
            {
                change();
                Advance();
            }
        }

        (IndexReply, int)? Serve(SimulatedPeer to, IndexRequest request) =>
            to.Behavior switch
            {
                IndexBehavior.Honest when to.Node.Serve(operation.Method, request, from.Self, from.Self, internet.Now) is var r => (r, r.CalculateSize()),
                IndexBehavior.Empty => (new IndexReply(), 0),
                _ => null,
            };
    }

    public void Publish(SimulatedPeer author, IndexEntry entry, Purpose purpose)
    {
        author.Publications.Add(entry);
        WriteNext(author, entry.IsTermList, purpose);
    }

    /// <summary>Starts the periodic work of a peer.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="isNew">Whether the peer has just joined, or has been running since before the simulation.</param>
    public void Start(SimulatedPeer peer, bool isNew)
    {
        var schedule = new RefreshSchedule(new KademliaOptions().RefreshInterval, internet.Now);
        var closest = GetClosest();
        for (var i = 0; !isNew && i < 8; i++)
        {
            var interval = peer.IsServer ? KademliaLimits.UnsettledRefreshInterval : KademliaLimits.SettledRefreshInterval;
            schedule.OnRefreshed(internet.Now - (interval * internet.Random.NextDouble()));
        }

        if (isNew)
        {
            internet.RunDhtQuery(peer, DhtKey.From(peer.Self), Wide, () => { });
        }

        internet.Time.Schedule(internet.Random.NextInt64(PollMs), Poll);

        IReadOnlyList<PeerId> GetClosest() => peer.IsServer ? peer.Table.GetClosest(DhtKey.From(peer.Self), Wide.K) : [];

        void Poll()
        {
            if (!peer.IsOnline)
            {
                return;
            }

            var isSettled = peer.IsServer ? GetClosest().SequenceEqual(closest) : peer.Table.Count >= KademliaLimits.RefreshPeers;
            if (schedule.IsDue(peer.IsServer ? KademliaMode.Server : KademliaMode.Client, isSettled, internet.Now))
            {
                Refresh(peer, schedule.IsFirst);
                schedule.OnRefreshed(internet.Now);
                closest = GetClosest();
            }

            WriteNext(peer, termLists: false, Purpose.Publishing);
            WriteNext(peer, termLists: true, Purpose.Publishing);
            SyncNext(peer);
            internet.Time.Schedule(PollMs, Poll);
        }
    }

    /// <summary>Starts a sync if one is due and none is running.</summary>
    public void SyncNext(SimulatedPeer peer)
    {
        if (!peer.IsServer || peer.Behavior != IndexBehavior.Honest || peer.IsBusy[2] || peer.Sync.Begin(internet.Now) is not { } id)
        {
            return;
        }

        var other = internet.Find(id);
        peer.IsBusy[2] = true;
        Continue(null, isFailed: false);

        void Continue(IndexSyncReply? reply, bool isFailed)
        {
            if (reply is not null)
            {
                peer.Sync.OnReply(reply, internet.Now);
            }

            if (!isFailed && peer.Sync.Next() is { } request)
            {
                internet.Call(peer, other, Purpose.Serving, request.CalculateSize(), () => Serve(request), next => Continue(next, next is null));
                return;
            }

            peer.IsBusy[2] = false;
            SyncNext(peer);
        }

        (IndexSyncReply, int)? Serve(IndexSyncRequest request) =>
            other.Behavior == IndexBehavior.Honest && other.Node.ServeSync(request, peer.Self, internet.Now) is var reply
                ? (reply, reply.CalculateSize())
                : null;
    }

    private void WriteNext(SimulatedPeer author, bool termLists, Purpose purpose)
    {
        var loop = termLists ? 1 : 0;
        if (!author.IsBusy[loop] && author.Publications.TakeDue(termLists, internet.Now) is { } write)
        {
            author.IsBusy[loop] = true;
            Run(author, write, purpose, () =>
            {
                author.Publications.OnWritten(write, internet.Now);
                author.IsBusy[loop] = false;
                WriteNext(author, termLists, purpose);
            });
        }
    }

    private void Refresh(SimulatedPeer peer, bool isFirst)
    {
        if (!peer.IsServer)
        {
            Explore(peer, internet.Random.Next(2));
            return;
        }

        internet.RunDhtQuery(peer, DhtKey.From(peer.Self), Wide, () =>
        {
            var staleBefore = internet.Now - new KademliaOptions().QuestionableAfter;
            foreach (var entry in peer.Table.Entries.Where(e => e.LastSeen <= staleBefore).OrderBy(e => e.LastSeen).Take(MaxStalePings).ToList())
            {
                internet.Call(peer, internet.Find(entry.Peer), Purpose.Dht, 0, 0, () => internet.MarkSeen(peer, internet.Find(entry.Peer)));
            }

            List<int> buckets = peer.Table.Count < Wide.K ? [] : [.. peer.Table.OccupiedBuckets.TakeWhile(bucket => bucket <= MaxRefreshedBucket)];
            (isFirst || buckets.Count == 0 ? buckets : [buckets[internet.Random.Next(buckets.Count)]]).ForEach(bucket => Explore(peer, bucket));
        });
    }

    private void Explore(SimulatedPeer peer, int bucket)
    {
        var distance = ((ulong)internet.Random.NextInt64() | (1UL << 63)) >> bucket;
        internet.RunDhtQuery(peer, new DhtKey(DhtKey.From(peer.Self).A ^ distance, 0, 0, 0), Narrow, () => { });
    }
}
