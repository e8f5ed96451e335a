using System.Net;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Client;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.A2a;
using Hyperspace.Host.Endpoints.AgentProtocol;
using Hyperspace.Host.Endpoints.Dashboard;
using Hyperspace.Host.Endpoints.Inference;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Host.Process;

/// <summary>Decides which requests may use the local API.</summary>
internal static class ApiAuthentication
{
    /// <summary>
    /// Checks whether a request may use the local API. The Host and Origin headers must be local, which blocks DNS rebinding and malicious web pages. The
    /// request must also carry a token, and the peer must have started. Health checks and the dashboard's files need no token and are available during
    /// startup. A2A agent cards can also be read without a token.
    /// </summary>
    public static async Task AuthorizeAsync(HttpContext context, RequestDelegate next, ApiToken token, PeerHealth health, TimeSpan startupTimeout)
    {
        if (!IsLocal(context.Request.Host.Host) || !IsLocalOrigin(context.Request.Headers.Origin.ToString()))
        {
            await ApiServer.WriteErrorAsync(context, HttpStatusCode.Forbidden, "Only local hosts and origins may use this API.");
            return;
        }

        if (context.Request.Path == "/healthz" || context.Request.Path == "/readyz" || DashboardEndpoint.AllowsAnonymous(context.Request))
        {
            await next(context);
            return;
        }

        var isOwner = GetSecrets(context).Any(token.Matches);
        var scopedSecret = FindScopedSecret(context);
        var isAnonymous = (A2aEndpoint.IsCardRequest(context.Request) || context.Request.Path == ListenerProof.Path) && !IsFromOtherOrigin(context.Request);
        if (!isOwner && !isAnonymous && scopedSecret is null)
        {
            await WriteUnauthorizedAsync(context);
            return;
        }

        if (!health.HasStarted && !await health.WaitForStartAsync(startupTimeout, context.RequestAborted))
        {
            context.Response.Headers.RetryAfter = "5";
            await ApiServer.WriteErrorAsync(context, HttpStatusCode.ServiceUnavailable, "The peer is still starting. Poll /readyz until it returns 200.");
            return;
        }

        RequestScope.Begin(isOwner ? ApiCaller.Owner : ApiCaller.Anonymous);
        if (isOwner || isAnonymous)
        {
            await next(context);
            return;
        }

        await ServeScopedAsync(context, next, scopedSecret!);
    }

    /// <summary>Returns the scoped token's secret that a request carries, or null.</summary>
    public static string? FindScopedSecret(HttpContext context) =>
        GetSecrets(context).Find(secret => secret.StartsWith(ScopedTokens.Prefix, StringComparison.Ordinal));

    /// <summary>Responds to a <see cref="ListenerProof"/> challenge, or returns 401 if this peer does not know the token.</summary>
    public static async Task ProveAsync(HttpContext context, ApiToken owner, ScopedTokens tokens)
    {
        var query = context.Request.Query;
        var connection = context.Connection;
        var id = query["id"].ToString();
        var hash = owner.FindHash(id);
        if (hash is null)
        {
            var scoped = await tokens.FindAsync(id);
            hash = scoped?.SecretHash.ToByteArray();
        }

        if (hash is null)
        {
            await WriteUnauthorizedAsync(context);
            return;
        }

        var address = query.ContainsKey("tcp") ? $"{connection.LocalIpAddress}:{connection.LocalPort}" : "";
        context.Response.Headers[ListenerProof.Header] = ListenerProof.Compute(hash, address, query["nonce"].ToString());
        context.Response.StatusCode = (int)HttpStatusCode.NoContent;
    }

    private static async Task ServeScopedAsync(HttpContext context, RequestDelegate next, string secret)
    {
        var tokens = context.RequestServices.GetRequiredService<ScopedTokens>();
        if (await tokens.AuthenticateAsync(secret) is not { } token)
        {
            await WriteUnauthorizedAsync(context);
            return;
        }

        RequestScope.Begin(ApiCaller.For(token));
        if (!RequestScope.Caller.MayOpen(context.Request.Path))
        {
            await ApiServer.WriteErrorAsync(context, HttpStatusCode.Forbidden, $"The token's scope does not allow this endpoint. {GetRemedy(context)}");
            return;
        }

        await ServeUntilRevokedAsync(context, tokens, token, next);
    }

    /// <summary>Serves a request, and aborts it if its token is revoked or expires.</summary>
    public static async Task ServeUntilRevokedAsync(HttpContext context, ScopedTokens tokens, ScopedToken token, RequestDelegate next)
    {
        using var finished = new CancellationTokenSource();
        var watching = tokens.WatchAsync(token, context.Abort, finished.Token);
        try
        {
            await next(context);
        }
        finally
        {
            // The server reuses the context, so the watcher must not outlive the request.
            await finished.CancelAsync();
            await watching;
        }
    }

    private static Task WriteUnauthorizedAsync(HttpContext context)
    {
        context.Response.Headers.WWWAuthenticate = "Bearer";
        return ApiServer.WriteErrorAsync(context, HttpStatusCode.Unauthorized, $"The token is missing, invalid, expired or revoked. {GetRemedy(context)}");
    }

    private static string GetRemedy(HttpContext context)
    {
        var scope = context.Request.Path switch
        {
            var path when path.StartsWithSegments(ModelApiEndpoint.BasePath) => "models",
            var path when path == "/metrics" => "metrics",
            _ => "agent",
        };
        return $"Create a token with 'hyperspace token create NAME --scope {scope}', and send 'Authorization: Bearer TOKEN'.";
    }

    private static List<string> GetSecrets(HttpContext context)
    {
        var header = context.Request.Headers.Authorization.ToString();
        var path = context.Request.Path;
        List<string> secrets = [];
        if (header.StartsWith("Bearer ", StringComparison.OrdinalIgnoreCase))
        {
            secrets.Add(header["Bearer ".Length..].Trim());
        }

        // LangGraph, Anthropic and Azure clients use these headers. Anthropic clients also send a bearer token if both of their variables are set.
        if (path.StartsWithSegments(AgentProtocolEndpoint.BasePath) || path.StartsWithSegments(ModelApiEndpoint.BasePath))
        {
            secrets.Add(context.Request.Headers["X-Api-Key"].ToString());
            secrets.Add(context.Request.Headers["Api-Key"].ToString());
        }

        // Browsers can't set headers on a WebSocket.
        if (path == "/ws")
        {
            secrets.Add(context.Request.Query["token"].ToString());
        }

        return secrets;
    }

    private static bool IsLocal(string host) => host is "localhost" or "127.0.0.1" or "[::1]" or "::1";

    private static bool IsLocalOrigin(string origin) => origin.Length == 0 || (Uri.TryCreate(origin, UriKind.Absolute, out var uri) && IsLocal(uri.Host));

    // Any web page can trigger an image request, which has no Origin header. Browsers report its source in Sec-Fetch-Site.
    private static bool IsFromOtherOrigin(HttpRequest request) => request.Headers["Sec-Fetch-Site"].ToString() is "cross-site" or "same-site";
}
