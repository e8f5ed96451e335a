using Akka.Actor;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Transport;

/// <summary>The calls to other peers that members of a cluster make: only the gateway has connections.</summary>
internal static class MemberCalls
{
    /// <summary>At the gateway: makes them.</summary>
    public static void Serve(PeerCluster cluster, IRpc rpc) =>
        cluster.Inbound.HandleOnce<CallPeer>(
            async (call, stop) =>
                new PeerAnswer(
                    (await rpc.CallUnaryAsync(PeerId.Parse(call.Peer), call.Method, call.Payload, call.Deadline, stop).ConfigureAwait(false)).ToArray()
                )
        );

    /// <summary>At a member: has the gateway make them.</summary>
    public static UnaryCall ThroughGateway(ActorSystem system)
    {
        var cluster = PeerCluster.Of(system)!;
        return async (peer, method, payload, deadline) =>
            (
                (PeerAnswer)
                    (
                        await cluster
                            .Outbound.AskAsync(cluster.Gateway, new CallPeer(peer.ToString(), method, payload.ToArray(), deadline), default)
                            .ConfigureAwait(false)
                    )!
            ).Payload;
    }

    internal sealed record CallPeer(string Peer, string Method, byte[] Payload, TimeSpan Deadline) : IInternalMessage;

    internal sealed record PeerAnswer(byte[] Payload) : IInternalMessage;
}
