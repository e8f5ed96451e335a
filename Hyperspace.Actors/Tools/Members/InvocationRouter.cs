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

/// <summary>A <c>tool.invoke</c> of another peer, for the process that serves it; answered with an <see cref="InvocationFrame"/> for each frame.</summary>
/// <param name="Caller">The peer's id, proven by its connection to the gateway.</param>
/// <param name="Payload">Its request.</param>
/// <param name="Deadline">When it stops waiting, by the gateway's clock.</param>
/// <param name="RegistryVersion">The <see cref="ToolCatalog.Version"/> of the gateway.</param>
internal sealed record ServeInvocation(string Caller, byte[] Payload, DateTimeOffset Deadline, long RegistryVersion) : IInternalMessage;

/// <summary>A frame of <c>tool.invoke</c>.</summary>
internal sealed record InvocationFrame(byte[] Payload) : ILargePart
{
    public bool IsLarge => Payload.Length >= ResponseBudget.Large;

    /// <summary>Whether another one follows: only the first field is read, since an outcome may be large.</summary>
    public bool IsPaymentAccepted() => WireFormat.GetTagFieldNumber(new CodedInputStream(Payload).ReadTag()) == ToolInvocationFrame.PaymentAcceptedFieldNumber;
}

/// <summary>
/// At the gateway: hands each <c>tool.invoke</c> to the process that has the channel of its voucher, and one without a voucher to the process that has its
/// caller. So a repeated call lands where its run is, and a channel shares its fate with the runs that it has paid for.
/// </summary>
internal sealed class InvocationRouter(PeerCluster cluster, ToolCalls calls, ToolCatalog catalog, IReadOnlyActorRegistry registry)
{
    private readonly ResponseBudget _underway = new();

    /// <summary>Has this process serve the calls that are handed to it.</summary>
    /// <param name="cluster">Its cluster.</param>
    /// <param name="handler">Serves them.</param>
    /// <param name="copy">What it knows of the tools; null at the gateway.</param>
    /// <param name="status">Counts them.</param>
    /// <param name="time">The clock.</param>
    public static void Serve(PeerCluster cluster, ToolInvokeHandler handler, RegistryCopy? copy, ProcessStatus? status, TimeProvider time)
    {
        cluster.Inbound.Handle<ServeInvocation>(ServeAsync);

        async IAsyncEnumerable<object> ServeAsync(ServeInvocation call, [EnumeratorCancellation] CancellationToken stop)
        {
            if (copy is not null && !await copy.ReachesAsync(call.RegistryVersion, time, stop).ConfigureAwait(false))
            {
                throw new RpcException(RpcStatus.Unavailable, "The process that is to serve the call does not know the peer's tools yet; ask again.");
            }

            status?.CountServed();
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
            ? (registry.Get<ActorKeys.PayeeChannels>(), cluster.UseOf<ActorKeys.PayeeChannels>(), ChannelIds.ToId(voucher.ChannelId.Span).Value)
            : (registry.Get<CallerActor>(), cluster.UseOf<CallerActor>(), caller);
        var serve = new ServeInvocation(caller, call.Payload.ToArray(), call.Deadline, catalog.Version);
        var use = await shards.BeginAsync(entityId, cancellationToken).ConfigureAwait(false);
        var (last, goesOn) = ((byte[]?)null, request is { Voucher: null, ToEnd: true });

        // The limits of calls count no call that was cancelled, though it has not ended at its process yet.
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
            // Its run goes on, and its caller may come back for it.
            if (last is null && goesOn && cancellationToken.IsCancellationRequested)
            {
                shards.Keep(entityId, catalog.State.Tools.TryGetValue(request.Tool, out var tool) ? calls.LongestRunOf(tool) : TimeSpan.Zero);
            }

            await cancelling.DisposeAsync().ConfigureAwait(false);
            abandoned?.Dispose();
            use.Dispose();
        }

        using var sent = _underway.Count(caller, last!.Length);
        yield return last;
    }
}
