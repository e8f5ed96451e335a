using System.Runtime.CompilerServices;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>
/// A message that forwards a remote peer's <c>tool.invoke</c> request to the cluster process that will serve it. Each response frame is returned as an
/// <see cref="InvocationFrame"/>.
/// </summary>
/// <param name="Caller">The calling peer's id, authenticated by its connection to the gateway.</param>
/// <param name="Payload">The serialized request.</param>
/// <param name="Deadline">The caller's deadline, according to the gateway's clock.</param>
/// <param name="RegistryVersion">The gateway's <see cref="ToolCatalog.Version"/>.</param>
/// <param name="MaxFrameBytes">The size of the largest response frame that a limited relay can carry to the caller, or null if the path has no limits.</param>
internal sealed record ServeInvocation(string Caller, byte[] Payload, DateTimeOffset Deadline, long RegistryVersion, int? MaxFrameBytes = null)
    : IInternalMessage;

/// <summary>A response frame of <c>tool.invoke</c>.</summary>
internal sealed record InvocationFrame(byte[] Payload) : ILargePart
{
    public bool IsLarge => Payload.Length >= UnsentResponseLimiter.LargeThresholdBytes;

    /// <summary>
    /// Returns the frame's type. Only the frame's first field is parsed, because a frame that contains a tool result can be large.
    /// </summary>
    public ToolInvocationFrame.FrameOneofCase GetCase() =>
        (ToolInvocationFrame.FrameOneofCase)WireFormat.GetTagFieldNumber(new CodedInputStream(Payload).ReadTag());
}

/// <summary>
/// Routes each incoming <c>tool.invoke</c> call from the gateway process to the cluster process that serves it. A paid call goes to the process that hosts the
/// call's payment channel. A call without a voucher goes to the process that is assigned to the calling peer. A retry therefore reaches the same process as the
/// original call. Also, if a process crashes, a paid call never keeps running without its payment channel.
/// </summary>
internal sealed class InvocationRouter(PeerCluster cluster, InboundToolCalls calls, ToolCatalog catalog, IReadOnlyActorRegistry registry)
{
    private readonly UnsentResponseLimiter _responseBudget = new();

    /// <summary>Registers this process's handler for forwarded tool calls.</summary>
    /// <param name="cluster">The cluster that this process belongs to.</param>
    /// <param name="handler">The handler that serves the calls.</param>
    /// <param name="readCopy">This member's read copy of the tool registry, or null on the gateway.</param>
    /// <param name="status">The process status that counts served calls.</param>
    /// <param name="time">The time provider.</param>
    public static void Serve(PeerCluster cluster, ToolInvokeHandler handler, ToolRegistryReadCopy? readCopy, ProcessStatus? status, TimeProvider time)
    {
        cluster.Inbound.Handle<ServeInvocation>(ServeAsync);

        async IAsyncEnumerable<object> ServeAsync(ServeInvocation call, [EnumeratorCancellation] CancellationToken stop)
        {
            if (readCopy is not null && !await readCopy.WaitForVersionAsync(call.RegistryVersion, time, stop).ConfigureAwait(false))
            {
                throw new RpcException(
                    RpcStatus.Unavailable,
                    "The cluster process that serves this call has not received the peer's latest list of tools yet. Try again."
                );
            }

            status?.IncrementServedCalls();
            var rpcCall = new RpcCall(PeerId.Parse(call.Caller), RpcMethods.ToolInvoke, call.Payload, call.Deadline)
            {
                // Only the gateway sees the connections, so this process cannot wait for a better path.
                LimitedPath = call.MaxFrameBytes is { } max ? new LimitedPath(max, _ => Task.FromResult(false)) : null,
            };
            await foreach (var frame in handler.InvokeAsync(rpcCall, stop).ConfigureAwait(false))
            {
                yield return new InvocationFrame(frame.ToArray());
            }
        }
    }

    /// <summary>Serves <c>tool.invoke</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> InvokeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var (request, caller) = (InboundToolCalls.Parse(call.Payload, ToolInvocation.Parser, r => r.RequestId), call.Caller.ToString());
        using var callScope = await calls.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        if (ToolInvokeHandler.CheckAdmission(callScope, _responseBudget, caller) is { } refused)
        {
            yield return refused;
            yield break;
        }

        var (region, shards, entityId) = request.Voucher is { ChannelId.Length: 32 } voucher
            ? (registry.Get<ActorKeys.PayeeChannels>(), cluster.GetShardUsage<ActorKeys.PayeeChannels>(), ChannelIds.ToId(voucher.ChannelId.Span).Value)
            : (registry.Get<CallerActor>(), cluster.GetShardUsage<CallerActor>(), caller);
        var serve = new ServeInvocation(caller, call.Payload.ToArray(), call.Deadline, catalog.Version, call.LimitedPath?.MaxFrameBytes);
        var shardPin = await shards.PinAsync(entityId, cancellationToken).ConfigureAwait(false);
        var (finalFrame, runContinues) = ((byte[]?)null, request is { Voucher: null, ToEnd: true });

        // Call limits do not count a canceled call, even if it is still running in its process, so charge it to the response budget.
        IDisposable? abandoned = null;
        var cancelling = cancellationToken.Register(() =>
            abandoned = _responseBudget.Track(caller, Math.Max(call.Payload.Length, UnsentResponseLimiter.LargeThresholdBytes))
        );
        try
        {
            await foreach (InvocationFrame frame in cluster.Outbound.CallAsync(region, entityId, serve, cancellationToken).ConfigureAwait(false))
            {
                if (frame.GetCase() is var type and (ToolInvocationFrame.FrameOneofCase.PaymentAccepted or ToolInvocationFrame.FrameOneofCase.Progress))
                {
                    runContinues |= type == ToolInvocationFrame.FrameOneofCase.PaymentAccepted;
                    yield return frame.Payload;
                }
                else
                {
                    finalFrame = frame.Payload;
                }
            }
        }
        finally
        {
            // The run continues, and the caller may retry to get its result.
            if (finalFrame is null && runContinues && cancellationToken.IsCancellationRequested)
            {
                shards.PinFor(entityId, catalog.State.Tools.TryGetValue(request.Tool, out var tool) ? calls.GetMaxRunDuration(tool) : TimeSpan.Zero);
            }

            await cancelling.DisposeAsync().ConfigureAwait(false);
            abandoned?.Dispose();
            shardPin.Dispose();
        }

        using var trackedResponse = _responseBudget.Track(caller, finalFrame!.Length);
        yield return finalFrame;
    }
}
