using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>A web page that was fetched and parsed.</summary>
/// <param name="Url">The final URL, after redirects.</param>
/// <param name="Page">The page's readable content.</param>
internal sealed record FetchedPage(Uri Url, ReadablePage Page);

/// <summary>The result of a fetch.</summary>
/// <param name="Page">The page, or null if the fetch failed.</param>
/// <param name="Refusal">The failure, or null.</param>
internal sealed record PageRead(FetchedPage? Page, Refusal? Refusal)
{
    /// <summary>Whether the server sent a response, of any status.</summary>
    public bool HasResponse { get; init; }

    /// <summary>Whether the server asked to repeat the request later.</summary>
    public bool IsLimited { get; init; }

    /// <summary>The response's <c>Retry-After</c>, or null.</summary>
    public TimeSpan? RetryAfter { get; init; }
}

/// <summary>
/// The built-in <c>fetch-page</c> tool. Fetches a page with GET and returns the page's readable text, title and links. The tool reads at most 5 MiB and follows
/// at most 5 redirects. Private network addresses are allowed only with the setting <c>{"allowPrivate": true}</c>. Other built-in tools also use this type to
/// fetch pages.
/// </summary>
internal sealed partial class FetchPageTool : IBuiltinTool, IDisposable
{
    private const string UserAgent = "hyperspace-fetch-page/1";
    private const int MaxBytes = 5 * 1024 * 1024;
    private const int DefaultCharacters = 20_000;
    private const int MaxCharacters = 200_000;
    private const int MaxRedirects = 5;
    private const int MaxHeaderKilobytes = 64;
    private const int CharsetScanBytes = 1024;
    private static readonly TimeSpan FetchTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan MaxBusyWait = FetchTimeout / 2;

    private readonly Lazy<HttpClient> _publicOnly = new(() => CreateClient(new SocketsHttpHandler { ConnectCallback = PublicAddresses.ConnectAsync }));
    private readonly Lazy<HttpClient> _unrestricted = new(() => CreateClient(new SocketsHttpHandler()));

    public string Name => "fetch-page";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "url":{"type":"string","format":"uri","maxLength":2048,"pattern":"^https?://","description":"Absolute URL of the page."},
            "maxCharacters":{"type":"integer","minimum":100,"maximum":200000,"default":20000,"description":"Maximum number of characters to return."}
            },"required":["url"],"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["allowPrivate"];

    public LocalTool Local { get; } =
        new(
            "web-fetch",
            "Reads a web page and returns its title, links and text. Menus and markup are removed. Supports HTML, plain text and JSON. "
                + "Pass an http or https url. Use maxCharacters to limit the length of the text (default: 20000).",
            ["web", "web-fetch", "fetch", "scraping"]
        );

    public Refusal? Validate(JsonElement configuration) =>
        configuration.TryGetProperty("allowPrivate", out var allow) && allow.ValueKind is not (JsonValueKind.True or JsonValueKind.False or JsonValueKind.Null)
            ? new Refusal(ErrorCodes.InvalidParams, "'provider.allowPrivate' must be true or false.")
            : null;

    public async Task<ToolRunResult> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        if (
            !Uri.TryCreate(parameters.GetStringOrNull("url"), UriKind.Absolute, out var url)
            || (url.Scheme != Uri.UriSchemeHttp && url.Scheme != Uri.UriSchemeHttps)
        )
        {
            return ToolRunResult.Failure(ErrorCodes.InvalidParams, "Invalid url: expected an absolute URL that starts with http:// or https://.");
        }

        var (page, refusal) = await ReadAsync(url, configuration.GetBooleanOrFalse("allowPrivate"), cancellationToken).ConfigureAwait(false);
        return page is null
            ? ToolRunResult.Failure(refusal!.Code, refusal.Message)
            : CreateResult(page, parameters.GetClampedInt32("maxCharacters", DefaultCharacters, MaxCharacters));
    }

    /// <summary>Fetches a web page or text document. Returns its readable content or a refusal.</summary>
    /// <param name="url">The URL to fetch.</param>
    /// <param name="allowPrivate">Whether the URL and its redirects may point to a private network.</param>
    /// <param name="cancellationToken">Cancels the fetch.</param>
    public Task<PageRead> ReadAsync(Uri url, bool allowPrivate, CancellationToken cancellationToken) =>
        // Some sites answer every program with status 429, so a page does not wait for the whole call.
        ReadAsync(url, allowPrivate, UserAgent, MaxBusyWait, cancellationToken);

    /// <summary>Fetches a page with one request, for a caller that identifies itself and waits for rate limits itself.</summary>
    public Task<PageRead> ReadOnceAsync(Uri url, bool allowPrivate, string userAgent, CancellationToken cancellationToken) =>
        ReadAsync(url, allowPrivate, userAgent, TimeSpan.Zero, cancellationToken);

    private async Task<PageRead> ReadAsync(Uri url, bool allowPrivate, string userAgent, TimeSpan maxWait, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(FetchTimeout, RealTime.Clock, cancellationToken);
        using var limits = new RateLimitScope(maxWait, RealTime.Clock, timeout.Token);
        try
        {
            var client = allowPrivate ? _unrestricted.Value : _publicOnly.Value;
            using var request = new HttpRequestMessage(HttpMethod.Get, url) { Headers = { { "User-Agent", userAgent } } };
            using var response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, timeout.Token).ConfigureAwait(false);
            var retryAfter = ProviderFault.ReadRetryAfter(response.Headers, RealTime.Clock);
            return await ReadAsync(response, timeout.Token).ConfigureAwait(false) with
            {
                HasResponse = true,
                IsLimited =
                    limits is { HasFailed: true, Limit.IsBusy: true } || (response.StatusCode == HttpStatusCode.ServiceUnavailable && retryAfter is not null),
                RetryAfter = retryAfter,
            };
        }
        catch (HttpRequestException e)
        {
            return Failed(
                ErrorCodes.ToolFailed,
                e.InnerException is AddressRefusedException refused
                    ? $"Could not fetch the page: {refused.Message}. To fetch from private networks, register the tool with \"allowPrivate\": true."
                    : $"Could not fetch the page: {e.Message}"
            );
        }
        catch (IOException e)
        {
            return Failed(ErrorCodes.ToolFailed, $"Could not fetch the page: {e.Message}");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return Failed(ErrorCodes.Timeout, $"Fetching the page timed out after {FetchTimeout.TotalSeconds} seconds.");
        }
    }

    public void Dispose()
    {
        foreach (var client in new[] { _publicOnly, _unrestricted }.Where(c => c.IsValueCreated))
        {
            client.Value.Dispose();
        }
    }

    private static HttpClient CreateClient(SocketsHttpHandler handler)
    {
        handler.MaxAutomaticRedirections = MaxRedirects;
        handler.UseCookies = false;
        // A proxy would open the connection itself and bypass the address check.
        handler.UseProxy = false;
        handler.AutomaticDecompression = DecompressionMethods.All;
        handler.ConnectTimeout = TimeSpan.FromSeconds(10);
        handler.MaxResponseHeadersLength = MaxHeaderKilobytes;

        // Do not send the caller's trace context to third-party sites.
        handler.ActivityHeadersPropagator = null;
        var client = new HttpClient(new RateLimitHandler(handler)) { Timeout = Timeout.InfiniteTimeSpan };
        client.DefaultRequestHeaders.Accept.ParseAdd("text/html, application/xhtml+xml, text/plain;q=0.9, application/json;q=0.8");
        return client;
    }

    private static async Task<PageRead> ReadAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var url = response.RequestMessage!.RequestUri!;
        var type = response.Content.Headers.ContentType?.MediaType ?? "text/plain";
        if (response.StatusCode >= HttpStatusCode.MultipleChoices)
        {
            return Failed(ErrorCodes.ToolFailed, $"{url} returned {(int)response.StatusCode} {response.ReasonPhrase}.");
        }

        var isHtml = type is "text/html" or "application/xhtml+xml";
        var isText = type.StartsWith("text/", StringComparison.Ordinal) || type is "application/json" or "application/xml";
        if (!isHtml && !isText)
        {
            return Failed(ErrorCodes.ToolFailed, $"{url} has content type {type}. Only HTML and text are supported.");
        }

        using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        if (await BoundedReader.ReadAsync(body, MaxBytes, cancellationToken).ConfigureAwait(false) is not { } bytes)
        {
            return Failed(ErrorCodes.TooLarge, $"The page at {url} exceeds {MaxBytes} bytes.");
        }

        var charset = response.Content.Headers.ContentType?.CharSet ?? (isHtml ? DetectCharset(bytes) : null);
        if (BoundedReader.Decode(bytes, charset) is not { } text)
        {
            return Failed(ErrorCodes.ToolFailed, $"{url} uses the unsupported charset {charset}.");
        }

        var page = isHtml ? ReadablePage.FromHtml(text, url) : new ReadablePage("", text, []);
        return new(new FetchedPage(url, page), null);
    }

    private static PageRead Failed(string code, string message) => new(null, new Refusal(code, message));

    private static ToolRunResult CreateResult(FetchedPage fetched, int maxCharacters)
    {
        var page = fetched.Page;
        var shown = page.Text;
        if (shown.Length > maxCharacters)
        {
            var splitsPair = char.IsHighSurrogate(shown[maxCharacters - 1]);
            shown = shown[..(splitsPair ? maxCharacters - 1 : maxCharacters)];
        }

        var cut = page.Text.Length - shown.Length;
        var structured = JsonSerializer.Serialize(
            new
            {
                url = fetched.Url.ToString(),
                title = page.Title,
                text = shown,
                cut,
                links = page.Links.Select(l => new { text = l.Text, url = l.Url }),
                omittedLinks = page.OmittedLinks,
            }
        );
        var truncationNote =
            cut == 0 ? null : $"Truncated: the page has {cut} more characters. Increase maxCharacters to get more text (maximum: {MaxCharacters}).";
        var heading = page.Title.Length > 0 ? $"# {page.Title}\n\n" : "";
        var footer = truncationNote is null ? "" : $"\n\n[{truncationNote}]";
        return ToolRunResult.Success(heading + shown + footer, structured) with { TruncationNote = truncationNote };
    }

    /// <summary>
    /// Returns the charset that a meta tag declares. Like a browser, this method searches only the first 1024 bytes of the page. Returns null if the charset is
    /// missing or unusable.
    /// </summary>
    private static string? DetectCharset(byte[] page)
    {
        // If the declaration is readable as single bytes, the page cannot be UTF-16 (HTML standard, "prescan a byte stream").
        var name = Charset().Match(Encoding.Latin1.GetString(page, 0, Math.Min(CharsetScanBytes, page.Length))).Groups[1].Value;
        return name.StartsWith("utf-16", StringComparison.OrdinalIgnoreCase) || BoundedReader.FindEncoding(name) is null ? null : name;
    }

    [GeneratedRegex("""<meta\s[^>]*charset\s*=\s*["']?\s*([\w-]+)""", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Charset();
}
