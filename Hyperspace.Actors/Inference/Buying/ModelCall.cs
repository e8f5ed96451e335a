using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Inference.Hosting;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>
/// One attempt of a request, within the limits of its session and its scoped token. Vouchers stay at most one batch ahead of the output, and never exceed the
/// cost of the job's hard bounds. The seller's last frame states the cost. Without that frame, the seller's channel is queried in the background.
/// </summary>
internal sealed class ModelCall(ChargeServices services, InferenceOptions options, ModelSeller seller, ModelJob job)
{
    // Leaves room for the voucher and the channel opening.
    private const int MaxInputBytes = RpcLimits.MaxRequestBytes - 4096;

    // Longer than a seller waits for its backend.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(18);

    private readonly Reservation _reservation = CreateReservation(
        services.Calls,
        options,
        $"{seller.Id}/{seller.Offer.LedgerName}",
        options.SessionId is null || options.LimitsRetries ? null : Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(job.GetText())))
    );
    private Amount _maxCost;
    private Amount _approved;
    private TokenUsage _usage;
    private int _toolCalls;
    private int _vectors;
    private ulong? _costMicro;
    private bool _isSellerAtFault;
    private ChannelKey? _signedChannel;

    /// <summary>Whether the buyer's own limits stopped the attempt, so that no other seller should be tried.</summary>
    public bool IsDenied { get; private set; }

    /// <inheritdoc cref="Purchase.IsSellerLost"/>
    public bool IsSellerLost { get; private set; }

    /// <summary>The reason that the attempt neither ran nor paid, if waiting can help. Otherwise null.</summary>
    public TurnOutcome? Deferral { get; private set; }

    private ModelPrice Price => seller.BudgetPrice;

    private Amount HardBound => Price.GetCost(job.GetMaxUsage(seller.Offer));

    private TokenUsage ReceivedUsage => _usage == default ? default : job.Estimate(_usage);

    /// <summary>Runs the job on this peer's own model, which counts against budgets but pays nobody. Streams output events and one final event.</summary>
    public async IAsyncEnumerable<ChatEvent> RunOwnAsync(ModelHost host, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var model = host.Find(seller.Offer.Name);
        var taken = model is null ? default : host.GetSlots(model).Take(seller.Id, isStranger: false);
        using var slot = taken.Value;
        if (model is null || taken.IsRefused)
        {
            Deferral = TurnOutcomes.OfDeferral(taken.Refusal?.Code);
            yield return taken.IsRefused
                ? Fail(taken.Refusal)
                : new(new ModelError(404, "model_not_found", $"This peer no longer sells model '{seller.Offer.Name}'."));
            yield break;
        }

        var events = model.Backend.ApiKey is null ? RunLocalAsync(host, model, cancellationToken) : RunBilledAsync(host, model, cancellationToken);
        await foreach (var evt in events.ConfigureAwait(false))
        {
            yield return evt;
        }
    }

    private async IAsyncEnumerable<ChatEvent> RunBilledAsync(ModelHost host, SoldModel model, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var estimate = new UsageEstimate(job.EstimatedInputTokens, job is ChatJob chat ? chat.Request.MaxTokens : 0);
        await using var charge = new ProviderCharge(services, options, model, estimate, _reservation);
        if (await charge.OpenAsync(cancellationToken).ConfigureAwait(false) is { } refusal)
        {
            IsDenied = true;
            yield return Fail(refusal);
            yield break;
        }

        charge.Start();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, charge.Exhausted);
        await using var events = host.RunAsync(model, job, buyer: null, stop.Token).GetAsyncEnumerator(stop.Token);
        while (await ReadBilledAsync(events, charge).ConfigureAwait(false) is { } evt)
        {
            yield return evt;
        }
    }

    private async ValueTask<ChatEvent?> ReadBilledAsync(IAsyncEnumerator<ChatEvent> events, ProviderCharge charge)
    {
        try
        {
            var evt = await events.MoveNextAsync().ConfigureAwait(false) ? events.Current : null;
            switch (evt)
            {
                case ChatEvent.Output output:
                    charge.Seen = output.UsageSoFar;
                    break;
                case ChatEvent.Finished finished:
                    charge.Report(finished.Usage);
                    break;
                case ChatEvent.Failed failed:
                    charge.Fail(ProviderFault.From(failed.Error));
                    break;
            }

            return evt;
        }
        catch (OperationCanceledException) when (charge.Exhausted.IsCancellationRequested)
        {
            IsDenied = true;
            return new ChatEvent.Failed(ProviderCharge.ExhaustedError);
        }
    }

    private async IAsyncEnumerable<ChatEvent> RunLocalAsync(ModelHost host, SoldModel model, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        ChatEvent? last = await ReserveAsync(GetCostAhead(ModelRequestLimits.BatchTokens), channel: null).ConfigureAwait(false);
        if (last is not null)
        {
            yield return last;
            yield break;
        }

        try
        {
            await foreach (var evt in host.RunAsync(model, job, buyer: null, cancellationToken).ConfigureAwait(false))
            {
                last = evt is ChatEvent.Output output ? await OnOwnOutputAsync(output).ConfigureAwait(false) : evt;
                yield return last;
                if (last is ChatEvent.Failed)
                {
                    yield break;
                }
            }
        }
        finally
        {
            var cost = Price.GetCost(GetFinalUsage(last));

            // The final usage can exceed the estimates, and a session that it overdraws must not lower the token's charge.
            if (cost > _approved)
            {
                await ApproveAsync(cost).ConfigureAwait(false);
            }

            ChargeToken(cost);
            await CommitAsync(cost < _maxCost ? cost : _maxCost, last).ConfigureAwait(false);
        }
    }

    /// <summary>Buys the job from another peer. Streams output events and one final event.</summary>
    public async IAsyncEnumerable<ChatEvent> BuyAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var purchase = new Purchase(services.Calls, seller.Record!.Peer, Currency.Usdc, _reservation, isStream: true) { Approve = ApproveAsync };
        var request = job.ToWire(seller.Offer);
        var bytes = 0L;
        ChatEvent? last = await BeginAsync(purchase, request).ConfigureAwait(false);
        if (last is not null)
        {
            yield return last;
            yield break;
        }

        Task settled;
        try
        {
            var frames = purchase.CallAsync<ModelFrame>(RpcMethods.ModelRequest, request, RpcLimits.MaxLongRunningDeadline, IdleTimeout, cancellationToken);
            await foreach (var frame in frames.ConfigureAwait(false))
            {
                bytes += frame.CalculateSize();
                if (bytes > ModelRequestLimits.MaxOutputBytes)
                {
                    last = Blame($"The response exceeds {ModelRequestLimits.MaxOutputBytes} bytes.");
                    break;
                }

                var evt = frame switch
                {
                    { Output: { } output } => await OnOutputAsync(purchase, output).ConfigureAwait(false),
                    { VoucherNeeded: { } needed } => await OnVoucherNeededAsync(purchase, needed.LimitMicro).ConfigureAwait(false),
                    { Ended: { } ended } => OnEnded(purchase, ended),
                    _ => null,
                };
                if (evt is ChatEvent.Output)
                {
                    yield return evt;
                }
                else if (evt is not null)
                {
                    last = evt;
                    break;
                }
            }

            if (last is null)
            {
                cancellationToken.ThrowIfCancellationRequested();
                last = OnInterrupted(purchase);
            }
        }
        finally
        {
            settled = SettleAsync(purchase, last);
        }

        // A query of an unreachable seller must delay neither the error nor the failover.
        if (_costMicro is not null)
        {
            await settled.ConfigureAwait(false);
        }

        yield return last;
    }

    /// <summary>Returns the session's reservation for a model request.</summary>
    public static Reservation CreateReservation(InvocationServices services, InferenceOptions options, string name, string? inputHash) =>
        new(services.Registry, services.Peer.Time, SessionId.FromNullable(options.SessionId), StepKinds.Inference, SessionCommands.ModelOperation, inputHash)
        {
            Name = name,
            Scope = options.Scope,
            Cluster = services.Cluster,
            TokenId = options.TokenId,
        };

    private async Task<ChatEvent.Failed?> BeginAsync(Purchase purchase, ModelRequest request)
    {
        var size = request.CalculateSize();
        if (size > MaxInputBytes)
        {
            return Fail(new(ErrorCodes.TooLarge, $"The request has {size} bytes, and another peer accepts {MaxInputBytes}. Send fewer or smaller images."));
        }

        var first = GetCostAhead(ModelRequestLimits.BatchTokens);
        var record = seller.Record!;
        var failed = await ReserveAsync(first, Price.IsZero ? null : purchase.Channel.ToString()).ConfigureAwait(false);
        if (failed is null && !Price.IsZero)
        {
            var refusal = await purchase.PayAsync(first, record.Payment!, record.Binding!, seller.Offer.LedgerName).ConfigureAwait(false);
            if (refusal is not null)
            {
                failed = Fail(refusal);
                Deferral = TurnOutcomes.OfDeferral(refusal.Code);
                await CommitAsync(Amount.MicroUsdc(0), failed).ConfigureAwait(false);
            }
        }

        request.RequestId = _reservation.Id;
        request.Agreed = Price.ToWire();
        request.LimitMicro = first.MicroUnits;
        request.Voucher = purchase.First?.Voucher;
        request.Opening = purchase.First?.Opening;
        return failed;
    }

    private async Task<ChatEvent.Failed?> ReserveAsync(Amount first, string? channel)
    {
        // Few requests come near their hard bound, so a request may use what the session has left.
        var verdict = (await _reservation.CheckAsync(first).ConfigureAwait(false)).Value;
        _approved = first;
        _maxCost = verdict switch
        {
            _ when first.IsZero => first,
            { Allowed: false } => first,
            { Remaining: var remaining } when remaining < HardBound => remaining,
            _ => HardBound,
        };
        var refusal = await ApproveAsync(first).ConfigureAwait(false);
        refusal ??= await _reservation.OpenAsync(_maxCost, channel).ConfigureAwait(false);
        if (refusal is null)
        {
            return null;
        }

        IsDenied = true;
        ChargeToken(Amount.MicroUsdc(0));
        return Fail(refusal);
    }

    private Task<Refusal?> ApproveAsync(Amount total) =>
        options.TokenId is { } token ? services.Tokens.ReserveAsync(token, _reservation.Id, total) : Task.FromResult<Refusal?>(null);

    /// <summary>Returns the cost of the usage so far and of some more output. It is at least one micro-unit, unless the model is free.</summary>
    private Amount GetCostAhead(int tokens)
    {
        var cost = Price.GetCost(job.Clamp(job.Estimate(_usage) with { Output = _usage.Output + tokens }, seller.Offer));
        return cost.IsZero && !Price.IsZero ? Amount.MicroUsdc(1) : cost;
    }

    private TokenUsage GetFinalUsage(ChatEvent? last) => last is ChatEvent.Finished finished ? finished.Usage : ReceivedUsage;

    private async ValueTask<ChatEvent> OnOwnOutputAsync(ChatEvent.Output output)
    {
        _usage = output.UsageSoFar;
        var cost = GetCostAhead(0);
        if (cost > _maxCost)
        {
            return FailOverBudget();
        }

        if (cost <= _approved)
        {
            return output;
        }

        _approved = GetCostAhead(ModelRequestLimits.BatchTokens);
        return await ApproveAsync(_approved).ConfigureAwait(false) is { } refusal ? Fail(refusal) : output;
    }

    private async ValueTask<ChatEvent> OnOutputAsync(Purchase purchase, ModelOutput wire)
    {
        if (ModelFrames.FromWire(wire, _toolCalls) is not { } output || (output is EmbeddingVector) != (job is EmbeddingJob))
        {
            return Blame("The seller sent a malformed response.");
        }

        _toolCalls += output is ChatEvent.ToolCall { Id: not null } ? 1 : 0;
        _vectors += output is EmbeddingVector ? 1 : 0;
        _usage = job.Clamp(ModelFrames.FromWire(wire.Usage), seller.Offer);
        var needsVoucher = GetCostAhead(ModelRequestLimits.BatchTokens / 2) > purchase.Authorized;
        var next = needsVoucher ? GetCostAhead(ModelRequestLimits.BatchTokens) : purchase.Authorized;
        await purchase.RaiseAsync(next < _maxCost ? next : _maxCost).ConfigureAwait(false);
        return output with { UsageSoFar = _usage };
    }

    private async Task<ChatEvent?> OnVoucherNeededAsync(Purchase purchase, ulong limitMicro)
    {
        if (Price.IsZero || limitMicro > _maxCost.MicroUnits)
        {
            return Price.IsZero || limitMicro > HardBound.MicroUnits ? Blame("The seller asked for more than the request can cost.") : FailOverBudget();
        }

        await purchase.RaiseAsync(Amount.MicroUsdc(limitMicro)).ConfigureAwait(false);
        return await purchase.WaitForVouchersAsync().ConfigureAwait(false) is { } failure ? Fail(failure) : null;
    }

    private ChatEvent OnEnded(Purchase purchase, ModelEnded ended)
    {
        purchase.Receipt = ended.ServiceReceipt;
        var expectedVectors = job is EmbeddingJob embedding ? embedding.Request.Inputs.Count : 0;
        var isComplete = ended is { Failure: null, FinishReason: "stop" or "length" or "tool_calls" or "content_filter" } && _vectors == expectedVectors;
        var usage = isComplete ? job.Clamp(ModelFrames.FromWire(ended.Usage), seller.Offer) : ReceivedUsage;

        // A seller that claims more than the price of the usage is paid that price, and loses reputation.
        var dueMicro = Math.Min(Price.GetCost(usage).MicroUnits, purchase.Authorized.MicroUnits);
        _costMicro = Math.Min(ended.CostMicro, dueMicro);
        _isSellerAtFault = ended.CostMicro > dueMicro;
        if (isComplete)
        {
            return new ChatEvent.Finished(ended.FinishReason, usage) { CostMicro = _costMicro.Value, State = ModelFrames.FromWire(ended.State, _toolCalls) };
        }

        if (ended.Failure is null)
        {
            return Blame("The seller sent an incomplete response.");
        }

        var error = ModelFrames.FromWire(ended.Failure);
        Deferral = ended.Declined && _usage == default ? TurnOutcomes.OfDeferral(error.Code.ToUpperInvariant()) : null;
        _isSellerAtFault |= Deferral is null && error is { Status: >= 500, Code: not "channel_not_found" };
        return new ChatEvent.Failed(error);
    }

    private ChatEvent.Failed OnInterrupted(Purchase purchase)
    {
        var failure = purchase.Failure;
        IsSellerLost = purchase.IsSellerLost;
        Deferral = failure.IsUnsent && !purchase.IsCapped ? TurnOutcomes.OfDeferral(failure.Code) : null;
        _isSellerAtFault = Deferral is null && Purchase.IsSellersFault(failure);
        _costMicro = failure.IsUnsent ? 0 : null;
        return Fail(failure.IsUnsent ? failure with { Message = $"{failure.Message} Nothing was charged. Retry later." } : failure);
    }

    private ChatEvent.Failed Blame(string message)
    {
        _isSellerAtFault = true;
        return Fail(new(ErrorCodes.ToolFailed, message));
    }

    private ChatEvent.Failed FailOverBudget() =>
        Fail(new(ErrorCodes.BudgetExceeded, $"The response used up the {_maxCost} that the session had left. Begin a session with a larger budget."));

    private ChatEvent.Failed Fail(Refusal refusal)
    {
        IsDenied |= refusal.Code is ErrorCodes.BudgetExceeded or ErrorCodes.DailyLimitExceeded;
        return new(ModelError.From(refusal));
    }

    // The final event is null if the client canceled.
    private async Task SettleAsync(Purchase purchase, ChatEvent? last)
    {
        _signedChannel = purchase.Channel;
        var payment = await purchase.SettleStreamAsync(_costMicro, last is null ? null : Price.GetCost(ReceivedUsage)).ConfigureAwait(false);
        if (_isSellerAtFault)
        {
            purchase.ReportFailure(payment);
        }
        else if (last is ChatEvent.Finished)
        {
            purchase.ReportSuccess(payment);
        }

        if (payment is null)
        {
            ChargeToken(purchase.Authorized);
            await _reservation.HandOverAsync().ConfigureAwait(false);
            return;
        }

        await CommitAsync(payment.Cost, last).ConfigureAwait(false);
    }

    private Task CommitAsync(Amount cost, ChatEvent? last)
    {
        ChargeToken(cost);
        if (Deferral is not null && cost.IsZero)
        {
            return _reservation.WithdrawAsync();
        }

        if (options.SessionId is null && seller.Record is not null && !cost.IsZero)
        {
            services.System.Report(new MoneySpent(cost));
        }

        var error = last is ChatEvent.Failed { Error: var e }
            ? ErrorText.Format(e.Code.ToUpperInvariant(), $"The request failed with status {e.Status}.")
            : null;
        var usage = GetFinalUsage(last);
        _reservation.Tokens = usage.Input + usage.Output;
        return _reservation.CommitAsync(cost, error);
    }

    private void ChargeToken(Amount cost)
    {
        if (options.TokenId is { } token)
        {
            services.Tokens.Commit(token, _reservation.Id, cost, _signedChannel);
        }
    }
}
