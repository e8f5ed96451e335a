using System.Runtime.CompilerServices;
using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Followers.Wire;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>
/// Serves <c>tool.invoke</c> in a cluster's leader, and refers each paying buyer to the follower that hosts its channel. Only the retry or cancellation of a
/// call that a follower is running is forwarded.
/// </summary>
internal sealed class InvocationRouter(ActorSystem system, PeerCluster cluster, ToolRpc local, Seller seller, ISwitch network)
{
    private static readonly MessageParser<InvocationHeader> Parser = InvocationHeader.Parser.WithDiscardUnknownFields(true);

    /// <summary>Parses a call without its parameters.</summary>
    public static InvocationHeader ReadHeader(RpcCall call) => ToolRpc.Parse(call.Payload, Parser, r => r.RequestId);

    /// <summary>Serves <c>tool.invoke</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> InvokeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken stop)
    {
        seller.Peer.Options.Database?.Status.IncrementServedCalls();
        var frames = local.InvokeAsync(call, stop).GetAsyncEnumerator(stop);
        await using var disposal = frames.ConfigureAwait(false);
        var first = frames.MoveNextAsync().AsTask();
        await ((Task)first).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (first.Exception?.InnerException is RpcException { Status: RpcStatus.Unavailable } unknown)
        {
            await foreach (var frame in JoinAsync(call, unknown, stop).ConfigureAwait(false))
            {
                yield return frame;
            }

            yield break;
        }

        for (var hasFrame = await first.ConfigureAwait(false); hasFrame; hasFrame = await frames.MoveNextAsync().ConfigureAwait(false))
        {
            yield return frames.Current;
            if (WireFormat.GetTagFieldNumber(frames.Current.Span[0]) == ToolInvocationFrame.PaymentAcceptedFieldNumber && Refer(call) is { } referral)
            {
                yield return new ToolInvocationFrame { Referral = referral }.ToByteArray();
            }
        }
    }

    /// <summary>Forwards <c>tool.stop</c> to the follower that was paid for the call, if there is one.</summary>
    public async Task StopAsync(RpcCall call, ToolInvocation request, CancellationToken stop)
    {
        if (await FindPaidFollowerAsync(call).ConfigureAwait(false) is { } follower)
        {
            var forwarded = new StopInvocation(call.Caller.ToString(), request.RequestId, request.KeepIfCharged);
            await cluster.Outbound.AskAsync<object>(follower, forwarded, stop).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the response of the follower that was paid for a call. Throws <paramref name="unknown"/> if there is no such follower.</summary>
    private async IAsyncEnumerable<byte[]> JoinAsync(RpcCall call, RpcException unknown, [EnumeratorCancellation] CancellationToken stop)
    {
        var follower = await FindPaidFollowerAsync(call).ConfigureAwait(false) ?? throw unknown;
        var join = new JoinInvocation(call.Caller.ToString(), call.Payload.ToArray(), call.Deadline);

        // Call limits do not count a canceled call, so the request counts toward the response budget until the follower has released it.
        using var forwarded = seller.Responses.Track(join.Caller, Math.Max(call.Payload.Length, UnsentResponseLimiter.LargeThresholdBytes));
        var isDeclined = true;
        await foreach (InvocationFrame frame in cluster.Outbound.CallAsync(follower, join, stop).ConfigureAwait(false))
        {
            isDeclined = false;
            using var unsent = seller.Responses.Track(join.Caller, frame.Payload.Length);
            yield return frame.Payload;
        }

        if (isDeclined)
        {
            throw unknown;
        }
    }

    private async Task<IActorRef?> FindPaidFollowerAsync(RpcCall call)
    {
        if (ReadHeader(call) is not { Voucher: { ChannelId.Length: 32 } voucher } request)
        {
            return null;
        }

        var get = new PayeeChannelCommands.Get(ChannelIds.ToId(voucher.ChannelId.Span), request.RequestId);
        var channel = (await seller.Channels.AskChannelAsync<PayeeChannelView>(get).ConfigureAwait(false)).Value;
        if (channel is null || channel.PayerPeerId.Value != call.Caller.ToString())
        {
            return null;
        }

        var process = Akka.Cluster.Cluster.Get(system).State.Members.FirstOrDefault(member => member.UniqueAddress.Uid == channel.RequestProcess);
        return cluster.Outbound.Followers.Find(worker => worker.Path.Address == process?.Address);
    }

    private MemberReferral? Refer(RpcCall call)
    {
        var request = ReadHeader(call);
        var state = seller.Catalog.State;
        var host = FindChannelHost(request);
        if (
            !state.Tools.TryGetValue(request.Tool, out var tool)
            || !ReplicatedTools.Contains(state, tool)
            || !ReplicatedTools.IsReachable(tool, host?.Host, seller.Peer.Options.Cluster!.Host)
        )
        {
            return null;
        }

        var visible = cluster.Leases.GetAddresses(host).Select(Multiaddr.Parse).VisibleFrom(network.GetDistance(call.Caller));
        var referral = new MemberReferral { Addresses = { visible.Take(ClusterLimits.MaxReferralAddresses).Select(address => address.ToString()) } };
        return referral.Addresses.Count > 0 ? referral : null;
    }

    private Address? FindChannelHost(InvocationHeader request) =>
        request.Voucher is { ChannelId: { Length: 32 } channel }
            ? cluster.Placements.GetValueOrDefault(typeof(ActorKeys.PayeeChannels))?.FindHost(ChannelIds.ToId(channel.Span).Value)
            : null;
}
