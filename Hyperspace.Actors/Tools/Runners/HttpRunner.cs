using System.Net;
using System.Net.Http.Headers;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>
/// The runner for provider type "http". The configuration is <c>{"url": …, "headers"?: {…}}</c>. Posts the parameters to the URL and returns the response body
/// as text, or as a content block if the body is binary. Private addresses are allowed, because this peer's owner chose the URL. Redirects are not followed.
/// </summary>
/// <param name="signer">Adds signed call details to each request, or null to send unsigned requests.</param>
/// <param name="connect">Opens a connection, or null to use a socket.</param>
internal sealed class HttpRunner(ToolRequestSigner? signer = null, HttpRunner.Connector? connect = null) : IToolRunner, IDisposable
{
    // An entry is collected together with its tool.
    private static readonly ConditionalWeakTable<string, Endpoint> Endpoints = [];

    private readonly RateLimitQueue _rateLimits = new();
    private readonly HttpClient _client = new(
        new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            AutomaticDecompression = DecompressionMethods.All,
            ConnectCallback = connect is null ? null : connect.Invoke,
            ConnectTimeout = TimeSpan.FromSeconds(10),
            PooledConnectionLifetime = TimeSpan.FromMinutes(5),
        }
    )
    {
        Timeout = Timeout.InfiniteTimeSpan,
    };

    public const string TypeName = "http";

    /// <summary>An optional service that replaces sockets, so that tests can reach tools in memory.</summary>
    public delegate ValueTask<Stream> Connector(SocketsHttpConnectionContext context, CancellationToken cancellationToken);

    public string Type => TypeName;

    /// <summary>Returns the host and port of a tool's URL.</summary>
    public static string GetOrigin(string configuration) => GetEndpoint(configuration).Url.Authority;

    /// <summary>
    /// Returns whether a tool's URL points to the local machine, as <c>localhost</c> does. Such a URL reaches a different server on each machine.
    /// </summary>
    public static bool HasMachineLocalUrl(string configuration)
    {
        var url = GetEndpoint(configuration).Url;
        return url.IsLoopback
            || url.Host.EndsWith(".localhost", StringComparison.OrdinalIgnoreCase)
            || url.Host.EndsWith(".internal", StringComparison.OrdinalIgnoreCase) && url.Host.StartsWith("host.", StringComparison.OrdinalIgnoreCase)
            || url.Host is "0.0.0.0" or "[::]";
    }

    public Refusal? Validate(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return document.RootElement.ValidatePropertyNames(["type", "url", "headers"])
            ?? (
                GetUrl(document.RootElement) is null
                    ? new Refusal(ErrorCodes.InvalidParams, "A provider of type \"http\" requires a \"url\" that starts with http:// or https://.")
                    : null
            )
            ?? (
                HasValidHeaders(document.RootElement)
                    ? null
                    : new Refusal(
                        ErrorCodes.InvalidParams,
                        "'provider.headers' must be an object that maps HTTP header names to strings, such as {\"Authorization\": \"Bearer …\"}."
                    )
            );
    }

    public async Task<ToolRunResult> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        CancellationToken cancellationToken
    )
    {
        try
        {
            using var response = await SendAsync(definition, configuration, parameters, call, cancellationToken).ConfigureAwait(false);
            using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
            if (await BoundedReader.ReadAsync(body, ToolLimits.MaxResultBytes, cancellationToken).ConfigureAwait(false) is not { } bytes)
            {
                return ToolRunResult.Failure(ErrorCodes.TooLarge, $"The endpoint's response exceeds {ToolLimits.MaxResultBytes} bytes.");
            }

            var run = ToResult(bytes, response.Content.Headers.ContentType).Mask(GetEndpoint(configuration).Mask);
            if (response.IsSuccessStatusCode)
            {
                return run;
            }

            return ToolRunResult.Failure(
                ErrorCodes.ToolFailed,
                $"The endpoint returned {(int)response.StatusCode} {response.ReasonPhrase}.",
                run.Content,
                run.Structured,
                run.Blocks
            ) with
            {
                Backend = FailureReasons.Classify(response.StatusCode),
                IsRejected = (int)response.StatusCode is 400 or 404 or 409 or 422,
            };
        }
        catch (Exception e) when (FailureReasons.IsHttpFailure(e) || e is OperationCanceledException { InnerException: TimeoutException })
        {
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The endpoint is unreachable: {FailureReasons.Describe(e)}") with
            {
                Backend = BackendStatus.Down,
                IsUnsent = FailureReasons.IsUnsent(e),
            };
        }
    }

    /// <summary>
    /// Streams the endpoint's response as tokens. For <c>text/event-stream</c>, each event before <c>[DONE]</c> is a token. For other content types, each line
    /// is a token. The stream ends with an error if a token or the body exceeds its size limit.
    /// </summary>
    public async IAsyncEnumerable<ToolToken> StreamAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        using var response = await NullIfUnreachableAsync(SendAsync(definition, configuration, parameters, call, cancellationToken, "text/event-stream"))
            .ConfigureAwait(false);
        if (response is not { IsSuccessStatusCode: true })
        {
            yield return new ToolToken(
                "",
                ErrorText.Format(
                    ErrorCodes.ToolFailed,
                    "The endpoint " + $"{(response is null ? "is unreachable." : $"returned {(int)response.StatusCode} {response.ReasonPhrase}.")}"
                )
            )
            {
                Backend = response is null ? BackendStatus.Down : FailureReasons.Classify(response.StatusCode),
            };
            yield break;
        }

        var type = response.Content.Headers.ContentType;
        var encoding = type?.CharSet is { } charset ? BoundedReader.FindEncoding(charset) : Encoding.UTF8;
        if (encoding is null || IsBinary(type, "x"u8))
        {
            var reason = encoding is null
                ? UnknownCharset(type!)
                : $"The endpoint returned {type!.MediaType}, which cannot be streamed as text. "
                    + $"To turn off streaming, register the tool without perTokens.";
            yield return new ToolToken("", ErrorText.Format(ErrorCodes.ToolFailed, reason));
            yield break;
        }

        var responseStream = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        var body = encoding is UTF8Encoding ? responseStream : Encoding.CreateTranscodingStream(responseStream, encoding, Encoding.UTF8);
        await using (body.ConfigureAwait(false))
        {
            var tokens = new TokenReader(body, type?.MediaType == "text/event-stream");
            while (await tokens.ReadAsync(cancellationToken).ConfigureAwait(false) is { } token)
            {
                yield return token with
                {
                    Text = GetEndpoint(configuration).Mask.Apply(token.Text),
                };
            }
        }
    }

    public Task<BackendStatus> ProbeAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) =>
        ProbeAsync(_client, GetEndpoint(configuration).Url, cancellationToken);

    /// <summary>Returns the state of a server. The request has no credentials, so that a server that ignores the method runs nothing.</summary>
    public static async Task<BackendStatus> ProbeAsync(HttpClient client, Uri url, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(HttpMethod.Head, url);
        using var response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
        return FailureReasons.Classify(response.StatusCode);
    }

    public void Dispose() => _client.Dispose();

    private static async Task<HttpResponseMessage?> NullIfUnreachableAsync(Task<HttpResponseMessage> sending)
    {
        try
        {
            return await sending.ConfigureAwait(false);
        }
        catch (Exception e) when (FailureReasons.IsHttpFailure(e))
        {
            return null;
        }
    }

    private Task<HttpResponseMessage> SendAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        CancellationToken cancellationToken,
        string? accept = null
    )
    {
        return _rateLimits.SendAsync(GetEndpoint(configuration).Url, SendOnceAsync, cancellationToken);

        // Each try is signed again, because a server rejects old signatures.
        async Task<HttpResponseMessage> SendOnceAsync()
        {
            using var request = CreateRequest(definition, configuration, parameters, call);
            request.Headers.Accept.ParseAdd(accept);
            return await _client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
        }
    }

    private HttpRequestMessage CreateRequest(ToolDefinition definition, string configuration, string parameters, PricedCall? call)
    {
        var endpoint = GetEndpoint(configuration);
        var body = Encoding.UTF8.GetBytes(parameters);
        var request = new HttpRequestMessage(HttpMethod.Post, endpoint.Url) { Content = new ByteArrayContent(body) };
        request.Content.Headers.TryAddWithoutValidation("Content-Type", "application/json; charset=utf-8");
        endpoint.Headers.ForEach(header => TryAdd(request, header));
        if (call is not null)
        {
            signer?.Sign(request, body, definition.Name, call);
        }

        return request;
    }

    private static Endpoint GetEndpoint(string configuration) => Endpoints.GetValue(configuration, static text =>
        {
            using var document = StrictJson.Parse(text);
            var headers = GetHeaders(document.RootElement)?.Clone().EnumerateObject().Where(h => h.Value.ValueKind == JsonValueKind.String).ToList() ?? [];
            return new(GetUrl(document.RootElement)!, headers, new(headers.Select(h => KeyValuePair.Create(h.Name, h.Value.ToString()))));
        });

    private static JsonElement? GetHeaders(JsonElement configuration) =>
        configuration.TryGetProperty("headers", out var headers) && headers.ValueKind != JsonValueKind.Null ? headers : null;

    private static bool HasValidHeaders(JsonElement configuration)
    {
        using var request = new HttpRequestMessage { Content = new StringContent("") };
        return GetHeaders(configuration) is not { } headers
            || (
                headers.ValueKind == JsonValueKind.Object && headers.EnumerateObject().All(h => h.Value.ValueKind == JsonValueKind.String && TryAdd(request, h))
            );
    }

    // HttpClient stores content headers separately. Content-Type is the only one that is already set.
    private static bool TryAdd(HttpRequestMessage request, JsonProperty header)
    {
        if (header.Name.Equals("Content-Type", StringComparison.OrdinalIgnoreCase))
        {
            request.Content!.Headers.ContentType = null;
        }

        return request.Headers.TryAddWithoutValidation(header.Name, header.Value.GetString())
            || request.Content!.Headers.TryAddWithoutValidation(header.Name, header.Value.GetString());
    }

    private static Uri? GetUrl(JsonElement configuration) =>
        Uri.TryCreate(configuration.GetStringOrNull("url"), UriKind.Absolute, out var url)
        && (url.Scheme == Uri.UriSchemeHttp || url.Scheme == Uri.UriSchemeHttps)
            ? url
            : null;

    private static ToolRunResult ToResult(byte[] body, MediaTypeHeaderValue? type)
    {
        if (type?.MediaType == "application/vnd.hyperspace.blocks+json")
        {
            return ReadBlocks(body);
        }

        if (IsBinary(type, body))
        {
            var block = FileBlocks.ToBlock(body, type?.MediaType);
            return ToolRunResult.Success($"[{ContentBlocks.Describe(block)}]", blocks: [block]);
        }

        return BoundedReader.Decode(body, type?.CharSet) is { } text
            ? ToolRunResult.Success(text, UntrustedJson.Sanitize(text))
            : ToolRunResult.Failure(ErrorCodes.ToolFailed, UnknownCharset(type!));
    }

    /// <summary>Parses a response that is an array of MCP content blocks, which is how an endpoint returns named files and links.</summary>
    private static ToolRunResult ReadBlocks(byte[] body)
    {
        using var json = StrictJson.Parse(UntrustedJson.Sanitize(Encoding.UTF8.GetString(body)) ?? "null");
        var parsed = json.RootElement.ValueKind == JsonValueKind.Array ? json.RootElement.EnumerateArray().Select(ContentBlocks.Read).ToList() : [null];
        return parsed.Contains(null)
            ? ToolRunResult.Failure(ErrorCodes.ToolFailed, "The endpoint's response is not an array of MCP content blocks.")
            : ToolRunResult.Success(ContentBlocks.ToText(parsed.OfType<ContentBlock>()), blocks: [.. parsed.OfType<ContentBlock>()]);
    }

    /// <summary>
    /// Returns whether a response body is binary. Images, audio and video are binary, and text types are not. For other types, the bytes are inspected.
    /// </summary>
    private static bool IsBinary(MediaTypeHeaderValue? type, ReadOnlySpan<byte> body) =>
        type?.MediaType?.ToLowerInvariant().Split('/')[0] switch
        {
            "image" or "audio" or "video" => !body.IsEmpty,
            "text" => false,
            _ => type?.CharSet is null && (body.Contains((byte)0) || !Utf8.IsValid(body)),
        };

    private static string UnknownCharset(MediaTypeHeaderValue type) =>
        $"The endpoint's response uses the unsupported charset {type.CharSet}. Configure the endpoint to return UTF-8.";

    private sealed record Endpoint(Uri Url, List<JsonProperty> Headers, CredentialMask Mask);
}
