using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>Parses the RPC requests for this peer's tools, and encodes their sales as response frames.</summary>
internal sealed class ToolRpc(Seller seller)
{
    private const int MaxRequestIdLength = 128;

    /// <summary>Parses an RPC request and validates its request id. The transport limits its size.</summary>
    /// <exception cref="RpcException">The payload is malformed, or has an invalid request id.</exception>
    public static TRequest Parse<TRequest>(ReadOnlyMemory<byte> payload, MessageParser<TRequest> parser, Func<TRequest, string> requestIdOf)
        where TRequest : IMessage<TRequest>
    {
        var request = parser.ParsePayload(payload.Span);

        // The id is part of the key of stored outcomes, and PostgreSQL cannot store text that contains NUL.
        if (requestIdOf(request) is { Length: >= 1 and <= MaxRequestIdLength } id && !id.Any(char.IsControl))
        {
            return request;
        }

        throw new RpcException(RpcStatus.InvalidArgument, $"Invalid request id: expected 1 to {MaxRequestIdLength} characters and no control characters.");
    }

    /// <summary>Encodes a refusal as a frame of <c>tool.invoke</c>.</summary>
    public static byte[] Refuse(Refusal refusal, ChannelStanding? standing = null)
    {
        if (refusal.Code == ErrorCodes.PaymentPending)
        {
            throw new RpcException(RpcStatus.Unavailable, $"The seller could not complete the sale: {refusal.Message}");
        }

        return new ToolInvocationFrame { Refused = ToWire(refusal, standing) }.ToByteArray();
    }

    /// <summary>Returns the cost to send in a stream's last frame, in micro-units.</summary>
    /// <exception cref="RpcException">The cost is unknown. The buyer would record any cost that it receives, so it must query the channel.</exception>
    public static ulong GetFinalCost(PaidStream stream)
    {
        if (stream.IsCostUnknown)
        {
            throw new RpcException(RpcStatus.Unavailable, "The stream's last charge could not be confirmed. Call channel.status to get its cost.");
        }

        return stream.Charged.MicroUnits;
    }

    /// <summary>Serves <c>tool.invoke</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> InvokeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken stop)
    {
        var request = Parse(call.Payload, ToolInvocation.Parser, r => r.RequestId);
        var caller = call.Caller;
        using var scope = await seller
            .TryBeginAsync(isTask: request.Tool.StartsWith(WorkerTags.TypePrefix, StringComparison.Ordinal), stop)
            .ConfigureAwait(false);
        var found = await seller.FindAsync(request.Tool, request.Params, streams: false, caller, stop).ConfigureAwait(false);
        var lessons = request.Playbook is { } playbook ? TaskLessons.FromWire(playbook) : null;
        if (lessons?.Validate() is { } tooLarge)
        {
            found = found with { Tool = null, Refusal = tooLarge };
        }

        var order = WithAgreedPrice(found, request.Agreed) with
        {
            Lessons = lessons,
            Readers = request.Readers,
            ResultTag = request.ResultTag.Length == PaidOutcomes.TagBytes ? request.ResultTag : ByteString.Empty,
            ConversationTag = request.ConversationTag,
            MaxFileBytes = request.MaxFileBytes > 0 ? request.MaxFileBytes : null,
            RelayRoom = call.RelayRoom,
            RunsToEnd = request.ToEnd,
            Renews = request.Renews,
            WaitsUntil = request.MaxWaitMs > 0 ? seller.Peer.Time.GetUtcNow().AddMilliseconds(Math.Min(request.MaxWaitMs, int.MaxValue)) : call.Deadline,
            Cancels = request.Cancel,
            KeepsChargedRun = request.KeepIfCharged,
            RequiresCompleteResult = request.CompleteOnly,
        };
        var lacksVoucher = !order.Price.IsZero && request.Voucher is null;
        if (lacksVoucher && seller.HasFreeCall(new(caller.ToString(), request.RequestId), order.Fingerprint))
        {
            // The tool was free when this call ran. A challenge would make the buyer run it again.
            order = order with { Tool = null, Refusal = new(ErrorCodes.AlreadyServed, "The call's result is no longer stored. Make a new call.") };
        }

        if (scope is null)
        {
            yield return Refuse(Seller.ShuttingDown);
            yield break;
        }

        if (lacksVoucher && !order.Price.IsZero)
        {
            yield return new ToolInvocationFrame { PaymentRequired = CreateChallenge(order.Price) }.ToByteArray();
            yield break;
        }

        var voucher = request.Voucher is null ? null : new PeerPayment(seller, order, request);
        var payment = await ChoosePaymentAsync(voucher, order, new(caller.ToString()), request.RequestId).ConfigureAwait(false);
        var progress = new ProgressReports(seller.Peer.Time);
        var sale = new Sale(seller, order, payment) { OnProgress = request.WantsProgress ? progress.Report : null };
        var refusal = await sale.StartAsync(stop).ConfigureAwait(false);
        if (voucher?.Confirmation is { } confirmation)
        {
            yield return new ToolInvocationFrame { PaymentAccepted = confirmation }.ToByteArray();
        }

        var running = refusal is null ? sale.Result.WaitAsync(stop) : Task.FromResult<Reply<ToolOutcome>>(refusal);
        while (await progress.ReadAsync(running).ConfigureAwait(false) is { } report)
        {
            yield return new ToolInvocationFrame { Progress = ProgressReports.ToWire(report) }.ToByteArray();
        }

        var result = await running.ConfigureAwait(false);
        stop.ThrowIfCancellationRequested();
        var frame = result.IsRefused ? Refuse(result.Refusal, voucher?.Standing) : new ToolInvocationFrame { Outcome = result.Value }.ToByteArray();

        // A result that the relay cap stops must not count as sent, or its refund would need the strangers' allowance.
        call.ReserveFrame(frame.Length);
        if (result.Value is { Refund.IsEmpty: true })
        {
            voucher?.BeginDelivery();
        }

        using var unsent = seller.Responses.Track(payment.Account, frame.Length);
        yield return frame;
    }

    private static async ValueTask<Payment> ChoosePaymentAsync(PeerPayment? voucher, ToolOrder order, PayerId buyer, string requestId)
    {
        if (voucher is not null)
        {
            if (!order.Price.IsZero)
            {
                return voucher;
            }

            // A call to a tool that is now free or removed may have been paid earlier.
            if (await voucher.WasAcceptedAsync().ConfigureAwait(false))
            {
                return voucher;
            }
        }

        return new Payment(buyer, requestId, order.Price);
    }

    /// <summary>Serves <c>tool.stream</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(RpcCall call, [EnumeratorCancellation] CancellationToken stop)
    {
        var request = Parse(call.Payload, ToolStreamRequest.Parser, r => r.RequestId);
        using var scope = await seller.TryBeginAsync(stop).ConfigureAwait(false);
        var found = await seller.FindAsync(request.Tool, request.Params, streams: true, call.Caller, stop).ConfigureAwait(false);
        var order = WithAgreedPrice(found, request.Agreed) with { WaitsUntil = call.Deadline };
        if (!order.Price.IsZero && request.Voucher is null)
        {
            yield return new ToolStreamFrame { PaymentRequired = CreateChallenge(order.Price) }.ToByteArray();
            yield break;
        }

        var tool = order.Tool?.Definition;
        using var stream = CreateStream(call.Caller, request.RequestId, request.Voucher, request.LimitMicro, order.LedgerName, tool);
        Reply<Slot> taken = Seller.ShuttingDown;
        if (scope is not null)
        {
            taken = await PrepareAndTakeSlotAsync(order, stream, stop).ConfigureAwait(false);
        }

        // The slot is taken before the voucher is accepted, so that a stream that cannot start costs nothing.
        using var slot = taken.Value;
        var refusal = taken.Refusal;
        if (refusal is null)
        {
            var voucher = order.Price.IsZero ? null : request.Voucher;
            refusal = await AdmitAsync(stream, request.Opening, voucher, tool!.GetCost(1)).ConfigureAwait(false);
        }

        if (refusal is not null)
        {
            yield return new ToolStreamFrame { Refused = ToWire(refusal, standing: null) }.ToByteArray();
            yield break;
        }

        slot!.MarkUsed();
        var maxPricedTokens = (long)(Amount.MaxMicroUnits / Math.Max(1, tool!.Price.MicroUnits));
        stream.MaxRefundMicro = tool.GetCost(Math.Min(ChannelLimits.MaxRefundedTokens, maxPricedTokens)).MicroUnits;
        var started = seller.Peer.Time.GetTimestamp();
        var total = 0UL;
        await foreach (var next in new Sale(seller, order, stream).StreamAsync(stop).ConfigureAwait(false))
        {
            var frame = new ToolStreamFrame();
            if (next is TokenBatch batch)
            {
                total = (ulong)batch.UsageSoFar.Output;
                frame.Tokens = new()
                {
                    Texts = { batch.Texts },
                    Total = total,
                    CostMicro = stream.Charged.MicroUnits,
                };
                (frame.Tokens.AcceptedMicro, frame.Tokens.SpentMicro) = stream.Channel;
            }
            else if (next is PaymentDue due)
            {
                frame.VoucherNeeded =
                    due.Total > stream.Limit
                        ? new() { LimitMicro = due.Total.MicroUnits, ServiceReceipt = stream.CreateReceipt() }
                        : new() { RequiredMicro = due.Cumulative.MicroUnits };
            }
            else
            {
                // The buyer's next call can arrive before this handler resumes.
                slot.Dispose();
                frame.Ended = new()
                {
                    Ok = next is ChatEvent.Finished,
                    Error = Sale.ToErrorText((next as ChatEvent.Failed)?.Error) ?? "",
                    Total = total,
                    CostMicro = GetFinalCost(stream),
                    DurationUs = (ulong)seller.Peer.Time.GetElapsedTime(started).TotalMicroseconds,
                    ServiceReceipt = stream.CreateReceipt(),
                };
            }

            yield return frame.ToByteArray();
        }
    }

    /// <summary>Serves <c>tool.stream.pay</c> for the streams of tools and models.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> PayAsync(RpcCall call)
    {
        var payment = Parse(call.Payload, ToolStreamPayment.Parser, p => p.RequestId);
        yield return (await seller.Channels.PayAsync(new(call.Caller.ToString()), payment).ConfigureAwait(false)).ToByteArray();
    }

    /// <summary>Creates the payment of a peer's stream. <paramref name="tool"/> is null for a model.</summary>
    public PaidStream CreateStream(PeerId buyer, string requestId, Voucher? voucher, ulong limitMicro, string product, ToolDefinition? tool)
    {
        var limit = new Amount(Math.Min(limitMicro, Amount.MaxMicroUnits), tool?.Price.Currency ?? Currency.Usdc);
        var channel = ChannelIds.ToId((voucher?.ChannelId ?? ByteString.Empty).Span);
        return new PaidStream(seller.Channels, new(buyer.ToString()), requestId, channel, product, limit)
        {
            IsInArrears = tool is null,
            SignReceipt = paid => UnsafeByteOperations.UnsafeWrap(seller.SealReceipt(buyer, requestId, tool, paid).Bytes),
        };
    }

    /// <summary>Registers a stream and accepts its first voucher, which is null if the stream is free. Returns a refusal, or null.</summary>
    public async Task<Refusal?> AdmitAsync(PaidStream stream, OpenChannel? opening, Voucher? voucher, Amount firstCharge)
    {
        var refusal = seller.Channels.Add(stream, seller.IsStranger(stream.Account));
        if (refusal is not null)
        {
            return refusal;
        }

        if (voucher is null)
        {
            return await seller.Quotas.AdmitFreeCallAsync(stream.Account).ConfigureAwait(false);
        }

        return await stream.AdmitAsync(opening, voucher, firstCharge).ConfigureAwait(false);
    }

    private async ValueTask<Reply<Slot>> PrepareAndTakeSlotAsync(ToolOrder order, PaidStream stream, CancellationToken stop)
    {
        var unready = await seller.PrepareAsync(order, caller: null, stop).ConfigureAwait(false);
        if (unready is not null)
        {
            return unready;
        }

        return await seller.TakeSlotAsync(order, stream, stop).ConfigureAwait(false);
    }

    private static ToolRefused ToWire(Refusal refusal, ChannelStanding? standing) =>
        new()
        {
            Code = refusal.Code,
            Message = refusal.Message,
            Standing = standing,
        };

    private ToolOrder WithAgreedPrice(ToolOrder order, AgreedPrice? agreed)
    {
        if (agreed is { ExpectsRefunds: true } && !order.Price.IsZero && !seller.Peer.Options.RefundsFailedCalls)
        {
            return order with { Refusal = PriceLimits.RefundsEnded };
        }

        if (order.Tool?.Definition is not { } tool || ToolDescriptors.MatchesAgreedPrice(tool, agreed))
        {
            return order;
        }

        var changed =
            $"'{tool.Name}' now costs {ToolPrice.From(tool)}, which differs from the agreed price. The voucher was not accepted. Discover the tool again.";
        return order with { Refusal = new(ErrorCodes.PriceChanged, changed) };
    }

    private PaymentRequired CreateChallenge(Amount price) =>
        new()
        {
            PriceMicro = price.MicroUnits,
            Currency = price.Currency.Code,
            Terms = CapabilityRecords.GetPaymentTerms(seller.Peer.Identity, seller.Peer.Options),
            Binding = seller.Peer.Identity.Binding,
            NoRefunds = !seller.Peer.Options.RefundsFailedCalls,
        };
}
