using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>Serves <c>tool.slot</c> for other peers and for this peer's own queue.</summary>
internal sealed class SlotRpc(Seller seller, IModelSlots models)
{
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken stop)
    {
        var request = SlotRequest.Parser.ParsePayload(call.Payload.Span);

        await seller.Catalog.Loaded.WaitAsync(stop).ConfigureAwait(false);
        if (seller.IsStopping && call.Caller != seller.Catalog.Self)
        {
            // Callers wait only briefly for an absent peer, and that time is meant for its restart. A model's client prefers another provider.
            if (!request.IsModel)
            {
                yield return new SlotStatus { State = SlotState.Busy }.ToByteArray();
                await Task.Delay(Timeout.InfiniteTimeSpan, seller.Peer.Time, stop).ConfigureAwait(false);
            }

            throw new RpcException(RpcStatus.Unavailable, Seller.ShuttingDown.Message);
        }

        var caller = call.Caller.ToString();
        var tool = request.IsModel || call.Caller == seller.Catalog.Self ? null : seller.Catalog.State.Tools.GetValueOrDefault(request.Name);
        if (tool is not null && seller.Offers(tool.Definition.Audience, call.Caller))
        {
            // A probe of an MCP server would start its process.
            if (tool.Provider.Type != McpRunner.TypeName && seller.Backends.IsDown(tool))
            {
                yield return new SlotStatus { State = SlotState.Absent }.ToByteArray();
                await seller.Backends.WaitForRecoveryAsync(tool, stop).ConfigureAwait(false);
            }

            if (seller.Refunds.GetDelay(new(caller), request.Name) > TimeSpan.Zero)
            {
                yield return new SlotStatus { State = SlotState.Busy }.ToByteArray();
                await seller.Refunds.WaitAsync(new(caller), request.Name, stop).ConfigureAwait(false);
            }
        }

        if (FindPool(request, call) is not { } pool)
        {
            yield return SlotPool.Unlimited.ToByteArray();
            yield break;
        }

        await foreach (var status in pool.RequestAsync(caller, seller.IsStranger(caller), stop).ConfigureAwait(false))
        {
            var isDraining = status.State == SlotState.Absent && seller.IsStopping;
            yield return (isDraining ? new SlotStatus { State = SlotState.Busy } : status).ToByteArray();
        }

        // The program has not returned, so the waiting calls can learn that the tool is gone.
        if (FindPool(request, call) is null)
        {
            yield return SlotPool.Unlimited.ToByteArray();
        }
    }

    private SlotPool? FindPool(SlotRequest request, RpcCall call)
    {
        var isOwn = call.Caller == seller.Catalog.Self;
        if (request.IsModel)
        {
            var model = seller.Catalog.State.Models.GetValueOrDefault(request.Name);
            return model is not null && (isOwn || seller.Offers(model.Offer.Audience, call.Caller)) ? models.GetSlots(model) : null;
        }

        if (seller.Catalog.State.Tools.GetValueOrDefault(request.Name) is not { } tool)
        {
            return seller.Slots.FindDeparted(request.Name) is var (pool, audience) && (isOwn || seller.Offers(audience, call.Caller)) ? pool : null;
        }

        var takesSlot = isOwn ? ToolSlots.IsProgram(tool.Provider) : seller.Offers(tool.Definition.Audience, call.Caller);
        return takesSlot ? seller.Slots.Find(request.Name, tool.Provider) : null;
    }
}
