using System.Text;
using System.Text.Json;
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
internal sealed class WebResearchTool(FetchPageTool pages, Uri? search) : IBuiltinTool
{
    private const int DefaultPages = 4;
    private const int MaxPages = 8;
    private const int PassagesPerPage = 2;
    private static readonly Uri Wikipedia = new("https://en.wikipedia.org/w/api.php");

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
        var words = DocumentText.Tokenize(query);
        if (words.Count == 0)
        {
            return ToolRunResult.Failure(ErrorCodes.InvalidParams, "The query contains no words. Include at least one letter or digit.");
        }

        var maxPages = parameters.GetClampedInt32("pages", DefaultPages, MaxPages);
        var (hits, failure) = await SearchAsync(query, maxPages, cancellationToken).ConfigureAwait(false);

        // Wikipedia requires every word to be on the page, which rarely holds for a question. Retry with OR.
        if (hits is [] && words.Count > 1)
        {
            (hits, failure) = await SearchAsync(string.Join(" OR ", words), maxPages, cancellationToken).ConfigureAwait(false);
        }

        if (hits is null)
        {
            return failure!;
        }

        var reads = hits.Select(hit => pages.ReadAsync(hit.Url, IsOnSearchServer(hit.Url), cancellationToken));
        var read = await Task.WhenAll(reads).ConfigureAwait(false);
        var candidates = hits.Zip(read, (hit, page) => Source.Create(hit, page.Page?.Page, words));
        var sources = candidates.Where(source => source.Passages.Count > 0).ToList();
        if (sources.Count == 0 && hits.Count > 0)
        {
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The search found {hits.Count} pages, but none could be read. {read[0].Refusal?.Message}");
        }

        return CreateResult(query, sources);
    }

    private static ToolRunResult CreateResult(string query, List<Source> sources)
    {
        var text = new StringBuilder();
        foreach (var (index, source) in sources.Index())
        {
            var cited = source.Passages.Select(passage => $"{passage} [{index + 1}]");
            text.Append($"## {source.Hit.Title}\n\n").AppendJoin("\n\n", cited).Append("\n\n");
        }

        text.Append(sources.Count == 0 ? "No results were found. Try fewer or different words." : "Sources:\n");
        text.AppendJoin('\n', sources.Select((source, i) => $"[{i + 1}] {source.Hit.Title}: {source.Hit.Url}"));
        var structured = new
        {
            query,
            score = sources.Count > 0 ? 1 : 0,
            sources = sources.Select(source => new
            {
                title = source.Hit.Title,
                url = source.Hit.Url.ToString(),
                passages = source.Passages,
            }),
        };
        return ToolRunResult.Success(text.ToString(), JsonSerializer.Serialize(structured));
    }

    private async Task<(IReadOnlyList<SearchHit>? Hits, ToolRunResult? Failure)> SearchAsync(string query, int maxPages, CancellationToken cancellationToken)
    {
        var endpoint = search ?? Wikipedia;
        var (response, refusal) = await pages
            .ReadAsync(WebSearchApi.BuildRequestUri(endpoint, query, maxPages), search is not null, cancellationToken)
            .ConfigureAwait(false);
        if (response is null)
        {
            return (
                null,
                ToolRunResult.Failure(
                    ErrorCodes.ToolFailed,
                    "The search request failed. Check that this machine is online, or choose another search endpoint with --search-url. "
                        + $"Reason: {refusal!.Message.Replace(endpoint.Host, "[search endpoint]", StringComparison.OrdinalIgnoreCase)}"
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

    private bool IsOnSearchServer(Uri page) =>
        search is not null && Uri.Compare(page, search, UriComponents.SchemeAndServer, UriFormat.Unescaped, StringComparison.OrdinalIgnoreCase) == 0;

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
