using System.Net;
using System.Text.Json.Nodes;
using System.Web;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using ModelContextProtocol.Authentication;

namespace Hyperspace.Actors.Tools.Mcp.OAuth;

/// <summary>The OAuth login for one remote MCP server, shared by all connections to that server. The MCP SDK sends and refreshes the tokens.</summary>
/// <param name="resource">The server's URL, without credentials and query.</param>
/// <param name="tokens">The tokens and the client registration.</param>
/// <param name="save">Persists the tokens after a refresh.</param>
internal sealed class McpLogin(string resource, TokenContainer tokens, Action save) : ITokenCache
{
    private static readonly TimeSpan RefreshTimeout = TimeSpan.FromSeconds(30);

    private readonly SemaphoreSlim _refreshLock = new(1, 1);
    private volatile TokenContainer _tokens = tokens;
    private volatile TokenContainer _previous = tokens;

    // The last refresh token that was rotated or rejected, and the response to it.
    private (string Token, HttpStatusCode Status, string Body)? _spent;

    /// <summary>The current tokens.</summary>
    public TokenContainer Tokens => _tokens;

    /// <summary>The secrets to mask. Includes the previous tokens, because another connection can refresh them during a call.</summary>
    public IEnumerable<string> Secrets =>
        new[] { _tokens, _previous }.SelectMany(t => new[] { t.AccessToken, t.RefreshToken, t.ClientSecret }).OfType<string>();

    /// <summary>The command that renews the login.</summary>
    public string Command => $"hyperspace tools login {resource}";

    /// <summary>Creates the OAuth options of a connection. The peer has no browser, so a request that needs a new login fails with status 401.</summary>
    public ClientOAuthOptions CreateOptions() =>
        new()
        {
            RedirectUri = new Uri("http://127.0.0.1/callback"),
            TokenCache = this,
            AuthorizationCallbackHandler = (_, _) => throw new HttpRequestException("The login could not be refreshed.", null, HttpStatusCode.Unauthorized),
        };

    /// <summary>Creates an HTTP handler that coordinates a connection's token refreshes with those of the other connections.</summary>
    public HttpMessageHandler CreateHandler(HttpMessageHandler inner) => new RefreshHandler(this, inner);

    public ValueTask<TokenContainer?> GetTokensAsync(CancellationToken cancellationToken) => new(_tokens);

    public ValueTask StoreTokensAsync(TokenContainer tokens, CancellationToken cancellationToken)
    {
        // The next login requests these scopes again, and a refresh response may omit them.
        tokens.Scope = _tokens.Scope ?? tokens.Scope;
        _previous = _tokens;
        _tokens = tokens;
        save();
        return ValueTask.CompletedTask;
    }

    // Authorization servers revoke the whole login if a spent refresh token is sent again, and the SDK serializes refreshes only within one connection.
    private async Task<HttpResponseMessage> RefreshAsync(HttpRequestMessage request, Func<CancellationToken, Task<HttpResponseMessage>> send)
    {
        // The caller cannot cancel the request, because the response holds the only copy of the new refresh token.
        using var timeout = new CancellationTokenSource(RefreshTimeout, RealTime.Clock);
        var form = await request.Content!.ReadAsStringAsync(timeout.Token).ConfigureAwait(false);
        var sent = HttpUtility.ParseQueryString(form)["refresh_token"];
        await _refreshLock.WaitAsync(timeout.Token).ConfigureAwait(false);
        try
        {
            if (_spent is { } spent && spent.Token == sent)
            {
                return new HttpResponseMessage(spent.Status) { Content = new StringContent(spent.Body) };
            }

            using var response = await send(timeout.Token).ConfigureAwait(false);
            if (response.StatusCode is HttpStatusCode.TooManyRequests or >= HttpStatusCode.InternalServerError)
            {
                // The SDK would treat an outage as a revoked login.
                throw new HttpRequestException($"The authorization server returned HTTP {(int)response.StatusCode}.", null, response.StatusCode);
            }

            var body = await response.Content.ReadAsStringAsync(timeout.Token).ConfigureAwait(false);
            var isSpent = response.IsSuccessStatusCode
                ? (StrictJson.ParseNode(body) as JsonObject)?["refresh_token"]?.ToString() is { } next && next != sent
                : body.Contains("\"invalid_grant\"", StringComparison.Ordinal);
            if (isSpent)
            {
                _spent = (sent!, response.StatusCode, body);
            }

            return new HttpResponseMessage(response.StatusCode) { Content = new StringContent(body) };
        }
        finally
        {
            _refreshLock.Release();
        }
    }

    private sealed class RefreshHandler(McpLogin login, HttpMessageHandler inner) : DelegatingHandler(inner)
    {
        // The only form that a connection posts is a refresh request.
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
            request.Content is FormUrlEncodedContent
                ? login.RefreshAsync(request, timeout => base.SendAsync(request, timeout)).WaitAsync(cancellationToken)
                : base.SendAsync(request, cancellationToken);
    }
}
