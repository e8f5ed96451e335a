using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Unicode;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>An HTTP response whose body has been read into memory.</summary>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Headers">The headers, keyed by lowercase name. Repeated headers are joined with commas.</param>
/// <param name="WwwAuthenticate">The values of the <c>WWW-Authenticate</c> headers, one per header line.</param>
/// <param name="Body">The body, truncated to <see cref="FetchLimits.MaxResponseBytes"/>.</param>
/// <param name="IsTruncated">Whether the body was truncated.</param>
internal sealed record BufferedHttpResponse(
    int Status,
    IReadOnlyDictionary<string, string> Headers,
    IReadOnlyList<string> WwwAuthenticate,
    byte[] Body,
    bool IsTruncated
)
{
    /// <summary>Whether the status code is 2xx.</summary>
    public bool IsSuccess => Status is >= 200 and < 300;

    /// <summary>Decodes the body using the charset in the Content-Type header, or UTF-8 by default. Returns null if the body is not valid text.</summary>
    public string? DecodeText()
    {
        if (
            MediaTypeHeaderValue.TryParse(Headers.GetValueOrDefault("content-type"), out var type)
            && type.CharSet is { } charset
            && BoundedReader.FindEncoding(charset) is not (null or UTF8Encoding)
        )
        {
            return BoundedReader.Decode(Body, charset);
        }

        // Truncation can split a multibyte character.
        for (var end = Body.Length; end >= Math.Max(0, Body.Length - (IsTruncated ? 3 : 0)); end--)
        {
            if (Utf8.IsValid(Body.AsSpan(0, end)))
            {
                return Encoding.UTF8.GetString(Body, 0, end);
            }
        }

        return null;
    }
}

/// <summary>An HTTP request, as specified by the caller.</summary>
/// <param name="Url">The request URL.</param>
/// <param name="Method">The HTTP method, such as <c>GET</c>.</param>
/// <param name="Headers">The caller's headers.</param>
/// <param name="Body">The request body, or null if there is none.</param>
internal sealed record HttpCall(Uri Url, string Method, IReadOnlyDictionary<string, string> Headers, byte[]? Body);

/// <summary>
/// Sends HTTP requests that may require payment. The client connects only to public addresses, or to loopback if the URL names it explicitly. Redirects and
/// cookies are disabled, and large bodies are truncated.
/// </summary>
internal sealed class FetchClient : IDisposable
{
    private const int MaxHeaderKilobytes = 64;
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);
    private readonly HttpClient _unpaid = CreateClient(PublicAddresses.ConnectOrLoopbackAsync, TimeSpan.FromMinutes(2));

    /// <summary>Sends a request without a payment.</summary>
    /// <exception cref="HttpRequestException">No complete response was received.</exception>
    /// <exception cref="IOException">No complete response was received.</exception>
    public Task<BufferedHttpResponse> SendAsync(HttpCall call, CancellationToken cancellationToken)
    {
        var request = CreateRequest(call);
        request.Headers.TryAddWithoutValidation("Accept-Payment", MppOffers.AcceptPaymentValue);
        return SendAsync(_unpaid, request, cancellationToken);
    }

    /// <summary>
    /// Sends a request with a payment exactly once, on a dedicated connection that is never reopened. A shared connection is not used, because the HTTP client
    /// could then retry the request automatically. The response to that retry would be mistaken for the response to the original request.
    /// </summary>
    /// <exception cref="HttpRequestException">No complete response was received. The payment may have been made.</exception>
    /// <exception cref="IOException">No complete response was received. The payment may have been made.</exception>
    public static async Task<BufferedHttpResponse> PayAsync(
        HttpCall call,
        string idempotencyKey,
        (string Header, string Value) credential,
        CancellationToken cancellationToken
    )
    {
        var connections = 0;
        using var client = CreateClient(
            (context, token) =>
                Interlocked.Increment(ref connections) == 1
                    ? PublicAddresses.ConnectOrLoopbackAsync(context, token)
                    : throw new IOException("The connection was lost."),
            TimeSpan.Zero
        );
        var request = CreateRequest(call);
        request.Headers.TryAddWithoutValidation("Idempotency-Key", idempotencyKey);
        request.Headers.TryAddWithoutValidation(credential.Header, credential.Value);
        return await SendAsync(client, request, cancellationToken).ConfigureAwait(false);
    }

    public void Dispose() => _unpaid.Dispose();

    private static HttpClient CreateClient(Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> connect, TimeSpan lifetime) =>
        new(
            new SocketsHttpHandler
            {
                AllowAutoRedirect = false,
                UseCookies = false,
                UseProxy = false,
                AutomaticDecompression = DecompressionMethods.All,
                ConnectTimeout = ConnectTimeout,
                PooledConnectionLifetime = lifetime,
                MaxResponseHeadersLength = MaxHeaderKilobytes,
                ConnectCallback = connect,

                // Do not propagate the caller's trace context to third-party servers.
                ActivityHeadersPropagator = null,
            }
        )
        {
            Timeout = Timeout.InfiniteTimeSpan,
        };

    private static HttpRequestMessage CreateRequest(HttpCall call)
    {
        var request = new HttpRequestMessage(new HttpMethod(call.Method), call.Url)
        {
            Version = HttpVersion.Version11,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        if (call.Body is not null)
        {
            request.Content = new ByteArrayContent(call.Body);
            request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/json");
        }

        foreach (var (name, value) in call.Headers)
        {
            if (!request.Headers.TryAddWithoutValidation(name, value) && request.Content is { } content)
            {
                content.Headers.Remove(name);
                content.Headers.TryAddWithoutValidation(name, value);
            }
        }

        return request;
    }

    private static async Task<BufferedHttpResponse> SendAsync(HttpClient client, HttpRequestMessage request, CancellationToken cancellationToken)
    {
        using (request)
        {
            using var response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
            var stream = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
            await using (stream.ConfigureAwait(false))
            {
                var (body, isTruncated) = await BoundedReader.ReadUpToAsync(stream, FetchLimits.MaxResponseBytes, cancellationToken).ConfigureAwait(false);
                var headers = response
                    .Headers.Concat(response.Content.Headers)
                    .ToDictionary(h => h.Key.ToLowerInvariant(), h => string.Join(", ", h.Value), StringComparer.Ordinal);
                var challenges = response.Headers.NonValidated.TryGetValues("WWW-Authenticate", out var lines) ? lines.ToList() : [];
                return new BufferedHttpResponse((int)response.StatusCode, headers, challenges, body, isTruncated);
            }
        }
    }
}
