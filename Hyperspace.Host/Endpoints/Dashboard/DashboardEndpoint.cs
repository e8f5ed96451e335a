using System.Globalization;
using System.Net;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Host.Endpoints.Dashboard;

/// <summary>
/// Serves the dashboard at <c>/</c>. The static files contain no secrets and are served to any local browser. The page gets its data from <c>/ws</c>,
/// with a scoped token that it receives in exchange for the code in a sign-in link.
/// </summary>
internal static class DashboardEndpoint
{
    /// <summary>The path of a reviewer's page on the remote listener.</summary>
    public const string ReviewPath = "/review";

    private const string LoginPath = "/dashboard/session";
    private const int MaxCodeBytes = 128;
    private static readonly TimeSpan AssetCacheDuration = TimeSpan.FromDays(365);

    public static void MapDashboard(this WebApplication app)
    {
        string[] readMethods = [HttpMethods.Get, HttpMethods.Head];
        app.MapMethods("/", readMethods, SendPageAsync);
        app.MapMethods("/assets/{name}", readMethods, SendAssetAsync);
        app.MapPost(LoginPath, context => LoginAsync(context, app.Services.GetRequiredService<ScopedTokens>()));
    }

    /// <summary>
    /// Returns whether a request is allowed without the API token. This is true for the dashboard's pages and assets, and for the request that exchanges a
    /// login code for a session.
    /// </summary>
    public static bool AllowsAnonymous(HttpRequest request) =>
        request.Path == "/" || request.Path.StartsWithSegments("/assets") || (request.Path == LoginPath && IsSameOrigin(request));

    /// <summary>Returns the handler of a request for the reviewer's page or an asset, or null for any other request.</summary>
    public static RequestDelegate? FindReviewFile(HttpRequest request) =>
        request.Path.Value switch
        {
            _ when !HttpMethods.IsGet(request.Method) && !HttpMethods.IsHead(request.Method) => null,
            ReviewPath => SendPageAsync,
            var path => DashboardFiles.Find($"{path}") is null ? null : SendAssetAsync,
        };

    // Browsers treat other ports on this machine as the same site, but they are different origins.
    private static bool IsSameOrigin(HttpRequest request) => request.Headers.Origin.ToString() == $"{request.Scheme}://{request.Host}";

    private static async Task LoginAsync(HttpContext context, ScopedTokens tokens)
    {
        var (body, refused) = await RequestBody.ReadAsync(context.Request, MaxCodeBytes, context.RequestAborted);
        if (body is null)
        {
            context.Response.StatusCode = (int)refused;
            return;
        }

        var code = System.Text.Encoding.ASCII.GetString(body.ToArray());
        if (await RedeemAsync(code, tokens) is not { } secret)
        {
            context.Response.StatusCode = (int)HttpStatusCode.Forbidden;
            return;
        }

        context.Response.Headers.CacheControl = "no-store";
        await context.Response.WriteAsync(secret, context.RequestAborted);
    }

    /// <summary>Exchanges a link's code for a session's secret. Returns null if the code is invalid or used, or no session can be created.</summary>
    private static async Task<string?> RedeemAsync(string code, ScopedTokens tokens)
    {
        if (await tokens.AuthenticateAsync(code) is not { Scope: TokenScope.Link } link)
        {
            return null;
        }

        // Only one of several concurrent revocations succeeds, so a code works once.
        var revocation = await tokens.RevokeAsync(link.Name);
        if (revocation.IsRefused)
        {
            return null;
        }

        var (session, secret) = await tokens.CreateAsync($"dashboard-{link.Id[..8]}", TokenScope.Dashboard, DashboardLimits.SessionLifetime);
        return session.IsRefused ? null : secret;
    }

    private static Task SendPageAsync(HttpContext context)
    {
        var headers = context.Response.Headers;
        headers.CacheControl = "no-store";
        headers.ContentSecurityPolicy =
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
            + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
        headers["Referrer-Policy"] = "no-referrer";
        headers["Cross-Origin-Opener-Policy"] = "same-origin";
        return SendAsync(context, DashboardFiles.Page);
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
        context.Response.ContentType = file.ContentType;
        context.Response.ContentLength = file.Bytes.Length;
        if (!HttpMethods.IsHead(context.Request.Method))
        {
            await context.Response.Body.WriteAsync(file.Bytes, context.RequestAborted);
        }
    }
}
