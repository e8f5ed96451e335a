using System.Globalization;
using System.Net;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Host.Endpoints.Dashboard;

/// <summary>
/// Serves the dashboard at <c>/</c>. The static files contain no secrets and are served to any local browser. The page gets its data from <c>/ws</c>. A
/// same-origin request to <c>/ws</c> can authenticate with a login session issued by <see cref="DashboardAuthenticator"/>, so the page does not need the API
/// token.
/// </summary>
internal static class DashboardEndpoint
{
    /// <summary>
    /// The name of the dashboard's WebSocket subprotocol. Browsers cannot set custom headers on a WebSocket, so the page passes its secret key as the name of a
    /// second subprotocol.
    /// </summary>
    public const string Protocol = "hyperspace";

    private const string LoginPath = "/dashboard/session";
    private const int MaxCodeBytes = 128;
    private static readonly TimeSpan AssetCacheDuration = TimeSpan.FromDays(365);

    /// <summary>
    /// Registers dashboard authentication. Login sessions are valid only until this process exits. If they lasted longer, a page left open would send valid
    /// credentials to the next process that listens on the same port.
    /// </summary>
    public static IServiceCollection AddDashboard(this IServiceCollection services) =>
        services.AddSingleton(s => new DashboardAuthenticator(
            System.Security.Cryptography.RandomNumberGenerator.GetBytes(DashboardAuthenticator.SecretBytes),
            s.GetRequiredService<TimeProvider>(),
            System.Security.Cryptography.RandomNumberGenerator.GetBytes
        ));

    public static void MapDashboard(this WebApplication app)
    {
        string[] readMethods = [HttpMethods.Get, HttpMethods.Head];
        app.MapMethods("/", readMethods, (HttpContext context, DashboardAuthenticator access) => SendPageAsync(context, access));
        app.MapMethods("/assets/{name}", readMethods, SendAssetAsync);
        app.MapPost(LoginPath, LoginAsync);
    }

    /// <summary>
    /// Returns whether a request is allowed without the API token. This is true for the dashboard's pages and assets, and for the request that exchanges a
    /// login code for a session.
    /// </summary>
    public static bool AllowsAnonymous(HttpRequest request) =>
        request.Path == "/" || request.Path.StartsWithSegments("/assets") || (request.Path == LoginPath && IsSameOrigin(request));

    /// <summary>
    /// Returns the time at which the dashboard session of a WebSocket request expires. Returns null unless the request is a same-origin WebSocket request with
    /// a valid session.
    /// </summary>
    public static DateTimeOffset? GetSocketSessionExpiry(HttpContext context)
    {
        if (context.Request.Path != "/ws" || !context.WebSockets.IsWebSocketRequest || !IsSameOrigin(context.Request))
        {
            return null;
        }

        var access = context.RequestServices.GetRequiredService<DashboardAuthenticator>();
        var cookie = GetCookie(context.Request);
        return context.WebSockets.WebSocketRequestedProtocols is [Protocol, var key] && access.IsValidPageKey(cookie, key) ? access.GetExpiry(cookie) : null;
    }

    // Browsers treat other ports on this machine as the same site, but they are different origins.
    private static bool IsSameOrigin(HttpRequest request) => request.Headers.Origin.ToString() == $"{request.Scheme}://{request.Host}";

    // Cookies are shared across all ports of a host, so each peer uses its own cookie name.
    private static string GetCookieName(HttpRequest request) => string.Create(CultureInfo.InvariantCulture, $"hyperspace-{request.Host.Port ?? 80}");

    private static string? GetCookie(HttpRequest request) => request.Cookies[GetCookieName(request)];

    private static async Task LoginAsync(HttpContext context, DashboardAuthenticator access)
    {
        var (body, refused) = await RequestBody.ReadAsync(context.Request, MaxCodeBytes, context.RequestAborted);
        if (body is null || access.RedeemCode(System.Text.Encoding.ASCII.GetString(body.GetBuffer(), 0, (int)body.Length)) is not { } session)
        {
            context.Response.StatusCode = (int)(body is null ? refused : HttpStatusCode.Forbidden);
            return;
        }

        context.Response.Cookies.Append(
            GetCookieName(context.Request),
            session.Cookie,
            new CookieOptions
            {
                HttpOnly = true,
                SameSite = SameSiteMode.Strict,
                Path = "/",
                Expires = session.ExpiresAt,
            }
        );
        context.Response.Headers.CacheControl = "no-store";
        await context.Response.WriteAsync(session.PageKey, context.RequestAborted);
    }

    private static Task SendPageAsync(HttpContext context, DashboardAuthenticator access)
    {
        var isAuthenticated = access.GetExpiry(GetCookie(context.Request)) is not null;
        var headers = context.Response.Headers;
        context.Response.StatusCode = (int)(isAuthenticated ? HttpStatusCode.OK : HttpStatusCode.Unauthorized);
        headers.CacheControl = "no-store";
        headers.ContentSecurityPolicy =
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
            + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
        headers["Referrer-Policy"] = "no-referrer";
        headers["Cross-Origin-Opener-Policy"] = "same-origin";
        return SendAsync(context, isAuthenticated ? DashboardFiles.Page : DashboardFiles.Locked);
    }

    private static Task SendAssetAsync(HttpContext context)
    {
        if (DashboardFiles.Find(context.Request.Path.Value!) is not { } file)
        {
            context.Response.StatusCode = (int)HttpStatusCode.NotFound;
            return Task.CompletedTask;
        }

        context.Response.Headers.CacheControl = string.Create(CultureInfo.InvariantCulture, $"public, max-age={AssetCacheDuration.TotalSeconds}, immutable");
        return SendAsync(context, file);
    }

    private static async Task SendAsync(HttpContext context, DashboardFile file)
    {
        context.Response.Headers.XContentTypeOptions = "nosniff";
        context.Response.Headers["Cross-Origin-Resource-Policy"] = "same-origin";
        (context.Response.ContentType, context.Response.ContentLength) = (file.ContentType, file.Bytes.Length);
        if (!HttpMethods.IsHead(context.Request.Method))
        {
            await context.Response.Body.WriteAsync(file.Bytes, context.RequestAborted);
        }
    }
}
