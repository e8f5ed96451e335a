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
/// A remote peer's <c>tool.invoke</c> request, forwarded to the process that serves it. Each response frame is returned as an <see cref="InvocationFrame"/>.
/// </summary>
/// <param name="Caller">The calling peer's id, authenticated by its connection to the gateway.</param>
/// <param name="Payload">The serialized request.</param>
/// <param name="Deadline">The caller's deadline, according to the gateway's clock.</param>
/// <param name="RegistryVersion">The gateway's <see cref="ToolCatalog.Version"/>.</param>
internal sealed record ServeInvocation(string Caller, byte[] Payload, DateTimeOffset Deadline, long RegistryVersion) : IInternalMessage;

/// <summary>A response frame of <c>tool.invoke</c>.</summary>
internal sealed record InvocationFrame(byte[] Payload) : ILargePart
{
    public bool IsLarge => Payload.Length >= ResponseBudget.Large;

    /// <summary>
    /// Returns whether this frame accepts a payment, in which case another frame follows. Reads only the first field, because an outcome can be large.
    /// </summary>
    public bool IsPaymentAccepted() => WireFormat.GetTagFieldNumber(new CodedInputStream(Payload).ReadTag()) == ToolInvocationFrame.PaymentAcceptedFieldNumber;
}

/// <summary>
/// Routes each <c>tool.invoke</c> from the gateway to the process that hosts the voucher's channel, or the caller's entity if there is no voucher. A retry
/// therefore reaches the process that has the original run, and a channel fails together with the runs that it paid for.
/// </summary>
internal sealed class InvocationRouter(PeerCluster cluster, ToolCalls calls, ToolCatalog catalog, IReadOnlyActorRegistry registry)
{
    private readonly ResponseBudget _underway = new();

    /// <summary>Registers this process's handler for routed calls.</summary>
    /// <param name="cluster">The cluster that this process belongs to.</param>
    /// <param name="handler">The handler that serves the calls.</param>
    /// <param name="copy">This member's read copy of the tool registry, or null on the gateway.</param>
    /// <param name="status">The process status that counts served calls.</param>
    /// <param name="time">The time provider.</param>
    public static void Serve(PeerCluster cluster, ToolInvokeHandler handler, RegistryCopy? copy, ProcessStatus? status, TimeProvider time)
    {
        cluster.Inbound.Handle<ServeInvocation>(ServeAsync);

        async IAsyncEnumerable<object> ServeAsync(ServeInvocation call, [EnumeratorCancellation] CancellationToken stop)
        {
            if (copy is not null && !await copy.ReachesAsync(call.RegistryVersion, time, stop).ConfigureAwait(false))
            {
                throw new RpcException(RpcStatus.Unavailable, "The process serving this call has not received the current tool registry yet. Try again.");
            }

            status?.IncrementServedCalls();
            var asked = new RpcCall(PeerId.Parse(call.Caller), RpcMethods.ToolInvoke, call.Payload, call.Deadline);
            await foreach (var frame in handler.InvokeAsync(asked, stop).ConfigureAwait(false))
            {
                yield return new InvocationFrame(frame.ToArray());
            }
        }
    }

    /// <summary>Serves <c>tool.invoke</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> InvokeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var (request, caller) = (ToolCalls.Parse(call.Payload, ToolInvocation.Parser, r => r.RequestId), call.Caller.ToString());
        using var counted = await calls.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        if (ToolInvokeHandler.Objection(counted, _underway, caller) is { } refused)
        {
            yield return refused;
            yield break;
        }

        var (region, shards, entityId) = request.Voucher is { ChannelId.Length: 32 } voucher
            ? (registry.Get<ActorKeys.PayeeChannels>(), cluster.GetShardUsage<ActorKeys.PayeeChannels>(), ChannelIds.ToId(voucher.ChannelId.Span).Value)
            : (registry.Get<CallerActor>(), cluster.GetShardUsage<CallerActor>(), caller);
        var serve = new ServeInvocation(caller, call.Payload.ToArray(), call.Deadline, catalog.Version);
        var use = await shards.PinAsync(entityId, cancellationToken).ConfigureAwait(false);
        var (last, goesOn) = ((byte[]?)null, request is { Voucher: null, ToEnd: true });

        // Call limits do not count a canceled call, even if it is still running in its process, so charge it to the response budget.
        IDisposable? abandoned = null;
        var cancelling = cancellationToken.Register(() => abandoned = _underway.Count(caller, Math.Max(call.Payload.Length, ResponseBudget.Large)));
        try
        {
            await foreach (InvocationFrame frame in cluster.Outbound.CallAsync(region, entityId, serve, cancellationToken).ConfigureAwait(false))
            {
                if (frame.IsPaymentAccepted())
                {
                    goesOn = true;
                    yield return frame.Payload;
                }
                else
                {
                    last = frame.Payload;
                }
            }
        }
        finally
        {
            // The run continues, and the caller may retry to get its result.
            if (last is null && goesOn && cancellationToken.IsCancellationRequested)
            {
                shards.PinFor(entityId, catalog.State.Tools.TryGetValue(request.Tool, out var tool) ? calls.LongestRunOf(tool) : TimeSpan.Zero);
            }

            await cancelling.DisposeAsync().ConfigureAwait(false);
            abandoned?.Dispose();
            use.Dispose();
        }

        using var sent = _underway.Count(caller, last!.Length);
        yield return last;
    }
}
