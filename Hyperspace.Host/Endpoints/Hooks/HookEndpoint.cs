using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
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
/// Serves the hooks of coding agents at <c>POST /CLIENT</c> on a dedicated Unix domain socket in the data directory. File permissions protect the socket,
/// so a hook needs no token. They also prevent another user's program from impersonating a stopped peer.
/// </summary>
internal static class HookEndpoint
{
    /// <summary>
    /// A placeholder URL that makes Kestrel listen on a Unix domain socket. Its path is unused, because the caller supplies the bound socket.
    /// </summary>
    public static string PlaceholderUrl => OperatingSystem.IsWindows() ? "http://unix:/c:/hooks" : "http://unix:/hooks";

    /// <summary>Returns the path of a peer's hook socket.</summary>
    public static string GetSocketPath(string dataDirectory) => Path.GetFullPath(Path.Combine(dataDirectory, HostFiles.HookSocket));

    /// <summary>
    /// Binds the hook socket without listening, so that hooks fail immediately until the server starts. The caller must hold the data directory's lock.
    /// Disposing the socket deletes its file.
    /// </summary>
    /// <returns>The socket, or null if the path or its file system does not support sockets. In that case, a warning is reported.</returns>
    public static Socket? Bind(string dataDirectory, Action<string> warn)
    {
        var path = GetSocketPath(dataDirectory);
        Socket? socket = null;
        try
        {
            // A killed peer leaves its socket file behind.
            File.Delete(path);
            socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            socket.Bind(new UnixDomainSocketEndPoint(path));
            PrivateFiles.RestrictToOwner(path);
            return socket;
        }
        catch (Exception e) when (e is SocketException or ArgumentOutOfRangeException or IOException or UnauthorizedAccessException)
        {
            socket?.Dispose();
            warn(
                $"Hooks for coding agents are disabled, because the socket {path} cannot be created: {e.Message.ReplaceLineEndings(" ")} "
                    + $"To use hooks, choose a data directory on a local disk with a path of at most {HookLimits.MaxDataDirectoryBytes} bytes."
            );
            return null;
        }
    }

    /// <summary>Handles all requests on the hook socket. Call this before the API's access checks are added.</summary>
    public static void UseHookEndpoint(this WebApplication app) => app.Use(next => context => IsHookCall(context) ? ServeAsync(context) : next(context));

    private static bool IsHookCall(HttpContext context) =>
        context.Connection.LocalIpAddress is null && context.Features.Get<IConnectionSocketFeature>()?.Socket.AddressFamily == AddressFamily.Unix;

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
