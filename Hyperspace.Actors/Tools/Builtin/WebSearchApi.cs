using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>A page returned by a web search.</summary>
/// <param name="Title">The page's title.</param>
/// <param name="Url">The page's URL.</param>
/// <param name="Snippet">The excerpt from the search engine. May be empty.</param>
internal sealed record SearchHit(string Title, Uri Url, string Snippet);

/// <summary>The meaning of a search response.</summary>
internal enum SearchOutcome
{
    /// <summary>The response has hits, or an error that another request cannot avoid.</summary>
    Final,

    /// <summary>No page matches.</summary>
    Empty,

    /// <summary>The server is busy.</summary>
    Limited,

    /// <summary>The search terms exceed the server's limit.</summary>
    TooLong,
}

/// <summary>
/// Builds search requests and parses their responses. Supports MediaWiki's action API (<c>api.php</c> with <c>generator=search</c>) and SearXNG with
/// <c>format=json</c>.
/// </summary>
internal static class WebSearchApi
{
    /// <summary>Returns whether an endpoint is MediaWiki's action API.</summary>
    public static bool IsMediaWiki(Uri endpoint) => endpoint.AbsolutePath.EndsWith("/api.php", StringComparison.Ordinal);

    /// <summary>Returns the meaning of a response for the next request. MediaWiki reports its errors with status 200.</summary>
    public static SearchOutcome Classify(string json)
    {
        try
        {
            using var document = StrictJson.Parse(json);
            return document.RootElement.GetPropertyOrDefault("error").GetStringOrNull("code") switch
            {
                "ratelimited" or "maxlag" or "cirrussearch-too-busy-error" => SearchOutcome.Limited,
                "cirrussearch-query-too-long" or "cirrussearch-query-too-long-with-exemptions" => SearchOutcome.TooLong,
                _ => ParseResponse(json) is [] ? SearchOutcome.Empty : SearchOutcome.Final,
            };
        }
        catch (Exception e) when (e is JsonException or InvalidDataException)
        {
            // The caller reports the error when it parses the final response.
            return SearchOutcome.Final;
        }
    }

    /// <summary>Builds the request URL for a search.</summary>
    public static Uri BuildRequestUri(Uri endpoint, string query, int maxResults)
    {
        var searchParameters = IsMediaWiki(endpoint)
            ? $"action=query&format=json&formatversion=2&generator=search&gsrwhat=text&gsrlimit={maxResults}"
                + $"&prop=info&inprop=url&gsrsearch={Uri.EscapeDataString(query)}"
            : $"format=json&q={Uri.EscapeDataString(query)}";
        var existingParameters = endpoint.Query.TrimStart('?');
        var parameters = existingParameters.Length > 0 ? $"{existingParameters}&{searchParameters}" : searchParameters;
        return new UriBuilder(endpoint) { Query = parameters }.Uri;
    }

    /// <summary>Parses a search response and returns the hits, best first.</summary>
    /// <exception cref="JsonException">The response is not valid JSON.</exception>
    /// <exception cref="InvalidDataException">The response is an error or has an unsupported format.</exception>
    public static IReadOnlyList<SearchHit> ParseResponse(string json)
    {
        using var document = StrictJson.Parse(json);
        var root = document.RootElement;
        if (root.ValueKind == JsonValueKind.Object && root.TryGetProperty("error", out var error))
        {
            throw new InvalidDataException(error.GetStringOrNull("info") ?? error.ToString());
        }

        if (root.GetPropertyOrDefault("results") is { ValueKind: JsonValueKind.Array } results)
        {
            return ToHits(results.EnumerateArray(), "url", "content");
        }

        // MediaWiki omits "query" when there are no results.
        var query = root.GetPropertyOrDefault("query");
        var pages = query.GetPropertyOrDefault("pages");
        var isQueryValid = query.ValueKind is JsonValueKind.Undefined or JsonValueKind.Object;
        var arePagesValid = pages.ValueKind is JsonValueKind.Undefined or JsonValueKind.Array;
        if (!isQueryValid || !arePagesValid)
        {
            throw new InvalidDataException("\"query\" must be an object, and its \"pages\" must be an array.");
        }

        if (pages.ValueKind == JsonValueKind.Array)
        {
            return ToHits(pages.EnumerateArray().OrderBy(page => page.GetClampedInt32("index", int.MaxValue, int.MaxValue)), "fullurl", "");
        }

        if (root.ValueKind == JsonValueKind.Object && root.TryGetProperty("batchcomplete", out _))
        {
            return [];
        }

        throw new InvalidDataException("the response has neither \"results\" nor \"query\".");
    }

    private static IReadOnlyList<SearchHit> ToHits(IEnumerable<JsonElement> found, string url, string snippet) =>
        [
            .. from hit in found
            let address = Uri.TryCreate(hit.GetStringOrNull(url), UriKind.Absolute, out var parsed) ? parsed : null
            where address is { Scheme: "http" or "https" }
            select new SearchHit(hit.GetStringOrNull("title") ?? address.Host, address, hit.GetStringOrNull(snippet) ?? ""),
        ];
}
