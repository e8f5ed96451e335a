using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Lets followers make RPC calls to other peers. The calls go through the leader, which is the only process in the cluster that connects to other peers.
/// </summary>
internal static class LeaderRpcProxy
{
    /// <summary>Registers the handler with which the leader process makes RPC calls on behalf of followers.</summary>
    public static void Serve(PeerCluster cluster, UnaryCall send) =>
        cluster.Inbound.HandleUnary<CallPeer, PeerAnswer>(
            async (call, stop) =>
                new PeerAnswer((await send(PeerId.Parse(call.Peer), call.Method, call.Payload, call.Deadline).WaitAsync(stop).ConfigureAwait(false)).ToArray())
        );

    /// <summary>Returns the delegate that a follower uses to make RPC calls through the leader process.</summary>
    public static UnaryCall CreateClient(ActorSystem system)
    {
        var cluster = PeerCluster.For(system)!;
        return async (peer, method, payload, deadline) =>
            (
                await cluster
                    .Outbound.AskAsync<PeerAnswer>(cluster.Leader, new CallPeer(peer.ToString(), method, payload.ToArray(), deadline), default)
                    .ConfigureAwait(false)
            )!.Payload;
    }

    internal sealed record CallPeer(string Peer, string Method, byte[] Payload, TimeSpan Deadline) : IInternalMessage;

    internal sealed record PeerAnswer(byte[] Payload) : IInternalMessage;
}
