using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Members.Wire;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>Forwards each <c>tool.invoke</c> call to a member without parsing its parameters or result. The leader serves the remaining calls.</summary>
internal sealed class InvocationRouter(PeerCluster cluster, CallBalancer balancer, ToolRpc local, Seller seller, ProcessStatus? status)
{
    private static readonly MessageParser<InvocationHeader> Parser = InvocationHeader.Parser.WithDiscardUnknownFields(true);

    /// <summary>Serves <c>tool.invoke</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> InvokeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = ToolRpc.Parse(call.Payload, Parser, r => r.RequestId);
        var caller = call.Caller.ToString();
        using var callScope = await seller.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        if ((callScope is null ? Seller.ShuttingDown : seller.CheckResponses(caller)) is { } refused)
        {
            yield return ToolRpc.Refuse(refused);
            yield break;
        }

        var key = new CallKey(caller, request.RequestId);
        using var assignment = Select(key, request);
        if (assignment.Member is { } member)
        {
            // Call limits do not count a canceled call, even if it is still running in its process, so charge it to the response budget.
            IDisposable? abandoned = null;
            var canceling = cancellationToken.Register(() =>
                abandoned = seller.Responses.Track(caller, Math.Max(call.Payload.Length, UnsentResponseLimiter.LargeThresholdBytes))
            );
            var serve = new ServeInvocation(WorkHeader.Create(cluster, key, request.Tool), call.Payload.ToArray(), call.Deadline);
            var wasServed = false;
            try
            {
                await foreach (InvocationFrame frame in cluster.Outbound.CallAsync(member, serve, cancellationToken).ConfigureAwait(false))
                {
                    wasServed = true;
                    using var unsent = seller.Responses.Track(caller, frame.Payload.Length);
                    yield return frame.Payload;
                }
            }
            finally
            {
                await canceling.DisposeAsync().ConfigureAwait(false);
                abandoned?.Dispose();
            }

            if (wasServed)
            {
                yield break;
            }

            assignment.MoveToLeader();
        }

        status?.IncrementServedCalls();
        await foreach (var frame in local.InvokeAsync(call, cancellationToken).ConfigureAwait(false))
        {
            yield return frame;
        }
    }

    private CallBalancer.Assignment Select(CallKey key, InvocationHeader request)
    {
        var state = seller.Catalog.State;
        var canRunAnywhere = state.Tools.TryGetValue(request.Tool, out var tool) && ReplicatedTools.Contains(state, tool);
        var channelHost = request.Voucher is { ChannelId: { Length: 32 } channel }
            ? cluster.Placements.GetValueOrDefault(typeof(ActorKeys.PayeeChannels))?.FindHost(ChannelIds.ToId(channel.Span).Value)
            : null;
        return balancer.Select(key, canRunAnywhere, channelHost);
    }
}
