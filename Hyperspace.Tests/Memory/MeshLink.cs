using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Learning;

namespace Hyperspace.Tests.Memory;

/// <summary>One peer's view of a <see cref="MemoryMesh"/>. It records the peer's requests, and can hide neighbors or drop requests.</summary>
internal sealed class MeshLink(LoopbackNetwork.Node node) : IRpc, ISwitch
{
    public ConcurrentQueue<(PeerId Peer, string Method)> Calls { get; } = new();

    /// <summary>The peers that can be called, but are not listed as neighbors.</summary>
    public IReadOnlyCollection<PeerId> Hidden { get; set; } = [];

    /// <summary>The peers that never respond. Their hedge delay is the minimum, while that of other peers is long enough for a busy machine.</summary>
    public IReadOnlyCollection<PeerId> Silent { get; set; } = [];

    public IReadOnlyCollection<PeerId> Unresponsive { get; set; } = [];

    public PeerId LocalPeer => node.LocalPeer;

    public IReadOnlyList<Multiaddr> ListenAddresses => [];

    public IReadOnlyCollection<PeerId> ConnectedPeers => [.. node.ConnectedPeers.Except(Hidden)];

    public TimeSpan? GetRoundTripTime(PeerId peer) => Silent.Contains(peer) ? TimeSpan.Zero : TimeSpan.MaxValue;

    public bool IsUnresponsive(PeerId peer) => Unresponsive.Contains(peer);

    public PeerRecord? Find(PeerId peer) => new(peer, [], [LocalRing.StorageProtocol], null);

    public void Handle(string method, RpcHandler handler) => node.Handle(method, handler);

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        Calls.Enqueue((peer, method));
        if (Silent.Contains(peer))
        {
            await new TaskCompletionSource().Task.WaitAsync(cancellationToken);
        }

        await foreach (var frame in node.CallAsync(peer, method, payload, deadline, cancellationToken))
        {
            yield return frame;
        }
    }

    public IDisposable Observe(ISwitchObserver observer) => node.Observe(observer);

    public void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer = 32) { }

    public void Unhandle(string protocol) => throw new NotSupportedException();

    public Task<PeerId> DialAsync(Multiaddr address, CancellationToken cancellationToken = default) => throw new NotSupportedException();

    public Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    public Task DisconnectAsync(PeerId peer) => throw new NotSupportedException();

    public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses) => throw new NotSupportedException();
}
