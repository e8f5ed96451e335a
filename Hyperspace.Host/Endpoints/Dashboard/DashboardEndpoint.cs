using System.Globalization;
using System.Net;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Host.Endpoints.Dashboard;

/// <summary>
/// The dashboard at <c>/</c>. Its files hold no secrets and are given to every browser of this machine; what they show comes over <c>/ws</c>, which takes a
/// session of <see cref="DashboardAccess"/> from this very origin in place of the token.
/// </summary>
internal static class DashboardEndpoint
{
    /// <summary>What its WebSocket speaks; the page's key is named beside it, since a browser sets no other headers there.</summary>
    public const string Protocol = "hyperspace";

    private const string Entry = "/dashboard/session";
    private const int MaxCode = 128;
    private static readonly TimeSpan Immutable = TimeSpan.FromDays(365);

    /// <summary>Registers who may look at it. Sessions end with the process: an open page shows its own to whoever has the port next.</summary>
    public static IServiceCollection AddDashboard(this IServiceCollection services) =>
        services.AddSingleton(s => new DashboardAccess(
            System.Security.Cryptography.RandomNumberGenerator.GetBytes(DashboardAccess.SecretBytes),
            s.GetRequiredService<TimeProvider>(),
            System.Security.Cryptography.RandomNumberGenerator.GetBytes
        ));

    public static void MapDashboard(this WebApplication app)
    {
        string[] reading = [HttpMethods.Get, HttpMethods.Head];
        app.MapMethods("/", reading, (HttpContext context, DashboardAccess access) => SendPageAsync(context, access));
        app.MapMethods("/assets/{name}", reading, SendAssetAsync);
        app.MapPost(Entry, EnterAsync);
    }

    /// <summary>Whether a request is for what needs no token: the pages, their files, and the exchange of a code.</summary>
    public static bool IsOpen(HttpRequest request) =>
        request.Path == "/" || request.Path.StartsWithSegments("/assets") || (request.Path == Entry && IsOwnOrigin(request));

    /// <summary>Until when a page of this origin may use the WebSocket; null when this is no request of one that was let in.</summary>
    public static DateTimeOffset? SocketEnd(HttpContext context)
    {
        if (context.Request.Path != "/ws" || !context.WebSockets.IsWebSocketRequest || !IsOwnOrigin(context.Request))
        {
            return null;
        }

        var access = context.RequestServices.GetRequiredService<DashboardAccess>();
        var cookie = CookieOf(context.Request);
        return context.WebSockets.WebSocketRequestedProtocols is [Protocol, var key] && access.Opens(cookie, key) ? access.EndOf(cookie) : null;
    }

    // Other ports of this machine are the same site to a browser, but no origin of ours.
    private static bool IsOwnOrigin(HttpRequest request) => request.Headers.Origin.ToString() == $"{request.Scheme}://{request.Host}";

    // Cookies of a host are those of all its ports, so each peer has a name of its own.
    private static string CookieName(HttpRequest request) => string.Create(CultureInfo.InvariantCulture, $"hyperspace-{request.Host.Port ?? 80}");

    private static string? CookieOf(HttpRequest request) => request.Cookies[CookieName(request)];

    private static async Task EnterAsync(HttpContext context, DashboardAccess access)
    {
        var (body, refused) = await RequestBody.ReadAsync(context.Request, MaxCode, context.RequestAborted);
        if (body is null || access.Enter(System.Text.Encoding.ASCII.GetString(body.GetBuffer(), 0, (int)body.Length)) is not { } session)
        {
            context.Response.StatusCode = (int)(body is null ? refused : HttpStatusCode.Forbidden);
            return;
        }

        context.Response.Cookies.Append(
            CookieName(context.Request),
            session.Cookie,
            new CookieOptions
            {
                HttpOnly = true,
                SameSite = SameSiteMode.Strict,
                Path = "/",
                Expires = session.End,
            }
        );
        context.Response.Headers.CacheControl = "no-store";
        await context.Response.WriteAsync(session.PageKey, context.RequestAborted);
    }

    private static Task SendPageAsync(HttpContext context, DashboardAccess access)
    {
        var isIn = access.EndOf(CookieOf(context.Request)) is not null;
        var headers = context.Response.Headers;
        context.Response.StatusCode = (int)(isIn ? HttpStatusCode.OK : HttpStatusCode.Unauthorized);
        headers.CacheControl = "no-store";
        headers.ContentSecurityPolicy =
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
            + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
        headers["Referrer-Policy"] = "no-referrer";
        headers["Cross-Origin-Opener-Policy"] = "same-origin";
        return SendAsync(context, isIn ? DashboardFiles.Page : DashboardFiles.Locked);
    }

    private static Task SendAssetAsync(HttpContext context)
    {
        if (DashboardFiles.Find(context.Request.Path.Value!) is not { } file)
        {
            context.Response.StatusCode = (int)HttpStatusCode.NotFound;
            return Task.CompletedTask;
        }

        context.Response.Headers.CacheControl = string.Create(CultureInfo.InvariantCulture, $"public, max-age={Immutable.TotalSeconds}, immutable");
        return SendAsync(context, file);
    }

    private static async Task SendAsync(HttpContext context, DashboardFile file)
    {
        context.Response.Headers.XContentTypeOptions = "nosniff";
        context.Response.Headers["Cross-Origin-Resource-Policy"] = "same-origin";
        (context.Response.ContentType, context.Response.ContentLength) = (file.Type, file.Bytes.Length);
        if (!HttpMethods.IsHead(context.Request.Method))
        {
            await context.Response.Body.WriteAsync(file.Bytes, context.RequestAborted);
        }
    }
}
