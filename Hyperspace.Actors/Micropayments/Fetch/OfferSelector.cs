using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>Selects the offer to pay from a 402 response.</summary>
internal static class OfferSelector
{
    private const string StripeNotConfigured =
        "The server charges cards through Stripe, but this peer has no card configured. Set stripe-key (HYPERSPACE_STRIPE_KEY) to your Stripe "
        + "secret key and stripe-payment-method (HYPERSPACE_STRIPE_PAYMENT_METHOD) to a card in that account, and restart the peer.";

    /// <summary>
    /// Selects the first valid payment option (offer) that does not exceed the maximum price. An on-chain offer must use a configured token in the requested
    /// currency. MPP offers are preferred, then x402 offers, then card charges. If no offer qualifies, returns a refusal that explains why each offer was
    /// rejected.
    /// </summary>
    /// <param name="response">The 402 response.</param>
    /// <param name="bodyHash">The SHA-256 hash of the request body.</param>
    /// <param name="maxPrice">The maximum amount to pay.</param>
    /// <param name="chains">The configured chains.</param>
    /// <param name="hasStripe">Whether a Stripe account is configured.</param>
    /// <param name="withAuthorization">Whether the caller already set the <c>Authorization</c> header, which then cannot carry a payment credential.</param>
    /// <param name="now">The current time.</param>
    public static (PaymentOffer? Offer, ChainOptions? Chain, Refusal? Refusal) Choose(
        BufferedHttpResponse response,
        byte[] bodyHash,
        Amount maxPrice,
        IReadOnlyList<ChainOptions> chains,
        bool hasStripe,
        bool withAuthorization,
        DateTimeOffset now
    )
    {
        var reasons = new List<string>();
        var isOverMaxPrice = false;
        foreach (var offer in Read(response, bodyHash, withAuthorization, now, reasons).OrderBy(offer => offer is StripeOffer))
        {
            var chain = chains.FirstOrDefault(c => c.ChainId == offer.ChainId);
            var reason = offer is TokenOffer token ? Validate(token, chain, maxPrice.Currency) : ValidateCardPayment(hasStripe, maxPrice.Currency);
            if (reason is null && offer.Micro <= maxPrice.MicroUnits)
            {
                return (offer, chain, null);
            }

            isOverMaxPrice |= reason is null;
            reasons.Add(reason ?? $"The price is {new Amount(offer.Micro, maxPrice.Currency)}, which exceeds the maximum of {maxPrice}.");
        }

        var details = reasons.Count > 0 ? string.Join(' ', reasons.Distinct().Take(8)) : "The response contains no MPP or x402 offer.";
        return (
            null,
            null,
            new Refusal(
                ErrorCodes.PaymentRequired,
                $"The server requires payment. {details} {(isOverMaxPrice ? "Increase the maximum price to pay." : "Nothing was signed.")}"
            )
        );
    }

    private static string? ValidateCardPayment(bool hasStripe, Currency currency)
    {
        if (!hasStripe)
        {
            return StripeNotConfigured;
        }

        return currency.Code is "USDC" or "USD" ? null : $"The price is in USD, but the maximum price was given in {currency}.";
    }

    private static string? Validate(TokenOffer offer, ChainOptions? chain, Currency currency)
    {
        if (chain is null)
        {
            return $"Chain {offer.ChainId} is not configured.";
        }

        if (!chain.Token.Address.Span.SequenceEqual(offer.Token))
        {
            return $"Token {Hex.Encode(offer.Token)} is not the configured token for chain {offer.ChainId}.";
        }

        if (offer.TokenName is { } name && name != chain.Token.Name)
        {
            return "The token name in the server's payment offer does not match the token name configured for the chain.";
        }

        if (offer.TokenVersion is { } version && version != chain.Token.Version)
        {
            return "The token version in the server's payment offer does not match the token version configured for the chain.";
        }

        if (chain.Token.Currency != currency.Code)
        {
            return $"The price is in {chain.Token.Currency}, but the maximum price was given in {currency}.";
        }

        return null;
    }

    private static List<PaymentOffer> Read(BufferedHttpResponse response, byte[] bodyHash, bool withAuthorization, DateTimeOffset now, List<string> reasons)
    {
        var offers = new List<PaymentOffer>();
        CollectErrors(reasons, () =>
        {
            foreach (var challenge in MppOffers.Parse(response.WwwAuthenticate))
            {
                if (withAuthorization && !challenge.ContainsKey("header"))
                {
                    reasons.Add(
                        "The Machine Payments Protocol (MPP) sends its payment credential in the Authorization header, but the request already uses "
                            + "that header."
                    );
                }
                else
                {
                    CollectErrors(reasons, () => offers.Add(MppOffers.Read(MppChallenge.FromParameters(challenge), bodyHash, now)));
                }
            }
        });
        if (response.Headers.GetValueOrDefault(X402Headers.Required.ToLowerInvariant()) is { } header)
        {
            CollectErrors(reasons, () =>
            {
                var required = X402Offers.Parse(header);
                if (required["accepts"] is JsonArray { Count: 0 } && (required["extensions"] as JsonObject)?.ContainsKey("sign-in-with-x") == true)
                {
                    reasons.Add("It names no price, but asks for a sign-in with a wallet (sign-in-with-x), which this peer does not support.");
                }

                foreach (var accepted in required["accepts"]!.AsArray())
                {
                    CollectErrors(reasons, () => offers.Add(X402Offers.Read(required, accepted as JsonObject ?? [], now)));
                }
            });
        }
        else if (X402Offers.IsVersion1(response.Text))
        {
            reasons.Add("It uses x402 version 1, but this peer pays only with version 2. Pay with a version 1 client, such as x402-fetch.");
        }

        return offers;
    }

    private static void CollectErrors(List<string> reasons, Action read)
    {
        try
        {
            read();
        }
        catch (FormatException e)
        {
            reasons.Add(e.Message);
        }
        catch (InvalidOperationException)
        {
            reasons.Add("The offer contains an invalid string, such as one with an unpaired surrogate.");
        }
    }
}
