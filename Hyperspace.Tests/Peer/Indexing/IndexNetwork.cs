using System.Buffers.Binary;
using System.Collections.Frozen;
using System.Runtime.InteropServices;
using Google.Protobuf;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Indexing;

/// <summary>Index state machines that exchange messages in lockstep rounds, each of which stands for one round trip.</summary>
internal sealed class IndexNetwork : IDisposable
{
    /// <summary>A record whose payload is its key, its priority and its terms, as 32-bit numbers.</summary>
    public static readonly IndexKind Kind = new("test.record", (envelope, _) =>
        MemoryMarshal.Cast<byte, uint>(envelope.Payload.Span).ToArray() is [var key, var priority, .. var terms]
            ? new IndexPlacement(new IndexKey(key), envelope.Slot) { Priority = priority, Terms = [.. terms.Select(term => new IndexKey(term))] }
            : null
    )
    {
        MaxAge = TimeSpan.FromDays(2),
        MaxRecordBytes = 2048,
        MaxRecordsPerKey = 4,
        MaxStoreBytes = 16 << 10,
    };

    private readonly Dictionary<PeerId, Peer> _byId = [];
    private uint _counter;

    public IndexNetwork(int servers, int clients)
    {
        for (var i = 0; i < servers + clients; i++)
        {
            Join(isServer: i < servers);
        }
    }

    public DateTimeOffset Now { get; set; } = DateTimeOffset.UnixEpoch.AddYears(56);

    public List<Peer> Peers { get; } = [];

    public List<(Peer To, IndexRequest Request)> Requests { get; } = [];

    public Peer Join(bool isServer)
    {
        var seed = new byte[32];
        BinaryPrimitives.WriteInt32BigEndian(seed, Peers.Count + 1);
        var peer = new Peer(this, KeyPair.FromSeed(seed), isServer);
        foreach (var other in Peers.Where(other => !other.IsSilent))
        {
            peer.Meet(other);
            other.Meet(peer);
        }

        Peers.Add(_byId[peer.Self] = peer);
        return peer;
    }

    public SignedEnvelope Sign(Peer author, uint key, string slot = "", uint priority = 0, uint[]? terms = null, Audience? audience = null) =>
        SignedEnvelope.Seal(
            author.Keys,
            Kind.EnvelopeType,
            MemoryMarshal.AsBytes<uint>([key, priority, .. terms ?? []]).ToArray(),
            new HybridTime((ulong)Now.ToUnixTimeMilliseconds(), _counter++),
            audience: audience,
            slot: slot
        );

    public IndexEntry Create(Peer author, uint key, string slot = "", uint priority = 0, uint[]? terms = null) =>
        IndexEntry.Create(Sign(author, key, slot, priority, terms), Kind, Now)!;

    public IndexEntry Publish(Peer author, uint key, string slot = "", uint[]? terms = null)
    {
        var entry = Create(author, key, slot, terms: terms);
        author.Publications.Add(entry);
        WriteDue(author);
        return entry;
    }

    public void WriteDue(Peer author)
    {
        while ((author.Publications.TakeDue(termLists: false, Now) ?? author.Publications.TakeDue(termLists: true, Now)) is { } write)
        {
            Run(author, write);
            author.Publications.OnWritten(write, Now);
        }
    }

    public List<IndexEntry> Get(Peer caller, uint key, int maxBytes = 4096)
    {
        var read = new GetOperation(caller.Node, new IndexQuery([new IndexKey(key)], maxBytes), Now);
        Run(caller, read);
        return [.. read.Entries];
    }

    public IReadOnlyCollection<TermPosting> Search(Peer caller, params uint[] terms)
    {
        var search = new SearchOperation(caller.Node, [.. terms.Select(term => new IndexKey(term))], Now);
        Run(caller, search);
        return search.Postings;
    }

    /// <summary>Runs an operation and returns its number of rounds. A request to a silent peer is slow after two rounds and fails after ten.</summary>
    public int Run(Peer caller, IndexOperation operation)
    {
        var silent = new List<(int SentAt, IndexStep Step)>();
        for (var round = 0; round < 1000; round++)
        {
            var steps = operation.Lookup.Next();
            if (operation.Lookup.IsFinished)
            {
                return round;
            }

            foreach (var (step, request) in steps.Select(step => (step, operation.CreateRequest(step))).ToList())
            {
                var callee = _byId[step.Peer];
                Requests.Add((callee, request));
                if (callee.IsSilent)
                {
                    silent.Add((round, step));
                    continue;
                }

                Assert.True(IndexNode.IsValid(request));
                operation.OnReply(step, callee.Tamper(callee.Node.Serve(operation.Method, request, caller.Self, caller.Self, Now)), Now);
            }

            silent.FindAll(item => item.SentAt == round - 1).ForEach(item => operation.Lookup.OnSlow(item.Step));
            silent.FindAll(item => item.SentAt == round - 9).ForEach(item => operation.Lookup.OnFailure(item.Step));
        }

        throw new InvalidOperationException("The lookup did not finish.");
    }

    /// <summary>Runs a peer's due syncs and returns the number of IDs and records that it received.</summary>
    public int Sync(Peer peer)
    {
        var received = 0;
        while (peer.Sync.Begin(Now) is { } other)
        {
            while (!_byId[other].IsSilent && peer.Sync.Next() is { } request)
            {
                var reply = _byId[other].Node.ServeSync(request, peer.Self, Now);
                received += reply.Ids.Count + reply.Envelopes.Count;
                peer.Sync.OnReply(reply, Now);
            }
        }

        return received;
    }

    public List<Peer> GetClosestServers(uint key) => [.. Peers.Where(p => p.IsServer && !p.IsSilent).OrderBy(p => p.Self.DhtPosition ^ key)];

    public void Dispose() => Peers.ForEach(peer => peer.Keys.Dispose());

    internal sealed class Peer : IIndexRouting
    {
        private readonly IndexNetwork _network;
        private RoutingTable _table;

        public Peer(IndexNetwork network, KeyPair keys, bool isServer)
        {
            (_network, Keys, IsServer) = (network, keys, isServer);
            _table = new RoutingTable(DhtKey.From(Self), new RoutingTableLimits());
            var kinds = new[] { Kind }.ToFrozenDictionary(kind => kind.EnvelopeType);
            Node = new IndexNode(this, IndexNode.CreateVerifier(kinds), Self.DhtPosition);
            (Publications, Sync) = (new Publications(Node), new ShardSync(Node));
        }

        public KeyPair Keys { get; }

        public IndexNode Node { get; }

        public Publications Publications { get; }

        public ShardSync Sync { get; }

        public bool IsSilent { get; set; }

        public Func<IndexReply, IndexReply> Tamper { get; set; } = reply => reply;

        public PeerId Self => Keys.PeerId;

        public bool IsServer { get; set; }

        public IEnumerable<PeerId> Neighbors => _network.Peers.Where(other => other != this).Select(other => other.Self);

        public void Meet(Peer other) => _table = other.IsServer ? _table.MarkSeen(other.Self, null, default).Table : _table;

        public void Forget(Peer other) => _table = _table.Remove(other.Self);

        public IReadOnlyList<PeerId> GetClosestServers(IndexKey key, int count) => _table.GetClosest(new DhtKey((ulong)key.Value << 32, 0, 0, 0), count);

        public bool IsUnresponsive(PeerId peer) => false;

        public IndexPeer Encode(IndexContact contact, PeerId recipient) =>
            new() { Id = ByteString.CopyFrom(contact.Peer.Bytes.Span), IsServer = contact.IsServer };

        public IndexContact? Decode(IndexPeer contact, PeerId sender) => new IndexContact(PeerId.FromBytes(contact.Id.Span), contact.IsServer);
    }
}
