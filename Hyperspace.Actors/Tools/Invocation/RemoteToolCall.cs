using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// A call to another peer's tool. For a priced tool, the price is reserved in the session and a voucher is sent with the call. If the price is not known in
/// advance, it comes from the provider's payment challenge. The outcome of every voucher is reported to its channel.
/// </summary>
internal sealed class RemoteToolCall(InvocationServices services, ToolCommands.Invoke command, string requestId, PeerId provider, string name)
    : ToolCall(services, command, requestId)
{
    private const string NoOutcome = "The provider returned no result.";
    private Task<object>? _reported;
    private bool _hasAskedAgain;

    protected override void Answered(object value) => Services.Log.Called(Command.ToolId, value, Elapsed);

    private ChannelKey KeyOf(Currency currency) => new(provider.ToString(), currency);

    protected override async Task CarryOutAsync(Action<object> answer, CancellationToken deadline, CancellationToken stopping)
    {
        var record = await Services.RecordAsync(provider, name, deadline).ConfigureAwait(false);
        var definition = record?.Find(name);
        if (definition is not null && Services.Catalog.Schemas.Check(definition.InputSchema, Command.Params) is { } invalid)
        {
            answer(await RefuseTracedAsync(invalid).ConfigureAwait(false));
            return;
        }

        if (definition is { Streams: true })
        {
            answer(await RefuseTracedAsync(new Refusal(ErrorCodes.InvalidParams, $"'{name}' is a streaming tool. Call it with tool.stream.")).ConfigureAwait(false));
            return;
        }

        if (definition is { Price.IsZero: false } && record is { Payment: { } terms, Binding: { } binding })
        {
            await PayAndCallAsync(definition.Price, terms, binding, answer, deadline, stopping).ConfigureAwait(false);
            return;
        }

        await CallUnpaidAsync(definition?.Price.Currency ?? Currency.Usdc, answer, deadline, stopping).ConfigureAwait(false);
    }

    private async Task CallUnpaidAsync(Currency currency, Action<object> answer, CancellationToken deadline, CancellationToken stopping)
    {
        var free = Amount.Zero(currency);
        if (await ReserveAsync(free, channelKey: null).ConfigureAwait(false) is { } refused)
        {
            answer(refused);
            return;
        }

        var attempt = await AttemptAsync(null, free, deadline).ConfigureAwait(false);
        if (attempt.Challenge is not { } challenge)
        {
            ReportOutcome(attempt, paid: null);
            answer(
                attempt.Outcome is { } outcome
                    ? await CommitAsync(ToolRun.Of(outcome), free, receipt: null).ConfigureAwait(false)
                    : await ReleaseBrokenAsync(attempt).ConfigureAwait(false)
            );
            return;
        }

        // The cached record is stale: it did not lead this peer to expect a challenge.
        Services.Store.Forget(provider);
        if (PriceOf(challenge) is not { } price)
        {
            var wrong = new Refusal(ErrorCodes.PaymentRequired, "The provider requires payment, but its terms are invalid. Choose another provider.");
            answer(await ReleaseAsync(wrong).ConfigureAwait(false));
            return;
        }

        await ReleaseAsync(AskedFor(price)).ConfigureAwait(false);
        BeginAnew();
        await PayAndCallAsync(price, challenge.Terms, challenge.Binding, answer, deadline, stopping).ConfigureAwait(false);
    }

    /// <summary>
    /// Releases the reservation of an unpaid call that returned no outcome. The tool may have run, unless the provider refused the call or the call was never
    /// sent.
    /// </summary>
    private Task<Refusal> ReleaseBrokenAsync(RemoteAttempt attempt)
    {
        var (why, mayHaveRun) = (attempt.WhyNot(NoOutcome), attempt is { Refused: null, IsUnsent: false });
        return ReleaseAsync(mayHaveRun && Command.IdempotencyKey is not null ? why with { Message = $"{why.Message} {WhatNow}" } : why, mayHaveRun);
    }

    private async Task PayAndCallAsync(
        Amount price,
        PaymentTerms terms,
        IdentityBinding binding,
        Action<object> answer,
        CancellationToken deadline,
        CancellationToken stopping
    )
    {
        if (Services.Objection(provider, name, new ToolPrice(price), Command.MaxPrice) is { } objection)
        {
            answer(await RefuseTracedAsync(objection).ConfigureAwait(false));
            return;
        }

        var key = KeyOf(price.Currency);
        if (await ReserveAsync(price, key.ToString()).ConfigureAwait(false) is { } refused)
        {
            answer(refused);
            return;
        }

        var signed = await Services
            .AskChannelAsync(new PayerChannelCommands.Pay(key, RequestId, price, terms, binding, Command.SessionId, name))
            .ConfigureAwait(false);
        if (signed is not VoucherSigned { Voucher: { } voucher })
        {
            if (signed is Refusal { Code: ErrorCodes.PaymentPending } pending)
            {
                // A voucher may have been signed, but it was never sent.
                answer(pending);
                await ReportPaymentAsync(key, PaymentOutcome.Refused).ConfigureAwait(false);
                await ReleaseAsync(pending).ConfigureAwait(false);
                return;
            }

            answer(
                await ReleaseAsync(signed as Refusal ?? new Refusal(ErrorCodes.Internal, $"Unexpected reply from the payment channel: {signed.GetType().Name}."))
                    .ConfigureAwait(false)
            );
            return;
        }

        if (deadline.IsCancellationRequested)
        {
            await ReportPaymentAsync(key, PaymentOutcome.Refused).ConfigureAwait(false);
            answer(await ReleaseAsync(TimedOut("The payment channel")).ConfigureAwait(false));
            return;
        }

        var attempt = await AttemptAsync(voucher, price, deadline).ConfigureAwait(false);
        if (attempt.Refused is not null)
        {
            // A refusal may mean that the price changed after the record was cached.
            Services.Store.Forget(provider);
        }

        var reported = await (_reported ?? ReportPaymentAsync(key, attempt.Payment)).ConfigureAwait(false);
        await FinishPaidAsync(attempt, reported, key, price, voucher, answer, deadline, stopping).ConfigureAwait(false);
    }

    private async Task FinishPaidAsync(
        RemoteAttempt attempt,
        object reported,
        ChannelKey key,
        Amount price,
        Voucher voucher,
        Action<object> answer,
        CancellationToken deadline,
        CancellationToken stopping
    )
    {
        var payment = reported as PaymentStatus;
        if (payment is { Outcome: PaymentOutcome.Refused })
        {
            ReportOutcome(attempt, paid: null);
            if (
                attempt.Refused is { Code: ErrorCodes.PriceChanged or ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentStaleVoucher } refused
                && await NewTermsAsync(price, refused.Code == ErrorCodes.PaymentStaleVoucher, deadline).ConfigureAwait(false) is { } dearer
            )
            {
                await ReleaseAsync(dearer.Price == price ? attempt.WhyNot("") : AskedFor(dearer.Price)).ConfigureAwait(false);
                BeginAnew();
                await PayAndCallAsync(dearer.Price, dearer.Terms, dearer.Binding, answer, deadline, stopping).ConfigureAwait(false);
                return;
            }

            // The provider may serve the call without accepting the payment, for example if the tool is now free.
            answer(
                attempt.Outcome is { } gift
                    ? await CommitAsync(ToolRun.Of(gift), Amount.Zero(price.Currency), receipt: null).ConfigureAwait(false)
                    : await ReleaseAsync(attempt.WhyNot("The provider did not accept the payment.")).ConfigureAwait(false)
            );
            return;
        }

        if (payment is null or { Outcome: PaymentOutcome.Unknown })
        {
            ReportOutcome(attempt, paid: null);
            answer(
                new Refusal(
                    ErrorCodes.PaymentPending,
                    $"The call was interrupted, and it is unknown whether the provider accepted the payment of {price}. "
                        + $"The amount stays reserved until the provider can be reached. {attempt.WhyNot("").Message}"
                )
            );
            var resolved = await ResolveLaterAsync(key, stopping).ConfigureAwait(false);
            _ =
                resolved.Outcome == PaymentOutcome.Accepted
                    ? await CommitPaidAsync(attempt with { Outcome = null }, resolved).ConfigureAwait(false)
                    : await ReleaseAsync(attempt.WhyNot("The provider did not accept the payment.")).ConfigureAwait(false);
            return;
        }

        // The call was paid but the outcome was lost. Retrying with the same request id and voucher is not charged again.
        if (attempt.Outcome is null && Left > TimeSpan.Zero && !deadline.IsCancellationRequested && attempt.Refused is null)
        {
            var again = await AttemptAsync(voucher, price, deadline, retry: true).ConfigureAwait(false);
            attempt = again with
            {
                Receipt = attempt.Receipt ?? again.Receipt,
                Proof = attempt.Proof ?? again.Proof,
                Failure = again.Failure ?? attempt.Failure,
            };
        }

        Services.Paid(provider, name, new ToolPrice(price));
        ReportOutcome(attempt, payment.Cost);
        answer(await CommitPaidAsync(attempt, await TakeRefundAsync(key, attempt.Outcome).ConfigureAwait(false) ?? payment).ConfigureAwait(false));
    }

    /// <summary>Applies the provider's refund for a failed call to the channel. Returns null if there is no valid refund.</summary>
    private async Task<PaymentStatus?> TakeRefundAsync(ChannelKey key, ToolOutcome? outcome)
    {
        if (outcome is not { Ok: false, Refund: { IsEmpty: false } refund })
        {
            return null;
        }

        var take = new PayerChannelCommands.ApplyRefund(key, RequestId, refund.ToByteArray(), Command.SessionId);
        return await Services.AskChannelAsync(take).ConfigureAwait(false) is PaymentStatus { Outcome: PaymentOutcome.Accepted } refunded ? refunded : null;
    }

    /// <summary>
    /// Commits a paid call to the session. If the call failed without a refund, the payee is queried again later, because the refund may have been lost in
    /// transit.
    /// </summary>
    private async Task<object> CommitPaidAsync(RemoteAttempt attempt, PaymentStatus payment)
    {
        var (run, back) = (attempt.Outcome is { } outcome ? ToolRun.Of(outcome) : Lost(attempt), payment.Refunded);
        run = back.IsZero ? run : run with { Error = $"{run.Error} {back} was refunded." };
        var committed = await CommitAsync(run, payment.Cost, attempt.Receipt, mayBeRefunded: !run.Ok && back.IsZero, isLost: attempt.Outcome is null)
            .ConfigureAwait(false);
        return committed is InvocationResult result ? result with { Refunded = back } : committed;
    }

    /// <summary>Reads the provider's current terms so that the payment can be retried, at most once per call. Returns null if a retry would not help.</summary>
    /// <param name="price">The price used in the failed attempt.</param>
    /// <param name="maySame">
    /// Whether a retry at the same price can succeed. True when the channel has learned of payments missing from its journal, for example after a restore from
    /// backup.
    /// </param>
    /// <param name="deadline">Canceled at the call's deadline.</param>
    private async Task<(Amount Price, PaymentTerms Terms, IdentityBinding Binding)?> NewTermsAsync(Amount price, bool maySame, CancellationToken deadline)
    {
        if (_hasAskedAgain)
        {
            return null;
        }

        _hasAskedAgain = true;
        var record = await Services.RecordAsync(provider, name, deadline).ConfigureAwait(false);
        return
            record?.Find(name) is { Streams: false, Price: { IsZero: false } now }
            && (maySame || now != price)
            && record is { Payment: { } terms, Binding: { } binding }
            ? (now, terms, binding)
            : null;
    }

    protected override async Task<object> FindAnswerAsync(IdempotencyLookupResult known, CancellationToken deadline)
    {
        ChannelKey? paidOver = known.ChannelKey is { } channel ? ChannelKey.Parse(channel) : null;
        Voucher? voucher = null;
        if (known is { ChannelKey: null, Result: not null })
        {
            // The call finished and was free, so no payment would stop the provider from running it again.
            return AlreadyServed(known);
        }

        if (paidOver is { } key)
        {
            if (await Services.AskChannelAsync(new PayerChannelCommands.GetVoucher(key, RequestId)).ConfigureAwait(false) is not VoucherSigned signed)
            {
                return AlreadyServed(known);
            }

            voucher = signed.Voucher;
        }

        var attempt = await AttemptAsync(voucher, known.Amount, deadline, retry: true).ConfigureAwait(false);
        if (attempt.Outcome is { } outcome)
        {
            var refunded = paidOver is { } paid ? await TakeRefundAsync(paid, outcome).ConfigureAwait(false) : null;
            var result = ResultOf(ToolRun.Of(outcome), refunded?.Cost ?? known.Cost, attempt.Receipt);
            return await RestoreAsync(result with { Refunded = refunded?.Refunded ?? default }).ConfigureAwait(false);
        }

        if (attempt.Refused is { Code: ErrorCodes.RateLimited or ErrorCodes.PeerUnreachable })
        {
            return new Refusal(
                ErrorCodes.Timeout,
                $"{MadeBefore(known)}, but the provider is busy or shutting down and cannot return the result now. Retry with the same key. "
                    + $"You will not be charged again."
            );
        }

        return attempt.Failure is { } failure
            ? failure with
            {
                Message = $"{MadeBefore(known)}, but its result could not be retrieved. Retry with the same key. You will not be charged again. {failure.Message}",
            }
            : AlreadyServed(known);
    }

    private Task<RemoteAttempt> AttemptAsync(Voucher? voucher, Amount price, CancellationToken deadline, bool retry = false) =>
        RemoteAttempt.MakeAsync(
            Services.Peer.Rpc,
            provider,
            new ToolInvocation
            {
                RequestId = RequestId,
                Tool = name,
                Params = Command.Params,
                Voucher = voucher,
                Agreed = voucher is null ? null : ToolDescriptors.ToWire(new ToolPrice(price)),
                ToEnd = Command.IdempotencyKey is not null,
            },
            price.Currency,
            Left,
            // Report immediately, so that the channel's next voucher does not wait for this tool to finish.
            () => _reported ??= retry ? null : ReportPaymentAsync(KeyOf(price.Currency), PaymentOutcome.Accepted),
            deadline
        );

    private void ReportOutcome(RemoteAttempt attempt, Amount? paid)
    {
        // A provider that accepts the payment and then refuses the call counts as failed.
        if ((attempt.WentWell ?? (paid is null ? (bool?)null : false)) is { } ok)
        {
            Services.Tell(
                new ReputationCommands.CallCompleted(
                    provider.ToString(),
                    ok,
                    paid is { } cost ? new PaidCall(cost, StartedAt, attempt.Proof) : null,
                    Command.SessionId
                )
            );
        }
    }

    private Task<object> ReportPaymentAsync(ChannelKey key, PaymentOutcome outcome) =>
        Services.AskChannelAsync(new PayerChannelCommands.ReportOutcome(key, RequestId, outcome));

    private ToolRun Lost(RemoteAttempt attempt)
    {
        var why = attempt.WhyNot(NoOutcome);
        var again = Command.IdempotencyKey is null ? "" : " " + WhatNow;
        return ToolRun.Failure(why.Code, $"The provider accepted the payment, but the result was lost. {why.Message}{again}");
    }

    private static Refusal AskedFor(Amount price) =>
        new(ErrorCodes.PaymentRequired, $"The provider requires a payment of {price}. The next trace step shows whether it was paid.");

    /// <summary>Returns the price in a payment challenge, or null if the challenge is invalid.</summary>
    private static Amount? PriceOf(PaymentRequired challenge) =>
        challenge is { PriceMicro: > 0 and <= Amount.MaxMicroUnits, Terms: not null, Binding: not null }
        && Currency.TryParse(challenge.Currency, out var currency)
            ? new Amount(challenge.PriceMicro, currency.Value)
            : null;
}
