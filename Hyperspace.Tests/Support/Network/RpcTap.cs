using System.Collections.Concurrent;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Tests.Network;

/// <summary>Records a peer's outgoing RPC calls, and lets a test replace its handlers to make it malicious or slow.</summary>
internal sealed class RpcTap(IRpc inner) : IRpc
{
    private readonly ConcurrentDictionary<string, RpcHandler> _replaced = new();

    public ConcurrentQueue<(PeerId Peer, string Method)> Calls { get; } = new();

    public void Replace(string method, RpcHandler handler) => _replaced[method] = handler;

    public void Restore(string method) => _replaced.TryRemove(method, out _);

    public void Handle(string method, RpcHandler handler) => inner.Handle(method, (call, token) => _replaced.GetValueOrDefault(method, handler)(call, token));

    public IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        CancellationToken cancellationToken = default
    ) => CallAsync(peer, method, payload, deadline, deadline, cancellationToken);

    public IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        TimeSpan idleTimeout,
        CancellationToken cancellationToken
    )
    {
        Calls.Enqueue((peer, method));
        return inner.CallAsync(peer, method, payload, deadline, idleTimeout, cancellationToken);
    }
}
