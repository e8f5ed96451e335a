using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>
/// Serves the hooks of coding agents at <c>POST /CLIENT</c> on the API's Unix domain socket in the data directory. File permissions protect the socket,
/// so a hook needs no token. They also prevent another user's program from impersonating a stopped peer.
/// </summary>
internal static class HookEndpoint
{
    /// <summary>The host name that distinguishes a hook's request from an API request.</summary>
    public const string HostName = "hyperspace.localhost";

    /// <summary>Handles the requests of hooks. Call this before the API's access checks are added.</summary>
    public static void UseHookEndpoint(this WebApplication app) => app.Use(next => context => IsHookCall(context) ? ServeAsync(context) : next(context));

    private static bool IsHookCall(HttpContext context) =>
        context.Request.Host.Host == HostName && context.Features.Get<IConnectionSocketFeature>()?.Socket.AddressFamily == AddressFamily.Unix;

    private static async Task ServeAsync(HttpContext context)
    {
        var status = HttpStatusCode.ServiceUnavailable;
        if (context.RequestServices.GetRequiredService<PeerHealth>().HasStarted)
        {
            (var input, status) = await ReadAsync(context);
            if (
                input is not null
                && await context.RequestServices.GetRequiredService<HookResponder>().RespondAsync(input, context.RequestAborted) is { Length: > 0 } text
            )
            {
                // The default encoder writes ASCII, which survives the code page of any shell between curl and the client.
                var output = new JsonObject { ["hookEventName"] = input.EventName, ["additionalContext"] = text };
                context.Response.ContentType = "application/json";
                await context.Response.WriteAsync(new JsonObject { ["hookSpecificOutput"] = output }.ToJsonString(), context.RequestAborted);
                return;
            }
        }

        context.Response.StatusCode = (int)status;
    }

    private static async Task<(HookInput? Input, HttpStatusCode Status)> ReadAsync(HttpContext context)
    {
        var (body, status) = await RequestBody.ReadAsync(context.Request, ApiLimits.MaxRequestBytes, context.RequestAborted);
        if (body is null)
        {
            return (null, status);
        }

        try
        {
            using var document = StrictJson.Parse(body.GetBuffer().AsMemory(0, (int)body.Length));
            return (HookInput.Parse(context.Request.Path.ToString().Trim('/'), document.RootElement), HttpStatusCode.NoContent);
        }
        catch (JsonException)
        {
            return (null, HttpStatusCode.BadRequest);
        }
    }
}
