using System.Collections.Concurrent;
using System.Net.Sockets;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Tools.Invocation;

namespace Hyperspace.Tests.Transport;

/// <summary>The ways in which strangers try to exhaust a peer.</summary>
public enum FloodKind
{
    /// <summary>RPC streams without a request.</summary>
    IdleStreams,

    /// <summary>Requests of 4 MB without their last bytes, to a method that every stranger may call.</summary>
    UnfinishedRequests,

    /// <summary>Unfinished messages on every protocol that the peer announces.</summary>
    EveryProtocol,

    /// <summary>Sockets that never finish the handshake.</summary>
    Handshakes,

    /// <summary>Requests to open a payment channel.</summary>
    Channels,
}

/// <summary>Floods a peer from 200 identities, which keep everything that they get until the flood is disposed.</summary>
internal sealed class StrangerFlood(Multiaddr target, PaymentTerms terms) : IAsyncDisposable
{
    public const int Identities = 200;

    private static readonly byte[] Large = RpcFrames.EncodeRequest(RpcMethods.CircleLog, new byte[4_000_000], TimeSpan.FromMinutes(1), null);
    private static readonly byte[] Small = RpcFrames.EncodeRequest(RpcMethods.CircleLog, new byte[60_000], TimeSpan.FromMinutes(1), null);
    private readonly ConcurrentBag<HostilePeer> _peers = [];
    private readonly ConcurrentBag<TcpClient> _sockets = [];
    private readonly ConcurrentBag<Task> _writes = [];
    private int _attempts;

    /// <summary>The number of streams, sockets and channel requests that reached the peer.</summary>
    public int Attempts => _attempts;

    public Task RunAsync(FloodKind kind) => Parallel.ForAsync(0, Identities, new ParallelOptions { MaxDegreeOfParallelism = 8 }, async (_, _) =>
        {
            var peer = await HostilePeer.StartAsync();
            _peers.Add(peer);
            try
            {
                await AttackAsync(peer, kind);
            }
            catch (Exception e) when (e is IOException or RpcException)
            {
                // The peer refused this identity, and the others continue.
            }
        });

    public async ValueTask DisposeAsync()
    {
        _sockets.ToList().ForEach(socket => socket.Dispose());
        await Task.WhenAll(_peers.Select(peer => peer.DisposeAsync().AsTask()));
        await Task.WhenAll(_writes).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task AttackAsync(HostilePeer peer, FloodKind kind)
    {
        var id = await peer.Switch.DialAsync(target);
        for (
            var i = 0;
            i
                < (
                    kind == FloodKind.IdleStreams ? (_peers.Count <= 8 ? 256 : 16)
                    : kind == FloodKind.Channels ? 5
                    : 2
                );
            i++
        )
        {
            switch (kind)
            {
                case FloodKind.Handshakes:
                    var socket = new TcpClient();
                    _sockets.Add(socket);
                    await socket.ConnectAsync(System.Net.IPEndPoint.Parse($"{target.GetValue("ip4")}:{target.GetValue("tcp")}"));
                    break;
                case FloodKind.Channels:
                    await peer.OpenAsync(id, terms);
                    break;
                case FloodKind.EveryProtocol:
                    await Eventually.TrueAsync(() => peer.Switch.Find(id) is { Protocols.Count: > 0 } || peer.Switch.ConnectedPeers.Count == 0);
                    foreach (var protocol in peer.Switch.Find(id)?.Protocols ?? [])
                    {
                        await SendAsync(peer, id, protocol, (i == 0 ? Small : Large).AsMemory(..^9));
                    }

                    break;
                default:
                    await SendAsync(peer, id, RpcService.ProtocolId, kind == FloodKind.IdleStreams ? default : Large.AsMemory(..^9));
                    break;
            }

            Interlocked.Increment(ref _attempts);
        }
    }

    private async Task SendAsync(HostilePeer peer, PeerId id, string protocol, ReadOnlyMemory<byte> bytes) =>
        _writes.Add((await peer.Switch.OpenStreamAsync(id, [protocol])).WriteAsync(bytes).AsTask());
}
