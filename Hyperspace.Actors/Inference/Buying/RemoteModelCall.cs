using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>
/// One attempt of a request at another peer. Vouchers stay at most one batch ahead of the output, and never exceed the cost of the job's hard bounds. The
/// seller's last frame states the cost. Without that frame, the seller's channel is queried in the background.
/// </summary>
internal sealed class RemoteModelCall(InvocationServices services, ModelSeller seller, ModelJob job, RequestBudget budget)
{
    // Leaves room for the voucher and the channel opening.
    private const int MaxInputBytes = RpcLimits.MaxRequestBytes - 4096;

    private readonly ChannelKey _channel = new(seller.Id, Currency.Usdc);
    private readonly TokenUsage _maxUsage = job.GetMaxUsage(seller.Offer);
    private readonly DateTimeOffset _startedAt = services.Peer.Time.GetUtcNow();
    private StreamVouchers? _vouchers;
    private TokenUsage _usage;
    private long _outputBytes;
    private int _toolCalls;
    private int _vectors;
    private Amount? _cost;
    private bool _isSellerAtFault;

    private ModelPrice Price => seller.Offer.Price;

    /// <summary>Streams output events and one final event.</summary>
    public async IAsyncEnumerable<ChatEvent> RunAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = job.ToWire(seller.Offer);
        if (await BeginAsync(request).ConfigureAwait(false) is { } refusal)
        {
            yield return new ChatEvent.Failed(ModelError.From(refusal));
            yield break;
        }

        ChatEvent? last = null;
        Task settled;
        try
        {
            var call = services.Peer.Rpc.CallAsync(
                seller.Record!.Peer,
                RpcMethods.ModelRequest,
                request.ToByteArray(),
                RpcLimits.MaxLongRunningDeadline,
                cancellationToken
            );
            var frames = call.GetAsyncEnumerator(cancellationToken);
            await using var disposal = frames.ConfigureAwait(false);
            while ((last = await ReadAsync(frames, cancellationToken).ConfigureAwait(false)) is ChatEvent.Output)
            {
                yield return last;
            }
        }
        finally
        {
            settled = SettleAsync(last);
        }

        // A query of an unreachable seller must delay neither the error nor the failover.
        await (_cost is null ? Task.CompletedTask : settled).ConfigureAwait(false);
        yield return last;
    }

    private static ChatEvent.Failed Fail(string code, string message) => new(ModelError.From(new Refusal(code, message)));

    private async Task<Refusal?> BeginAsync(ModelRequest request)
    {
        if (request.CalculateSize() is > MaxInputBytes and var size)
        {
            return new Refusal(ErrorCodes.TooLarge, $"The request has {size} bytes, and another peer accepts {MaxInputBytes}. Send fewer or smaller images.");
        }

        (request.RequestId, request.Agreed) = (budget.RequestId, Price.ToWire());
        var (first, max) = (GetCostAhead(ModelRequestLimits.BatchTokens), Price.GetCost(_maxUsage));
        if (await budget.ReserveAsync(first, max, Price.IsZero ? null : _channel).ConfigureAwait(false) is { } denied)
        {
            return denied;
        }

        if (Price.IsZero)
        {
            return null;
        }

        var record = seller.Record!;
        _vouchers = new StreamVouchers(services, _channel, budget.RequestId, record.Peer, budget.MaxCost) { Approve = budget.ApproveAsync };
        var signed = await _vouchers.BeginAsync(first, record.Payment!, record.Binding!, budget.SessionId, seller.Offer.LedgerName).ConfigureAwait(false);
        if (signed.IsRefused)
        {
            budget.IsDenied = signed.Refusal.Code == ErrorCodes.DailyLimitExceeded;
            _vouchers.Dispose();
            await budget.CompleteAsync(Amount.MicroUsdc(0), ModelError.From(signed.Refusal)).ConfigureAwait(false);
            return signed.Refusal;
        }

        (request.Voucher, request.Opening, request.LimitMicro) = (signed.Value.Voucher, signed.Value.Opening, first.MicroUnits);
        return null;
    }

    /// <summary>Returns the cost of the usage so far and of some more output. It is at least one micro-unit, unless the model is free.</summary>
    private Amount GetCostAhead(int tokens)
    {
        var cost = Price.GetCost(job.Clamp(job.Estimate(_usage) with { Output = _usage.Output + tokens }, seller.Offer));
        return cost.IsZero && !Price.IsZero ? Amount.MicroUsdc(1) : cost;
    }

    private async ValueTask<ChatEvent> ReadAsync(IAsyncEnumerator<ReadOnlyMemory<byte>> frames, CancellationToken cancellationToken)
    {
        try
        {
            while (await frames.MoveNextAsync().ConfigureAwait(false))
            {
                _outputBytes += frames.Current.Length;
                var evt = ModelFrame.Parser.ParseFrom(frames.Current.Span) switch
                {
                    _ when _outputBytes > ModelRequestLimits.MaxOutputBytes => Blame($"The response exceeds {ModelRequestLimits.MaxOutputBytes} bytes."),
                    { Output: { } output } => await OnOutputAsync(output, cancellationToken).ConfigureAwait(false),
                    { VoucherNeeded: { } needed } => await OnVoucherNeededAsync(needed.LimitMicro, cancellationToken).ConfigureAwait(false),
                    { Ended: { } ended } => OnEnded(ended),
                    _ => null,
                };
                if (evt is not null)
                {
                    return evt;
                }
            }

            return Blame("The seller ended the response without a finish reason.");
        }
        catch (RpcException e)
        {
            _cost = e.IsUnsent || e.Status is RpcStatus.Unimplemented or RpcStatus.PermissionDenied ? Amount.MicroUsdc(0) : null;
            cancellationToken.ThrowIfCancellationRequested();
            _isSellerAtFault = true;
            return Fail(
                ErrorCodes.PeerUnreachable,
                e.IsUnsent
                    ? $"The seller is offline or unreachable. Nothing was charged. Retry later. ({e.Message})"
                    : $"The connection to the seller failed: {e.Message}"
            );
        }
        catch (InvalidProtocolBufferException)
        {
            return Blame("The seller sent a malformed response.");
        }
    }

    private async ValueTask<ChatEvent> OnOutputAsync(ModelOutput wire, CancellationToken cancellationToken)
    {
        if (ModelFrames.FromWire(wire, _toolCalls) is not { } output || (output is EmbeddingVector) != (job is EmbeddingJob))
        {
            return Blame("The seller sent a malformed response.");
        }

        _toolCalls += output is ChatEvent.ToolCall { Id: not null } ? 1 : 0;
        _vectors += output is EmbeddingVector ? 1 : 0;
        _usage = job.Clamp(ModelFrames.FromWire(wire.Usage), seller.Offer);
        _vouchers?.ConfirmStart();
        if (_vouchers is not null && GetCostAhead(ModelRequestLimits.BatchTokens / 2) > _vouchers.AuthorizedAmount)
        {
            // A voucher that fails ends the request only when the seller needs it.
            var next = GetCostAhead(ModelRequestLimits.BatchTokens);
            await _vouchers.RaiseAsync(next < budget.MaxCost ? next : budget.MaxCost, cancellationToken).ConfigureAwait(false);
        }

        return output with
        {
            UsageSoFar = _usage,
        };
    }

    private async Task<ChatEvent?> OnVoucherNeededAsync(ulong limitMicro, CancellationToken cancellationToken)
    {
        if (_vouchers is null || limitMicro > Price.GetCost(_maxUsage).MicroUnits)
        {
            return Blame("The seller asked for more than the request can cost.");
        }

        if (limitMicro > budget.MaxCost.MicroUnits)
        {
            budget.IsDenied = true;
            return Fail(
                ErrorCodes.BudgetExceeded,
                $"The response used up the {budget.MaxCost} that the session had left. Begin a session with a larger budget."
            );
        }

        _vouchers.ConfirmStart();
        await _vouchers.RaiseAsync(Amount.MicroUsdc(limitMicro), cancellationToken).ConfigureAwait(false);
        await _vouchers.EndAsync().ConfigureAwait(false);
        budget.IsDenied = _vouchers.LimitReached.IsCancellationRequested;
        return _vouchers.Failure is { } failure ? new ChatEvent.Failed(ModelError.From(failure)) : null;
    }

    private ChatEvent OnEnded(ModelEnded ended)
    {
        _vouchers?.Receipts.Add(ended.ServiceReceipt);
        var isComplete =
            ended is { Failure: null, FinishReason: "stop" or "length" or "tool_calls" or "content_filter" }
            && _vectors == ((job as EmbeddingJob)?.Request.Inputs.Count ?? 0);
        var usage =
            isComplete ? job.Clamp(ModelFrames.FromWire(ended.Usage), seller.Offer)
            : _usage == default ? default
            : job.Estimate(_usage);

        // A seller that claims more than the price of the usage is paid that price, and loses reputation.
        var dueMicro = Math.Min(Price.GetCost(usage).MicroUnits, _vouchers?.AuthorizedAmount.MicroUnits ?? 0);
        (_cost, _isSellerAtFault) = (Amount.MicroUsdc(Math.Min(ended.CostMicro, dueMicro)), ended.CostMicro > dueMicro);
        if (isComplete)
        {
            return new ChatEvent.Finished(ended.FinishReason, usage) { CostMicro = _cost.Value.MicroUnits };
        }

        if (ended.Failure is null)
        {
            return Blame("The seller sent an incomplete response.");
        }

        var error = ModelFrames.FromWire(ended.Failure);
        _isSellerAtFault |= error is { Status: >= 500, Code: not "channel_not_found" };
        return new ChatEvent.Failed(error);
    }

    private ChatEvent.Failed Blame(string message)
    {
        _isSellerAtFault = true;
        return Fail(ErrorCodes.ToolFailed, message);
    }

    /// <param name="last">The last event that was read. It is an output or null if the client canceled.</param>
    private async Task SettleAsync(ChatEvent? last)
    {
        using var vouchers = _vouchers;
        var cost = Amount.MicroUsdc(0);
        if (vouchers is not null)
        {
            await vouchers.EndAsync().ConfigureAwait(false);
            IPayerChannelMessage end = _cost is { } known
                ? new MeteringCommands.EndStream(_channel, budget.RequestId, known)
                : new PayerChannelCommands.ReportOutcome(_channel, budget.RequestId, PaymentOutcome.Unknown);
            if (await services.AskChannelAsync<PaymentStatus>(end).ConfigureAwait(false) is not { Value: { Outcome: not PaymentOutcome.Unknown } status })
            {
                Report(last, cost);
                await budget.AbandonAsync(vouchers.AuthorizedAmount).ConfigureAwait(false);
                return;
            }

            cost = status.Cost;
        }

        Report(last, cost);
        await budget.CompleteAsync(cost, (last as ChatEvent.Failed)?.Error).ConfigureAwait(false);
    }

    // A canceled, invalid or rate-limited request says nothing about the seller.
    private void Report(ChatEvent? last, Amount cost)
    {
        if (_isSellerAtFault || last is ChatEvent.Finished)
        {
            var paid = cost.IsZero ? null : new PaidCall(cost, _startedAt, _vouchers!.Receipts.Highest, IsStream: true);
            services.ReportToReputation(new ReputationCommands.CallCompleted(seller.Id, !_isSellerAtFault, paid, budget.SessionId));
        }
    }
}
