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
    private const int MaxConcurrentReads = 3;
    private static readonly Uri Wikipedia = new("https://en.wikipedia.org/w/api.php");

    // Wikimedia asks for API requests in series, and for at most three concurrent requests.
    private readonly SearchServerGate _gate = new(WebSearchApi.IsMediaWiki(search ?? Wikipedia) ? 1 : MaxPages, time);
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
        var searchAsync = CreateSearch(query, maxPages, cancellationToken);
        IReadOnlyList<SearchHit>? hits = null;
        ToolRunResult? failure = null;
        var reads = new PageRead?[maxPages];
        var turn = await _gate.RunAsync(ResumeAsync, call, cancellationToken).ConfigureAwait(false);
        if (hits is null)
        {
            return failure ?? CreateLimitFailure(turn);
        }

        var results = await Task.WhenAll(hits.Select(ReadOtherSiteAsync)).ConfigureAwait(false);
        var candidates = hits.Zip(results, (hit, read) => Source.Create(hit, read?.Page?.Page, words));
        var sources = candidates.Where(source => source.Passages.Count > 0).ToList();
        var skipped = results.Count(read => read is null);
        if (sources.Count > 0 || hits.Count == 0)
        {
            return CreateResult(query, sources, turn, skipped);
        }

        return skipped > 0 ? CreateLimitFailure(turn) : CreateNoPassageFailure(results);

        // All requests of a question to the search server share one turn, so that a limit does not leave every waiting question half answered.
        async Task<bool> ResumeAsync()
        {
            if (hits is null && await searchAsync().ConfigureAwait(false) is { } response)
            {
                (hits, failure) = ReadHits(response, maxPages);
            }

            if (hits is null)
            {
                return failure is not null;
            }

            var unread = hits.Index().Where(hit => reads[hit.Index] is null && IsOnSearchServer(hit.Item.Url)).ToList();
            var options = new ParallelOptions { MaxDegreeOfParallelism = MaxConcurrentReads, CancellationToken = cancellationToken };
            await Parallel
                .ForEachAsync(unread, options, async (hit, token) => reads[hit.Index] = await TryReadAsync(hit.Item.Url, token).ConfigureAwait(false))
                .ConfigureAwait(false);
            return unread.TrueForAll(hit => reads[hit.Index] is not null);
        }

        async Task<PageRead?> ReadOtherSiteAsync(SearchHit hit, int index) =>
            IsOnSearchServer(hit.Url) ? reads[index] : await pages.ReadAsync(hit.Url, allowPrivate: false, cancellationToken).ConfigureAwait(false);
    }

    public void Dispose() => _gate.Dispose();

    private string ContactHint =>
        contact is null && WebSearchApi.IsMediaWiki(Endpoint)
            ? " Wikipedia allows more requests if this peer's owner names a contact: run 'hyperspace config set search-contact EMAIL', and restart the peer."
            : "";

    private static ToolRunResult CreateNoPassageFailure(PageRead?[] reads)
    {
        var readable = reads.Count(read => read?.Page is not null);
        return ToolRunResult.Failure(
            ErrorCodes.ToolFailed,
            readable > 0
                ? $"The search found {reads.Length} pages and read {readable}, but nothing matched the query's words. Try different words."
                : $"The search found {reads.Length} pages, but none could be read. {reads[0]?.Refusal?.Message}"
        );
    }

    private ToolRunResult CreateResult(string query, List<Source> sources, GatedTurn turn, int skippedPages)
    {
        var text = new StringBuilder();
        foreach (var (index, source) in sources.Index())
        {
            var cited = source.Passages.Select(passage => $"{passage} [{index + 1}]");
            text.Append($"## {source.Hit.Title}\n\n").AppendJoin("\n\n", cited).Append("\n\n");
        }

        if (skippedPages > 0)
        {
            text.Append($"[Result pages were skipped ({skippedPages}), because the search server's rate limit lasts longer than the timeout allows. ");
            text.Append($"{GetLimitRemedy(turn)}]\n\n");
        }
        else if (turn.HasWaited)
        {
            text.Append($"[The search server's rate limit delayed this answer.{ContactHint}]\n\n");
        }

        text.Append(sources.Count == 0 ? "No results were found. Try fewer or different words." : "Sources:\n");
        text.AppendJoin('\n', sources.Select((source, i) => $"[{i + 1}] {source.Hit.Title}: {source.Hit.Url}"));
        var structured = new
        {
            query,
            score = sources.Count > 0 ? 1 : 0,
            rateLimited = turn.HasWaited || skippedPages > 0,
            skippedPages,
            sources = sources.Select(source => new
            {
                title = source.Hit.Title,
                url = source.Hit.Url.ToString(),
                passages = source.Passages,
            }),
        };
        return ToolRunResult.Success(text.ToString(), JsonSerializer.Serialize(structured));
    }

    /// <summary>Creates a search that returns null if a limit interrupts it, and resumes with the interrupted request when it is called again.</summary>
    private Func<Task<PageRead?>> CreateSearch(string question, int maxPages, CancellationToken cancellationToken)
    {
        var maxLength = WebSearchApi.IsMediaWiki(Endpoint) ? MaxWikiSearchLength : MaxQuestionLength;
        var matchesAnyWord = false;
        return SendAsync;

        async Task<PageRead?> SendAsync()
        {
            var terms = matchesAnyWord ? SearchTerms.AnyWord(question, maxLength) : SearchTerms.AllWords(question, maxLength);
            var url = WebSearchApi.BuildRequestUri(Endpoint, terms, maxPages);
            var outcome = SearchOutcome.Final;
            var read = await _gate
                .TrySendAsync(async () =>
                {
                    var response = await ReadOnceAsync(url, cancellationToken).ConfigureAwait(false);
                    outcome = response.Page is null ? SearchOutcome.Final : WebSearchApi.Classify(response.Page.Page.Text);
                    return outcome == SearchOutcome.Limited ? response with { IsLimited = true } : response;
                })
                .ConfigureAwait(false);
            switch (outcome)
            {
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

    private bool IsOnSearchServer(Uri page) =>
        Uri.Compare(page, Endpoint, UriComponents.SchemeAndServer, UriFormat.Unescaped, StringComparison.OrdinalIgnoreCase) == 0;

    private Task<PageRead> ReadOnceAsync(Uri url, CancellationToken cancellationToken) =>
        pages.ReadOnceAsync(url, search is not null, _userAgent, cancellationToken);

    private Task<PageRead?> TryReadAsync(Uri url, CancellationToken cancellationToken) => _gate.TrySendAsync(() => ReadOnceAsync(url, cancellationToken));

    private string GetLimitRemedy(GatedTurn limited) => $"Retry in {limited.RetryAfter.TotalSeconds:0} s, or set a longer timeout.{ContactHint}";

    private ToolRunResult CreateLimitFailure(GatedTurn limited) =>
        ToolRunResult.Failure(
            ErrorCodes.BackendLimited,
            $"The search server's rate limit lasts longer than the timeout allows. Nothing was paid. {GetLimitRemedy(limited)}"
        ) with
        {
            IsUnsent = true,
            RetryAfter = limited.RetryAfter,
        };

    private (IReadOnlyList<SearchHit>? Hits, ToolRunResult? Failure) ReadHits(PageRead read, int maxPages)
    {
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
