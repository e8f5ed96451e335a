using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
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

    private const string BracketNote = "\n(Type ＜ and ＞ as the ASCII less-than and greater-than signs.)";
    private static readonly TimeSpan StartupTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Handles the requests of hooks. Call this before the API's access checks are added.</summary>
    public static void UseHookEndpoint(this WebApplication app) => app.Use(next => context => IsHookCall(context) ? ServeAsync(context) : next(context));

    private static bool IsHookCall(HttpContext context) =>
        context.Request.Host.Host == HostName && context.Features.Get<IConnectionSocketFeature>()?.Socket.AddressFamily == AddressFamily.Unix;

    private static async Task ServeAsync(HttpContext context)
    {
        var (body, status) = await RequestBody.ReadAsync(context.Request, ApiLimits.MaxRequestBytes, context.RequestAborted);
        using var document = body is null ? null : Parse(body);
        var input = new HookInput(context.Request.Path.ToString().Trim('/'), document?.RootElement ?? default);
        var mode = Enum.TryParse<HookMode>(context.Request.Headers[HookCommand.ModeHeader], ignoreCase: true, out var chosen) ? chosen : HookMode.Deny;
        context.Response.StatusCode = (int)(
            (body, document) switch
            {
                (null, _) => status,
                (_, null) => HttpStatusCode.BadRequest,
                _ => HttpStatusCode.NoContent,
            }
        );

        // The wait outlasts the hook, so that the session's next event delivers the lessons for a prompt that arrived during startup.
        var stopping = context.RequestServices.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        if (
            input.ReadEvent() is { } observed
            && await context.RequestServices.GetRequiredService<PeerHealth>().WaitForStartAsync(StartupTimeout, stopping)
            && await context.RequestServices.GetRequiredService<HookResponder>().RespondAsync(input, observed, mode, context.RequestAborted)
                is { Length: > 0 } text
        )
        {
            // The default encoder writes ASCII, which survives the code page of any shell between curl and the client.
            context.Response.StatusCode = StatusCodes.Status200OK;
            context.Response.ContentType = "application/json";
            await context.Response.WriteAsync(Encode(input, text, isDenial: observed is HookEvent.ToolRequested).ToJsonString(), context.RequestAborted);
        }
    }

    private static JsonObject Encode(HookInput input, string text, bool isDenial)
    {
        return (input.Client, isDenial) switch
        {
            ("gemini", true) => new() { ["decision"] = "deny", ["reason"] = text },
            (_, true) => Wrap(new() { ["permissionDecision"] = "deny", ["permissionDecisionReason"] = text }),
            ("copilot", _) => new() { ["additionalContext"] = text },

            // Gemini CLI escapes < and > but not &, so a model could not tell its escapes from the author's.
            ("gemini", _) when text.AsSpan().ContainsAny('<', '>') => Wrap(
                new() { ["additionalContext"] = text.Replace('<', '＜').Replace('>', '＞') + BracketNote }
            ),
            _ => Wrap(new() { ["additionalContext"] = text }),
        };

        JsonObject Wrap(JsonObject output)
        {
            output["hookEventName"] = input.EventName;
            return new() { ["hookSpecificOutput"] = output };
        }
    }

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
