using System.Text.Json;
using System.Web;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using ModelContextProtocol.Authentication;
using ModelContextProtocol.Client;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>Runs the interactive OAuth flow of a remote MCP server: discovery, client registration and the authorization code grant with PKCE.</summary>
public static class McpAuthorization
{
    /// <summary>Logs in to a server, and returns the login in the JSON form that <see cref="ToolCommands.StoreMcpLogin"/> accepts.</summary>
    /// <param name="server">The server's URL.</param>
    /// <param name="prepared">The scopes and the metadata that the peer's connections have learned.</param>
    /// <param name="options">
    /// The redirect URI, the callback that involves the user, and any registered client. A scope selector overrides other scopes. The token cache is replaced.
    /// </param>
    /// <param name="cancellationToken">Cancels the login.</param>
    /// <exception cref="IOException">The login failed, or the server has none.</exception>
    public static async Task<string> LogInAsync(Uri server, McpLoginPrepared prepared, ClientOAuthOptions options, CancellationToken cancellationToken)
    {
        if (McpLoginStore.ValidateUrl(server) is { } invalid)
        {
            throw new IOException(invalid.Message);
        }

        using var finished = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var limits = new RateLimitScope(McpServerSpec.StartupTimeout, RealTime.Clock, finished.Token);
        var cache = new TokenCapture(finished);
        var authorize = options.AuthorizationCallbackHandler!;
        Uri? link = null;
        options.TokenCache = cache;
        options.ScopeSelector ??= demanded => prepared.Scopes.Count == 0 ? demanded : prepared.Scopes.Union(demanded ?? []);
        options.AuthorizationCallbackHandler = (context, token) =>
        {
            link = context.AuthorizationUri;
            return authorize(context, token);
        };
        var failure = await TryConnectAsync(HttpTransportMode.StreamableHttp).ConfigureAwait(false);
        if (link is null && failure is not null && await TryConnectAsync(HttpTransportMode.Sse).ConfigureAwait(false) is var next && link is not null)
        {
            failure = next;
        }

        if (link is null)
        {
            // A server may list its tools to anyone and reject only calls. A login must not call a tool, so it supplies the challenge itself.
            var challenge = new McpChallenge(prepared.Scopes, prepared.ResourceMetadata is { } metadata ? new Uri(metadata) : null);
            var unprompted = await TryConnectAsync(HttpTransportMode.StreamableHttp, challenge).ConfigureAwait(false);
            failure = link is not null
                ? unprompted
                : failure ?? new IOException($"The server did not request a login, and none could be started from its metadata: {unprompted?.Message}");
        }

        if (cache.Tokens is not { } tokens)
        {
            throw new IOException(failure?.Message, failure);
        }

        // The next login requests these scopes again.
        tokens.Scope = HttpUtility.ParseQueryString(link!.Query)["scope"] ?? tokens.Scope;
        return JsonSerializer.Serialize(tokens, JsonSerializerOptions.Web);

        async Task<Exception?> TryConnectAsync(HttpTransportMode mode, McpChallenge? challenge = null)
        {
            try
            {
                await ConnectAsync(server, mode, options, challenge, finished.Token).ConfigureAwait(false);
                return null;
            }
            catch (Exception e) when (McpServerPool.IsServerFailure(e) && !cancellationToken.IsCancellationRequested)
            {
                return e;
            }
        }
    }

    private static async Task ConnectAsync(
        Uri server,
        HttpTransportMode mode,
        ClientOAuthOptions options,
        McpChallenge? challenge,
        CancellationToken cancellationToken
    )
    {
        var settings = new HttpClientTransportOptions
        {
            Endpoint = server,
            TransportMode = mode,
            OAuth = options,
            ConnectionTimeout = McpServerSpec.StartupTimeout,
        };
        var handler = McpServerHandshake.CreateHttpHandler(server);
        var http = new HttpClient(challenge is null ? handler : new FirstResponseHandler(challenge, handler)) { Timeout = Timeout.InfiniteTimeSpan };
        var transport = new InitializeFirstTransport(new HttpClientTransport(settings, http, ownsHttpClient: true));
        var connection = await McpConnection
            .OpenAsync(transport, null, isSessionImplicit: false, RealTime.Clock, onToolsListed: _ => { }, onCancelFailed: _ => { }, cancellationToken)
            .ConfigureAwait(false);
        await connection.DisposeAsync().ConfigureAwait(false);
    }

    // The MCP library starts a login only in response to a challenge.
    private sealed class FirstResponseHandler(McpChallenge challenge, HttpMessageHandler inner) : DelegatingHandler(inner)
    {
        private bool _hasChallenged;

        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
            Interlocked.Exchange(ref _hasChallenged, true) ? base.SendAsync(request, cancellationToken) : Task.FromResult(challenge.ToResponse());
    }

    // The connection exists only to obtain the tokens, so it ends as soon as they arrive.
    private sealed class TokenCapture(CancellationTokenSource finished) : ITokenCache
    {
        public TokenContainer? Tokens { get; private set; }

        public ValueTask<TokenContainer?> GetTokensAsync(CancellationToken cancellationToken) => new(Tokens);

        public ValueTask StoreTokensAsync(TokenContainer tokens, CancellationToken cancellationToken)
        {
            Tokens = tokens;
            _ = finished.CancelAsync();
            return ValueTask.CompletedTask;
        }
    }
}
