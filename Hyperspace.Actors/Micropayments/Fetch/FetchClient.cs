using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>An HTTP response whose body has been read.</summary>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Headers">The headers, keyed by lowercase name. Repeated headers are joined with commas.</param>
/// <param name="WwwAuthenticate">The values of the <c>WWW-Authenticate</c> headers, one per header line.</param>
/// <param name="Text">The body if it is text of up to <see cref="FetchLimits.MaxResponseBytes"/>, and otherwise empty.</param>
internal sealed record BufferedHttpResponse(int Status, IReadOnlyDictionary<string, string> Headers, IReadOnlyList<string> WwwAuthenticate, string Text)
{
    /// <summary>The body unless <see cref="Text"/> is its exact contents in UTF-8, or null.</summary>
    public FileRef? File { get; init; }

    /// <summary>The reason that the body could not be stored, or null.</summary>
    public Refusal? Loss { get; init; }

    /// <summary>Whether the request was sent again after status 429.</summary>
    public bool WasResent { get; init; }

    /// <summary>Whether the status code is 2xx.</summary>
    public bool IsSuccess => Status is >= 200 and < 300;
}

/// <summary>An HTTP request, as specified by the caller.</summary>
/// <param name="Url">The request URL.</param>
/// <param name="Method">The HTTP method, such as <c>GET</c>.</param>
/// <param name="Headers">The caller's headers.</param>
/// <param name="Body">The request body if it is text, or null.</param>
/// <param name="File">The request body if it is a file, or null.</param>
internal sealed record HttpCall(Uri Url, string Method, IReadOnlyDictionary<string, string> Headers, byte[]? Body, FileRef? File)
{
    /// <summary>The SHA-256 hash of the body.</summary>
    public byte[] Digest => File is null ? SHA256.HashData(Body ?? []) : Convert.FromHexString(File.Hash);

    /// <summary>The body for the log of what was sent, in which a file is its reference.</summary>
    public byte[]? LoggedBody => File is null ? Body : Encoding.UTF8.GetBytes(MessagePart.FromFile(File).Content);
}

/// <summary>
/// Sends HTTP requests that may require payment. The client connects only to public addresses, or to loopback if the URL names it explicitly. Redirects and
/// cookies are disabled.
/// </summary>
internal sealed class FetchClient(FileStore files) : IDisposable
{
    private const int MaxHeaderKilobytes = 64;
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);
    private readonly RateLimitQueue _unpaidLimits = new();

    // A payment expires, so it does not wait behind requests that have yet to learn their price.
    private readonly RateLimitQueue _paidLimits = new();
    private readonly HttpClient _unpaid = CreateClient(PublicAddresses.ConnectOrLoopbackAsync, TimeSpan.FromMinutes(2));

    /// <summary>Sends a request without a payment.</summary>
    /// <exception cref="HttpRequestException">No complete response was received.</exception>
    /// <exception cref="IOException">No complete response was received.</exception>
    public async Task<BufferedHttpResponse> SendAsync(HttpCall call, CancellationToken cancellationToken)
    {
        using var response = await _unpaidLimits.SendAsync(call.Url, SendOnceAsync, cancellationToken).ConfigureAwait(false);
        return await ReadAsync(response, cancellationToken).ConfigureAwait(false);

        Task<HttpResponseMessage> SendOnceAsync() => SendAsync(_unpaid, call, [("Accept-Payment", MppOffers.AcceptPaymentValue)], cancellationToken);
    }

    /// <summary>
    /// Sends a request with a payment, on a dedicated connection that is never reopened. A shared connection is not used, because the HTTP client could then
    /// retry the request automatically. The response to that retry would be mistaken for the response to the original request. Only status 429 without a
    /// receipt repeats the request, with the same payment.
    /// </summary>
    /// <exception cref="HttpRequestException">No complete response was received. The payment may have been made.</exception>
    /// <exception cref="IOException">No complete response was received. The payment may have been made.</exception>
    public async Task<BufferedHttpResponse> PayAsync(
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
        var tries = 0;
        using var response = await _paidLimits.SendAsync(call.Url, SendOnceAsync, cancellationToken, HasReceipt).ConfigureAwait(false);
        return await ReadAsync(response, cancellationToken).ConfigureAwait(false) with { WasResent = tries > 1 };

        Task<HttpResponseMessage> SendOnceAsync()
        {
            tries++;
            connections = 0;
            return SendAsync(client, call, [("Idempotency-Key", idempotencyKey), credential], cancellationToken);
        }

        static bool HasReceipt(HttpResponseMessage busy) => busy.Headers.Contains("Payment-Receipt") || busy.Headers.Contains("Payment-Response");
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

    /// <summary>Decodes a body with the charset of its type, or as UTF-8. Returns null if the body is not text.</summary>
    private static string? Decode(byte[] body, MediaTypeHeaderValue? type) =>
        type switch
        {
            _ when body.Length == 0 => "",
            { MediaType: { } name } when name.Split('/') is ["image" or "audio" or "video", _] or [_, "pdf" or "octet-stream"] => null,
            { CharSet: { } charset } when BoundedReader.FindEncoding(charset) is not (null or UTF8Encoding) => BoundedReader.Decode(body, charset),
            _ => Utf8.IsValid(body) ? Encoding.UTF8.GetString(body) : null,
        };

    private async Task<HttpRequestMessage> CreateRequestAsync(HttpCall call)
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
        else if (call.File is { } file)
        {
            var opened = await files.OpenAsync(file).ConfigureAwait(false);
            request.Content = new StreamContent(opened.Value ?? throw new IOException(opened.Refusal!.Message), FileStore.BufferBytes);
            request.Content.Headers.ContentType = MediaTypeHeaderValue.TryParse(file.MimeType, out var type) ? type : new("application/octet-stream");

            // A seller states its price without reading the body, and may then close the connection.
            request.Headers.ExpectContinue = file.Size > FileStore.BufferBytes;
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

    private async Task<HttpResponseMessage> SendAsync(HttpClient client, HttpCall call, (string, string)[] headers, CancellationToken cancellationToken)
    {
        using var request = await CreateRequestAsync(call).ConfigureAwait(false);
        foreach (var (name, value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        return await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
    }

    private async Task<BufferedHttpResponse> ReadAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var headers = response
            .Headers.Concat(response.Content.Headers)
            .ToDictionary(h => h.Key.ToLowerInvariant(), h => string.Join(", ", h.Value), StringComparer.Ordinal);
        var challenges = response.Headers.NonValidated.TryGetValues("WWW-Authenticate", out var lines) ? lines.ToList() : [];
        var result = new BufferedHttpResponse((int)response.StatusCode, headers, challenges, "");

        using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        using var head = new PooledBuffer();
        var hasEnded = false;
        while (!hasEnded && head.Written.Length <= FetchLimits.MaxResponseBytes)
        {
            var read = await body.ReadAsync(head.GetMemory(), cancellationToken).ConfigureAwait(false);
            head.Advance(read);
            hasEnded = read == 0;
        }

        var described = response.Content.Headers;
        var text = hasEnded ? Decode(head.Written.ToArray(), described.ContentType) : null;
        result = result with { Text = text ?? "" };
        if (text is not null && head.Written.Span.SequenceEqual(Encoding.UTF8.GetBytes(text)))
        {
            return result;
        }

        var stored = await StoreAsync(head.Written, body, described.ContentLength ?? 0, cancellationToken).ConfigureAwait(false);
        var name = described.ContentDisposition?.FileNameStar ?? described.ContentDisposition?.FileName?.Trim('"');
        var type = described.ContentType is { CharSet: { } charset } stated ? $"{stated.MediaType}; charset={charset}" : described.ContentType?.MediaType;
        return result with { File = stored.Value is { } file ? file with { MimeType = type, Name = name } : null, Loss = stored.Refusal };
    }

    private async Task<Reply<FileRef>> StoreAsync(ReadOnlyMemory<byte> head, Stream rest, long expectedBytes, CancellationToken cancellationToken)
    {
        var begun = files.BeginWrite(FileSource.StrangersResult, expectedBytes);
        using var writer = begun.Value;
        var refusal = begun.Refusal ?? writer!.Write(head.Span) ?? await writer.CopyAsync(rest, cancellationToken).ConfigureAwait(false);
        return refusal ?? await writer!.CommitAsync(FileHolder.OtherUse).ConfigureAwait(false);
    }
}
