using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Actors.Reputation;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Reputation;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Memory;

/// <summary>Runs the memory actors of several peers over loopback connections that a test can disconnect.</summary>
internal sealed class MemoryMesh : IAsyncDisposable
{
    private readonly LoopbackNetwork _network = new();
    private readonly List<Member> _members = [];

    public IReadOnlyList<Member> Members => _members;

    public InMemoryIndex Index { get; } = new(TimeProvider.System, RingRecords.RingKind, RingRecords.TermsKind);

    /// <summary>Starts connected peers. They trust each other, except for those whose index <paramref name="isStranger"/> selects.</summary>
    /// <remarks>The peer with the index <paramref name="hidden"/> has no neighbors, but can call every peer.</remarks>
    public static async Task<MemoryMesh> StartAsync(
        int peers,
        MemoryOptions? options = null,
        Func<int, TimeProvider>? time = null,
        IEmbeddingModel? embedder = null,
        Func<int, bool>? isStranger = null,
        Func<int, string, Task>? prepare = null,
        int? hidden = null
    )
    {
        var mesh = new MemoryMesh();
        for (byte i = 1; i <= peers; i++)
        {
            var (index, clock) = (i - 1, time?.Invoke(i) ?? TimeProvider.System);
            mesh._members.Add(
                await Member.StartAsync(mesh, i, options ?? new MemoryOptions(), clock, embedder, directory =>
                    prepare?.Invoke(index, directory) ?? Task.CompletedTask
                )
            );
        }

        foreach (var stranger in mesh._members.Where((_, i) => isStranger?.Invoke(i) == true))
        {
            mesh._members.ForEach(other => stranger.SetMutualRelation(other, PeerRelation.Stranger));
        }

        var neighbors = mesh._members.Where((_, i) => i != hidden).ToList();
        foreach (var outsider in mesh._members.Except(neighbors))
        {
            outsider.Link.Hidden = [.. neighbors.Select(member => member.Id)];
            neighbors.ForEach(member => member.Link.Hidden = [outsider.Id]);
        }

        mesh.Join(mesh._members, mesh._members);
        var states = await Task.WhenAll(neighbors.Select(member => member.AskAsync<MemoryStatus>(new MemoryCommands.GetStatus())));
        Assert.All(states, state => Assert.Equal(Math.Min(neighbors.Count, MemoryLimits.RingSize), state.ReplicaPeers));
        return mesh;
    }

    /// <summary>Connects every member of the first group to every member of the second group.</summary>
    public void Join(IEnumerable<Member> some, IEnumerable<Member> others) => Each(some, others, (one, other) => one.Connect(other));

    /// <summary>Closes all connections between the two groups.</summary>
    public void Partition(IEnumerable<Member> some, IEnumerable<Member> others) => Each(some, others, (one, other) => one.Disconnect(other));

    public async ValueTask DisposeAsync()
    {
        foreach (var member in _members)
        {
            await member.Engine.DisposeAsync();
        }
    }

    private static void Each(IEnumerable<Member> some, IEnumerable<Member> others, Action<LoopbackNetwork.Node, LoopbackNetwork.Node> act)
    {
        foreach (var (one, other) in some.SelectMany(_ => others, (one, other) => (one, other)).Where(pair => pair.one != pair.other))
        {
            act(one.Node, other.Node);
        }
    }

    internal sealed class Member
    {
        private readonly ConcurrentBag<(string Topic, IActorRef Actor)> _subscribers = [];

        private Member(LoopbackNetwork.Node node) => (Node, Directory, Link) = (node, new FakePeerDirectory(node.LocalPeer.ToString()), new MeshLink(node));

        public LoopbackNetwork.Node Node { get; }

        public MeshLink Link { get; }

        public required MeshIndex Index { get; init; }

        public PeerId Id => Node.LocalPeer;

        public IEnumerable<string> Topics => _subscribers.Select(subscriber => subscriber.Topic);

        public FakePeerDirectory Directory { get; }

        public EngineFixture Engine { get; private set; } = null!;

        public static async Task<Member> StartAsync(
            MemoryMesh mesh,
            byte peer,
            MemoryOptions options,
            TimeProvider time,
            IEmbeddingModel? embedder,
            Func<string, Task> prepare
        )
        {
            var identity = GoldenKeys.CreateIdentity(peer);
            var member = new Member(mesh._network.Join(identity.PeerId)) { Index = new MeshIndex(mesh.Index) };
            member.Engine = await EngineFixture.StartAsync(
                builder =>
                    builder
                        .WithActors((_, _, resolver) => prepare(resolver.GetService<PeerOptions>().DataDirectory))
                        .WithActors((system, registry) => registry.Register<ActorKeys.Gossip>(system.ActorOf(Props.Create(() => new Gossip(mesh, member)))))
                        .WithMemory(),
                services =>
                {
                    services
                        .AddSingleton(identity)
                        .AddSingleton(time)
                        .AddSingleton(new HybridClock(time))
                        .AddSingleton<ITrust>(new FixedTrust(_ => 1))
                        .AddSingleton<IPeerDirectory>(member.Directory)
                        .AddSingleton<ICircleRecords>(new NoCircles())
                        .AddSingleton<IIndex>(member.Index)
                        .AddSingleton<ITrafficBudget>(new UnlimitedBudget())
                        .AddSingleton<IRpc>(member.Link)
                        .AddSingleton<ISwitch>(member.Link);
                    if (embedder is not null)
                    {
                        services.AddSingleton(_ => new TextEmbedder(embedder, TimeProvider.System));
                    }
                },
                own => own with { Memory = options with { RepairInterval = TimeSpan.FromMilliseconds(100) } }
            );
            return member;
        }

        public void SetMutualRelation(Member other, PeerRelation relation)
        {
            Directory.Set(other.Node.LocalPeer.ToString(), relation);
            other.Directory.Set(Node.LocalPeer.ToString(), relation);
        }

        public async Task<int> CountHeldAsync() => (await AskAsync<MemoryStatus>(new MemoryCommands.GetStatus())).StoredRecords;

        /// <summary>Returns the records of this peer that another peer stores.</summary>
        public Task<IReadOnlyList<MemoryRecord>> GetOwnRecordsAsync(Member replica) =>
            new ReplicaClient(Node).GetAuthoredRecordsAsync(replica.Id, Id, CancellationToken.None);

        public Task<T> AskAsync<T>(object command) => Engine.Get<ActorKeys.Memory>().Ask<T>(command, EngineFixture.Timeout);

        public async Task<string> StoreAsync(string content) => (await AskAsync<MemoryStored>(new MemoryCommands.Store("", content, Audience.Public))).Id;

        public async Task<IReadOnlyList<string>> RecallAsync(string query) =>
            [.. (await AskAsync<MemoriesFound>(new MemoryCommands.Recall(query, MemoryScopes.Network, Limit: 100))).Notes.Select(note => note.Content).Order()];

        private sealed class UnlimitedBudget : ITrafficBudget
        {
            public bool IsExhausted => false;
        }

        private sealed class NoCircles : ICircleRecords
        {
            public Task<int> PublishAsync(SignedEnvelope record) => Task.FromResult(0);

            public IDisposable Subscribe(string? consumer, IReadOnlyList<string> types, Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> handler) =>
                Stream.Null;
        }

        /// <summary>A fake gossip actor that delivers published messages to the subscribers on all connected peers.</summary>
        private sealed class Gossip : ReceiveActor
        {
            public Gossip(MemoryMesh mesh, Member member)
            {
                Receive<GossipCommands.Subscribe>(subscribe => member._subscribers.Add((subscribe.Topic, Sender)));
                Receive<GossipCommands.Unsubscribe>(_ => { });
                Receive<GossipCommands.Publish>(publish =>
                {
                    foreach (var other in mesh._members.ToArray().Where(other => member.Node.ConnectedPeers.Contains(other.Node.LocalPeer)))
                    {
                        foreach (var (_, subscriber) in other._subscribers.Where(subscriber => subscriber.Topic == publish.Topic))
                        {
                            subscriber.Tell(new GossipReceived(publish.Topic, member.Node.LocalPeer.ToString(), publish.Data));
                        }
                    }
                });
            }
        }
    }
}
