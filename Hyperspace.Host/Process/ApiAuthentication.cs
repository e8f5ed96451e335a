using System.Net;
using Hyperspace.Actors.Inference.Keys;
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
    /// request must also carry the API token, and the peer must have started. Health checks and the dashboard's files need no token and are available during
    /// startup. A2A agent cards can also be read without the token.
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

        string? inferenceKey = null;
        if (
            !(A2aEndpoint.IsCardRequest(context.Request) && !IsFromOtherOrigin(context.Request))
            && DashboardEndpoint.GetSocketSessionExpiry(context) is null
            && !token.Matches(GetToken(context.Request))
            && (inferenceKey = GetInferenceKey(context.Request)) is null
        )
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

        // The inference keys are known only once the peer has started.
        if (inferenceKey is not null)
        {
            if (await context.RequestServices.GetRequiredService<InferenceKeys>().AuthenticateAsync(inferenceKey) is not { } keyId)
            {
                await WriteUnauthorizedAsync(context);
                return;
            }

            context.Items[ModelApiEndpoint.KeyIdItem] = keyId;
        }

        await next(context);
    }

    // An inference key allows only the model API. Anthropic clients send both headers if both of their variables are set.
    private static string? GetInferenceKey(HttpRequest request) =>
        request.Path.StartsWithSegments(ModelApiEndpoint.BasePath)
            ? Array.Find([GetToken(request), request.Headers["X-Api-Key"].ToString()], key =>
                key?.StartsWith(InferenceKeys.Prefix, StringComparison.Ordinal) == true
            )
            : null;

    private static Task WriteUnauthorizedAsync(HttpContext context)
    {
        context.Response.Headers.WWWAuthenticate = "Bearer";
        return ApiServer.WriteErrorAsync(
            context,
            HttpStatusCode.Unauthorized,
            context.Request.Path.StartsWithSegments(ModelApiEndpoint.BasePath)
                ? "Missing, invalid or revoked API key. Create one with 'hyperspace models key create NAME'."
                : "Missing or invalid token. Send 'Authorization: Bearer TOKEN' with the token from the api-token file in the data directory."
        );
    }

    private static string? GetToken(HttpRequest request)
    {
        var header = request.Headers.Authorization.ToString();
        if (header.StartsWith("Bearer ", StringComparison.OrdinalIgnoreCase))
        {
            return header["Bearer ".Length..].Trim();
        }

        // LangGraph and Anthropic clients send their key in this header.
        if (request.Path.StartsWithSegments(AgentProtocolEndpoint.BasePath) || request.Path.StartsWithSegments(ModelApiEndpoint.BasePath))
        {
            return request.Headers["X-Api-Key"].ToString();
        }

        // Browsers can't set headers on a WebSocket.
        return request.Path == "/ws" ? request.Query["token"].ToString() : null;
    }

    private static bool IsLocal(string host) => host is "localhost" or "127.0.0.1" or "[::1]" or "::1";

    private static bool IsLocalOrigin(string origin) => origin.Length == 0 || (Uri.TryCreate(origin, UriKind.Absolute, out var uri) && IsLocal(uri.Host));

    // Any web page can trigger an image request, which has no Origin header. Browsers report its source in Sec-Fetch-Site.
    private static bool IsFromOtherOrigin(HttpRequest request) => request.Headers["Sec-Fetch-Site"].ToString() is "cross-site" or "same-site";
}
