using Akka.Actor;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Replication;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Matrix;

/// <summary>Runs the matrix of several peers on the real engine, with one shared in-memory index.</summary>
internal sealed class MatrixMesh
{
    public InMemoryIndex Index { get; } = new(TimeProvider.System, MatrixRecords.Kind);

    /// <summary>Starts a peer.</summary>
    public async Task<Peer> JoinAsync(int author, IEmbeddingModel? embedder = null)
    {
        var peer = new Peer(Index, author) { Embedder = embedder };
        await peer.StartAsync();
        return peer;
    }

    private sealed class NoCircles : ICircleRecords
    {
        public Task<int> PublishAsync(SignedEnvelope record) => Task.FromResult(0);

        public IDisposable Subscribe(string? consumer, IReadOnlyList<string> types, Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> handler) =>
            new CancellationTokenSource();
    }

    internal sealed class Peer(IIndex index, int author) : IAsyncDisposable
    {
        public PeerIdentity Identity { get; } = new(KeyPair.FromSeed([.. Enumerable.Repeat((byte)(100 + author), 32)]), null!, new IdentityBinding());

        public SwitchableTrafficBudget Traffic { get; } = new();

        public EngineFixture Engine { get; private set; } = null!;

        public IEmbeddingModel? Embedder { get; init; }

        public string Id => Identity.PeerId.ToString();

        public async Task StartAsync()
        {
            var node = new LoopbackNetwork().Join(Identity.PeerId);
            Engine = await EngineFixture.StartAsync(
                builder => builder.WithMatrix(),
                services =>
                {
                    services.AddSingleton(Identity).AddSingleton(new HybridClock(TimeProvider.System)).AddSingleton<ISwitch>(node);
                    services.AddSingleton(index).AddSingleton<ITrafficBudget>(Traffic);
                    services.AddSingleton<IPeerDirectory>(new FakePeerDirectory(Id)).AddSingleton<ICircleRecords>(new NoCircles());
                    if (Embedder is { } model)
                    {
                        services.AddSingleton(_ => new TextEmbedder(model, TimeProvider.System));
                    }
                }
            );
        }

        public void Tell(object message) => Engine.Get<ActorKeys.Matrix>().Tell(message);

        public Task<T> Ask<T>(object message) => Engine.Get<ActorKeys.Matrix>().Ask<T>(message, EngineFixture.Timeout);

        public async Task<IReadOnlyList<MatrixHit>> SearchAsync(string query) => (await Ask<MatrixHits>(new MatrixCommands.Search(query, [], 10))).Hits;

        public ValueTask DisposeAsync() => Engine.DisposeAsync();
    }
}
