using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Learning.Trajectories;
using Hyperspace.Tests.Records;
using Hyperspace.Tests.Replication;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using PeerRecord = Hyperspace.Libp2p.PeerRecord;

namespace Hyperspace.Tests.Learning;

/// <summary>
/// A test peer that runs the learning actors on the real engine with fake gossip. Tests can read what the peer sends and deliver
/// other authors' messages to subscribers.
/// </summary>
internal sealed class LearningPeer : IAsyncDisposable
{
    private readonly FakePubSub _gossip;

    private LearningPeer(int author, LoopbackNetwork network, InMemoryIndex? index)
    {
        Index = index ?? new InMemoryIndex(Time, [.. TaskTypeRecords.Kind.Types]);
        _gossip = new FakePubSub(Time, TaskTypeRecords.Kind, Ratings.Kind);
        Identity = new PeerIdentity(Runs.Author(author), new NoWallet(), new IdentityBinding());
        Network = network.Join(Identity.PeerId);
        Directory = new FakePeerDirectory(Identity.PeerId.ToString());
    }

    /// <summary>The peer's trust settings. Every other peer is trusted until a test changes that.</summary>
    public FakePeerDirectory Directory { get; }

    public LearningAccess Access => new(Directory, new FakeTools(), Engine.Options.Share);

    public PeerIdentity Identity { get; }

    public LoopbackNetwork.Node Network { get; }

    /// <summary>The index. Every peer that shares it acts as an index peer for all records.</summary>
    public InMemoryIndex Index { get; }

    public SwitchableTrafficBudget Traffic { get; } = new();

    public EngineFixture Engine { get; private set; } = null!;

    public FakeTimeProvider Time { get; } = new(Runs.Now);

    /// <param name="author">The index of the <see cref="Runs"/> author whose identity the peer uses.</param>
    /// <param name="network">The network to join, or null for an isolated peer.</param>
    /// <param name="options">The learning options, or null for the defaults.</param>
    /// <param name="withReputation">Whether to also start the reputation actors.</param>
    /// <param name="share">The sharing mode. The default is public, because most tests observe gossip.</param>
    /// <param name="index">The index of another peer, or null for a new one.</param>
    public static async Task<LearningPeer> StartAsync(
        int author,
        LoopbackNetwork? network = null,
        LearningOptions? options = null,
        bool withReputation = false,
        ShareMode share = ShareMode.Public,
        InMemoryIndex? index = null
    )
    {
        var peer = new LearningPeer(author, network ?? new LoopbackNetwork(), index);
        peer.Engine = await EngineFixture.StartAsync(
            builder => (withReputation ? builder.WithReputation() : builder).WithLearning().WithPublicExchange(),
            services =>
                (withReputation ? services.AddTrust() : services)
                    .AddSingleton(peer.Identity)
                    .AddSingleton<IPeerDirectory>(peer.Directory)
                    .AddSingleton<IPublicTools, FakeTools>()
                    .AddSingleton<ObservedCalls>()
                    .AddLessons()
                    .AddSingleton(new HybridClock(peer.Time))
                    .AddSingleton<TimeProvider>(peer.Time)
                    .AddSingleton<IIndex>(peer.Index)
                    .AddSingleton<ITrafficBudget>(peer.Traffic)
                    .AddSingleton<IRpc>(peer.Network)
                    .AddSingleton<ISwitch>(peer.Network)
                    .AddExchange(peer._gossip),
            own => own with { Learning = options ?? own.Learning, Share = share }
        );
        return peer;
    }

    /// <summary>Sends a request to the learning actor and returns the reply.</summary>
    public Task<T> Ask<T>(object message) => Engine.Get<ActorKeys.Learning>().Ask<T>(message, EngineFixture.Timeout);

    /// <inheritdoc cref="FakePubSub.NextAsync"/>
    public Task<T> Sent<T>() => _gossip.NextAsync<T>();

    public async Task EraseAsync(string runId) =>
        Assert.Null((await Engine.Services.GetRequiredService<RunEraser>().EraseRunAsync(runId, Contracts.Circles.ProjectScope.Unrestricted)).Refusal);

    /// <summary>Returns the number of signed runs that the peer stores.</summary>
    public long CountRuns() => Engine.RunSql(RunFile.FileName, "SELECT count(*) FROM copies", command => (long)command.ExecuteScalar()!);

    /// <summary>Delivers a gossip message to the topic's subscriber.</summary>
    public void Deliver(string topic, ReadOnlyMemory<byte> data) => _gossip.Deliver(topic, data);

    public ValueTask DisposeAsync() => Engine.DisposeAsync();

    private sealed class NoWallet : IWallet
    {
        public ReadOnlyMemory<byte> Address => throw new NotSupportedException();

        public byte[] SignDigest(ReadOnlySpan<byte> digest) => throw new NotSupportedException();
    }
}

/// <summary>An in-memory RPC network that connects the peers of one test without sockets.</summary>
internal sealed class LoopbackNetwork
{
    private readonly ConcurrentDictionary<PeerId, Node> _nodes = new();

    /// <summary>The protocols that every peer advertises, or null if they are unknown.</summary>
    public IReadOnlyList<string>? Protocols { get; init; }

    public Node Join(PeerId peer) => _nodes.GetOrAdd(peer, id => new Node(this, id));

    public sealed class Node(LoopbackNetwork network, PeerId self) : IRpc, ISwitch
    {
        private readonly ConcurrentDictionary<string, RpcHandler> _handlers = new();
        private readonly ConcurrentDictionary<ISwitchObserver, bool> _observers = new();
        private readonly ConcurrentDictionary<PeerId, bool> _connected = new();

        public PeerId LocalPeer => self;

        public IReadOnlyList<Multiaddr> ListenAddresses => [];

        public IReadOnlyCollection<PeerId> ConnectedPeers => [.. _connected.Keys];

        /// <summary>Connects both nodes and notifies their observers as if Identify had completed.</summary>
        public void Connect(Node other)
        {
            Connected(other.LocalPeer);
            other.Connected(self);
        }

        /// <summary>Disconnects both nodes and notifies their observers.</summary>
        public void Disconnect(Node other)
        {
            Disconnected(other.LocalPeer);
            other.Disconnected(self);
        }

        public void Handle(string method, RpcHandler handler) => _handlers[method] = handler;

        public IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
            PeerId peer,
            string method,
            ReadOnlyMemory<byte> payload,
            TimeSpan deadline,
            CancellationToken cancellationToken = default
        ) =>
            _connected.ContainsKey(peer) && network._nodes[peer]._handlers.TryGetValue(method, out var handler)
                ? handler(new RpcCall(self, method, payload, DateTimeOffset.MaxValue), cancellationToken)
                : throw new RpcException(RpcStatus.Unavailable, "The peer is not connected.");

        public IDisposable Observe(ISwitchObserver observer)
        {
            _observers[observer] = true;
            foreach (var peer in _connected.Keys)
            {
                observer.PeerIdentified(new PeerRecord(peer, [], [], null));
            }

            return new Subscription(() => _observers.TryRemove(observer, out _));
        }

        public void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer = 32) => throw new NotSupportedException();

        public void Unhandle(string protocol) => throw new NotSupportedException();

        public Task<PeerId> DialAsync(Multiaddr address, CancellationToken cancellationToken = default) => throw new NotSupportedException();

        public Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default) =>
            throw new NotSupportedException();

        public Task DisconnectAsync(PeerId peer) => throw new NotSupportedException();

        // Peers on the loopback network do not need addresses.
        public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses) { }

        public PeerRecord? Find(PeerId peer) => network.Protocols is { } protocols ? new(peer, [], [.. protocols], null) : null;

        private void Disconnected(PeerId peer)
        {
            _connected.TryRemove(peer, out _);
            foreach (var observer in _observers.Keys)
            {
                observer.PeerDisconnected(peer);
            }
        }

        private void Connected(PeerId peer)
        {
            _connected[peer] = true;
            foreach (var observer in _observers.Keys)
            {
                observer.PeerIdentified(new PeerRecord(peer, [], [], null));
            }
        }
    }

    private sealed class Subscription(Action dispose) : IDisposable
    {
        public void Dispose() => dispose();
    }
}
