using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>
/// The built-in <c>web-research</c> tool. Searches the web and reads the top pages. Returns the passages that match the query, each with its source. No API key
/// is required.
/// </summary>
/// <param name="pages">The page fetcher. Private addresses are allowed only on the search server that the operator configured.</param>
/// <param name="search">The search endpoint that the operator configured, or null to use <see cref="Wikipedia"/>.</param>
/// <param name="time">The time provider.</param>
/// <param name="contact">The owner's email address or URL, which only the search server receives, or null.</param>
internal sealed class WebResearchTool(FetchPageTool pages, Uri? search, TimeProvider time, string? contact = null) : IBuiltinTool, IDisposable
{
    private const int DefaultPages = 4;
    private const int MaxPages = 8;
    private const int PassagesPerPage = 2;
    private const int MaxQuestionLength = 400;

    // A wiki's search starts with at most this length, and is halved down to the minimum while the wiki rejects it.
    private const int MaxWikiSearchLength = 300;
    private const int MinSearchLength = 32;
    private static readonly Uri Wikipedia = new("https://en.wikipedia.org/w/api.php");

    // Wikimedia asks for API requests in series, and for at most three concurrent requests.
    private readonly SearchServerGate _searches = new(WebSearchApi.IsMediaWiki(search ?? Wikipedia) ? 1 : MaxPages, time);
    private readonly SearchServerGate _reads = new(2, time);
    private readonly string _userAgent = $"hyperspace-web-research/1 ({contact ?? "no contact configured"})";

    private Uri Endpoint => search ?? Wikipedia;

    public string Name => "web-research";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "query":{"type":"string","minLength":1,"maxLength":400,"description":"The question or search terms, as plain text
             of up to 400 characters."},
            "pages":{"type":"integer","minimum":1,"maximum":8,"default":4,"description":"Maximum number of result pages to read,
             from 1 to 8. Default: 4."}
            },"required":["query"],"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => [];

    public LocalTool Local { get; } =
        new(
            "web-research",
            "Finds information on the internet. Searches the web for a question and answers with passages from the best sources. "
                + "Each passage cites its source.",
            ["web-research", "research", "search", "web"]
        );

    public Refusal? Validate(JsonElement configuration) => null;

    public async Task<ToolRunResult> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        var query = parameters.GetStringOrNull("query") ?? "";
        var words = DocumentText.Tokenize(query, MaxQuestionLength);
        if (words.Count == 0)
        {
            return ToolRunResult.Failure(ErrorCodes.InvalidParams, "The query contains no words. Include at least one letter or digit.");
        }

        var maxPages = parameters.GetClampedInt32("pages", DefaultPages, MaxPages);
        using var ownScope = RateLimitScope.Current is null ? new RateLimitScope(ToolLimits.MaxRunDuration, time, cancellationToken) : null;
        var call = RateLimitScope.Current!;
        var searched = await SearchAsync(query, maxPages, call, cancellationToken).ConfigureAwait(false);
        var (hits, failure) = ReadHits(searched, maxPages);
        if (hits is null)
        {
            return failure!;
        }

        var read = await Task.WhenAll(hits.Select(hit => ReadAsync(hit.Url, call, cancellationToken))).ConfigureAwait(false);
        var candidates = hits.Zip(read, (hit, page) => Source.Create(hit, page.Read?.Page?.Page, words));
        var sources = candidates.Where(source => source.Passages.Count > 0).ToList();
        if (sources.Count == 0 && hits.Count > 0)
        {
            return Array.Find(read, page => page.Read is null) is { } limited
                ? CreateLimitFailure(limited)
                : ToolRunResult.Failure(
                    ErrorCodes.ToolFailed,
                    $"The search found {hits.Count} pages, but none could be read. {read[0].Read!.Refusal?.Message}"
                );
        }

        return CreateResult(query, sources, searched.WasLimited || read.Any(page => page.WasLimited));
    }

    public void Dispose()
    {
        _searches.Dispose();
        _reads.Dispose();
    }

    private string ContactHint =>
        contact is null && WebSearchApi.IsMediaWiki(Endpoint)
            ? " Wikipedia allows more requests if this peer's owner names a contact: run 'hyperspace config set search-contact EMAIL', and restart the peer."
            : "";

    private ToolRunResult CreateResult(string query, List<Source> sources, bool wasLimited)
    {
        var text = new StringBuilder();
        foreach (var (index, source) in sources.Index())
        {
            var cited = source.Passages.Select(passage => $"{passage} [{index + 1}]");
            text.Append($"## {source.Hit.Title}\n\n").AppendJoin("\n\n", cited).Append("\n\n");
        }

        text.Append(wasLimited ? $"[The search server's rate limit delayed this answer.{ContactHint}]\n\n" : "");
        text.Append(sources.Count == 0 ? "No results were found. Try fewer or different words." : "Sources:\n");
        text.AppendJoin('\n', sources.Select((source, i) => $"[{i + 1}] {source.Hit.Title}: {source.Hit.Url}"));
        var structured = new
        {
            query,
            score = sources.Count > 0 ? 1 : 0,
            rateLimited = wasLimited,
            sources = sources.Select(source => new
            {
                title = source.Hit.Title,
                url = source.Hit.Url.ToString(),
                passages = source.Passages,
            }),
        };
        return ToolRunResult.Success(text.ToString(), JsonSerializer.Serialize(structured));
    }

    // All requests of a question share one turn, so that a limit does not leave every waiting question half answered.
    private Task<GatedRead> SearchAsync(string question, int maxPages, RateLimitScope call, CancellationToken cancellationToken)
    {
        var maxLength = WebSearchApi.IsMediaWiki(Endpoint) ? MaxWikiSearchLength : MaxQuestionLength;
        var matchesAnyWord = false;
        return _searches.SendAsync(SendAsync, call, cancellationToken);

        async Task<PageRead> SendAsync()
        {
            var terms = matchesAnyWord ? SearchTerms.AnyWord(question, maxLength) : SearchTerms.AllWords(question, maxLength);
            var url = WebSearchApi.BuildRequestUri(Endpoint, terms, maxPages);
            var read = await pages.ReadOnceAsync(url, search is not null, _userAgent, cancellationToken).ConfigureAwait(false);
            switch (read.Page is null ? SearchOutcome.Final : WebSearchApi.Classify(read.Page.Page.Text))
            {
                case SearchOutcome.Limited:
                    return read with { IsLimited = true };
                case SearchOutcome.TooLong when terms.Length > MinSearchLength:
                    maxLength = terms.Length / 2;
                    return await SendAsync().ConfigureAwait(false);

                // Wikipedia requires every word to be on the page, which rarely holds for a question.
                case SearchOutcome.Empty when !matchesAnyWord && DocumentText.Tokenize(question).Count > 1:
                    matchesAnyWord = true;
                    return await SendAsync().ConfigureAwait(false);
                default:
                    return read;
            }
        }
    }

    private async Task<GatedRead> ReadAsync(Uri page, RateLimitScope call, CancellationToken cancellationToken)
    {
        if (Uri.Compare(page, Endpoint, UriComponents.SchemeAndServer, UriFormat.Unescaped, StringComparison.OrdinalIgnoreCase) != 0)
        {
            return new(await pages.ReadAsync(page, allowPrivate: false, cancellationToken).ConfigureAwait(false), WasLimited: false, TimeSpan.Zero);
        }

        return await _reads
            .SendAsync(() => pages.ReadOnceAsync(page, search is not null, _userAgent, cancellationToken), call, cancellationToken)
            .ConfigureAwait(false);
    }

    private ToolRunResult CreateLimitFailure(GatedRead limited) =>
        ToolRunResult.Failure(
            ErrorCodes.BackendLimited,
            "The search server's rate limit lasts longer than the timeout allows. Nothing was paid. "
                + $"Retry in {limited.RetryAfter.TotalSeconds:0} s, or set a longer timeout.{ContactHint}"
        ) with
        {
            IsUnsent = true,
            RetryAfter = limited.RetryAfter,
        };

    private (IReadOnlyList<SearchHit>? Hits, ToolRunResult? Failure) ReadHits(GatedRead searched, int maxPages)
    {
        if (searched.Read is not { } read)
        {
            return (null, CreateLimitFailure(searched));
        }

        if (read.Page is not { } response)
        {
            var remedy = read.HasResponse ? "Retry later" : "Check that this machine is online";
            return (
                null,
                ToolRunResult.Failure(
                    ErrorCodes.ToolFailed,
                    $"The search request failed. {remedy}, or choose another search endpoint with --search-url. "
                        + $"Reason: {read.Refusal!.Message.Replace(Endpoint.Host, "[search endpoint]", StringComparison.OrdinalIgnoreCase)}"
                )
            );
        }

        try
        {
            return ([.. WebSearchApi.ParseResponse(response.Page.Text).Take(maxPages)], null);
        }
        catch (Exception e) when (e is JsonException or InvalidDataException)
        {
            return (null, ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The search endpoint did not return a supported search response: {e.Message}"));
        }
    }

    /// <summary>A search hit with the passages that match the query.</summary>
    private sealed record Source(SearchHit Hit, IReadOnlyList<string> Passages)
    {
        public static Source Create(SearchHit hit, ReadablePage? page, IReadOnlyList<string> words)
        {
            var passages = page is null ? [] : PassageSelector.SelectBest(page.Text, words, PassagesPerPage);
            return new Source(hit, passages.Count == 0 && hit.Snippet.Length > 0 ? [hit.Snippet] : passages);
        }
    }
}
