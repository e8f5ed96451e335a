using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>Pays the price that a server charges for an HTTP request.</summary>
internal sealed partial class FetchCall
{
    private async Task<Reply<FetchResponse>> PayAsync(int number, PaymentOffer offer, ChainOptions? chain)
    {
        var amount = new Amount(offer.Micro, command.MaxPrice.Currency);
        var reservation = GetReservation();
        if (await reservation.OpenAsync(amount, FetchCommands.ChannelPrefix + command.IdempotencyKey).ConfigureAwait(false) is { } refused)
        {
            return refused;
        }

        if (await services.Spending.TakeAsync(offer.Micro).ConfigureAwait(false) is { } overLimit)
        {
            return await reservation.ReleaseAsync(overLimit).ConfigureAwait(false);
        }

        FetchFaults.Hit(FetchFaults.Reserved);
        var (nonce, header, value) = offer switch
        {
            TokenOffer token => Sign(token, chain!.Token),
            StripeOffer card => (card.Nonce, card.Header, ""),
            _ => throw new InvalidOperationException($"Unsupported offer type: {offer.GetType().Name}."),
        };
        var authorized = new FetchEvents.Authorized(
            command.IdempotencyKey,
            number,
            ComputeFingerprint(command),
            command.SessionId,
            reservation.Id,
            call.Url.GetLeftPart(UriPartial.Path),
            offer.Wire,
            offer.ChainId,
            offer.Token,
            services.Wallet.Address.ToArray(),
            offer.Payee,
            offer.Micro,
            amount.Currency.Code,
            nonce,
            offer.ValidBefore,
            header,
            value,
            services.Time.GetUtcNow().ToUnixTimeMilliseconds()
        );
        var recorded = await RecordAsync(authorized).ConfigureAwait(false);
        if (recorded.Value is not { } authorization)
        {
            // After a failed write, the authorization may be in the journal. It is then credited when it expires unused.
            if (recorded.Refusal!.Code == ErrorCodes.Conflict)
            {
                services.Spending.Refund(offer.Micro);
            }

            return await reservation.ReleaseAsync(recorded.Refusal).ConfigureAwait(false);
        }

        FetchFaults.Hit(FetchFaults.Journalled);
        return offer is StripeOffer byCard
            ? await MintAndSendAsync(authorization, byCard).ConfigureAwait(false)
            : await SendPaidAsync(authorization, isResend: false).ConfigureAwait(false);
    }

    private (byte[] Nonce, string Header, string Value) Sign(TokenOffer offer, ChainToken token)
    {
        var transfer = new TransferAuthorization(services.Wallet.Address, offer.Payee, offer.Micro, 0, offer.ValidBefore, offer.Nonce ?? services.NewNonce());
        var domain = new TokenDomain(token.Name, token.Version, offer.ChainId, token.Address.Span);
        var (header, value) = offer.Credential(transfer, services.Wallet.SignDigest(transfer.Digest(domain)));
        return (transfer.Nonce.ToArray(), header, value);
    }

    /// <summary>
    /// Creates a Stripe Shared Payment Token, persists it, and then sends it to the server. If a failure occurs before the token is sent, the server cannot use
    /// the token, so the reserved budget is released.
    /// </summary>
    private async Task<Reply<FetchResponse>> MintAndSendAsync(Authorization authorization, StripeOffer offer)
    {
        var signed = authorization.Signed;
        var (token, failure) = await SendAsync((_, t) => services.Stripe!.MintAsync(offer, signed.ReservationId, t)).ConfigureAwait(false);
        var recorded = token is null
            ? new Refusal(
                ErrorCodes.PaymentRequired,
                $"Could not create the Stripe token to pay {authorization.Amount} by card. Nothing was paid. Reason: {failure}"
            )
            : await RecordAsync(new FetchEvents.Minted(signed.Key, signed.Number, offer.Credential(token))).ConfigureAwait(false);
        if (recorded.Value is { Outcome: FetchOutcome.Unknown, HasCredential: true } ready)
        {
            return await SendPaidAsync(ready, isResend: false).ConfigureAwait(false);
        }

        var refusal = recorded is { Refusal: { } refused, IsUnexpected: false }
            ? refused
            : new Refusal(ErrorCodes.PaymentPending, "The payment was canceled before it was sent. Try again.");
        var closed = await RecordAsync(new FetchEvents.Unused(signed.Key, signed.Number)).ConfigureAwait(false);
        if (closed.Value is { IsOpen: false })
        {
            await GetReservation(signed).ReleaseAsync(refusal).ConfigureAwait(false);
        }

        return refusal;
    }

    private async Task<Reply<FetchResponse>> SendPaidAsync(Authorization authorization, bool isResend)
    {
        var signed = authorization.Signed;
        services.Traffic?.RecordRequest(call.Method, call.Url, call.LoggedBody, hasPayment: true);
        var (response, failure) = await SendAsync(
                (http, token) => services.Client.PayAsync(http, signed.Key, (signed.Header, signed.Credential), token),
                maxWait: authorization.ExpiresAt - services.Time.GetUtcNow()
            )
            .ConfigureAwait(false);
        isResend |= response is { WasResent: true };
        FetchFaults.Hit(FetchFaults.Answered);
        var verdict = response is null ? null : PaymentVerdict.FromResponse(response);
        FetchEvent? evt = verdict switch
        {
            { IsPaid: true } => new FetchEvents.Paid(signed.Key, signed.Number, verdict.Reference),

            // Trust a rejection only on the first send. A resend may be rejected because the first send succeeded and its response was lost.
            { IsRefused: true } when !isResend || verdict.IsRefunded => new FetchEvents.Refused(signed.Key, signed.Number),
            _ => null,
        };
        var known = await RecordOutcomeAsync(authorization, evt).ConfigureAwait(false);
        FetchFaults.Hit(FetchFaults.Recorded);
        if (known.IsOpen && response is not null)
        {
            // Money can have moved although the server does not say so. If this query fails, a later check retries it.
            var (outcomeEvent, _) = await SendAsync((_, token) => services.GetOutcomeAsync(known, hasExpired: false, token)).ConfigureAwait(false);
            known = await RecordOutcomeAsync(known, outcomeEvent).ConfigureAwait(false);
        }

        if (!known.IsOpen)
        {
            var cost = known.Outcome == FetchOutcome.Paid ? known.Amount : Amount.Zero(known.Amount.Currency);
            await CommitAsync(GetReservation(signed), cost, response).ConfigureAwait(false);
        }

        // After an earlier rejection, a resend may have been submitted.
        var isInDoubt = isResend && known.Outcome == FetchOutcome.Refused && verdict is not { IsRefunded: true };
        var reply = CreatePaidReply(isInDoubt ? known with { Outcome = FetchOutcome.Unknown } : known, response, verdict, failure);
        return reply.Value is { } answered ? answered with { Reason = verdict?.Reason } : reply;
    }

    // Returns the updated authorization, or the given one if there is no outcome or it was not recorded.
    private async Task<Authorization> RecordOutcomeAsync(Authorization authorization, FetchEvent? outcome)
    {
        if (outcome is null)
        {
            return authorization;
        }

        var recorded = await RecordAsync(outcome).ConfigureAwait(false);
        return recorded.Value ?? authorization;
    }

    private Reply<FetchResponse> CreatePaidReply(Authorization known, BufferedHttpResponse? response, PaymentVerdict? verdict, string? failure) =>
        (known.Outcome, response) switch
        {
            (FetchOutcome.Paid, { IsSuccess: true } or { Status: not 402 }) when response is not null => CreateResponse(response, FetchPayment.Paid, known),
            (FetchOutcome.Refused or FetchOutcome.Unused, not null) => CreateResponse(response, FetchPayment.Refused, known),
            (FetchOutcome.Unknown, { IsSuccess: true }) => CreateResponse(response, FetchPayment.Pending, known),

            // The resource's own error tells the caller what to change. An x402 server then settles nothing, but keeps the authorization.
            (FetchOutcome.Unknown, { Status: not 402 and <= 500 } and ({ Text.Length: > 0 } or { File: not null })) when verdict is { Reason: null } =>
                CreateResponse(response, FetchPayment.Pending, known),
            (FetchOutcome.Paid, _) => new Refusal(
                ErrorCodes.AlreadyServed,
                $"This call was already paid ({known.Amount}), but the server did not resend its response{FormatCause(response, failure)}."
            ),
            _ => new Refusal(
                ErrorCodes.PaymentPending,
                $"A payment of {known.Amount} was sent, but its outcome is unknown{FormatCause(response, failure)}. The amount stays reserved until "
                    + $"the authorization has expired (at {known.ExpiresAt:O}) and {known.OutcomeSource} has confirmed the outcome. "
                    + $"Retry with idempotency key '{known.Signed.Key}' to resend the same payment. If you use a different key, you may pay twice."
            ),
        };
}
