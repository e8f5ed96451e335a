using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Rejects the calls of strangers in the <c>circles</c> network mode. A stranger can still prove its circle membership. It can also query and close an
/// existing payment channel, so that a removed member or former customer can recover its deposit.
/// </summary>
internal sealed class MembersOnlyRpc(IRpc inner, Func<PeerId, bool> isAdmitted) : IRpc
{
    public void Handle(string method, RpcHandler handler) =>
        inner.Handle(
            method,
            method is RpcMethods.CircleJoin or RpcMethods.CircleLog or RpcMethods.ChannelStatus or RpcMethods.ChannelClose
                ? handler
                : (call, cancellationToken) =>
                    isAdmitted(call.Caller)
                        ? handler(call, cancellationToken)
                        : throw new RpcException(RpcStatus.PermissionDenied, "The peer serves only the members of its circles. Ask its owner for a ticket.")
        );

    public IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        CancellationToken cancellationToken = default
    ) => inner.CallAsync(peer, method, payload, deadline, cancellationToken);
}
