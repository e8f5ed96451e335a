using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>A page that a search found.</summary>
/// <param name="Title">Its title.</param>
/// <param name="Url">Where it is.</param>
/// <param name="Snippet">What the search shows of it; may be empty.</param>
internal sealed record SearchHit(string Title, Uri Url, string Snippet);

/// <summary>
/// How searches are asked and what they answer; pure. MediaWiki's action API (<c>api.php</c>, with <c>generator=search</c>), and what SearXNG gives
/// for <c>format=json</c>.
/// </summary>
internal static class SearchAnswers
{
    /// <summary>The address that asks a search.</summary>
    public static Uri Ask(Uri endpoint, string query, int most)
    {
        var asked = endpoint.AbsolutePath.EndsWith("/api.php", StringComparison.Ordinal)
            ? $"action=query&format=json&formatversion=2&generator=search&gsrwhat=text&gsrlimit={most}"
                + $"&prop=info&inprop=url&gsrsearch={Uri.EscapeDataString(query)}"
            : $"format=json&q={Uri.EscapeDataString(query)}";
        var own = endpoint.Query.TrimStart('?');
        return new UriBuilder(endpoint) { Query = own.Length > 0 ? $"{own}&{asked}" : asked }.Uri;
    }

    /// <summary>What was found, best first.</summary>
    /// <exception cref="JsonException">It is no JSON.</exception>
    /// <exception cref="InvalidDataException">It is another answer, or an error.</exception>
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

        // MediaWiki leaves "query" out when nothing was found.
        return root.ValueKind == JsonValueKind.Object && root.TryGetProperty("query", out var query) && query.TryGetProperty("pages", out var pages)
                ? HitsOf(pages.EnumerateArray().OrderBy(page => page.NumberOf("index", int.MaxValue, int.MaxValue)), "fullurl", "")
            : root.ValueKind == JsonValueKind.Object && root.TryGetProperty("batchcomplete", out _) ? []
            : throw new InvalidDataException("it has neither \"results\" nor \"query\".");
    }

    private static IReadOnlyList<SearchHit> HitsOf(IEnumerable<JsonElement> found, string url, string snippet) =>
        [
            .. from hit in found
            let address = Uri.TryCreate(hit.TextOf(url), UriKind.Absolute, out var parsed) ? parsed : null
            where address is { Scheme: "http" or "https" }
            select new SearchHit(hit.TextOf("title") ?? address.Host, address, hit.TextOf(snippet) ?? ""),
        ];
}
