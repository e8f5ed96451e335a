using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>A page that was read.</summary>
/// <param name="Url">Where it was in the end, after redirects.</param>
/// <param name="Page">Its text.</param>
internal sealed record FetchedPage(Uri Url, ReadablePage Page);

/// <summary>
/// Built-in <c>fetch-page</c>: GETs a page and gives its readable text, title and links. At most 5 MiB and 5 redirects;
/// private addresses only with <c>{"allowPrivate": true}</c>. Other tools read pages through it, too.
/// </summary>
internal sealed partial class FetchPage : IBuiltinTool, IDisposable
{
    private const int MaxBytes = 5 * 1024 * 1024;
    private const int DefaultCharacters = 20_000;
    private const int MaxCharacters = 200_000;
    private static readonly TimeSpan LongestFetch = TimeSpan.FromSeconds(30);

    private readonly Lazy<HttpClient> _guarded = new(() => Client(new SocketsHttpHandler { ConnectCallback = PublicAddresses.ConnectAsync }));
    private readonly Lazy<HttpClient> _open = new(() => Client(new SocketsHttpHandler()));

    public string Name => "fetch-page";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "url":{"type":"string","format":"uri","maxLength":2048,"pattern":"^https?://"},
            "maxCharacters":{"type":"integer","minimum":100,"maximum":200000,"default":20000}
            },"required":["url"],"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["allowPrivate"];

    public LocalTool Local { get; } =
        new(
            "web-fetch",
            "Reads a web page: gives its text without menus and markup, its title and its links. Give it the url; it reads HTML, plain text and JSON.",
            ["web", "web-fetch", "fetch", "scraping"]
        );

    public Refusal? Accept(JsonElement configuration) =>
        configuration.TryGetProperty("allowPrivate", out var allow) && allow.ValueKind is not (JsonValueKind.True or JsonValueKind.False or JsonValueKind.Null)
            ? new Refusal(ErrorCodes.InvalidParams, "'provider.allowPrivate' must be true or false.")
            : null;

    public async Task<ToolRun> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        if (!Uri.TryCreate(parameters.TextOf("url"), UriKind.Absolute, out var url) || (url.Scheme != Uri.UriSchemeHttp && url.Scheme != Uri.UriSchemeHttps))
        {
            return ToolRun.Failure(ErrorCodes.InvalidParams, "The url starts with http:// or https://.");
        }

        var (page, refusal) = await ReadAsync(url, configuration.FlagOf("allowPrivate"), cancellationToken).ConfigureAwait(false);
        return page is null
            ? ToolRun.Failure(refusal!.Code, refusal.Message)
            : Show(page, parameters.NumberOf("maxCharacters", DefaultCharacters, MaxCharacters));
    }

    /// <summary>A page or another text as a reader sees it, or why it can't be read.</summary>
    /// <param name="url">Where it is.</param>
    /// <param name="allowPrivate">Whether it may be in a private network, or redirect there.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task<(FetchedPage? Page, Refusal? Refusal)> ReadAsync(Uri url, bool allowPrivate, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(LongestFetch);
        try
        {
            using var response = await (allowPrivate ? _open : _guarded)
                .Value.GetAsync(url, HttpCompletionOption.ResponseHeadersRead, timeout.Token)
                .ConfigureAwait(false);
            return await ReadAsync(response, timeout.Token).ConfigureAwait(false);
        }
        catch (HttpRequestException e)
        {
            return Failed(
                ErrorCodes.ToolFailed,
                e.InnerException is AddressRefusedException refused
                    ? $"The page can't be fetched: {refused.Message}; pages of private networks are only fetched when the tool is registered "
                        + "with \"allowPrivate\": true."
                    : $"The page can't be fetched: {e.Message}"
            );
        }
        catch (IOException e)
        {
            return Failed(ErrorCodes.ToolFailed, $"The page can't be fetched: {e.Message}");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return Failed(ErrorCodes.Timeout, $"The page took longer than {LongestFetch.TotalSeconds} seconds.");
        }
    }

    public void Dispose()
    {
        foreach (var client in new[] { _guarded, _open }.Where(c => c.IsValueCreated))
        {
            client.Value.Dispose();
        }
    }

    private static HttpClient Client(SocketsHttpHandler handler)
    {
        handler.MaxAutomaticRedirections = 5;
        handler.UseCookies = false;
        // A proxy would connect in our stead, past the address check.
        handler.UseProxy = false;
        handler.AutomaticDecompression = DecompressionMethods.All;
        handler.ConnectTimeout = TimeSpan.FromSeconds(10);
        handler.MaxResponseHeadersLength = 64;

        // Whose page it is has no part in the caller's trace.
        handler.ActivityHeadersPropagator = null;
        var client = new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
        client.DefaultRequestHeaders.UserAgent.ParseAdd("hyperspace-fetch-page/1");
        client.DefaultRequestHeaders.Accept.ParseAdd("text/html, application/xhtml+xml, text/plain;q=0.9, application/json;q=0.8");
        return client;
    }

    private static async Task<(FetchedPage?, Refusal?)> ReadAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var url = response.RequestMessage!.RequestUri!;
        var type = response.Content.Headers.ContentType?.MediaType ?? "text/plain";
        if ((int)response.StatusCode is >= 300)
        {
            return Failed(ErrorCodes.ToolFailed, $"{url} answered {(int)response.StatusCode} {response.ReasonPhrase}.");
        }

        var html = type is "text/html" or "application/xhtml+xml";
        if (!html && !type.StartsWith("text/", StringComparison.Ordinal) && type is not ("application/json" or "application/xml"))
        {
            return Failed(ErrorCodes.ToolFailed, $"{url} is {type}; only HTML and text can be read.");
        }

        using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        if (await BoundedReader.ReadAsync(body, MaxBytes, cancellationToken).ConfigureAwait(false) is not { } bytes)
        {
            return Failed(ErrorCodes.TooLarge, $"{url} has more than {MaxBytes} bytes.");
        }

        var charset = response.Content.Headers.ContentType?.CharSet ?? (html ? CharsetOf(bytes) : null);
        return BoundedReader.Decode(bytes, charset) is not { } text
                ? Failed(ErrorCodes.ToolFailed, $"{url} is in the charset {charset}, which is unknown here.")
            : html ? (new FetchedPage(url, ReadablePage.FromHtml(text, url)), null)
            : (new FetchedPage(url, new ReadablePage("", text, [])), null);
    }

    private static (FetchedPage?, Refusal?) Failed(string code, string message) => (null, new Refusal(code, message));

    private static ToolRun Show(FetchedPage fetched, int maxCharacters)
    {
        var page = fetched.Page;
        var shown = page.Text.Length <= maxCharacters ? page.Text : page.Text[..(maxCharacters - (char.IsHighSurrogate(page.Text[maxCharacters - 1]) ? 1 : 0))];
        var cut = page.Text.Length - shown.Length;
        var structured = JsonSerializer.Serialize(
            new
            {
                url = fetched.Url.ToString(),
                title = page.Title,
                text = shown,
                cut,
                links = page.Links.Select(l => new { text = l.Text, url = l.Url }),
            }
        );
        var more = cut == 0 ? null : $"The page has {cut} more characters; a larger maxCharacters gives up to {MaxCharacters}.";
        return ToolRun.Success($"{(page.Title.Length > 0 ? $"# {page.Title}\n\n" : "")}{shown}{(more is null ? "" : $"\n\n[{more}]")}", structured) with
        {
            LeftOut = more,
        };
    }

    /// <summary>The charset that a page names, where browsers look for it; null when that can't be it.</summary>
    private static string? CharsetOf(byte[] page)
    {
        // A name that can be read byte by byte is in no UTF-16, whatever it says (HTML standard, "prescan a byte stream").
        var name = Charset().Match(Encoding.Latin1.GetString(page, 0, Math.Min(1024, page.Length))).Groups[1].Value;
        return name.StartsWith("utf-16", StringComparison.OrdinalIgnoreCase) || BoundedReader.EncodingOf(name) is null ? null : name;
    }

    [GeneratedRegex("""<meta\s[^>]*charset\s*=\s*["']?\s*([\w-]+)""", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Charset();
}
