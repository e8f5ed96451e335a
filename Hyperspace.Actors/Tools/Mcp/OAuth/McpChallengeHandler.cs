using System.Net;

namespace Hyperspace.Actors.Tools.Mcp.OAuth;

/// <summary>The exception that is thrown when an MCP server rejects a request because the credentials lack a scope.</summary>
/// <param name="scopes">The scopes that the request needs. Empty if the server names none.</param>
internal sealed class InsufficientScopeException(IReadOnlyList<string> scopes)
    : HttpRequestException(
        scopes.Count > 0 ? $"The server requires the scope '{string.Join(' ', scopes)}'." : "The server requires a scope that it does not name.",
        null,
        HttpStatusCode.Forbidden
    );

/// <summary>
/// Reports a server's challenges, so that the next login can answer them. Throws <see cref="InsufficientScopeException"/> in place of the MCP library's
/// step-up flow, which needs a browser.
/// </summary>
/// <param name="onChallenge">Receives each challenge.</param>
/// <param name="inner">The handler that sends the requests.</param>
internal sealed class McpChallengeHandler(Action<McpChallenge> onChallenge, HttpMessageHandler inner) : DelegatingHandler(inner)
{
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        if (McpChallenge.Find(response) is not { } challenge)
        {
            return response;
        }

        onChallenge(challenge);
        if (response.StatusCode == HttpStatusCode.Unauthorized)
        {
            return response;
        }

        response.Dispose();
        throw new InsufficientScopeException(challenge.Scopes);
    }
}
