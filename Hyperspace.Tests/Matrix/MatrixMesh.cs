using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Matrix;

/// <summary>
/// Runs the matrix of several peers on the real engine, connected without sockets. Supports RPC calls and gossip, which is checked by the topic validators.
/// </summary>
internal sealed class MatrixMesh
{
    private readonly LoopbackNetwork _network = new();
    private readonly ConcurrentBag<Peer> _peers = [];

    /// <summary>All gossip messages that passed validation, with their topics.</summary>
    public ConcurrentBag<(string Topic, byte[] Data)> Published { get; } = [];

    /// <summary>Starts a peer. If <paramref name="isConnected"/> is true, connects it to the existing peers so that it can sync missed data.</summary>
    public async Task<Peer> JoinAsync(int author, bool receivesGossip = true, bool isConnected = false, IEmbeddingModel? embedder = null)
    {
        var peer = new Peer(this, author, _network) { ReceivesGossip = receivesGossip, Embedder = embedder };
        await peer.StartAsync();
        foreach (var other in isConnected ? _peers : [])
        {
            peer.Node.Connect(other.Node);
        }

        _peers.Add(peer);
        return peer;
    }

    private void Publish(Peer from, string topic, byte[] data)
    {
        if (MatrixGossip.Read(topic, data, DateTimeOffset.UtcNow, out _) != Validation.Accept)
        {
            return;
        }

        Published.Add((topic, data));
        foreach (var other in _peers.Where(p => p != from && p.ReceivesGossip))
        {
            other.OnGossip(topic, data);
        }
    }

    private sealed class NoCircles : ICircleRecords
    {
        public Task<int> PublishAsync(SignedEnvelope record) => Task.FromResult(0);

        public IDisposable Subscribe(string? consumer, IReadOnlyList<string> types, Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> handler) =>
            new CancellationTokenSource();
    }

    internal sealed class Peer(MatrixMesh mesh, int author, LoopbackNetwork network) : IAsyncDisposable
    {
        private readonly ConcurrentDictionary<string, IActorRef> _subscribers = new();

        public PeerIdentity Identity { get; } = new(KeyPair.FromSeed([.. Enumerable.Repeat((byte)(100 + author), 32)]), null!, new IdentityBinding());

        public LoopbackNetwork.Node Node { get; private set; } = null!;

        public EngineFixture Engine { get; private set; } = null!;

        public bool ReceivesGossip { get; set; }

        public IEmbeddingModel? Embedder { get; init; }

        public string Id => Identity.PeerId.ToString();

        public async Task StartAsync()
        {
            Node = network.Join(Identity.PeerId);
            Engine = await EngineFixture.StartAsync(
                builder =>
                    builder
                        .WithActors((system, registry) => registry.Register<ActorKeys.Gossip>(system.ActorOf(Props.Create(() => new Gossip(this)))))
                        .WithMatrix(),
                services =>
                {
                    services.AddSingleton(Identity).AddSingleton(new HybridClock(TimeProvider.System)).AddSingleton<IRpc>(Node).AddSingleton<ISwitch>(Node);
                    services.AddSingleton<IPeerDirectory>(new FakePeerDirectory(Id)).AddSingleton<ICircleRecords>(new NoCircles());
                    if (Embedder is { } model)
                    {
                        services.AddSingleton(_ => new TextEmbedder(model));
                    }
                }
            );
        }

        public void Tell(object message) => Engine.Get<ActorKeys.Matrix>().Tell(message);

        public Task<T> Ask<T>(object message) => Engine.Get<ActorKeys.Matrix>().Ask<T>(message, EngineFixture.Timeout);

        public async Task<IReadOnlyList<MatrixHit>> SearchAsync(string query) => (await Ask<MatrixHits>(new MatrixCommands.Search(query, [], 10))).Hits;

        public bool IsSubscribed(string topic) => _subscribers.ContainsKey(topic);

        public void OnGossip(string topic, byte[] data)
        {
            if (_subscribers.TryGetValue(topic, out var subscriber))
            {
                subscriber.Tell(new GossipReceived(topic, "some peer", data));
            }
        }

        public ValueTask DisposeAsync() => Engine.DisposeAsync();

        private sealed class Gossip : ReceiveActor
        {
            public Gossip(Peer peer)
            {
                Receive<GossipCommands.Publish>(publish =>
                {
                    peer.Publish(publish.Topic, publish.Data);
                    Sender.Tell(new GossipPublished(publish.Topic, [1]));
                });
                Receive<GossipCommands.Subscribe>(subscribe =>
                {
                    peer._subscribers[subscribe.Topic] = Sender;
                    Sender.Tell(new GossipSubscribed(subscribe.Topic));
                });
            }
        }

        private void Publish(string topic, byte[] data) => mesh.Publish(this, topic, data);
    }
}
