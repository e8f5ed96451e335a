using System.Globalization;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Polly;
using Polly.Retry;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// A client for the HTTP API of x402 version 2 facilitators. Responses have time and size limits, and redirects are not followed. A request that meets a
/// rate limit is repeated unchanged, which cannot repeat a payment. The facilitator's URL and token are secrets and appear in no result.
/// </summary>
/// <param name="chain">A chain that has a facilitator.</param>
/// <param name="time">The clock.</param>
internal sealed class FacilitatorClient(ChainOptions chain, TimeProvider time)
{
    private const int Version = 2;
    private const int MaxResponseBytes = 256 * 1024;
    private const int MaxReasonLength = 100;
    private const int MinSecretLength = 12;
    private const int MaxBusyRetries = 4;
    private static readonly TimeSpan MaxBusyWait = TimeSpan.FromSeconds(15);

    // x402 has no standard code for a minimum.
    private static readonly string[] MinimumCodes = ["below_floor", "below_min", "amount_too_low", "amount_too_small"];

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

    private readonly Uri _url = chain.FacilitatorUrl ?? throw new ArgumentException("The chain has no facilitator.", nameof(chain));

    /// <summary>Asks the facilitator to submit a payment to the chain.</summary>
    /// <param name="payload">The scheme's payload, which is the <c>payload</c> member of an x402 payment.</param>
    /// <param name="requirements">The payment requirements.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    public Task<FacilitatorReply> SettleAsync(JsonObject payload, JsonObject requirements, CancellationToken cancellationToken) =>
        PostAsync("settle", "success", payload, requirements, cancellationToken);

    /// <summary>Asks the facilitator whether it would submit a payment. The parameters are those of <see cref="SettleAsync"/>.</summary>
    public Task<FacilitatorReply> VerifyAsync(JsonObject payload, JsonObject requirements, CancellationToken cancellationToken) =>
        PostAsync("verify", "isValid", payload, requirements, cancellationToken);

    /// <summary>Returns the schemes that the facilitator supports on the chain.</summary>
    public async Task<FacilitatorSupport> GetSupportedAsync(CancellationToken cancellationToken)
    {
        var (body, failure) = await SendAsync("supported", null, cancellationToken).ConfigureAwait(false);
        var kinds = body?["kinds"] as JsonArray;
        var schemes = (kinds ?? [])
            .OfType<JsonObject>()
            .Where(kind => GetString(kind, "network") == $"eip155:{chain.ChainId}")
            .GroupBy(kind => GetString(kind, "scheme") ?? "", ReadTerms)
            .ToDictionary(same => same.Key, same => same.MaxBy(terms => terms.ListsEip3009)!);
        return new(chain.ChainId, schemes, kinds is null ? failure : null);
    }

    private static FacilitatorTerms ReadTerms(JsonObject kind)
    {
        const string Minimum = "minPaymentAmountAtomic";
        var extra = kind["extra"] as JsonObject;
        var hasMinimum = ulong.TryParse(extra?[Minimum]?.ToString(), NumberStyles.None, CultureInfo.InvariantCulture, out var minimum);
        return new(
            hasMinimum ? Math.Min(minimum, Contracts.Money.Amount.MaxMicroUnits) : 0,
            GetString(extra, "assetTransferMethod") is null or "eip3009",
            GetHex(extra, "facilitatorAddress", Secp256k1.AddressSize)
        )
        {
            HasUnknownMinimum = !hasMinimum && extra?.ContainsKey(Minimum) == true,
        };
    }

    private async Task<FacilitatorReply> PostAsync(string path, string successMember, JsonObject payload, JsonObject requirements, CancellationToken stop)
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
        var (body, failure) = await SendAsync(path, request, stop).ConfigureAwait(false);
        var outcome = body?[successMember]?.GetValueKind();
        var hash = GetHex(body, "transaction", Keccak256.Size);
        if (outcome == JsonValueKind.True)
        {
            return new FacilitatorReply(null, hash, MayHaveSubmitted: true);
        }

        var code = ReadErrorCode(body);
        var isBelowMinimum = code is not null && MinimumCodes.Any(code.Contains);
        if (failure.Fault is FacilitatorFault.Busy or FacilitatorFault.Unauthorized && !isBelowMinimum)
        {
            return failure;
        }

        var isPending = code is "settlement_pending" or "duplicate_settlement";
        if (outcome != JsonValueKind.False && !isBelowMinimum && !isPending)
        {
            return failure;
        }

        var fault = isBelowMinimum ? FacilitatorFault.BelowMinimum : FacilitatorFault.Rejected;
        return new FacilitatorReply($"The facilitator rejected the request ({code ?? "no error code"}).", hash, hash is not null || isPending)
        {
            Fault = isPending ? FacilitatorFault.None : fault,
        };
    }

    /// <summary>Sends a request, and repeats it during a short rate limit.</summary>
    private async Task<Response> SendAsync(string path, JsonObject? body, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        var retries = new RetryStrategyOptions<Response>
        {
            MaxRetryAttempts = MaxBusyRetries,
            BackoffType = DelayBackoffType.Exponential,
            Delay = TimeSpan.FromSeconds(0.5),
            ShouldHandle = retry =>
                new(retry.Outcome.Result?.Failure is { Fault: FacilitatorFault.Busy } busy && time.GetElapsedTime(started) + busy.RetryAfter <= MaxBusyWait),
            DelayGenerator = retry => new(retry.Outcome.Result!.Failure.RetryAfter is { Ticks: > 0 } wait ? wait : (TimeSpan?)null),
        };
        var pipeline = new ResiliencePipelineBuilder<Response> { TimeProvider = time }
            .AddRetry(retries)
            .Build();
        return await pipeline.ExecuteAsync(stop => new ValueTask<Response>(SendOnceAsync(path, body, stop)), cancellationToken).ConfigureAwait(false);
    }

    private async Task<Response> SendOnceAsync(string path, JsonObject? body, CancellationToken cancellation)
    {
        var target = new UriBuilder(_url) { Path = $"{_url.AbsolutePath.TrimEnd('/')}/{path}" }.Uri;
        using var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Post, target);
        request.Content = body is null ? null : new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");
        request.Headers.Authorization = GetAuthorization();
        try
        {
            using var response = await Http.SendAsync(request, cancellation).ConfigureAwait(false);
            var json = StrictJson.TryParseObject(await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false));
            return new(json, DescribeStatus(response, json));
        }
        catch (HttpRequestException e)
        {
            var isUnsent = e.HttpRequestError is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError;
            var problem = isUnsent ? "is unreachable" : "returned no valid response";
            return new(null, Failure(FacilitatorFault.Unavailable, $"{problem} ({e.HttpRequestError})", mayHaveSubmitted: !isUnsent));
        }
        catch (TaskCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return new(null, Failure(FacilitatorFault.Unavailable, $"did not respond within {Http.Timeout.TotalSeconds} s", mayHaveSubmitted: true));
        }
    }

    private AuthenticationHeaderValue? GetAuthorization()
    {
        if (chain.FacilitatorToken is { } token)
        {
            return new("Bearer", token);
        }

        return _url.UserInfo.Length > 0 ? new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(_url.UserInfo)))) : null;
    }

    private FacilitatorReply DescribeStatus(HttpResponseMessage response, JsonObject? body)
    {
        var status = (int)response.StatusCode;
        var detail = ReadErrorCode(body) is { } code ? $"HTTP {status}, {code}" : $"HTTP {status}";
        var unexpected = $"returned {detail} without an x402 response";

        // With an x402 body, status 403 is about the payment and not about this peer's account.
        if (status == 401 || (status == 403 && (body?["success"] ?? body?["isValid"]) is null))
        {
            var problem = GetAuthorization() is null ? "requires credentials" : "rejected the credentials";
            return Failure(FacilitatorFault.Unauthorized, $"{problem} ({detail})");
        }

        return status switch
        {
            429 => Failure(FacilitatorFault.Busy, $"is limiting this peer's requests ({detail})") with
            {
                RetryAfter = ProviderFault.ReadRetryAfter(response.Headers, time) ?? TimeSpan.Zero,
            },
            404 or 405 => Failure(FacilitatorFault.NoEndpoint, unexpected),
            >= 400 and < 500 => Failure(FacilitatorFault.Rejected, unexpected),
            _ => Failure(FacilitatorFault.Unavailable, unexpected, mayHaveSubmitted: status is < 300 or >= 500),
        };
    }

    // Only an error code is shown. Free text could repeat a secret, or carry instructions to a model.
    private string? ReadErrorCode(JsonObject? body)
    {
        var listed = body?["errors"] is JsonArray and [JsonObject first, ..] ? GetString(first, "reason") : null;
        var text = GetString(body, "errorReason") ?? GetString(body, "invalidReason") ?? GetString(body, "errorType") ?? listed ?? GetString(body, "error");
        var isCode = text is { Length: > 0 and <= MaxReasonLength } && text.All(c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c is '_' or ':');
        return isCode && !RevealsSecret(text!) ? text : null;
    }

    private bool RevealsSecret(string text)
    {
        var secrets = $"{_url.OriginalString}/{chain.FacilitatorToken}";
        var parts = secrets.Split('/', '?', '&', '=', '@', ':', '.', '-').Where(part => part.Length >= MinSecretLength).Append(chain.FacilitatorToken);
        return parts.Any(part => part is not null && text.Contains(part, StringComparison.OrdinalIgnoreCase))
            || text.Split(':').Any(part => part.Length >= MinSecretLength && secrets.Contains(part, StringComparison.OrdinalIgnoreCase));
    }

    private static string? GetString(JsonObject? json, string name) => json?[name] is JsonValue value && value.TryGetValue<string>(out var text) ? text : null;

    private static string? GetHex(JsonObject? json, string name, int size) =>
        Hex.TryParse(GetString(json, name), out var bytes) && bytes.Length == size ? Hex.Encode(bytes) : null;

    private static FacilitatorReply Failure(FacilitatorFault fault, string detail, bool mayHaveSubmitted = false) =>
        new($"The facilitator {detail}.", null, mayHaveSubmitted) { Fault = fault };

    /// <summary>A response's body, or null if it is not a JSON object, and the failure to report if the body is null or unexpected.</summary>
    private sealed record Response(JsonObject? Body, FacilitatorReply Failure);
}
