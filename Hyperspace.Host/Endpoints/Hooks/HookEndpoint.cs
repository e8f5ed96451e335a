using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>
/// Serves the hooks of coding agents at <c>POST /CLIENT</c> on the API's Unix domain socket in the data directory. File permissions protect the socket,
/// so a hook needs no token. They also prevent another user's program from impersonating a stopped peer.
/// </summary>
internal static class HookEndpoint
{
    /// <summary>The host name that distinguishes a hook's request from an API request.</summary>
    public const string HostName = "hyperspace.localhost";

    /// <summary>The session of <c>hyperspace doctor</c>. The peer responds to its events with the data directory, and records nothing.</summary>
    public const string ProbeSession = "hyperspace-probe";

    /// <summary>The response to a <see cref="ProbeSession"/> if the peer or the agent has turned hooks off.</summary>
    public const string ProbeOff = "off";

    private static readonly TimeSpan StartupTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Handles the requests of hooks. Call this before the API's access checks are added.</summary>
    public static void UseHookEndpoint(this WebApplication app) => app.Use(next => context => IsHookCall(context) ? ServeAsync(context) : next(context));

    private static bool IsHookCall(HttpContext context) =>
        context.Request.Host.Host == HostName && context.Features.Get<IConnectionSocketFeature>()?.Socket.AddressFamily == AddressFamily.Unix;

    private static async Task ServeAsync(HttpContext context)
    {
        var client = context.Request.Path.ToString().Trim('/');
        if (KnownClients.FindAgent(client) is null)
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return;
        }

        var (body, status) = await RequestBody.ReadAsync(context.Request, ApiLimits.MaxRequestBytes, context.RequestAborted);
        using var document = body is null ? null : Parse(body);
        var input = new HookInput(client, document?.RootElement ?? default);
        var (mode, caller) = HookCommand.ReadMode(context.Request.Headers[HookCommand.ModeHeader].ToString());
        if (input.Session == ProbeSession)
        {
            var options = context.RequestServices.GetRequiredService<PeerOptions>();
            var isOff = mode == HookMode.Off || options.Hooks == HookMode.Off;

            // Setup sends this probe, so the lessons are embedded before a coding agent's first prompt.
            context.RequestServices.GetService<RecallSearch>()?.ExpectSearches();
            await context.Response.WriteAsync(isOff ? ProbeOff : Uri.EscapeDataString(Path.GetFullPath(options.DataDirectory)), context.RequestAborted);
            return;
        }

        var parseStatus = document is null ? HttpStatusCode.BadRequest : HttpStatusCode.NoContent;
        context.Response.StatusCode = (int)(body is null ? status : parseStatus);

        // The wait outlasts the hook, so that the session's next event delivers the lessons for a prompt that arrived during startup.
        var stopping = context.RequestServices.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        if (input.ReadEvent() is not { } observed)
        {
            return;
        }

        if (!await context.RequestServices.GetRequiredService<PeerHealth>().WaitForStartAsync(StartupTimeout, stopping))
        {
            return;
        }

        var responder = context.RequestServices.GetRequiredService<HookResponder>();
        if (await responder.RespondAsync(input, observed, mode, caller, context.RequestAborted) is { Length: > 0 } text)
        {
            // The default encoder writes ASCII, which survives the code page of any shell between curl and the client.
            context.Response.StatusCode = StatusCodes.Status200OK;
            context.Response.ContentType = "application/json";
            await context.Response.WriteAsync(Encode(input, text, isDenial: observed is HookEvent.ToolRequested).ToJsonString(), context.RequestAborted);
        }
    }

    private static JsonObject Encode(HookInput input, string text, bool isDenial) =>
        isDenial ? input.Adapter.EncodeDenial(input.EventName, text) : input.Adapter.EncodeContext(input.EventName, text);

    private static JsonDocument? Parse(MemoryStream body)
    {
        try
        {
            return StrictJson.Parse(body.GetBuffer().AsMemory(0, (int)body.Length));
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
