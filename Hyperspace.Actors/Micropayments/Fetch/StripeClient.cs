using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>
/// Creates, queries and revokes Stripe Shared Payment Tokens on behalf of the payer. With a live API key, tokens are issued to the seller. With a sandbox API
/// key, tokens are created through Stripe's test helper API.
/// </summary>
internal sealed class StripeClient : IDisposable
{
    // Shared Payment Tokens are a preview feature that only preview API versions support.
    private const string ApiVersion = "2026-07-29.preview";
    private const int MaxResponseBytes = 256 * 1024;
    private const int MaxErrorLength = 300;
    private readonly StripeOptions _options;
    private readonly HttpClient _http;

    public StripeClient(StripeOptions options)
    {
        _options = options;
        _http = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false, UseCookies = false })
        {
            BaseAddress = options.Url,
            Timeout = Timeout.InfiniteTimeSpan,
            MaxResponseContentBufferSize = MaxResponseBytes,
        };
        _http.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(options.SecretKey + ":")));
        _http.DefaultRequestHeaders.Add("Stripe-Version", ApiVersion);
    }

    public void Dispose() => _http.Dispose();

    private string TokensPath => _options.IsTest ? "/v1/test_helpers/shared_payment/granted_tokens" : "/v1/shared_payment/issued_tokens";

    /// <summary>Creates a token that is limited to the offer's exact amount and expiry time.</summary>
    /// <param name="offer">The offer to pay.</param>
    /// <param name="idempotencyKey">The Stripe idempotency key. Repeated requests with the same key create only one token.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <exception cref="HttpRequestException">No token was created. The message contains the reason.</exception>
    public async Task<string> MintAsync(StripeOffer offer, string idempotencyKey, CancellationToken cancellationToken)
    {
        var form = new Dictionary<string, string>
        {
            ["payment_method"] = _options.PaymentMethod,
            ["usage_limits[currency]"] = "usd",
            ["usage_limits[max_amount]"] = offer.Cents.ToString(CultureInfo.InvariantCulture),
            ["usage_limits[expires_at]"] = offer.ValidBefore.ToString(CultureInfo.InvariantCulture),
        };
        if (!_options.IsTest)
        {
            form["seller_details[network_business_profile]"] = offer.Seller;
        }

        using var request = new HttpRequestMessage(HttpMethod.Post, TokensPath)
        {
            Content = new FormUrlEncodedContent(form),
            Headers = { { "Idempotency-Key", idempotencyKey } },
        };
        var token = await SendAsync(request, cancellationToken).ConfigureAwait(false);
        if (token["status"]?.ToString() == "requires_action")
        {
            throw new HttpRequestException("Stripe requires confirmation from the cardholder, such as 3-D Secure.");
        }

        if (token["id"]?.ToString() is { Length: > 0 and <= 255 } id && id.All(c => char.IsAsciiLetterOrDigit(c) || c == '_'))
        {
            return id;
        }

        throw new HttpRequestException("Stripe's response does not contain a token.");
    }

    /// <summary>
    /// Asks Stripe whether a payment was collected, and returns null if that is not known yet. If the seller's server rejected the payment token, this method
    /// also revokes the token.
    /// </summary>
    /// <param name="authorization">A Stripe authorization whose token has been created.</param>
    /// <param name="hasExpired">Whether the token has expired, according to the local clock.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <exception cref="HttpRequestException">The request to Stripe failed. The message contains the reason.</exception>
    public async Task<FetchEvent?> GetOutcomeAsync(Authorization authorization, bool hasExpired, CancellationToken cancellationToken)
    {
        var signed = authorization.Signed;
        var id = MppOffers.GetStripeToken(signed.Credential);
        using var get = new HttpRequestMessage(HttpMethod.Get, $"/v1/shared_payment/{(_options.IsTest ? "granted" : "issued")}_tokens/{id}");
        var token = await SendAsync(get, cancellationToken).ConfigureAwait(false);
        if (authorization.Outcome == FetchOutcome.Refused && !IsUsed(token) && !IsExpiredOrRevoked(token))
        {
            using var revoke = new HttpRequestMessage(HttpMethod.Post, $"{TokensPath}/{id}/revoke");
            token = await SendAsync(revoke, cancellationToken).ConfigureAwait(false);
        }

        if (IsUsed(token))
        {
            return new FetchEvents.Paid(signed.Key, signed.Number, null);
        }

        if (IsExpiredOrRevoked(token) || hasExpired)
        {
            return new FetchEvents.Unused(signed.Key, signed.Number);
        }

        return null;
    }

    // A seller can also charge the card outside Stripe ("resolved"). Stripe has no record of that amount, so assume the full amount was charged.
    private static bool IsUsed(JsonObject token)
    {
        if (token["deactivated_reason"]?.ToString() is "consumed" or "resolved")
        {
            return true;
        }

        if (token["usage_details"]?["amount_captured"]?["value"] is not JsonValue captured)
        {
            return false;
        }

        return !captured.TryGetValue<long>(out var cents) || cents != 0;
    }

    private static bool IsExpiredOrRevoked(JsonObject token) => token["deactivated_reason"]?.ToString() is "expired" or "revoked";

    private async Task<JsonObject> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        using var response = await _http.SendAsync(request, cancellationToken).ConfigureAwait(false);
        var body = await response.Content.ReadAsByteArrayAsync(cancellationToken).ConfigureAwait(false);
        var json = StrictJson.TryParseObject(body);
        if (response.IsSuccessStatusCode && json is not null)
        {
            return json;
        }

        var errorMessage = (json?["error"] as JsonObject)?["message"]?.ToString().Replace(_options.SecretKey, "***", StringComparison.Ordinal);
        throw new HttpRequestException(
            $"Stripe returned HTTP {(int)response.StatusCode}: {Truncation.ToLength(errorMessage ?? "the body is not a Stripe response", MaxErrorLength)}",
            null,
            response.StatusCode
        );
    }
}
