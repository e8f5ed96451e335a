using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Inference.Selling;

/// <summary>
/// Serves <c>model.request</c>. Output is sent only while the buyer's vouchers cover it, and is charged once per batch and at the end. A complete response
/// costs its usage, a canceled one costs its estimated usage, and a broken one costs only the batches that were already charged.
/// </summary>
internal sealed class ModelRequestHandler(ToolComponents tools, ModelHost host)
{
    private readonly PaidStreams _streams = PaidStreams.For(tools.System);

    private PeerServices Peer => tools.Services.Peer;

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = InboundToolCalls.Parse(call.Payload, ModelRequest.Parser, r => r.RequestId, RpcLimits.MaxRequestBytes);
        using var scope = await tools.Inbound.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        var (buyer, model) = (new PayerId(call.Caller.ToString()), host.Find(request.Model));
        if ((scope is null ? InboundToolCalls.ShuttingDown : Validate(buyer, model, request)) is { } refusal)
        {
            yield return Rejected(ModelError.From(refusal));
            yield break;
        }

        var opened = _streams.Open(buyer, request.RequestId, request.Voucher, Amount.MicroUsdc(Math.Min(request.LimitMicro, Amount.MaxMicroUnits)), paid =>
            tools.Inbound.CreateReceiptBytes(call.Caller, request.RequestId, tool: null, paid)
        );
        using var stream = opened.Value;

        var (job, error) = opened.IsRefused ? (null, ModelError.From(opened.Refusal)) : ModelJob.FromWire(request);
        if ((error ?? await AdmitAsync(buyer, model!.Offer, job!, request, stream!).ConfigureAwait(false)) is { } rejected)
        {
            await (stream?.EndAsync() ?? Task.CompletedTask).ConfigureAwait(false);
            yield return Rejected(rejected);
            yield break;
        }

        await foreach (var frame in DeliverAsync(buyer, model!, job!, stream!, cancellationToken).ConfigureAwait(false))
        {
            yield return frame.ToByteArray();
        }
    }

    private static byte[] Rejected(ModelError error) => new ModelFrame { Ended = ModelFrames.ToEnded(new ChatEvent.Failed(error)) }.ToByteArray();

    private static ModelFrame VoucherNeeded(Amount limit) => new() { VoucherNeeded = new VoucherNeeded { LimitMicro = limit.MicroUnits } };

    private static ChatEvent.Failed Unpaid(string message) => new(ModelError.From(new Refusal(ErrorCodes.PaymentInsufficient, message)));

    // A buyer outside the audience gets the same refusal as for a missing model.
    private Refusal? Validate(PayerId buyer, SoldModel? model, ModelRequest request) =>
        model is null || Peer.Options.Profile != Configuration.PeerProfile.Full || !Peer.Directory.IsInAudience(buyer.Value, model.Offer.Audience)
            ? new Refusal(ErrorCodes.NotFound, "The seller no longer offers this model. Nothing was paid.")
        : ModelPrice.FromWire(request.Agreed) != model.Offer.Price
            ? new Refusal(ErrorCodes.PriceChanged, "The seller has changed the model's price. Nothing was paid. Retry the request.")
        : !model.Offer.Price.IsZero && request.Voucher is null
            ? new Refusal(ErrorCodes.PaymentRequired, "The model has a price, but the request has no voucher.")
        : null;

    private async Task<ModelError?> AdmitAsync(PayerId buyer, ModelOffer offer, ModelJob job, ModelRequest request, PaidStream stream)
    {
        // Half of the estimate is enough, so that a buyer whose version estimates differently is still served.
        if (offer.Price.GetCost(new TokenUsage(job.EstimatedInputTokens / 2, 0, 0)) is var prompt && prompt > stream.Allowance.Limit)
        {
            return Unpaid($"The first voucher allows {stream.Allowance.Limit}, but the prompt needs at least {prompt}. Nothing was paid.").Error;
        }

        stream.ArrearsName = offer.LedgerName;
        var refusal = offer.Price.IsZero
            ? await tools.Inbound.AdmitFreeCallAsync(buyer.Value).ConfigureAwait(false)
            : await stream.AdmitAsync(request.Opening, request.Voucher, stream.Allowance.Limit).ConfigureAwait(false);
        return refusal is null ? null : ModelError.From(refusal);
    }

    private async IAsyncEnumerable<ModelFrame> DeliverAsync(
        PayerId buyer,
        SoldModel model,
        ModelJob job,
        PaidStream stream,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var (price, started, chargedTokens) = (model.Offer.Price, Peer.Time.GetTimestamp(), 0L);
        TokenUsage usage = default;
        ChatEvent? last = null;
        Refusal? chargeFailure;
        try
        {
            await foreach (var evt in host.RunAsync(model, job, tools.Inbound.IsStranger(buyer.Value), cancellationToken).ConfigureAwait(false))
            {
                TokenUsage? reported = evt switch
                {
                    ChatEvent.Output part => job.Estimate(part.UsageSoFar),
                    ChatEvent.Finished finished => finished.Usage,
                    _ => null,
                };
                usage = reported ?? usage;
                var cost = price.GetCost(reported ?? default);
                if (cost > stream.Allowance.Limit)
                {
                    yield return VoucherNeeded(cost);
                    if (!await stream.Allowance.WaitAsync(cost, ToolLimits.VoucherTimeout, Peer.Time, cancellationToken).ConfigureAwait(false))
                    {
                        last = Unpaid($"The seller received no voucher for {cost} within {ToolLimits.VoucherTimeout.TotalSeconds} s.");
                        break;
                    }
                }

                if (!stream.TryOwe(cost) || evt is not ChatEvent.Output output)
                {
                    last = evt is ChatEvent.Output ? Unpaid("The payment for this request has ended.") : evt;
                    break;
                }

                yield return new ModelFrame { Output = ModelFrames.ToWire(output) };
                if (output.UsageSoFar.Output - chargedTokens >= ModelRequestLimits.BatchTokens)
                {
                    // A charge is never lowered, so it must not include the estimate of the input.
                    chargedTokens = output.UsageSoFar.Output;
                    stream.Charge(price.GetCost(output.UsageSoFar));
                }
            }
        }
        finally
        {
            chargeFailure = await stream.EndAsync().ConfigureAwait(false);
            last = chargeFailure is null ? last : new ChatEvent.Failed(ModelError.From(chargeFailure));

            // A backend's message can quote the prompt, so only the code is logged.
            var error = last is ChatEvent.Failed { Error: var failure } ? $"{failure.Code} (status {failure.Status})" : null;
            host.ReportServed(model.Offer, job.GetText(), buyer, stream.Spent, Peer.Time.GetElapsedTime(started), error, usage);
        }

        if (chargeFailure is { Code: ErrorCodes.Timeout or ErrorCodes.JournalFailed })
        {
            // The cost is unknown. The buyer must query the channel, which is authoritative.
            throw new RpcException(RpcStatus.Unavailable, chargeFailure.Message);
        }

        var ended = ModelFrames.ToEnded(last!);
        (ended.CostMicro, ended.ServiceReceipt) = (stream.Spent.MicroUnits, stream.CreateReceipt());
        yield return new ModelFrame { Ended = ended };
    }
}
