using System.Text.Json;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Libp2p;
using ModelContextProtocol.Authentication;
using ModelContextProtocol.Client;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>Runs the interactive OAuth flow of a remote MCP server: discovery, client registration and the authorization code grant with PKCE.</summary>
public static class McpAuthorization
{
    /// <summary>Logs in to a server, and returns the login in the JSON form that <see cref="Contracts.Tools.ToolCommands.StoreMcpLogin"/> accepts.</summary>
    /// <param name="server">The server's URL.</param>
    /// <param name="options">The redirect URI, the callback that involves the user, and any registered client. The token cache is replaced.</param>
    /// <param name="cancellationToken">Cancels the login.</param>
    /// <exception cref="IOException">The login failed, or the server did not request one.</exception>
    public static async Task<string> LogInAsync(Uri server, ClientOAuthOptions options, CancellationToken cancellationToken)
    {
        if (McpLoginStore.ValidateUrl(server) is { } invalid)
        {
            throw new IOException(invalid.Message);
        }

        using var finished = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var cache = new TokenCapture(finished);
        var authorize = options.AuthorizationCallbackHandler!;
        var hasPrompted = false;
        options.TokenCache = cache;
        options.AuthorizationCallbackHandler = (context, token) =>
        {
            hasPrompted = true;
            return authorize(context, token);
        };
        Exception? failure = null;
        foreach (var mode in (HttpTransportMode[])[HttpTransportMode.StreamableHttp, HttpTransportMode.Sse])
        {
            try
            {
                var settings = new HttpClientTransportOptions
                {
                    Endpoint = server,
                    TransportMode = mode,
                    OAuth = options,
                    ConnectionTimeout = McpServerSpec.StartupTimeout,
                };
                var http = new HttpClient(McpServerHandshake.CreateHttpHandler(server)) { Timeout = Timeout.InfiniteTimeSpan };
                var transport = new InitializeFirstTransport(new HttpClientTransport(settings, http, ownsHttpClient: true));
                var connection = await McpConnection
                    .OpenAsync(transport, null, isSessionImplicit: false, RealTime.Clock, onToolsListed: _ => { }, onCancelFailed: _ => { }, finished.Token)
                    .ConfigureAwait(false);
                await connection.DisposeAsync().ConfigureAwait(false);
                break;
            }
            catch (Exception e) when (McpServerPool.IsServerFailure(e) && !cancellationToken.IsCancellationRequested)
            {
                failure ??= e;
                if (hasPrompted)
                {
                    failure = e;
                    break;
                }
            }
        }

        if (cache.Tokens is not { } tokens)
        {
            throw new IOException(failure?.Message ?? "The server did not request a login.", failure);
        }

        return JsonSerializer.Serialize(tokens, JsonSerializerOptions.Web);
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
