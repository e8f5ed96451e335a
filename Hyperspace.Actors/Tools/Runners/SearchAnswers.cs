using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>A page returned by a web search.</summary>
/// <param name="Title">The page's title.</param>
/// <param name="Url">The page's URL.</param>
/// <param name="Snippet">The excerpt from the search engine. May be empty.</param>
internal sealed record SearchHit(string Title, Uri Url, string Snippet);

/// <summary>
/// Builds search requests and parses their responses. Supports MediaWiki's action API (<c>api.php</c> with <c>generator=search</c>) and SearXNG with
/// <c>format=json</c>.
/// </summary>
internal static class SearchAnswers
{
    /// <summary>Builds the request URL for a search.</summary>
    public static Uri Ask(Uri endpoint, string query, int most)
    {
        var asked = endpoint.AbsolutePath.EndsWith("/api.php", StringComparison.Ordinal)
            ? $"action=query&format=json&formatversion=2&generator=search&gsrwhat=text&gsrlimit={most}"
                + $"&prop=info&inprop=url&gsrsearch={Uri.EscapeDataString(query)}"
            : $"format=json&q={Uri.EscapeDataString(query)}";
        var own = endpoint.Query.TrimStart('?');
        return new UriBuilder(endpoint) { Query = own.Length > 0 ? $"{own}&{asked}" : asked }.Uri;
    }

    /// <summary>Parses a search response and returns the hits, best first.</summary>
    /// <exception cref="JsonException">The response is not valid JSON.</exception>
    /// <exception cref="InvalidDataException">The response is an error or has an unsupported format.</exception>
    public static IReadOnlyList<SearchHit> Read(string answer)
    {
        using var document = StrictJson.Parse(answer);
        var root = document.RootElement;
        if (root.ValueKind == JsonValueKind.Object && root.TryGetProperty("error", out var error))
        {
            throw new InvalidDataException(error.TextOf("info") ?? error.ToString());
        }

        if (root.ValueKind == JsonValueKind.Object && root.TryGetProperty("results", out var results) && results.ValueKind == JsonValueKind.Array)
        {
            return HitsOf(results.EnumerateArray(), "url", "content");
        }

        // MediaWiki omits "query" when there are no results.
        return root.ValueKind == JsonValueKind.Object && root.TryGetProperty("query", out var query) && query.TryGetProperty("pages", out var pages)
                ? HitsOf(pages.EnumerateArray().OrderBy(page => page.NumberOf("index", int.MaxValue, int.MaxValue)), "fullurl", "")
            : root.ValueKind == JsonValueKind.Object && root.TryGetProperty("batchcomplete", out _) ? []
            : throw new InvalidDataException("the response has neither \"results\" nor \"query\".");
    }

    private static IReadOnlyList<SearchHit> HitsOf(IEnumerable<JsonElement> found, string url, string snippet) =>
        [
            .. from hit in found
            let address = Uri.TryCreate(hit.TextOf(url), UriKind.Absolute, out var parsed) ? parsed : null
            where address is { Scheme: "http" or "https" }
            select new SearchHit(hit.TextOf("title") ?? address.Host, address, hit.TextOf(snippet) ?? ""),
        ];
}
