using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// A streaming call to another peer's tool. Vouchers prepay a limited number of tokens. The stream costs what the provider reports, which is at least the cost
/// of the received tokens and at most the total of the vouchers.
/// </summary>
internal sealed class RemoteToolStream(InvocationServices services, ToolCommands.Invoke command, PeerId provider, string name, TokenRecipient reader)
    : RemoteToolCall(services, command, provider, name)
{
    private const int MaxErrorLength = 2000;

    private long _paidTokens;
    private ToolTokens? _lastTokens;

    private ToolCommands.Stream Terms => reader.Terms;

    protected override Amount GetMaxCost(ToolPrice price) => Terms.MaxCost;

    protected override Refusal? Validate(ToolDefinition? tool)
    {
        if (tool is null)
        {
            return new(ErrorCodes.ToolNotFound, $"Tool '{Name}' was not found, or its provider is unreachable. Discover the tool again.");
        }

        if (!tool.Streams)
        {
            return new(ErrorCodes.InvalidParams, $"'{Name}' is not a streaming tool. Call it with tool.invoke.");
        }

        if (tool.Price.Currency != Terms.MaxCost.Currency)
        {
            return new(ErrorCodes.InvalidAmount, $"The tool is priced in {tool.Price.Currency}. Use a budget in that currency.");
        }

        if (Terms.TokensPerVoucher < 1 || Terms.TokensPerVoucher > Terms.TokensAhead)
        {
            return new(ErrorCodes.InvalidParams, "tokensPerVoucher must be between 1 and tokensAhead.");
        }

        if (tool.GetCost(1) > Terms.MaxCost)
        {
            return OverBudget();
        }

        return null;
    }

    protected override async Task<Reply<InvocationResult>> BuyAsync(Purchase purchase, Offer? offer, ToolDefinition? tool)
    {
        _paidTokens = Math.Min(Terms.TokensAhead, GetAffordableTokens(tool!));
        if (offer is not null)
        {
            var refusal = await purchase.PayAsync(tool!.GetCost(_paidTokens), offer.Terms, offer.Binding, Name).ConfigureAwait(false);
            if (refusal is not null)
            {
                return await DeferOrReleaseAsync(purchase, refusal).ConfigureAwait(false);
            }
        }

        var (error, chargedMicro) = await ReadAsync(purchase, tool!).ConfigureAwait(false);
        var received = tool!.GetCost(reader.Count);
        ulong? costMicro = chargedMicro is { } charged ? Math.Max(charged, received.MicroUnits) : null;
        var payment = await purchase.SettleStreamAsync(costMicro, error == TokenRecipient.Gone ? null : received).ConfigureAwait(false);
        var isEmpty = reader.Count == 0 && payment is { Cost.IsZero: true };
        if (isEmpty && (Declined is not null || purchase.Failure.IsUnsent) && CanWait(purchase, error!))
        {
            return await DeferOrReleaseAsync(purchase, error!).ConfigureAwait(false);
        }

        if (isEmpty && error is not null && IsEndOfWait(error))
        {
            return await DeferUnrunAsync(ToolRunResult.Failure(error.Code, error.Message)).ConfigureAwait(false);
        }

        RateSeller(purchase, payment, error, isEmpty);
        if (payment is null)
        {
            // A refusal would discard the tokens that the caller has collected.
            var pending = await purchase.HandOverAsync($"The stream ended after {reader.Count} tokens. {error?.Message}").ConfigureAwait(false);
            return CreateResult(reader.End(pending.ToErrorText()), received, null);
        }

        if (isEmpty && error is not null && (offer is null || Declined is not null))
        {
            return await Reservation.ReleaseAsync(error).ConfigureAwait(false);
        }

        return await CommitAsync(reader.End(error?.ToErrorText()), payment.Cost, CreateReceipt(purchase, payment)).ConfigureAwait(false);
    }

    private void RateSeller(Purchase purchase, PaymentStatus? payment, Refusal? error, bool isEmpty)
    {
        if ((error is not null && IsCutShort) || (error == TokenRecipient.Gone && reader.Count == 0))
        {
            return;
        }

        var hasFailed = (error != TokenRecipient.Gone && Purchase.IsSellersFault(error)) || (reader.Count == 0 && !isEmpty);
        if (hasFailed)
        {
            purchase.ReportFailure(payment);
        }
        else if (!isEmpty || error is null)
        {
            purchase.ReportSuccess(payment);
        }
    }

    private PaymentAccepted? CreateReceipt(Purchase purchase, PaymentStatus payment)
    {
        if (payment.Cost.IsZero || _lastTokens is not { AcceptedMicro: <= Amount.MaxMicroUnits } || _lastTokens.SpentMicro > _lastTokens.AcceptedMicro)
        {
            return null;
        }

        return new PaymentAccepted
        {
            ChannelId = purchase.First!.Voucher.ChannelId,
            RequestId = Reservation.Id,
            AcceptedMicro = _lastTokens.AcceptedMicro,
            SpentMicro = _lastTokens.SpentMicro,
        };
    }

    /// <summary>Reads the stream to its end. Returns the error that ended it, and the cost if the provider stated one.</summary>
    private async Task<(Refusal? Error, ulong? ChargedMicro)> ReadAsync(Purchase purchase, ToolDefinition tool)
    {
        var request = new ToolStreamRequest
        {
            RequestId = Reservation.Id,
            Tool = Name,
            Params = Parameters,
            Voucher = purchase.First?.Voucher,
            Opening = purchase.First?.Opening,
            LimitMicro = purchase.Authorized.MicroUnits,
            Agreed = purchase.First is null ? null : ToolDescriptors.ToWire(ToolPrice.From(tool)),
        };
        await foreach (var frame in purchase.CallAsync<ToolStreamFrame>(RpcMethods.ToolStream, request, RemainingTime, null, Deadline).ConfigureAwait(false))
        {
            switch (frame)
            {
                case { Tokens: { } tokens }:
                    _lastTokens = tokens;
                    var isDelivered = await DeliverAsync(purchase, tool, tokens).ConfigureAwait(false);
                    if (!isDelivered)
                    {
                        return (TokenRecipient.Gone, null);
                    }

                    break;
                case { VoucherNeeded: { } needed }:
                    var failure = await purchase.WaitForVouchersAsync(needed.LimitMicro).ConfigureAwait(false);
                    if (failure is not null || needed.LimitMicro > purchase.Authorized.MicroUnits)
                    {
                        purchase.Receipt = needed.ServiceReceipt;
                        return (failure ?? OverBudget(), null);
                    }

                    break;
                case { Ended: { } ended }:
                    purchase.Receipt = ended.ServiceReceipt;
                    return (ended.Ok ? null : ParseError(ended), ended.CostMicro);
                case { Refused: not null } or { PaymentRequired: not null }:
                    return (Decline(frame.Refused ?? new() { Code = ErrorCodes.PaymentRequired, Message = "The tool is not free. Discover it again." }), 0);
            }
        }

        return (Aborted.IsCompleted ? TokenRecipient.Gone : Explain(purchase.Failure), null);
    }

    private async Task<bool> DeliverAsync(Purchase purchase, ToolDefinition tool, ToolTokens tokens)
    {
        var received = reader.Count + tokens.Texts.Count;
        var affordable = GetAffordableTokens(tool);
        await purchase.RaiseAsync(purchase.Authorized).ConfigureAwait(false);
        while (purchase.First is not null && _paidTokens < affordable)
        {
            var next = Math.Min(_paidTokens + Terms.TokensPerVoucher, affordable);
            if (next > received + Terms.TokensAhead)
            {
                break;
            }

            _paidTokens = next;
            await purchase.RaiseAsync(tool.GetCost(next)).ConfigureAwait(false);
        }

        return await reader.DeliverAsync(tokens.Texts, tool.GetCost(received)).ConfigureAwait(false);
    }

    private long GetAffordableTokens(ToolDefinition tool) =>
        long.CreateSaturating((UInt128)Terms.MaxCost.MicroUnits * (uint)tool.PerTokens / Math.Max(1, tool.Price.MicroUnits));

    private Refusal OverBudget() =>
        new(ErrorCodes.BudgetExceeded, $"The next token exceeds the stream's limit of {Terms.MaxCost}. To receive more, raise maxCost.");

    private static bool IsEndOfWait(Refusal error) => error.Code == ErrorCodes.BackendLimited || error == RateLimitedRun.Drained;

    private Refusal ParseError(ToolStreamEnded ended)
    {
        var text = Truncation.ToLength(ended.Error, MaxErrorLength);
        var error = ErrorText.Parse(text);
        var isUnrun = IsEndOfWait(error) && reader.Count == 0 && ended.CostMicro == 0;
        return isUnrun || error.Code is ErrorCodes.ToolFailed or ErrorCodes.StrangerQuotaExceeded ? error : new(ErrorCodes.ToolFailed, text);
    }
}
