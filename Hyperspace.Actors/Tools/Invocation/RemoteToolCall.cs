using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// A call to another peer's tool. For a priced tool, the price is reserved in the session's budget and a voucher is sent with the call. If the price is not
/// known in advance, it is taken from the provider's payment-required response. The payment channel is always notified of the voucher's outcome: accepted,
/// refused or unknown.
/// </summary>
internal sealed partial class RemoteToolCall(InvocationServices services, ToolCommands.Invoke command, string requestId, PeerId provider, string name)
    : ToolCall(services, command, requestId)
{
    private const string NoResultMessage = "The provider returned no result.";
    private Task<Reply<PaymentStatus>>? _paymentReport;
    private bool _hasRefreshedTerms;

    protected override void OnResponse(object value) => Services.Log.RecordOutbound(Command.ToolId, value, Elapsed);

    private ChannelKey GetChannelKey(Currency currency) => new(provider.ToString(), currency);

    protected override async Task ExecuteAsync(Action<Reply<InvocationResult>> respond, CancellationToken deadline, CancellationToken stopping)
    {
        if (Services.ValidateDisclosure(provider, Command.Params, Command.Scope) is { } denied)
        {
            respond(await TraceAndRefuseAsync(denied).ConfigureAwait(false));
            return;
        }

        var record = await Services.GetCapabilityRecordAsync(provider, name, Command.Scope, deadline).ConfigureAwait(false);
        var definition = record?.Find(name);
        if (definition is not null && Services.Catalog.Schemas.Validate(definition.InputSchema, Command.Params) is { } invalid)
        {
            respond(await TraceAndRefuseAsync(invalid).ConfigureAwait(false));
            return;
        }

        if (definition is { Streams: true })
        {
            respond(
                await TraceAndRefuseAsync(new Refusal(ErrorCodes.InvalidParams, $"'{name}' is a streaming tool. Call it with tool.stream."))
                    .ConfigureAwait(false)
            );
            return;
        }

        if (definition is { Price.IsZero: false } && record is { Payment: { } terms, Binding: { } binding })
        {
            await PayAndCallAsync(definition.Price, terms, binding, respond, deadline, stopping).ConfigureAwait(false);
            return;
        }

        await CallUnpaidAsync(definition?.Price.Currency ?? Currency.Usdc, respond, deadline, stopping).ConfigureAwait(false);
    }

    private async Task CallUnpaidAsync(Currency currency, Action<Reply<InvocationResult>> respond, CancellationToken deadline, CancellationToken stopping)
    {
        var free = Amount.Zero(currency);
        if (await ReserveAsync(free, channelKey: null).ConfigureAwait(false) is { } refused)
        {
            respond(refused);
            return;
        }

        var attempt = await AttemptAsync(null, free, deadline).ConfigureAwait(false);
        if (attempt.Challenge is not { } challenge)
        {
            ReportOutcome(attempt, paid: null);
            respond(
                attempt.Outcome is { } outcome
                    ? await CommitAsync(ToolRunResult.FromOutcome(outcome), free, receipt: null).ConfigureAwait(false)
                    : await ReleaseFailedAttemptAsync(attempt).ConfigureAwait(false)
            );
            return;
        }

        // The cached record is stale: it did not lead this peer to expect a challenge.
        Services.Store.Remove(provider);
        if (ParsePrice(challenge) is not { } price)
        {
            var invalidChallenge = new Refusal(
                ErrorCodes.PaymentRequired,
                "The provider requires payment, but its terms are invalid. Choose another provider."
            );
            respond(await ReleaseAsync(invalidChallenge).ConfigureAwait(false));
            return;
        }

        await ReleaseAsync(CreatePaymentRequired(price)).ConfigureAwait(false);
        RenewRequestId();
        await PayAndCallAsync(price, challenge.Terms, challenge.Binding, respond, deadline, stopping).ConfigureAwait(false);
    }

    /// <summary>
    /// Releases the budget that was reserved for a call, after the call ended with no payment and no result. Unless the call was refused or never sent, the
    /// session records that the tool may have run.
    /// </summary>
    private Task<Refusal> ReleaseFailedAttemptAsync(RemoteCallAttempt attempt)
    {
        var (cause, mayHaveRun) = (ToUnpaidRefusal(attempt, NoResultMessage), attempt is { Refused: null, IsUnsent: false });
        return ReleaseAsync(mayHaveRun && Command.IdempotencyKey is not null ? cause with { Message = $"{cause.Message} {RetryAdvice}" } : cause, mayHaveRun);
    }

    private async Task PayAndCallAsync(
        Amount price,
        PaymentTerms terms,
        IdentityBinding binding,
        Action<Reply<InvocationResult>> respond,
        CancellationToken deadline,
        CancellationToken stopping
    )
    {
        if (Services.ValidatePrice(provider, name, new ToolPrice(price), Command.MaxPrice) is { } priceRefusal)
        {
            respond(await TraceAndRefuseAsync(priceRefusal).ConfigureAwait(false));
            return;
        }

        var key = GetChannelKey(price.Currency);
        if (await ReserveAsync(price, key.ToString()).ConfigureAwait(false) is { } refused)
        {
            respond(refused);
            return;
        }

        var pay = new PayerChannelCommands.Pay(key, RequestId, price, terms, binding, Command.SessionId, name) { CanCarryOpening = true };
        await SignAndCallAsync(pay, respond, deadline, stopping).ConfigureAwait(false);
    }

    private async Task SignAndCallAsync(
        PayerChannelCommands.Pay pay,
        Action<Reply<InvocationResult>> respond,
        CancellationToken deadline,
        CancellationToken stopping
    )
    {
        var (key, price) = (pay.ChannelKey, pay.Price);
        var signed = await Services.AskChannelAsync<VoucherSigned>(pay).ConfigureAwait(false);
        if (signed.Value is not { Voucher: { } voucher })
        {
            if (signed.Refusal is { Code: ErrorCodes.PaymentPending } pending)
            {
                // A voucher may have been signed, but it was never sent.
                respond(pending);
                await ReportPaymentAsync(key, PaymentOutcome.Refused).ConfigureAwait(false);
                await ReleaseAsync(pending).ConfigureAwait(false);
                return;
            }

            var unsigned = signed.Refusal ?? new Refusal(ErrorCodes.Internal, "The payment channel returned no voucher.");
            respond(await ReleaseAsync(unsigned with { IsUnsent = true }).ConfigureAwait(false));
            return;
        }

        if (deadline.IsCancellationRequested)
        {
            await ReportPaymentAsync(key, PaymentOutcome.Refused).ConfigureAwait(false);
            respond(await ReleaseAsync(TimedOut("The payment channel")).ConfigureAwait(false));
            return;
        }

        var attempt = await AttemptAsync(voucher, price, deadline, opening: signed.Value.Opening).ConfigureAwait(false);
        if (signed.Value.Opening is not null && pay.CanCarryOpening && attempt is { Receipt: null, Refused.Code: ErrorCodes.ChannelNotFound })
        {
            // The payee grants less credit, knows of an earlier channel, or ignored the opening. The channel actor now queries it before signing.
            await ReportPaymentAsync(key, PaymentOutcome.Refused).ConfigureAwait(false);
            await SignAndCallAsync(pay with { CanCarryOpening = false }, respond, deadline, stopping).ConfigureAwait(false);
            return;
        }

        if (attempt.Refused is not null)
        {
            // A refusal may mean that the price changed after the record was cached.
            Services.Store.Remove(provider);
        }

        var reported = await (_paymentReport ?? ReportPaymentAsync(key, attempt.Payment)).ConfigureAwait(false);
        await FinishPaidAsync(attempt, reported.Value, key, price, voucher, respond, deadline, stopping).ConfigureAwait(false);
    }

    private async Task FinishPaidAsync(
        RemoteCallAttempt attempt,
        PaymentStatus? payment,
        ChannelKey key,
        Amount price,
        Voucher voucher,
        Action<Reply<InvocationResult>> respond,
        CancellationToken deadline,
        CancellationToken stopping
    )
    {
        if (payment is { Outcome: PaymentOutcome.Refused })
        {
            ReportOutcome(attempt, paid: null);
            if (
                attempt.Refused is { Code: ErrorCodes.PriceChanged or ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentStaleVoucher } refused
                && await RefreshTermsAsync(price, refused.Code == ErrorCodes.PaymentStaleVoucher, deadline).ConfigureAwait(false) is { } newTerms
            )
            {
                await ReleaseAsync(newTerms.Price == price ? attempt.ToRefusal("") : CreatePaymentRequired(newTerms.Price)).ConfigureAwait(false);
                RenewRequestId();
                await PayAndCallAsync(newTerms.Price, newTerms.Terms, newTerms.Binding, respond, deadline, stopping).ConfigureAwait(false);
                return;
            }

            // The provider may serve the call without accepting the payment, for example if the tool is now free.
            respond(
                attempt.Outcome is { } freeOutcome
                    ? await CommitAsync(ToolRunResult.FromOutcome(freeOutcome), Amount.Zero(price.Currency), receipt: null).ConfigureAwait(false)
                    : await ReleaseAsync(ToUnpaidRefusal(attempt, "The provider did not accept the payment.")).ConfigureAwait(false)
            );
            return;
        }

        if (payment is null or { Outcome: PaymentOutcome.Unknown })
        {
            ReportOutcome(attempt, paid: null);
            respond(
                new Refusal(
                    ErrorCodes.PaymentPending,
                    $"The call was interrupted, and it is unknown whether the provider accepted the payment of {price}. "
                        + $"The amount stays reserved until the provider can be reached. {attempt.ToRefusal("").Message}"
                )
            );
            var resolved = await PollPaymentOutcomeAsync(key, stopping).ConfigureAwait(false);
            if (resolved.Outcome == PaymentOutcome.Accepted)
            {
                attempt = await CancelIfLostAsync(attempt with { Outcome = null }, key, voucher, price, stopping).ConfigureAwait(false);
                await CommitPaidAsync(attempt, await ApplyRefundAsync(key, attempt.Outcome).ConfigureAwait(false) ?? resolved).ConfigureAwait(false);
            }
            else
            {
                await ReleaseAsync(attempt.ToRefusal("The provider did not accept the payment.")).ConfigureAwait(false);
            }

            return;
        }

        // The call was paid but the outcome was lost. Retrying with the same request id and voucher is not charged again.
        if (
            attempt is { Outcome: null, Refused: null, Failure: not { Code: ErrorCodes.TooLarge } }
            && RemainingTime > TimeSpan.Zero
            && !deadline.IsCancellationRequested
        )
        {
            var secondAttempt = await AttemptAsync(voucher, price, deadline, retry: true).ConfigureAwait(false);
            attempt = secondAttempt with
            {
                Receipt = attempt.Receipt ?? secondAttempt.Receipt,
                SignedReceipt = attempt.SignedReceipt ?? secondAttempt.SignedReceipt,
                Failure = secondAttempt.Failure ?? attempt.Failure,
            };
        }

        attempt = await CancelIfLostAsync(attempt, key, voucher, price, stopping).ConfigureAwait(false);
        Services.RecordPaidPrice(provider, name, new ToolPrice(price));
        ReportOutcome(attempt, payment.Cost);
        respond(await CommitPaidAsync(attempt, await ApplyRefundAsync(key, attempt.Outcome).ConfigureAwait(false) ?? payment).ConfigureAwait(false));
    }

    /// <summary>
    /// Applies the refund that a provider issued for a failed call to the payment channel's records. Returns null if there is no valid refund.
    /// </summary>
    private async Task<PaymentStatus?> ApplyRefundAsync(ChannelKey key, ToolOutcome? outcome)
    {
        if (outcome is not { Ok: false, Refund: { IsEmpty: false } refund })
        {
            return null;
        }

        var applyRefund = new PayerChannelCommands.ApplyRefund(key, RequestId, refund.ToByteArray(), Command.SessionId);
        return await Services.AskChannelAsync<PaymentStatus>(applyRefund).ConfigureAwait(false) is { Value: { Outcome: PaymentOutcome.Accepted } refunded }
            ? refunded
            : null;
    }

    /// <summary>
    /// Records the cost and result of a paid call in the session. If the call failed and no refund arrived, the refund may have been lost in transit. In that
    /// case, the session later asks the payee about the refund.
    /// </summary>
    private async Task<InvocationResult> CommitPaidAsync(RemoteCallAttempt attempt, PaymentStatus payment)
    {
        var (run, refundedAmount) = (attempt.Outcome is { } outcome ? ToolRunResult.FromOutcome(outcome) : CreateLostResult(attempt), payment.Refunded);
        run = refundedAmount.IsZero ? run : run with { Error = $"{run.Error} {refundedAmount} was refunded." };
        var committed = await CommitAsync(run, payment.Cost, attempt.Receipt, mayBeRefunded: !run.Ok && refundedAmount.IsZero, isLost: attempt.Outcome is null)
            .ConfigureAwait(false);
        return committed with { Refunded = refundedAmount };
    }

    /// <summary>
    /// Fetches the provider's current price and payment terms so that the payment can be retried. The terms are fetched at most once per tool call. Returns
    /// null if a retry would not help.
    /// </summary>
    /// <param name="price">The price used in the failed attempt.</param>
    /// <param name="allowSamePrice">
    /// Whether a retry at the same price can succeed. True when the channel has learned of payments missing from its journal, for example after a restore from
    /// backup.
    /// </param>
    /// <param name="deadline">Canceled at the call's deadline.</param>
    private async Task<(Amount Price, PaymentTerms Terms, IdentityBinding Binding)?> RefreshTermsAsync(
        Amount price,
        bool allowSamePrice,
        CancellationToken deadline
    )
    {
        if (_hasRefreshedTerms)
        {
            return null;
        }

        _hasRefreshedTerms = true;
        var record = await Services.GetCapabilityRecordAsync(provider, name, Command.Scope, deadline).ConfigureAwait(false);
        return
            record?.Find(name) is { Streams: false, Price: { IsZero: false } currentPrice }
            && (allowSamePrice || currentPrice != price)
            && record is { Payment: { } terms, Binding: { } binding }
            ? (currentPrice, terms, binding)
            : null;
    }

    private Task<RemoteCallAttempt> AttemptAsync(Voucher? voucher, Amount price, CancellationToken deadline, bool retry = false, OpenChannel? opening = null) =>
        RemoteCallAttempt.SendAsync(
            Services.Peer.Rpc,
            provider,
            CreateRequest(voucher, price, opening, Command.CancelsEarlierCall),
            price.Currency,
            RemainingTime,
            // Report immediately, so that the channel's next voucher does not wait for this tool to finish.
            () => _paymentReport ??= retry ? null : ReportPaymentAsync(GetChannelKey(price.Currency), PaymentOutcome.Accepted),
            deadline,
            OnProgress
        );

    private ToolInvocation CreateRequest(Voucher? voucher, Amount price, OpenChannel? opening, bool cancel) =>
        new()
        {
            RequestId = RequestId,
            Tool = name,
            Params = Command.Params,
            Voucher = voucher,
            Opening = opening,
            Agreed = voucher is null ? null : ToolDescriptors.ToWire(new ToolPrice(price)),
            ToEnd = Command.IdempotencyKey is not null,
            Cancel = cancel,
            KeepIfCharged = Command.KeepsChargedRun,
            CompleteOnly = Command.RequiresCompleteResult,
            WantsProgress = OnProgress is not null && !cancel,
        };

    private void ReportOutcome(RemoteCallAttempt attempt, Amount? paid)
    {
        if (Aborted.IsCompleted && attempt.Outcome is not { Ok: true })
        {
            // The caller ended the call, so the failure is not the provider's fault.
            return;
        }

        // A provider that accepts the payment and then refuses the call counts as failed.
        if ((attempt.ProviderSucceeded ?? (paid is null ? (bool?)null : false)) is { } ok)
        {
            Services.ReportToReputation(
                new ReputationCommands.CallCompleted(
                    provider.ToString(),
                    ok,
                    paid is { } cost ? new PaidCall(cost, StartedAt, attempt.SignedReceipt) : null,
                    Command.SessionId
                )
            );
        }
    }

    private Task<Reply<PaymentStatus>> ReportPaymentAsync(ChannelKey key, PaymentOutcome outcome) =>
        Services.AskChannelAsync<PaymentStatus>(new PayerChannelCommands.ReportOutcome(key, RequestId, outcome));

    private ToolRunResult CreateLostResult(RemoteCallAttempt attempt)
    {
        var cause = attempt.ToRefusal(NoResultMessage);
        var advice = Command.IdempotencyKey is null ? "A refund was requested. Check the session's trace for the outcome." : RetryAdvice;
        return ToolRunResult.Failure(cause.Code, $"The provider accepted the payment, but the result was lost. {cause.Message} {advice}");
    }

    /// <summary>
    /// Returns the refusal for an attempt that cost nothing. Adds "Nothing was paid" to a transport error, which would otherwise leave that unclear.
    /// </summary>
    private static Refusal ToUnpaidRefusal(RemoteCallAttempt attempt, string fallbackMessage) =>
        attempt.Failure is { } failure && (attempt.IsUnsent || failure.Code == ErrorCodes.PeerUnreachable)
            ? failure with
            {
                Message = $"{failure.Message} Nothing was paid.",
                IsUnsent = attempt.IsUnsent,
            }
            : attempt.ToRefusal(fallbackMessage);

    private static Refusal CreatePaymentRequired(Amount price) =>
        new(
            ErrorCodes.PaymentRequired,
            $"The provider requires a payment of {price}. The next entry in the session's trace shows whether the payment was made."
        );

    /// <summary>Returns the price in a payment challenge, or null if the challenge is invalid.</summary>
    private static Amount? ParsePrice(PaymentRequired challenge) =>
        challenge is { PriceMicro: > 0 and <= Amount.MaxMicroUnits, Terms: not null, Binding: not null }
        && Currency.TryParse(challenge.Currency, out var currency)
            ? new Amount(challenge.PriceMicro, currency.Value)
            : null;
}
