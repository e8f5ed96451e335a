using System.Collections.Concurrent;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Sessions;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>The result of a <see cref="ChatCheckout"/>.</summary>
internal abstract record CheckoutResult
{
    /// <summary>The request may run.</summary>
    public sealed record Paid(IChatPayment Payment) : CheckoutResult;

    /// <summary>The client receives a challenge or a session's receipt.</summary>
    public sealed record Answered(SaleResponse Response) : CheckoutResult;

    /// <summary>The request failed, and another payment is not the remedy.</summary>
    public sealed record Rejected(ModelError Error) : CheckoutResult;
}

/// <summary>Accepts the payment of one chat request, or challenges the client. Dispose it after the payment is settled.</summary>
/// <param name="payments">The payment methods.</param>
/// <param name="permitsInUse">The permits of the running requests.</param>
/// <param name="request">The request.</param>
/// <param name="quote">The request's price, or null if the request only manages an MPP session.</param>
/// <param name="time">The time provider.</param>
internal sealed class ChatCheckout(
    HttpPayments payments,
    ConcurrentDictionary<(string Payer, string PaymentId), bool> permitsInUse,
    ChatSaleRequest request,
    ChatQuote? quote,
    TimeProvider time
) : IDisposable
{
    private const int SuggestedRequests = 10;

    // mppx adds a challenge's amount to its total for every request, whatever its balance. The first challenge therefore asks for the least possible amount.
    private static readonly Amount MinIncrease = Amount.MicroUsdc(1);

    private static readonly PaymentProblem Reused = PaymentProblem.NotVerified(
        "This payment credential was already used. Nothing more was charged. Answer a challenge in this response."
    );

    private (string, string)? _permit;

    private string Description => quote is null ? "Chat completions" : $"Chat completion by {quote.Model.Offer.Name}";

    public Task<CheckoutResult> RunAsync() =>
        (request.Authorization.Where(MppCredential.IsPayment).ToList(), request.PaymentSignature) switch
        {
            ([], []) => ChallengeAsync(
                PaymentProblem.Required(
                    quote is null
                        ? "To get a session's receipt, answer a challenge in this response. To buy a chat completion, send the request as the body."
                        : $"This request costs up to {quote.MaxCost}, and only its usage is charged. Pay with x402 upto or an MPP session."
                )
            ),
            ([var credential], []) => AcceptSessionAsync(credential),
            ([], [var permit]) when quote is not null => AcceptPermitAsync(permit, quote),
            _ => ChallengeAsync(
                PaymentProblem.Malformed("Send a chat request with exactly one of these headers: 'Authorization: Payment' or 'PAYMENT-SIGNATURE'.")
            ),
        };

    public void Dispose()
    {
        if (_permit is { } permit)
        {
            permitsInUse.TryRemove(permit, out _);
        }
    }

    private async Task<CheckoutResult> AcceptPermitAsync(string header, ChatQuote priced)
    {
        var (charge, problem) = payments.Charges.Verifier.VerifyX402(header, CreateChargeRoute(priced));
        if (charge is not { ExpiryProblem: null, Authorization: var permit })
        {
            return await ChallengeAsync(problem ?? charge!.ExpiryProblem!).ConfigureAwait(false);
        }

        // The journal accepts an unserved permit again, so that a request can be retried after a crash.
        var key = (permit.PayerKey.Value, permit.PaymentId);
        if (!permitsInUse.TryAdd(key, true))
        {
            return await ChallengeAsync(Reused).ConfigureAwait(false);
        }

        _permit = key;
        (problem, var refusal) = await payments.Charges.CheckPermitAsync(permit).ConfigureAwait(false);
        if (problem is not null || refusal is not null)
        {
            return await RefuseAsync(refusal, problem).ConfigureAwait(false);
        }

        return await payments.Charges.AcceptAsync(charge, priced.Model.Offer.LedgerName, request.Fingerprint, idempotencyKey: null).ConfigureAwait(false) switch
        {
            { Value: { WasServed: false, WasRefunded: false } } => new CheckoutResult.Paid(new UptoChatPayment(payments.Charges, permit)),
            { Refusal: { Code: not ErrorCodes.AlreadyServed } refused } => await RefuseAsync(refused, HttpCharges.ToProblem(refused)).ConfigureAwait(false),
            _ => await ChallengeAsync(Reused).ConfigureAwait(false),
        };
    }

    private async Task<CheckoutResult> AcceptSessionAsync(string header)
    {
        var (credential, problem) = payments.Sessions.Verifier.ReadCredential(header, CreateSessionRoute(MinIncrease));
        if (credential is null)
        {
            return await ChallengeAsync(problem!).ConfigureAwait(false);
        }

        var applied = await payments.Sessions.ApplyAsync(credential, Currency.Usdc).ConfigureAwait(false);
        if (applied.Value is not var (channel, hasNewVoucher))
        {
            return await RefuseAsync(applied.Refusal, HttpSessions.ToProblem(applied.Refusal!)).ConfigureAwait(false);
        }

        if (quote is null || credential.Action is SessionAction.TopUp or SessionAction.Close)
        {
            return new CheckoutResult.Answered(SaleResponses.Receipt(SessionChatPayment.CreateReceipt(credential, channel.Spent, time.GetUtcNow())));
        }

        // A client that reads payment events is asked for more in the stream. Any other client must cover the maximum now.
        var upfront = request.ReadsPaymentEvents ? Amount.Zero(Currency.Usdc) : quote.MaxCost;
        if (!hasNewVoucher)
        {
            return await RequireVoucherAsync(credential, channel, upfront).ConfigureAwait(false);
        }

        if (!payments.Sessions.Users.TryEnter(channel.ChannelId, reserve: true))
        {
            return new CheckoutResult.Rejected(ModelError.From(ChannelUsers.Busy));
        }

        IChatPayment? payment = null;
        try
        {
            // Another request may have spent from the channel before it was reserved.
            var reserved = await payments.Sessions.AskAsync(new PayeeChannelCommands.Get(channel.ChannelId, null)).ConfigureAwait(false);
            if (reserved.Value is not PayeeChannelView current)
            {
                return new CheckoutResult.Rejected(ModelError.From(reserved.Refusal!));
            }

            if (current.Spent + upfront > current.Accepted)
            {
                return await RequireVoucherAsync(credential, current, upfront).ConfigureAwait(false);
            }

            payment = new SessionChatPayment(payments.Sessions, credential, current, quote.Model.Offer.LedgerName, request.ReadsPaymentEvents, time);
            return new CheckoutResult.Paid(payment);
        }
        finally
        {
            if (payment is null)
            {
                payments.Sessions.Users.Leave(channel.ChannelId);
            }
        }
    }

    /// <summary>
    /// Challenges the client for a voucher that is new and leaves <paramref name="upfront"/> unspent. This also lets a restarted client catch up.
    /// </summary>
    private Task<CheckoutResult> RequireVoucherAsync(SessionCredential credential, PayeeChannelView channel, Amount upfront)
    {
        var required = Amount.MicroUsdc(Math.Max((channel.Accepted + MinIncrease).MicroUnits, (channel.Spent + upfront).MicroUnits));
        var detail = $"This request needs a new voucher for at least {required}. Nothing was charged.";
        return required > channel.Deposit
            ? ChallengeAsync(PaymentProblem.Insufficient($"{detail} The deposit is only {channel.Deposit}. Top up the channel, or lower max_tokens."))
            : ChallengeAsync(PaymentProblem.Insufficient(detail), required - Amount.MicroUsdc(credential.Voucher!.CumulativeMicro));
    }

    private Task<CheckoutResult> RefuseAsync(Refusal? refusal, PaymentProblem? problem) =>
        problem is null ? Task.FromResult<CheckoutResult>(new CheckoutResult.Rejected(ModelError.From(refusal!))) : ChallengeAsync(problem);

    private async Task<CheckoutResult> ChallengeAsync(PaymentProblem problem, Amount? increase = null)
    {
        var sessions = payments.Sessions.Verifier.CreateChallenges(CreateSessionRoute(increase ?? MinIncrease));
        if (
            quote is not null
            && CreateChargeRoute(quote) is var route
            && await payments.Charges.GetUptoOffersAsync(route).ConfigureAwait(false) is [_, ..] upto
        )
        {
            var x402 = payments.Charges.Verifier.CreateChallenge(route, problem.X402Error ?? problem.Detail).X402 with { OtherAccepts = upto };
            return new CheckoutResult.Answered(SaleResponses.PaymentRequired(problem, new ChargeChallenge(sessions, x402)));
        }

        return sessions.Count > 0 ? new CheckoutResult.Answered(SaleResponses.PaymentRequired(problem, sessions))
            : quote is null ? new CheckoutResult.Rejected(ModelError.Invalid("The request body is empty. Send a chat completions request as JSON."))
            : new CheckoutResult.Rejected(
                new ModelError(503, "unavailable", "This peer cannot accept x402 upto or MPP sessions on any chain now. Nothing was charged. Try again later.")
            );
    }

    private ChargeRoute CreateChargeRoute(ChatQuote priced) => new(request.Path, priced.MaxCost, Description, Digest: null) { IsMetered = true };

    private SessionRoute CreateSessionRoute(Amount increase) =>
        new(
            request.Path,
            increase,
            Amount.MicroUsdc(Math.Clamp((quote?.MaxCost.MicroUnits ?? 0) * SuggestedRequests, BatchLimits.MinDepositMicro, Amount.MaxMicroUnits)),
            Description,
            request.PaymentSession is [var hinted] && ChannelIds.IsValidId(hinted) ? new ChannelId(hinted) : null
        )
        {
            IsPricedPerRequest = true,
            Fingerprint = quote is null ? null : request.Fingerprint,
        };
}
