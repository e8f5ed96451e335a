using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Inference.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>
/// Serves <c>model.request</c>. A complete response costs its usage, a canceled one costs its estimated usage, and a failed one costs only the batches that
/// were already charged.
/// </summary>
internal sealed class ModelRpc(Seller seller, IModelHost host)
{
    private readonly ToolRpc _streams = new(seller);

    private ProviderServices Peer => seller.Peer;

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken stop)
    {
        var request = ToolRpc.Parse(call.Payload, ModelRequest.Parser, r => r.RequestId);
        using var scope = await seller.TryBeginAsync(stop).ConfigureAwait(false);
        var model = host.Find(request.Model);
        using var stream = _streams.CreateStream(
            call.Caller,
            request.RequestId,
            request.Voucher,
            request.LimitMicro,
            model?.Offer.LedgerName ?? "",
            tool: null
        );
        var refusal = scope is null ? Seller.ShuttingDown : Validate(stream.Payer, model, request);
        var (job, error) = refusal is null ? ModelJob.FromWire(request) : default;
        var taken = job is null ? default : host.GetSlots(model!).Take(stream.Account, seller.IsStranger(stream.Account));
        using var slot = taken.Value;
        refusal ??= job is null ? null : taken.Refusal ?? await AdmitAsync(model!.Offer.Price, job, request, stream).ConfigureAwait(false);
        if (refusal is not null || job is null)
        {
            stream.Dispose();
            slot?.Dispose();
            var ended = ModelFrames.ToEnded(new ChatEvent.Failed(error ?? ModelError.From(refusal!)));
            yield return new ModelFrame { Ended = new(ended) { Declined = true } }.ToByteArray();
            yield break;
        }

        slot!.MarkUsed();
        stream.MaxRefundMicro = model!.Offer.Price.GetCost(new TokenUsage(job.EstimatedInputTokens, 0, ChannelLimits.MaxRefundedTokens)).MicroUnits;
        var meter = new Meter(stream, model.Offer.Price.GetCost, ModelSales.CreateReport(seller, model.Offer, stream))
        {
            BatchTokens = ModelRequestLimits.BatchTokens,
            Prompt = (job.EstimatedInputTokens, job.EstimatedInputTokens),
        };
        await foreach (var next in meter.RunAsync(host.RunAsync(model, job, stream.Account, stop), stop).ConfigureAwait(false))
        {
            ModelFrame frame = next switch
            {
                ChatEvent.Output output => new() { Output = ModelFrames.ToWire(output) },
                PaymentDue due => new() { VoucherNeeded = new() { LimitMicro = due.Total.MicroUnits } },
                _ => new()
                {
                    Ended = new(ModelFrames.ToEnded(next)) { CostMicro = ToolRpc.GetFinalCost(stream), ServiceReceipt = stream.CreateReceipt() },
                },
            };

            // The buyer's next request can arrive before this handler resumes.
            if (frame.Ended is not null)
            {
                slot.Dispose();
            }

            yield return frame.ToByteArray();
        }
    }

    // A buyer outside the audience gets the same refusal as for a missing model.
    private Refusal? Validate(PayerId buyer, SoldModel? model, ModelRequest request)
    {
        if (model is null || Peer.Options.Profile != PeerProfile.Full || !Peer.Directory.IsInAudience(buyer.Value, model.Offer.Audience))
        {
            return new Refusal(ErrorCodes.NotFound, "The seller no longer offers this model. Nothing was paid.");
        }

        if (ModelPrice.FromWire(request.Agreed) != model.Offer.Price)
        {
            return new Refusal(ErrorCodes.PriceChanged, "The seller has changed the model's price. Nothing was paid. Retry the request.");
        }

        if (!model.Offer.Price.IsZero && request.Voucher is null)
        {
            return new Refusal(ErrorCodes.PaymentRequired, "The model has a price, but the request has no voucher.");
        }

        return null;
    }

    // Half of the estimate is enough, so that a buyer whose version estimates differently is still served.
    private async Task<Refusal?> AdmitAsync(ModelPrice price, ModelJob job, ModelRequest request, PaidStream stream)
    {
        var prompt = price.GetCost(new TokenUsage(job.EstimatedInputTokens / 2, 0, 0));
        if (prompt > stream.Limit)
        {
            return new Refusal(
                ErrorCodes.PaymentInsufficient,
                $"The first voucher allows {stream.Limit}, but the prompt needs at least {prompt}. Nothing was paid."
            );
        }

        return await _streams.AdmitAsync(stream, request.Opening, price.IsZero ? null : request.Voucher, stream.Limit).ConfigureAwait(false);
    }
}
