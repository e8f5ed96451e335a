using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Offers, accepts and completes payments by signed authorization for any kind of paid HTTP request. This type is thread-safe.</summary>
internal sealed class HttpCharges(ChargeVerifier verifier, UptoOffers upto, PayerBalanceCache funds, IReadOnlyActorRegistry registry, TimeProvider time)
{
    private const int MaxPersistAttempts = 60;
    private static readonly TimeSpan PersistRetryDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan SettlementMargin = TimeSpan.FromMinutes(1);

    /// <summary>The verifier of challenges and credentials.</summary>
    public ChargeVerifier Verifier => verifier;

    /// <summary>Converts a refusal from <see cref="AcceptAsync"/> to a payment problem. Returns null if a new payment would not fix the error.</summary>
    public static PaymentProblem? ToProblem(Refusal refusal) =>
        refusal.Code switch
        {
            ErrorCodes.PaymentInsufficient => PaymentProblem.Insufficient(refusal.Message),
            ErrorCodes.PayerOwes or ErrorCodes.InvalidAmount or ErrorCodes.Conflict => PaymentProblem.NotVerified(refusal.Message),
            _ => null,
        };

    /// <summary>Returns the ID under which a payer's requests are reported.</summary>
    public static PayerId GetPayerId(ChargeAuthorization authorization) => new($"eip155:{authorization.ChainId}:{authorization.From}");

    /// <summary>Returns the <c>upto</c> payment options for a route.</summary>
    public async Task<IReadOnlyList<JsonObject>> GetUptoOffersAsync(ChargeRoute route) =>
        [.. (await upto.GetAsync(route.Price.Currency).ConfigureAwait(false)).Select(offer => verifier.CreateUptoOffer(route, offer.Chain, offer.Settler))];

    /// <summary>
    /// Checks a Permit2 authorization against the chain. Returns a problem if the payment is invalid, a refusal if the check could not be completed, or
    /// neither on success.
    /// </summary>
    public async Task<(PaymentProblem? Problem, Refusal? Refusal)> CheckPermitAsync(ChargeAuthorization authorization)
    {
        try
        {
            var charges = await AskAsync(new ChargeCommands.Get(authorization.PayerKey)).ConfigureAwait(false);
            return charges.Value is ChargeView view
                ? (await upto.CheckAsync(authorization, view.Unsettled.MicroUnits).ConfigureAwait(false), null)
                : (null, charges.Refusal);
        }
        catch (IOException)
        {
            return (
                null,
                new Refusal(ErrorCodes.PeerUnreachable, "Could not check the permit because the chain is unreachable. Nothing was charged. Try again.")
            );
        }
    }

    /// <summary>Persists a payment for one request. The operation cannot be canceled, because the payment may already be persisted.</summary>
    /// <param name="charge">The payment.</param>
    /// <param name="product">The name under which the ledger lists the earnings.</param>
    /// <param name="fingerprint">The hash of the request, to which the payment is bound.</param>
    /// <param name="idempotencyKey">The client's idempotency key, or null.</param>
    public async Task<Reply<ChargeAccepted>> AcceptAsync(VerifiedCharge charge, string product, string fingerprint, string? idempotencyKey)
    {
        var authorization = charge.Authorization;
        try
        {
            var balance = await funds.GetBalanceAsync(authorization.ChainId, authorization.Value.Currency, authorization.From).ConfigureAwait(false);

            // An x402 payment is fully visible on chain, but the challenge in an MPP credential is not.
            var accept = new ChargeCommands.Accept(authorization.PayerKey, authorization, fingerprint, idempotencyKey, balance)
            {
                IsSecret = charge.Protocol == PaymentProtocol.Mpp,
                Tool = product,
            };
            return Reply<ChargeAccepted>.FromMessage(await registry.Get<ActorKeys.Charges>().AskAsync<object>(accept, AskTimeout).ConfigureAwait(false));
        }
        catch (IOException)
        {
            return new Refusal(
                ErrorCodes.PeerUnreachable,
                "Could not check the payer's balance because the blockchain is unreachable. Nothing was charged. Try again."
            );
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.PaymentPending, "The payment's outcome is not known yet. Retry with the same credential. Do not sign a new one.");
        }
    }

    /// <summary>
    /// Returns how long a request can run and still leave time to settle its payment. The result is between one second and the given maximum.
    /// </summary>
    public TimeSpan GetTimeLeft(ChargeAuthorization authorization, TimeSpan max) =>
        TimeSpan.FromSeconds(
            Math.Clamp((long)authorization.ValidBefore - time.GetUtcNow().ToUnixTimeSeconds() - SettlementMargin.TotalSeconds, 1, max.TotalSeconds)
        );

    /// <summary>
    /// Persists the outcome of a paid request, and keeps retrying if the journal is temporarily unavailable. If the outcome were never persisted, the request
    /// would count as not served and its payment would be refunded.
    /// </summary>
    public async Task PersistOutcomeAsync(IChargeMessage command)
    {
        for (
            var attempts = 0;
            attempts < MaxPersistAttempts && await AskAsync(command).ConfigureAwait(false) is { IsRefused: true, IsUnexpected: false };
            attempts++
        )
        {
            await Task.Delay(PersistRetryDelay, time).ConfigureAwait(false);
        }
    }

    /// <summary>Sends a command to the payer's actor. A timeout is returned as a refusal.</summary>
    public async Task<Reply<IChargeReply>> AskAsync(IChargeMessage command)
    {
        try
        {
            return Reply<IChargeReply>.FromMessageOrRefuse(await registry.Get<ActorKeys.Charges>().AskAsync<object>(command, AskTimeout).ConfigureAwait(false));
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The request to record the charge timed out.");
        }
    }
}
