using System.Net;
using System.Net.Http.Headers;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.Mcp.OAuth;

/// <summary>The Bearer challenge with which an MCP server rejects a request (RFC 6750, section 3, and RFC 9728, section 5.1).</summary>
/// <param name="Scopes">The scopes that the request needs.</param>
/// <param name="ResourceMetadata">The URL of the server's resource metadata, or null for its well-known URL.</param>
internal sealed partial record McpChallenge(IReadOnlyList<string> Scopes, Uri? ResourceMetadata)
{
    private const string Scheme = "Bearer";

    /// <summary>Returns the challenge of a response with status 401, or with 403 and <c>insufficient_scope</c>. Returns null for any other response.</summary>
    public static McpChallenge? Find(HttpResponseMessage response)
    {
        if (
            response.StatusCode is not (HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden)
            || response.Headers.WwwAuthenticate.FirstOrDefault(h => h.Scheme.Equals(Scheme, StringComparison.OrdinalIgnoreCase)) is not { } header
        )
        {
            return null;
        }

        var parameters = Parameter()
            .Matches(header.Parameter ?? "")
            .ToLookup(match => match.Groups["name"].Value, match => match.Groups["value"].Value, StringComparer.OrdinalIgnoreCase);
        if (response.StatusCode == HttpStatusCode.Forbidden && !parameters["error"].Contains("insufficient_scope", StringComparer.OrdinalIgnoreCase))
        {
            return null;
        }

        var hasMetadata = Uri.TryCreate(parameters["resource_metadata"].FirstOrDefault(), UriKind.Absolute, out var url) && url.Scheme is "http" or "https";
        return new McpChallenge(ParseScopes(parameters["scope"]), hasMetadata ? url : null);
    }

    /// <summary>Returns the distinct, valid scopes in lists that are separated by spaces.</summary>
    public static IReadOnlyList<string> ParseScopes(params IEnumerable<string?> lists) =>
        [.. lists.SelectMany(list => list?.Split(' ') ?? []).Where(scope => Scope().IsMatch(scope)).Distinct().Take(ToolLimits.MaxMcpScopes)];

    /// <summary>Returns a response with status 401 and this challenge.</summary>
    public HttpResponseMessage ToResponse()
    {
        string?[] parameters =
        [
            Scopes.Count > 0 ? $"scope=\"{string.Join(' ', Scopes)}\"" : null,
            ResourceMetadata is null ? null : $"resource_metadata=\"{ResourceMetadata.AbsoluteUri}\"",
        ];
        var header = new AuthenticationHeaderValue(Scheme, string.Join(", ", parameters.OfType<string>()));
        return new HttpResponseMessage(HttpStatusCode.Unauthorized) { Headers = { WwwAuthenticate = { header } } };
    }

    [GeneratedRegex("""(?<![\w-])(?<name>[\w-]+)\s*=\s*(?:"(?<value>(?:[^"\\]|\\.)*)"|(?<value>[^\s,]+))""")]
    private static partial Regex Parameter();

    // RFC 6749, section 3.3.
    [GeneratedRegex(@"\A[!#-\[\]-~]{1,256}\z")]
    private static partial Regex Scope();
}
