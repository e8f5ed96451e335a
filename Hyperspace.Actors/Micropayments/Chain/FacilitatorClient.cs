using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>A facilitator's answer to a request to verify or settle a payment. The answer is unverified: only the chain shows whether tokens moved.</summary>
/// <param name="Error">Null if the facilitator reported success. Otherwise a sentence that never contains the facilitator's URL.</param>
/// <param name="TransactionHash">The reported transaction hash (<c>0x…</c>), if any.</param>
/// <param name="MayHaveSubmitted">False if the facilitator was unreachable, or reported that it sent no transaction.</param>
internal sealed record FacilitatorReply(string? Error, string? TransactionHash, bool MayHaveSubmitted);

/// <summary>
/// A client for the HTTP API of x402 version 2 facilitators. Responses have time and size limits, and redirects are not followed. A facilitator's URL is a
/// secret and appears in no result.
/// </summary>
internal static class FacilitatorClient
{
    private const int Version = 2;
    private const int MaxResponseBytes = 256 * 1024;
    private const int MaxReasonLength = 100;

    private static readonly HttpClient Http = new(
        new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            MaxConnectionsPerServer = 16,
            PooledConnectionLifetime = TimeSpan.FromMinutes(5),
            ActivityHeadersPropagator = null,
        }
    )
    {
        Timeout = TimeSpan.FromSeconds(30),
        MaxResponseContentBufferSize = MaxResponseBytes,
    };

    /// <summary>Asks a facilitator to submit a payment to the chain.</summary>
    /// <param name="url">The facilitator's base URL.</param>
    /// <param name="payload">The scheme's payload, which is the <c>payload</c> member of an x402 payment.</param>
    /// <param name="requirements">The payment requirements.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    public static Task<FacilitatorReply> SettleAsync(Uri url, JsonObject payload, JsonObject requirements, CancellationToken cancellationToken) =>
        PostAsync(url, "settle", "success", "errorReason", payload, requirements, cancellationToken);

    /// <summary>Asks a facilitator whether it would submit a payment. The parameters are those of <see cref="SettleAsync"/>.</summary>
    public static Task<FacilitatorReply> VerifyAsync(Uri url, JsonObject payload, JsonObject requirements, CancellationToken cancellationToken) =>
        PostAsync(url, "verify", "isValid", "invalidReason", payload, requirements, cancellationToken);

    /// <summary>Checks that a facilitator supports a scheme on a chain. Returns the scheme's <c>extra</c> object, which may be empty, or an error.</summary>
    public static async Task<(JsonObject? Extra, string? Error)> GetSupportedAsync(Uri url, string scheme, ulong chainId, CancellationToken cancellationToken)
    {
        var (body, failure) = await SendAsync(url, "supported", null, cancellationToken).ConfigureAwait(false);
        var kind = (body?["kinds"] as JsonArray)
            ?.OfType<JsonObject>()
            .FirstOrDefault(kind => GetString(kind, "scheme") == scheme && GetString(kind, "network") == $"eip155:{chainId}");
        if (kind is not null)
        {
            return (kind["extra"] as JsonObject ?? [], null);
        }

        return (null, body?["kinds"] is null ? failure.Error : $"The facilitator does not support {scheme} on chain {chainId}.");
    }

    private static async Task<FacilitatorReply> PostAsync(
        Uri url,
        string path,
        string successMember,
        string reasonMember,
        JsonObject payload,
        JsonObject requirements,
        CancellationToken cancellationToken
    )
    {
        var request = new JsonObject
        {
            ["x402Version"] = Version,
            ["paymentPayload"] = new JsonObject
            {
                ["x402Version"] = Version,
                ["accepted"] = requirements.DeepClone(),
                ["payload"] = payload.DeepClone(),
            },
            ["paymentRequirements"] = requirements.DeepClone(),
        };
        var (body, failure) = await SendAsync(url, path, request, cancellationToken).ConfigureAwait(false);
        if (body?[successMember]?.GetValueKind() is not ({ } outcome and (JsonValueKind.True or JsonValueKind.False)))
        {
            return failure;
        }

        var hash = Hex.TryParse(GetString(body, "transaction"), out var bytes) && bytes.Length == Keccak256.Size ? Hex.Encode(bytes) : null;
        if (outcome == JsonValueKind.True)
        {
            return new FacilitatorReply(null, hash, MayHaveSubmitted: true);
        }

        // Only an error code is shown. Free text could repeat the URL's API key, or carry instructions to a model.
        var reason = GetString(body, reasonMember) is { Length: > 0 and <= MaxReasonLength } code && IsErrorCode(code, url) ? code : "no error code";
        var mayHaveSubmitted = hash is not null || reason is "settlement_pending" or "duplicate_settlement";
        return new FacilitatorReply($"The facilitator rejected the request ({reason}).", hash, mayHaveSubmitted);
    }

    /// <summary>
    /// Sends a request to a facilitator. Returns the response body, or null if it is not a JSON object. Also returns the failure to report if the body is
    /// null or unexpected.
    /// </summary>
    private static async Task<(JsonObject? Body, FacilitatorReply Failure)> SendAsync(Uri url, string path, JsonObject? body, CancellationToken cancellation)
    {
        var target = new UriBuilder(url) { Path = $"{url.AbsolutePath.TrimEnd('/')}/{path}" }.Uri;
        using var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Post, target);
        request.Content = body is null ? null : new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");
        if (url.UserInfo.Length > 0)
        {
            request.Headers.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(url.UserInfo))));
        }

        try
        {
            using var response = await Http.SendAsync(request, cancellation).ConfigureAwait(false);
            var status = (int)response.StatusCode;
            var failure = Failure($"returned HTTP {status} without an x402 response", mayHaveSubmitted: status is < 300 or >= 500);
            return (StrictJson.TryParseObject(await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false)), failure);
        }
        catch (HttpRequestException e)
        {
            var isUnsent = e.HttpRequestError is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError;
            var problem = isUnsent ? "is unreachable" : "returned no valid response";
            return (null, Failure($"{problem} ({e.HttpRequestError})", mayHaveSubmitted: !isUnsent));
        }
        catch (TaskCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return (null, Failure($"did not respond within {Http.Timeout.TotalSeconds} s", mayHaveSubmitted: true));
        }
    }

    private static bool IsErrorCode(string text, Uri url)
    {
        const int MinSecretLength = 12;
        if (!text.All(c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c == '_'))
        {
            return false;
        }

        var secrets = url.OriginalString.Split('/', '?', '&', '=', '@', ':').Where(part => part.Length >= MinSecretLength);
        return !secrets.Any(secret => text.Contains(secret, StringComparison.OrdinalIgnoreCase));
    }

    private static string? GetString(JsonObject json, string name) => json[name] is JsonValue value && value.TryGetValue<string>(out var text) ? text : null;

    private static FacilitatorReply Failure(string detail, bool mayHaveSubmitted) => new($"The facilitator {detail}.", null, mayHaveSubmitted);
}
